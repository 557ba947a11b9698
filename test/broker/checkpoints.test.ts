/** A member that first appears after a reset was taken up begins at its checkpoint. One that has only paused does not. */
import { deepEqual, equal, ok, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import { PULL_LIMITS } from '../../src/broker/common/limits/pull.ts';
import { REQUEST_CODE as REQUEST } from '../../src/protocol/remoting/codes.ts';
import { PULL_FLAG } from '../../src/protocol/remoting/requests.ts';
import { recoveryNote } from '../../src/store/offline/disaster-recovery/membership-entries.ts';
import { setUp } from '../grpc/set-up.ts';
import { settled } from '../memory/manual-clock.ts';
import { type Fixture, GROUP, openBroker, outgoing, TOPIC } from './broker-fixture.ts';
import {
  type ClassicClient,
  type ClassicFixture,
  numberIn,
  openClassic,
  openPort,
} from './classic-client.ts';
import { failOver } from './fork-scene.ts';
import { openGroups } from './groups-fixture.ts';

const QUEUE = { group: GROUP, topic: TOPIC, queueId: 0 } as const;
const HEADER = { consumerGroup: GROUP, topic: TOPIC, queueId: 0 };
const RESET = { kind: 'resetOffset', ...QUEUE, to: { kind: 'earliest' }, dryRun: false } as const;
const ONE = { filter: { tags: [] }, countMax: 1, waitMs: 0 } as const;
const [SAVED, CHECKPOINT, STORED_COUNT] = [2, 4, 6];

async function store(site: Fixture, count = STORED_COUNT): Promise<void> {
  await site.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  for (let at = 0; at < count; at++) await site.send({});
}

/** @returns the offset of the next pull */
async function pullAt(client: ClassicClient, queueOffset: number, sysFlag: number) {
  const answer = await client.ask(REQUEST.pullMessage, {
    ...HEADER,
    queueOffset,
    maxMsgNums: 1,
    commitOffset: 0,
    sysFlag,
    subscription: '*',
    subVersion: 1,
    suspendTimeoutMillis: 0,
  });
  return numberIn(answer, 'nextBeginOffset');
}

/** A classic client on a new connection, before its first heartbeat. */
async function classic({ connect }: ClassicFixture, sysFlag: number = PULL_FLAG.lite) {
  const client = await connect();
  const pull = (at: number) => pullAt(client, at, sysFlag | PULL_FLAG.subscription);
  const seek = async (queueOffset: number) => {
    for (const code of [REQUEST.getMinOffset, REQUEST.getMaxOffset]) await client.ask(code, HEADER);
    return pull(queueOffset);
  };
  const consumerDataSet = [{ groupName: GROUP, messageModel: 'CLUSTERING' }];
  const heartbeat = (clientID: string) =>
    client.ask(REQUEST.heartbeat, {}, JSON.stringify({ clientID, consumerDataSet }));
  return { heartbeat, pull, seek };
}

/** A gRPC member, as its endpoint presents it. */
function named(site: Fixture, member: string) {
  const at = (offset: number) => ({ ...QUEUE, member, queueOffset: QueueOffset(offset) });
  return {
    ask: () => site.serve({ kind: 'offsetGet', ...QUEUE, member }, 'offsetOfGroup'),
    pull: async (offset: number) =>
      (await site.serve({ kind: 'pull', ...at(offset), ...ONE }, 'pulled')).nextOffset,
    save: (offset: number) => site.serve({ kind: 'offsetPut', ...at(offset) }, 'offsetKept'),
  };
}

/** The member `paused` is at the checkpoint, and has saved less. */
async function open(t: TestContext): Promise<ClassicFixture> {
  const site = await openClassic(t);
  await store(site);
  const paused = named(site, 'paused');
  await paused.pull(0);
  await paused.save(1);
  await paused.pull(CHECKPOINT - 1);
  return site;
}

async function takeUp(site: Fixture): Promise<void> {
  const job = named(site, 'job');
  await job.pull((await job.ask()).queueOffset ?? 0);
  await job.save(SAVED);
}

async function reset(site: ClassicFixture): Promise<ClassicFixture> {
  await site.serve(RESET, 'offsetReset');
  return site;
}

async function elect({ replica }: Fixture): Promise<void> {
  replica.loseLeadership(null);
  replica.lead();
  await settled();
}

const RAISES: Record<string, (site: ClassicFixture, t: TestContext) => Promise<ClassicFixture>> = {
  'a reset': reset,
  'the re-creation of the topic': async (site) => {
    await site.serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
    await store(site);
    return site;
  },
  'a restore': async (site) => {
    await site.replica.propose({ records: recoveryNote(0).payload, messageRecordAt: [] });
    await elect(site);
    return site;
  },
  'a site failover': async (site, t) => {
    const standby = await openBroker();
    failOver(site, standby, site.replica.state.appliedIndex, 1);
    await settled();
    return openPort(t, standby, {});
  },
};

for (const [name, raise] of Object.entries(RAISES)) {
  test(`after ${name}, a lite pull consumer begins where it seeks, and paused members are sent back`, async (t) => {
    const site = await raise(await open(t), t);
    const early = await classic(site);
    equal((await early.seek(CHECKPOINT)) <= 1, true, 'the first member follows the reset');
    await takeUp(site);
    const job = await classic(site);
    deepEqual(
      [await job.seek(CHECKPOINT), await job.pull(CHECKPOINT + 1)],
      [CHECKPOINT + 1, CHECKPOINT + 2],
    );
    equal(await early.seek(CHECKPOINT), SAVED, 'it appeared too early');
    equal(await (await classic(site)).pull(CHECKPOINT), SAVED, 'it has only reconnected');
    equal(await (await classic(site, 0)).seek(CHECKPOINT), SAVED, 'it may only watch the range');
    equal(await named(site, 'paused').pull(CHECKPOINT), SAVED);
  });
}

for (const name of ['a reset', 'the re-creation of the topic']) {
  test(`after ${name}, a new gRPC member begins where it asks, and saves its offset`, async (t) => {
    const site = await RAISES[name]!(await open(t), t);
    await takeUp(site);
    const job = named(site, 'next job');
    equal((await job.ask()).queueOffset, SAVED);
    equal(await job.pull(CHECKPOINT), CHECKPOINT + 1);
    await job.save(CHECKPOINT + 1);
    equal((await job.ask()).queueOffset, CHECKPOINT + 1);
  });
}

for (const [name, isProof] of [
  ['a reset', true],
  ['a site failover', true],
  ['a restore', false],
  ['the re-creation of the topic', true],
] as const) {
  test(`after ${name}, a position past a later message ${isProof ? 'counts' : 'may be a reused one'}`, async (t) => {
    const site = await RAISES[name]!(await open(t), t);
    await takeUp(site);
    await store(site, 1);
    await elect(site);
    const { topic } = await site.serve({ kind: 'topicDescribe', topic: TOPIC }, 'topic');
    const end = topic.queues[0]!.nextOffset;
    equal(await (await classic(site, 0)).pull(end), isProof ? end : SAVED);
    equal(await (await classic(site, 0)).pull(STORED_COUNT), SAVED);
  });
}

/** No member has saved an offset. `paused` is at 1, and `visitor` has taken up the reset without consuming. */
async function openUnsaved(t: TestContext): Promise<ClassicFixture> {
  const site = await openClassic(t);
  await store(site, 1);
  await named(site, 'paused').pull(0);
  await named(await reset(site), 'visitor').pull(0);
  await store(site, 1);
  return site;
}

for (const saver of ['paused', 'visitor']) {
  test(`a member that was served outside its epoch is sent back after the first save, by ${saver}`, async (t) => {
    const site = await openUnsaved(t);
    await elect(site);
    const paused = named(site, 'paused');
    deepEqual([await paused.pull(1), await paused.pull(2)], [2, 2]);
    await named(site, saver).save(saver === 'paused' ? 2 : 0);
    await elect(site);
    equal(await paused.pull(2), 0);
  });
}

test('before the first save, a gRPC member that the leader knows from before the reset is sent back', async (t) => {
  const site = await openUnsaved(t);
  equal(await (await classic(site, 0)).pull(1), 2);
  equal(await named(site, 'paused').pull(1), 0);
});

test('before the first save, a lite pull consumer keeps its position only if it has entered', async (t) => {
  const site = await openUnsaved(t);
  const job = await classic(site);
  await job.heartbeat('job');
  equal(await job.seek(1), 2);
  for (const [name, next] of [
    ['job', 2],
    ['paused', 0],
  ] as const) {
    const again = await classic(site);
    equal(await again.pull(1), Number.NaN, 'it waits until it has a name');
    await again.heartbeat(name);
    equal(await again.pull(1), next, name);
  }
});

const CONSUMERS = [
  ['a push consumer', undefined, 0, 0],
  ['a push consumer that posts its subscription', 'CONSUME_PASSIVELY', PULL_FLAG.subscription, 0],
  ['a pull consumer', 'CONSUME_ACTIVELY', PULL_FLAG.subscription, 2],
] as const;

for (const [what, consumeType, sysFlag, next] of CONSUMERS) {
  test(`before the first save, ${what} ${next === 0 ? 'is sent back' : 'keeps its position'}`, async (t) => {
    const client = await (await openUnsaved(t)).connect();
    const subscriptionDataSet = [{ topic: TOPIC, subString: '*', subVersion: 1 }];
    const consumerDataSet = [{ groupName: GROUP, consumeType, subscriptionDataSet }];
    await client.ask(REQUEST.heartbeat, {}, JSON.stringify({ clientID: 'back', consumerDataSet }));
    equal(await pullAt(client, 1, sysFlag), next);
  });
}

const LAPSES: Record<string, (site: Fixture) => Promise<void>> = {
  'an election': elect,
  'very many other members': async (site) => {
    for (let at = 0; at < PULL_LIMITS.rememberedMax; at++) await named(site, `m${at}`).ask();
  },
};

for (const [name, forget] of Object.entries(LAPSES)) {
  test(`a paused gRPC member does not pass for new after ${name}`, async (t) => {
    const site = await open(t);
    await forget(site);
    await store(site, 1);
    await takeUp(await reset(site));
    equal(await named(site, 'paused').pull(CHECKPOINT), SAVED);
    equal(await named(site, 'next job').pull(STORED_COUNT + 1), STORED_COUNT + 1);
  });
}

test('over gRPC, a client that has only asked for the offset before a reset is not new', async (t) => {
  const site = await open(t);
  await named(site, 'paused').save(CHECKPOINT);
  const { connect } = await setUp(t, { gateway: site.gateway });
  const mine = { group: { name: GROUP }, messageQueue: { topic: { name: TOPIC }, id: 0 } };
  const pullAs = async (client: ReturnType<typeof connect>) => {
    const request = { ...mine, offset: CHECKPOINT, batchSize: 1 };
    const elements = await client.collect<{ nextOffset?: number }>('pullMessage', request);
    return elements.at(-1)?.nextOffset;
  };
  const asker = connect('asker');
  await asker.call('getOffset', mine);
  await takeUp(await reset(site));
  deepEqual([await pullAs(asker), await pullAs(connect('new'))], [SAVED, CHECKPOINT + 1]);
});

for (const name of ['a', 'b'] as const) {
  test(`the same holds in a fixed queue of broker group ${name}, if a is asked`, async (t) => {
    const { a, groups, [name]: owner } = await openGroups(t);
    await groups.createFixed([owner]);
    const messages = Array.from({ length: STORED_COUNT }, () => outgoing());
    await owner.serve({ kind: 'send', messages, queueId: 0 }, 'sent');
    const at = (member: string, to: number) => ({ ...QUEUE, member, queueOffset: QueueOffset(to) });
    const pull = async (member: string, offset: number) =>
      (await a.call({ kind: 'pull', ...at(member, offset), ...ONE })).nextOffset;
    await pull('job', 0);
    await a.call({ kind: 'offsetPut', ...at('job', CHECKPOINT) });
    await a.call({ kind: 'offsetGet', ...QUEUE, member: 'asker' });
    await a.call(RESET);
    await pull('job', 0);
    deepEqual(
      [await pull('asker', CHECKPOINT), await pull('new', CHECKPOINT)],
      [0, CHECKPOINT + 1],
    );
  });
}

/** The members are classic ones that do not seek, and the owner of the fixed queue is `a`. */
async function openFixed(t: TestContext) {
  const scene = await openGroups(t);
  const { a, groups } = scene;
  await groups.createFixed([a]);
  const at = (member: string, to: number) => ({
    ...QUEUE,
    member,
    connection: member,
    queueOffset: QueueOffset(to),
  });
  return {
    ...scene,
    storeAt: (owner: Fixture, count: number) =>
      owner.serve(
        { kind: 'send', messages: Array.from({ length: count }, () => outgoing()), queueId: 0 },
        'sent',
      ),
    pull: async (member: string, offset: number) =>
      (await a.call({ kind: 'pull', ...at(member, offset), ...ONE })).nextOffset,
    save: (member: string, offset: number) => a.call({ kind: 'offsetPut', ...at(member, offset) }),
  };
}

for (const doubt of ['none', 'a silent owner', 'a restored owner'] as const) {
  test(`in a queue that has moved, a position past a later message counts unless there is doubt: ${doubt}`, async (t) => {
    const { a, b, c, groups, pull, save, storeAt } = await openFixed(t);
    await storeAt(a, 1);
    await pull('job', 0);
    await groups.move(0, c);
    await storeAt(c, 1);
    await groups.move(0, b);
    await storeAt(b, 3);
    await save('job', 5);
    await a.call(RESET);
    for (const offset of [0, 1, 2]) await pull('job', offset);
    await save('job', 3);
    await storeAt(b, 2);
    c.isSilent = doubt === 'a silent owner';
    if (doubt === 'a restored owner')
      await c.replica.propose({ records: recoveryNote(0).payload, messageRecordAt: [] });
    if (c.isSilent) return rejects(pull('new', 6), /broker-c does not answer/);
    const next = await pull('new', 6);
    ok(doubt === 'none' ? next === 7 : next <= 3, `${next}`);
    ok((await pull('paused', 5)) <= 3);
  });
}

test('a consumer group that began while a broker group was silent is not fenced once that has answered', async (t) => {
  const { a, c, pull, save, storeAt } = await openFixed(t);
  await storeAt(a, STORED_COUNT);
  c.isSilent = true;
  await pull('job', 0);
  await save('job', SAVED);
  equal(await pull('early', CHECKPOINT), SAVED);
  c.isSilent = false;
  await elect(a);
  equal(await pull('next job', CHECKPOINT), CHECKPOINT + 1);
  await a.call(RESET);
  await pull('job', 0);
  equal(await pull('next job', CHECKPOINT), 0);
});

test('in a re-created topic, a position beyond the end of every deleted one is a checkpoint', async (t) => {
  const site = await open(t);
  for (const count of [1, STORED_COUNT - 1]) {
    await site.serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
    await store(site, count);
  }
  await takeUp(site);
  await store(site, 3);
  const pullOfNew = async (offset: number) => (await classic(site, 0)).pull(offset);
  equal(await pullOfNew(STORED_COUNT), SAVED, 'the first topic had this position');
  equal(await pullOfNew(STORED_COUNT + 1), STORED_COUNT + 2);
});

test('in a re-created topic, a checkpoint counts as far as a member that places itself has read', async (t) => {
  const site = await open(t);
  const paused = await classic(site, 0);
  await paused.pull(0);
  await site.serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
  await store(site, SAVED);
  await takeUp(site);
  await store(site);
  const restartAt = async (offset: number) => (await classic(site, 0)).pull(offset);
  equal(await restartAt(CHECKPOINT), SAVED, 'nobody has got the messages before it');
  const job = await classic(site, 0);
  for (let at = SAVED; at < CHECKPOINT; at++) await job.pull(at);
  equal(await restartAt(CHECKPOINT + 1), SAVED);
  equal(await paused.pull(CHECKPOINT), SAVED, 'it is known from the deleted topic');
  equal(await (await classic(site)).pull(CHECKPOINT), SAVED, 'it only resumes');
  equal(await restartAt(CHECKPOINT), CHECKPOINT + 1);
});

test('a position that a deleted topic had in another broker group is no checkpoint', async (t) => {
  const { a, b, groups, pull, save, storeAt } = await openFixed(t);
  await storeAt(a, 2);
  await pull('job', 0);
  await groups.move(0, b);
  await storeAt(b, 2);
  await save('job', 4);
  await pull('job', 4);
  for (const each of groups.all)
    await each.serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
  await groups.createFixed([a]);
  await storeAt(a, 1);
  await pull('job', 0);
  await save('job', 1);
  await storeAt(a, 5);
  deepEqual([await pull('paused', 4), await pull('new', 5)], [1, 6]);
});

for (const isGroupDeleted of [false, true]) {
  const past = isGroupDeleted ? 'was deleted without its offsets' : 'had only pulled at offset 0';
  test(`no position of a deleted topic is a checkpoint if the consumer group ${past}`, async (t) => {
    const site = await openClassic(t);
    await store(site);
    const [first, paused] = [named(site, 'first'), named(site, 'paused')];
    equal(await paused.pull(0), 1);
    if (isGroupDeleted) await paused.save(1);
    await site.serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
    if (isGroupDeleted)
      await site.serve(
        { kind: 'groupDelete', group: GROUP, withOffsets: false, withTopics: false },
        'groupDeleted',
      );
    await elect(site);
    await store(site);
    await first.pull(0);
    await first.save(0);
    equal(await paused.pull(1), 0);
  });
}
