import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { MemoryKvStore } from '../../../../../test/memory/memory-kv-store.ts';
import { QueueOffset } from '../../../../base/units.ts';
import { prefixEnd, TABLE } from '../../kv/key-codec.ts';
import { Overlay } from '../../kv/overlay.ts';
import { RowWriter } from '../../kv/row-codec.ts';
import { CarriedMessages } from '../messages/carried-messages.ts';
import { ConsumeQueues } from '../messages/consume-queues.ts';
import { MessageOrder } from '../messages/message-order.ts';
import { Queues } from '../messages/queues.ts';
import { ConsumerOffsetTable } from './consumer-offset-table.ts';
import { type AcknowledgedDelivery, type Delivery, singly } from './formats.ts';
import { QueueFloors } from './queue-floors.ts';

const KEY = { group: 'g', topicNumber: 1, queueId: 0 };
const NAMES = { group: 'g', topic: 't', queueId: 0 };
const RANGE = { min: QueueOffset(0), next: QueueOffset(10_000) };
const CLIENT_IDS = ['c', 'd'];
const CLIENT = { attemptId: 'a', autoRenew: false, relay: '', atMs: 1 };

const aStep = fc.record({
  kind: fc.constantFrom('deliver', 'again', 'acknowledge', 'change', 'reset', 'drop'),
  numbers: fc.array(fc.nat(30), { minLength: 1, maxLength: 12 }),
  id: fc.nat(3),
});
type Ranged = Delivery & AcknowledgedDelivery;
type Step = typeof aStep extends fc.Arbitrary<infer T> ? T : never;

function queueAt(featureLevel: number) {
  const [overlay, rows] = [new Overlay(new MemoryKvStore()), new RowWriter()];
  const carried = new CarriedMessages(overlay, rows, () => true);
  const order = new MessageOrder(overlay, new Queues(new ConsumeQueues(overlay, rows), carried));
  const open = () =>
    new ConsumerOffsetTable(overlay, rows, order, {
      floors: new QueueFloors(overlay, rows),
      featureLevel: () => featureLevel,
      onBegin: () => {},
      onRewind: () => {},
    });
  const rowCount = () => [...overlay.range(TABLE.inFlight, prefixEnd(TABLE.inFlight))].length;
  return { table: open(), open, overlay, rowCount };
}

/** @param step its numbers are the gaps between new deliveries, or else choose among those in flight */
function take(table: ConsumerOffsetTable, { id, kind, numbers }: Step): unknown {
  const { inFlight, nextOffset } = table.progress(KEY, RANGE.min);
  const chosen = numbers.flatMap((number) => inFlight[number % inFlight.length] ?? []);
  const [first] = chosen;
  const [deliveryId, invisibleUntilMs] = [`d${id}`, id];
  if (first === undefined || kind === 'deliver' || kind === 'again') {
    const again = chosen.map(({ attempt, queueOffset }) => ({ attempt: attempt + 1, queueOffset }));
    const offsetAt = (at: number) => numbers.slice(0, at).reduce((a, b) => a + b, nextOffset);
    const fresh = numbers.map((_, at) => ({ attempt: 1, queueOffset: QueueOffset(offsetAt(at)) }));
    const deliveries = (kind === 'again' ? again : fresh).map((each) => ({ ...each, deliveryId }));
    const queue = { queueId: 0, nextOffset, deliveries, passedCount: 0, waiting: [] };
    const command = {
      ...NAMES,
      ...CLIENT,
      clientId: CLIENT_IDS[id % 2]!,
      invisibleUntilMs,
      queues: [queue],
    };
    return table.deliver(KEY, { kind: 'deliver', ...command }, queue, RANGE);
  }
  if (kind === 'reset') return table.reset(KEY, first.queueOffset, RANGE);
  if (kind === 'drop') return table.dropBefore(KEY, first.queueOffset);
  const handles = chosen.map((each) => ({ ...NAMES, ...each, ...(id === 0 && { deliveryId }) }));
  if (kind === 'acknowledge') return table.acknowledge(KEY, handles);
  const change = { kind: 'changeInvisible', invisibleUntilMs, newDeliveryId: null } as const;
  return handles.map((handle) => table.changeInvisible(KEY, { ...handle, ...change }));
}

