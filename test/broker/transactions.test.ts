/** Transactions as their producers, consumers and operators see them. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import type {
  Decision,
  OpenTransaction,
  OutgoingMessage,
  TransactionCheckRequest,
} from '../../src/broker/common/broker-api.ts';
import { LeadershipLost } from '../../src/broker/common/leadership-lost.ts';
import { type Fixture, ids, openBroker, TOPIC } from './broker-fixture.ts';

const SECOND_MS = 1_000;
const MINUTE_MS = 60 * SECOND_MS;

/** @returns the transaction id */
async function begin(broker: Fixture, message: Partial<OutgoingMessage> = {}): Promise<string> {
  const [receipt] = await broker.send({ isTransactional: true, ...message });
  return receipt?.recallHandle ?? '';
}

async function decide(broker: Fixture, transactionId: string, decision: Decision) {
  const request = { kind: 'transactionEnd', topic: TOPIC, transactionId, decision } as const;
  return (await broker.serve(request, 'transactionEnded')).repeated;
}

async function open(broker: Fixture, id = ''): Promise<readonly OpenTransaction[]> {
  const what = { topic: '', id, onlyParked: false, countMax: 0 };
  const request = { kind: 'transactionList', ...what } as const;
  return (await broker.serve(request, 'transactions')).transactions;
}

/** A producer that is asked, and does not know. */
function connectProducer(broker: Fixture): TransactionCheckRequest[] {
  const asked: TransactionCheckRequest[] = [];
  broker.sessions.producers.add({
    producersOf: (topic) => ({ topic, isProven: true }),
    check: (request) => asked.push(request) > 0,
  });
  return asked;
}

test('a handle from another log neither ends the message at its offset here nor gets its outcome', async () => {
  const [lost, restored] = [await openBroker(), await openBroker()];
  const holdIn = async (broker: Fixture, name: string) => [
    ...(await broker.send({ messageId: `${name} half`, isTransactional: true })),
    ...(await broker.send({ messageId: `${name} delayed`, delayMs: SECOND_MS })),
    ...(await broker.send({ messageId: `${name} recalled`, delayMs: SECOND_MS })),
  ];
  const [old, fresh] = [await holdIn(lost, 'old'), await holdIn(restored, 'new')];
  for (const at of [0, 1, 2]) equal(old[at]?.physicalOffset, fresh[at]?.physicalOffset);
  const [id = '', handle = ''] = old.map(({ recallHandle }) => recallHandle);
  deepEqual(await open(restored, id), []);
  const recall = (text = '') =>
    restored.serve({ kind: 'recall', topic: TOPIC, handle: text }, 'recalled');
  for (const decision of ['rollback', 'commit'] as const)
    await rejects(decide(restored, id, decision), { code: 'invalidTransaction' });
  await rejects(recall(handle), { code: 'invalidHandle' });
  await decide(restored, fresh[0]?.recallHandle ?? '', 'commit');
  await recall(fresh[2]?.recallHandle);
  await rejects(decide(restored, id, 'commit'), { code: 'invalidTransaction' });
  await rejects(recall(old[2]?.recallHandle), { code: 'invalidHandle' });
  await restored.clock.advanceSettling(2 * SECOND_MS);
  deepEqual(ids(await restored.receive()).toSorted(), ['new delayed', 'new half']);
});

test('a message is invisible until its transaction is committed, and then comes once', async () => {
  const broker = await openBroker();
  const id = await begin(broker, { messageId: 'm', keys: ['order-7'] });
  deepEqual(await broker.receive(), []);
  equal(await decide(broker, id, 'commit'), false);
  const [message, ...others] = await broker.receive();
  deepEqual([message?.messageId, message?.isTransactional, others.length], ['m', true, 0]);
  equal(message?.userProperties['__transactionId__'], id);
  equal(await decide(broker, id, 'commit'), true);
  deepEqual(await broker.receive(), []);
});

