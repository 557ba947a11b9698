/** A member that pulls takes over what members that receive have left. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import { PULL_LIMITS } from '../../src/broker/common/limits/pull.ts';
import { decodeMessageRecords, messageIdOf } from '../../src/protocol/message/message-record.ts';
import { GROUP, openBroker, outgoing, TOPIC } from './broker-fixture.ts';
import { PullingMember } from './pulling-member.ts';

test('ordered messages that waited are consumed once the member has saved its offset', async () => {
  const fixture = await openBroker();
  const { clock, receive, send, serve } = fixture;
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  for (const messageGroup of ['alice', 'alice', 'bob']) await send({ messageGroup });
  equal((await receive({ invisibleMs: 1_000, batchSize: 1 })).length, 1);
  equal((await receive({ invisibleMs: 1_000 })).length, 1);
  await clock.advanceSettling(2_000);
  const member = new PullingMember(fixture);
  equal((await member.take(TOPIC)).length, 3);
  const { group } = await serve({ kind: 'groupDescribe', group: GROUP }, 'group');
  equal(group.queues[0]?.lag, 0);
  deepEqual(await member.take(TOPIC), []);
});

test('a reset that no member took up does not outlive the next one', async () => {
  const fixture = await openBroker();
  const { clock, receive, send, serve } = fixture;
  const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
  const reset = (kind: 'latest' | 'earliest') =>
    serve({ kind: 'resetOffset', ...queue, to: { kind }, dryRun: false }, 'offsetReset');
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  const member = new PullingMember(fixture);
  await member.take(TOPIC);
  await send({});
  await reset('latest');
  await clock.advanceSettling(PULL_LIMITS.silenceMsMax);
  await receive();
  await clock.advanceSettling(1);
  equal(fixture.replica.state.pulling.isPulled(queue), false);
  await reset('earliest');
  equal((await member.take(TOPIC)).length, 1);
});

test('a reset backward does not move a member past what is in flight', async () => {
  const fixture = await openBroker();
  const { ack, clock, receive, send, serve } = fixture;
  const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
  const pull = (queueOffset: QueueOffset) => {
    const limits = { filter: { tags: [] }, countMax: 32, waitMs: 0 };
    return serve({ kind: 'pull', ...queue, ...limits, queueOffset }, 'pulled');
  };
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  for (const messageId of ['open', 'done', 'again']) await send({ messageId });
  const received = await receive({ invisibleMs: 1_000 });
  await ack(...received.slice(1).map(({ handle }) => handle));
  equal((await pull(QueueOffset(0))).outcome, 'nothingNew');
  const to = { kind: 'offset', offset: QueueOffset(2) } as const;
  await serve({ kind: 'resetOffset', ...queue, to, dryRun: false }, 'offsetReset');
  const { nextOffset } = await pull(QueueOffset(0));
  await clock.advanceSettling(2_000);
  const { records } = await pull(nextOffset);
  deepEqual(decodeMessageRecords(records).map(messageIdOf), ['open', 'again']);
});

test('a member that saves before its first pull ends no delivery', async () => {
  const fixture = await openBroker();
  const { clock, receive, send, serve } = fixture;
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await send({});
  await receive({ invisibleMs: 1_000 });
  // The member got its offset before a replay brought the message back.
  const save = { group: GROUP, topic: TOPIC, queueId: 0, queueOffset: QueueOffset(1) };
  await rejects(serve({ kind: 'offsetPut', ...save }, 'offsetKept'), { code: 'forbidden' });
  await clock.advanceSettling(2_000);
  equal((await new PullingMember(fixture).take(TOPIC)).length, 1);
});

test('the first pull of one queue does not let a save end a delivery in another', async () => {
  const { receive, serve } = await openBroker();
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
  for (const queueId of [0, 1]) {
    const messages = [outgoing({ messageId: `in ${queueId}` })];
    await serve({ kind: 'send', queueId, messages }, 'sent');
  }
  equal((await receive({ invisibleMs: 1_000 })).length, 2);
  const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
  const limits = { filter: { tags: [] }, countMax: 32, waitMs: 0 };
  await serve({ kind: 'pull', ...queue, ...limits, queueOffset: QueueOffset(0) }, 'pulled');
  const save = { ...queue, queueId: 1, queueOffset: QueueOffset(1) };
  await rejects(serve({ kind: 'offsetPut', ...save }, 'offsetKept'), { code: 'forbidden' });
});
