/** Broker groups find one catalogue and copy it. */

import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { BrokerRequest } from '../../src/broker/common/broker-api.ts';
import { ask } from '../../src/broker/common/broker-api.ts';
import { itemOf } from '../../src/broker/group/topology/catalogue/items.ts';
import { catalogueHeadOf } from '../../src/store/state/features/catalogue/tables.ts';
import { brokerGroups } from '../../src/store/state/features/placement/broker-groups.ts';
import { placementOf } from '../../src/store/state/features/placement/placements.ts';
import { CATALOGUE_JOURNAL_MAX } from '../../src/store/state/limits.ts';
import { TOPIC } from './broker-fixture.ts';
import { type BrokerGroup, Groups, openGroups } from './groups-fixture.ts';

const JOINING = { joinsCatalogue: true };
const SETTLE_MS = 6_000;
const CREATE = { kind: 'topicChange', topic: TOPIC, mayCreate: true, messageTypes: [] } as const;
const SET = { ...CREATE, mayCreate: false } as const;
const DELETE = { kind: 'topicDelete', topic: TOPIC } as const;
const UNFINISHED = /deletion of topic "payments" is unfinished: broker group broker-c/;
const SHOP = { kind: 'userChange', user: 'shop', mayCreate: true, secret: 'secret-0001' } as const;

async function aCluster(t: TestContext) {
  const scene = await openGroups(t, JOINING);
  const settle = () => scene.clock.advanceSettling(SETTLE_MS);
  await settle();
  return { ...scene, settle };
}

/** Cuts the group off from the catalogue, also for a read that is under way. @returns what mends it */
async function cutOff(groups: Groups, { groupId }: BrokerGroup) {
  const lost = () => groups.named('nowhere');
  groups.intercept = async ({ from }, pass) => (from === groupId ? (lost() as never) : pass());
  await groups.clock.advanceSettling(SETTLE_MS);
  return () => {
    groups.intercept = (_, pass) => pass();
    return groups.clock.advanceSettling(SETTLE_MS);
  };
}

const headOf = ({ replica }: BrokerGroup) => catalogueHeadOf(replica.state.tables);
const itemIn = ({ replica }: BrokerGroup, key: string) => itemOf(replica.state, key);
const closedIn = ({ replica }: BrokerGroup) => placementOf(replica.state.tables, TOPIC)?.closed;
const countIn = ({ replica }: BrokerGroup) =>
  [0, 1, 2, 3].reduce((sum, id) => sum + replica.state.queueRange(TOPIC, id).next, 0);

async function differencesOf(group: BrokerGroup) {
  const { differences } = await group.call({ kind: 'catalogueStanding', withDifferences: true });
  return Object.fromEntries(differences.map(({ key, sentence }) => [key, sentence]));
}

test('groups that start together found one catalogue, and then write nothing', async (t) => {
  const { groups, c, settle } = await aCluster(t);
  deepEqual(
    groups.all.map((group) => `${headOf(group)?.phase} ${headOf(group)?.home}`),
    ['home broker-a', 'following broker-a', 'following broker-a'],
  );
  deepEqual(
    [...c.replica.state.rows(brokerGroups).rows()].map((row) => row.number).sort(),
    [1, 2, 3],
  );
  const indexes = () => groups.all.map(({ replica }) => replica.state.appliedIndex);
  const before = indexes();
  await settle();
  deepEqual(indexes(), before);
});

test('a lone group founds none, and no group does while another is silent', async (t) => {
  const groups = new Groups();
  const a = await groups.add(t, 'broker-a', JOINING);
  await groups.clock.advanceSettling(SETTLE_MS);
  a.isSilent = true;
  for (const name of ['broker-b', 'broker-c']) await groups.add(t, name, JOINING);
  await groups.clock.advanceSettling(SETTLE_MS);
  deepEqual(groups.all.map(headOf), [null, null, null]);
});

