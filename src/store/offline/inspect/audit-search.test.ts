import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { AUDIT_START, type AuditRecord, chained } from '../../../protocol/security/audit-chain.ts';
import { searchAuditTrail } from './audit-search.ts';

const records: AuditRecord[] = [];
for (let i = 0; i < 1_000; i++) {
  const facts = { at: 'now', kind: i % 2 === 0 ? 'refused' : 'operated', user: `"订单${i % 10}"` };
  records.push(
    chained(
      { ...facts, from: '', request: 'Send', about: '', sentence: '' },
      records.at(-1) ?? AUDIT_START,
    ),
  );
}
const TEXT = `${records.map(({ text }) => text).join('\n')}\n{"half`;

function search(find: string, only = '', text = TEXT) {
  const bytes = Buffer.from(text);
  const read = async (_path: string, at: number, size: number) => bytes.subarray(at, at + size);
  const disk = { list: async () => ['00000001.jsonl'], sizeOf: async () => bytes.length, read };
  return searchAuditTrail(disk, '/n1', { find, only });
}

test('every record is found, newest first, across chunk boundaries', async () => {
  for (const { user } of records.slice(0, 10)) {
    const found = await search(user);
    const want = records
      .filter((each) => each.user === user)
      .map(({ hash }) => hash)
      .reverse();
    deepEqual(
      [found.records.map(({ hash }) => hash), found.hasOlder, found.damagedCount],
      [want, false, 0],
    );
  }
});

test('an answer ends after 100 records and says so', async () => {
  const found = await search(' SEND ', 'refused');
  deepEqual([found.records.length, found.records[0]?.number, found.hasOlder], [100, 999, true]);
});

test('an altered record is counted and not returned', async () => {
  deepEqual(await search('pull', '', TEXT.replace('Send', 'Pull')), {
    records: [],
    hasOlder: false,
    damagedCount: 1,
  });
});
