import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { CorruptionError } from '../../src/base/errors.ts';
import { NodeId, QueueOffset } from '../../src/base/units.ts';
import type { BrokerGateway, PullRequest } from '../../src/broker/common/broker-api.ts';
import { FOLLOWER_READS, PULL_LIMITS } from '../../src/broker/common/limits/pull.ts';
import { LastPulls } from '../../src/broker/front/classic/clients/last-pulls.ts';
import { CLI_EXIT } from '../../src/cli/invocation/exit-codes.ts';
import { messageIdOf } from '../../src/protocol/message/message-record.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import { ManualClock } from '../memory/manual-clock.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { openClassic } from './classic-client.ts';
import {
  type FollowerScene,
  LEADER,
  messagesIn,
  openFollowerScene,
  pullAt,
  sendNumbered,
  UNCONFIRMED_MS_MAX,
} from './follower-scene.ts';
import { aCluster, moveTo } from './move-scene.ts';

const COUNT = 20;
const QUEUE = { group: GROUP, topic: TOPIC, queueId: 0 };
const FIND = { kind: 'messageFind', topic: TOPIC, countMax: 9, allowsFollower: true } as const;

/** The consumer has made its first pull at the leader, and the follower has everything. */
async function withBacklog(): Promise<FollowerScene> {
  const scene = await openFollowerScene();
  await sendNumbered(scene.leader, COUNT);
  await scene.leader.serve(pullAt(0), 'pulled');
  scene.catchUp();
  scene.asked.length = 0;
  return scene;
}

async function idsAt({ call }: FollowerScene, from: number, more: Partial<PullRequest> = {}) {
  return messagesIn(await call(pullAt(from, more))).map(messageIdOf);
}

test('a consumer is sent to a follower while it is far behind, and back when it has caught up', async () => {
  const { asked, call, follower, leader } = await withBacklog();
  const places = [(await leader.serve(pullAt(0), 'pulled')).nextPullAt];
  for (let from = 2; from < COUNT; from += 2) {
    const pulled = await call(pullAt(from));
    deepEqual(messagesIn(pulled).map(messageIdOf), [`a${from}`, `a${from + 1}`]);
    places.push(pulled.nextPullAt);
  }
  deepEqual(places, [...Array(9).fill('follower'), undefined]);
  equal((await call(pullAt(COUNT))).outcome, 'nothingNew');
  deepEqual(asked, ['pullPermit', 'pull']);
  deepEqual(follower.counters.followerReads, { confirmed: 9, unconfirmed: 0 });
});

test('no consumer is sent away while a follower is silent', async () => {
  const { leader } = await withBacklog();
  leader.replica.connected.delete(NodeId('n3'));
  equal((await leader.serve(pullAt(0), 'pulled')).nextPullAt, 'same');
});

test('`same` keeps a consumer at a slave only if the previous answer sent it there', () => {
  const [pulls, connection] = [new LastPulls(new ManualClock()), {}];
  const suggests = (from: number, nextPullAt?: 'follower' | 'same') => {
    const range = { queueMin: QueueOffset(0), queueEnd: QueueOffset(99) };
    const rest = { nextOffset: QueueOffset(from + 2), records: new Uint8Array(), nextPullAt };
    const pulled = { kind: 'pulled', outcome: 'found', ...range, ...rest } as const;
    return pulls.suggestsFollower(connection, pullAt(from), pulled);
  };
  deepEqual(
    [suggests(0, 'same'), suggests(2, 'follower'), suggests(4, 'same'), suggests(50, 'same')],
    [false, true, true, false],
  );
  deepEqual([suggests(0, 'follower'), suggests(2), suggests(4, 'same')], [true, false, false]);
});

