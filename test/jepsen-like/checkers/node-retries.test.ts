import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { evidence, receive, send, stored } from './made-evidence.ts';
import { checkMessages } from './messages.ts';

function judged({ client = 'official-producer.0.0', bornMs = 1, beginMs = 5, skipped = '' }) {
  const fault = { row: 'P1', kind: 'kill', targets: ['n1'], beginMs, endMs: beginMs + 1, note: '' };
  const { anomalies, counts } = checkMessages(
    evidence({
      operations: [send([['a', 0, 0]], { client, from: 3, to: 9 }), receive([['a', 0]])],
      places: [...stored('a', 0), ...stored('a', 1, { bornMs })],
      faults: [{ ...fault, skipped: skipped || null }],
    }),
  );
  return [...anomalies.map(({ kind }) => kind), counts['nodeRetriesInDoubt']];
}

test('a second copy is excused for the default id of the Node.js client, another try, and a fault meanwhile', () => {
  deepEqual(judged({}), [1]);
  for (const other of [
    { client: 'official-uuid-producer.0.0' },
    { bornMs: 0 },
    { beginMs: 0 },
    { beginMs: 10 },
    { skipped: 'n1 is under another fault' },
  ])
    deepEqual(judged(other), ['duplicate', 0], JSON.stringify(other));
});
