import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import {
  answered,
  failed,
  MemoryTerminal,
  reportOf,
} from '../../../test/cli/memory-environment.ts';
import { AUDIT_START, type AuditRecord, chained } from '../../protocol/security/audit-chain.ts';

async function aTerminal(change: (lines: string[]) => string[] = (lines) => lines) {
  const terminal = new MemoryTerminal((_, address) => reportOf(address));
  const records: AuditRecord[] = [];
  for (const user of ['alice', 'bob', 'alice']) {
    const facts = { at: '2026-01-02T03:04:05.000Z', kind: 'operated', user, from: '10.0.0.1' };
    const rest = { request: 'topicDelete', about: 'topic=orders', sentence: 'done' };
    records.push(chained({ ...facts, ...rest }, records.at(-1) ?? AUDIT_START));
  }
  const text = change(records.map((record) => record.text)).join('\n');
  await terminal.writable.writeFile('/n1/audit/00000001.jsonl', Buffer.from(`${text}\n{"half`));
  return { terminal, lastHash: records.at(-1)?.hash ?? '' };
}

test('a whole trail is intact, and says by which hash it is known again', async () => {
  const { terminal, lastHash } = await aTerminal();
  equal(await terminal.run('audit', 'verify', '/n1', '--has', lastHash), 0, terminal.stderr.text);
  match(terminal.stdout.text, /^intact: 3 records\nlast: number 3, 2026-01-02T03:04:05.000Z$/m);
  equal(await terminal.run('audit', 'verify', '/n1', '--has', 'ab'), 8);
  match(terminal.stdout.text, /no record has the given hash/);
});

test('a changed record is named, as JSON too', async () => {
  const { terminal } = await aTerminal((lines) => lines.map((line) => line.replace('bob', 'eve')));
  equal(await terminal.run('audit', 'verify', '/n1', '-o', 'json'), 8);
  const { damages, intact, kind } = JSON.parse(terminal.stdout.text);
  deepEqual([kind, intact], ['auditVerified', false]);
  deepEqual(damages[0], { file: '00000001.jsonl', line: 2, sentence: 'was changed' });
});

test('the records of one user are exported as they are', async () => {
  const { terminal } = await aTerminal();
  equal(await terminal.run('audit', 'export', '/n1', '--user', 'alice', '-o', 'json'), 0);
  const lines = terminal.stdout.text.trimEnd().split('\n');
  deepEqual(
    lines.map((line) => JSON.parse(line).number),
    [1, 3],
  );
});

test('a directory without a trail says when there is one', async () => {
  const { terminal } = await aTerminal();
  equal(await terminal.run('audit', 'verify', '/n2'), 3);
  match(terminal.stderr.text, /\/n2 has no audit trail/);
});

test('list merges the trails of all nodes, escapes their text, and names a silent node', async () => {
  const terminal = new MemoryTerminal((request, address) => {
    if (request.kind !== 'auditSearch') return reportOf(address);
    if (address.startsWith('n3')) return failed('timeout', 'no answer');
    const at = address.startsWith('n1') ? '2026-01-02' : '2026-01-01';
    const facts = { at, kind: request.only, user: '', from: '10.0.0.1', request: 'send' };
    const record = chained({ ...facts, about: 'topic=\u001b[2J', sentence: 'no' }, AUDIT_START);
    return answered({ kind: 'auditFound', records: [record], hasOlder: false, damagedCount: 0 });
  });
  equal(await terminal.run('audit', 'list', '--only', 'refused'), 8, terminal.stderr.text);
  match(terminal.stdout.text, /^2026-01-01 {2}n2 {2}refused {2}anonymous.*\n.*\n2026-01-02 {2}n1/);
  equal(terminal.stdout.text.includes('\u001b'), false);
  match(terminal.stderr.text, /^n3: /);
});
