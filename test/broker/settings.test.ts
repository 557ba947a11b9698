/** The settings of the cluster hold whichever node leads, and change without a restart. */

import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { Term } from '../../src/base/units.ts';
import { SETTING_KEYS, type SettingKey } from '../../src/protocol/cluster-settings.ts';
import { joinedPlan } from '../../src/protocol/requests/discards.ts';
import {
  catalogueHeadOf,
  catalogueItems,
} from '../../src/store/state/features/catalogue/tables.ts';
import { type Fixture, openBroker, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { Groups, openGroups } from './groups-fixture.ts';
import { HOUR_MS, openScene } from './keeping-scene.ts';
import { runPlanned } from './planned-commands.ts';

const SETTLE_MS = 6_000;
const JOINING = { joinsCatalogue: true };
const keeping = (hours: number) => ({ ownSettings: { 'retention-hours': hours } });
const hoursIn = ({ broker }: Fixture) => broker.settings.get('retention-hours');

function set({ serve }: Fixture, key: SettingKey, value: unknown) {
  return serve({ kind: 'settingPut', key, value: String(value), isDryRun: false }, 'settingPut');
}

test("a leader with another file keeps the history for the founders' time", async (t) => {
  const founder = await openScene(t, { ...keeping(2_160), isFounder: true });
  await founder.set({ queueCount: 1 });
  await founder.sendEach('a', 'b', 'c');
  deepEqual(Object.keys(founder.broker.settings.recorded).sort(), SETTING_KEYS.toSorted());
  const survives = { entries: founder.replica.applied, term: Term(2) };
  const joiner = await openScene(t, { ...keeping(72), survives });
  await joiner.sendEach('d', 'e');
  await joiner.pass(100 * HOUR_MS);
  equal(joiner.keptCount(), 5);
  await joiner.pass(2_100 * HOUR_MS);
  ok(joiner.keptCount() < 3);
});

test('a broker follows its files for the settings that the log lacks', async (t) => {
  const scene = await openScene(t, keeping(100));
  await scene.pass(HOUR_MS);
  deepEqual([scene.broker.settings.recorded, hoursIn(scene)], [{}, 100]);
  match(
    (await runAt(scene, 'cluster', 'settings')).stdout,
    /^ +retention-hours +100 +leader's own$/m,
  );
});

test('each limit applies from the next request on, also in the front', async (t) => {
  const scene = await openBroker();
  t.after(() => scene.broker.close());
  const { clock, copy, send } = scene;
  const later = { deliverAtMs: clock.wallMs() + 48 * HOUR_MS };
  const large = { body: new Uint8Array(70_000) };
  for (const message of [later, large]) await send(message);
  const refusals = [
    ['delayed-messages-max', 1, later, /delayed-messages-max/],
    ['delay-days-max', 1, later, /delay-days-max/],
    ['body-size-bytes-max', 65_536, large, /body-size-bytes-max/],
    ['topics-max', 1, { topic: 'second' }, /topics-max/],
    ['auto-create-topics', false, { topic: 'second' }, { code: 'topicNotFound' }],
  ] as const;
  for (const [key, value, message, refusal] of refusals) {
    await set(scene, key, value);
    await rejects(send(message), refusal);
    equal(copy.settings()[key], value);
  }
  await set(scene, 'keep-unconsumed', false);
  await set(scene, 'topics-max', 5);
  const change = {
    kind: 'topicChange',
    topic: 'brief',
    mayCreate: true,
    messageTypes: [],
  } as const;
  equal((await scene.serve(change, 'topicChanged')).topic.keepsOwed, undefined);
});

test('a value that is not valid is refused by the leader', async (t) => {
  const scene = await openScene(t);
  const odd = [
    ['retention-hours', '-1'],
    ['retention-hours', ''],
    ['retention-hours', 'NaN'],
    ['topics-max', '1.5'],
    ['keep-unconsumed', 'yes'],
    ['constructor', '1'],
    ['k'.repeat(5_000), '1'],
  ];
  for (const [key = '', value = ''] of odd) {
    const request = { kind: 'settingPut', key, value, isDryRun: false } as const;
    await rejects(scene.serve(request, 'settingPut'), { code: 'badRequest' });
  }
  deepEqual(scene.broker.settings.recorded, {});
});

test('a shorter retention says what it deletes, asks, deletes just that, and is audited', async (t) => {
  const scene = await openScene(t, keeping(2_160));
  await scene.set({ queueCount: 1, keepsUnconsumed: false });
  await scene.sendEach('a', 'b', 'c', 'd');
  await scene.ack(...(await scene.receive({ batchSize: 1 })).map(({ handle }) => handle));
  await scene.pass(100 * HOUR_MS);
  await scene.sendEach('e');
  const run = (words: string) => runAt(scene, 'cluster', 'settings', ...words.split(' '));
  const plan = (await run('set retention-hours 3d --dry-run')).stdout;
  match(plan, /^retention-hours: 2160 -> 72\n.*deletes 3 messages at once/);
  match(
    plan,
    new RegExp(`topic ${TOPIC}: 2 messages that consumer group billing has not consumed`),
  );
  equal((await run('set retention-hours 3d')).exit, 2);
  equal(hoursIn(scene), 2_160);
  equal((await run('set retention-hours 3d --yes')).exit, 0);
  await scene.pass(0);
  equal(scene.keptCount(), 2);
  equal((await run('set retention-hours 0')).exit, 0, 'a longer one does not ask');
  match((await run('get retention-hours')).stdout, /^ +retention-hours +0 +cluster\n$/m);
  const events = scene.replica.state.admin.eventsAfter(0, 99).slice(-2);
  deepEqual(
    events.map(({ action, details }) => `${action}, ${details}`),
    [
      'cluster settings set retention-hours 72, was 2160',
      'cluster settings set retention-hours 0, was 72',
    ],
  );
  match((await run('set retention-hour 1')).stderr, /did you mean retention-hours/);
});

test('a shorter retention is refused if it would delete more than its plan has shown', async (t) => {
  const scene = await openScene(t, keeping(2_160));
  await scene.set({ queueCount: 1, keepsUnconsumed: false });
  await scene.sendEach('a', 'b', 'c', 'd');
  await scene.ack(...(await scene.receive({ batchSize: 1 })).map(({ handle }) => handle));
  await scene.pass(100 * HOUR_MS);
  await scene.sendEach('e');
  const meanwhile = () =>
    runPlanned(scene, `group reset-offset billing --topic ${TOPIC} --to earliest`);
  const line = 'cluster settings set retention-hours 3d --yes';
  const { exit, stderr } = await runPlanned(scene, line, { meanwhile });
  equal(exit, 4);
  match(stderr, /would now \w+ 3 messages .* 2 were confirmed/s);
  equal(hoursIn(scene), 2_160);
});

test("a change reaches every broker group, and a new one takes the cluster's values", async (t) => {
  const groups = new Groups();
  const add = async (name: string, hours: number) => {
    const group = await groups.add(t, name, { ...JOINING, ...keeping(hours), isFounder: true });
    await groups.clock.advanceSettling(SETTLE_MS);
    return group;
  };
  const a = await add('broker-a', 2_160);
  await a.send({});
  const b = await add('broker-b', 72);
  deepEqual(groups.all.map(hoursIn), [2_160, 2_160]);
  const shorter = { kind: 'settingPut', key: 'retention-hours', value: '500' } as const;
  const confirmed = joinedPlan((await b.serve({ ...shorter, isDryRun: true }, 'settingPut')).plans);
  ok(confirmed);
  await b.serve({ ...shorter, isDryRun: false, confirmed }, 'settingPut');
  deepEqual(groups.all.map(hoursIn), [500, 500]);
  await set(a, 'retention-hours', 600);
  await groups.clock.advanceSettling(SETTLE_MS);
  deepEqual(groups.all.map(hoursIn), [600, 600]);
  deepEqual((await b.call({ kind: 'catalogueStanding', withDifferences: true })).differences, []);
});

test("a topic's own value reaches every broker group, and goes with the topic", async (t) => {
  const { a, b, clock, groups } = await openGroups(t, { ...JOINING, isFounder: true });
  const create = { kind: 'topicChange', topic: TOPIC, mayCreate: true, messageTypes: [] } as const;
  const key = 'once-ignored-properties';
  const settled = async () => {
    await clock.advanceSettling(SETTLE_MS);
    return groups.all.map(({ broker }) => broker.settings.get(key, TOPIC)).join();
  };
  const setTo = async (value: string) => {
    const { exit, stderr } = await runAt(
      b,
      'cluster',
      'settings',
      'set',
      key,
      value,
      '--topic',
      TOPIC,
    );
    equal(exit, 0, stderr);
  };
  await settled();
  await a.call(create);
  await settled();
  await setTo('id');
  deepEqual([await settled(), b.broker.settings.get(key)], ['id,id,id', 'none']);
  await setTo('inherit');
  equal(await settled(), 'none,none,none');
  await setTo('id');
  await a.call({ kind: 'topicDelete', topic: TOPIC });
  await a.call(create);
  equal(await settled(), 'none,none,none');
});

test('a new broker group brings no recorded values into an upgraded cluster', async (t) => {
  const groups = new Groups();
  const a = await groups.add(t, 'broker-a', { ...JOINING, ...keeping(2_160) });
  await a.send({});
  const b = await groups.add(t, 'broker-b', { ...JOINING, isFounder: true });
  await groups.clock.advanceSettling(SETTLE_MS);
  deepEqual(
    groups.all.map(({ broker }) => broker.settings.recorded),
    [{}, {}],
  );
  equal(b.broker.settings.get('body-size-bytes-max'), 4_128_768);
  deepEqual((await b.call({ kind: 'catalogueStanding', withDifferences: true })).differences, []);
});

test('a group that has served keeps its longer retention until a value is set', async (t) => {
  const groups = new Groups();
  const founded = async (name: string, hours: number) => {
    const alone = await openBroker({ ...keeping(hours), groupId: name, isFounder: true });
    await alone.send({});
    alone.broker.close();
    return { ...JOINING, survives: { entries: alone.replica.applied, term: Term(2) } };
  };
  await groups.add(t, 'broker-a', await founded('broker-a', 72));
  const b = await groups.add(t, 'broker-b', await founded('broker-b', 2_160));
  await groups.clock.advanceSettling(SETTLE_MS);
  deepEqual(groups.all.map(hoursIn), [72, 2_160]);
  const { differences } = await b.call({ kind: 'catalogueStanding', withDifferences: true });
  deepEqual(differences, [
    { key: 'setting retention-hours', sentence: 'value 2160 (catalogue: 72)' },
  ]);
  await set(b, 'retention-hours', 72);
  deepEqual(groups.all.map(hoursIn), [72, 72]);
});

test('a broker group takes the values that its copy skipped at feature level 3', async (t) => {
  const groups = new Groups();
  const a = await groups.add(t, 'broker-a', { ...JOINING, ...keeping(2_160), isFounder: true });
  await a.send({});
  const b = await groups.add(t, 'broker-b', JOINING);
  await groups.clock.advanceSettling(SETTLE_MS);
  // Such a copy has the item's row, and no value.
  const key = 'setting retention-hours';
  const row = b.replica.state.rows(catalogueItems).get({ key });
  const head = catalogueHeadOf(b.replica.state.tables);
  ok(row !== null && head !== null);
  await b.replica.commit(
    { kind: 'settingPut', key: 'retention-hours', value: '', topic: '' },
    { kind: 'catalogueAdvance', ...head, rows: [{ ...row, key }] },
  );
  deepEqual(groups.all.map(hoursIn), [2_160, 72]);
  await groups.clock.advanceSettling(2 * SETTLE_MS);
  deepEqual(groups.all.map(hoursIn), [2_160, 2_160]);
});
