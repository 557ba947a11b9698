/** One message kills its consumer again and again. It alone becomes a dead letter. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { QueueOffset, Term } from '../../src/base/units.ts';
import type { DeliveredMessage, ReceiveRequest } from '../../src/broker/common/broker-api.ts';
import { NO_BROKER_GROUPS } from '../../src/broker/common/broker-groups.ts';
import { AUTO_RENEW, SUSPECTS } from '../../src/broker/common/limits/consume.ts';
import { type Fixture, GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';

type Poll = Partial<ReceiveRequest>;

const POISON = 'poison';
const GOOD = Array.from({ length: 40 }, (_, at) => `good ${at}`);
const INVISIBLE_MS = 10_000;
const PUSH: Poll = { autoRenew: true };
const SIMPLE: Poll = { invisibleMs: INVISIBLE_MS };
const SHORT: Poll = { invisibleMs: 1_000 };

async function open(maxAttempts: number, options?: Parameters<typeof openBroker>[0]) {
  const fixture = await openBroker(options);
  await fixture.serve({ kind: 'groupPut', group: GROUP, maxAttempts }, 'groupPut');
  return fixture;
}

async function deaths({ serve }: Fixture) {
  const request = { kind: 'deadLetterList', group: GROUP, countMax: 100 } as const;
  const { letters } = await serve({ ...request, from: QueueOffset(0) }, 'deadLetters');
  return letters.map(({ death, messageId }) => [messageId, death?.attempts]);
}

const gone = ({ serve }: Fixture, clientId: string) =>
  serve({ kind: 'clientGone', clientId }, 'noted');

const disconnected = ({ serve }: Fixture, clientId: string) =>
  serve({ kind: 'connectionLost', clientId, handle: '', isGone: false }, 'noted');

async function change({ serve }: Fixture, message: DeliveredMessage, invisibleMs: number) {
  const names = { group: GROUP, topic: message.topic, handle: message.handle };
  const changed = await serve(
    { kind: 'changeInvisible', ...names, invisibleMs },
    'invisibleChanged',
  );
  return { ...message, handle: changed.handle };
}

const attemptsOf = (messages: readonly DeliveredMessage[]) => messages.map((each) => each.attempt);

/** A process fetches all that it can get, and dies before it has finished any of it if the poison is among it. */
async function live(fixture: Fixture, { polls, prolongs }: Shop, consumed: DeliveredMessage[]) {
  const fetch = async () => {
    const fetched: DeliveredMessage[] = [];
    for (let count = -1; count < fetched.length;) {
      count = fetched.length;
      for (const poll of polls) {
        for (const each of await fixture.receive(poll))
          fetched.push(prolongs ? await change(fixture, each, 2 * INVISIBLE_MS) : each);
      }
    }
    return fetched;
  };
  for (let fetched = await fetch(); fetched.length > 0; fetched = await fetch()) {
    if (ids(fetched).includes(POISON)) return 'killed';
    for (const { handle, topic } of fetched)
      await fixture.serve({ kind: 'ack', group: GROUP, topic, handles: [handle] }, 'acked');
    consumed.push(...fetched);
  }
  return 'idle';
}

interface Shop {
  readonly polls: readonly Poll[];
  /** What the leader learns of a death. */
  readonly onDeath?: (fixture: Fixture, clientId: string) => Promise<unknown>;
  readonly keepsId?: boolean;
  readonly prolongs?: boolean;
}

/** Starts the consumer again after each death, for ten minutes. */
async function run(
  fixture: Fixture,
  { keepsId = false, onDeath = gone, polls, prolongs = false }: Shop,
) {
  const consumed: DeliveredMessage[] = [];
  let deathCount = 0;
  for (let passedMs = 0; passedMs < 600_000; passedMs += 2_000) {
    const clientId = `shop ${keepsId ? 0 : deathCount}`;
    const own = polls.map((poll) => ({ ...poll, clientId }));
    if ((await live(fixture, { polls: own, prolongs }, consumed)) === 'killed') {
      deathCount++;
      await onDeath(fixture, clientId);
    }
    await fixture.clock.advanceSettling(2_000);
  }
  return { consumed, deathCount };
}