function observed(table: ConsumerOffsetTable): unknown {
  const { deliveries } = table.inFlight(KEY, RANGE.min);
  for (const clientId of CLIENT_IDS) {
    const found = [...table.deliveriesTo(clientId)].map(({ inFlight }) => inFlight);
    deepEqual(
      found.sort((a, b) => a.queueOffset - b.queueOffset),
      [...deliveries].filter((each) => each.clientId === clientId),
    );
  }
  return {
    progress: table.progress(KEY, RANGE.min),
    count: table.inFlightCountOf(KEY.topicNumber),
    queuesDue: table.queuesDue(1),
    due: new Set(deliveries.duePage(1, null, Infinity).deliveries),
    nextDueMs: deliveries.nextDueAfter(1),
  };
}

test('32 messages of one queue take one row at feature level 5, and 32 below it', () => {
  for (const [level, rowCount] of [
    [4, 32],
    [5, 1],
  ] as const) {
    const queue = queueAt(level);
    take(queue.table, { kind: 'deliver', numbers: new Array(32).fill(1), id: 1 });
    equal(queue.rowCount(), rowCount);
  }
});

test('deliveries that share a row behave like single ones, also after a restart', () => {
  fc.assert(
    fc.property(fc.array(aStep, { maxLength: 12 }), (steps) => {
      const [single, shared] = [queueAt(4), queueAt(5)];
      for (const step of steps) {
        deepEqual(take(shared.table, step), take(single.table, step));
        const want = observed(single.table);
        deepEqual([observed(shared.table), observed(shared.open())], [want, want]);
      }
    }),
  );
});

test('a range has the effect of its messages, one by one', () => {
  const aRange = fc.record({
    queueOffset: fc.nat(150).map(QueueOffset),
    followingCount: fc.nat(80),
    attempt: fc.constantFrom(1, 2),
    deliveryId: fc.constantFrom('d1', 'd2'),
    queueId: fc.constant(0),
  });
  const aCommand = fc.tuple(fc.boolean(), fc.array(aRange, { maxLength: 3 }));
  const head = {
    kind: 'deliver',
    ...NAMES,
    ...CLIENT,
    clientId: 'c',
    invisibleUntilMs: 2,
  } as const;
  fc.assert(
    fc.property(fc.array(aCommand, { maxLength: 6 }), (commands) => {
      const [ranged, single] = [(all: readonly Ranged[]) => all, singly<Ranged>].map((form) => {
        const { overlay, table } = queueAt(7);
        const results = commands.map(([isDelivery, ranges]) => {
          if (!isDelivery) return table.acknowledge(KEY, form(ranges));
          const order = { nextOffset: RANGE.min, passedCount: 0, waiting: [] };
          const queue = { queueId: 0, deliveries: form(ranges), ...order };
          return table.deliver(KEY, { ...head, queues: [queue] }, queue, RANGE);
        });
        const rows = [...overlay.range(TABLE.inFlight, prefixEnd(TABLE.inFlight))];
        return [results, observed(table), rows];
      });
      deepEqual(ranged, single);
    }),
  );
});

test("finding a client's deliveries reads no row of another client", (t) => {
  const { overlay, table } = queueAt(5);
  deepEqual([...table.deliveriesTo('c')], []);
  for (let count = 0; count < 100; count++) take(table, { kind: 'deliver', numbers: [1], id: 1 });
  take(table, { kind: 'deliver', numbers: [1, 1], id: 0 });
  const reads = [t.mock.method(overlay, 'get'), t.mock.method(overlay, 'range')];
  equal([...table.deliveriesTo('c')].length, 2);
  deepEqual(
    reads.map(({ mock }) => mock.callCount()),
    [1, 0],
  );
});
