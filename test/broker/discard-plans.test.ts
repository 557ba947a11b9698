/** Purges, deletions and a shorter retention discard no more than was confirmed. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import { GROUP_USE } from '../../src/broker/common/limits/metadata.ts';
import { liteHomeOf } from '../../src/broker/common/names.ts';
import { discardedCount, totalDiscards } from '../../src/protocol/requests/discards.ts';
import { encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { losses } from '../../src/store/state/tables/account/forms.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { handles, openMovedQueue } from './moved-queue-scene.ts';
import { runPlanned } from './planned-commands.ts';
import { PullingMember, RETRY_MS } from './pulling-member.ts';

const REFUSED = 4;
const DEPARTURE_MS = 120_000;

/** Of five ordered messages, two are acknowledged and the third is in flight. */
async function partlyConsumed(): Promise<Fixture> {
  const fixture = await openBroker();
  const { ack, clock, receive, send, serve } = fixture;
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  for (let at = 0; at < 5; at++) await send({ messageId: `m${at}`, messageGroup: 'k' });
  for (let at = 0; at < 2; at++) await ack(...handles(await receive({ batchSize: 1 })));
  await receive({ batchSize: 1, invisibleMs: 3_600_000 });
  await receive();
  await clock.advanceSettling(DEPARTURE_MS);
  return fixture;
}

const rewind = (fixture: Fixture) =>
  runPlanned(fixture, `group reset-offset ${GROUP} --topic ${TOPIC} --to earliest`);

/** The request's entry commits only after the next request has had its turn. */
async function leaveOpen({ clock, replica }: Fixture, request: () => Promise<unknown>) {
  replica.commitMode = 'held';
  void request();
  await clock.advanceSettling(0);
  void clock.advanceSettling(0).then(() => {
    replica.commitMode = 'auto';
    replica.commitOpen();
  });
}

function lossesIn({ replica }: Fixture): readonly string[] {
  const rows = [...replica.state.rows(losses).rows()];
  return rows.map(({ group, messageCount, topic }) => `${topic} ${group} ${messageCount}`).sort();
}

const COMMANDS = [
  [`topic purge ${TOPIC}`, TOPIC],
  [`topic delete ${TOPIC}`, TOPIC],
  [`group delete ${GROUP}`, GROUP],
  [`topic set ${TOPIC} --max-retention 1m`, TOPIC],
] as const;

for (const [line, types] of COMMANDS) {
  test(`${line} is refused if the consumer group was reset back after the plan`, async () => {
    const fixture = await partlyConsumed();
    const { exit, stderr } = await runPlanned(fixture, line, {
      types,
      meanwhile: () => rewind(fixture),
    });
    equal(exit, REFUSED, stderr);
    match(stderr, /would now \w+ 5 messages .* 3 were confirmed/s);
    await fixture.clock.advanceSettling(DEPARTURE_MS);
    deepEqual(lossesIn(fixture), []);
  });

  test(`${line} --yes prints its plan, and is bound to it`, async () => {
    const fixture = await partlyConsumed();
    const meanwhile = () => rewind(fixture);
    equal((await runPlanned(fixture, `${line} --yes`, { meanwhile })).exit, REFUSED);
    const { exit, stderr, stdout } = await runPlanned(fixture, `${line} --yes`);
    equal(exit, 0);
    match(stderr + stdout, /billing +5 |billing has not finished 5 messages/);
  });

  test(`${line} is refused if a reset back is still on its way into the log`, async () => {
    const fixture = await partlyConsumed();
    const { serve } = fixture;
    const back = { group: GROUP, topic: TOPIC, queueId: null, to: { kind: 'earliest' } } as const;
    const meanwhile = () =>
      leaveOpen(fixture, () =>
        serve({ kind: 'resetOffset', ...back, dryRun: false }, 'offsetReset'),
      );
    const { exit, stderr } = await runPlanned(fixture, line, { types, meanwhile });
    equal(exit, REFUSED, stderr);
  });

  test(`${line} takes what its plan has counted`, async () => {
    const fixture = await partlyConsumed();
    const { exit, stderr } = await runPlanned(fixture, line, { types });
    equal(exit, 0);
    match(stderr, /billing +3 +1|billing has not finished 3 messages: 1 in flight, 2 blocked/);
    await fixture.clock.advanceSettling(DEPARTURE_MS);
    deepEqual(lossesIn(fixture), [`${TOPIC} ${GROUP} 3`]);
  });
}

for (const [line, types] of COMMANDS.filter(([each]) => !each.startsWith('topic delete'))) {
  test(`${line} may be confirmed while producers send`, async () => {
    const fixture = await partlyConsumed();
    const meanwhile = () => fixture.send({ messageId: 'later' });
    equal((await runPlanned(fixture, line, { types, meanwhile })).exit, 0);
  });
}

