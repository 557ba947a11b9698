import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import type { BrokerRequest, ReceiveRequest } from '../../src/broker/common/broker-api.ts';
import { OTHER_GROUPS } from '../../src/broker/common/limits/cluster.ts';
import { askEvery, type Located } from '../../src/client/every-group.ts';
import { messageCountOf } from '../../src/protocol/requests/topics.ts';
import { GROUP, ids, receiveRequest, TOPIC } from './broker-fixture.ts';
import { type BrokerGroup, type Groups, openGroups } from './groups-fixture.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { handles, openMovedQueue } from './moved-queue-scene.ts';

const LANE = { group: GROUP, topic: TOPIC } as const;

/** Offsets 0 and 1 are in broker-a, 2 in broker-b, 3 in broker-a and 4 in broker-b. */
async function zigzag(t: TestContext) {
  const scene = await openMovedQueue(t);
  await scene.store('m0', 'm1');
  for (const [at, group] of [scene.b, scene.a, scene.b].entries()) {
    await scene.moveTo(group);
    await scene.store(`m${at + 2}`);
  }
  return scene;
}

/** As the command line asks. */
function askAll<R extends BrokerRequest>({ all }: Groups, request: R) {
  const [first] = all;
  return askEvery(
    all.map(({ groupId }) => groupId),
    request,
    (name) => first!.cluster.ask(name, request, 30_000),
  );
}

async function poll(at: BrokerGroup, request: Partial<ReceiveRequest> = {}) {
  return (await at.call(receiveRequest(request))).messages;
}

async function progress(groups: Groups) {
  const { queues } = (await askAll(groups, { kind: 'groupDescribe', group: GROUP })).group;
  return queues.map((row: Located<(typeof queues)[number]>) => {
    const { brokerGroup, consumerOffset, nextOffset, inFlightCount, lag } = row;
    return { brokerGroup, consumerOffset, nextOffset, inFlightCount, lag };
  });
}

test('a fixed queue is described once, with its owner and cluster offsets', async (t) => {
  const { c, groups } = await zigzag(t);
  const fixed = { owner: 'broker-b', epoch: 3, holders: ['broker-a', 'broker-b'], messageCount: 5 };
  const want = [{ queueId: 0, minOffset: 0, nextOffset: 5, brokerGroup: 'broker-b', fixed }];
  const request = { kind: 'topicDescribe', topic: TOPIC } as const;
  const [listed] = (await askAll(groups, { kind: 'topicList' })).topics;
  for (const topic of [
    (await askAll(groups, request)).topic,
    (await c.call(request)).topic,
    listed,
  ]) {
    assert.equal(topic?.queueCount, 1);
    assert.deepEqual(JSON.parse(JSON.stringify(topic?.queues)), want);
  }
});

test('a list without queues counts each message of a moved queue once', async (t) => {
  const { groups } = await zigzag(t);
  const [listed] = (await askAll(groups, { kind: 'topicList', withoutQueues: true })).topics;
  assert.deepEqual([listed!.queues, listed!.queueCount, messageCountOf(listed!)], [[], 1, 5]);
});

test('one node leaves out a queue whose owner is silent, since it cannot know its end', async (t) => {
  const { b, c } = await zigzag(t);
  b.isSilent = true;
  assert.deepEqual((await c.call({ kind: 'topicDescribe', topic: TOPIC })).topic.queues, []);
});

test('lag counts a new span although the consumer group has never polled its owner', async (t) => {
  const { a, b, drain, groups, moveTo, store } = await openMovedQueue(t);
  await store('m0', 'm1');
  const held = await a.receive();
  await moveTo(b);
  await store('m2');
  const owner = { brokerGroup: 'broker-b' };
  assert.deepEqual(await progress(groups), [
    { ...owner, consumerOffset: 0, nextOffset: 2, inFlightCount: 1, lag: 3 },
  ]);
  await a.ack(...handles(held));
  await drain();
  assert.deepEqual(await progress(groups), [
    { ...owner, consumerOffset: 3, nextOffset: 3, inFlightCount: 0, lag: 0 },
  ]);
});