test('a change reaches every group, wherever it is asked', async (t) => {
  const { a, b, c, settle } = await aCluster(t);
  const settings = { queueCount: 3, minRetentionMs: 5_000, maxRetentionMs: 9_000, permission: 4 };
  ok((await b.call({ ...CREATE, ...settings, messageTypes: [1] })).created);
  await c.call({ kind: 'groupChange', group: 'billing', mayCreate: true, maxAttempts: 3 });
  await b.call(SHOP);
  await c.call({ ...SHOP, secret: 'secret-0002', keepOldMs: 60_000 });
  const rule = { resource: 'topic', pattern: 'pay*', isDenied: false, sources: [] } as const;
  const rules = [{ ...rule, actions: ['pub'] }] as const;
  await b.call({ kind: 'accessPut', user: 'shop', rules, isReplaced: false });
  const quota = { scope: 'user', name: 'shop', measure: 'connections', limit: 5 } as const;
  await c.call({ kind: 'quotaPut', quotas: [quota], isDryRun: false });
  await settle();
  const keys = [`topic ${TOPIC}`, 'group billing', 'user shop', 'quota user shop connections'];
  for (const key of keys) {
    ok(itemIn(a, key).id > 0, key);
    for (const group of [b, c]) deepEqual(itemIn(group, key), itemIn(a, key));
  }
  equal(itemIn(b, 'user shop').user?.secrets.length, 2);
  await b.call(DELETE);
  await b.call({ kind: 'groupDelete', group: 'billing', withOffsets: true, withTopics: true });
  await b.call({ kind: 'userDelete', user: 'shop' });
  await b.call({ kind: 'quotaPut', quotas: [{ ...quota, limit: 0 }], isDryRun: false });
  await settle();
  for (const key of keys) {
    for (const group of [a, b, c]) deepEqual(itemIn(group, key), { key, id: 0, createdAtMs: 0 });
  }
});

test("without the catalogue's group only administration stops", async (t) => {
  const { a, b } = await aCluster(t);
  a.isSilent = true;
  await rejects(b.call(SHOP), /broker-a does not answer/);
  await b.send({});
  equal((await b.receive()).length, 1);
});

test('a new group gets existing topics closed until they are created again', async (t) => {
  const { groups, a, settle } = await aCluster(t);
  await a.call(CREATE);
  for (let i = 0; i < 300; i++) await a.call({ ...CREATE, topic: `t${i}` });
  await a.call(SHOP);
  const first = await groups.add(t, 'broker-0', JOINING);
  await settle();
  equal(headOf(first)?.home, 'broker-a');
  equal(first.replica.state.topicCount(), 301);
  deepEqual(itemIn(first, 'user shop'), itemIn(a, 'user shop'));
  deepEqual(closedIn(first), ['broker-0']);
  await first.call(CREATE);
  deepEqual(closedIn(first), []);
});

test('a new group serves nothing before it has the catalogue', async (t) => {
  const { groups, a, settle } = await aCluster(t);
  a.isSilent = true;
  const d = await groups.add(t, 'broker-d', JOINING);
  await settle();
  const refused = rejects(d.send({}), /is new, and serves once it has the catalogue/);
  await settle();
  await refused;
  a.isSilent = false;
  await settle();
  equal((await d.send({})).length, 1);
});

test('a new group creates nothing while a group is silent', async (t) => {
  const groups = new Groups();
  const a = await groups.add(t, 'broker-a', JOINING);
  await a.call(CREATE);
  a.isSilent = true;
  const b = await groups.add(t, 'broker-b', JOINING);
  const c = await groups.add(t, 'broker-c', JOINING);
  for (const group of [b, c]) {
    await rejects(group.call(CREATE), /broker-a does not answer/);
    await rejects(group.send({}), /broker-a does not answer/);
    equal(group.replica.state.topicCount(), 0);
  }
  a.isSilent = false;
  await groups.clock.advanceSettling(SETTLE_MS);
  await c.call(CREATE);
  equal((await c.send({})).length, 1);
});

test('a second group that is asked for a topic at once still gets the users of the first', async (t) => {
  const groups = new Groups();
  const a = await groups.add(t, 'broker-a', JOINING);
  await a.call(SHOP);
  const b = await groups.add(t, 'broker-b', JOINING);
  await Promise.all([b.call(CREATE), groups.clock.advanceSettling(SETTLE_MS)]);
  deepEqual(itemIn(b, 'user shop'), itemIn(a, 'user shop'));
  deepEqual(await differencesOf(b), {});
});

test('a topic that is deleted and created again while a group is cut off begins empty there', async (t) => {
  const { groups, a, b } = await aCluster(t);
  await b.call(CREATE);
  await b.send({});
  const mend = await cutOff(groups, b);
  // A catalogue of 0.3.0 waits for no group.
  await a.commit(DELETE);
  await a.send({});
  await a.commit({ kind: 'catalogueEnter', topic: TOPIC, extendedUpTo: 3 });
  equal(countIn(b), 1);
  await mend();
  equal(countIn(b), 0);
  deepEqual(itemIn(b, `topic ${TOPIC}`), itemIn(a, `topic ${TOPIC}`));
});

