/** With default settings, retention removes nothing that a consumer group is owed. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { letsExpire } from '../../src/store/state/features/keeping/tables.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';
import { openGroups } from './groups-fixture.ts';
import { AGE_MS, HOUR_MS, openScene } from './keeping-scene.ts';
import { PullingMember, RETRY_MS } from './pulling-member.ts';

const OUTAGE_MS = 86 * HOUR_MS;

async function open(t: TestContext, options: Parameters<typeof openScene>[1] = {}) {
  const scene = await openScene(t, options);
  await scene.set({ queueCount: 1 });
  await scene.receive();
  const said = async (line: string) => {
    const { exit, stderr, stdout } = await runAt(scene, ...line.split(' '));
    equal(exit, 0, stderr);
    return stdout;
  };
  /** Retention removes only what lies before the last message of the log. */
  const age = async (ms = OUTAGE_MS) => {
    await scene.send({ topic: 'unread' });
    await scene.pass(ms);
  };
  return { ...scene, said, age };
}

test('a consumer that is down for 86 hours gets all of 100 messages', async (t) => {
  const { age, consumeAll, sendEach } = await open(t);
  const sent = Array.from({ length: 100 }, (_, at) => `m${at}`);
  await sendEach(...sent);
  await age();
  deepEqual(await consumeAll(), sent);
});

test('what is consumed, and a topic without a consumer group, expire by age', async (t) => {
  const { age, consumeAll, keptCount, send, sendEach, set } = await open(t);
  await set({ topic: 'other', queueCount: 1 });
  await send({ topic: 'other' });
  await sendEach('a');
  await consumeAll();
  await age();
  deepEqual([keptCount(), keptCount('other')], [0, 0]);
});

test('an unread dead letter can be replayed after any time', async (t) => {
  const { age, bury, consumeAll, said, sendEach } = await open(t);
  await sendEach('a');
  await bury();
  await age();
  await said(`dlq replay ${GROUP} --all`);
  deepEqual(await consumeAll(), ['a']);
});

test('the retry of a pull consumer waits for it', async (t) => {
  const scene = await openScene(t);
  const member = new PullingMember(scene);
  await scene.set({ queueCount: 1 });
  await scene.sendEach('a');
  await member.fail(await member.takeOne(TOPIC));
  await member.take(member.retryTopic);
  await scene.pass(RETRY_MS);
  await scene.send({ topic: 'unread' });
  await scene.pass(OUTAGE_MS);
  equal((await member.take(member.retryTopic)).length, 1);
});

test('an idle lite topic waits for a consumer that has been away for days', async (t) => {
  const { consumeAll, pass, send, set, subscribeLite } = await open(t);
  await send({ liteTopic: 'chat', messageId: 'a' });
  await subscribeLite('chat');
  await pass(HOUR_MS);
  await pass(HOUR_MS);
  await pass(OUTAGE_MS);
  await pass(HOUR_MS);
  await subscribeLite('chat');
  deepEqual(await consumeAll({ isLite: true }), ['a']);
  equal((await set({})).keepsOwed, true);
});

test('a maximum retention is the word of an operator, and applies', async (t) => {
  const { consumeAll, pass, sendEach, set } = await open(t);
  await set({ maxRetentionMs: HOUR_MS });
  await sendEach('a');
  await pass(HOUR_MS);
  deepEqual(await consumeAll(), []);
});

test('a refusal is recorded, shown and exported; the default is not exported', async (t) => {
  const { age, consumeAll, said, sendEach } = await open(t);
  match(await said(`topic set ${TOPIC} --no-keep-unconsumed --dry-run`), /now +keeps what its/);
  equal((await said('definitions export --only topics')).includes('keepUnconsumed'), false);
  await said(`topic set ${TOPIC} --no-keep-unconsumed`);
  match(await said(`topic describe ${TOPIC}`), /lets\sunconsumed\smessages\sexpire/);
  match(await said('definitions export --only topics'), /keepUnconsumed: false/);
  await sendEach('a');
  await age();
  deepEqual(await consumeAll(), []);
});

test('at level 7 an existing cluster keeps, whatever its founders have recorded', async (t) => {
  const { age, consumeAll, replica, said, sendEach, set } = await open(t, { featureLevel: 6 });
  await said('cluster settings set keep-unconsumed false --yes');
  equal((await set({ keepsUnconsumed: false })).keepsOwed, undefined);
  await sendEach('a');
  await replica.raiseLevel(7);
  await age();
  deepEqual(await consumeAll(), ['a']);
  equal((await set({ topic: 'new' })).keepsOwed, true);

  await said('cluster settings set keep-unconsumed false --yes');
  equal((await set({ topic: 'newer' })).keepsOwed, undefined);
  equal((await set({ topic: 'new' })).keepsOwed, true);
});

test('the catalogue brings a refusal to every broker group', async (t) => {
  const { b, clock, groups } = await openGroups(t, { joinsCatalogue: true });
  await clock.advanceSettling(6_000);
  const change = { kind: 'topicChange', topic: TOPIC, mayCreate: true, messageTypes: [] } as const;
  for (const [choice, keepsOwed] of [
    [{}, true],
    [{ keepsUnconsumed: false }, false],
  ] as const) {
    await b.call({ ...change, ...choice });
    await clock.advanceSettling(6_000);
    const refusals = groups.all.map(({ replica }) => letsExpire(replica.state.tables, TOPIC));
    deepEqual(refusals, [!keepsOwed, !keepsOwed, !keepsOwed]);
  }
});

test('pruning spares an unused consumer group that is owed messages, unless the loss is accepted', async (t) => {
  const { pass, replica, said, sendEach } = await open(t);
  await sendEach('a');
  await pass(10 * AGE_MS);
  match(await said('group list --unused-for 1d'), /billing .* its backlog/);
  match(await said('group prune --unused-for 1d --yes'), /^0 groups deleted/);
  match(await said('group prune --unused-for 1d --yes --accept-loss'), /a backlog of 1 message/);
  equal(replica.state.group(GROUP), null);
});
