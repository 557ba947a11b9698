/** `mq-raft export` between real broker groups and a RocketMQ in memory. */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { GROUP, TOPIC } from '../../../test/broker/broker-fixture.ts';
import { idOf, MigrationScene, THERE } from '../../../test/cli/migration-scene.ts';
import { PhysicalOffset, QueueOffset } from '../../base/units.ts';
import { MESSAGE_TYPES } from '../../protocol/message/message-types.ts';
import { REQUEST_CODE } from '../../protocol/remoting/codes.ts';
import type { Frame } from '../../protocol/remoting/frame.ts';
import { firstTermOf } from '../../raft/incarnation.ts';

const ONCE = ['export', THERE, '--once'];
const SENDS: readonly number[] = [REQUEST_CODE.sendMessageV2, REQUEST_CODE.sendBatchMessage];
const isSend = ({ code }: Frame): boolean => SENDS.includes(code);

/** One queue on either side. */
async function aLine(t: TestContext, brokerGroups = ['broker-a']) {
  const scene = await MigrationScene.open(t, { brokerGroups });
  scene.old.queues.delete(`${TOPIC}/1`);
  await scene.groups.createSpread(1);
  const send = async (...ids: readonly string[]): Promise<void> => {
    for (const messageId of ids) await scene.here.produce({ messageId });
  };
  const consume = async (batchSize: number): Promise<void> => {
    const messages = await scene.here.receive({ batchSize });
    await scene.here.ack(...messages.map(({ handle }) => handle));
  };
  return { scene, send, consume };
}

test('a message keeps its id, keys, tag, properties, flag and born time, and is not held again', async (t) => {
  const { scene } = await aLine(t);
  const contents = {
    tag: 'paid',
    keys: ['A-1', '订单'],
    userProperties: { shop: 'x' },
    userFlag: 7,
  };
  await scene.here.send(
    { messageId: 'plain', ...contents, bornTimestampMs: 5_000 },
    { messageId: 'next', ...contents, bornTimestampMs: 5_400 },
    { messageId: 'zipped', body: gzipSync('hello'), bodyEncoding: 'gzip', bornTimestampMs: 9_000 },
  );
  await scene.here.send({ messageId: 'later', delayMs: 10 });
  await scene.clock.advanceSettling(1_000);
  match((await scene.exported()).flat, /^4 messages exported, 0 to go .*nothing is left here/);
  const [plain, next, zipped, later] = scene.old.queues.get(`${TOPIC}/0`) ?? [];
  const own = { shop: 'x', TAGS: 'paid', KEYS: 'A-1 订单' };
  const shown = [plain, next, later].map((each) => {
    const { MQ2_FLAG: mark, ...properties } = Object.fromEntries(each?.properties ?? []);
    match(mark ?? '', /^export /);
    return properties;
  });
  deepEqual(shown, [
    { ...own, UNIQ_KEY: 'plain' },
    { ...own, UNIQ_KEY: 'next', BORN_TIMESTAMP: '5400' },
    { UNIQ_KEY: 'later' },
  ]);
  deepEqual([plain?.flag, next?.flag, plain?.bornTimestampMs], [7, 7, 5_000]);
  deepEqual([String(zipped?.body), zipped?.sysFlag, zipped?.bornTimestampMs], ['hello', 0, 9_000]);
});

