/** A follower authorizes only while it knows that its users and rules are current, and the leader checks its decisions. */

import { deepEqual, equal, match, throws } from 'node:assert/strict';
import { suite, test } from 'node:test';
import { LogIndex, NodeId } from '../../src/base/units.ts';
import { linkFront } from '../../src/broker/cluster/front-link.ts';
import { BrokerError, type BrokerRequest } from '../../src/broker/common/broker-api.ts';
import { FRESHNESS } from '../../src/broker/common/freshness.ts';
import { AccessGate } from '../../src/broker/front/access/access-gate.ts';
import { authorizedGateway } from '../../src/broker/front/access/authorized-gateway.ts';
import { purposeOf, purposeOfAdmin } from '../../src/broker/front/access/current-rules.ts';
import { purposeOfPage } from '../../src/broker/front/http/http-access.ts';
import { StateCopy } from '../../src/broker/front/state-copy.ts';
import type { PositionRequest } from '../../src/broker/group/messaging/follower/leader-contact.ts';
import { ADMIN_CALLS, type AdminRequest, isChange } from '../../src/protocol/admin/admin.ts';
import { BROKER_CALLS } from '../../src/protocol/requests/broker-requests.ts';
import { onTopic } from '../../src/protocol/security/access.ts';
import { KeyRing } from '../../src/protocol/security/key-ring.ts';
import { signatureOfSecret } from '../../src/protocol/security/signature.ts';
import { bootstrapMembership } from '../../src/raft/membership.ts';
import { pauseOperation } from '../../src/store/state/tables/admin/admin-table.ts';
import { ManualClock } from '../memory/manual-clock.ts';
import {
  CLUSTER_KEYS,
  type Fixture,
  GROUP,
  outgoing,
  receiveRequest,
  TOPIC,
} from './broker-fixture.ts';
import {
  LEADER,
  openFollowerScene,
  pullAt,
  sendNumbered,
  UNCONFIRMED_MS_MAX,
} from './follower-scene.ts';
import { Groups } from './groups-fixture.ts';
import { loneGateway } from './lone-gateway.ts';
import { MemoryReplica } from './memory-replica.ts';
import { aCluster } from './move-scene.ts';
import { finished } from './moved-scene.ts';
import { backUp } from './restore-scene.ts';

const STEP_MS = 50;
const STALE_MS = FRESHNESS.staleMsMax + FRESHNESS.confirmPeriodMs;
const TRY_AGAIN = /^timeout: This node is catching up or has no leader/;
const CHANGED = /^timeout: The rights of user "alice" have changed/;
const DESCRIBE = { kind: 'topicDescribe', topic: TOPIC } as const;
const STATUS = { kind: 'status' } as const;
const secretOf = (user: string) => `the secret of ${user}`;