test('the first decision stands, and one that contradicts it is told so', async () => {
  const broker = await openBroker();
  const [one, other] = [await begin(broker, { messageId: 'm' }), await begin(broker)];
  equal(await decide(broker, one, 'rollback'), false);
  equal(await decide(broker, one, 'rollback'), true);
  await rejects(decide(broker, one, 'commit'), {
    code: 'invalidTransaction',
    message:
      'The transaction of message m was rolled back before: the first decision stands, and this commit changes nothing.',
  });
  await decide(broker, other, 'commit');
  await rejects(decide(broker, other, 'rollback'), /was committed before/);
  equal((await broker.receive()).length, 1);
});

test('of two decisions at the same time one counts', async () => {
  const broker = await openBroker();
  const id = await begin(broker);
  const outcomes = await Promise.allSettled([
    decide(broker, id, 'commit'),
    decide(broker, id, 'rollback'),
  ]);
  deepEqual(
    outcomes.map(({ status }) => status),
    ['fulfilled', 'rejected'],
  );
  equal((await broker.receive()).length, 1);
});

test('a half message that is sent again is one transaction', async () => {
  const broker = await openBroker();
  const message = { messageId: 'm', isTransactional: true, bornTimestampMs: 5 };
  const [first] = await broker.send(message);
  const [again] = await broker.send(message);
  deepEqual([again?.recallHandle, again?.duplicate], [first?.recallHandle, true]);
  await decide(broker, first?.recallHandle ?? '', 'commit');
  const [late] = await broker.send(message);
  equal(late?.recallHandle, first?.recallHandle);
  equal((await broker.receive()).length, 1);
});

test('messages with one id are transactions of their own', async () => {
  const broker = await openBroker();
  const [one, other] = [
    await begin(broker, { messageId: 'm', bornHost: '10.0.0.1:1' }),
    await begin(broker, { messageId: 'm', bornHost: '10.0.0.2:2' }),
  ];
  await decide(broker, one, 'rollback');
  await decide(broker, other, 'commit');
  deepEqual(ids(await broker.receive()), ['m']);
});

for (const [what, transactionId] of [
  ['empty', ''],
  ['made up', 'AAAA'],
  ['of another kind', '01ABCDEF'],
]) {
  test(`a transaction id that is ${what} is refused`, async () => {
    const broker = await openBroker();
    await begin(broker);
    await rejects(decide(broker, transactionId ?? '', 'commit'), { code: 'invalidTransaction' });
  });
}

test('a producer is asked after 6 s, then every 30 s, and not after the decision', async () => {
  const broker = await openBroker();
  const asked = connectProducer(broker);
  const id = await begin(broker, { messageId: 'm' });
  await broker.clock.advanceSettling(5 * SECOND_MS);
  equal(asked.length, 0);
  await broker.clock.advanceSettling(2 * SECOND_MS);
  deepEqual(
    asked.map(({ transactionId, message }) => [transactionId, message.messageId]),
    [[id, 'm']],
  );
  await broker.clock.advanceSettling(28 * SECOND_MS);
  equal(asked.length, 1);
  await broker.clock.advanceSettling(3 * SECOND_MS);
  equal(asked.length, 2);
  await decide(broker, id, 'rollback');
  await broker.clock.advanceSettling(5 * MINUTE_MS);
  equal(asked.length, 2);
});

test('checks are numbered, and so is a message that is committed after one', async () => {
  const broker = await openBroker();
  const asked = connectProducer(broker);
  await decide(broker, await begin(broker, { messageId: 'unchecked' }), 'commit');
  const id = await begin(broker, { messageId: 'checked' });
  await broker.clock.advanceSettling(40 * SECOND_MS);
  const timesOf = ({ userProperties }: OutgoingMessage) =>
    userProperties['TRANSACTION_CHECK_TIMES'];
  deepEqual(
    asked.map(({ message }) => timesOf(message)),
    ['1', '2'],
  );
  await decide(broker, id, 'commit');
  deepEqual((await broker.receive()).map(timesOf), [undefined, '2']);
});