test('it follows new topics, queues and dead letters, and creates topics and groups', async (t) => {
  const scene = await MigrationScene.open(t, { brokers: ['old-a', 'old-b'] });
  const { here } = scene;
  const running = scene.start(['export', THERE]);
  await scene.until(() => running.stdout.includes('next'), running);
  const topic = 'accounts';
  const change = { kind: 'topicChange', topic, mayCreate: true } as const;
  await here.call({ ...change, queueCount: 3, messageTypes: [MESSAGE_TYPES.fifo] });
  await here.call({ kind: 'groupPut', group: 'ledger', maxAttempts: 3 });
  await here.call({ kind: 'subscribe', group: 'ledger', topics: [topic] });
  const [receipt] = await here.send({ topic, messageId: 'a1', messageGroup: 'alice' });
  const [{ handle = '' } = {}] = await here.receive({ topic, group: 'ledger' });
  await here.call({ kind: 'deadLetter', group: 'ledger', topic, handle, messageId: 'a1' });
  await scene.until(() => scene.idsThere('%DLQ%ledger').flat().length === 1, running);
  deepEqual(scene.idsThere(topic)[receipt?.queueId ?? -1], ['a1']);
  equal(scene.idsThere(topic).length, 3);
  equal(scene.old.topicSettings.get(topic)?.get('attributes'), '+message.type=FIFO');
  const config = { retryMaxTimes: 2, consumeMessageOrderly: true, consumeEnable: true };
  for (const { groups } of scene.there.brokers.values())
    deepEqual(groups.get('ledger'), { groupName: 'ledger', ...config });

  await here.call({ kind: 'topicPut', topic: 'clicks', queueCount: 1 });
  await scene.until(() => scene.idsThere('clicks').length === 1, running);
  await here.call({ kind: 'topicPut', topic: 'clicks', queueCount: 2 });
  const receipts = [
    ...(await here.send({ topic: 'clicks' })),
    ...(await here.send({ topic: 'clicks' })),
  ];
  deepEqual(receipts.map(({ queueId }) => queueId).sort(), [0, 1]);
  await scene.until(() => scene.idsThere('clicks')[0]?.length === 2, running);
  running.terminal.interruptNow();
  await scene.until(() => running.exit === 130, running);
});

test('a group may start at RocketMQ only when it has stopped here, and is told what it gets again', async (t) => {
  const { scene, send } = await aLine(t);
  await send('m1', 'm2', 'm3', 'm4');
  const [first, , third] = await scene.here.receive({ batchSize: 3 });
  await scene.here.ack(first?.handle ?? '', third?.handle ?? '');
  const running = scene.start(['export', THERE]);
  await scene.until(() => running.stdout.includes('next'), running);
  match(running.flat, /billing 1 consumer here next stop one consumer group here/);
  await scene.stopConsumers();
  match(running.flat, /billing may start at RocketMQ; it gets 1 message again/);
  deepEqual(scene.dueThere(), [['m2', 'm3', 'm4']]);
  running.terminal.interruptNow();
});

test('an unfinished message that the group has consumed at RocketMQ hides no repeat', async (t) => {
  const { scene, send } = await aLine(t);
  await send('m1', 'm2', 'm3');
  const [, ...later] = await scene.here.receive({ batchSize: 3 });
  await scene.here.ack(...later.map(({ handle }) => handle));
  await scene.stopConsumers();
  await scene.exported();
  scene.old.commit(TOPIC, GROUP, 0, 1);
  match((await scene.exported()).flat, /it gets 2 messages again/);
  deepEqual(scene.dueThere(), [['m2', 'm3']]);
});

test('the offsets of a group that consumes at RocketMQ are left alone, also when it pauses there', async (t) => {
  const { scene, send, consume } = await aLine(t);
  await send('m1', 'm2', 'm3');
  await consume(1);
  await scene.stopConsumers();
  scene.old.members.set(GROUP, 1);
  match((await scene.exported()).flat, /billing consumes at RocketMQ/);
  deepEqual(scene.dueThere(), [['m1', 'm2', 'm3']]);
  scene.old.commit(TOPIC, GROUP, 0, 2);
  scene.old.members.clear();
  await scene.exported();
  deepEqual(scene.dueThere(), [['m3']]);
});

test('a dead letter that is replayed after the offsets were set moves them back', async (t) => {
  const { scene, send, consume } = await aLine(t);
  const { here } = scene;
  await send('m1', 'm2', 'm3');
  await consume(1);
  const [{ handle = '' } = {}] = await here.receive({ batchSize: 1 });
  await here.call({ kind: 'deadLetter', group: GROUP, topic: TOPIC, handle, messageId: 'm2' });
  await consume(1);
  await scene.exported();
  deepEqual(scene.dueThere(), [[]]);
  const letters = { group: GROUP, offsets: [QueueOffset(0)], copyTo: null, isRepeated: false };
  await here.call({ kind: 'deadLetterReplay', ...letters, runId: 'r', dryRun: false });
  await scene.stopConsumers();
  await scene.exported();
  deepEqual(scene.dueThere(), [['m2', 'm3']]);
});

