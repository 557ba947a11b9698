/** What the import cannot be sure of stops it and its proof; the proof sees what the import could get wrong. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { GROUP, TOPIC } from '../../../test/broker/broker-fixture.ts';
import { MigrationScene, THERE } from '../../../test/cli/migration-scene.ts';
import type { WritableBroker } from '../../../test/cli/writable-rocketmq.ts';
import { encodePlacedRecord, type StoredMessage } from '../../protocol/message/message-record.ts';

const VERIFY = ['import', THERE, '--verify'];
const RETRIES = '%RETRY%pay_order_events';

async function requireStop(scene: MigrationScene, name: RegExp): Promise<void> {
  for (const mode of ['--once', '--verify'])
    match((await scene.ends(4, 'import', THERE, mode)).stderr.replaceAll(/\s+/g, ' '), name);
}

const withAttributes = (attributes: object) => (old: WritableBroker) =>
  old.addTopic('odd', 1, { attributes });
const withFlag = (sysFlag: number) => (old: WritableBroker) => {
  old.addTopic('odd', 1);
  old.send('odd', 0, { sysFlag });
};

const UNKNOWN: readonly (readonly [RegExp, (old: WritableBroker) => unknown, string?])[] = [
  [/queue\.type=BatchCQ/, withAttributes({ 'queue.type': 'BatchCQ' })],
  [/message\.type=STREAM/, withAttributes({ 'message.type': 'STREAM' })],
  [/cleanup\.policy=MERGE/, withAttributes({ 'cleanup.policy': 'MERGE' })],
  [/cipher=AES/, withAttributes({ cipher: 'AES' })],
  [/odd\/0 of old-a has the flag INNER_BATCH/, withFlag(0x80)],
  [/the flag NEED_UNWRAP/, withFlag(0x40)],
  [/the flag TRANSACTION_PREPARED/, withFlag(0xc)],
  [/the flag 0x400/, withFlag(0x401)],
  [/the flag 0x80000000/, withFlag(-(2 ** 31))],
  [/rmq_sys_parked .*system topic/, (old) => old.addTopic('rmq_sys_parked', 1), 'rmq_sys_parked'],
  [/RMQ_SYS_NEW .*system topic/, (old) => old.addTopic('RMQ_SYS_NEW', 1), 'RMQ_SYS_NEW'],
  [/odd .*system topic/, (old) => old.systemTopics.add('odd') && old.addTopic('odd', 1)],
];
for (const [name, prepare, topic = 'odd'] of UNKNOWN) {
  test(`${name.source} stops import and proof until the topic is left out`, async (t) => {
    const scene = await MigrationScene.open(t);
    prepare(scene.old);
    await requireStop(scene, name);
    const { flat } = await scene.imported('--without-topic', topic);
    match(flat, new RegExp(`leave RocketMQ running for ${topic}`));
    await scene.ends(0, ...VERIFY, '--topic', TOPIC);
  });
}

test('an attribute that an imported topic gets later stops a running import', async (t) => {
  const scene = await MigrationScene.open(t);
  const running = scene.start(['import', THERE]);
  await scene.until(() => running.stdout.includes('next'), running);
  scene.old.addTopic(TOPIC, 2, { attributes: { cipher: 'AES' } });
  await scene.until(() => running.exit === 4, running);
});

test("the attributes, flags and system topics of RocketMQ's ordinary work stop nothing", async (t) => {
  const scene = await MigrationScene.open(t);
  const { old } = scene;
  const attributes = { 'queue.type': 'SimpleCQ', 'cleanup.policy': 'DELETE', 'reserve.time': '-1' };
  old.addTopic(TOPIC, 2, { attributes: { ...attributes, 'message.type': 'UNSPECIFIED' } });
  old.settings.set('msgTraceTopicName', 'traces');
  const own = ['old', 'old-a', 'old_REPLY_TOPIC', 'traces', 'rmq_sys_SYNC_BROKER_MEMBER_old-a'];
  for (const topic of [...own, 'rmq_sys_REVIVE_LOG_old', 'RMQ_SYS_ROCKSDB_TRANS_HALF_TOPIC']) {
    old.systemTopics.add(topic);
    old.addTopic(topic, 1);
  }
  for (const sysFlag of [0x2, 0x8, 0x101, 0x201, 0x301]) old.send(TOPIC, 0, { sysFlag });
  await scene.imported();
  match((await scene.ends(0, ...VERIFY)).flat, /equal: 5 messages/);
});

/** The group `pay` has three retries of `order_events`, and another group is called `pay_order`. */
async function twoGroups(t: TestContext, properties: Readonly<Record<string, string>> = {}) {
  const scene = await MigrationScene.open(t);
  const { old } = scene;
  for (const topic of ['order_events', RETRIES]) old.addTopic(topic, 1);
  for (const group of ['pay', 'pay_order']) old.groups.set(group, {});
  for (let i = 0; i < 3; i++) {
    const id = old.send('order_events', 0);
    const own = new Map(Object.entries({ UNIQ_KEY: id, '1ST_POP_TIME': '1', ...properties }));
    old.send(RETRIES, 0, { properties: own, body: Buffer.from(id), reconsumeTimes: 1 });
  }
  old.commit('order_events', 'pay', 0, 3);
  return scene;
}