const FOR_THE_LEADER: Readonly<Record<string, (scene: FollowerScene) => Promise<PullRequest>>> = {
  'of a gRPC client': async () => pullAt(2, { allowsFollower: undefined }),
  'of a broadcasting member': async () => pullAt(2, { broadcaster: 'c1' }),
  'of a new consumer group': async () => pullAt(2, { group: 'other' }),
  'under a quota': async ({ catchUp, leader }) => {
    const quota = { scope: 'group', name: GROUP, measure: 'receive-messages', limit: 99 } as const;
    await leader.serve({ kind: 'quotaPut', quotas: [quota], isDryRun: false }, 'quotaPut');
    catchUp();
    return pullAt(2);
  },
  'while a snapshot is installed': async ({ status }) => {
    Object.assign(status, { install: { phase: 'missing', index: null, percent: 0 } });
    return pullAt(2);
  },
  'at a removed node': async ({ status }) => {
    Object.assign(status, { isRemoved: true });
    return pullAt(2);
  },
  'of a damaged record': async ({ replica }) => {
    replica.beforeRead = () => Promise.reject(new CorruptionError('rot'));
    return pullAt(2);
  },
  'of messages that the follower lacks': async ({ leader }) => {
    await sendNumbered(leader, COUNT, 'b');
    return pullAt(COUNT + 2);
  },
};

for (const [name, prepare] of Object.entries(FOR_THE_LEADER)) {
  test(`a pull ${name} is served by the leader, or not at all`, async () => {
    const scene = await withBacklog();
    const request = await prepare(scene);
    equal(messagesIn(await scene.call(request)).length, 2);
    await scene.loseLeader();
    await rejects(scene.call(request), { code: 'timeout' });
    deepEqual(scene.follower.counters.followerReads, { confirmed: 0, unconfirmed: 0 });
  });
}

async function withTopicCreatedAgain(): Promise<FollowerScene> {
  const scene = await withBacklog();
  const { leader } = scene;
  await leader.serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
  await leader.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await sendNumbered(leader, COUNT, 'b');
  return scene;
}

test('a follower that has missed the deletion of a topic serves nothing of the old one', async () => {
  const scene = await withTopicCreatedAgain();
  await scene.clock.advanceSettling(UNCONFIRMED_MS_MAX);
  await scene.leader.serve(pullAt(0), 'pulled');
  deepEqual(await idsAt(scene, 2), ['b2', 'b3']);
});

test('a follower that has missed the deletion of a fixed topic moves nobody to the start of its old span', async (t) => {
  const { a, ask, b, carryOut, create, send } = await aCluster(t);
  await create(1);
  for (const messageId of ['old0', 'old1']) await send(a, { messageId });
  equal(await carryOut(moveTo('broker-b')), null);
  const { call } = await openFollowerScene(null, b);
  const nextOffset = async () => (await call(pullAt(1, { epoch: 1 }))).nextOffset;
  equal(await nextOffset(), 2);
  await ask({ kind: 'topicDelete', topic: TOPIC });
  await create(1, false);
  equal(await nextOffset(), 1);
});

test('a pull that was routed by the spans of a deleted topic passes no span of the next one', async (t) => {
  const { a, ask, b, carryOut, create, placement, send } = await aCluster(t);
  await create(1);
  const formerId = placement()!.topicId;
  await ask({ kind: 'topicDelete', topic: TOPIC });
  await create(1);
  for (const messageId of ['new0', 'new1']) await send(a, { messageId });
  equal(await carryOut(moveTo('broker-b')), null);
  const nextOffsetBy = async (topicId: string) =>
    (await b.serve(pullAt(1, { epoch: 1, topicId }), 'pulled')).nextOffset;
  deepEqual([await nextOffsetBy(placement()!.topicId), await nextOffsetBy(formerId)], [2, 1]);
});

test('no consumer enters a new topic while a cut-off node can serve it the old one of that name', async () => {
  const scene = await withTopicCreatedAgain();
  const { clock, leader } = scene;
  await scene.loseLeader();
  await rejects(leader.serve(pullAt(0), 'pulled'), { code: 'busy', message: /n3 may still serve/ });
  deepEqual(await idsAt(scene, 2), ['a2', 'a3']);
  await clock.advanceSettling(UNCONFIRMED_MS_MAX - FOLLOWER_READS.leaderlessAfterMs);
  await rejects(scene.call(pullAt(4)), { code: 'timeout' });
  const { outcome, nextOffset } = await leader.serve(pullAt(4), 'pulled');
  deepEqual([outcome, nextOffset], ['moved', 0]);
});

