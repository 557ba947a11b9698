/** Pulls and consumer offsets of a fixed queue, asked at the topic's home while the queue moves. */
import { deepEqual, equal, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import type { PullRequest, ResetTarget } from '../../src/broker/common/broker-api.ts';
import { decodeMessageRecords, messageIdOf } from '../../src/protocol/message/message-record.ts';
import { settled } from '../memory/manual-clock.ts';
import { TOPIC } from './broker-fixture.ts';
import { type FollowerScene, openFollowerScene } from './follower-scene.ts';
import { type BrokerGroup, openGroups } from './groups-fixture.ts';
import { finished } from './moved-scene.ts';

type Scene = Awaited<ReturnType<typeof openGroups>>;

const QUEUE = { group: 'billing', topic: TOPIC, queueId: 0 } as const;

async function openQueue(t: TestContext, whileSpread?: (scene: Scene) => Promise<unknown>) {
  const scene = await openGroups(t);
  const { groups, a } = scene;
  await groups.createSpread(1);
  await whileSpread?.(scene);
  await groups.createFixed([a]);
  const pull = async (offset: number, more: Partial<PullRequest> = {}, at = a) => {
    const filter = { tags: [] };
    const asked = { ...QUEUE, filter, queueOffset: QueueOffset(offset), countMax: 32, waitMs: 0 };
    const { outcome, nextOffset, records } = await at.call({ kind: 'pull', ...asked, ...more });
    const found = decodeMessageRecords(records).map(
      (each) => `${messageIdOf(each)}@${each.queueOffset}`,
    );
    return [outcome, ...found, nextOffset].join(' ');
  };
  const store = async (at: BrokerGroup, ...ids: readonly string[]) => {
    for (const messageId of ids) await at.send({ messageId });
  };
  return {
    ...scene,
    pull,
    store,
    put: (offset: number) =>
      a.call({ kind: 'offsetPut', ...QUEUE, queueOffset: QueueOffset(offset) }),
    get: async (at = a) => (await at.call({ kind: 'offsetGet', ...QUEUE })).queueOffset,
    reset: (to: ResetTarget) => a.call({ kind: 'resetOffset', ...QUEUE, to, dryRun: false }),
    /** Two messages in each of three spans: a, b and a again. */
    thereAndBack: async () => {
      await store(a, 'A0', 'A1');
      await groups.move(0, scene.b);
      await store(scene.b, 'B2', 'B3');
      await groups.move(0, a);
      await store(a, 'A4', 'A5');
    },
  };
}

test('a follower that has missed the conversion of a topic leads no consumer past an earlier span', async (t) => {
  let behind!: FollowerScene;
  const { a, b, get, groups, pull, put, store } = await openQueue(t, async (scene) => {
    behind = await openFollowerScene(null, scene.b);
  });
  await store(a, 'A0', 'A1');
  await groups.move(0, b);
  await store(b, 'B2');
  await pull(0);
  await put(1);
  const at = { ...b, call: behind.call };
  const atTime = await at.call({ kind: 'offsetAtTime', topic: TOPIC, queueId: 0, atMs: 0 });
  const { topic } = await at.call({ kind: 'topicDescribe', topic: TOPIC });
  deepEqual(
    [await get(at), atTime.queueOffset, topic.queues[0]?.minOffset, await pull(1, {}, at)],
    [1, 0, 0, 'found A1@1 2'],
  );
  behind.replica.setLeader(null);
  const waiting = rejects(get(at), { code: 'busy' });
  behind.catchUp();
  behind.replica.lead();
  await waiting;
});

test('a pull passes messages that are gone, so that its client keeps those of the span before', async (t) => {
  const { b, groups, pull, store, thereAndBack } = await openQueue(t);
  const purge = async () => {
    const { plans } = await b.serve({ kind: 'topicPurgePlan', topic: TOPIC }, 'topicPurgePlanned');
    const { beforeOffset } = plans[0]!;
    await b.serve(
      { kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: false },
      'topicPurged',
    );
  };
  await thereAndBack();
  await purge();
  equal(await pull(0), 'found A0@0 A1@1 2');
  equal(await pull(2), 'passed 4');
  await groups.move(0, b);
  await store(b, 'B6');
  await purge();
  await store(b, 'B7');
  equal(await pull(4), 'found A4@4 A5@5 6');
  equal(await pull(6), 'passed 7');
});

test('pulls cross the ends of spans, and their records have cluster offsets', async (t) => {
  const { c, pull, thereAndBack } = await openQueue(t);
  await thereAndBack();
  for (const at of [undefined, c]) {
    equal(await pull(0, {}, at), 'found A0@0 A1@1 2');
    equal(await pull(2, {}, at), 'found B2@2 B3@3 4');
    equal(await pull(4, {}, at), 'found A4@4 A5@5 6');
    equal(await pull(6, {}, at), 'nothingNew 6');
    equal(await pull(9, {}, at), 'moved 6');
  }
});

test('a waiting pull follows the queue through two moves that its node has not heard of', async (t) => {
  const { groups, a, b, c, pull, store } = await openQueue(t);
  await store(a, 'A0');
  const waiting = pull(1, { waitMs: 15_000 });
  await settled();
  for (const to of [b, c]) {
    const move = groups.planMove(0, to);
    await move.seal();
    await groups.clock.advanceSettling(300);
    await move.adopt();
    await move.publish([]);
  }
  await store(c, 'C1');
  equal(await finished(groups, waiting), 'found C1@1 2');
});

test('every saved offset is read back exactly, and each group has its own share of the lag', async (t) => {
  const { a, b, c, get, pull, put, thereAndBack } = await openQueue(t);
  await thereAndBack();
  equal(await get(), null);
  await pull(0);
  const lagAt = ({ replica: { state } }: BrokerGroup) =>
    state.queueRange(TOPIC, 0).next - state.progress(QUEUE.group, TOPIC, 0).consumerOffset;
  for (const offset of [0, 1, 2, 3, 4, 5, 6, 3, 0, 6, 4, 2]) {
    await put(offset);
    deepEqual([await get(), await get(c), lagAt(a) + lagAt(b)], [offset, offset, 6 - offset]);
  }
  const { queues, home } = await c.call({
    kind: 'queueProgress',
    topic: TOPIC,
    group: QUEUE.group,
  });
  const rows = queues.map((each) => [each.minOffset, each.consumerOffset, each.nextOffset]);
  deepEqual([home, rows], ['broker-a', [[0, 2, 6]]]);
});

test('a silent group hides the offset only from members that may still be in its span', async (t) => {
  const { b, get, pull, put, thereAndBack } = await openQueue(t);
  await thereAndBack();
  await pull(0);
  await put(3);
  b.isSilent = true;
  await rejects(get(), { code: 'timeout' });
  await rejects(put(5), { code: 'timeout' });
  equal(await get(), 5);
});

test('a later span that was only trimmed does not prove that the earlier ones are finished', async (t) => {
  const { a, b, c, get, groups, pull, put, store } = await openQueue(t);
  await store(a, 'A0');
  await groups.move(0, b);
  await store(b, 'B1');
  await groups.move(0, c);
  await store(c, 'C2');
  await pull(0);
  await put(1);
  const { plans } = await c.call({ kind: 'topicPurgePlan', topic: TOPIC });
  for (const { beforeOffset } of plans)
    await c.call({ kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: false });
  b.isSilent = true;
  await rejects(get(), { code: 'timeout' });
});

test('a reset reaches a member that waits at the start of a later span, and late saves do not undo it', async (t) => {
  const { groups, a, b, get, pull, put, reset, store } = await openQueue(t);
  await store(a, 'A0', 'A1');
  await pull(0);
  await groups.move(0, b);
  await put(2);
  const waiting = pull(2, { waitMs: 15_000 });
  await settled();
  await reset({ kind: 'earliest' });
  equal(await finished(groups, waiting), 'moved 0');
  await put(2);
  equal(await get(), 0);
  equal(await pull(0), 'found A0@0 A1@1 2');
  await store(b, 'B2');
  equal(await pull(2), 'found B2@2 3');
});

test('a reset forward takes a member past the spans between', async (t) => {
  const { get, pull, put, reset, thereAndBack } = await openQueue(t);
  await thereAndBack();
  await pull(0);
  await put(1);
  await reset({ kind: 'offset', offset: QueueOffset(3) });
  equal(await pull(1), 'moved 3');
  equal(await get(), 3);
  equal(await pull(3), 'found B3@3 4');
  equal(await pull(4), 'found A4@4 A5@5 6');
});

test('a member that has taken up a reset in one group skips none of its later spans', async (t) => {
  const { a, b, groups, pull, reset, store, thereAndBack } = await openQueue(t);
  await thereAndBack();
  const { plans } = await b.call({ kind: 'topicPurgePlan', topic: TOPIC });
  for (const { beforeOffset } of plans)
    await b.call({ kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: false });
  await pull(0);
  await groups.move(0, b);
  await store(b, 'B6');
  await reset({ kind: 'earliest' });
  equal(await pull(0, {}, a), 'found A0@0 A1@1 2');
  equal(await pull(2), 'passed 4');
});

test('a reset to a message from before the topic became fixed is taken up at the first span', async (t) => {
  const { a, b, groups, pull, store } = await openQueue(t, ({ b }) => b.send({ messageId: 'old' }));
  await store(a, 'A0');
  await groups.move(0, b);
  await store(b, 'B1');
  await b.call({ kind: 'subscribe', group: QUEUE.group, topics: [TOPIC] });
  const queues = [{ queueId: 0, queueOffset: QueueOffset(0) }];
  await b.commit({ kind: 'queueReset', ...QUEUE, queues, isDone: false });
  deepEqual([await pull(0), await pull(1)], ['found A0@0 1', 'found B1@1 2']);
});

test('a reset that is pending only in a later span drops nothing that the member holds of an earlier one', async (t) => {
  const { a, b, groups, pull, store } = await openQueue(t);
  const pendAt = (local: number) => {
    const queues = [{ queueId: 0, queueOffset: QueueOffset(local) }];
    return b.commit({ kind: 'queueReset', ...QUEUE, queues, isDone: false });
  };
  await store(a, 'A0', 'A1');
  await groups.move(0, b);
  await store(b, 'B2', 'B3', 'B4');
  equal(await pull(0), 'found A0@0 A1@1 2');
  await b.call({ kind: 'subscribe', group: QUEUE.group, topics: [TOPIC] });
  await pendAt(1);
  deepEqual([await pull(2), await pull(3)], ['passed 3', 'found B3@3 B4@4 5']);
  await pendAt(1);
  equal(await pull(5), 'moved 0');
});

test('a member at the end of a span finds a reset, whether the queue moved before it or after', async (t) => {
  for (const order of ['move pull reset', 'pull reset move']) {
    const { a, b, groups, pull, reset, store } = await openQueue(t);
    await b.call({ kind: 'subscribe', group: QUEUE.group, topics: [TOPIC] });
    await store(a, 'A0');
    for (const step of order.split(' ')) {
      if (step === 'move') await groups.move(0, b);
      else await (step === 'pull' ? pull(0) : reset({ kind: 'earliest' }));
    }
    await store(b, 'B1');
    equal(await pull(1), 'moved 0', order);
    deepEqual([await pull(0), await pull(1)], ['found A0@0 1', 'found B1@1 2']);
  }
});

test('a late save does not undo a reset in a span that nobody has pulled', async (t) => {
  const { a, b, groups, pull, put, reset, store } = await openQueue(t);
  await store(a, 'A0');
  await groups.move(0, b);
  await pull(1);
  await reset({ kind: 'earliest' });
  await put(1);
  equal(await pull(1), 'moved 0');
});

test('a member finds a reset after its queue has moved there and back, and skips nothing', async (t) => {
  for (const [to, first] of [
    ['earliest', 0],
    ['latest', 2],
  ] as const) {
    const { a, b, groups, pull, reset, store } = await openQueue(t);
    await store(a, 'A0', 'A1');
    await pull(0);
    await reset({ kind: to });
    await groups.move(0, b);
    await store(b, 'B2');
    await groups.move(0, a);
    await store(a, 'A3');
    equal(await pull(1), `moved ${first}`);
    equal(await pull(first), first === 0 ? 'found A0@0 A1@1 2' : 'found B2@2 3');
  }
});

test('a member that has read a span that began after a reset is not sent back into it', async (t) => {
  const { a, b, groups, pull, reset, store } = await openQueue(t);
  await store(a, 'A0');
  await pull(0);
  await reset({ kind: 'latest' });
  await groups.move(0, b);
  await store(b, 'B1');
  await groups.move(0, a);
  await store(a, 'A2');
  deepEqual([await pull(1), await pull(2)], ['found B1@1 2', 'found A2@2 3']);
});

test('a second member of a queue is sent back too, after the first has taken up a reset', async (t) => {
  const { a, get, pull, put, reset, store } = await openQueue(t);
  await store(a, 'A0', 'A1', 'A2');
  await pull(0, { member: 'old' });
  await put(2);
  await reset({ kind: 'earliest' });
  equal(await pull(0, { member: 'new' }), 'found A0@0 A1@1 A2@2 3');
  const save = (member: string) =>
    a.call({ kind: 'offsetPut', ...QUEUE, member, queueOffset: QueueOffset(2) });
  await save('old');
  deepEqual([await get(), await pull(2, { member: 'old' })], [0, 'moved 0']);
  await save('new');
  deepEqual([await get(), await pull(2, { member: 'old' })], [2, 'found A2@2 3']);
});

test('a pull that waits while its topic becomes fixed gets nothing at its old offsets', async (t) => {
  const { a, b, groups } = await openGroups(t);
  await groups.createSpread(1);
  await a.send({ messageId: 'A0' });
  const asked = { ...QUEUE, filter: { tags: [] }, queueOffset: QueueOffset(0), countMax: 8 };
  const waiting = b.call({ kind: 'pull', ...asked, waitMs: 10_000 });
  await settled();
  const spans = [{ queueId: 0, epoch: 0, brokerGroup: a.groupId, first: 0 }];
  await groups.place(TOPIC, { fixedCount: 1, home: a.groupId, spans });
  await groups.move(0, b);
  await b.send({ messageId: 'B1' });
  equal((await finished(groups, waiting)).outcome, 'nothingNew');
});

test('a search by time or key covers all spans', async (t) => {
  const { groups, clock, a, b, c, store } = await openQueue(t);
  await store(a, 'A0');
  await groups.move(0, b);
  await clock.advanceSettling(1_000);
  const atMs = clock.wallMs();
  await store(b, 'B1');
  const at = async (ms: number) =>
    (await c.call({ kind: 'offsetAtTime', topic: TOPIC, queueId: 0, atMs: ms })).queueOffset;
  deepEqual([await at(0), await at(atMs), await at(atMs + 1)], [0, 1, 2]);
  const range = { countMax: 8, fromMs: 0, toMs: atMs };
  const { records } = await a.call({ kind: 'findByKey', topic: TOPIC, key: 'B1', ...range });
  deepEqual(
    decodeMessageRecords(records).map(({ queueOffset }) => queueOffset),
    [1],
  );
});

test('the span of a retired group is never asked, and a pull in it is sent on', async (t) => {
  const { groups, a, b, get, pull, put, thereAndBack } = await openQueue(t);
  await thereAndBack();
  await a.commit({
    kind: 'brokerGroupPut',
    brokerGroup: b.groupId,
    number: 2,
    isLeaving: true,
    heir: a.groupId,
  });
  groups.calls.length = 0;
  await pull(0);
  equal(await pull(2), 'passed 4');
  await put(5);
  deepEqual([await get(), groups.calls], [5, []]);
});

test('a new consumer group that is sent past a retired span finds the offset that it has saved', async (t) => {
  const { groups, a, b, get, pull, store } = await openQueue(t);
  await store(a, 'A0');
  await groups.move(0, b);
  await store(b, 'B1');
  const row = { brokerGroup: a.groupId, number: 1, isLeaving: true, heir: b.groupId };
  await b.commit({ kind: 'brokerGroupPut', ...row });
  equal(await pull(0, {}, b), 'passed 1');
  await b.call({ kind: 'offsetPut', ...QUEUE, queueOffset: QueueOffset(1) });
  equal(await get(b), 1);
});

test('a consumer group that was stopped during a move keeps its offset when the earlier owner retires', async (t) => {
  const { groups, a, b, get, pull, put, store } = await openQueue(t);
  await store(a, 'A0');
  await pull(0);
  await put(1);
  await groups.move(0, b);
  await store(b, 'B1');
  const row = { brokerGroup: a.groupId, number: 1, isLeaving: true, heir: b.groupId };
  await b.commit({ kind: 'brokerGroupPut', ...row });
  equal(await get(b), 1);
});

/** A member has consumed two messages at broker-b. Then the topic is created again, with three in broker-a. */
async function openRecreated(t: TestContext, kind: 'fixed' | 'spread') {
  const scene = await openQueue(t);
  const { groups, a, b, pull, store } = scene;
  await groups.move(0, b);
  await store(b, 'old0', 'old1');
  equal(await pull(0), 'found old0@0 old1@1 2');
  const recreate = async (at = groups.all, ids = ['N0', 'N1', 'N2']) => {
    for (const each of at) await each.serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
    await groups.createSpread(1);
    const spans = [{ queueId: 0, epoch: 0, brokerGroup: a.groupId, first: 0 }];
    if (kind === 'fixed') await groups.place(TOPIC, { topicId: 'again', spans }, at);
    await store(a, ...ids);
  };
  return { ...scene, recreate };
}

for (const kind of ['fixed', 'spread'] as const) {
  test(`a running member begins a new ${kind} topic of the same name at its start, also in another group`, async (t) => {
    const { get, pull, put, recreate } = await openRecreated(t, kind);
    await recreate();
    await put(2);
    equal(await get(), 0);
    equal(await pull(2), 'moved 0');
    equal(await pull(0), 'found N0@0 N1@1 N2@2 3');
    await put(3);
    equal(await get(), 3);
  });

  test(`an old offset that is saved while the new ${kind} topic is empty skips nothing`, async (t) => {
    const { a, groups, pull, put, recreate, store } = await openRecreated(t, kind);
    await recreate(groups.all, []);
    await put(2);
    await store(a, 'N0', 'N1', 'N2');
    equal(await pull(2), 'moved 0');
  });

  test(`a paused member is fenced, although another one has begun the new ${kind} topic`, async (t) => {
    for (const isSilent of [false, true]) {
      const { a, b, pull, recreate } = await openRecreated(t, kind);
      await recreate();
      b.isSilent = isSilent;
      equal(await pull(0, { member: 'new', countMax: 1 }), 'found N0@0 1');
      await a.call({ kind: 'offsetPut', ...QUEUE, queueOffset: QueueOffset(1), member: 'new' });
      equal(await pull(2, { member: 'paused' }), 'moved 1');
    }
  });
}

test('a running member skips nothing of a new topic in another group that has been purged once', async (t) => {
  const { a, pull, recreate, store } = await openRecreated(t, 'fixed');
  await recreate();
  const cut = { topic: TOPIC, beforeOffset: a.replica.status().endOffset, withDelayed: false };
  await a.serve({ kind: 'topicPurge', ...cut }, 'topicPurged');
  await store(a, 'N3', 'N4');
  equal(await pull(4), 'moved 3');
});

test('the earlier owner need not have heard of the deletion, and other consumer groups start where they like', async (t) => {
  const { a, pull, recreate } = await openRecreated(t, 'fixed');
  await recreate([a]);
  equal(await pull(2), 'moved 0');
  equal(await pull(2, { group: 'new' }), 'found N2@2 3');
});

test('while a former owner is silent, a member can start only at the first message', async (t) => {
  const { a, b, pull, recreate } = await openRecreated(t, 'fixed');
  await recreate([a]);
  b.isSilent = true;
  await rejects(pull(2), { code: 'busy', message: /broker-b does not answer.*declare-lost/ });
  equal(await pull(0, { group: 'new' }), 'found N0@0 N1@1 N2@2 3');
  b.isSilent = false;
  equal(await pull(2), 'moved 0');
});

test('a running member begins a new topic at its start, also if its offset is where a later span begins', async (t) => {
  const { groups, a, b, c, pull, store } = await openRecreated(t, 'fixed');
  for (const each of groups.all)
    await each.serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
  await groups.createSpread(1);
  const spans = [{ queueId: 0, epoch: 0, brokerGroup: b.groupId, first: 0 }];
  await groups.place(TOPIC, { topicId: 'again', spans });
  await store(b, 'N0', 'N1');
  await groups.move(0, c);
  await store(c, 'N2');
  equal(await pull(2, {}, a), 'moved 0');
});

test('a pull of one queue does not make an unread span of another count as passed', async (t) => {
  const { groups, a, b } = await openGroups(t);
  await groups.createFixed([a, b]);
  await a.send({ messageId: 'unread' });
  await groups.move(0, b);
  await b.send({ messageId: 'popped' });
  await b.ack(...(await b.receive()).map(({ handle }) => handle));
  const limits = { filter: { tags: [] }, queueOffset: QueueOffset(0), countMax: 32, waitMs: 0 };
  await a.call({ kind: 'pull', ...QUEUE, queueId: 1, ...limits });
  equal((await a.call({ kind: 'offsetGet', ...QUEUE })).queueOffset ?? 0, 0);
});

test('the first save of a member does not end a delivery in an earlier span', async (t) => {
  const { a, b, get, groups, pull, put, store } = await openQueue(t);
  await store(a, 'A0');
  await a.receive({ group: QUEUE.group });
  await groups.move(0, b);
  await store(b, 'B1');
  // The member got its offset before a replay brought the message back.
  equal(await pull(1), 'found B1@1 2');
  await put(2);
  equal(await get(), 0);
});

test('an offset from before the topic became fixed is no start in the span that comes to its broker group', async (t) => {
  const limits = { filter: { tags: [] }, queueOffset: QueueOffset(0), countMax: 32, waitMs: 0 };
  const { a, b, groups, pull, store } = await openQueue(t, ({ b }) =>
    b.call({ kind: 'pull', ...QUEUE, ...limits }),
  );
  await groups.clock.advanceSettling(1_000);
  const storedMs = groups.clock.wallMs();
  await store(a, 'A0');
  await groups.move(0, b);
  for (const at of [a, b]) {
    const start = await at.call({ kind: 'offsetGet', ...QUEUE, asksAllGroups: true });
    deepEqual([start.queueOffset, start.owedFromMs! <= storedMs], [null, true]);
  }
  await groups.clock.advanceSettling(1_000);
  await pull(1, { group: 'new' });
  equal((await a.call({ kind: 'offsetGet', ...QUEUE, group: 'new' })).queueOffset, 1);
});