async function openScene(
  mode: 'enforce' | 'off' = 'enforce',
  given?: Fixture,
  silenceMsMax?: number,
) {
  const scene = await openFollowerScene(new KeyRing([CLUSTER_KEYS]), given, silenceMsMax);
  const { clock, follower, gateway, leader, replica } = scene;
  const copy = new StateCopy();
  const batching = loneGateway(gateway, { broker: follower, clock, replica });
  const gate = new AccessGate({
    mode,
    state: copy,
    clock,
    keys: new KeyRing([CLUSTER_KEYS]),
    onEvent: () => {},
  });
  const linked = { ...linkFront(replica.state, batching, copy.take), local: copy };
  gate.follow(follower.freshness);
  const principalOf = (user: string) =>
    gate.principalOf(signatureOfSecret({ user, secret: secretOf(user) }), '10.0.0.1:1');
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= STEP_MS) await clock.advanceSettling(STEP_MS);
  };
  /** @returns the kind of the answer, or the error */
  const begin = (user: string, request: BrokerRequest): Promise<string> => {
    const { signal } = new AbortController();
    const context = { signal, deadlineAtMonotonicMs: clock.monotonicMs() + 30_000 };
    return authorizedGateway(gate, principalOf(user), linked)
      .call(request, context)
      .then(
        ({ kind }) => kind,
        (error: unknown) => {
          if (!(error instanceof BrokerError)) throw error;
          return `${error.code}: ${error.message}`;
        },
      );
  };
  const settled = async <T>(work: Promise<T>): Promise<T> => {
    let isOver = false;
    void work.finally(() => {
      isOver = true;
    });
    while (!isOver) await pass(STEP_MS);
    return work;
  };
  const allow = (user: string, resource: 'topic' | 'group', pattern: string) => {
    const rule = { resource, pattern, actions: ['sub'], isDenied: false, sources: [] } as const;
    return leader.serve({ kind: 'accessPut', user, rules: [rule], isReplaced: false }, 'user');
  };
  const add = async (user: string, isSuper = false): Promise<void> => {
    const secret = secretOf(user);
    await leader.serve({ kind: 'userChange', user, mayCreate: true, secret, isSuper }, 'user');
    await allow(user, 'topic', TOPIC);
    await allow(user, 'group', GROUP);
  };
  const remove = (user: string) => leader.serve({ kind: 'userDelete', user }, 'userDeleted');
  const ask = (user: string, request: BrokerRequest) => settled(begin(user, request));
  await add('alice');
  scene.catchUp();
  await pass(FRESHNESS.confirmPeriodMs);
  return { ...scene, gate, principalOf, pass, begin, settled, allow, add, remove, ask };
}