async function sendAll({ send }: Fixture, more: (at: number) => object = () => ({})) {
  for (const [at, messageId] of GOOD.toSpliced(20, 0, POISON).entries())
    await send({ messageId, ...more(at) });
}

const SHOPS: Readonly<Record<string, Shop>> = {
  'a push consumer': { polls: [PUSH] },
  'a simple consumer': { polls: [SIMPLE] },
  'a simple consumer with an invisible time of 1 s': {
    polls: [{ invisibleMs: 1_000 }],
    onDeath: disconnected,
  },
  'a simple consumer that prolongs': { polls: [SIMPLE], prolongs: true, onDeath: disconnected },
  'a POP consumer that prolongs': {
    polls: [{ ...SIMPLE, isClassic: true }],
    prolongs: true,
    keepsId: true,
  },
  'a POP consumer that keeps its id': { polls: [{ ...SIMPLE, isClassic: true }], keepsId: true },
  'a push consumer whose end nobody reports': { polls: [PUSH], onDeath: async () => {} },
  'a push consumer that takes the leader with it': {
    polls: [PUSH],
    onDeath: async (fixture, clientId) => {
      await gone(fixture, clientId);
      if (!['shop 0', 'shop 1', 'shop 2'].includes(clientId)) return;
      fixture.replica.loseLeadership(null);
      fixture.replica.lead();
    },
  },
};

for (const [name, shop] of Object.entries(SHOPS)) {
  for (const maxAttempts of [1, 4]) {
    test(`${name}, ${maxAttempts} attempts: the others are consumed at their first`, async () => {
      const fixture = await open(maxAttempts);
      await sendAll(fixture);
      const { consumed } = await run(fixture, shop);
      deepEqual(await deaths(fixture), [[POISON, maxAttempts]]);
      deepEqual(ids(consumed), GOOD.toSorted());
      deepEqual(new Set(attemptsOf(consumed)), new Set([1]));
    });
  }
}

test('the poison costs four deaths more than its attempts, and then batches are full again', async () => {
  const fixture = await open(4);
  await sendAll(fixture);
  equal((await run(fixture, { polls: [PUSH] })).deathCount, 8);
  await fixture.send({}, {}, {});
  equal((await fixture.receive({ ...PUSH, clientId: 'shop 8' })).length, 3);
});

test('an invisible time that ends before the death is known makes no other dead letter', async () => {
  const fixture = await open(2);
  await sendAll(fixture);
  const { consumed } = await run(fixture, {
    polls: [{ invisibleMs: 1_000 }],
    onDeath: async () => {},
  });
  deepEqual(await deaths(fixture), [[POISON, 2]]);
  deepEqual(ids(consumed), GOOD.toSorted());
});

for (const [fate, laterCount, poll, electionRound] of [
  ['has died silently', 3, SHORT, -1],
  ['has died silently before an election', 3, SHORT, 0],
  ['has died silently, and a late election', 3, SHORT, 10],
  ['has died silently beside a push consumer', 3, PUSH, -1],
  ['lives', 2, SHORT, -1],
  ['lives through an election', 2, SHORT, 0],
] as const) {
  test(`after a short invisible time at a consumer that ${fate}, ${laterCount} of 3 attempts are left`, async () => {
    let fixture = await open(3);
    const { clock } = fixture;
    await fixture.send({ messageId: 'a' }, { messageId: 'b' });
    await fixture.receive({ ...SHORT, clientId: 'first' });
    const failed: DeliveredMessage[] = [];
    for (let round = 0; round < 40; round++) {
      await clock.advanceSettling(2_000);
      for (const each of await fixture.receive(poll))
        failed.push(poll === PUSH ? await change(fixture, each, 1_000) : each);
      if (round === electionRound) {
        const { replica } = fixture;
        replica.loseLeadership(null);
        const survives = { entries: replica.applied, term: Term(replica.term() + 1) };
        fixture = await openBroker({ clock, survives });
        // A follower takes the poll that was waiting to the new leader.
        await fixture.receive({ clientId: 'first', group: 'other' }, { isRetry: true });
      }
      if (fate.startsWith('lives')) await fixture.receive({ clientId: 'first', group: 'other' });
    }
    equal(failed.length, 2 * laterCount);
    deepEqual((await deaths(fixture)).sort(), [
      ['a', 3],
      ['b', 3],
    ]);
  });
}

