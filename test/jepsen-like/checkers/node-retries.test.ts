import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { evidence, receive, send, stored } from './made-evidence.ts';
import { checkMessages } from './messages.ts';
import { checkSequence } from './sequence.ts';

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

test('an excused copy may follow later messages, and the first copy may not', () => {
  const client = 'official-producer.0.0';
  const fault = { row: 'P8', kind: 'stall', targets: ['n1'], beginMs: 0, endMs: 9, note: '' };
  const anomaliesOf = (log: string) =>
    checkSequence(
      evidence({
        operations: ['a', 'b'].map((id, at) =>
          send([[id, at, log.indexOf(id)]], { client, from: 2 * at }),
        ),
        places: [...log].flatMap((id, offset) => stored(id, offset, { bornMs: offset })),
        faults: [{ ...fault, skipped: null }],
      }),
    ).anomalies.map(({ kind }) => kind);
  deepEqual(['aba', 'baa'].map(anomaliesOf), [[], ['nonmonotonic-send', 'order']]);
});