const RIVALS: Readonly<Record<string, (old: WritableBroker) => unknown>> = {
  'has no such topic': () => {},
  'consumes a topic with the rest of the name': (old) => {
    old.addTopic('events', 1);
    old.commit('events', 'pay_order', 0, 0);
    old.commit(RETRIES, 'pay', 0, 0);
  },
  'has the whole name': (old) => {
    old.groups.set('pay_order_events', {});
    old.commit(RETRIES, 'pay', 0, 0);
  },
};
for (const [what, prepare] of Object.entries(RIVALS)) {
  test(`retries reach their group, beside one that ${what}`, async (t) => {
    const scene = await twoGroups(t);
    prepare(scene.old);
    await scene.imported();
    const got = await scene.here.receive({ group: 'pay', topic: 'order_events' });
    deepEqual(
      got.map(({ attempt }) => attempt),
      [2, 2, 2],
    );
    await scene.ends(0, ...VERIFY);
  });

  test(`retries keep their group if a new master lacks the offsets, beside one that ${what}`, async (t) => {
    const scene = await twoGroups(t);
    const { here, old } = scene;
    prepare(old);
    const running = scene.start(['import', THERE]);
    await scene.until(() => running.stdout.includes('next'), running);
    old.offsets.clear();
    old.addTopic('later', 1);
    await scene.until(() => here.replica.state.topic('later') !== null, running);
    const names = here.replica.state.topics().map(({ topic }) => topic);
    deepEqual(
      names.filter((topic) => topic.startsWith('%RETRY%pay')),
      ['%RETRY%pay'],
    );
  });
}

test('a retry topic that two groups read is refused', async (t) => {
  const scene = await twoGroups(t);
  for (const group of ['pay', 'pay_order']) scene.old.commit(RETRIES, group, 0, 0);
  await requireStop(scene, /pay_order_events .*pay_order or pay/);
  await scene.imported('--without-topic', RETRIES);
});

test("a retry whose properties name another group than its topic's offsets is refused", async (t) => {
  const named = await twoGroups(t, { ORIGIN_GROUP: 'pay_order' });
  await requireStop(named, /at 0 of %RETRY%pay_order_events\/0 of old-a is not a retry of pay\b/);
  const popped = await twoGroups(t);
  popped.old.commit(RETRIES, 'pay_order_events', 0, 0);
  await requireStop(popped, /is not a retry of pay_order_events/);
});

