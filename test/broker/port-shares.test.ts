/** What one user can make a leader or a classic port hold, while another user goes on. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import { BrokerError, type BrokerRequest } from '../../src/broker/common/broker-api.ts';
import { AUTO_RENEW, CLIENTS_MAX, LEADER_SHARES } from '../../src/broker/common/limits/consume.ts';
import { LITE_LIMITS } from '../../src/broker/common/limits/metadata.ts';
import { PULL_LIMITS } from '../../src/broker/common/limits/pull.ts';
import { liteHomeOf } from '../../src/broker/common/names.ts';
import { authorizedGateway } from '../../src/broker/front/access/authorized-gateway.ts';
import { LiteReconciler } from '../../src/broker/group/messaging/lite/lite-reconciler.ts';
import { SubscriptionShares } from '../../src/broker/group/messaging/lite/subscription-shares.ts';
import { RESPONSE_CODE as CODE, REQUEST_CODE } from '../../src/protocol/remoting/codes.ts';
import { extent } from '../extent.ts';
import { settled } from '../memory/manual-clock.ts';
import { GROUP, openBroker, receiveRequest, TOPIC } from './broker-fixture.ts';
import { type ClassicClient, openClassic, signedFields } from './classic-client.ts';
import { grant, USER } from './tenant-scene.ts';

const WAIT = { group: GROUP, topic: TOPIC, waitMs: 10_000 };
const PULL = { queueId: 0, queueOffset: QueueOffset(0), countMax: 1, filter: { tags: [] } };
const REQUESTS: Readonly<Record<'polls' | 'pulls', BrokerRequest>> = {
  polls: receiveRequest(WAIT),
  pulls: { kind: 'pull', ...WAIT, ...PULL },
};

for (const kind of ['polls', 'pulls'] as const) {
  test(`waiting ${kind}`, async () => {
    const fixture = await openBroker({ accessMode: 'enforce' });
    const { access, broker, clock, copy, link, serve } = fixture;
    await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
    await grant(fixture, [
      ['topic', TOPIC, 'sub'],
      ['group', GROUP, 'sub'],
    ]);
    const refusals: string[] = [];
    const note = (error: unknown) => {
      ok(error instanceof BrokerError, String(error));
      refusals.push(error.message);
    };
    const wait = (quotaUser: string) => {
      const call = { remainingMs: 20_000, signal: new AbortController().signal, isRetry: false };
      return broker.serve(Object.assign({ quotaUser }, REQUESTS[kind]), call).catch(note);
    };
    const { userMax } = LEADER_SHARES[kind];
    const moreCount = extent(10, 9 * userMax);
    for (let count = 0; count < userMax + moreCount; count++) {
      void wait(USER.user);
      if (count % 1_000 === 0) await settled();
    }
    await settled();
    void wait('bob');
    await settled();
    equal(refusals.length, moreCount);

    // The front names the user, although no quota is set.
    const alice = { kind: 'user', name: USER.user, from: '10.0.0.1' } as const;
    const { signal } = new AbortController();
    const context = { deadlineAtMonotonicMs: clock.monotonicMs() + 20_000, signal };
    await rejects(
      authorizedGateway(access, alice, { ...link, local: copy }).call(REQUESTS[kind], context),
      new RegExp(`user "alice" are at their limit of ${userMax} waiting ${kind}`),
    );
  });
}

test('queue locks exist only for consumer groups, whose number is bounded', async () => {
  const { replica, serve } = await openBroker({ ownSettings: { 'consumer-groups-max': 10 } });
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  const groups = Array.from({ length: 100 }, (_, at) => `g${at}`);
  for (const group of groups) {
    const lock = { group, topic: TOPIC, queueIds: [0], clientId: 'c', isLocked: true };
    await Promise.allSettled([serve({ kind: 'queueLock', ...lock }, 'queuesLocked')]);
  }
  equal(groups.filter((group) => replica.state.pulling.locks(group, TOPIC).size > 0).length, 10);
});

test('groups that can never be created do not keep a report of members from creating others', async () => {
  const { replica, serve } = await openBroker();
  const { newGroupsPerReportMax } = PULL_LIMITS;
  const names = Array.from({ length: newGroupsPerReportMax }, (_, at) => `no name ${at}`);
  const groups = [...names, GROUP].map((group) => ({ group, clientIds: ['c'] }));
  const isCreated: boolean[] = [];
  for (const bootId of ['b', 'b']) {
    await serve({ kind: 'membersReport', bootId, groups }, 'members');
    await settled();
    isCreated.push(replica.state.group(GROUP) !== null);
  }
  deepEqual(isCreated, [false, true]);
});

test('new consumers of lite topics are bounded for each topic, until the next sweep', async () => {
  const { clock, replica } = await openBroker();
  const reconciler = new LiteReconciler({ clock, state: replica.state } as never, {} as never);
  const admit = async (topic: string) => reconciler.admitConsumer(topic);
  reconciler.start();
  for (let count = 0; count < LEADER_SHARES.liteArrivals.userMax; count++)
    reconciler.admitConsumer('chat');
  await rejects(admit('chat'), /topic "chat" are at their limit/);
  await admit('other');
  await clock.advanceSettling(LITE_LIMITS.sweepPeriodMs);
  await admit('chat');
});

test('the client ids of one user do not make the leader forget the consumer of another', async () => {
  const { broker, clock, receive, send, serve } = await openBroker();
  await send({ messageId: 'a' });
  await clock.advanceSettling(AUTO_RENEW.clientSilenceMsMax);
  const delivered = await receive({ autoRenew: true, quotaUser: 'bob' });
  const call = { remainingMs: 20_000, signal: new AbortController().signal, isRetry: false };
  for (let at = 0; at < extent(1.01, 10) * CLIENTS_MAX; at++)
    await broker.serve({ kind: 'clientSeen', clientId: `flood${at}`, userName: 'alice' }, call);
  const handles = delivered.map(({ handle }) => handle);
  const { outcomes } = await serve({ kind: 'renew', group: GROUP, topic: TOPIC, handles }, 'acked');
  deepEqual(outcomes, ['ok']);
});

test('the lite subscriptions of one consumer group leave room for another', async () => {
  const { replica, serve } = await openBroker();
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  const liteTopics = Array.from({ length: extent(10, 2_000) }, (_, at) => `room${at}`);
  const sync = (group: string, clientId: string, action: 'add' | 'leave' = 'add') =>
    serve(
      { kind: 'liteSync', group, topic: TOPIC, clientId, action, liteTopics, from: null },
      'liteSynced',
    );
  await sync('a', 'first');
  // At full size, the broker's own bound is met first.
  const bound = LEADER_SHARES.liteSubscriptions;
  const userMax = extent(500, Number.MAX_SAFE_INTEGER);
  const shares = new SubscriptionShares(replica.state, { ...bound, userMax });
  const topicNumber = replica.state.topicNumber(liteHomeOf(TOPIC));
  const takenAmong = async (group: string, count: number) => {
    const change = { topicNumber, group, byCount: liteTopics.length };
    const outcomes = await Promise.allSettled(
      Array.from({ length: count }, (_, at) =>
        shares.admit(change, () => sync(group, `${count}-${at}`)),
      ),
    );
    for (const each of outcomes)
      if (each.status === 'rejected') equal(each.reason.code, 'tooManyLiteSubscriptions');
    return outcomes.filter(({ status }) => status === 'fulfilled').length;
  };
  deepEqual([await takenAmong('a', 500), await takenAmong('a', 1)], [49, 0]);
  deepEqual([await takenAmong('b', 100), await takenAmong('c', 1)], [10, 1]);
  for (let at = 0; at < 12; at++) await sync('a', `500-${at}`, 'leave');
  equal(await takenAmong('a', 1), 1);
});

test('behind one address, neither a user nor strangers keep another user from the classic port', async (t) => {
  const fixture = await openClassic(t, { accessMode: 'enforce', connectionCountMax: 12 });
  for (const user of ['alice', 'bob']) await grant(fixture, [['topic', TOPIC, 'pub']], user);
  const body = JSON.stringify({ clientID: 'c' });
  const beat = (client: ClassicClient, user: string) =>
    client.ask(REQUEST_CODE.heartbeat, signedFields({ ...USER, user }, {}, body), body);
  const answers = [];
  for (let count = 0; count < 120; count++) {
    answers.push(await beat(await fixture.connect(), 'alice'));
    await fixture.clock.advanceSettling(1);
  }
  equal(answers.filter(({ code }) => code === CODE.success).length, 12);
  match(answers.at(-1)?.remark ?? '', /user "alice" are at their limit of 12 connections/);
  for (let count = 0; count < 120; count++) await (await fixture.connect()).ask(9_999);
  equal((await beat(await fixture.connect(), 'bob')).code, CODE.success);
});