test('a deletion fails, and its name is not free, until a group that nobody asked has copied it', async (t) => {
  const { groups, a, b, c } = await aCluster(t);
  await b.call(CREATE);
  const mend = await cutOff(groups, c);
  await rejects(b.call(DELETE), UNFINISHED);
  // This message is acknowledged now and deleted later.
  await c.send({});
  for (const group of [a, b]) {
    await rejects(group.call(DELETE), UNFINISHED);
    await rejects(group.call(CREATE), UNFINISHED);
    await rejects(group.call({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }), UNFINISHED);
  }
  ok((await b.call({ ...CREATE, topic: 'another' })).created);
  await mend();
  ok((await b.call(CREATE)).created);
  await cutOff(groups, b);
  ok(!(await c.call(CREATE)).created, 'a confirmed deletion holds nothing up');
  equal(countIn(c), 0);
});

for (const [how, holdsRead] of [
  ['its time is over', true],
  ['it has cancelled', false],
] as const) {
  test(`a deletion that was passed to the catalogue does not outlive its caller when ${how}`, async (t) => {
    const { groups, a, b } = await aCluster(t);
    const { clock } = groups;
    await b.call(CREATE);
    const after = (ms: number) => new Promise<void>((resolve) => clock.setTimer(ms, resolve));
    // The group waits for its copy, and then a node of the catalogue that is behind holds the request.
    groups.intercept = async ({ request }, pass) => {
      if (request.kind === 'catalogueRead' && holdsRead) await after(2_000);
      if (request.kind === 'topicDelete') await after(2_000);
      return pass();
    };
    const caller = new AbortController();
    const deadlineAtMonotonicMs = clock.monotonicMs() + 3_000;
    const failed = rejects(
      ask(b.gateway, DELETE, { deadlineAtMonotonicMs, signal: caller.signal }),
    );
    if (!holdsRead) clock.setTimer(1_000, () => caller.abort());
    await clock.advanceSettling(SETTLE_MS);
    await failed;
    ok(itemIn(a, `topic ${TOPIC}`).id > 0);
  });
}

test('a new leader of the catalogue knows of an unfinished deletion from the journal', async (t) => {
  const { groups, a, b } = await aCluster(t);
  await a.call(CREATE);
  await cutOff(groups, b);
  await a.commit(DELETE);
  await rejects(a.call(CREATE), /is unfinished: broker group broker-b/);
});

test('the deletion of a topic that is not in the catalogue needs no other group', async (t) => {
  const { groups, a, b } = await aCluster(t);
  await a.send({});
  await cutOff(groups, b);
  ok((await a.call(DELETE)).existed);
});

test('a group that is too far behind takes a whole copy, which deletes a topic only with proof', async (t) => {
  const { groups, a, b } = await aCluster(t);
  await b.call(CREATE);
  await b.call({ ...CREATE, topic: 'recent' });
  await b.call(SHOP);
  await b.send({});
  const mend = await cutOff(groups, b);
  await rejects(a.call(DELETE), /is unfinished/);
  await a.call({ kind: 'userDelete', user: 'shop' });
  const quota = { kind: 'quotaPut', scope: 'user', name: '*', measure: 'connections' } as const;
  for (let at = 0; at <= CATALOGUE_JOURNAL_MAX; at += 1_024) {
    await a.commit(...Array.from({ length: 1_024 }, (_, i) => ({ ...quota, limit: at + i + 1 })));
  }
  await rejects(a.call({ ...DELETE, topic: 'recent' }), /is unfinished/);
  await mend();
  equal(b.replica.state.topic('recent'), null);
  equal(headOf(b)?.version, headOf(a)?.version);
  equal(b.replica.state.access.user('shop'), null);
  equal(countIn(b), 1);
  deepEqual(await differencesOf(b), { [`topic ${TOPIC}`]: 'not in the catalogue' });
});

test('a catalogue with another history is noticed, and deletes nothing', async (t) => {
  const { a, b, settle } = await aCluster(t);
  const before = headOf(a);
  ok(before !== null);
  await b.call(CREATE);
  await b.send({});
  // As after a restore: the topic is unknown, and other changes reuse the versions.
  await a.commit(DELETE, { kind: 'catalogueAdvance', ...before, rows: [] });
  for (const user of ['u1', 'u2', 'u3']) await a.call({ ...SHOP, user });
  await settle();
  await rejects(b.call(SHOP), /restored or replaced.*catalogue rejoin broker-b/);
  equal(b.replica.state.access.user('u1'), null);
  await b.call({ kind: 'catalogueRejoin' });
  equal((await differencesOf(b))[`topic ${TOPIC}`], 'not in the catalogue');
  equal(countIn(b), 1);
});

