/** The work for held messages, in rows read and commits awaited, at two sizes. */
import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { LogIndex, type PhysicalOffset } from '../../src/base/units.ts';
import type { OutgoingMessage } from '../../src/broker/common/broker-api.ts';
import { HOLDS } from '../../src/broker/common/limits/produce.ts';
import { HOLD_KIND } from '../../src/store/state/tables/holds/hold-table.ts';
import { CountedKvStore } from '../store/counted-kv-store.ts';
import { type Fixture, openBroker, TOPIC } from './broker-fixture.ts';

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;
const SEND_COUNT = 512;
const SIZES = [2 * HOLDS.batchCountMax, 6 * HOLDS.batchCountMax];

/** The holds are in the database. With `isExpiring`, retention wants their segment after a minute. */
async function openWith(count: number, message: Partial<OutgoingMessage>, isExpiring = false) {
  const kv = new CountedKvStore();
  const segments: { firstIndex: LogIndex; physicalOffset: PhysicalOffset }[] = [];
  const fixture: Fixture = await openBroker({
    kv,
    retention: { ageMsMax: isExpiring ? MINUTE_MS : null, sizeBytesMax: null },
    retentionBounds: () => {
      const removableBefore = fixture.replica.state.appliedIndex;
      return { segments, endOffset: endOf(fixture), removableBefore };
    },
  });
  const perSend = message.isTransactional === true ? 1 : Math.min(count, SEND_COUNT);
  for (let at = 0; at < count; at += perSend) {
    await fixture.send(...Array.from({ length: perSend }, () => message));
  }
  const { state } = fixture.replica;
  const endSegment = async (): Promise<void> => {
    segments.push({ firstIndex: LogIndex(state.appliedIndex + 1), physicalOffset: endOf(fixture) });
    await fixture.send({});
    state.flush();
    await state.flushed();
  };
  if (!isExpiring) await endSegment();
  const rowsReadIn = async (work: () => Promise<void>): Promise<number> => {
    kv.takeReadCount();
    await work();
    return kv.takeReadCount();
  };
  return { ...fixture, endSegment, rowsReadIn };
}

const endOf = ({ replica }: Fixture) => replica.status().endOffset;

/** @returns how many commits, one after the other, the work waited for */
async function commitsUntil({ replica, clock }: Fixture, isDone: () => boolean): Promise<number> {
  let count = 0;
  for (; !isDone() && count < 1_000; count++) {
    await clock.advanceSettling(0);
    replica.commitOpen();
    await clock.advanceSettling(0);
  }
  return count;
}

for (const [name, message] of [
  ['delayed messages', { delayMs: HOUR_MS }],
  ['open transactions', { isTransactional: true, firstCheckAfterMs: HOUR_MS }],
] as const) {
  test(`waiting ${name} cost the same rows and no entry, however many, also for a new leader`, async () => {
    const counts: number[] = [];
    for (const count of [SEND_COUNT, 3 * SEND_COUNT]) {
      const { clock, replica, rowsReadIn, watcher } = await openWith(count, message);
      const { dataCount } = watcher;
      const wait = async (): Promise<void> => {
        replica.loseLeadership(null);
        replica.lead();
        await clock.advanceSettling(5 * MINUTE_MS);
      };
      counts.push(await rowsReadIn(wait));
      equal(watcher.dataCount, dataCount);
    }
    equal(counts[1], counts[0]);
  });
}

test('a burst reads two rows for each message, and writes one entry for each batch', async () => {
  for (const count of SIZES) {
    const { broker, clock, rowsReadIn, watcher } = await openWith(count, { delayMs: SECOND_MS });
    const { dataCount } = watcher;
    const rowCount = await rowsReadIn(() => clock.advanceSettling(SECOND_MS));
    equal(broker.counters.deliveredLater, count);
    ok(rowCount < 2.1 * count, `${rowCount} rows for ${count}`);
    equal(watcher.dataCount - dataCount, count / HOLDS.batchCountMax);
  }
});

test('a live send during a burst waits for one commit', async () => {
  const fixture = await openWith(4 * HOLDS.batchCountMax, { delayMs: SECOND_MS });
  fixture.replica.commitMode = 'held';
  await fixture.clock.advanceSettling(SECOND_MS);
  let isSent = false;
  const sending = fixture.send({}).then(() => {
    isSent = true;
  });
  equal(await commitsUntil(fixture, () => isSent), 1);
  await sending;
  equal(fixture.broker.counters.deliveredLater, HOLDS.batchCountMax);
});

test('topics with a few due messages each share their commits', async () => {
  for (const topicCount of [5, 50]) {
    const fixture = await openBroker();
    const { broker, clock, replica, send } = fixture;
    for (let at = 0; at < topicCount; at++) await send({ topic: `t${at}`, delayMs: SECOND_MS });
    replica.commitMode = 'held';
    await clock.advanceSettling(SECOND_MS);
    equal(await commitsUntil(fixture, () => broker.counters.deliveredLater === topicCount), 1);
  }
});

test('carrying held messages past retention reads the same rows for each, however many', async () => {
  const perMessage: number[] = [];
  for (const count of SIZES) {
    const fixture = await openWith(count, { delayMs: HOUR_MS }, true);
    const { state } = fixture.replica;
    await fixture.endSegment();
    const rowCount = await fixture.rowsReadIn(() => fixture.clock.advanceSettling(3 * MINUTE_MS));
    ok(state.logStart.offset > 0);
    equal(state.holds.count(TOPIC, HOLD_KIND.delivery), count);
    perMessage.push(rowCount / count);
  }
  ok(Math.max(...perMessage) < 1.2 * Math.min(...perMessage), perMessage.join());
});

test('held messages of many topics are carried in one commit', async () => {
  const fixture = await openWith(1, { delayMs: HOUR_MS }, true);
  const { clock, replica, send } = fixture;
  for (let at = 0; at < 50; at++) await send({ topic: `t${at}`, delayMs: HOUR_MS });
  const offset = endOf(fixture);
  await fixture.endSegment();
  replica.commitMode = 'held';
  await clock.advanceSettling(3 * MINUTE_MS);
  equal(await commitsUntil(fixture, () => replica.state.holds.before(offset, 1).length === 0), 1);
});
