/** Which differences make the repeat of a once key a conflict. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ReadableBodies } from '../../src/broker/common/readable-bodies.ts';
import { describeContents } from '../../src/broker/group/messaging/once/contents.ts';
import { openBroker, outgoing, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { HOUR_MS, openScene } from './keeping-scene.ts';
import { aCluster, moveTo } from './move-scene.ts';
import { keyed, keysAt, OTHER } from './once-scene.ts';

const SETTING = 'once-ignored-properties';
const OF_AGENTS =
  `traceparent tracestate baggage b3 X-B3-TraceId x-b3-spanid X-B3-ParentSpanId X-B3-Sampled uber-trace-id
  uberctx-user jaeger-baggage ot-tracer-traceid ot-baggage-user X-Amzn-Trace-Id x-datadog-trace-id x_datadog_kafka_produced
  dd-pathway-ctx-base64 sw8 sw8-x EagleEye-TraceID eagleeye-rpcid elastic-apm-traceparent elasticapmtraceparent newrelic
  NewRelicID sentry-trace Pinpoint-TraceID Pinpoint-pSpanID Pinpoint-Sampled IS_ASYNC_SEND ROCKETMQ_ACCEPTOR_HOST X_INSTANA_T
  dtdTraceTagInfo`.split(/\s+/);
const OF_FRAMEWORKS =
  `rocketmq_MESSAGE_ID rocketmq_QUEUE_ID rocketmq_BORN_TIMESTAMP rocketmq_DELAY ROCKET_MQ_MESSAGE_ID
  __STARTDELIVERTIME`.split(/\s+/);
const OF_APPLICATIONS =
  `amount Baggage baggage-count B3 traceId uber-fare pinpoint-location sentry-post my-x-b3-id
  rocketmq_KEYS rocketmq_TAGS timestamp`.split(/\s+/);

const having = (names: readonly string[], value: string) => ({
  userProperties: Object.fromEntries(names.map((name) => [name, value])),
});

async function open(t: TestContext) {
  const scene = await openScene(t);
  await scene.set({ queueCount: 1, onceMs: HOUR_MS });
  const ignore = (value: string, ...more: readonly string[]) =>
    runAt(scene, 'cluster', 'settings', 'set', SETTING, value, ...more);
  return { ...scene, ignore };
}

test('what agents and frameworks add may change, appear or vanish', async (t) => {
  const scene = await open(t);
  const names = [...OF_AGENTS, ...OF_FRAMEWORKS];
  await scene.send(keyed('a', having(names, '1')), keyed('a', having(names, '2')), keyed('b'));
  await scene.send(keyed('a', having(names, '3')), keyed('a'), keyed('b', having(names, '4')));
  equal(keysAt(scene), 'a,b');
});

test("an application's property counts, however alike its name is", async (t) => {
  const { send } = await open(t);
  for (const name of OF_APPLICATIONS) {
    await send(keyed(name, having([name], '1')));
    const message = new RegExp(`differ in: properties.${name}\\. If .* setting ${SETTING}\\.$`);
    await rejects(send(keyed(name, having([name, ...OF_AGENTS], '2'))), { message });
    await rejects(send(keyed(name)), { message });
  }
});

test('a refusal names the parts that differ, and no value', async (t) => {
  const { send } = await open(t);
  await send(keyed('k', having(OF_AGENTS, '1')));
  await rejects(send(keyed('k', { ...OTHER, ...having(OF_AGENTS, '2') })), /differ in: body\.$/);
  await rejects(
    send(keyed('k', { tag: 't', keys: ['a'], userFlag: 1, messageGroup: 'g' })),
    /differ in: tag, keys, flag, messageGroup\.$/,
  );
  await rejects(send(keyed('k', having([...'abcdefghi'], '1'))), /properties\.h, \.\.\./);
  await rejects(send(keyed('l'), keyed('l', OTHER)), /Two different .* differ in: body\.$/);
});

test("the setting applies to keys that are stored already, and a topic's value replaces the cluster's", async (t) => {
  const scene = await open(t);
  const { ignore, send } = scene;
  const attempt = (value: string) => keyed('k', having(['requestId', 'x-app-try'], value));
  await send(attempt('1'));
  await ignore('requestId');
  await rejects(send(attempt('2')), /differ in: properties.x-app-try\./);
  await ignore('requestId,x-app-*,__*', '--topic', TOPIC);
  await send(attempt('2'), keyed('k'));
  for (const other of [OTHER, having(['requestIds'], '1'), { messageGroup: 'g' }])
    await rejects(send(keyed('k', other)), /ONCE_CONFLICT/);
  await ignore('none', '--topic', TOPIC);
  await rejects(send(attempt('2')), /properties.requestId, properties.x-app-try/);
  equal(keysAt(scene), 'k');
  for (const value of ['', '*', 'a, b', 'a，b', 'a,,b', 'a=b', '*-id', 'a'.repeat(1_025)])
    match((await ignore(value)).stderr, /must be none, or/, value);
});

test("the owner compares an earlier owner's message in the same way", async (t) => {
  const { a, ask, b, c, carryOut, run, send } = await aCluster(t);
  const change = { topic: TOPIC, mayCreate: true, messageTypes: [], queueCount: 1 };
  await ask({ kind: 'topicChange', ...change, onceMs: HOUR_MS });
  await ask({ kind: 'settingPut', key: SETTING, value: 'try,x-*', topic: TOPIC, isDryRun: false });
  await run(500);
  const attempt = (value: string) => keyed('k', having([...OF_AGENTS, 'try', 'x-y'], value));
  await send(b, attempt('1'));
  await carryOut(moveTo('broker-b'));
  await send(c, attempt('2'));
  await rejects(send(c, keyed('k', having(['to'], 'eve'))), /differ in: properties.to\./);
  equal(keysAt(a, b, c), 'k |  | ');
  for (const at of [a, b, c]) {
    const messages = [attempt('3'), keyed('new'), keyed('k', OTHER)].map((each) => outgoing(each));
    const { digests, refusal } = await ask(
      { kind: 'sendCheck', topic: TOPIC, messages, isPassed: false },
      at,
    );
    deepEqual([digests.length, refusal?.reason?.code], [2, 'onceKeyConflict']);
  }
});

test('the digest is that of 0.6.0, whose broker groups compare it with theirs', async (t) => {
  const { broker } = await open(t);
  const options = { bodies: new ReadableBodies(), settings: broker.settings };
  const message = outgoing({
    body: Buffer.from('pay'),
    tag: 't',
    keys: ['b', 'a'],
    messageGroup: 'g',
    userFlag: 3,
    userProperties: { ONCE_REF: 'k', to: '付', 'X-B3-TraceId': '1', traceparent: 'x' },
  });
  const { contents } = await describeContents(options, message);
  equal(contents, 'dciO1zEKx_HaMh2_WxI3W44ODRI23gG2g2N2TFfU_9o');
});

test('on a topic without a period, a retry with new trace context is recognised by its id', async (t) => {
  const { broker, serve } = await openBroker();
  t.after(() => broker.close());
  const isRepeat = async (names: readonly string[], value: string) => {
    const messages = [outgoing({ messageId: 'm', ...having(names, value) })];
    return (await serve({ kind: 'send', clientId: 'c', messages }, 'sent')).receipts[0]?.duplicate;
  };
  deepEqual(
    [await isRepeat(OF_AGENTS, '1'), await isRepeat(OF_AGENTS, '2'), await isRepeat(['to'], '2')],
    [false, true, false],
  );
});