test('the retries of a pull consumer wait here for their time, and then reach its retry topic', async (t) => {
  const { scene } = await aLine(t);
  const { here } = scene;
  const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
  const receipts = [
    ...(await here.send({ messageId: 'm1' })),
    ...(await here.send({ messageId: 'm2' })),
  ];
  const pull = { filter: { tags: [] }, queueOffset: QueueOffset(0), countMax: 2, waitMs: 0 };
  await here.call({ kind: 'pull', ...queue, ...pull });
  for (const { physicalOffset } of receipts) {
    const back = { physicalOffset, copy: null, reconsumeTimes: 0, delayLevel: 9, isGivenUp: false };
    await here.call({ kind: 'sendBack', group: GROUP, ...back });
  }
  await here.call({ kind: 'offsetPut', ...queue, queueOffset: QueueOffset(2) });
  await scene.stopConsumers();
  const { flat } = await scene.exported();
  match(flat, /waits 2 delayed redeliveries in %RETRY%billing .*leave the export running/);
  await scene.clock.advanceSettling(300_000);
  match((await scene.exported()).flat, /nothing is left here/);
  deepEqual([scene.dueThere(), scene.dueThere(`%RETRY%${GROUP}`)], [[[]], [['m1', 'm2']]]);
  const [retry] = scene.old.queues.get(`%RETRY%${GROUP}/0`) ?? [];
  deepEqual([retry?.reconsumeTimes, retry?.properties.get('RETRY_TOPIC')], [1, TOPIC]);
});

test('it names delayed messages, open transactions and lite messages, and is not done while they wait', async (t) => {
  const { scene } = await aLine(t);
  await scene.here.send({ delayMs: 3_600_000 });
  await scene.here.send({ isTransactional: true });
  await scene.here.send({ liteTopic: 'session-7' });
  const { waiting, next } = (await scene.exported('-o', 'json')).json;
  deepEqual(waiting, [
    { kind: 'notExported', topic: `%LITE%${TOPIC}`, count: '1' },
    { kind: 'delayed', topic: TOPIC, count: '1' },
    { kind: 'transaction', topic: TOPIC, count: '1' },
  ]);
  equal(next, 'leave the export running: messages are waiting here');
});

test('a send without an answer is repeated only if RocketMQ does not show it, and that is counted', async (t) => {
  for (const [fate, text] of [
    ['unanswered', /^0 messages exported, 0 to go next/],
    ['dropped', /^2 messages exported, 0 to go; 2 may be at RocketMQ twice/],
  ] as const) {
    const { scene, send } = await aLine(t);
    await send('m1', 'm2');
    let count = 0;
    const fateOf = (request: Frame) => (isSend(request) && count++ === 0 ? fate : 'served');
    match((await scene.run(ONCE, { fateOf })).flat, text);
    deepEqual(scene.idsThere(), [['m1', 'm2']]);
  }
});

test('what RocketMQ loses is sent again, and no group skips the messages that take its place', async (t) => {
  const { scene, send, consume } = await aLine(t);
  await send('m1', 'm2', 'm3');
  await consume(3);
  await scene.exported();
  await scene.imported();
  scene.old.queues.get(`${TOPIC}/0`)?.splice(1);
  const natives = [1, 2, 3].map(() => scene.old.send(TOPIC, 0));
  match((await scene.exported()).stderr, /RocketMQ has lost exported messages from 1 on/);
  deepEqual(scene.dueThere(), [[...natives, 'm2', 'm3']]);
});

test('messages that leave this cluster before they are exported are a loss, with exit code 8', async (t) => {
  const { scene, send } = await aLine(t);
  const purge = async (topic: string) => {
    const beforeOffset = PhysicalOffset(2 ** 40);
    await scene.here.call({ kind: 'topicPurge', topic, beforeOffset, withDelayed: false });
  };
  await send('before the export');
  await purge(TOPIC);
  await scene.exported();
  await send('m1', 'm2');
  await scene.here.send({ topic: 'younger' });
  for (const topic of [TOPIC, 'younger']) await purge(topic);
  await send('m3');
  for (const _ of ['when it happens', 'at every later run']) {
    const { flat } = await scene.ends(8, ...ONCE);
    match(flat, /lost 3 messages expired or were purged/);
    doesNotMatch(flat, /nothing is left/);
  }
  deepEqual(scene.idsThere(), [['m3']]);
});

