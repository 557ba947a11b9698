import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { AUDIT_START, type AuditEnd, chained, readRecord } from './audit-chain.ts';

function chainOf(...messages: readonly string[]): readonly string[] {
  let end: AuditEnd = AUDIT_START;
  return messages.map((sentence) => {
    const facts = {
      at: '2026-01-02T03:04:05.000Z',
      kind: 'refused',
      user: 'bob',
      from: '10.0.0.1',
    };
    const record = chained({ ...facts, request: 'send', about: 'topic=a', sentence }, end);
    end = record;
    return record.text;
  });
}

/** The number of the first record that does not follow, with what is said of it. */
function firstError(lines: readonly string[]): string | null {
  let before: AuditEnd = AUDIT_START;
  for (const [at, line] of lines.entries()) {
    const read = readRecord(line, before);
    if (typeof read === 'string') return `${at + 1} ${read}`;
    before = read;
  }
  return null;
}

test('a record follows the one before it, and nothing else', () => {
  const lines = chainOf('no "right"', 'done', 'done,"hash":"x"}', '🙂');
  equal(firstError(lines), null);
  const [first = '', second = '', third = '', fourth = ''] = lines;
  match(firstError([first, second.replace('bob', 'eve'), third, fourth]) ?? '', /^2 was changed/);
  match(firstError([first, third, fourth]) ?? '', /^2 does not follow record 1/);
  match(firstError([first, first, second]) ?? '', /^2 does not follow record 1/);
  match(firstError([first, second.slice(0, 40)]) ?? '', /^2 is no record/);
  match(firstError([...lines.slice(1)]) ?? '', /^1 does not follow record 0/);
  const read = readRecord(third, null);
  deepEqual(typeof read === 'string' ? read : [read.number, read.sentence], [
    3,
    'done,"hash":"x"}',
  ]);
});
