/** Fixed topics are created, and topics move, by a plan in the catalogue's log. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { DEDUP_WINDOW_MS } from '../../src/store/state/limits.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { Groups } from './groups-fixture.ts';
import { aCluster, moveTo, REBALANCE } from './move-scene.ts';
import { finished, keyOfQueue, wholeQueue } from './moved-scene.ts';

const CREATE = { kind: 'topicChange', topic: TOPIC, mayCreate: true, messageTypes: [] } as const;
const ALICE = { messageGroup: 'alice' };

test('a fixed topic is placed over all groups, and keeps its kind and its number of queues', async (t) => {
  const { ask, create, owners } = await aCluster(t);
  await create(6);
  await create(6);
  equal(owners(), 'abcabc');
  await rejects(create(7), /number cannot change/);
  await create(2, false, 'clicks');
  await rejects(create(2, true, 'clicks'), /exists and is not fixed/);
  await rejects(ask({ ...CREATE, topic: '%DLQ%billing', isFixed: true }), BrokerError);
});

test('a lone group has all queues of a fixed topic', async (t) => {
  const groups = new Groups();
  const a = await groups.add(t, 'broker-a', { joinsCatalogue: true });
  const { topic } = await finished(groups, a.call({ ...CREATE, queueCount: 2, isFixed: true }));
  deepEqual([topic.isFixed, topic.ownedQueueIds], [true, [0, 1]]);
});

test('chosen queues move there and back, with dense offsets and a line in the audit trail', async (t) => {
  const { groups, a, c, carryOut, create, owners, plan, send } = await aCluster(t);
  await create(3);
  const messageGroup = keyOfQueue(0, 3);
  await send(c, { messageGroup, messageId: 'one' });
  equal(await carryOut(moveTo('broker-c', { queueIds: [0] })), null);
  equal(owners(), 'cbc');
  await send(a, { messageGroup, messageId: 'two' });
  equal(await carryOut(moveTo('broker-a')), null);
  equal(owners(), 'aaa');
  await send(c, { messageGroup, messageId: 'three' });
  deepEqual(await wholeQueue(groups), ['one', 'two', 'three']);
  equal((await plan(moveTo('broker-a'))).state, 'alreadySo');
  const lines = a.replica.state.admin.eventsAfter(0, 100).filter(({ actor }) => actor === 'ann');
  deepEqual(
    lines.map(({ phase }) => phase),
    ['begin', 'done', 'begin', 'done'],
  );
});

for (const kind of ['queueSeal', 'queueAdopt'] as const) {
  for (const isApplied of [false, true]) {
    test(`a move goes on when the catalogue's leader changes ${isApplied ? 'after' : 'before'} ${kind}`, async (t) => {
      const { groups, a, carryOut, create, owners, send } = await aCluster(t);
      await create(3);
      const messageGroup = keyOfQueue(1, 3);
      await send(a, { messageGroup, messageId: 'one' });
      let crashCount = 0;
      groups.intercept = async ({ request }, pass) => {
        if (request.kind !== kind || crashCount > 0) return pass();
        crashCount++;
        if (isApplied) await pass();
        a.replica.loseLeadership(null);
        a.replica.lead();
        throw new BrokerError('timeout', 'No answer.');
      };
      equal(await carryOut(moveTo('broker-c', { queueIds: [1] })), null);
      await send(a, { messageGroup, messageId: 'two' });
      deepEqual([crashCount, owners(), await wholeQueue(groups, 1)], [1, 'acc', ['one', 'two']]);
    });
  }
}

/** Lets the plan be recorded, and fails these calls afterwards. */
function failing(groups: Groups, kind: string): () => void {
  groups.intercept = (call, pass) =>
    call.request.kind === kind ? Promise.reject(new BrokerError('timeout', 'No answer.')) : pass();
  return () => {
    groups.intercept = (_, pass) => pass();
  };
}

test('nothing is sealed while the target is silent, and no other move of the topic begins', async (t) => {
  const { groups, c, carryOut, create, owners, plan, progress, run } = await aCluster(t);
  await create(3);
  const wish = moveTo('broker-c', { queueIds: [1] });
  const mend = failing(groups, 'queueSeal');
  match((await carryOut(wish)) ?? '', /from broker-b to broker-c/);
  c.isSilent = true;
  mend();
  await run();
  equal(owners(), 'abc');
  match((await progress(wish)).waits[0]?.what ?? '', /broker-c to answer/);
  equal((await plan(wish)).state, 'underWay');
  await rejects(plan(moveTo('broker-a')), /another move of it is under way/);
  c.isSilent = false;
  await run();
  equal(owners(), 'acc');
});

