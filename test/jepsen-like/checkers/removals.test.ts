import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { Operation } from '../history/operation.ts';
import { ack, evidence, type Given, receive, replica, send } from './made-evidence.ts';
import { checkMessageGroups } from './message-groups.ts';
import { checkSequence } from './sequence.ts';

const [A, B, C] = [
  ['a', 0],
  ['b', 1],
  ['c', 2],
] as const satisfies Given[];
const ANOMALIES = ['int-poll-skip', 'poll-skip', 'out-of-turn'];

function sentIn(messageGroup: string, [id, offset]: Given): Operation {
  const sent = send([[id, offset, offset]], { from: offset * 2 });
  if (sent.action.verb !== 'send') return sent;
  const messages = sent.action.messages.map((message) => ({ ...message, messageGroup }));
  return { ...sent, action: { ...sent.action, messages } };
}

/** Group `g` finishes `b` at 20 ms and `a` at 30 ms. Then the log starts at `c`, and group `late` is not given `b`. */
function findings({ aAckedMs = 30, bAckedMs = 20, keptFromOffset = 1_002 } = {}) {
  const made = evidence({
    operations: [
      ...[sentIn('x', A), sentIn('y', B), sentIn('y', C)],
      receive([A, B], { from: 10 }),
      ack(0, { from: aAckedMs }),
      ack(1, { from: bAckedMs }),
      receive([A, C], { from: 40, group: 'late' }),
    ],
    replicas: [replica('n1', { logStart: { index: 4, physicalOffset: keptFromOffset } })],
  });
  const verdicts = [checkSequence(made), checkMessageGroups(made)];
  return verdicts.flatMap(({ anomalies }) => anomalies.map(({ kind }) => kind));
}

test('a new consumer group finds a gap after a message that was carried for another', () => {
  deepEqual(findings(), []);
});

test('a gap is an anomaly if the log still has the message', () => {
  deepEqual(findings({ keptFromOffset: 1_001 }), ANOMALIES);
});

test('a gap is an anomaly if nobody was owed the message before it', () => {
  deepEqual(findings({ aAckedMs: 15 }), ANOMALIES);
});

test('a gap is an anomaly if its message was still owed when the consumer group began', () => {
  deepEqual(findings({ aAckedMs: 60, bAckedMs: 50 }), ANOMALIES);
});
