/** The wall clock of a group of one jumps, for a moment or for good. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { CLOCKS } from '../../src/broker/common/limits/cluster.ts';
import { QUEUE_LOCKS } from '../../src/broker/common/limits/pull.ts';
import { type Fixture, GROUP, ids, openBroker, outgoing, TOPIC } from './broker-fixture.ts';

const SECOND_MS = 1_000;
const HOUR_MS = 3_600 * SECOND_MS;
const UNTIL_BELIEVED_MS = CLOCKS.jumpLastsMsMin + 2 * SECOND_MS;

async function opened(options: Parameters<typeof openBroker>[0] = {}) {
  const fixture = await openBroker(options);
  const { clock, sessions } = fixture;
  const trueMs = clock.wallMs.bind(clock);
  const setClock = (aheadMs: number): void => {
    clock.wallMs = () => trueMs() + aheadMs;
  };
  const checked: string[] = [];
  sessions.producers.add({
    producersOf: (topic) => ({ topic, isProven: true }),
    check: ({ message }) => checked.push(message.messageId) > 0,
  });
  const pass = (seconds: number) => clock.advanceSettling(seconds * SECOND_MS);
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  return { ...fixture, checked, pass, setClock, trueMs };
}

async function hasLock({ serve }: Fixture, clientId: string): Promise<boolean> {
  const lock = { group: GROUP, topic: TOPIC, queueIds: [0], clientId, isLocked: true };
  return (await serve({ kind: 'queueLock', ...lock }, 'queuesLocked')).queueIds.length > 0;
}

for (const [way, aheadMs] of [
  ['ahead', HOUR_MS],
  ['behind', -HOUR_MS],
] as const) {
  test(`a clock that is an hour ${way} for 3 s makes nothing early and nothing late`, async () => {
    const fixture = await opened();
    const { ack, broker, checked, pass, receive, send, setClock } = fixture;
    const begin = async (when: string): Promise<void> => {
      await send({ messageId: `again ${when}` });
      deepEqual(ids(await receive({ invisibleMs: 20 * SECOND_MS })), [`again ${when}`]);
      await send({ messageId: `delayed ${when}`, delayMs: 20 * SECOND_MS });
      await send({ messageId: when, isTransactional: true, firstCheckAfterMs: 20 * SECOND_MS });
    };
    await begin('before');
    equal(await hasLock(fixture, 'holder'), true);
    setClock(aheadMs);
    await pass(2);
    await begin('during');
    equal(await hasLock(fixture, 'other'), false);
    await pass(1);
    setClock(0);
    await pass(1);
    await begin('after');
    await pass(14);
    for (const when of ['before', 'during', 'after']) {
      await pass(1);
      deepEqual([await receive(), checked], [[], []]);
      await pass(1);
      const messages = await receive();
      deepEqual([ids(messages), checked.splice(0)], [[`again ${when}`, `delayed ${when}`], [when]]);
      await ack(...messages.map(({ handle }) => handle));
    }
    await pass(QUEUE_LOCKS.lockMs / SECOND_MS - 24);
    equal(await hasLock(fixture, 'other'), true);
    broker.close();
  });

  test(`a clock that is set an hour ${way} for good is followed after a minute`, async () => {
    const { broker, checked, clock, pass, receive, send, setClock } = await opened();
    setClock(aheadMs);
    await clock.advanceSettling(UNTIL_BELIEVED_MS);
    await send({ messageId: 'm', deliverAtMs: clock.wallMs() + 7 * SECOND_MS });
    await send({ messageId: 'half', isTransactional: true });
    await pass(5);
    deepEqual([await receive(), checked], [[], []]);
    await pass(2);
    const [message] = await receive();
    deepEqual([message?.storeTimestampMs, checked], [clock.wallMs(), ['half']]);
    broker.close();
  });
}

test('a jump ahead empties neither the de-duplication window nor a lite topic', async () => {
  const windowBounds = { countMin: 1, countMax: 100, ageMsMax: HOUR_MS };
  const { broker, pass, receive, send, serve, setClock } = await opened({ windowBounds });
  const lite = { topic: 'chats', group: GROUP, clientId: 'c1' };
  await serve(
    { kind: 'liteSync', ...lite, action: 'add', liteTopics: ['y'], from: null },
    'liteSynced',
  );
  await send({ topic: 'chats', messageId: 'quiet', liteTopic: 'x' });
  const message = outgoing();
  await send(message);
  setClock(1_000 * HOUR_MS);
  await send({}, {});
  await pass(CLOCKS.jumpLastsMsMin / SECOND_MS - 1);
  setClock(0);
  const again = await serve({ kind: 'send', messages: [message] }, 'sent', { isRetry: true });
  equal(again.receipts[0]?.duplicate, true);
  await serve(
    { kind: 'liteSync', ...lite, action: 'add', liteTopics: ['x'], from: null },
    'liteSynced',
  );
  deepEqual(ids(await receive({ ...lite, isLite: true })), ['quiet']);
  broker.close();
});

test('deliveries and locks keep the time they have left when the clock is set back for good', async () => {
  const fixture = await opened();
  const { broker, pass, receive, send, setClock } = fixture;
  setClock(-HOUR_MS);
  await pass(CLOCKS.jumpLastsMsMin / SECOND_MS - 10);
  await send({ messageId: 'm' });
  await receive({ invisibleMs: 30 * SECOND_MS });
  await hasLock(fixture, 'holder');
  await pass(29);
  deepEqual([await receive(), await hasLock(fixture, 'other')], [[], false]);
  await pass(2);
  deepEqual(ids(await receive()), ['m']);
  await pass(QUEUE_LOCKS.lockMs / SECOND_MS);
  equal(await hasLock(fixture, 'other'), true);
  broker.close();
});

test('a leader does not set deadlines back for a correction from before its leadership', async () => {
  const { broker, clock, pass, receive, replica, send, setClock } = await opened();
  await send({ messageId: 'm' });
  await receive({ invisibleMs: HOUR_MS / 2 });
  replica.loseLeadership(null);
  setClock(-HOUR_MS);
  broker.time.steadyMs();
  await clock.advanceSettling(UNTIL_BELIEVED_MS);
  const { lastIndex } = replica.status();
  replica.lead();
  await pass(2);
  equal(replica.status().lastIndex, lastIndex + 1);
  broker.close();
});