suite('a follower that lags', () => {
  test('trusts a newer copy of the catalogue only when it has the rules that came with it', async (t) => {
    const scene = await openScene('enforce', undefined, STALE_MS);
    const { catchUp, clock, follower, leader, pass, remove } = scene;
    const { freshness } = leader.broker;
    const answerTo = freshness.answerTo.bind(freshness);
    const silence = t.mock.method(freshness, 'answerTo', (request: PositionRequest) => ({
      ...answerTo(request),
      catalogueAgeMs: 2 ** 40,
    }));
    const isTrusted = () => follower.freshness.catalogueUntilMs > clock.monotonicMs();
    await pass(STALE_MS);
    equal(isTrusted(), false);
    await remove('alice');
    silence.mock.restore();
    await pass(2 * FRESHNESS.confirmPeriodMs);
    equal(isTrusted(), false);
    catchUp();
    await pass(FRESHNESS.confirmPeriodMs);
    equal(isTrusted(), true);
  });

  test('decides for as long as only messages are missing, and is not caught up', async () => {
    const { ask, follower, leader, pass } = await openScene();
    equal(follower.freshness.contact.isCaughtUp, true);
    await sendNumbered(leader, 3);
    await pass(FRESHNESS.caughtUpForMs + STALE_MS);
    equal(await ask('alice', DESCRIBE), 'topic');
    deepEqual([follower.freshness.isStale, follower.freshness.contact.isCaughtUp], [false, false]);
  });

  test('stops deciding within the bound of a change', async () => {
    const { add, ask, catchUp, follower, pass } = await openScene();
    await add('bob');
    await pass(FRESHNESS.staleMsMax);
    for (const request of [DESCRIBE, STATUS, pullAt(0)])
      match(await ask('alice', request), TRY_AGAIN);
    equal(follower.freshness.isStale, true);
    catchUp();
    equal(await ask('alice', DESCRIBE), 'topic');
    await pass(FRESHNESS.confirmPeriodMs);
    equal(follower.freshness.isStale, false);
  });

  test('is left out of the routes of all nodes', async () => {
    const { add, catchUp, gateway, leader, pass } = await openScene();
    const shown = () => [
      leader.broker.freshness.staleNodeIds,
      gateway.local.liveNodes()[0]?.isLeaving,
    ];
    deepEqual(shown(), [[], false]);
    await add('bob');
    await pass(STALE_MS);
    deepEqual(shown(), [['n3'], true]);
    catchUp();
    await pass(FRESHNESS.confirmPeriodMs);
    deepEqual(shown(), [[], false]);
  });

  test('never says that a new user does not exist, and does say so of a stranger', async () => {
    const { add, ask, begin, catchUp, pass, settled } = await openScene();
    await add('bob');
    match(await ask('bob', DESCRIBE), TRY_AGAIN);
    const held = begin('bob', DESCRIBE);
    await pass(STEP_MS);
    catchUp();
    equal(await settled(held), 'topic');
    match(await ask('stranger', DESCRIBE), /^unauthenticated: There is no user/);
  });

  test('believes no stage of the history that it replays', async () => {
    const { add, ask, catchUp, leader, pass, remove, replica } = await openScene();
    await add('spare', true);
    catchUp();
    await add('boss', true);
    const stage = leader.replica.applied.length;
    await remove('boss');
    // The users of both nodes are the same meanwhile.
    await pass(STALE_MS);
    equal(await ask('alice', DESCRIBE), 'topic');
    for (const entry of leader.replica.applied.slice(replica.applied.length, stage))
      replica.follow(entry);
    match(await ask('boss', STATUS), TRY_AGAIN);
  });

  test('decides nothing once a rebuild has given it an older state', async () => {
    const { follower, gate, leader, state } = await openScene();
    const refusal = () => gate.staleness?.code;
    equal(refusal(), undefined);
    const older = await MemoryReplica.open();
    for (const entry of leader.replica.applied.slice(0, -1)) older.follow(entry);
    state.switchTo(older.state);
    equal(refusal(), 'timeout');
    equal(follower.freshness.contact.isCaughtUp, false);
  });

  test('lets a deleted super user change nothing, even within the bound', async () => {
    const { add, ask, catchUp, remove } = await openScene();
    for (const user of ['spare', 'boss']) await add(user, true);
    catchUp();
    await remove('boss');
    match(await ask('boss', { kind: 'userChange', user: 'back', mayCreate: true }), TRY_AGAIN);
  });

  test('lets a deleted super user resume nothing', async () => {
    const { add, principalOf, catchUp, gate, remove, settled } = await openScene();
    for (const user of ['spare', 'boss']) await add(user, true);
    catchUp();
    await remove('boss');
    const resume = { kind: 'resume', keepsMessages: false } as const;
    const authorizing = async () =>
      gate.authorize(principalOf('boss'), 'operator', resume, purposeOfAdmin(resume));
    match(await settled(authorizing().then(String, String)), /catching up/);
  });

  test('denies no new user when too many requests wait for a confirmation', async () => {
    const { add, begin, settled } = await openScene();
    await add('bob');
    const asked = Array.from({ length: FRESHNESS.heldRequestsMax + 1 }, () =>
      begin('bob', DESCRIBE),
    );
    for (const answer of await settled(Promise.all(asked))) match(answer, TRY_AGAIN);
  });

  test('does not serve anonymous callers once it may have missed a requirement', async () => {
    const { add, gate, pass } = await openScene('off');
    const send = () =>
      gate.require(gate.principalOf(null, '10.0.0.1:1'), [onTopic(TOPIC, 'pub')], STATUS);
    send();
    equal(gate.isOn, false);
    await add('bob');
    await pass(STALE_MS);
    equal(gate.isOn, true);
    throws(send, { code: 'timeout' });
    // Replication passes the same gate.
    gate.requireNode(gate.principalOf(null, '10.0.0.1:1'), { kind: 'replicate' });
  });
});

