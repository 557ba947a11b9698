import { deepEqual, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { RETENTION } from '../../src/broker/common/limits/retention.ts';
import { retentionChecks } from '../../src/broker/group/admin/plan/retention-checks.ts';
import { MetricsText } from '../../src/node/monitoring/metrics-text.ts';
import { writeOutlook } from '../../src/node/monitoring/outlook-metrics.ts';
import { OUTLOOK_LISTED_MAX, retentionOutlook } from '../../src/protocol/requests/outlook.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { AGE_MS, HOUR_MS, openScene } from './keeping-scene.ts';

async function open(t: TestContext, keepsUnconsumed = true) {
  const scene = await openScene(t, { keepsUnconsumed });
  const { broker, clock } = scene;
  await scene.set({ queueCount: 1 });
  await scene.receive();
  const warnings = async () =>
    retentionChecks(await broker.outlook.latest(), clock.wallMs(), false)
      .filter(({ verdict }) => verdict !== 'ok')
      .map(({ observed }) => observed);
  return { ...scene, warnings };
}

test('a day before they expire, unconsumed messages are counted, and consumed or younger ones are not', async (t) => {
  const { ack, broker, pass, receive, send, sendEach, warnings } = await open(t, false);
  await send(...Array.from({ length: 1_000 }, (_, at) => ({ messageId: `m${at}` })));
  await sendEach('a', 'b', 'closes the segment');
  const [, done] = await receive({ batchSize: 2 });
  await ack(done!.handle);
  await pass(AGE_MS - 25 * HOUR_MS);
  await sendEach('young', 'younger');
  deepEqual(await warnings(), []);
  await pass(19 * HOUR_MS);
  deepEqual(await warnings(), [
    'billing has 1,001 messages that expire in 6 hours (topic payments)',
  ]);
  const text = new MetricsText();
  writeOutlook(text, await broker.outlook.latest(), 9);
  match(
    text.toString(),
    /^mqraft_expiring_messages\{topic="payments",consumer_group="billing"\} 1001$/m,
  );
});

test('a short retention is no news while the group keeps up, but it is without a consumer', async (t) => {
  const { pass, receive, sendEach, set, warnings } = await open(t);
  await set({ maxRetentionMs: 6 * HOUR_MS });
  await sendEach('a');
  await receive();
  deepEqual(await warnings(), []);
  await pass(5 * 60_000);
  deepEqual(await warnings(), ['billing has 1 message that expires in 6 hours (topic payments)']);
});

test('a minimum retention puts the warning off, and unread dead letters have one', async (t) => {
  const { pass, receive, sendEach, serve, set, warnings } = await open(t, false);
  await set({ minRetentionMs: 2 * AGE_MS });
  await sendEach('a', 'b');
  const [{ handle } = { handle: '' }] = await receive({ batchSize: 1 });
  await serve(
    { kind: 'deadLetter', group: GROUP, topic: TOPIC, handle, messageId: 'a' },
    'deadLettered',
  );
  await sendEach('c');
  await pass(AGE_MS - HOUR_MS);
  deepEqual(await warnings(), [
    'billing has 1 dead letter that expires in 60 minutes (topic %DLQ%billing)',
  ]);
});

test('what a topic keeps does not expire, and is reported once it holds the log', async (t) => {
  const { pass, sendLarge, warnings } = await open(t);
  await sendLarge('a', 'b');
  await pass(AGE_MS - HOUR_MS);
  deepEqual(await warnings(), []);
  await pass(HOUR_MS);
  match(
    (await warnings()).join(),
    /^consumer group billing holds .+ with 2 messages unconsumed in topic payments$/,
  );
});

test('the answer is bounded, and those of broker groups add up', async (t) => {
  const { pass, receive, sendEach, serve, set } = await open(t);
  for (let at = 0; at < OUTLOOK_LISTED_MAX; at++) await receive({ group: `g${at}` });
  await set({ maxRetentionMs: HOUR_MS });
  await sendEach('a');
  await pass(HOUR_MS / 2);
  const one = await serve({ kind: 'retentionOutlook' }, 'retentionOutlook');
  deepEqual([one.expiring.length, one.expiringCount], [OUTLOOK_LISTED_MAX, OUTLOOK_LISTED_MAX + 1]);
  const both = retentionOutlook.routing.merge?.(one, one);
  deepEqual(
    both?.expiring,
    one.expiring.map((each) => ({ ...each, messageCount: 2 })),
  );
  equal(
    (await serve({ kind: 'retentionOutlook', topic: 'other' }, 'retentionOutlook')).expiringCount,
    0,
  );
});

test('a backlog that is too large to be carried is reported two days before it holds the log', async (t) => {
  const { carriedCountMax } = RETENTION;
  Object.assign(RETENTION, { carriedCountMax: 2 });
  t.after(() => Object.assign(RETENTION, { carriedCountMax }));
  const { broker, pass, sendEach, warnings } = await open(t);
  await sendEach('a', 'b');
  await pass(25 * HOUR_MS);
  deepEqual(await warnings(), []);
  await sendEach('c');
  await pass(0);
  match((await warnings()).join(), /^consumer group billing holds .+ with 3 messages/);
  const text = new MetricsText();
  writeOutlook(text, await broker.outlook.latest(), 9);
  match(text.toString(), /^mqraft_large_backlog_messages\{.*"billing"\} 3$/m);
});