for (const [name, poll, laneOf] of [
  ['message groups', PUSH, (each: DeliveredMessage) => each.messageGroup],
  ['queues', { ...SIMPLE, isInQueueOrder: true }, (each: DeliveredMessage) => each.queueId],
] as const) {
  test(`${name} stay in order, and lose only the poison`, async () => {
    const fixture = await open(2);
    await sendAll(fixture, (at) => ({ messageGroup: `account ${at % 7}` }));
    const { consumed } = await run(fixture, { polls: [poll] });
    deepEqual(await deaths(fixture), [[POISON, 2]]);
    deepEqual(ids(consumed), GOOD.toSorted());
    for (const lane of new Set(consumed.map((each) => laneOf(each)))) {
      const order = consumed.filter((each) => laneOf(each) === lane).map((m) => m.queueOffset);
      deepEqual(
        order,
        order.toSorted((a, b) => a - b),
      );
    }
  });
}

test('the messages of another topic of that consumer are spared too', async () => {
  const fixture = await open(1);
  await sendAll(fixture, (at) => (at % 2 === 1 ? { topic: 'refunds' } : {}));
  const { consumed } = await run(fixture, { polls: [{ ...PUSH, topic: 'refunds' }, PUSH] });
  deepEqual(await deaths(fixture), [[POISON, 1]]);
  deepEqual(ids(consumed), GOOD.toSorted());
});

const REMOVALS = {
  purged: async ({ serve }: Fixture, topic: string) => {
    const { plans } = await serve({ kind: 'topicPurgePlan', topic }, 'topicPurgePlanned');
    const { beforeOffset } = plans[0]!;
    await serve({ kind: 'topicPurge', topic, beforeOffset, withDelayed: false }, 'topicPurged');
  },
  deleted: ({ serve }: Fixture, topic: string) =>
    serve({ kind: 'topicDelete', topic }, 'topicDeleted'),
  skipped: ({ serve }: Fixture, topic: string) =>
    serve(
      {
        kind: 'resetOffset',
        group: GROUP,
        topic,
        queueId: null,
        to: { kind: 'latest' },
        dryRun: false,
      },
      'offsetReset',
    ),
};

for (const [name, remove] of Object.entries(REMOVALS)) {
  test(`a neighbour is spared if the poison is ${name} before the death is known`, async () => {
    const fixture = await open(1);
    await fixture.send({ messageId: POISON, topic: 'refunds' });
    await fixture.send({ messageId: 'good' });
    const poll = { ...PUSH, clientId: 'shop' };
    await fixture.receive({ ...poll, topic: 'refunds' });
    await fixture.receive(poll);
    await remove(fixture, 'refunds');
    await gone(fixture, 'shop');
    await fixture.clock.advanceSettling(AUTO_RENEW.releaseDelayMs);
    deepEqual(ids(await fixture.receive({ ...PUSH, clientId: 'next' })), ['good']);
    deepEqual(await deaths(fixture), []);
  });
}

const FOUR = ['first', 'second', 'third', 'fourth'];

/** Each of the clients gets a and b, and dies. */
async function afterDeaths(...clientIds: readonly string[]): Promise<Fixture> {
  const fixture = await open(4);
  await fixture.send({ messageId: 'a' }, { messageId: 'b' });
  await die(fixture, clientIds);
  return fixture;
}