suite('the leader', () => {
  test('refuses what was authorized by a right that has gone, and nothing else', async () => {
    const { allow, ask, leader } = await openScene();
    const change = { kind: 'userChange', user: 'alice', mayCreate: false } as const;
    await allow('alice', 'topic', 'other');
    await leader.serve({ ...change, secret: 'a newer secret', keepOldMs: 60_000 }, 'user');
    equal(await ask('alice', DESCRIBE), 'topic');
    const rule = { resource: 'topic', pattern: TOPIC, actions: [] } as const;
    await leader.serve({ kind: 'accessTake', user: 'alice', ...rule }, 'user');
    match(await ask('alice', DESCRIBE), CHANGED);
  });

  test('stores the sends of other users that share a call with a removed one', async () => {
    const { add, begin, catchUp, leader, remove, settled } = await openScene();
    for (const user of ['bob', 'carol']) await add(user, true);
    catchUp();
    await remove('bob');
    const sends = ['carol', 'bob', 'carol'].map((user, at) =>
      begin(user, { kind: 'send', clientId: user, messages: [outgoing({ messageId: `m${at}` })] }),
    );
    const [first, second = '', third] = await settled(Promise.all(sends));
    deepEqual([first, third], ['sent', 'sent']);
    match(second, /^timeout: The rights of user "bob" have changed/);
    equal(leader.replica.state.queueRange(TOPIC, 0).next, 2);
  });

  for (const how of [{ isEnabled: false }, { secret: 'a newer secret' }]) {
    test(`ends a long poll at a change of ${Object.keys(how)} that the follower lacks`, async () => {
      const { begin, leader, pass } = await openScene();
      const poll = begin('alice', receiveRequest({ waitMs: 20_000 }));
      await pass(STEP_MS);
      equal(leader.broker.pollCount, 1);
      await leader.serve({ kind: 'userChange', user: 'alice', mayCreate: false, ...how }, 'user');
      match(await poll, CHANGED);
      equal(leader.broker.pollCount, 0);
    });
  }
});

