/** RocketMQ's tools read a node's figures, and change the settings of the cluster under RocketMQ's names. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { BrokerGateway } from '../../src/broker/common/broker-api.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { type Fixture, GROUP } from './broker-fixture.ts';
import { type ClassicClient, openClassic, openClassicAt, openPort } from './classic-client.ts';
import { HOUR_MS, openScene } from './keeping-scene.ts';
import { aCluster } from './move-scene.ts';

const textOf = ({ body }: { readonly body: Uint8Array }) => Buffer.from(body).toString();
const update = (client: ClassicClient, properties: string) =>
  client.ask(REQUEST.updateBrokerConfig, {}, properties);
const hoursIn = ({ broker }: Fixture) => broker.settings.get('retention-hours');

/** A port whose node says that it follows. */
function openFollower(t: TestContext) {
  const around = (gateway: BrokerGateway): BrokerGateway => ({
    ...gateway,
    call: async (...asked) => {
      const answer = await gateway.call(...asked);
      if (answer.kind !== 'status') return answer;
      return { ...answer, status: { ...answer.status, role: 'follower' } };
    },
  });
  return openClassic(t, { around });
}

test('each key is set in its own unit, read back, and recorded with its author', async (t) => {
  const { broker, connect, replica } = await openClassic(t);
  const client = await connect();
  const lines = [
    'fileReservedTime=48',
    'autoCreateTopicEnable=false',
    'maxMessageSize=4194304',
    'timerMaxDelaySec=3600',
    'transactionTimeOut=1500',
    'transactionCheckInterval=60000',
    'transactionCheckMax=5',
  ];
  equal((await update(client, lines.join('\n'))).code, CODE.success);
  deepEqual(
    textOf(await client.ask(REQUEST.getBrokerConfig))
      .split('\n')
      .slice(-8, -1),
    lines,
  );
  deepEqual(broker.settings.recorded, {
    'retention-hours': 48,
    'auto-create-topics': false,
    'body-size-bytes-max': 4_194_304,
    'delay-days-max': 1 / 24,
    'transaction-check-after-seconds': 1.5,
    'transaction-check-interval-seconds': 60,
    'transaction-checks': 5,
  });
  const [event] = replica.state.admin.eventsAfter(0, 99).slice(-1);
  deepEqual(
    [event?.action, event?.actor],
    ['cluster settings set transaction-checks 5', '127.0.0.1'],
  );
});

test('a retention without end is not shown as 0, and survives being sent back', async (t) => {
  const fixture = await openClassic(t, { ownSettings: { 'retention-hours': 0 } });
  const client = await fixture.connect();
  const [line = ''] =
    /^fileReservedTime=.*/m.exec(textOf(await client.ask(REQUEST.getBrokerConfig))) ?? [];
  equal(line, 'fileReservedTime=2147483647');
  equal((await update(client, line)).code, CODE.success);
  equal(hoursIn(fixture), 0);
});

test('one unknown key or wrong value leaves all settings as they were', async (t) => {
  const { broker, connect } = await openClassic(t);
  const client = await connect();
  for (const [wrong, why] of [
    [
      'flushDiskType=ASYNC_FLUSH',
      /"flushDiskType" cannot be set here\. These can: messageDelayLevel, fileReservedTime/,
    ],
    ['fileReservedTime=0', /above 0/],
    ['fileReservedTime=1e3', /above 0/],
    ['maxMessageSize=99999999', /must be at most/],
    ['autoCreateTopicEnable=yes', /true or false/],
    ['#'.repeat(5_000), /the limit is 4096/],
  ] as const) {
    const { code, remark } = await update(client, `transactionCheckMax=5\n${wrong}`);
    equal(code, CODE.invalidParameter, wrong);
    match(remark ?? '', why);
  }
  deepEqual(broker.settings.recorded, {});
});

test('a shorter retention is refused while it would delete what a group has not consumed', async (t) => {
  const scene = await openScene(t, { ownSettings: { 'retention-hours': 2_160 } });
  const client = await (await openPort(t, scene, {})).connect();
  await scene.set({ queueCount: 1, keepsUnconsumed: false });
  await scene.sendEach('a', 'b', 'c', 'd');
  const acknowledge = async (batchSize: number) =>
    scene.ack(...(await scene.receive({ batchSize })).map(({ handle }) => handle));
  await acknowledge(1);
  await scene.pass(100 * HOUR_MS);
  await scene.sendEach('e');
  const { remark } = await update(client, 'fileReservedTime=72');
  match(
    remark ?? '',
    /delete 2 messages of topic "payments" that consumer group "billing" has not consumed/,
  );
  equal(hoursIn(scene), 2_160);
  await acknowledge(9);
  equal((await update(client, 'fileReservedTime=72')).code, CODE.success);
  equal(hoursIn(scene), 72);
});