test('a cancelled move still takes a sealed queue to its target', async (t) => {
  const { groups, cancel, carryOut, create, owners, progress, run } = await aCluster(t);
  await create(3);
  const wish = moveTo('broker-c', { queueIds: [1] });
  const mend = failing(groups, 'queueAdopt');
  await carryOut(wish);
  equal(owners(), 'a-c');
  equal((await cancel(wish)).wasUnderWay, true);
  mend();
  await run();
  deepEqual([owners(), (await progress(wish)).isDone], ['acc', true]);
});

test('a seal that arrives after its move was cancelled fails no send', async (t) => {
  const { groups, a, b, cancel, carryOut, clock, create, owners, placement, progress, run } =
    await aCluster(t);
  await create(3);
  const wish = moveTo('broker-c', { queueIds: [1] });
  const mend = failing(groups, 'queueSeal');
  await carryOut(wish);
  await cancel(wish);
  await run(500);
  deepEqual([owners(), (await progress(wish)).isDone], ['abc', true]);
  mend();
  const named = { topic: TOPIC, topicId: placement()?.topicId ?? '' };
  const queues = [{ queueId: 1, epoch: 0 }];
  await b.serve({ kind: 'queueSeal', ...named, queues, to: 'broker-c' }, 'queuesSealed');
  const sent = a.produce({ messageGroup: keyOfQueue(1, 3), messageId: 'one' });
  await clock.advanceSettling(100);
  equal(owners(), 'acc');
  await finished(groups, sent);
  deepEqual(await wholeQueue(groups, 1), ['one']);
});

test('deleting the topic ends its move, which does not touch a later topic of that name', async (t) => {
  const { groups, ask, carryOut, create, owners, progress, run } = await aCluster(t);
  await create(3);
  const wish = moveTo('broker-c', { queueIds: [1] });
  const mend = failing(groups, 'queueAdopt');
  await carryOut(wish);
  await ask({ kind: 'topicDelete', topic: TOPIC });
  await create(3);
  mend();
  await run();
  deepEqual([owners(), (await progress(wish)).isDone], ['abc', true]);
});

test('a catalogue that is behind the groups catches up from their spans', async (t) => {
  const { a, b, c, create, owners, placement, run } = await aCluster(t);
  await create(1);
  const named = { topic: TOPIC, topicId: placement()?.topicId ?? '' };
  for (const [epoch, from, to] of [
    [0, a, b],
    [1, b, c],
  ] as const) {
    const seal = {
      kind: 'queueSeal',
      ...named,
      queues: [{ queueId: 0, epoch }],
      to: to.groupId,
    } as const;
    const { handOvers } = await from.serve(seal, 'queuesSealed');
    await to.serve(
      { kind: 'queueAdopt', ...named, handOvers, from: from.groupId },
      'queuesAdopted',
    );
  }
  await run(12_000);
  deepEqual(
    placement()?.spans.map(({ brokerGroup }) => brokerGroup),
    ['broker-a', 'broker-b', 'broker-c'],
  );
  equal(owners(), 'c');
});

test('a span leaves the placement when it has no message and retries are over', async (t) => {
  const { a, ask, carryOut, clock, create, placement, run, send } = await aCluster(t);
  await create(1);
  await send(a);
  await carryOut(moveTo('broker-b'));
  await clock.advanceSettling(DEDUP_WINDOW_MS);
  await run(12_000);
  equal(placement()?.spans.length, 2);
  const [plan] = (await ask({ kind: 'topicPurgePlan', topic: TOPIC }, a)).plans;
  ok(plan);
  await ask(
    { kind: 'topicPurge', topic: TOPIC, beforeOffset: plan.beforeOffset, withDelayed: true },
    a,
  );
  await run(12_000);
  deepEqual(placement()?.spans, [{ queueId: 0, epoch: 1, brokerGroup: 'broker-b', first: 1 }]);
});

test('a group forgets its expired spans, however often a queue comes and goes', async (t) => {
  const { a, b, carryOut, clock, create, run, send } = await aCluster(t);
  await create(1);
  for (const to of ['b', 'a', 'b', 'a', 'b']) await carryOut(moveTo(`broker-${to}`));
  const epochs = () =>
    [a, b].map(({ replica }) =>
      replica.state.layout(TOPIC)?.queues[0]?.own.map(({ epoch }) => epoch),
    );
  deepEqual(epochs(), [
    [0, 2, 4],
    [1, 3, 5],
  ]);
  await clock.advanceSettling(DEDUP_WINDOW_MS);
  await run(12_000);
  deepEqual(epochs(), [[4], [5]]);
  equal(await carryOut(moveTo('broker-a')), null);
  equal((await send(b))[0]?.queueOffset, 0);
});