suite('without a leader', () => {
  async function openMember(mode?: 'off') {
    const scene = await openScene(mode);
    const { replica, status } = scene;
    const membership = bootstrapMembership([{ nodeId: NodeId('n3'), raftAddress: 'follower' }]);
    Object.assign(status, { membership: { ...replica.status().membership, membership } });
    return scene;
  }

  test('a member that was replaying the log believes no stage of it, even for a fail-over', async () => {
    const { add, ask, principalOf, catchUp, gate, leader, loseLeader, pass, remove, replica } =
      await openMember();
    for (const user of ['spare', 'boss']) await add(user, true);
    const stage = leader.replica.applied.length;
    await remove('boss');
    await pass(STALE_MS);
    for (const entry of leader.replica.applied.slice(replica.applied.length, stage))
      replica.follow(entry);
    await loseLeader();
    await pass(STALE_MS);
    for (const request of [STATUS, { kind: 'failOverSurvey' } as const])
      match(await ask('boss', request), TRY_AGAIN);
    const holder = gate.principalOf(signatureOfSecret(CLUSTER_KEYS.operator), '10.0.0.1:1');
    gate.require(holder, 'operator', STATUS, 'diagnosis');
    replica.setLeader(LEADER);
    catchUp();
    await pass(FRESHNESS.confirmPeriodMs);
    await loseLeader();
    await pass(STALE_MS);
    gate.require(principalOf('alice'), 'anyUser', STATUS, 'diagnosis');
  });

  test('a node certificate lapses on the client ports like a user, and not among peers', async () => {
    const { gate, loseLeader, pass } = await openMember();
    const holder = gate.principalOf(null, '10.0.0.1:1', { role: 'node', name: 'n9' });
    const ask = (purpose: 'read' | 'route') => () =>
      gate.require(holder, [onTopic(TOPIC, 'sub')], STATUS, purpose);
    ask('read')();
    await loseLeader();
    await pass(STALE_MS);
    throws(ask('read'), { code: 'timeout' });
    ask('route')();
    await pass(UNCONFIRMED_MS_MAX);
    throws(ask('route'), { code: 'timeout' });
    const peer = { kind: 'node', isPeer: true } as const;
    gate.require(peer, 'operator', STATUS);
    gate.requireNode(peer, { kind: 'replicate' });
  });

  test('a member goes by a change that it got just before its leader was lost', async () => {
    const { add, ask, catchUp, loseLeader, pass } = await openMember();
    await add('bob');
    catchUp();
    await loseLeader();
    await pass(STALE_MS);
    equal(await ask('bob', STATUS), 'status');
  });

  test('a standby that still names its lost leader lets an operator fail over', async () => {
    const { principalOf, gate, pass, replica, status } = await openMember();
    replica.addresses.delete(LEADER);
    await pass(STALE_MS);
    const diagnose = () => gate.require(principalOf('alice'), 'anyUser', STATUS, 'diagnosis');
    throws(diagnose, { code: 'timeout' });
    Object.assign(status, { isLeaderSilent: true });
    diagnose();
  });

  test('a new leader believes no stage of the log that it has yet to apply', async () => {
    const { ask, loseLeader, pass, replica, status } = await openMember();
    await loseLeader();
    await pass(STALE_MS);
    Object.assign(status, { leader: NodeId('n3'), commitIndex: replica.state.appliedIndex + 1 });
    match(await ask('alice', STATUS), TRY_AGAIN);
  });

  test('under enforce, a member that is cut off shows no message after the usual bound', async () => {
    const { ask, catchUp, leader, loseLeader, pass } = await openMember();
    await sendNumbered(leader, 1);
    catchUp();
    await loseLeader();
    await pass(STALE_MS);
    match(await ask('alice', pullAt(0)), TRY_AGAIN);
  });

  test('without enforce, reads last as long as the setting says', async () => {
    const { ask, loseLeader, pass } = await openMember('off');
    const read = { ...DESCRIBE, allowsFollower: true };
    await loseLeader();
    await pass(STALE_MS);
    equal(await ask('alice', read), 'topic');
    await pass(UNCONFIRMED_MS_MAX);
    match(await ask('alice', read), TRY_AGAIN);
  });

  test('routes last as documented, diagnosis for ever, and nothing else', async () => {
    const { ask, catchUp, gate, leader, loseLeader, pass, principalOf, replica } =
      await openMember();
    await sendNumbered(leader, 1);
    catchUp();
    await loseLeader();
    await pass(STALE_MS);
    const purpose = purposeOf({ kind: 'topicRoute' } as BrokerRequest);
    const route = () => gate.require(principalOf('alice'), 'anyUser', STATUS, purpose);
    route();
    match(await ask('alice', DESCRIBE), TRY_AGAIN);
    await pass(UNCONFIRMED_MS_MAX);
    throws(route, { code: 'timeout' });
    equal(await ask('alice', STATUS), 'status');
    match(await ask('stranger', STATUS), /^timeout: .* According to its copy: There is no user/);
    replica.setLeader(LEADER);
    equal(await ask('alice', DESCRIBE), 'topic');
  });
});

test('only diagnosis and the steps of a failover are decided without a time bound', () => {
  const unbounded = BROKER_CALLS.requests.filter(
    ({ kind }) => purposeOf({ kind } as BrokerRequest) === 'diagnosis',
  );
  const kindsAt = (isAskedNode: boolean) =>
    unbounded
      .filter(({ answeredBy }) => (answeredBy === 'askedNode') === isAskedNode)
      .map(({ kind }) => kind)
      .sort()
      .join(' ');
  equal(
    kindsAt(true),
    'accessReport auditSearch catalogueState clientList diagnostics failOverFence failOverForce failOverSurvey groupLags keyReport lagHistory nodeConsumers status trafficHistory transactionProducers',
  );
  // The leader checks the principal of these.
  equal(kindsAt(false), 'catalogueRejoin catalogueStanding failOverFinish membersReport');
  const changes = ADMIN_CALLS.requests
    .map(({ kind }) => ({ kind }) as AdminRequest)
    .filter(isChange);
  deepEqual(
    changes.filter((change) => purposeOfAdmin(change) === 'diagnosis'),
    [{ kind: 'lift' }],
  );
  const pages = ['/metrics', '/api/overview', '/api/topics', '/api/rows'];
  deepEqual(
    pages.map((path) => purposeOfPage('GET', path)),
    ['diagnosis', 'diagnosis', 'read', 'any'],
  );
});

