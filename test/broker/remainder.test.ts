/** A small remainder of what is owed does not hold the log: retention carries it forward (ADR-35). */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import type { MessageFindRequest } from '../../src/broker/common/broker-api.ts';
import { RETENTION } from '../../src/broker/common/limits/retention.ts';
import { findMessageAt } from '../../src/broker/group/core/messages/message-reader.ts';
import {
  describeGroup,
  describeQueues,
} from '../../src/broker/group/core/metadata/group-description.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { recordsOf } from '../../src/store/state/features/records.ts';
import { rederive } from '../../src/store/state/rederive.ts';
import { MemoryKvStore } from '../memory/memory-kv-store.ts';
import { booksOf, nonZero } from './books-scene.ts';
import { GROUP, ids, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { AGE_MS, HOUR_MS, openScene } from './keeping-scene.ts';
import { PullingMember } from './pulling-member.ts';

/** Larger than twice any remainder here. */
const FILLER = { topic: 'unread', body: new Uint8Array(64 * 1_024) };
const FOR_EVER = { invisibleMs: 12 * HOUR_MS };

async function open(t: TestContext, options: Parameters<typeof openScene>[1] = {}) {
  const scene = await openScene(t, options);
  const { replica } = scene;
  const { state } = replica;
  await scene.set({ queueCount: 1 });
  /** Writes other messages and lets them grow old. @returns whether the log has lost all that it had */
  const age = async (ms = AGE_MS) => {
    await scene.send(FILLER);
    const { endOffset } = replica.status();
    await scene.send({ topic: FILLER.topic });
    await scene.pass(ms);
    return state.logStart.offset >= endOffset;
  };
  /** Leaves the messages at these positions unacknowledged, and acknowledges the others. */
  const consumeBut = async (...left: readonly number[]) => {
    const messages = await scene.receive({ batchSize: 32, ...FOR_EVER });
    await scene.ack(...messages.flatMap(({ handle }, at) => (left.includes(at) ? [] : handle)));
  };
  const lag = (group = GROUP, topic = TOPIC) =>
    describeQueues(state, state.group(group)!, topic).reduce((sum, queue) => sum + queue.lag, 0);
  const { account, counts, losses, purge } = booksOf(scene);
  return { ...scene, account, age, consumeBut, counts, lag, losses, purge, state };
}

/** Of a to f, only b and e are left, between gaps. */
async function withGaps(t: TestContext) {
  const scene = await open(t);
  await scene.sendEach(...'abcdef');
  await scene.consumeBut(1, 4);
  ok(await scene.age());
  return scene;
}

test('the backlog of a stopped group outlives the log many times, in order and counted once', async (t) => {
  const { account, age, consumeAll, counts, lag, receive, sendEach } = await open(t);
  await receive();
  for (const round of ['abc', 'de', '']) {
    await sendEach(...round);
    ok(await age());
  }
  await sendEach('f');
  deepEqual([lag(), await counts()], [6, { stored: 6, waiting: 6 }]);
  deepEqual(await consumeAll(), [...'abcdef']);
  ok(await age());
  deepEqual(await counts(), { stored: 6, acknowledged: 6 });
  deepEqual(nonZero((await account()).counts), { stored: 6, expired: 6 });
});

test('unacknowledged messages stay with their attempts, and those between them expire', async (t) => {
  const { account, counts, lag, losses, receive } = await withGaps(t);
  deepEqual(nonZero((await account()).counts), { stored: 6, retained: 2, expired: 4 });
  deepEqual([lag(), await losses()], [2, []]);
  const again = await receive();
  deepEqual(
    again.map(({ messageId, queueOffset }) => [messageId, queueOffset]),
    [
      ['b', 1],
      ['e', 4],
    ],
  );
  deepEqual(await counts(), { stored: 6, acknowledged: 4, inFlight: 2 });
});

test('a new group, a reset and a pull count no gap, and get what is there', async (t) => {
  const scene = await withGaps(t);
  const { consumeAll, counts, lag, reset, sendEach, serve } = scene;
  await sendEach('g');
  await serve({ kind: 'subscribe', group: 'late', topics: [TOPIC] }, 'subscribed');
  deepEqual([lag('late'), await counts('late')], [3, { stored: 3, before: 4, waiting: 3 }]);
  deepEqual(await consumeAll({ group: 'late' }), [...'beg']);
  await reset('earliest', 'late');
  deepEqual(await counts('late'), {
    stored: 6,
    before: 4,
    acknowledged: 3,
    rewound: 3,
    waiting: 3,
  });
  await reset('latest', 'late');
  equal((await counts('late'))['skipped'], 3);
  const pulled = await new PullingMember(scene, 'puller').take(TOPIC);
  deepEqual(pulled, [], 'its offset is before the queue, and is corrected first');
  deepEqual(
    (await new PullingMember(scene, 'puller').take(TOPIC)).map(({ queueOffset }) => queueOffset),
    [1, 4, 6],
  );
  equal((await counts('puller'))['waiting'], undefined);
});

test('a pull consumer goes on at its offset, and can send a carried message back', async (t) => {
  const scene = await open(t);
  const member = new PullingMember(scene);
  await scene.sendEach('a');
  await member.takeOne(TOPIC);
  const [receipt] = await scene.send({ messageId: 'b' });
  ok(await scene.age());
  const message = await member.takeOne(TOPIC);
  deepEqual([message.queueOffset, message.physicalOffset], [1, receipt?.physicalOffset]);
  deepEqual(await findMessageAt(scene.replica, message.physicalOffset), message);
  await member.failUntilDead(message);
  deepEqual(ids(await member.letters()), ['b']);
});

test('a blocked message group keeps its order, while the others have gone', async (t) => {
  const { age, consumeAll, consumeBut, counts, send } = await open(t);
  for (const messageId of ['x1', 'y1', 'x2', 'y2', 'x3'])
    await send({ messageId, messageGroup: messageId[0]! });
  await consumeBut(0);
  deepEqual(await consumeAll(), ['y2']);
  ok(await age());
  await send({ messageId: 'x4', messageGroup: 'x' });
  deepEqual(await consumeAll(), ['x1', 'x2', 'x3', 'x4']);
  deepEqual(await counts(), { stored: 6, acknowledged: 6 });
});

test('an idle lite topic does not hold the log of a busy one', async (t) => {
  const { age, consumeAll, send, state, subscribeLite } = await open(t);
  await subscribeLite('busy');
  for (const messageId of ['idle1', 'busy1', 'idle2', 'busy2'])
    await send({ messageId, liteTopic: messageId.slice(0, -1) });
  deepEqual(await consumeAll({ isLite: true }), ['busy1', 'busy2']);
  ok(await age());
  ok(await age());
  equal(state.messageCount(`%LITE%${TOPIC}`, 0), 2);
  await subscribeLite('idle');
  deepEqual(await consumeAll({ isLite: true }), ['idle1', 'idle2']);
});

test('an unread dead letter and its original stay; replayed ones and theirs go', async (t) => {
  const scene = await open(t);
  const { age, bury, consumeAll, sendEach, state } = scene;
  const member = new PullingMember(scene);
  await sendEach(...'abcd');
  for (const _ of 'abc') await bury();
  await member.replay(1);
  deepEqual(await consumeAll(), [...'bd']);
  ok(await age());
  ok(await age());
  deepEqual([ids(await member.letters()), state.messageCount(TOPIC, 0)], [[...'ac'], 2]);
  const group = describeGroup(state, state.group(GROUP)!);
  deepEqual([group.deadLetters?.messageCount, group.deadLetters?.replayedCount], [2, 0]);
  deepEqual(await member.replay(0, 2), ['replayed', 'replayed']);
  deepEqual(await consumeAll(), [...'ac']);
  ok(await age());
  equal(state.tables.queues.carried.count, 0);
});

test('a purge, a refusal and a deletion take carried messages, and the account names each', async (t) => {
  const purged = await withGaps(t);
  const { plans } = await purged.serve(
    { kind: 'topicPurgePlan', topic: TOPIC },
    'topicPurgePlanned',
  );
  deepEqual([plans[0]?.messageCount, plans[0]?.groups[0]?.unconsumedCount], [2, 2]);
  await purged.purge();
  deepEqual(await purged.counts(), { stored: 6, acknowledged: 4, purged: 2 });

  const refused = await withGaps(t);
  await refused.set({ keepsUnconsumed: false });
  ok(await refused.age());
  deepEqual(await refused.counts(), { stored: 6, acknowledged: 4, expired: 2 });

  const deleted = await withGaps(t);
  await deleted.serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
  deepEqual(await deleted.losses(), ['billing 0@1-6 2 topicDeleted']);
  for (const { state } of [purged, refused, deleted]) equal(state.tables.queues.carried.count, 0);
});

test('retention by size carries a remainder too', async (t) => {
  const retention = { ageMsMax: null, sizeBytesMax: 1 };
  const { consumeAll, pass, receive, send, sendEach, state } = await open(t, { retention });
  await receive();
  await sendEach('a', 'b');
  const [receipt] = await send(FILLER);
  await consumeAll({ group: 'other', topic: FILLER.topic });
  await pass(0);
  ok(state.logStart.offset > receipt!.physicalOffset);
  deepEqual(await consumeAll(), ['a', 'b']);
});

test('a large backlog holds the log, is reported, and the full disk names its group', async (t) => {
  const { age, broker, consumeAll, disk, receive, send, sendEach, set } = await open(t);
  await set({ topic: 'small', queueCount: 1 });
  await receive({ group: 'idle', topic: 'small' });
  await receive();
  await send(FILLER);
  await send({ topic: 'small' });
  await sendEach('first');
  await send(...['a', 'b', 'c'].map((messageId) => ({ messageId, body: FILLER.body })));
  equal(await age(), false);
  const { holders } = await broker.outlook.latest();
  deepEqual(
    holders.map(({ group }) => group),
    [GROUP, 'idle'],
  );
  equal(holders[0]?.isOverdue, true);
  disk.level = 'full';
  await rejects(send({}), /consumer group billing holds .+ with 4 messages unconsumed/);
  deepEqual(await consumeAll(), ['first', 'a', 'b', 'c']);
});

test('no more than the bound is carried, however small the messages are', async (t) => {
  const { carriedCountMax } = RETENTION;
  Object.assign(RETENTION, { carriedCountMax: 2 });
  t.after(() => Object.assign(RETENTION, { carriedCountMax }));
  const { age, consumeAll, receive, send, sendEach, state } = await open(t);
  await receive();
  await send(FILLER);
  await sendEach(...'abc');
  equal(await age(), false);
  equal(state.tables.queues.carried.count, 2);
  deepEqual(await consumeAll(), [...'abc']);
});

test('a reset between the copies and the thinning loses nothing', async (t) => {
  const scene = await open(t);
  const { age, consumeAll, consumeBut, replica, reset, sendEach } = scene;
  await sendEach(...'abc');
  await consumeBut(0);
  let resetting: Promise<unknown> | null = null;
  replica.onApplied((_, results) => {
    if (results[0]?.kind === 'messagesCarry') resetting ??= reset('earliest');
  });
  await age();
  ok(await resetting);
  ok(await age());
  deepEqual(await consumeAll(), [...'abc']);
});

test('a read that retention overtakes follows the message to its copy', async (t) => {
  const { age, receive, replica, sendEach } = await open(t);
  await receive();
  await sendEach('a');
  replica.beforeRead = async () => {
    replica.beforeRead = null;
    ok(await age());
  };
  deepEqual(ids(await receive()), ['a']);
});

test('a new leader, and a node that starts from a snapshot, have the carried messages', async (t) => {
  const { replica, state } = await withGaps(t);
  const next = await openScene(t, { log: replica.applied });
  await next.pass(AGE_MS);
  deepEqual(await next.consumeAll(), ['b', 'e']);

  const snapshot = await state.takeSnapshot();
  t.after(() => snapshot.close());
  const { differences } = await rederive({
    log: replica.log,
    from: {
      appliedIndex: state.appliedIndex,
      chunks: () => snapshot.chunks({ attachment: new Uint8Array(), breathe: async () => {} }),
    },
    live: state,
    scratch: new MemoryKvStore(),
    onProgress: () => {},
    breathe: async () => {},
  });
  deepEqual(differences, []);
});

test('commands show carried messages, and a shorter retention plans no loss of them', async (t) => {
  const scene = await withGaps(t);
  const said = async (line: string) => (await runAt(scene, ...line.split(' '))).stdout;
  match(await said(`topic describe ${TOPIC}`), /^topic payments, 1 queue, 2 messages/);
  const request = { topic: TOPIC, queueId: 0, queueOffset: QueueOffset(0), countMax: 9 };
  deepEqual(
    ids((await scene.serve({ kind: 'messageBrowse', ...request }, 'messagesBrowsed')).messages),
    ['b', 'e'],
  );
  await scene.sendEach('g');
  await scene.age(2 * HOUR_MS);
  const plan = await said('cluster settings set retention-hours 1 --dry-run');
  match(plan, /topic unread: /);
  equal(plan.includes(TOPIC), false);
});

test('a carried message is found by its id, its key and its time', async (t) => {
  const { age, receive, send, serve } = await open(t);
  await receive();
  await send({ messageId: 'old', keys: ['order-7'] }, { messageId: 'other', keys: ['order-8'] });
  ok(await age());
  await send({ messageId: 'new', keys: ['order-7'] });
  const find = async (more: Partial<MessageFindRequest>) => {
    const request = { kind: 'messageFind', topic: TOPIC, id: '', countMax: 9, ...more } as const;
    const { messages } = await serve(request, 'messagesFound');
    return messages.map(({ message }) => message.messageId);
  };
  deepEqual(await find({ id: 'order-7' }), ['new', 'old']);
  deepEqual(await find({ id: 'old' }), ['old']);
  deepEqual(await find({ fromMs: 1 }), ['new', 'other', 'old']);
});

test('a carried message is found by each of many keys, and by no other', async (t) => {
  const { age, receive, send, serve } = await open(t);
  await receive();
  await send({ messageId: 'old', keys: Array.from({ length: 40 }, (_, at) => `key-${at}`) });
  ok(await age());
  const counts: number[] = [];
  for (const key of ['key-0', 'key-20', 'key-39', 'key-40']) {
    const query = { topic: TOPIC, key, countMax: 9, fromMs: 0, toMs: Number.MAX_SAFE_INTEGER };
    counts.push((await serve({ kind: 'findByKey', ...query }, 'found')).records.length);
  }
  deepEqual(counts.map(Boolean), [true, true, true, false]);
});

test('the retry of a send is recognised after its first copy was carried', async (t) => {
  const { age, consumeAll, receive, send } = await open(t);
  await receive();
  const [first] = await send({ messageId: 'a' });
  ok(await age());
  const [second] = await send({ messageId: 'a' });
  deepEqual([second?.physicalOffset, await consumeAll()], [first?.physicalOffset, ['a']]);
});

test('a filter that is widened just before the thinning keeps what it now accepts', async (t) => {
  const { age, consumeAll, receive, replica, send } = await open(t);
  await receive({ filter: { tags: ['paid'] } });
  await send({ messageId: 'a', tag: 'paid' }, { messageId: 'b', tag: 'refunded' });
  const propose = replica.propose.bind(replica);
  const widening = { kind: 'filtersPut', group: GROUP, topic: TOPIC, filters: [] } as const;
  t.mock.method(replica, 'propose', (...proposal: Parameters<typeof propose>) => {
    const [first] = recordsOf(proposal[0].records);
    if (first?.kind === 'command' && first.command.kind === 'queueThin')
      void propose({ records: encodeCommandRecord(widening), messageRecordAt: [] });
    return propose(...proposal);
  });
  await age();
  deepEqual(await consumeAll(), [...'ab']);
});

test('POP consumers get the retry and the dead letter of a pull consumer, whose originals have expired', async (t) => {
  const scene = await open(t);
  const member = new PullingMember(scene);
  await scene.sendEach('dead', 'retried');
  const [dead, retried] = await member.take(TOPIC);
  await member.failUntilDead(dead!);
  await scene.age(AGE_MS - HOUR_MS);
  await member.fail(retried!, { delayLevel: 18 });
  await scene.pass(1.5 * HOUR_MS);
  equal(scene.state.messageCount(TOPIC, 0), 0);
  await scene.pass(HOUR_MS);
  await scene.receive({ group: 'other' });
  const consumed = await scene.consumeAll();
  await scene.pass(0);
  deepEqual([...consumed, ...(await scene.consumeAll())], ['retried']);
  deepEqual(await member.replay(0), ['replayed']);
  deepEqual(await scene.consumeAll(), ['dead']);
  deepEqual(await scene.consumeAll({ group: 'other' }), []);
});