async function die(fixture: Fixture, clientIds: readonly string[]): Promise<void> {
  for (const clientId of clientIds) {
    deepEqual(ids(await fixture.receive({ ...PUSH, clientId })), ['a', 'b']);
    await gone(fixture, clientId);
    await fixture.clock.advanceSettling(AUTO_RENEW.releaseDelayMs);
  }
}

test('one death slows nobody down', async () => {
  const { receive } = await afterDeaths('first');
  deepEqual(attemptsOf(await receive(PUSH)), [1, 1]);
});

test('an acknowledgement brings the next suspect to a waiting poll at once', async () => {
  const { ack, clock, receive } = await afterDeaths(...FOUR);
  const [one, ...others] = await receive(PUSH);
  deepEqual(others, []);
  const waiting = receive({ ...PUSH, waitMs: 20_000 });
  await clock.advanceSettling(1);
  await ack(one!.handle);
  deepEqual(ids([one!, ...(await waiting)]), ['a', 'b']);
});

test('a suspect that takes long holds up its consumer for a minute, and no other', async () => {
  const { clock, receive, send } = await afterDeaths(...FOUR);
  const slow = { invisibleMs: 600_000 };
  for (const clientId of ['c1', 'c2']) equal((await receive({ ...slow, clientId })).length, 1);
  await send({ messageId: 'c' }, { messageId: 'd' });
  deepEqual(ids(await receive({ ...slow, clientId: 'c3', batchSize: 1 })).length, 1);
  await clock.advanceSettling(SUSPECTS.aloneMsMax - 1);
  deepEqual(await receive(slow), []);
  await clock.advanceSettling(1);
  equal((await receive(slow)).length, 1);
});

test('a consumer that needs minutes for its work still gets the suspect alone', async () => {
  const fixture = await open(4);
  const { ack, clock, receive, send } = fixture;
  const slow = { invisibleMs: 600_000 };
  await send({}, {}, {});
  const work = await receive(slow);
  await send({ messageId: 'a' }, { messageId: 'b' });
  await die(fixture, FOUR);
  for (const { handle } of work) {
    deepEqual(await receive(slow), []);
    await clock.advanceSettling(SUSPECTS.aloneMsMax - 1);
    await ack(handle);
    await clock.advanceSettling(1);
  }
  equal((await receive(slow)).length, 1);
});

for (const topic of [TOPIC, 'refunds']) {
  test(`a new message in ${topic} waits for one trial only, and is not beside the next`, async () => {
    const { clock, receive, send, serve } = await afterDeaths(...FOUR);
    const finish = async (messages: readonly DeliveredMessage[]) => {
      equal(messages.length, 1);
      const [{ handle, topic }] = messages as [DeliveredMessage];
      await serve({ kind: 'ack', group: GROUP, topic, handles: [handle] }, 'acked');
    };
    const first = await receive(PUSH);
    await send({ messageId: 'new', topic });
    const answers: (readonly DeliveredMessage[])[] = [];
    const polls = [TOPIC, topic].map(async (each) => {
      answers.push(await receive({ ...PUSH, topic: each, waitMs: 20_000 }));
    });
    await clock.advanceSettling(SUSPECTS.recheckMs);
    await finish(first);
    await clock.advanceSettling(5_000);
    deepEqual(answers.map(ids), [['new']]);
    await finish(answers[0]!);
    await clock.advanceSettling(SUSPECTS.recheckMs);
    await Promise.all(polls);
    deepEqual(ids([...first, ...answers[1]!]), ['a', 'b']);
  });
}

test('a busy consumer finishes its work before it gets a suspect, or has a minute to', async () => {
  const fixture = await open(4);
  const { ack, clock, receive, send } = fixture;
  const slow = { invisibleMs: 600_000, batchSize: 1 };
  await send({}, {});
  const [work] = await receive(slow);
  await receive({ ...slow, clientId: 'stuck' });
  await send({ messageId: 'a' }, { messageId: 'b' });
  await die(fixture, FOUR);
  await send({ messageId: 'new' });
  deepEqual([await receive(slow), await receive({ ...slow, clientId: 'stuck' })], [[], []]);
  await ack(work!.handle);
  const first = await receive(slow);
  await clock.advanceSettling(SUSPECTS.aloneMsMax);
  deepEqual(ids([...first, ...(await receive({ ...slow, clientId: 'stuck' }))]), ['a', 'b']);
});