test('a queue that moves to and fro keeps its order, also if it moves during a survey', async (t) => {
  const { scene, send } = await aLine(t, ['broker-a', 'broker-b']);
  const { groups } = scene;
  const [a, b] = [groups.named('broker-a'), groups.named('broker-b')];
  await groups.createFixed([a]);
  await send('m1');
  await scene.exported();
  let hasMoved = false;
  // broker-b has answered before the queue came to it, and broker-a answers after it has come back.
  let surveyCount = 0;
  const before = async (name: string, { kind }: { readonly kind: string }) => {
    if (name !== 'broker-a' || kind !== 'exportSurvey' || ++surveyCount !== 2) return;
    await new Promise<void>((resolve) => void scene.clock.setTimer(10, resolve));
    await groups.move(0, b);
    await send('m2');
    await groups.move(0, a);
    await send('m3');
    hasMoved = true;
  };
  equal((await scene.run(ONCE, { before })).exit, 0);
  ok(hasMoved);
  await groups.move(0, b);
  await send('m4');
  await scene.exported();
  deepEqual(scene.idsThere(), [['m1', 'm2', 'm3', 'm4']]);
});

test('the spans of a deleted topic say nothing about the next one', async (t) => {
  const { scene, send } = await aLine(t, ['broker-a', 'broker-b']);
  const { groups } = scene;
  const [a, b] = [groups.named('broker-a'), groups.named('broker-b')];
  const toAndFro = async (there: string, back: string) => {
    await groups.move(0, b);
    await send(there);
    await groups.move(0, a);
    await send(back);
  };
  await groups.createFixed([a]);
  await toAndFro('m1', 'm2');
  // The survey that follows the beginning of the new topic's export misses its span in broker-b.
  let surveysLeft = Number.POSITIVE_INFINITY;
  const before = async (name: string, { kind }: { readonly kind: string }) => {
    if (name !== 'broker-a' || kind !== 'exportSurvey' || --surveysLeft !== 0) return;
    await new Promise<void>((resolve) => void scene.clock.setTimer(10, resolve));
    await toAndFro('n1', 'n2');
  };
  const running = scene.start(['export', THERE], { before });
  await scene.until(() => running.stdout.includes('next'), running);
  for (const each of [a, b]) await each.call({ kind: 'topicDelete', topic: TOPIC });
  await groups.createFixed([a]);
  surveysLeft = 2;
  await scene.until(() => scene.idsThere().flat().length === 4, running);
  deepEqual(scene.idsThere(), [['m1', 'm2', 'n1', 'n2']]);
  running.terminal.interruptNow();
  await scene.until(() => running.exit === 130, running);
});

test('a silent broker group holds up only its own messages, and no group is called ready', async (t) => {
  const { scene, send } = await aLine(t, ['broker-a', 'broker-b']);
  const running = scene.start(['export', THERE]);
  await scene.until(() => running.stdout.includes('next'), running);
  const shown = running.stdout;
  scene.groups.named('broker-b').isSilent = true;
  await send('m1');
  await scene.until(() => scene.idsThere().flat().length === 1, running);
  await scene.until(() => /broker-b.*trying again/s.test(running.stderr), running);
  equal(running.stdout, shown);
  running.terminal.interruptNow();
});

test('after a failover, offsets that were lost here and are used again skip nothing', async (t) => {
  const { scene, send } = await aLine(t);
  await send('m1');
  await scene.exported();
  const entries = [...scene.here.replica.applied];
  await send('lost');
  await scene.exported();
  scene.groups.all.length = 0;
  await scene.groups.add(t, 'broker-a', { survives: { entries, term: firstTermOf(1) } });
  await send('m2', 'm3');
  await scene.here.ack(...(await scene.here.receive({ batchSize: 2 })).map(({ handle }) => handle));
  await scene.exported();
  deepEqual(scene.dueThere(), [['lost', 'm2', 'm3']]);
});

test('a second export ends the first, and --end ends any, but not with messages left', async (t) => {
  const { scene, send } = await aLine(t);
  const first = scene.start(['export', THERE]);
  await scene.until(() => first.stdout.includes('next'), first);
  await scene.exported();
  await scene.until(() => first.exit === 9, first);
  match(first.stderr, /another export has taken over/);
  await send('m1');
  match((await scene.ends(4, 'export', '--end')).stderr, /1 message here may not be at RocketMQ/);
  match((await scene.ends(0, 'export', '--end', '--force', '--dry-run')).stdout, /^would end/);
  await scene.exported();
  equal((await scene.ends(0, 'export', '--end', '-o', 'json')).json.existed, true);
  equal((await scene.ends(0, 'export', '--end')).stdout, 'there is no export\n');
  await scene.ends(2, 'export');
  await scene.ends(2, 'export', THERE, '--force');
});