test('a request to one of several broker groups changes no setting', async (t) => {
  const { groups } = await aCluster(t);
  for (const group of groups.all) {
    const client = await (await openClassicAt(t, group))();
    const { code, remark } = await update(client, 'transactionCheckMax=5');
    equal(code, CODE.noPermission);
    match(remark ?? '', /run: mq-raft cluster settings set transaction-checks 5$/);
    equal((await update(client, 'transactionCheckMax=15')).code, CODE.success);
  }
  deepEqual(
    groups.all.map(({ broker }) => broker.settings.get('transaction-checks')),
    [15, 15, 15],
  );
});

test('a follower, which the relay name points to, lists no group and changes no setting', async (t) => {
  const { broker, connect, serve } = await openFollower(t);
  const client = await connect();
  await serve({ kind: 'groupPut', group: GROUP, maxAttempts: 3 }, 'groupPut');
  const { subscriptionGroupTable } = JSON.parse(
    textOf(await client.ask(REQUEST.getAllGroupConfig)),
  );
  deepEqual(Object.keys(subscriptionGroupTable), ['TOOLS_CONSUMER']);
  match((await update(client, 'transactionCheckMax=5')).remark ?? '', /not the master of broker-a/);
  equal((await update(client, 'transactionCheckMax=15')).code, CODE.success);
  deepEqual(broker.settings.recorded, {});
});

/** The exporter parses these with Long.parseLong, and drops the whole answer if one fails. */
const WHOLE_NUMBERS = `msgPutTotalTodayNow msgGetTotalTodayNow msgPutTotalTodayMorning
  msgGetTotalTodayMorning msgPutTotalYesterdayMorning msgGetTotalYesterdayMorning bootTimestamp
  sendThreadPoolQueueHeadWaitTimeMills queryThreadPoolQueueHeadWaitTimeMills brokerVersion
  pullThreadPoolQueueHeadWaitTimeMills sendThreadPoolQueueSize queryThreadPoolQueueSize
  pullThreadPoolQueueSize sendThreadPoolQueueCapacity queryThreadPoolQueueCapacity
  pullThreadPoolQueueCapacity commitLogMinOffset commitLogMaxOffset dispatchMaxBuffer
  pageCacheLockTimeMills getMessageEntireTimeMax putMessageEntireTimeMax putMessageTimesTotal
  startAcceptSendRequestTimeStamp earliestMessageTimeStamp remainTransientStoreBufferNumbs
  dispatchBehindBytes putMessageSizeTotal`.split(/\s+/);

test('request 28 has every figure that the exporter parses, and true ones for the log and the disk', async (t) => {
  const scene = await openScene(t);
  const client = await (await openPort(t, scene, {})).connect();
  const figures = async (): Promise<Record<string, string>> =>
    JSON.parse(textOf(await client.ask(REQUEST.getBrokerRuntimeInfo))).table;
  equal((await figures())['earliestMessageTimeStamp'], '-1');
  await scene.set({ queueCount: 1 });
  const storedMs = scene.clock.wallMs();
  await scene.sendEach('a');
  await scene.pass(1_000);
  await scene.sendEach('b');
  const table = await figures();
  for (const name of WHOLE_NUMBERS) match(table[name] ?? '', /^-?\d+$/, name);
  for (const name of ['put', 'getMiss', 'getTransferred', 'getTotal', 'getFound'])
    match(table[`${name}Tps`] ?? '', /^\S+ \S+ \S+$/, name);
  match(table['commitLogDirCapacity'] ?? '', /^Total : [\d.]+ MiB, Free : [\d.]+ MiB\.$/);
  const numberOf = (name: string) => Number(table[name]);
  deepEqual(
    ['commitLogDiskRatio', 'earliestMessageTimeStamp', 'commitLogMaxOffset'].map(numberOf),
    [0.96, storedMs, scene.replica.status().endOffset],
  );
  ok(numberOf('putMessageAverageSize') > 0);
  equal(numberOf('putMessageSizeTotal'), 2 * numberOf('putMessageAverageSize'));
});
