import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate as turn } from 'node:timers/promises';
import { RETENTION } from '../../src/broker/common/limits/retention.ts';
import { Needs } from '../../src/store/state/features/keeping/needs.ts';
import { GROUP, ids, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { openGroups } from './groups-fixture.ts';
import { AGE_MS, HOUR_MS, openScene } from './keeping-scene.ts';
import { PullingMember, RETRY_MS } from './pulling-member.ts';

const LETTERS = `%DLQ%${GROUP}`;
const RETRIES = `%RETRY%${GROUP}`;

async function open(t: TestContext) {
  const scene = await openScene(t);
  await scene.set({ queueCount: 1, keepsUnconsumed: true });
  const consume = async (batchSize: number) => {
    const messages = await scene.receive({ batchSize });
    await scene.ack(...messages.map(({ handle }) => handle));
    return ids(messages);
  };
  return { ...scene, consume };
}

for (const [limit, settings] of [
  ['the age of the log', {}],
  ['a maximum retention', { maxRetentionMs: HOUR_MS }],
] as const) {
  const lifeMs = 'maxRetentionMs' in settings ? HOUR_MS : AGE_MS;

  test(`${limit} takes what is consumed, and stops at what waits or is in flight`, async (t) => {
    const { consume, keptCount, pass, receive, replica, sendEach, sendLarge, set } = await open(t);
    await set(settings);
    await sendEach('a');
    await sendLarge('b', 'c');
    await consume(1);
    await receive({ batchSize: 1 });
    await pass(lifeMs);
    equal(keptCount(), 2);
    const index = replica.state.appliedIndex;
    await pass(0);
    equal(replica.state.appliedIndex, index, 'a held log is not written to');
    deepEqual(await consume(9), ['b', 'c']);
  });

  test(`${limit} yields to a reset that is in the log but not yet applied`, async (t) => {
    const { clock, consume, keptCount, receive, replica, reset, sendEach, set } = await open(t);
    await set(settings);
    await sendEach('a', 'b', 'c');
    await consume(3);
    clock.advance(lifeMs - RETENTION.checkPeriodMs / 2);
    await turn();
    // The first use after a day is an entry of its own.
    await receive();
    replica.commitMode = 'held';
    const resetting = reset('earliest');
    await clock.advanceSettling(2 * RETENTION.checkPeriodMs);
    ok(replica.openCount > 1, 'the removal follows the reset');
    replica.commitMode = 'auto';
    replica.commitOpen();
    await resetting;
    equal(keptCount(), 3);
  });

  test(`${limit} spares an unread dead letter and its original, until the replay is consumed`, async (t) => {
    const { broker, bury, consume, keptCount, pass, sendEach, set } = await open(t);
    await set({ ...settings, keepsUnconsumed: false });
    await sendEach('a', 'b');
    await bury();
    await consume(1);
    await set({ keepsUnconsumed: true });
    await sendEach('c');
    await consume(1);
    await pass(lifeMs);
    deepEqual([keptCount(), keptCount(LETTERS)], [3, 1]);
    const replay = await runAt({ broker }, 'dlq', 'replay', GROUP, '--all');
    equal(replay.exit, 0, replay.stderr);
    await pass(0);
    deepEqual(await consume(9), ['a']);
    await pass(0);
    ok(keptCount() <= 1);
  });
}

test('a topic waits for its first consumer group, but not for the successor of a deleted one', async (t) => {
  const { consume, keptCount, pass, sendEach, serve, set } = await open(t);
  await set({ maxRetentionMs: HOUR_MS });
  await sendEach('a', 'b');
  await pass(AGE_MS);
  deepEqual(await consume(1), ['a']);
  await pass(HOUR_MS);
  const deletion = { group: GROUP, withOffsets: false, withTopics: false };
  await serve({ kind: 'groupDelete', ...deletion }, 'groupDeleted');
  await sendEach('c');
  await pass(AGE_MS);
  equal(keptCount(), 1);
});

test('a topic that keeps nothing loses its messages to age, up to the first that another keeps', async (t) => {
  const { keptCount, pass, send, sendLarge, set } = await open(t);
  await set({ topic: 'other', queueCount: 1 });
  await send({ topic: 'other' });
  await sendLarge('a');
  await send({ topic: 'other' });
  await sendLarge('b');
  await pass(AGE_MS);
  deepEqual([keptCount(), keptCount('other')], [2, 1]);
  await set({ keepsUnconsumed: false });
  await pass(0);
  equal(keptCount('other'), 0);
});

test('retries, dead letters and lite topics are kept for as long as a topic that they serve is', async (t) => {
  const { receive, replica, send, serve, set } = await open(t);
  await send({ liteTopic: 'chat' });
  await receive();
  await serve(
    { kind: 'groupChange', group: GROUP, mayCreate: false, deadLetterTopic: 'graves' },
    'groupChanged',
  );
  const names = [RETRIES, 'graves', `%LITE%${TOPIC}`, LETTERS, '%RETRY%other'];
  const kept = () => names.map((name) => new Needs(replica.state.tables).keeps(name));
  deepEqual(kept(), [true, true, true, false, false]);
  await set({ topic: 'other', keepsUnconsumed: true });
  await set({ keepsUnconsumed: false });
  deepEqual(kept(), [false, false, false, false, false]);
});

test('a full disk names who holds the log, and each way out works on it', async (t) => {
  const scene = await open(t);
  const { bury, disk, pass, send, sendEach } = scene;
  const refusal = () =>
    send({}).then(
      () => '',
      ({ message }: Error) => message,
    );
  const follow = async (text: string, which: number, ...more: readonly string[]) => {
    const command = [...text.matchAll(/`mq-raft ([^`]+)`/g)][which]?.[1] ?? '';
    const { exit, stderr } = await runAt(scene, ...command.split(' '), ...more);
    equal(exit, 0, stderr);
    await pass(0);
  };
  await sendEach('a', 'b', 'c');
  disk.level = 'full';
  match(
    await refusal(),
    /topic payments holds .+ with 3 messages, and has no consumer group.*retention-hours/,
  );
  await bury();
  await scene.receive({ batchSize: 1 });
  await pass(AGE_MS);
  const byGroup = await refusal();
  match(byGroup, /group billing holds .+ of log with 2 messages unconsumed in topic payments; run/);
  await follow(byGroup, 0);
  const byLetter = await refusal();
  match(byLetter, /group billing holds .+ with 1 dead letter unread in topic %DLQ%billing; replay/);
  await follow(byLetter, 1, '--yes');
  match(await refusal(), /without a restart\.$/);
  equal((await runAt(scene, 'topic', 'set', TOPIC, '--no-keep-unconsumed')).exit, 0);
});

test('the first refusal names the holder, however slow the scan is', async (t) => {
  const { clock, disk, send } = await open(t);
  await send({});
  disk.level = 'full';
  let nowMs = clock.monotonicMs();
  t.mock.method(clock, 'monotonicMs', () => (nowMs += 10));
  await rejects(send({}), /topic payments holds/);
});

test('a retry of a pull consumer holds the log, until the reset that the refusal names', async (t) => {
  const scene = await open(t);
  const { disk, keptCount, pass, send, set } = scene;
  const member = new PullingMember(scene);
  await send({});
  await member.fail(await member.takeOne(TOPIC));
  await member.take(RETRIES);
  await pass(RETRY_MS);
  await set({ topic: 'other' });
  await send({ topic: 'other' });
  await pass(AGE_MS);
  equal(keptCount(RETRIES), 1);
  disk.level = 'full';
  await rejects(send({}), /reset-offset billing --topic %RETRY%billing --to latest/);
  const { exit, stderr } = await runAt(
    scene,
    'group',
    'reset-offset',
    GROUP,
    '--topic',
    RETRIES,
    '--to',
    'latest',
  );
  equal(exit, 0, stderr);
  await pass(0);
  equal(keptCount(RETRIES), 0);
});

test('at level 6 the setting of the cluster is the choice for new topics, also under a leader without it', async (t) => {
  const first = await openScene(t, { featureLevel: 6, keepsUnconsumed: true, isFounder: true });
  await first.send({ topic: 'automatic' });
  await first.set({ topic: 'chosen', keepsUnconsumed: false });
  await first.set({ topic: 'chosen', queueCount: 9 });
  await first.set({ topic: 'RMQ_SYS_TRACE_TOPIC' });
  await first.pass(0);
  const second = await openScene(t, { featureLevel: 6, log: first.replica.applied });
  await second.serve({ kind: 'topicPut', topic: 'later', queueCount: 1 }, 'topicPut');
  await second.replica.commit({
    kind: 'settingPut',
    topic: '',
    key: 'keep-unconsumed',
    value: 'false',
  });
  await second.set({ topic: 'last' });
  const { topics } = await second.serve({ kind: 'topicList' }, 'topicList');
  deepEqual(
    topics.flatMap((each) => (each.keepsUnconsumed ? each.topic : [])),
    ['automatic', 'later'],
  );
});

test('the catalogue brings the choice to every broker group', async (t) => {
  const { b, clock, groups } = await openGroups(t, { joinsCatalogue: true });
  await clock.advanceSettling(6_000);
  for (const keepsUnconsumed of [true, false]) {
    await b.call({
      kind: 'topicChange',
      topic: TOPIC,
      mayCreate: true,
      messageTypes: [],
      keepsUnconsumed,
    });
    await clock.advanceSettling(6_000);
    const kept = groups.all.map(({ replica }) => new Needs(replica.state.tables).keeps(TOPIC));
    deepEqual(kept, [keepsUnconsumed, keepsUnconsumed, keepsUnconsumed]);
  }
});

test('the commands set it, show it, and carry it in definitions', async (t) => {
  const scene = await openScene(t);
  const said = async (line: string) => (await runAt(scene, ...line.split(' '))).stdout;
  match(await said('topic create orders --keep-unconsumed'), /8 queues, never expires unconsumed/);
  match(await said('topic set orders --max-retention 6h'), /at most 6 hours, never expires uncon/);
  match(await said('topic set orders --no-keep-unconsumed --dry-run'), /after {2}lets unconsumed/);
  match(await said('topic describe orders'), /never expires unconsumed messages/);
  equal(JSON.parse(await said('topic describe orders -o json')).topic.keepUnconsumed, true);
  match(await said('definitions export --only topics'), /keepUnconsumed: true/);
  match(await said('topic set orders --no-keep-unconsumed'), /lets unconsumed messages expire/);
});