test('after one poll at one group, lag counts the spans of all', async (t) => {
  // Subscriptions are told only for topics of the catalogue.
  const { a, b, carryOut, create, groups, run, send } = await aCluster(t);
  await create(1);
  await carryOut(moveTo('broker-a'));
  for (const _ of [0, 1]) await send(a);
  for (const to of ['broker-b', 'broker-a', 'broker-b']) {
    assert.equal(await carryOut(moveTo(to)), null);
    await send(a);
  }
  await b.receive();
  await run(1_000);
  assert.equal((await progress(groups))[0]?.lag, 5);
});

test('any node browses the whole queue, and finds a message with its cluster offset', async (t) => {
  const { c, groups } = await zigzag(t);
  const seen: string[] = [];
  for (let queueOffset = QueueOffset(1); queueOffset < 5;) {
    const page = await c.call({
      kind: 'messageBrowse',
      topic: TOPIC,
      queueId: 0,
      queueOffset,
      countMax: 9,
    });
    assert.ok(page.next > queueOffset);
    seen.push(...page.messages.map((each) => `${each.messageId}@${each.queueOffset}`));
    queueOffset = page.next;
  }
  assert.deepEqual(seen, ['m1@1', 'm2@2', 'm3@3', 'm4@4']);
  const { messages } = await askAll(groups, {
    kind: 'messageFind',
    topic: TOPIC,
    id: 'm4',
    countMax: 9,
  });
  assert.deepEqual(
    messages.map(({ message }) => message.queueOffset),
    [4],
  );
});

test('a reset gives one row for a queue, whether one node or every group is asked', async (t) => {
  const { c, drain, groups } = await zigzag(t);
  await drain();
  const request = { kind: 'resetOffset', ...LANE, queueId: 0, dryRun: false } as const;
  const all = await askAll(groups, { ...request, to: { kind: 'offset', offset: 3 } });
  const row = { queueId: 0, plan: undefined };
  assert.deepEqual(all.queues, [{ ...row, from: 5, to: 3, brokerGroup: 'broker-b' }]);
  const one = await c.call({ ...request, to: { kind: 'offset', offset: 1 } });
  assert.deepEqual(
    one.queues.map(({ from, to }) => [from, to]),
    [[3, 1]],
  );
  assert.deepEqual(await drain(), ['m1@1', 'm2@2', 'm3@3', 'm4@4']);
});

test('a reset between seal and adoption is refused, not left out', async (t) => {
  const { a, b, groups } = await openMovedQueue(t);
  await a.receive();
  await groups.planMove(0, b).seal();
  const request = { kind: 'resetOffset', ...LANE, queueId: null, dryRun: false } as const;
  await assert.rejects(askAll(groups, { ...request, to: { kind: 'latest' } }), /is moving/);
});

for (const [owners, order] of [
  ['both owners', ['broker-a', 'broker-b']],
  ['neither owner', ['broker-b', 'broker-a']],
] as const) {
  test(`a reset is refused if a queue moves meanwhile, and ${owners} would report it`, async (t) => {
    const { a, b, drain, groups, moveTo, store } = await openMovedQueue(t);
    await store('m0');
    await drain();
    await b.call({ kind: 'groupPut', group: GROUP, maxAttempts: 3 });
    const how = { queueId: null, to: { kind: 'latest' }, dryRun: false } as const;
    const request = { kind: 'resetOffset', ...LANE, ...how } as const;
    const ask = (name: string) => a.cluster.ask(name, request, 30_000);
    const early = await ask(order[0]);
    await moveTo(b);
    await store('m1');
    await assert.rejects(
      askEvery(order, request, async (name) => (name === order[0] ? early : ask(name))),
      /are moving/,
    );
    const { queues } = await askAll(groups, request);
    assert.deepEqual(
      queues.map(({ to }) => to),
      [2],
    );
  });
}

test('a reset is refused if its queue moves before every span has it', async (t) => {
  const { b, c, drain, groups, moveTo } = await zigzag(t);
  await drain();
  groups.intercept = async ({ request }, pass) => {
    if (request.kind === 'spanReset') await moveTo(c);
    return pass();
  };
  const how = { queueId: 0, to: { kind: 'earliest' }, dryRun: false } as const;
  await assert.rejects(b.call({ kind: 'resetOffset', ...LANE, ...how }), /is moving/);
});