test('a refusal that will not pass ends it with the remedy, and the message is not passed', async (t) => {
  for (const [code, remedy] of [
    [13, /message m1 of payments.*maxMessageSize/s],
    [16, /ROCKETMQ_ACCESS_KEY/],
  ] as const) {
    const { scene, send } = await aLine(t);
    await send('m1');
    const fateOf = (request: Frame) => (isSend(request) ? { code, remark: 'no' } : 'served');
    const refused = await scene.run(ONCE, { fateOf });
    equal(refused.exit, 4);
    match(refused.stderr, remedy);
    await scene.exported();
    deepEqual(scene.idsThere(), [['m1']]);
  }
});

test('with a broker of RocketMQ down, --once fails instead of calling a group ready', async (t) => {
  const scene = await MigrationScene.open(t, { brokers: ['old-a', 'old-b'] });
  await scene.imported();
  await scene.exported();
  scene.broker('old-b').isDown = true;
  const { stdout, stderr } = await scene.ends(11, ...ONCE);
  deepEqual([stdout, /old-b/.test(stderr)], ['', true]);
});

test('--dry-run shows the topics and changes nothing on either side', async (t) => {
  const { scene, send } = await aLine(t);
  await send('m1');
  await scene.here.send({ topic: 'clicks' });
  await scene.here.call({ kind: 'groupPut', group: 'ledger', maxAttempts: 3 });
  const { appliedIndex } = scene.here.replica.state;
  const { flat } = await scene.ends(0, 'export', THERE, '--dry-run');
  match(flat, /clicks \d+ new 1 payments 1 1 1 new consumer groups at RocketMQ: ledger/);
  const { kind, newGroups } = (await scene.ends(0, 'export', THERE, '--dry-run', '-o', 'json'))
    .json;
  deepEqual([kind, newGroups], ['exportPlan', ['ledger']]);
  deepEqual([scene.idsThere(), scene.idsThere('clicks')], [[[]], []]);
  equal(scene.here.replica.state.appliedIndex, appliedIndex);
});

test('an import skips what this cluster has exported, but not what is sent on or another cluster has', async (t) => {
  const { scene, send } = await aLine(t);
  await send('m1');
  await scene.exported();
  const [copy] = scene.old.queues.get(`${TOPIC}/0`) ?? [];
  scene.old.send(TOPIC, 0, { properties: copy?.properties ?? new Map(), bornTimestampMs: 77 });
  await scene.imported();
  equal(scene.here.replica.state.queueRange(TOPIC, 0).next, 2);
  scene.groups.all.length = 0;
  await scene.groups.add(t, 'broker-a');
  await scene.imported();
  equal(scene.here.replica.state.queueRange(TOPIC, 0).next, 2);
  deepEqual(scene.old.queues.get(`${TOPIC}/0`)?.map(idOf), ['m1', 'm1']);
});

test('a topic that is left out is named, and so is one whose keys get other queues', async (t) => {
  const { scene, send } = await aLine(t);
  await send('m1');
  await scene.here.send({ topic: 'clicks' });
  const { flat } = await scene.exported('--without-topic', 'clicks');
  match(flat, /^1 message exported, 0 to go waits 1 message of clicks, which is not exported next/);
  deepEqual(scene.idsThere('clicks'), []);
  scene.old.addTopic(TOPIC, 2);
  deepEqual((await scene.exported('-o', 'json')).json.rekeyedTopics, [TOPIC]);
});

test('messages that retention removes at RocketMQ are not sent again', async (t) => {
  const { scene, send } = await aLine(t);
  await send('m1', 'm2');
  await scene.exported();
  scene.old.mins.set(`${TOPIC}/0`, 2);
  await send('m3');
  await scene.exported();
  deepEqual(scene.idsThere(), [['m1', 'm2', 'm3']]);
});

test('the plan and the run warn that RocketMQ does not store a key once', async (t) => {
  const { scene } = await aLine(t);
  await scene.here.call({
    kind: 'topicChange',
    topic: 'pay',
    mayCreate: true,
    messageTypes: [],
    onceMs: 60_000,
  });
  for (const mode of ['--dry-run', '--once'])
    match((await scene.run(['export', THERE, mode])).stderr, /topic pay cannot go back/);
  doesNotMatch((await scene.run([...ONCE, '--without-topic', 'pay'])).stderr, /cannot go back/);
});
