import { deepEqual, equal, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import type { TopicChangeRequest } from '../../src/broker/common/broker-api.ts';
import { HOLDS } from '../../src/broker/common/limits/produce.ts';
import { RETENTION } from '../../src/broker/common/limits/retention.ts';
import { PERMISSION } from '../../src/protocol/grpc-v2/enums.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import type { RouteAnswer } from '../grpc/requests.ts';
import { classicPull, classicSend, openBothPorts } from './both-ports.ts';
import { GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';

async function open(t: TestContext) {
  const fixture = await openBroker();
  t.after(() => fixture.broker.close());
  const { clock, serve } = fixture;
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
  return {
    ...fixture,
    describe: async () => (await serve({ kind: 'topicDescribe', topic: TOPIC }, 'topic')).topic,
    set: async (settings: Partial<TopicChangeRequest>) => {
      const change = { topic: TOPIC, mayCreate: false, messageTypes: [], ...settings };
      return (await serve({ kind: 'topicChange', ...change }, 'topicChanged')).topic;
    },
    plan: async (age: { storedBeforeMs?: number } = {}) => {
      const { plans } = await serve(
        { kind: 'topicPurgePlan', topic: TOPIC, ...age },
        'topicPurgePlanned',
      );
      const { beforeOffset, confirmed: _, ...counts } = plans[0]!;
      const purge = { kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: true } as const;
      return { counts, run: () => serve(purge, 'topicPurged') };
    },
    pass: async (ms: number) => {
      clock.advance(ms);
      for (let i = 0; i < 5; i++) await turn();
    },
  };
}

test('a purge removes what its plan counted, also in flight, and a repeat removes nothing more', async (t) => {
  const { ack, pass, plan, receive, replica, send, serve } = await open(t);
  await send({ messageId: 'a' }, { messageId: 'b' }, { messageId: 'c' });
  const [done, held] = await receive({ batchSize: 2 });
  await ack(done!.handle);
  const { counts, run } = await plan();
  equal(counts.messageCount, 3);
  deepEqual(counts.groups, [{ group: GROUP, unconsumedCount: 2, inFlightCount: 1 }]);
  await send({ messageId: 'later' });
  await run();
  const index = replica.state.appliedIndex;
  await run();
  equal(replica.state.appliedIndex, index);
  await pass(60_000);
  deepEqual(ids(await receive()), ['later']);
  deepEqual(await ack(held!.handle), ['ok']);
  const find = { kind: 'messageFind', topic: TOPIC, id: 'c', countMax: 9 } as const;
  deepEqual((await serve(find, 'messagesFound')).messages, []);
});

test('purging the head of a message group hands its successor to a waiting poll', async (t) => {
  const { clock, pass, plan, receive, send } = await open(t);
  await send({ messageId: 'head', messageGroup: 'k' });
  await receive();
  await pass(1_000);
  await send({ messageId: 'next', messageGroup: 'k' });
  const waiting = receive({ waitMs: 20_000, clientId: 'c2' });
  await pass(0);
  await (await plan({ storedBeforeMs: clock.wallMs() })).run();
  deepEqual(ids(await waiting), ['next']);
});

test('a purge ends delayed messages in batches, empties lite topics and leaves transactions open', async (t) => {
  const { pass, plan, receive, send } = await open(t);
  const delayedCount = HOLDS.batchCountMax + 3;
  await Promise.all(Array.from({ length: delayedCount }, () => send({ delayMs: 2_000 })));
  await send({ isTransactional: true });
  await send({ liteTopic: 'chat' });
  const { counts, run } = await plan();
  deepEqual(counts, { messageCount: 1, delayedCount, openTransactionCount: 1, groups: [] });
  await send({ messageId: 'later', delayMs: 1_000 });
  await run();
  deepEqual((await plan()).counts, { ...counts, messageCount: 0, delayedCount: 1 });
  await pass(3_000);
  deepEqual(ids(await receive()), ['later']);
});

test('a message that is purged while it is being read for a poll is not delivered', async (t) => {
  const { plan, receive, replica, send } = await open(t);
  await send({});
  const { run } = await plan();
  replica.beforeRead = async () => {
    replica.beforeRead = null;
    await run();
  };
  deepEqual(await receive(), []);
});

test('a maximum retention purges old messages of its topic only, and writes nothing when idle', async (t) => {
  const { pass, receive, replica, send, set } = await open(t);
  const period = RETENTION.checkPeriodMs;
  await set({ maxRetentionMs: 1.5 * period });
  await send({ messageId: 'old' });
  await send({ messageId: 'other', topic: 'other' });
  const index = replica.state.appliedIndex;
  await pass(period);
  equal(replica.state.appliedIndex, index);
  await send({ messageId: 'young' });
  await pass(period);
  deepEqual(ids(await receive()), ['young']);
  deepEqual(ids(await receive({ topic: 'other' })), ['other']);
  await rejects(set({ minRetentionMs: 2 * period }), /would exceed the maximum/);
  equal((await set({ maxRetentionMs: 0 })).maxRetentionMs, undefined);
});

test('a permission refuses producers or consumers at once, and survives other changes', async (t) => {
  const { pass, receive, send, serve, set } = await open(t);
  const waiting = rejects(receive({ waitMs: 20_000 }), { code: 'forbidden' });
  await pass(0);
  await set({ permission: 2 });
  await waiting;
  await send({ messageId: 'a' });
  await Promise.all([
    set({ permission: 4 }),
    set({ queueCount: 3 }),
    serve({ kind: 'topicPut', topic: TOPIC, queueCount: 4 }, 'topicPut'),
  ]);
  await rejects(send({}), { code: 'forbidden' });
  deepEqual(ids(await receive()), ['a']);
  await rejects(set({ permission: 5 }), { code: 'badRequest' });
});

test('a dry run answers as the change does, and changes nothing', async (t) => {
  const { describe, set } = await open(t);
  const before = await describe();
  const settings = { permission: 4, maxRetentionMs: 9, minRetentionMs: 5, messageTypes: [2] };
  const preview = await set({ ...settings, isDryRun: true });
  await rejects(set({ queueCount: 1, isDryRun: true }), { code: 'badRequest' });
  deepEqual(await describe(), before);
  deepEqual(await set(settings), preview);
});

test('a permission set at the classic port shows in gRPC routes, and adds no queue', async (t) => {
  const fixture = await openBothPorts(t);
  const classic = await fixture.connect();
  await fixture.send({ priority: 3 });
  const { stdout } = await runAt(fixture, 'topic', 'set', TOPIC, '--queues', '2');
  equal(stdout, `topic ${TOPIC} has 3 queues\n`, 'one is for the priority');
  await classicSend(classic);
  await classic.ask(REQUEST.putTopic, {
    topic: TOPIC,
    readQueueNums: 3,
    writeQueueNums: 3,
    perm: 4,
  });
  equal((await classicSend(classic)).code, CODE.noPermission);
  const route = await fixture.grpc
    .connect('c')
    .call<RouteAnswer>('queryRoute', { topic: { name: TOPIC } });
  deepEqual(
    route.messageQueues.map(({ permission }) => permission),
    Array(3).fill(PERMISSION.read),
  );
  equal((await classicPull(classic)).code, CODE.success);
  await runAt(fixture, 'topic', 'purge', TOPIC, '--yes');
  equal((await classicPull(classic)).code, CODE.pullOffsetMoved);
});

test('a paused group keeps what is past the maximum retention until it is resumed', async (t) => {
  const { pass, plan, replica, send, set } = await open(t);
  await set({ maxRetentionMs: 3_600_000 });
  await replica.setPaused('deletion', true);
  await send({ messageId: 'old' });
  await pass(7_200_000);
  equal((await plan()).counts.messageCount, 1);
  await replica.setPaused('deletion', false);
  await pass(RETENTION.checkPeriodMs);
  equal((await plan()).counts.messageCount, 0);
});

test('the history lists each purge once, also one of delayed messages only', async (t) => {
  const { plan, replica, send } = await open(t);
  await send({}, {});
  for (let count = 0; count < 2; count++) {
    await send({ delayMs: 2_000 });
    const { run } = await plan();
    await run();
    await run();
  }
  const purges = replica.state.admin
    .eventsAfter(0, 100)
    .filter(({ action }) => action === `topic purge ${TOPIC}`);
  deepEqual(
    purges.map(({ details }) => details),
    ['2 messages', ''],
  );
});

test('a delivery that a purge overtakes leaves no delivered message waiting', async () => {
  const { ack, clock, receive, replica, send, serve } = await openBroker();
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  const ordered = (messageId: string) => ({ messageId, tag: messageId, messageGroup: 'alice' });
  await send(ordered('first'), ordered('waiting'));
  await send({ messageId: 'between' });
  await ack(...(await receive()).map(({ handle }) => handle));
  const [kept] = await send(ordered('kept'));
  replica.commitMode = 'held';
  const cut = { topic: TOPIC, beforeOffset: kept!.physicalOffset, withDelayed: false };
  const purge = serve({ kind: 'topicPurge', ...cut }, 'topicPurged');
  await clock.advanceSettling(0);
  const poll = receive({ filter: { tags: ['kept'] } });
  await clock.advanceSettling(0);
  equal(replica.openCount, 2);
  replica.commitMode = 'auto';
  replica.commitOpen();
  const [messages] = await Promise.all([poll, purge]);
  deepEqual(ids(messages), ['kept']);
  await ack(messages[0]!.handle);
  deepEqual(ids(await receive()), []);
});