test('a reset that is held up until its caller has gone is not applied', async (t) => {
  const { b, drain, groups } = await zigzag(t);
  await drain();
  const caller = new AbortController();
  groups.intercept = (call, pass) => {
    if (call.request.kind === 'spanStates') caller.abort();
    return pass();
  };
  groups.calls.length = 0;
  const how = { queueId: 0, to: { kind: 'earliest' }, dryRun: false } as const;
  const tries = [1, 2, 3].map(() =>
    b.serve({ kind: 'resetOffset', ...LANE, ...how }, 'offsetReset', { signal: caller.signal }),
  );
  await Promise.all(tries.map((each) => assert.rejects(each, { code: 'timeout' })));
  assert.deepEqual(
    groups.calls.map(({ request }) => request.kind),
    ['spanStates'],
  );
  assert.deepEqual(await drain(), []);
});

test('a poll asks only the groups that have spans, and a waiting one finds a new owner', async (t) => {
  const { a, b, c, clock, groups, moveTo, store } = await openMovedQueue(t);
  assert.deepEqual(await poll(c), []);
  assert.deepEqual(
    groups.calls.map(({ to }) => to),
    ['broker-a'],
  );
  const waiting = poll(a, { waitMs: 20_000 });
  await clock.advanceSettling(1);
  await moveTo(b);
  await store('m0');
  await clock.advanceSettling(OTHER_GROUPS.lonePollMs + 2 * OTHER_GROUPS.pollMs);
  assert.deepEqual(ids(await waiting), ['m0']);
});

test('handles from before a move work after it, and so does the replay of a dead letter', async (t) => {
  const { a, b, c, groups, moveTo } = await openMovedQueue(t);
  await moveTo(b);
  await b.send({ messageId: 'm0' });
  await moveTo(a);
  await a.send({ messageId: 'm1' }, { messageId: 'm2' });
  const [m1, m2] = await poll(a, { autoRenew: true });
  await moveTo(c);
  const hide = { kind: 'changeInvisible', ...LANE, invisibleMs: 20_000 } as const;
  const { handle } = await c.call({ ...hide, handle: m1!.handle });
  assert.deepEqual((await c.call({ kind: 'ack', ...LANE, handles: [handle] })).outcomes, ['ok']);
  await c.call({ kind: 'deadLetter', ...LANE, handle: m2!.handle, messageId: 'm2' });
  assert.equal((await progress(groups))[0]?.inFlightCount, 0);
  const list = { kind: 'deadLetterList', group: GROUP, from: QueueOffset(0), countMax: 9 } as const;
  assert.equal((await a.serve(list, 'deadLetters')).letters[0]?.death?.queueOffset, 2);
  const how = { offsets: [QueueOffset(0)], copyTo: null, isRepeated: false, runId: 'r' };
  await a.serve({ kind: 'deadLetterReplay', group: GROUP, ...how }, 'deadLettersReplayed');
  assert.deepEqual(ids([...(await poll(c)), ...(await poll(c))]), ['m0', 'm2']);
});

test('a closed group is polled until it is empty, and one that never stored the topic is not', async (t) => {
  const { a, b, c, groups } = await openGroups(t);
  await groups.createSpread(1);
  await a.send({ messageId: 'old' });
  await groups.place(TOPIC, { closed: ['broker-a', 'broker-c'] });
  assert.deepEqual(ids(await poll(b)), ['old']);
  assert.deepEqual(await poll(b), []);
  assert.ok(groups.calls.every(({ to }) => to === 'broker-a'));
  await b.send({ messageId: 'new' });
  assert.deepEqual(ids(await poll(c, { autoRenew: true })), ['new']);
});

test('a classic poll of a spread topic stays in its group, where its acknowledgement goes', async (t) => {
  const { a, b, groups } = await openGroups(t);
  await groups.createSpread(1);
  await a.send({ messageId: 'm0' });
  assert.deepEqual(await poll(b, { isClassic: true }), []);
  assert.deepEqual(ids(await poll(a, { isClassic: true })), ['m0']);
});
