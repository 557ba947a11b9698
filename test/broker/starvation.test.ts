/** Work that cannot go on stays first in its order, and must not hold up the work behind it. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { CorruptionError } from '../../src/base/errors.ts';
import { PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import { STEPS, SUBSCRIPTIONS } from '../../src/broker/common/limits/consume.ts';
import { HOLDS } from '../../src/broker/common/limits/produce.ts';
import { PULL_LIMITS } from '../../src/broker/common/limits/pull.ts';
import { TRANSACTIONS } from '../../src/broker/group/core/messages/transaction-limits.ts';
import { type Fixture, GROUP, ids, openBroker, outgoing, TOPIC } from './broker-fixture.ts';

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;

/** @returns the ids of the messages that its producer is asked about */
function connectGroup({ sessions }: Fixture, group: string): readonly string[] {
  const asked: string[] = [];
  sessions.producers.add({
    producersOf: () => null,
    groups: () => [group],
    check: ({ message }) => message.producerGroup === group && asked.push(message.messageId) > 0,
  });
  return asked;
}

async function begin({ send }: Fixture, producerGroup: string, count: number): Promise<void> {
  for (let at = 0; at < count; at++) {
    await send({ messageId: `${producerGroup}-${at}`, isTransactional: true, producerGroup });
  }
}

/** Records that were written before now cannot be read any more. */
function damageLog({ replica }: Fixture): void {
  const { endOffset } = replica.status();
  const readRecord = replica.log.readRecord.bind(replica.log);
  Object.assign(replica.log, {
    readRecord: async (from: PhysicalOffset, sizeBytes: number) => {
      if (from < endOffset) throw new CorruptionError('a bad sector');
      return readRecord(from, sizeBytes);
    },
  });
}

test('300 open transactions of a departed group delay no check of another one, whoever leads', async () => {
  const fixture = await openBroker();
  const { broker, clock, replica } = fixture;
  await begin(fixture, 'departed', 300);
  await begin(fixture, 'live', 1);
  const asked = connectGroup(fixture, 'live');
  await clock.advanceSettling(6 * SECOND_MS);
  equal(asked.length, 1);
  await clock.advanceSettling(30 * SECOND_MS);
  equal(asked.length, 2);
  await clock.advanceSettling(29 * SECOND_MS);
  replica.loseLeadership(null);
  replica.lead();
  await clock.advanceSettling(SECOND_MS);
  deepEqual(asked, ['live-0', 'live-0', 'live-0']);
  broker.close();
});

test('a group that returns is asked about all its transactions, behind those of one that does not', async () => {
  const fixture = await openBroker();
  await begin(fixture, 'departed', 300);
  await begin(fixture, 'back', 300);
  await fixture.clock.advanceSettling(MINUTE_MS);
  const asked = connectGroup(fixture, 'back');
  await fixture.clock.advanceSettling(TRANSACTIONS.noProducerPauseMs + 6 * SECOND_MS);
  deepEqual([asked.length, new Set(asked).size], [300, 300]);
  fixture.broker.close();
});

test('a delayed message that fills an entry and cannot be read holds up no other', async () => {
  const fixture = await openBroker();
  const { broker, clock, receive, send } = fixture;
  await send({ body: new Uint8Array(HOLDS.batchSizeBytesMax), delayMs: SECOND_MS });
  damageLog(fixture);
  await send({ messageId: 'behind', delayMs: 2 * SECOND_MS });
  await clock.advanceSettling(3 * SECOND_MS);
  deepEqual(ids(await receive()), ['behind']);
  broker.close();
});

test('a topic whose delayed messages cannot be read does not slow down another one', async () => {
  const fixture = await openBroker();
  const { broker, clock, send } = fixture;
  await send({ topic: 'damaged', delayMs: SECOND_MS });
  damageLog(fixture);
  const body = new Uint8Array(HOLDS.batchSizeBytesMax);
  for (let at = 0; at < 3; at++) await send({ body, delayMs: SECOND_MS });
  await clock.advanceSettling(SECOND_MS + HOLDS.failurePauseMs / 2);
  equal(broker.counters.deliveredLater, 3);
  broker.close();
});

test('deliveries that the sweep cannot move keep no other from the dead-letter topic', async () => {
  const fixture = await openBroker();
  const { broker, clock, receive, send, serve } = fixture;
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  const old = { filter: { tags: ['old'] } };
  for (let at = 0; at < STEPS.movedInVainMax; at++) await send({ tag: 'old' });
  while ((await receive(old)).length > 0);
  damageLog(fixture);
  await send({ tag: 'old' });
  await clock.advanceSettling(SECOND_MS);
  equal((await receive(old)).length, 1);
  for (let ms = 0; ms < SUBSCRIPTIONS.absenceMsMax + 3 * MINUTE_MS; ms += MINUTE_MS) {
    await receive({ filter: { tags: ['new'] } });
    await clock.advanceSettling(MINUTE_MS);
  }
  equal(broker.counters.deadLettered, 1);
  broker.close();
});

test('a retry from a topic that the group has stopped pulling holds up no retry of another one', async () => {
  const { ack, broker, clock, receive, send, serve } = await openBroker();
  const [left, kept] = [outgoing({ topic: 'left' }), outgoing()];
  await serve({ kind: 'topicPut', topic: 'left', queueCount: 1 }, 'topicPut');
  await send(left);
  await send(kept);
  const from = { group: GROUP, topic: 'left', queueId: 0, queueOffset: QueueOffset(0) };
  await serve({ kind: 'pull', ...from, filter: { tags: [] }, countMax: 1, waitMs: 0 }, 'pulled');
  await ack(...(await receive()).map(({ handle }) => handle));
  for (const copy of [left, kept]) {
    const how = { physicalOffset: PhysicalOffset(0), reconsumeTimes: 0, delayLevel: 1 };
    await serve({ kind: 'sendBack', group: GROUP, copy, ...how, isGivenUp: false }, 'sentBack');
  }
  await clock.advanceSettling(PULL_LIMITS.silenceMsMax + SECOND_MS);
  const received: string[] = [];
  for (let poll = 0; poll < 3; poll++) {
    received.push(...ids(await receive()));
    await clock.advanceSettling(SECOND_MS);
  }
  ok(received.includes(kept.messageId));
  broker.close();
});
