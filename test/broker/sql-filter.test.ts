/** Filters in SQL, from the poll to the end of the message. The language has its tests in src/protocol/. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { STEPS } from '../../src/broker/common/limits/consume.ts';
import type { SubscriptionEvent } from '../../src/broker/group/core/consume/subscriptions.ts';
import { type Fixture, GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';

const MINUTE_MS = 60_000;
const asks = (clientId: string, sql: string) => ({ clientId, filter: { sql } });
const paid = (messageId: string, amount: string) => ({
  messageId,
  userProperties: { amount },
});

async function opened(
  onSubscriptionEvent = (_: SubscriptionEvent): unknown => undefined,
): Promise<Fixture> {
  const fixture = await openBroker({ onSubscriptionEvent });
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
  return fixture;
}

async function lagOf({ serve }: Fixture): Promise<number> {
  const { group } = await serve({ kind: 'groupDescribe', group: GROUP }, 'group');
  return group.queues.reduce((sum, { lag }) => sum + lag, 0);
}

test('gives what matches, and what does not counts as consumed', async () => {
  const fixture = await opened();
  const { send, receive, ack } = fixture;
  await send(paid('a', '10'), paid('b', 'ten'), paid('c', '2.5'), { messageId: 'd' });
  const messages = await receive({ filter: { sql: 'amount > 2' } });
  deepEqual(ids(messages).sort(), ['a', 'c']);
  equal(await lagOf(fixture), 2);
  await ack(...messages.map(({ handle }) => handle));
  equal(await lagOf(fixture), 0);
  deepEqual(await receive(), []);
});

test('sees what RocketMQ lets a filter see, and nothing of ours', async () => {
  const { send, receive } = await opened();
  const bornTimestampMs = 1_700_000_000_123;
  await send({ messageId: 'a', tag: 'x', keys: ['k1', 'k2'], bornTimestampMs });
  const seen = [
    "TAGS = 'x'",
    "KEYS = 'k1 k2'",
    "UNIQ_KEY = 'a'",
    `BORN_TIMESTAMP = ${bornTimestampMs}`,
    'DUP_INFO IS NULL',
  ].join(' AND ');
  deepEqual(ids(await receive({ filter: { sql: seen } })), ['a']);
});

test('a broken filter is refused with the place of the fault, and consumes nothing', async () => {
  const { send, receive } = await opened();
  await send({ messageId: 'a' });
  await rejects(receive({ filter: { sql: "amount > 5 AND name LIKE 'x%'" } }), {
    code: 'illegalFilter',
    message:
      'The SQL filter is wrong at character 21, "amount > 5 AND name [LIKE] \'x%\'": CONTAINS, STARTSWITH or ENDSWITH (there is no LIKE) is expected there.',
  });
  deepEqual(ids(await receive()), ['a']);
});

test('leaves out many messages in a few entries of the log, and finds the one behind them', async () => {
  const { send, receive, watcher } = await opened();
  const count = 10_000;
  // The first poll of a group records its subscription.
  await receive({ filter: { sql: 'amount >= 100' } });
  for (let sent = 0; sent < count; sent += 1_000) {
    await send(...Array.from({ length: 1_000 }, (_, i) => paid(`m${sent + i}`, '1')));
  }
  await send(paid('rare', '100'));
  const before = watcher.dataCount;
  deepEqual(ids(await receive({ filter: { sql: 'amount >= 100' } })), ['rare']);
  const entries = watcher.dataCount - before;
  ok(entries <= 4, `${entries} entries for ${count} messages`);
});

test('groups with the same filter go through their topics side by side', async () => {
  const { send, receive, replica } = await opened();
  const topics = Array.from({ length: 6 }, (_, i) => `topic-${i}`);
  for (const topic of topics) {
    for (let sent = 0; sent < 5_000; sent += 1_000) {
      await send(
        ...Array.from({ length: 1_000 }, (_, i) => ({ ...paid(`m${sent + i}`, '1'), topic })),
      );
    }
    await send({ ...paid(topic, '100'), topic });
  }
  const readRecord = replica.log.readRecord.bind(replica.log);
  let readCount = 0;
  replica.log.readRecord = (...place) => {
    readCount++;
    return readRecord(...place);
  };
  const filter = { sql: 'amount >= 100' };
  const found = await Promise.all(topics.map((topic) => receive({ topic, group: topic, filter })));
  deepEqual(
    found.map(ids),
    topics.map((topic) => [topic]),
  );
  ok(readCount < 1.1 * topics.length * 5_000, `${readCount} reads`);
});

test('many that came back and are left out do not keep a poll from what is new', async () => {
  const { send, receive, clock } = await opened();
  const count = 4 * STEPS.dueLookedAtMax + 100;
  for (let sent = 0; sent < count; sent += 1_000) {
    await send(...Array.from({ length: 1_000 }, (_, i) => paid(`${sent}-${i}`, '1')));
  }
  while ((await receive({ batchSize: 32 })).length > 0);
  await clock.advanceSettling(MINUTE_MS);
  const large = { filter: { sql: 'amount > 5' } };
  deepEqual(await receive(large), []);
  await send(paid('new', '10'));
  deepEqual(ids(await receive(large)), ['new']);
});

test('members with different SQL are told of, also when one asks for tags', async () => {
  const events: SubscriptionEvent[] = [];
  const { receive, clock } = await opened((event) => events.push(event));
  for (let minute = 0; minute < 3; minute++) {
    await receive(asks('c1', 'amount > 5'));
    await receive(asks('c2', '  AMOUNT_IS_OTHER = 1 OR amount>5 '));
    await clock.advanceSettling(MINUTE_MS);
  }
  const subscribers = [
    { clientId: 'c1', sql: 'amount > 5' },
    { clientId: 'c2', sql: '  AMOUNT_IS_OTHER = 1 OR amount>5 ' },
  ];
  deepEqual(events, [{ kind: 'mixed', group: GROUP, topic: TOPIC, subscribers }]);
});

test('members whose SQL differs in blanks and case of keywords agree', async () => {
  const { receive, clock, broker } = await opened();
  for (let minute = 0; minute < 3; minute++) {
    await receive(asks('c1', 'amount > 5 and TAGS is not null'));
    await receive(asks('c2', 'amount>5 AND /* any */ TAGS IS NOT NULL'));
    await clock.advanceSettling(MINUTE_MS);
  }
  deepEqual(broker.mixedSubscriptions(), []);
});

test('an unacknowledged message that no filter lets pass any more becomes a dead letter', async () => {
  const fixture = await opened();
  const { send, receive, clock } = fixture;
  await send(paid('a', '10'), paid('b', '20'));
  deepEqual(ids(await receive(asks('c1', 'amount >= 10'))).sort(), ['a', 'b']);
  for (let minute = 0; minute < 64; minute++) {
    // Redelivered again and again, and never acknowledged.
    await receive({ ...asks('c1', 'amount >= 20'), invisibleMs: 12 * 60 * MINUTE_MS });
    await clock.advanceSettling(MINUTE_MS);
  }
  deepEqual(ids(await receive({ group: 'undertaker', topic: `%DLQ%${GROUP}` })), ['a']);
});