test('groups that have served keep what differs until it is settled', async (t) => {
  const groups = new Groups();
  const servedAlone = async (name: string, ...changes: readonly BrokerRequest[]) => {
    const alone = await new Groups().add(t, name);
    for (const change of changes) await alone.call(change);
    return groups.add(t, name, { ...JOINING, log: alone.replica.applied });
  };
  const both = { ...SHOP, user: 'both' };
  const a = await servedAlone('broker-a', { ...CREATE, maxRetentionMs: 1_000 }, SHOP, both, {
    ...SHOP,
    user: 'only-a',
  });
  const b = await servedAlone(
    'broker-b',
    { ...CREATE, minRetentionMs: 9_000 },
    { ...SHOP, secret: 'secret-0002' },
    both,
    { ...SHOP, user: 'only-b' },
  );
  await groups.clock.advanceSettling(SETTLE_MS);
  const key = `topic ${TOPIC}`;
  deepEqual(await differencesOf(b), {
    [key]: 'min retention ms 9000 (catalogue: 0), max retention ms 0 (catalogue: 1000)',
    'user shop': 'another secret',
    'user only-a': 'only in the catalogue',
    'user only-b': 'not in the catalogue',
  });
  await b.call({ ...SET, permission: 4 });
  const { permission, minRetentionMs } = itemIn(b, key).topic ?? {};
  deepEqual([permission, minRetentionMs, itemIn(a, key).topic?.permission], [4, 9_000, 4]);
  for (const taken of [key, 'user only-b']) {
    await b.call({ kind: 'catalogueTake', key: taken, from: 'broker-b', mayReplace: true });
  }
  for (const each of ['user shop', 'user only-a']) {
    await b.call({ kind: 'catalogueSettle', key: each });
  }
  deepEqual(await differencesOf(b), {});
  equal(itemIn(a, key).topic?.minRetentionMs, 9_000);
  ok(a.replica.state.access.user('only-b') !== null);
});

test('settling leaves each broker group an enabled super user', async (t) => {
  const groups = new Groups();
  const servedAlone = async (name: string, ...changes: readonly BrokerRequest[]) => {
    const alone = await new Groups().add(t, name);
    for (const change of changes) await alone.call(change);
    return groups.add(t, name, { ...JOINING, log: alone.replica.applied });
  };
  const boss = (user: string) => ({ ...SHOP, user, isSuper: true });
  const a = await servedAlone('broker-a', CREATE, boss('ann'), { ...SHOP, user: 'bob' });
  const b = await servedAlone('broker-b', CREATE, boss('bob'));
  await groups.clock.advanceSettling(SETTLE_MS);
  const take = (key: string) =>
    b.call({ kind: 'catalogueTake', key, from: 'broker-b', mayReplace: true });
  const settle = (key: string) => b.call({ kind: 'catalogueSettle', key });
  await rejects(take('user ann'), /last enabled super user/);
  await settle('user bob');
  match((await differencesOf(b))['user bob'] ?? '', /last enabled super user/);
  deepEqual(
    [a.replica.state.access.user('ann')?.isSuper, b.replica.state.access.user('bob')?.isSuper],
    [true, true],
  );
  await settle('user ann');
  await settle('user bob');
  deepEqual(await differencesOf(b), {});
});

test('an automatic topic stays in its group until it is changed', async (t) => {
  const { a, b, c, settle } = await aCluster(t);
  await b.send({});
  await settle();
  equal(a.replica.state.topic(TOPIC), null);
  await b.call({ ...SET, minRetentionMs: 5_000 });
  await settle();
  equal(c.replica.state.topic(TOPIC)?.minRetentionMs, 5_000);
  deepEqual([closedIn(c), countIn(b)], [['broker-a', 'broker-c'], 1]);
});

test('a fixed topic begins in every group, but hides no messages of an automatic one', async (t) => {
  const { groups, a, b, c, settle } = await aCluster(t);
  await c.send({});
  const spans = [{ queueId: 0, epoch: 0, brokerGroup: 'broker-b', first: 0 }];
  await a.commit(
    { kind: 'topicPut', topic: TOPIC, queueCount: 1, permission: 6, messageTypes: [], atMs: 1 },
    { kind: 'placementPut', ...groups.placementOf(TOPIC), fixedCount: 1, spans, here: 'broker-a' },
  );
  await settle();
  ok(b.replica.state.layout(TOPIC)?.queues[0]?.open);
  equal(placementOf(c.replica.state.tables, TOPIC), null);
  match((await differencesOf(c))[`topic ${TOPIC}`] ?? '', /has messages here/);
  const differing = { code: 'forbidden', message: /broker-c has a differing topic/ };
  await rejects(c.call({ ...CREATE, queueCount: 1, isFixed: true }), differing);
});

