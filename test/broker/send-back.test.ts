/** Each failure of a pulling consumer leads to a retry or a dead letter; only a repeated request leads to nothing new. */
import { deepEqual, equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { advance, PhysicalOffset } from '../../src/base/units.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import { type Fixture, GROUP, ids, openBroker, outgoing, TOPIC } from './broker-fixture.ts';
import { openClassic } from './classic-client.ts';
import { PullingMember, RETRY_MS } from './pulling-member.ts';

/** Until members that pulled are given up. */
const SILENCE_MS = 4 * 60_000;
/** Until a group whose members have gone can be deleted. */
const DEPARTURE_MS = 15_000;
const NO_RETRY = { retriesMax: 0 } as const;

async function start(t: TestContext) {
  const fixture = await openBroker();
  t.after(() => fixture.broker.close());
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await fixture.send({ messageId: 'a' });
  const member = new PullingMember(fixture);
  return { ...fixture, member, message: await member.takeOne(TOPIC) };
}

function rewind({ serve }: Fixture) {
  const where = { group: GROUP, topic: TOPIC, queueId: null, dryRun: false };
  return serve({ kind: 'resetOffset', ...where, to: { kind: 'earliest' } }, 'offsetReset');
}

/** What a member that receives gets once the others are gone. */
async function handedOver({ clock, receive }: Fixture, group = GROUP, topic = TOPIC) {
  await clock.advanceSettling(SILENCE_MS);
  const first = await receive({ group, topic });
  await clock.advanceSettling(100);
  return [...first, ...(await receive({ group, topic }))];
}

test('a replayed dead letter that fails is retried, then dead again', async (t) => {
  const { member, message } = await start(t);
  await member.failUntilDead(message);
  deepEqual(await member.replay(0), ['replayed']);
  await member.failUntilDead(await member.takeOne(member.retryTopic));
  equal((await member.letters()).length, 2);
});

test('a message that fails after a reset is retried, then dead again', async (t) => {
  const fixture = await start(t);
  const { member, message } = fixture;
  await member.failUntilDead(message);
  await rewind(fixture);
  await member.failUntilDead(await member.takeOne(TOPIC));
  equal((await member.letters()).length, 2);
});

test('the same record dies again after a reset, after a replay, after a purge, and much later', async (t) => {
  const fixture = await start(t);
  const { clock, member, message, replica, serve } = fixture;
  const topic = `%DLQ%${GROUP}`;
  const purge = { topic, beforeOffset: PhysicalOffset(2 ** 40), withDelayed: false };
  const steps = [
    () => rewind(fixture),
    () => member.replay(1),
    () => serve({ kind: 'topicPurge', ...purge }, 'topicPurged'),
    () => clock.advanceSettling(61_000),
  ];
  await member.fail(message, NO_RETRY);
  for (const [at, step] of steps.entries()) {
    await step();
    await member.fail(message, NO_RETRY);
    equal(replica.state.queueRange(topic, 0).next, at + 2);
  }
});

/** Each gives the message to the group anew. */
const REOPENINGS: Readonly<Record<string, (fixture: Fixture) => Promise<unknown>>> = {
  'a reset': rewind,
  'the deletion of its group': ({ serve }) => {
    const deletion = { group: GROUP, withOffsets: true, withTopics: false };
    return serve({ kind: 'groupDelete', ...deletion }, 'groupDeleted');
  },
};

for (const [name, reopen] of Object.entries(REOPENINGS)) {
  test(`a record that dies again after ${name} gets one new letter, under any leader`, async (t) => {
    const fixture = await start(t);
    const { clock, member, message } = fixture;
    await member.fail(message, NO_RETRY);
    await clock.advanceSettling(DEPARTURE_MS);
    await reopen(fixture);
    const again = await member.takeOne(TOPIC);
    let log = fixture.replica.applied;
    for (const request of ['the death', 'its repetition']) {
      const successor = await openBroker({ clock, log });
      t.after(() => successor.broker.close());
      await new PullingMember(successor).fail(again, NO_RETRY);
      equal(successor.replica.state.queueRange(`%DLQ%${GROUP}`, 0).next, 2, request);
      log = successor.replica.applied;
    }
  });
}

test('two groups that share a dead-letter topic each have their letter', async (t) => {
  const fixture = await start(t);
  const members = ['one', 'two'].map((group) => new PullingMember(fixture, group));
  for (const group of ['one', 'two']) {
    const policy = { group, deadLetterTopic: 'graves', mayCreate: true };
    await fixture.serve({ kind: 'groupChange', ...policy }, 'groupChanged');
  }
  for (const member of members) await member.failUntilDead(await member.takeOne(TOPIC));
  for (const member of members) await member.fail(fixture.message, NO_RETRY);
  for (const member of members) equal((await member.letters()).length, 2);
});

test('a request that is repeated, also to a new leader, makes one copy', async (t) => {
  const { clock, member, message, replica } = await start(t);
  const failThrice = async (failed: typeof message) => {
    await Promise.all([member.fail(failed), member.fail(failed)]);
    replica.loseLeadership(null);
    replica.lead();
    await member.fail(failed);
  };
  await failThrice(message);
  await clock.advanceSettling(RETRY_MS);
  await failThrice(await member.takeOne(member.retryTopic));
  equal((await member.letters()).length, 1);
});

/** Two messages that differ in nothing but their place. */
async function twins(t: TestContext) {
  const fixture = await start(t);
  for (const clientId of ['p1', 'p2']) {
    const messages = [outgoing({ messageId: 'twin' })];
    await fixture.serve({ kind: 'send', messages, clientId }, 'sent');
  }
  const messages = await fixture.member.take(TOPIC);
  equal(messages.length, 2);
  return { ...fixture, messages };
}

for (const maker of ['broker', 'member']) {
  test(`equal messages each have their retry, also when it is handed over (copies by the ${maker})`, async (t) => {
    const fixture = await twins(t);
    const more = maker === 'member' ? { copy: outgoing({ messageId: 'twin' }) } : {};
    for (const message of fixture.messages) await fixture.member.fail(message, more);
    const offsets = (await handedOver(fixture)).map(({ queueOffset }) => queueOffset).sort();
    deepEqual(offsets, maker === 'member' ? [3, 4] : [1, 2]);
  });
}

test("a member's copy comes as it was sent, to its consumer group alone, and no equal message stands in", async (t) => {
  const fixture = await start(t);
  const { clock, member, message, receive, send } = fixture;
  await send({ messageId: 'lap', tag: 'paid' });
  await member.take(TOPIC);
  const copy = outgoing({ messageId: 'lap', tag: 'changed', bornTimestampMs: 1 });
  await member.fail(message, { copy });
  await clock.advanceSettling(SILENCE_MS);
  const poll = () => receive({ filter: { tags: ['paid'] } });
  const first = await poll();
  await clock.advanceSettling(100);
  deepEqual(
    [...first, ...(await poll())].map(({ tag }) => tag),
    ['changed'],
  );
  const others = await receive({ group: 'audit' });
  deepEqual([others.length, await member.letters()], [2, []]);
});

test("POP consumers get the replayed letter of a member's copy once, also without its original", async (t) => {
  const fixture = await start(t);
  const { member, message, receive, serve } = fixture;
  const copy = outgoing({ messageId: 'failing', bornTimestampMs: 1 });
  await member.fail(message, { copy, ...NO_RETRY });
  await handedOver(fixture);
  const beforeOffset = advance(message.physicalOffset, 1);
  await serve(
    { kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: false },
    'topicPurged',
  );
  deepEqual(await member.replay(0, 0), ['replayed', 'replayed']);
  deepEqual([ids(await receive()), await receive({ group: 'audit' })], [['failing'], []]);
});

test('equal messages each come again for the replayed copies of their member', async (t) => {
  const fixture = await twins(t);
  const copy = outgoing({ messageId: 'twin', bornTimestampMs: 1 });
  for (const message of fixture.messages) await fixture.member.fail(message, { copy, ...NO_RETRY });
  deepEqual(await fixture.member.replay(0, 1), ['replayed', 'replayed']);
  deepEqual(ids(await handedOver(fixture)), ['twin', 'twin']);
});

for (const kind of ['pull', 'POP']) {
  test(`the replayed letter of a ${kind} consumer is not taken for an equal message once its original is gone`, async (t) => {
    const fixture = await start(t);
    const { member, receive, serve } = fixture;
    const send = (clientId: string) =>
      serve({ kind: 'send', messages: [outgoing({ messageId: 'twin' })], clientId }, 'sent');
    await member.take(TOPIC);
    await send('p1');
    if (kind === 'pull') await member.fail(await member.takeOne(TOPIC), NO_RETRY);
    else {
      const { handle, messageId } = (await handedOver(fixture))[0]!;
      const name = { group: GROUP, topic: TOPIC, handle, messageId };
      await serve({ kind: 'deadLetter', ...name }, 'deadLettered');
    }
    const beforeOffset = (await send('p2')).receipts[0]!.physicalOffset;
    await serve(
      { kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: false },
      'topicPurged',
    );
    await member.takeOne(TOPIC);
    deepEqual(await member.replay(0), ['replayed']);
    deepEqual([await handedOver(fixture), await receive()], [[], []]);
    equal((await member.letters()).length, 2);
  });
}

test('of equal messages, the one that died is replayed', async (t) => {
  const fixture = await twins(t);
  await fixture.member.failUntilDead(fixture.messages[0]!);
  deepEqual(await handedOver(fixture), []);
  deepEqual(await fixture.member.replay(0), ['replayed']);
  deepEqual(
    (await fixture.receive()).map(({ queueOffset }) => queueOffset),
    [1],
  );
});

test('a group that consumes dead letters gets its retries and replays from their topic', async (t) => {
  const fixture = await start(t);
  const topic = `%DLQ%${GROUP}`;
  await fixture.member.failUntilDead(fixture.message);
  const undertaker = new PullingMember(fixture, 'undertaker');
  // As in RocketMQ, the count of attempts goes on.
  equal(await undertaker.fail(await undertaker.takeOne(topic), { retriesMax: 3 }), false);
  await fixture.clock.advanceSettling(RETRY_MS);
  equal(await undertaker.fail(await undertaker.takeOne(undertaker.retryTopic)), true);
  deepEqual(await undertaker.replay(0), ['replayed']);
  await undertaker.fail(await undertaker.takeOne(undertaker.retryTopic));
  equal((await handedOver(fixture, 'undertaker', topic)).length, 1);
});

test('a copy whose topic is in another broker group, or that names none, is not dropped in a hand-over', async (t) => {
  const fixture = await start(t);
  const { member, message } = fixture;
  for (const topic of ['elsewhere', member.retryTopic]) {
    await member.fail(message, { copy: outgoing({ topic }) });
  }
  await handedOver(fixture);
  equal((await member.letters()).length, 2);
});

// biome-ignore format: a table
const COPIES = [
  // who                                       failures  in header  limit  locked  dead
  ['an orderly consumer of 4.9.8',                    2,         2,     2,  false, true],
  ['an orderly consumer of 5.x',                      2,         3,     2,  false, true],
  ['an orderly consumer with the default as limit',  16,        17,    16,  true,  true],
  ['a concurrent consumer before its last retry',     1,         2,     2,  false, false],
  ['a concurrent consumer with the default limit',   16,        17,    16,  false, false],
] as const;

for (const [who, failures, j, l, isLocked, isDead] of COPIES) {
  test(`the copy that ${who} sends is ${isDead ? 'a dead letter' : 'retried'}`, async (t) => {
    const fixture = await openClassic(t);
    const { clock, connect, serve } = fixture;
    await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
    await serve({ kind: 'groupPut', group: GROUP, maxAttempts: 30 }, 'groupPut');
    const lock = { group: GROUP, topic: TOPIC, clientId: 'c', queueIds: [0], isLocked };
    await serve({ kind: 'queueLock', ...lock }, 'queuesLocked');
    const member = new PullingMember(fixture);
    const i = `UNIQ_KEY\x01a\x02RETRY_TOPIC\x01${TOPIC}\x02DELAY\x01${3 + failures}\x02`;
    const fields = { a: 'CLIENT_INNER_PRODUCER', b: member.retryTopic, c: 'TBW102', d: 4, e: 0 };
    const header = { ...fields, f: 0, g: 1, i, j, l };
    const answer = await (await connect()).ask(REQUEST_CODE.sendMessageV2, header, 'a');
    equal(answer.code, RESPONSE_CODE.success);
    await clock.advanceSettling(0);
    deepEqual(
      (await member.letters()).map(({ death }) => death?.attempts),
      isDead ? [failures + 1] : [],
    );
    equal(fixture.replica.state.topic(member.retryTopic) === null, isDead);
  });
}