test('a message that is on its way into the log keeps its topic from being deleted', async () => {
  const fixture = await partlyConsumed();
  const { send } = fixture;
  const meanwhile = () => leaveOpen(fixture, () => send({ messageId: 'later' }));
  const line = `topic delete ${TOPIC}`;
  equal((await runPlanned(fixture, line, { types: TOPIC, meanwhile })).exit, REFUSED);
  await send({ messageId: 'the topic takes messages again' });
});

const DAY_MS = 86_400_000;

/** The consumer group has acknowledged one of three messages, and has been away for four days. */
async function abandoned(): Promise<Fixture> {
  const fixture = await openBroker();
  const { ack, clock, receive, replica, send, serve } = fixture;
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  for (let at = 0; at < 3; at++) await send({ messageId: `m${at}` });
  await ack(...handles(await receive({ batchSize: 1 })));
  replica.loseLeadership(null);
  await clock.advanceSettling(4 * DAY_MS);
  replica.lead();
  await clock.advanceSettling(GROUP_USE.leadingMsMin);
  return fixture;
}

test('--no-keep-unconsumed counts what is older than the retention, and is bound to that', async () => {
  const fixture = await abandoned();
  await fixture.send({ messageId: 'young' });
  const line = `topic set ${TOPIC} --no-keep-unconsumed`;
  const unasked = await runPlanned(fixture, line);
  deepEqual([unasked.exit, unasked.changes], [2, []]);
  match(unasked.stderr, /billing has not finished 2 messages/);
  const meanwhile = () => rewind(fixture);
  equal((await runPlanned(fixture, `${line} --yes`, { meanwhile })).exit, REFUSED);
  equal((await runPlanned(fixture, `${line} --min-retention 5d`)).exit, 0);
  const shorter = await runPlanned(fixture, `topic set ${TOPIC} --min-retention 1d`);
  match(shorter.stderr, /billing has not finished 3 messages/);
});

test('--no-keep-unconsumed also counts the dead letters that then expire', async () => {
  const fixture = await openBroker();
  const member = new PullingMember(fixture);
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await fixture.send({ messageId: 'dead' });
  await member.fail(await member.takeOne(TOPIC), { isGivenUp: true });
  fixture.clock.jump(4 * DAY_MS);
  const { exit, stderr } = await runPlanned(fixture, `topic set ${TOPIC} --no-keep-unconsumed`);
  equal(exit, 2);
  match(stderr, /of %DLQ%billing, no consumer group has got 1 message/);
});

test('--lite-expiry counts the idle lite topics, as the account then does', async () => {
  const fixture = await openBroker();
  const { clock, receive, send } = fixture;
  const home = liteHomeOf(TOPIC);
  await send({ messageId: 'held', liteTopic: 'idle' });
  const names = { topic: TOPIC, group: GROUP, clientId: 'c1', liteTopics: ['idle'], from: null };
  await fixture.serve({ kind: 'liteSync', action: 'add', ...names }, 'liteSynced');
  await receive({ clientId: 'c1', isLite: true });
  for (const liteTopic of ['idle', 'active', 'unseen'])
    await send({ messageId: liteTopic, liteTopic });
  await clock.advanceSettling(3_600_000);
  await send({ messageId: 'young', liteTopic: 'active' });
  const { exit, stderr } = await runPlanned(fixture, `topic set ${TOPIC} --lite-expiry 30m`, {
    types: TOPIC,
  });
  equal(exit, 0);
  match(stderr, /billing has not finished 3 messages/);
  await clock.advanceSettling(2 * DEPARTURE_MS);
  deepEqual(lossesIn(fixture), [`${home} ${GROUP} 1`, `${home} ${GROUP} 2`]);
});

test('group prune --accept-loss takes the backlog that it has shown, and no more', async () => {
  const fixture = await abandoned();
  const line = 'group prune --unused-for 1d --accept-loss --yes';
  const back = { group: GROUP, topic: TOPIC, queueId: 0, queueOffset: QueueOffset(0) };
  // A request would count as a use.
  const records = encodeCommandRecord({ kind: 'offsetSave', ...back });
  const meanwhile = () => fixture.replica.propose({ records, messageRecordAt: [] });
  equal((await runPlanned(fixture, line, { meanwhile })).exit, REFUSED);
  const { exit, stderr } = await runPlanned(fixture, line);
  equal(exit, 0);
  match(stderr, /billing has not finished 3 messages/);
  deepEqual(lossesIn(fixture), [`${TOPIC} ${GROUP} 3`]);
});

