/** An operator ends a consumer group's subscription to one topic. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { retentionChecks } from '../../src/broker/group/admin/plan/retention-checks.ts';
import { topicsConsumedBy } from '../../src/broker/group/core/metadata/group-topics.ts';
import { discardedCount, sumOfDiscards } from '../../src/protocol/requests/discards.ts';
import type { UnsubscribedPart } from '../../src/protocol/requests/unsubscribe.ts';
import { booksOf } from './books-scene.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { openGroups } from './groups-fixture.ts';
import { AGE_MS, HOUR_MS, openScene } from './keeping-scene.ts';

const OTHER = 'refunds';
const REQUEST = { kind: 'groupUnsubscribe', group: GROUP, topic: TOPIC, actor: 'ann' } as const;

function lostCount({ parts }: { readonly parts: readonly UnsubscribedPart[] }): number {
  return discardedCount(sumOfDiscards(parts[0]!.discards));
}

/** The group has acknowledged one of five messages and holds one. It also reads another topic. */
async function open(t: TestContext) {
  const scene = await openScene(t);
  for (const topic of [TOPIC, OTHER]) await scene.set({ topic, queueCount: 1 });
  await scene.sendLarge(...'abcde');
  const [first] = await scene.receive({ batchSize: 2, invisibleMs: 12 * HOUR_MS });
  await scene.ack(first!.handle);
  await scene.receive({ topic: OTHER });
  const plan = () =>
    scene.serve({ ...REQUEST, isDryRun: true, confirmed: [] }, 'groupUnsubscribed');
  const confirm = ({ ids, parts: confirmed }: Awaited<ReturnType<typeof plan>>) =>
    scene.serve({ ...REQUEST, isDryRun: false, confirmed, ids }, 'groupUnsubscribed');
  return { ...scene, confirm, losses: booksOf(scene).losses, plan };
}

test('the plan counts what is discarded, the account names the decision, and the log is free', async (t) => {
  const scene = await open(t);
  const { keptCount, losses, pass, replica, send } = scene;
  await send({ topic: OTHER });
  await pass(AGE_MS);
  const run = (...more: readonly string[]) =>
    runAt(scene, 'group', 'unsubscribe', GROUP, '--topic', TOPIC, ...more);
  match(
    (await run('--dry-run')).stdout,
    /would be unsubscribed .*\ndiscarding 4 messages: 3 waiting, 1 in flight/,
  );
  equal((await run()).exit, 2, 'it asks first');
  equal(keptCount(), 4);
  match((await run('--yes')).stdout, /billing unsubscribed .*\ndiscarding 4 messages/);
  deepEqual(await losses(), ['billing 0@1-5 4 unsubscribed']);
  deepEqual(topicsConsumedBy(replica.state, GROUP), [OTHER]);
  await pass(0);
  deepEqual([keptCount(), keptCount(OTHER)], [0, 1]);
  match((await run('--yes')).stdout, /has no subscription to topic payments/);
});

test('it is refused while a member reads the topic', async (t) => {
  const { plan } = await open(t);
  await rejects(plan(), /Consumer c1 of consumer group "billing" still subscribes/);
});

test('messages that are stored after the plan go too, but a reset since then refuses it', async (t) => {
  const { confirm, losses, pass, plan, reset, sendEach } = await open(t);
  await pass(0);
  const outdated = await plan();
  await reset('earliest');
  await rejects(confirm(outdated), /would now lose 5 messages .* only 4 were confirmed/);
  const planned = await plan();
  await sendEach('f');
  equal(lostCount(await confirm(planned)), 6);
  deepEqual(await losses(), ['billing 0@0-6 6 unsubscribed ann']);
});

test('it takes the lite topics too, and spares a later topic of the name', async (t) => {
  const { confirm, pass, plan, receive, replica, send, serve, set, subscribeLite } = await open(t);
  await subscribeLite('chat');
  await send({ liteTopic: 'chat' });
  await pass(HOUR_MS);
  const planned = await plan();
  equal(lostCount(await confirm(planned)), 5);
  deepEqual(topicsConsumedBy(replica.state, GROUP), [OTHER]);
  await serve({ kind: 'topicDelete', topic: TOPIC }, 'topicDeleted');
  await set({});
  await receive();
  await pass(0);
  await rejects(confirm(planned), { code: 'topicNotFound' });
});

test('check suggests it when the running members name only other topics', async (t) => {
  const { broker, clock, pass, receive } = await open(t);
  const remedies = async () =>
    retentionChecks(await broker.outlook.withDropped(), clock.wallMs(), false).flatMap(
      ({ id, remedy }) => (id === 'droppedTopics' ? [remedy] : []),
    );
  await receive({ topic: OTHER });
  deepEqual(await remedies(), [], 'the backlog is young');
  await pass(2 * HOUR_MS);
  deepEqual(await remedies(), [], 'the group is only stopped');
  await receive({ topic: OTHER });
  match((await remedies()).join(), /`mq-raft group unsubscribe billing --topic payments`$/);
  await receive({ batchSize: 1 });
  deepEqual(await remedies(), [], 'a member is only slow');
});

test('no broker group tells the others of the subscription again', async (t) => {
  const { a, clock, groups } = await openGroups(t, { joinsCatalogue: true });
  await clock.advanceSettling(6_000);
  await a.call({ kind: 'topicChange', topic: TOPIC, mayCreate: true, messageTypes: [] });
  await clock.advanceSettling(6_000);
  await a.call({ kind: 'subscribe', group: GROUP, topics: [TOPIC] });
  await clock.advanceSettling(6_000);
  const subscriberCount = () =>
    groups.all.filter(({ replica }) => topicsConsumedBy(replica.state, GROUP).length > 0).length;
  equal(subscriberCount(), 3);
  for (const each of groups.all) await each.call({ ...REQUEST, isDryRun: false, confirmed: [] });
  a.replica.loseLeadership(null);
  a.replica.lead();
  await clock.advanceSettling(6_000);
  equal(subscriberCount(), 0);
});