test('the proof finds retries that an earlier version gave to another group', async (t) => {
  const scene = await twoGroups(t);
  await scene.imported();
  const topic = '%RETRY%pay_order';
  const create = { kind: 'topicChange', mayCreate: true, queueCount: 1, messageTypes: [] } as const;
  await scene.here.call({ ...create, topic });
  const records = Buffer.concat(
    scene.old.queues.get(`${RETRIES}/0`)?.map(encodePlacedRecord) ?? [],
  );
  const place = { topic, queueId: 0, source: `old-a ${RETRIES}`, sourceQueueId: 0 };
  await scene.here.call({ kind: 'importMessages', ...place, expected: 0, sourceNext: 3, records });
  match((await scene.ends(8, ...VERIFY)).flat, /pay_order %RETRY%pay_order gets 3 messages of/);
});

test('the proof names what a group has yet to consume in a topic that the import passes over', async (t) => {
  const scene = await MigrationScene.open(t);
  for (const topic of ['BenchmarkTest', '%RETRY%other']) scene.old.addTopic(topic, 1);
  const sendTwo = (topic: string): void => {
    for (let i = 0; i < 2; i++) scene.old.send(topic, 0);
    scene.old.commit(topic, GROUP, 0, 1);
  };
  sendTwo('BenchmarkTest');
  await scene.imported();
  const { flat } = await scene.ends(0, ...VERIFY);
  match(flat, /not read 1 message of BenchmarkTest that billing has yet to consume/);
  sendTwo('%RETRY%other');
  match((await scene.ends(8, ...VERIFY)).flat, /billing %RETRY%other skips 1 message/);
});

test('the proof compares all that a consumer gets', async (t) => {
  const scene = await MigrationScene.open(t);
  const withProperties = (more: object) => ({
    properties: new Map(Object.entries({ UNIQ_KEY: 'id', TAGS: 'paid', shop: 'x', ...more })),
  });
  const changes: Readonly<Record<string, Partial<StoredMessage>>> = {
    'property TAGS': withProperties({ TAGS: 'due' }),
    'property currency': withProperties({ currency: 'EUR' }),
    'property shop': { properties: new Map(Object.entries({ UNIQ_KEY: 'id', TAGS: 'paid' })) },
    flag: { flag: 1 },
    compression: { sysFlag: 1 },
    'born time': { bornTimestampMs: 2 },
    'born host': { bornHost: '10.0.0.9:1' },
    'retry count': { reconsumeTimes: 1 },
  };
  const delayed = withProperties({ DELAY: '3', REAL_TOPIC: TOPIC, REAL_QID: '0' });
  for (const _ of Object.keys(changes)) scene.old.send(TOPIC, 0, delayed);
  await scene.imported();
  equal((await scene.ends(0, ...VERIFY, '-o', 'json')).json.verdict, 'equal');
  const messages = scene.old.queues.get(`${TOPIC}/0`) ?? [];
  for (const [at, change] of Object.values(changes).entries())
    messages[at] = { ...messages[at]!, ...change }; // there is one for each change
  const { findings } = (await scene.ends(8, ...VERIFY, '-o', 'json')).json;
  deepEqual(
    findings.map(({ differsIn }: Record<string, string>) => differsIn),
    Object.keys(changes),
  );
});

test('the flags for TLS reach every connection to RocketMQ, and a key needs its certificate', async (t) => {
  const scene = await MigrationScene.open(t);
  const flags = ['--rocketmq-ca', 'ca.pem', '--rocketmq-cert', 'me.pem', '--rocketmq-name', 'a,b'];
  for (const command of ['import', 'export']) {
    const { tlsChoices } = await scene.ends(0, command, THERE, '--once', ...flags);
    const chosen = { caPath: 'ca.pem', certPath: 'me.pem', keyPath: null, names: ['a', 'b'] };
    deepEqual([...tlsChoices], [chosen]);
    deepEqual([...(await scene.ends(0, command, THERE, '--once')).tlsChoices], [null]);
    await scene.ends(2, command, THERE, '--rocketmq-key', 'me.key');
  }
});