test('a group that keeps its own settings for a topic still gets all its fixed queues', async (t) => {
  const { a, c, settle } = await aCluster(t);
  await c.commit({
    kind: 'topicPut',
    topic: TOPIC,
    queueCount: 1,
    permission: 4,
    messageTypes: [],
    atMs: 1,
  });
  await a.call({ ...CREATE, queueCount: 3, isFixed: true });
  await settle();
  equal(c.replica.state.topic(TOPIC)?.queueCount, 3);
  deepEqual(await differencesOf(c), { [`topic ${TOPIC}`]: 'permission 4 (catalogue: 6)' });
});

test('a new group has the requirement before it serves; an older one takes it as a change', async (t) => {
  const { groups, a, b, settle } = await aCluster(t);
  const said = { actor: 'me', action: 'require', phase: 'done', planHash: '', details: '' };
  const line = { ...said, atMs: 1, configIndex: a.replica.state.appliedIndex };
  const modes = { accessMode: 'enforce', tlsMode: 'permissive', tlsClientAuth: 'off' } as const;
  const change = { kind: 'admin', line, deed: { kind: 'require', ...modes, version: 1 } } as const;
  await a.commit(change);
  const d = await groups.add(t, 'broker-d', JOINING);
  await settle();
  equal(d.replica.state.admin.required?.accessMode, 'enforce');
  match((await differencesOf(b))['requirement cluster'] ?? '', /waits until every member/);
  await b.commit(change);
  deepEqual(await differencesOf(b), {});
});

test('two catalogues that meet take no changes, until one gives way', async (t) => {
  const groups = new Groups();
  const settle = () => groups.clock.advanceSettling(SETTLE_MS);
  const found = async (home: string, other: string, topic: string) => {
    for (const name of [home, other]) await groups.add(t, name, JOINING);
    await settle();
    await groups.named(home).call({ ...CREATE, topic, queueCount: 2, isFixed: true });
    await settle();
    await groups.named(other).produce({ topic });
    return [groups.named(home), groups.named(other)] as const;
  };
  const [a, b] = await found('broker-a', 'broker-b', 'left');
  // Each pair knows only itself while it founds its catalogue.
  const hidden = groups.all.splice(0);
  const [c, d] = await found('broker-c', 'broker-d', TOPIC);
  groups.all.unshift(...hidden);
  await settle();
  const refusal = /two catalogues, in broker-a and broker-c.*catalogue rejoin broker-c/;
  for (const group of groups.all) await rejects(group.call(SHOP), refusal);
  match(a.broker.catalogue.health().trouble, refusal);
  await c.call({ kind: 'catalogueRejoin' });
  await rejects(d.call(SHOP), /catalogue rejoin broker-d/);
  await d.call({ kind: 'catalogueRejoin' });
  const key = `topic ${TOPIC}`;
  await c.call({ kind: 'catalogueTake', key, from: 'broker-c', mayReplace: true });
  await d.call(SHOP);
  await settle();
  for (const group of groups.all) {
    deepEqual([await differencesOf(group), group.broker.catalogue.health().trouble], [{}, '']);
    deepEqual(itemIn(group, key), itemIn(a, key));
    ok(group.replica.state.access.user('shop') !== null);
  }
  await b.produce({});
  equal(countIn(c) + countIn(d), 2);
});

test('a topic that a group creates while its promise to join commits stays open there', async (t) => {
  const groups = new Groups();
  const a = await groups.add(t, 'broker-a', JOINING);
  const b = await groups.add(t, 'broker-b', JOINING);
  b.replica.commitMode = 'held';
  while (b.replica.openCount < 1) await groups.clock.advanceSettling(10);
  const creating = b.call(CREATE);
  while (b.replica.openCount < 2) await groups.clock.advanceSettling(10);
  await a.call(CREATE);
  b.replica.commitOpen(1);
  await groups.clock.advanceSettling(10);
  b.replica.commitMode = 'auto';
  b.replica.commitOpen();
  await groups.clock.advanceSettling(SETTLE_MS);
  await creating;
  equal(headOf(b)?.phase, 'following');
  deepEqual(closedIn(b) ?? [], []);
});