test('a watch ends with the right that it needs, and with no other', async () => {
  const { allow, principalOf, catchUp, gate, remove } = await openScene();
  const refusals: string[] = [];
  gate.watch(principalOf('alice'), [onTopic(TOPIC, 'sub')], ({ code }) => refusals.push(code));
  await allow('alice', 'topic', 'other');
  catchUp();
  deepEqual(refusals, []);
  await remove('alice');
  catchUp();
  deepEqual(refusals, ['unauthenticated']);
});

suite('a broker group that follows the catalogue', () => {
  test('notices its silence, which the group that has it does not', async (t) => {
    const { groups, run } = await aCluster(t);
    const silent = () => groups.all.map(({ broker }) => broker.freshness.isCatalogueSilent);
    deepEqual(silent(), [false, false, false]);
    groups.named('broker-a').isSilent = true;
    await run(STALE_MS);
    deepEqual(silent(), [false, true, true]);
    groups.named('broker-a').isSilent = false;
    await run(STALE_MS);
    deepEqual(silent(), [false, false, false]);
  });

  test('does not deny a secret that only the catalogue has yet, and does deny a wrong one', async (t) => {
    const { groups, run } = await aCluster(t);
    const [a, b] = [groups.named('broker-a'), groups.named('broker-b')];
    const { ask, begin, catchUp, follower, pass, settled } = await openScene('enforce', b);
    t.after(() => follower.close());
    const change = { kind: 'userChange', user: 'bob', mayCreate: true, isSuper: true } as const;
    await finished(groups, a.call({ ...change, secret: 'the former secret of bob' }));
    await run();
    catchUp();
    a.isSilent = true;
    await run();
    await a.serve({ ...change, secret: secretOf('bob'), keepOldMs: 60_000 }, 'user');
    match(await ask('bob', DESCRIBE), /^timeout: /);
    a.isSilent = false;
    const held = begin('bob', DESCRIBE);
    await pass(STEP_MS);
    catchUp();
    equal(await settled(held), 'topic');
    match(await ask('stranger', DESCRIBE), /^unauthenticated: There is no user/);
  });

  test('waits for it after a restart, and not after a restore as another cluster', async (t) => {
    const log = backUp((await aCluster(t)).groups.named('broker-b'));
    const apart = new Groups();
    const { broker, commit } = await apart.add(t, 'broker-b', { log, joinsCatalogue: true });
    await apart.clock.advanceSettling(FRESHNESS.confirmPeriodMs);
    equal(broker.freshness.isCatalogueSilent, true);
    const words = { actor: 'restore', action: 'restore', phase: 'done', planHash: '', details: '' };
    const line = { ...words, atMs: 0, configIndex: LogIndex(0) };
    await commit({ kind: 'admin', line, deed: pauseOperation('deletion', true) });
    await apart.clock.advanceSettling(FRESHNESS.confirmPeriodMs);
    equal(broker.freshness.isCatalogueSilent, false);
    equal(
      await finished(apart, broker.freshness.confirm('cluster')),
      true,
      'a wrong secret is denied',
    );
  });
});

test('a broker group that has no users yet says so, and does not call the user disabled', () => {
  const options = {
    state: new StateCopy(),
    clock: new ManualClock(),
    keys: new KeyRing([CLUSTER_KEYS]),
  };
  const gate = new AccessGate({ ...options, mode: 'enforce', onEvent: () => {} });
  const admin = gate.principalOf(null, '10.0.0.1:1', { role: 'user', name: 'admin' });
  throws(() => gate.require(admin, 'operator', STATUS, 'diagnosis'), /has no users yet/);
});