test('two broker groups never begin a last attempt alone at about the same time', async () => {
  const groups = ['broker-a', 'broker-b'];
  const beganMs: number[] = [];
  for (const groupId of groups) {
    const fixture = await open(1, {
      groupId,
      brokerGroups: () => ({ ...NO_BROKER_GROUPS, groups }),
    });
    await fixture.send({ messageId: 'a' }, { messageId: 'b' });
    await die(fixture, FOUR);
    const polling = fixture.receive({ ...PUSH, waitMs: 20_000 }).then(({ length }) => {
      beganMs.push(fixture.clock.wallMs());
      return length;
    });
    await fixture.clock.advanceSettling(20_000);
    equal(await polling, 1);
  }
  ok(Math.abs(beganMs[0]! - beganMs[1]!) >= SUSPECTS.timeSliceMs, `${beganMs}`);
});

test('a consumer that lets a batch time out on purpose uses its attempts, in whole batches', async () => {
  const fixture = await open(3);
  const { clock, receive, send } = fixture;
  await send({ messageId: 'a' }, { messageId: 'b' });
  for (const attempt of [1, 2, 3]) {
    deepEqual(attemptsOf(await receive(SIMPLE)), [attempt, attempt]);
    await clock.advanceSettling(INVISIBLE_MS);
  }
  deepEqual(await receive(SIMPLE), []);
  await clock.advanceSettling(1);
  deepEqual((await deaths(fixture)).sort(), [
    ['a', 3],
    ['b', 3],
  ]);
});

test('a consumer that has only reconnected uses its attempts', async () => {
  const fixture = await open(4);
  await fixture.send({}, {});
  await fixture.receive(SIMPLE);
  await disconnected(fixture, 'c1');
  deepEqual(await fixture.receive(SIMPLE), []);
  await fixture.clock.advanceSettling(INVISIBLE_MS);
  deepEqual(attemptsOf(await fixture.receive({ ...SIMPLE, clientId: 'c2' })), [2, 2]);
});

test('a failure that was reported counts, whatever becomes of the consumer', async () => {
  const fixture = await open(4);
  await fixture.send({ messageId: 'a' }, { messageId: 'b' });
  const [failed, other] = await fixture.receive(PUSH);
  await change(fixture, failed!, 500);
  await gone(fixture, 'c1');
  await fixture.clock.advanceSettling(AUTO_RENEW.releaseDelayMs);
  const again = await fixture.receive({ ...PUSH, clientId: 'c2' });
  const attemptOf = ({ messageId }: DeliveredMessage) =>
    again.find((each) => each.messageId === messageId)?.attempt;
  deepEqual([attemptOf(failed!), attemptOf(other!)], [2, 1]);
});

for (const [name, delayMs, keepsId, deliveryCount] of [
  ['returns its messages', 0, false, 3],
  ['delays its messages', 25_000, false, 7],
  ['keeps its id, delays its messages', 25_000, true, 7],
] as const) {
  test(`a job that ${name} and exits gets each ${deliveryCount} times for 3 attempts`, async () => {
    const fixture = await open(3);
    await fixture.send({ messageId: 'a' }, { messageId: 'b' });
    const failed: DeliveredMessage[] = [];
    for (let round = 0; round < 30; round++) {
      const clientId = `job ${keepsId ? 0 : round}`;
      for (const each of await fixture.receive({ ...SIMPLE, clientId }))
        failed.push(await change(fixture, each, delayMs));
      await gone(fixture, clientId);
      await fixture.clock.advanceSettling(INVISIBLE_MS);
    }
    deepEqual((await deaths(fixture)).sort(), [
      ['a', 3],
      ['b', 3],
    ]);
    equal(failed.length, 2 * deliveryCount);
  });
}