test('consumers enter it as soon as every node has applied the deletion', async () => {
  const { catchUp, clock, leader } = await withTopicCreatedAgain();
  catchUp();
  await clock.advanceSettling(0);
  deepEqual(messagesIn(await leader.serve(pullAt(0), 'pulled')).map(messageIdOf), ['b0', 'b1']);
});

test('a reset reaches the consumer of a lagging follower when its permit ends', async () => {
  const { call, clock, leader } = await withBacklog();
  await call(pullAt(2));
  const reset = { ...QUEUE, to: { kind: 'latest' }, dryRun: false } as const;
  await leader.serve({ kind: 'resetOffset', ...reset }, 'offsetReset');
  await clock.advanceSettling(FOLLOWER_READS.permitMs);
  const { outcome, nextOffset, nextPullAt } = await call(pullAt(4));
  deepEqual([outcome, nextOffset, nextPullAt], ['moved', COUNT, undefined]);
});

test('a follower applies the filter, and names the end of the queue that the leader knows', async () => {
  const { call, catchUp, follower, leader } = await withBacklog();
  await leader.serve(pullAt(0, { filter: { tags: ['x'] } }), 'pulled');
  // Until then, a member may still pull with the former filter.
  await leader.clock.advanceSettling(PULL_LIMITS.silenceMsMax);
  await leader.serve(pullAt(0, { filter: { tags: ['x'] } }), 'pulled');
  catchUp();
  await sendNumbered(leader, 5, 'b');
  const { outcome, nextOffset, queueEnd } = await call(pullAt(2, { filter: { tags: ['x'] } }));
  deepEqual([outcome, nextOffset, queueEnd], ['passed', COUNT, COUNT + 5]);
  equal(follower.counters.followerReads.confirmed, 1);
});

test('pulls at a follower keep the queue from pop consumers, and count in the statistics of the leader', async () => {
  const { call, clock, leader } = await withBacklog();
  for (const from of [2, 4, 6]) {
    await call(pullAt(from));
    await clock.advanceSettling(PULL_LIMITS.silenceMsMax / 2);
    deepEqual(await leader.receive(), []);
  }
  deepEqual(
    [...leader.broker.counters.traffic.groups()].map(({ messageCount }) => messageCount),
    [8],
  );
});

test('without a leader a consumer reads all that the node has, and is never told that there is no more', async () => {
  const scene = await withBacklog();
  await scene.leader.serve(
    { kind: 'offsetPut', ...QUEUE, queueOffset: QueueOffset(2) },
    'offsetKept',
  );
  scene.catchUp();
  await scene.loseLeader();
  const pulled = await scene.call(pullAt(2, { countMax: 99 }));
  deepEqual(
    [messagesIn(pulled).length, pulled.isUnconfirmed, pulled.nextPullAt],
    [COUNT - 2, true, 'follower'],
  );
  for (const from of [0, COUNT, COUNT + 1])
    await rejects(scene.call(pullAt(from)), { code: 'timeout' });
});

test('reads wait for an ordinary election', async () => {
  const { call, clock, replica } = await withBacklog();
  replica.setLeader(null);
  clock.setTimer(FOLLOWER_READS.leaderlessAfterMs - 1, () => replica.setLeader(LEADER));
  equal((await call({ ...FIND, id: 'a1' })).isUnconfirmed, undefined);
});

test('a node that is cut off serves for a limited time from its last confirmation', async () => {
  const scene = await withBacklog();
  await scene.loseLeader();
  deepEqual(await idsAt(scene, 2), ['a2', 'a3']);
  await scene.clock.advanceSettling(UNCONFIRMED_MS_MAX);
  await rejects(scene.call(pullAt(4)), { code: 'timeout' });
  await rejects(scene.call({ ...FIND, id: 'a1' }), { code: 'timeout' });
});