test('a skipped retry is a loss in the account, also behind a retry of another topic', async () => {
  const fixture = await openBroker();
  const member = new PullingMember(fixture);
  for (const topic of ['other', TOPIC]) {
    await fixture.serve({ kind: 'topicPut', topic, queueCount: 1 }, 'topicPut');
    await fixture.send({ messageId: topic, topic });
    await member.fail(await member.takeOne(topic));
    await fixture.clock.advanceSettling(RETRY_MS);
  }
  const line = `group reset-offset ${GROUP} --topic ${TOPIC} --to latest --yes`;
  equal((await runPlanned(fixture, line)).exit, 0);
  await member.takeOne(member.retryTopic);
  deepEqual(lossesIn(fixture), [`${member.retryTopic} ${GROUP} 1`]);
  const { state } = fixture.replica;
  const key = { topicNumber: state.topicNumber(member.retryTopic), group: GROUP };
  const { acknowledged, skipped } = state.tables.groupAccounts.get(key) ?? {};
  deepEqual({ acknowledged, skipped }, { acknowledged: 1, skipped: 1 });
});

test('a topic that has got messages since the plan is not deleted', async () => {
  const fixture = await openBroker();
  await fixture.send({ messageId: 'seen' });
  const meanwhile = () => fixture.send({ messageId: 'later' });
  const { exit, stderr } = await runPlanned(fixture, `topic delete ${TOPIC}`, {
    types: TOPIC,
    meanwhile,
  });
  equal(exit, REFUSED);
  match(stderr, /Stop its producers/);
  ok(fixture.replica.state.topic(TOPIC));
});

test('a script must say --yes to a maximum retention only if that discards messages', async () => {
  const fixture = await partlyConsumed();
  equal((await runPlanned(fixture, `topic set ${TOPIC} --max-retention 1h`)).exit, 0);
  const refused = await runPlanned(fixture, `topic set ${TOPIC} --max-retention 1m`);
  deepEqual([refused.exit, refused.changes], [2, []]);
});

/** Deletes what the plan is about. @returns the plan, in the form of `lossesIn` */
async function deleteByPlan(fixture: Fixture, subject: { topic: string } | { group: string }) {
  const { discards } = await fixture.serve({ kind: 'discardPlan', ...subject }, 'discardsPlanned');
  const confirmed = { discards };
  if ('topic' in subject)
    await fixture.serve({ kind: 'topicDelete', ...subject, confirmed }, 'topicDeleted');
  else
    await fixture.serve(
      { kind: 'groupDelete', ...subject, withOffsets: true, withTopics: true, confirmed },
      'groupDeleted',
    );
  return totalDiscards(discards)
    .map((each) => `${each.topic} ${each.group} ${discardedCount(each)}`)
    .sort();
}

test("the plan of a consumer group's deletion counts its retries and dead letters as the account does", async () => {
  const fixture = await openBroker();
  const member = new PullingMember(fixture);
  for (const topic of [TOPIC, member.retryTopic])
    await fixture.serve({ kind: 'topicPut', topic, queueCount: 1 }, 'topicPut');
  await member.take(member.retryTopic);
  await fixture.send({ messageId: 'dead' });
  await member.failUntilDead(await member.takeOne(TOPIC));
  await fixture.send({ messageId: 'failed' });
  await member.fail(await member.takeOne(TOPIC), { delayLevel: 18 });
  await fixture.send({ messageId: 'unread' });
  await fixture.clock.advanceSettling(DEPARTURE_MS);
  const planned = await deleteByPlan(fixture, { group: GROUP });
  deepEqual(planned, [`%DLQ%${GROUP}  1`, `%RETRY%${GROUP}  1`, `${TOPIC} ${GROUP} 1`]);
  deepEqual(lossesIn(fixture), planned);
});

test("the plan of a topic's deletion counts its lite topics and delayed messages as the account does", async () => {
  const fixture = await openBroker();
  await fixture.send({ messageId: 'delayed', deliverAtMs: fixture.clock.wallMs() + 60_000 });
  await fixture.send({ messageId: 'lite', liteTopic: 'alice' });
  const planned = await deleteByPlan(fixture, { topic: TOPIC });
  equal(planned.length, 2);
  deepEqual(lossesIn(fixture), planned);
});

test('a deletion is refused for what another broker group has got since the plan', async (t) => {
  const { a, b, groups, moveTo, store } = await openMovedQueue(t);
  await store('a1');
  await moveTo(b);
  await store('b1');
  const question = { kind: 'discardPlan', topic: TOPIC } as const;
  const { discards } = await a.serve(question, 'discardsPlanned');
  deepEqual(totalDiscards(discards).map(discardedCount), [2]);
  await store('b2');
  for (const asked of groups.all) {
    const deletion = { kind: 'topicDelete', topic: TOPIC, confirmed: { discards } } as const;
    await rejects(asked.serve(deletion, 'topicDeleted'), { message: /discard 3 messages/ });
  }
  const confirmed = await b.serve(question, 'discardsPlanned');
  for (const asked of groups.all)
    await asked.serve({ kind: 'topicDelete', topic: TOPIC, confirmed }, 'topicDeleted');
  equal(b.replica.state.topic(TOPIC), null);
});
