import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { Evidence, FirstAttempts } from '../history/evidence.ts';
import type { Operation } from '../history/operation.ts';
import { INVISIBLE_MS, RECEIVE_BATCH } from '../limits.ts';
import { evidence, receive, replica, send, TOPIC } from './made-evidence.ts';
import { checkSequence } from './sequence.ts';

const DISORDER = ['nonmonotonic-poll'];
const REMOVED = { places: [] };

/** The anomalies, and then the repeats that were counted. */
function findings(parts: Partial<Evidence>): readonly string[] {
  const { anomalies, counts } = checkSequence(evidence(parts));
  const repeats = Object.entries(counts).filter(([name, count]) => /Repeats/.test(name) && count);
  return [...anomalies.map(({ kind }) => kind), ...repeats.map((each) => each.join(' '))];
}

/** `a` is sent at 10 ms, `b` is given at 20 ms, and `a` later as a first attempt. */
function late(others: readonly Operation[], parts: Partial<Evidence> = {}, againMs = 30) {
  const operations = [
    send([['a', 0, 0]], { from: 10 }),
    send([['b', 1, 1]], { from: 12 }),
    ...others,
    receive([['b', 1]], { from: 20 }),
    receive([['a', 0]], { from: againMs }),
  ];
  return findings({ operations, ...parts });
}

function logged(changes: Partial<FirstAttempts> = {}): Partial<Evidence> {
  const twice = { group: 'g', topic: TOPIC, queueId: 0, queueOffset: 0, count: 2, ...changes };
  return { replicas: [replica('n1', { firstAttempts: [twice] })] };
}

const lostAt = (from: number, group = 'g') => ({
  ...receive([], { from, group }),
  openTryCount: 1,
});

test('a first attempt may come again once its delivery has expired, and never sooner', () => {
  const first = receive([['a', 0]], { from: 15 });
  deepEqual(late([first], {}, 15 + INVISIBLE_MS), ['expiredRepeats 1']);
  deepEqual(late([first, lostAt(13)], { ...logged({ count: 3 }), ...REMOVED }), DISORDER);
});

test('a second attempt does not explain a later first one', () => {
  deepEqual(late([receive([['a', 0, 2]], { from: 15 })], {}, 15 + INVISIBLE_MS), DISORDER);
});

test('a log explains it only with an unseen delivery of that message to that group', () => {
  deepEqual(late([], logged()), ['loggedRepeats 1']);
  for (const other of [{ group: 'h' }, { topic: 'u' }, { queueId: 1 }, { queueOffset: 1 }])
    deepEqual(late([], logged(other)), DISORDER);
  const seenLater = receive([['a', 0]], { from: 30 + INVISIBLE_MS });
  deepEqual(late([seenLater], logged()), [...DISORDER, 'expiredRepeats 1']);
});

test('a fault or a refused poll explains nothing', () => {
  const fault = { row: '', kind: '', targets: [], beginMs: 0, endMs: 99, skipped: null, note: '' };
  deepEqual(late([], { faults: [fault], ...REMOVED }), DISORDER);
  deepEqual(late([receive([], { from: 15, outcome: 'fail' })], REMOVED), DISORDER);
});

test('a lost answer explains it only if the message waited then, and no log can tell', () => {
  deepEqual(late([lostAt(15)], REMOVED), ['presumedRepeats 1']);
  deepEqual(late([lostAt(5), lostAt(25), lostAt(15, 'h')], REMOVED), DISORDER);
  deepEqual(late([lostAt(15)]), DISORDER);
});

test('a lost answer explains one batch at most', () => {
  const offsets = Array.from({ length: RECEIVE_BATCH + 1 }, (_, offset) => offset);
  const operations = [
    send(offsets.map((at) => [`m${at}`, at, at])),
    lostAt(15),
    receive([['last', offsets.length]], { from: 20 }),
    ...offsets.map((at) => receive([[`m${at}`, at]], { from: 30 })),
  ];
  deepEqual(findings({ operations, ...REMOVED }), [
    ...DISORDER,
    `presumedRepeats ${RECEIVE_BATCH}`,
  ]);
});

test('a gap within a poll needs the same evidence, and its repeat is counted once', () => {
  const given = [0, 2].map((at) => [`m${at}`, at] as const);
  const operations = [receive([['m1', 1]]), receive(given, { from: 30 })];
  deepEqual(findings({ operations }), ['int-poll-skip', ...DISORDER]);
  deepEqual(findings({ operations, ...logged() }), ['loggedRepeats 1']);
});