test('a node that hears a leader but does not catch up is not confirmed', async () => {
  const scene = await withBacklog();
  await sendNumbered(scene.leader, 1, 'b');
  for (let ms = 0; ms < UNCONFIRMED_MS_MAX; ms += 250) await scene.clock.advanceSettling(250);
  await scene.loseLeader();
  await rejects(scene.call(pullAt(2)), { code: 'timeout' });
});

test('a search at a follower finds what was acknowledged before it', async () => {
  const { asked, call, catchUp, clock, follower, leader } = await withBacklog();
  await leader.send({ messageId: 'soon' });
  clock.setTimer(50, catchUp);
  equal((await call({ ...FIND, id: 'soon' })).messages.length, 1);
  await leader.send({ messageId: 'late' });
  equal((await call({ ...FIND, id: 'late' })).messages.length, 1);
  deepEqual(asked, ['readPosition', 'readPosition', 'messageFind']);
  equal(follower.counters.followerReads.confirmed, 1);
});

test('without a leader, a caller that does not know unconfirmed answers gets none, and nobody gets a refusal', async () => {
  const { call, loseLeader } = await withBacklog();
  await loseLeader();
  await rejects(call({ ...FIND, id: 'a1', allowsFollower: undefined }), { code: 'timeout' });
  await rejects(call({ ...FIND, id: 'a1', topic: 'new' }), { code: 'timeout' });
});

test('without a leader the command line shows what it finds, warns, and claims no absence', async () => {
  const { catchUp, follower, leader, loseLeader } = await withBacklog();
  const [dying] = await leader.receive({ group: 'audit', batchSize: 1 });
  ok(dying !== undefined);
  const { handle, messageId } = dying;
  await leader.serve(
    { kind: 'deadLetter', group: 'audit', topic: TOPIC, handle, messageId },
    'deadLettered',
  );
  catchUp();
  await loseLeader();
  const commands = [
    ['message find a7', CLI_EXIT.ok, /a7/],
    [`message peek ${TOPIC} --limit 1`, CLI_EXIT.ok, /a19/],
    [`message peek ${TOPIC} --from 2001-01-01T00:00:00Z`, CLI_EXIT.ok, /a0/],
    ['dlq list audit', CLI_EXIT.ok, /a0/],
    ['dlq export audit', CLI_EXIT.unavailable, /a0/],
    ['message find absent', CLI_EXIT.unavailable, /^$/],
    [`message peek ${TOPIC} --queue 0 --from 99`, CLI_EXIT.unavailable, /^$/],
    ['dlq show audit 7', CLI_EXIT.unavailable, /^$/],
  ] as const;
  for (const [line, wanted, shown] of commands) {
    const { exit, stdout, stderr } = await runAt(
      { broker: follower },
      ...line.split(' '),
      '-o',
      'json',
    );
    equal(exit, wanted, `${line}: ${stderr}`);
    match(stdout, shown);
    match(stderr, /no leader.*may be incomplete/s);
  }
});

test('an unconfirmed classic query returns what the node has, and never the code for "not found"', async (t) => {
  const around = (gateway: BrokerGateway): BrokerGateway => ({
    ...gateway,
    call: async (...asked) => Object.assign(await gateway.call(...asked), { isUnconfirmed: true }),
  });
  const classic = await openClassic(t, { around });
  await classic.send({ keys: ['k'] });
  const client = await classic.connect();
  const range = {
    topic: TOPIC,
    maxNum: 9,
    beginTimestamp: 0,
    endTimestamp: Number.MAX_SAFE_INTEGER,
  };
  const found = await client.ask(REQUEST_CODE.queryMessage, { ...range, key: 'k' });
  equal(found.code, RESPONSE_CODE.success);
  match(found.remark ?? '', /may be missing/);
  const absent = [
    await client.ask(REQUEST_CODE.queryMessage, { ...range, key: 'other' }),
    await client.ask(REQUEST_CODE.viewMessageById, { offset: 1 }),
  ];
  for (const { code } of absent) equal(code, RESPONSE_CODE.serviceNotAvailable);
});