test('a message brings the time of its first check', async () => {
  const broker = await openBroker();
  const asked = connectProducer(broker);
  await begin(broker, { firstCheckAfterMs: MINUTE_MS });
  await broker.clock.advanceSettling(MINUTE_MS - SECOND_MS);
  equal(asked.length, 0);
  await broker.clock.advanceSettling(2 * SECOND_MS);
  equal(asked.length, 1);
  await rejects(begin(broker, { firstCheckAfterMs: 61 * MINUTE_MS }), { code: 'badRequest' });
});

test('a new leader asks on, and only then', async () => {
  const broker = await openBroker();
  const asked = connectProducer(broker);
  await begin(broker);
  broker.replica.loseLeadership(null);
  await broker.clock.advanceSettling(MINUTE_MS);
  equal(asked.length, 0);
  broker.replica.lead();
  await broker.clock.advanceSettling(2 * SECOND_MS);
  equal(asked.length, 1);
});

test('without a producer nothing is counted, and nothing written', async () => {
  const broker = await openBroker();
  const id = await begin(broker);
  const { dataCount } = broker.watcher;
  await broker.clock.advanceSettling(60 * MINUTE_MS);
  equal(broker.watcher.dataCount, dataCount);
  const asked = connectProducer(broker);
  await broker.clock.advanceSettling(10 * SECOND_MS);
  equal(asked.length, 1);
  equal(await decide(broker, id, 'commit'), false);
});

test('after 15 checks a message is parked, and waits for an operator or a late producer', async () => {
  const parked: string[] = [];
  const broker = await openBroker({
    onTransactionParked: ({ messageId }) => parked.push(messageId),
  });
  const asked = connectProducer(broker);
  const ids = [
    await begin(broker, { messageId: 'a', keys: ['order-7'] }),
    await begin(broker, { messageId: 'b' }),
  ];
  await broker.clock.advanceSettling(20 * MINUTE_MS);
  equal(asked.length, 30);
  deepEqual(parked, ['a', 'b']);
  const [found, ...others] = await open(broker, 'order-7');
  deepEqual([found?.message.messageId, found?.checkCount, others], ['a', 15, []]);
  equal(found?.nextCheckMs, null);
  ok((found?.message.body.length ?? 0) > 0);
  deepEqual(
    (await open(broker)).map(({ transactionId }) => transactionId),
    ids,
  );
  equal((await open(broker, ids[1])).length, 1);
  await decide(broker, ids[0] ?? '', 'commit');
  await decide(broker, ids[1] ?? '', 'rollback');
  equal((await broker.receive()).length, 1);
  deepEqual(await open(broker), []);
});

test('a commit whose answer is lost with the leader counts once', async () => {
  const broker = await openBroker();
  const id = await begin(broker);
  broker.replica.commitMode = 'held';
  const lost = decide(broker, id, 'commit');
  await broker.clock.advanceSettling(0);
  broker.replica.loseLeadership(null, 'survive');
  await rejects(lost, LeadershipLost);
  broker.replica.commitMode = 'auto';
  broker.replica.lead();
  equal(await decide(broker, id, 'commit'), true);
  equal((await broker.receive()).length, 1);
});

test('a transactional message has no delivery time', async () => {
  const broker = await openBroker();
  await rejects(begin(broker, { deliverAtMs: 5_000_000_000_000 }), { code: 'typeNotAccepted' });
});

test('paused timers hold checks and delayed messages, also under the next leader; both go on at the resume', async () => {
  const broker = await openBroker();
  const { clock, replica } = broker;
  const asked = connectProducer(broker);
  await replica.setPaused('deletion', true);
  await replica.setPaused('timers', true);
  await begin(broker);
  await broker.send({ messageId: 'later', deliverAtMs: clock.wallMs() + MINUTE_MS });
  await clock.advanceSettling(2 * MINUTE_MS);
  replica.loseLeadership(null);
  replica.lead();
  await clock.advanceSettling(2 * MINUTE_MS);
  deepEqual([asked.length, ids(await broker.receive())], [0, []]);
  await replica.setPaused('timers', false);
  await clock.advanceSettling(10 * SECOND_MS);
  deepEqual([asked.length, ids(await broker.receive())], [1, ['later']]);
});
