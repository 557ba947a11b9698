/** The checker of moves accepts a clean run, and finds each way of spoiling it. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { StoredPlace } from '../history/evidence.ts';
import { verdictsOn } from './check-run.ts';
import { evidence, operation, stored, TOPIC } from './made-evidence.ts';

const MOVES = { workload: 'moves' };

function sent(sequence: number) {
  const messages = [{ id: `m${sequence}`, sequence, messageGroup: 'k' }];
  return operation({ verb: 'send', topic: TOPIC, producer: 'k', messages, receipts: [] }, MOVES);
}

function given(sequence: number, offset: number) {
  const unknown = { queueId: -1, queueOffset: -1, bodyCrc: 0, intact: true, attempt: 1 };
  const keyed = { key: 'k', sequence, place: `0@${offset}` };
  const deliveries = [{ ...unknown, id: `m${sequence}`, keyed }];
  return operation({ verb: 'receive', topic: TOPIC, group: 'g', deliveries, final: false }, MOVES);
}

function later(places: readonly StoredPlace[]): StoredPlace[] {
  return places.map((place) => ({ ...place, node: place.node.replace('n', 'b') }));
}

/** The first message is in the first group. */
function anomaliesOf(second: readonly StoredPlace[], deliveries = [0, 1], offsets = deliveries) {
  const operations = [sent(0), sent(1), ...deliveries.map((each, at) => given(each, offsets[at]!))];
  const made = evidence({ operations, places: [...stored('m0', 0), ...second] });
  const plan = { ...made.plan, laterNodes: ['b1', 'b2', 'b3'] };
  return verdictsOn({ ...made, plan }).flatMap(({ anomalies }) =>
    anomalies.map(({ kind }) => kind),
  );
}

const MOVED = later(stored('m1', 0));

for (const [name, found, expected] of [
  ['both groups may use the same local offset', anomaliesOf(MOVED), []],
  ['a message may be given again', anomaliesOf(MOVED, [0, 1, 0, 1]), []],
  ['a copy in each group', anomaliesOf([...MOVED, ...stored('m1', 1)]), ['duplicate']],
  ['a message on no disk', anomaliesOf([]), ['too-few-copies']],
  ['a message on a minority', anomaliesOf(MOVED.slice(2)), ['too-few-copies']],
  ['a key in another queue', anomaliesOf(later(stored('m1', 0, { queueId: 1 }))), ['key-moved']],
  ['a message that overtakes', anomaliesOf(MOVED, [1, 0]), ['out-of-turn']],
  ['two messages at one offset', anomaliesOf(MOVED, [0, 1], [0, 0]), ['inconsistent-offsets']],
  ['a message that is never given', anomaliesOf(MOVED, [0]), ['unseen']],
] as const) {
  test(`moves: ${name}`, () => deepEqual(found, expected));
}