test('a spread topic moves by closing groups, and its target learns the consumer groups', async (t) => {
  const { groups, a, b, c, carryOut, consume, create, placement, plan, send } = await aCluster(t);
  await create(2, false);
  for (const group of [a, b]) await send(group);
  await consume(a);
  await rejects(plan(moveTo('broker-c', { queueIds: [0] })), /it is spread/);
  equal(await carryOut(moveTo('broker-c')), null);
  deepEqual([placement()?.fixedCount, placement()?.closed], [0, ['broker-a', 'broker-b']]);
  deepEqual(c.replica.state.groupsOf(TOPIC), [GROUP]);
  await send(a);
  deepEqual(
    groups.all.map(({ broker }) => broker.counters.sent),
    [1, 1, 1],
  );
  equal(await carryOut(moveTo('broker-a,broker-b')), null);
  deepEqual(placement()?.closed, ['broker-c']);
});

test('an ordered topic becomes fixed once the other groups are consumed, and a key keeps its queue', async (t) => {
  const { a, b, carryOut, consume, create, owners, placement, run, send } = await aCluster(t);
  await create(2, false);
  const messageGroup = keyOfQueue(2, 3);
  const [first] = await send(b, { messageGroup });
  await create(3, false);
  await send(b);
  await consume(a);
  match(
    (await carryOut(moveTo('broker-c'))) ?? '',
    /billing to finish 1 message of payments in broker-b/,
  );
  equal(await consume(b), 1);
  await run();
  deepEqual([owners(), placement()?.home, placement()?.orderedCount], ['ccc', 'broker-a', 2]);
  const [second] = await send(b, { messageGroup });
  deepEqual([second?.queueId, second?.queueOffset], [first?.queueId, 1]);
});

test('a cancelled conversion opens the groups that it has closed', async (t) => {
  const { a, b, cancel, carryOut, create, placement, send } = await aCluster(t);
  await create(2, false);
  await send(a, ALICE);
  await send(b);
  const wish = moveTo('broker-c');
  ok(await carryOut(wish));
  deepEqual(placement()?.closed, ['broker-b', 'broker-c']);
  await cancel(wish);
  deepEqual([placement()?.fixedCount, placement()?.closed], [0, []]);
});

for (const first of [{ priority: 3 }, { liteTopic: 'bob' }]) {
  test(`a first message with ${Object.keys(first)} does not get into a topic that becomes fixed`, async (t) => {
    const { groups, a, b, carryOut, create, send } = await aCluster(t);
    await create(2, false);
    await carryOut(moveTo('broker-b'));
    await send(a, ALICE);
    const outcomes: string[] = [];
    groups.intercept = async ({ to, request }, pass) => {
      const answer = await pass();
      const isLook = request.kind === 'topicHoldings' && to === 'broker-b';
      // After the last look, the answer is on its way.
      if (isLook && b.replica.state.layout(TOPIC)?.placement.home)
        await b.send(first).catch(({ code }) => outcomes.push(code));
      return answer;
    };
    equal(await carryOut(moveTo('broker-c')), null);
    ok(outcomes.includes('busy'), outcomes.join());
    deepEqual([b.replica.state.topic(TOPIC)?.priorityQueues, b.broker.counters.sent], [[], 1]);
  });
}

test('a topic that a client has created in one group becomes fixed there', async (t) => {
  const { groups, b, carryOut, owners, placement } = await aCluster(t);
  await finished(groups, b.send({}));
  equal(await carryOut(moveTo('broker-c')), null);
  match(owners(), /^c+$/);
  equal(placement()?.home, 'broker-b');
});

test('what cannot move is refused with its reason', async (t) => {
  const { a, create, plan, send } = await aCluster(t);
  await rejects(plan(moveTo('broker-b')), /does not exist/);
  await create(2, false);
  await rejects(plan(moveTo('broker-x')), /no broker group "broker-x"/);
  await rejects(plan(moveTo('broker-b', { makesFixed: true, queueIds: [2] })), /has no queue 2/);
  await send(a, ALICE);
  await send(a, { priority: 3 });
  await rejects(plan(moveTo('broker-b')), /queues for priorities/);
  await send(a, { liteTopic: 'bob' });
  await rejects(plan(moveTo('broker-b')), /lite topics/);
});

test('a rebalance follows the measured load, gives a new group its share, and then moves nothing', async (t) => {
  const { groups, a, carryOut, create, owners, plan, run, send } = await aCluster(t);
  await create(12);
  equal((await plan(REBALANCE)).state, 'alreadySo');
  await groups.add(t, 'broker-d', { joinsCatalogue: true });
  await run(6_000);
  equal(await carryOut(REBALANCE), null);
  equal([...owners()].sort().join(''), 'aaabbbcccddd');
  const busy = [...owners()].flatMap((owner, queueId) => (owner === 'a' ? [queueId] : []));
  for (const id of busy)
    for (let n = 0; n < 10; n++) await send(a, { messageGroup: keyOfQueue(id, 12) });
  equal(await carryOut(REBALANCE), null);
  equal(new Set(busy.map((queueId) => owners()[queueId])).size, 3);
  equal((await plan(REBALANCE)).state, 'alreadySo');
});
