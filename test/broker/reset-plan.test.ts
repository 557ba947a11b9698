/** A reset does what its plan says. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import type { ResetTarget } from '../../src/broker/common/broker-api.ts';
import { RESET as RESET_LIMITS } from '../../src/broker/common/limits/pull.ts';
import { messageIdOf } from '../../src/protocol/message/message-record.ts';
import { type Fixture, GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';
import { handles, openMovedQueue } from './moved-queue-scene.ts';
import { runPlanned } from './planned-commands.ts';
import { PullingMember, RETRY_MS } from './pulling-member.ts';

const RESET = `group reset-offset ${GROUP} --topic ${TOPIC} --to`;
const INTENT = { kind: 'resetOffset', group: GROUP, topic: TOPIC, queueId: null } as const;

async function withMessages(count: number, messageGroup?: string): Promise<Fixture> {
  const fixture = await openBroker();
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await fixture.serve({ kind: 'groupPut', group: GROUP, maxAttempts: 16 }, 'groupPut');
  for (let at = 0; at < count; at++)
    await fixture.send({ messageId: `m${at}`, ...(messageGroup && { messageGroup }) });
  return fixture;
}

async function consume({ ack, receive }: Pick<Fixture, 'ack' | 'receive'>, batchSize: number) {
  await ack(...handles(await receive({ batchSize })));
}

/** The counts of the first queue that are not 0. */
function countsIn(stdout: string) {
  const entries = Object.entries(JSON.parse(stdout).queues[0]);
  return Object.fromEntries(entries.filter(([name, n]) => name.endsWith('Count') && n !== '0'));
}

async function pulling(fixture: Fixture) {
  const member = new PullingMember(fixture);
  await fixture.serve({ kind: 'topicPut', topic: member.retryTopic, queueCount: 1 }, 'topicPut');
  await member.take(member.retryTopic);
  const retried = async () => {
    await fixture.clock.advanceSettling(RETRY_MS);
    return (await member.take(member.retryTopic)).map(messageIdOf).sort();
  };
  return { member, retried };
}

/** Plans at the broker. @returns the plan, and a function that confirms it */
async function planned({ serve }: Pick<Fixture, 'serve'>, to: ResetTarget) {
  const request = { ...INTENT, to, dryRun: true, isPlan: true };
  const { queues } = await serve(request, 'offsetReset');
  const change = { ...INTENT, to, dryRun: false, confirmed: { queues } };
  return { plan: queues[0]!.plan!, confirm: () => serve(change, 'offsetReset') };
}

for (const [when, waitMs] of [
  ['long ago', 60_000],
  ['a moment ago', 1],
] as const) {
  test(`a reset back to ${when} keeps the retry of a queue that has no newer message`, async () => {
    const fixture = await openBroker();
    const { clock, send, serve } = fixture;
    await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
    const { member, retried } = await pulling(fixture);
    for (const queueId of [0, 1]) {
      await send({ messageId: `old${queueId}` });
      await member.fail(await member.takeOne(TOPIC, queueId));
    }
    await clock.advanceSettling(1_000);
    const atMs = clock.wallMs();
    await send({ messageId: 'newer' });
    await member.takeOne(TOPIC, 0);
    await clock.advanceSettling(waitMs);
    equal((await runPlanned(fixture, `${RESET} ${new Date(atMs).toISOString()}`)).exit, 0);
    await member.takeOne(TOPIC, 0);
    // As RocketMQ's tools ask.
    await serve({ ...INTENT, to: { kind: 'time', atMs }, dryRun: false }, 'offsetReset');
    deepEqual(await retried(), ['old0', 'old1']);
  });
}

test('the plan of an ordered group counts what is in flight and what waits behind it', async () => {
  const fixture = await withMessages(10, 'k');
  for (let count = 0; count < 3; count++) await consume(fixture, 1);
  deepEqual(ids(await fixture.receive({ batchSize: 1 })), ['m3']);
  await fixture.receive();
  const counts = { skippedCount: '7', inFlightCount: '1', blockedCount: '6' };
  const plan = await runPlanned(fixture, `${RESET} latest --dry-run -o json`);
  deepEqual(countsIn(plan.stdout), counts);
  const back = await runPlanned(fixture, `${RESET} 1 --dry-run -o json`);
  deepEqual(countsIn(back.stdout), { againCount: '2' });
  deepEqual(countsIn((await runPlanned(fixture, `${RESET} latest -o json`)).stdout), counts);
});

test('a skip to the end brings nothing back when the consumer has moved on since the plan', async () => {
  const fixture = await withMessages(3);
  await fixture.receive({ batchSize: 1 });
  const meanwhile = async () => {
    for (let at = 3; at < 9; at++) await fixture.send({ messageId: `m${at}` });
    await consume(fixture, 6);
    await fixture.receive({ batchSize: 1 });
  };
  equal((await runPlanned(fixture, `${RESET} latest`, { meanwhile })).exit, 0);
  await fixture.clock.advanceSettling(3_600_000);
  deepEqual(ids(await fixture.receive()).toSorted(), ['m7', 'm8']);
});

test('a skip leaves a pull member where it has got to since the plan', async () => {
  const fixture = await withMessages(2);
  const { member } = await pulling(fixture);
  const { confirm } = await planned(fixture, { kind: 'latest' });
  await fixture.send({ messageId: 'm2' });
  await member.take(TOPIC);
  await confirm();
  await fixture.send({ messageId: 'm3' });
  deepEqual((await member.take(TOPIC)).map(messageIdOf), ['m3']);
});

test('a skip works while producers send, keeps their messages, and may be repeated', async () => {
  const fixture = await withMessages(3);
  const meanwhile = () => fixture.send({ messageId: 'later' });
  const { changes, stdout } = await runPlanned(fixture, `${RESET} latest --yes`, { meanwhile });
  match(stdout, /^skipped 3 messages: 3 waiting$/m);
  await fixture.send({ messageId: 'last' });
  await consume(fixture, 1);
  await fixture.serve(changes[0]!, 'offsetReset');
  deepEqual(ids(await fixture.receive()), ['last']);
});

test('a skip works while a pull member fails the messages that it counted', async () => {
  const fixture = await withMessages(2);
  const { member, retried } = await pulling(fixture);
  const messages = await member.take(TOPIC);
  await member.save(TOPIC, 0);
  const { confirm, plan } = await planned(fixture, { kind: 'latest' });
  deepEqual([plan.waitingCount, plan.retriedCount], [2, 0]);
  for (const message of messages) await member.fail(message, { retriesMax: 5 });
  await member.save(TOPIC, 1);
  await fixture.clock.advanceSettling(RETRY_MS);
  const copies = await member.take(member.retryTopic);
  await member.save(member.retryTopic, 0);
  await member.fail(copies[0]!, { retriesMax: 5 });
  const { retriedCount, repeatCount, waitingCount } = (await confirm()).queues[0]!.plan!;
  deepEqual([waitingCount, retriedCount, repeatCount], [1, 3, 2]);
  deepEqual(await retried(), []);
});

test('a reset that would now skip more than was confirmed is refused, and changes nothing', async () => {
  const fixture = await withMessages(5);
  await consume(fixture, 3);
  const meanwhile = () => runPlanned(fixture, `${RESET} earliest`);
  const { exit, stderr } = await runPlanned(fixture, `${RESET} latest`, {
    meanwhile,
    types: GROUP,
  });
  equal(exit, 4);
  match(stderr, /would skip 2 messages: 2 waiting/);
  match(stderr, /would now lose 5 messages .* 2 were confirmed/);
  equal((await fixture.receive()).length, 5);
});

test('a reset back does not turn into a skip', async () => {
  const fixture = await withMessages(5);
  await consume(fixture, 4);
  const { confirm } = await planned(fixture, { kind: 'offset', offset: 2 });
  await runPlanned(fixture, `${RESET} earliest`);
  await rejects(confirm(), { code: 'forbidden', message: /would now lose 2 messages/ });
});

test('a script must say --yes to a time that takes one queue back and skips in another', async () => {
  const fixture = await openBroker();
  const { clock, send, serve } = fixture;
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
  const { member } = await pulling(fixture);
  await send({ messageId: 'unread' });
  await clock.advanceSettling(1_000);
  const line = `${RESET} ${new Date(clock.wallMs()).toISOString()}`;
  await send({ messageId: 'read' });
  await member.takeOne(TOPIC, 1);
  await clock.advanceSettling(1_000);
  const refused = await runPlanned(fixture, line);
  deepEqual([refused.exit, refused.changes], [2, []]);
  equal((await runPlanned(fixture, `${line} --yes`)).exit, 0);
});

test('the plan of a moved queue counts all its spans, and so does the refusal', async (t) => {
  const { a, b, drain, moveTo, store } = await openMovedQueue(t);
  await store('a1', 'a2', 'a3');
  await consume(a, 1);
  await a.receive({ batchSize: 1 });
  await moveTo(b);
  await store('b1');
  const { confirm, plan } = await planned(b, { kind: 'latest' });
  deepEqual([plan.inFlightCount, plan.waitingCount + plan.blockedCount], [1, 2]);
  const back = await planned(b, { kind: 'earliest' });
  deepEqual([back.plan.againCount, back.plan.waitingCount], [1, 0]);
  await back.confirm();
  await rejects(confirm(), { message: /would now lose 4 messages/ });
  deepEqual(await drain(), ['a1@0', 'a2@1', 'a3@2', 'b1@3']);
});

test('a skip that is confirmed after the queue has moved on brings nothing back', async (t) => {
  const { a, b, drain, moveTo, store } = await openMovedQueue(t);
  await store('a1', 'a2');
  await consume(a, 1);
  const { queues } = await a.serve(
    { ...INTENT, to: { kind: 'latest' }, dryRun: true, isPlan: true },
    'offsetReset',
  );
  await store('a3');
  await moveTo(b);
  await store('b1');
  await drain();
  await store('b2');
  const change = { ...INTENT, to: { kind: 'latest' }, dryRun: false } as const;
  await b.serve({ ...change, confirmed: { queues } }, 'offsetReset');
  deepEqual(await drain(), ['b2@4']);
});

test('more retries than one batch are counted, and a new leader takes the confirmed plan', async () => {
  const count = RESET_LIMITS.batchCountMax + 2;
  const fixture = await withMessages(0);
  const { member, retried } = await pulling(fixture);
  await fixture.send(...Array.from({ length: count }, (_, at) => ({ messageId: `m${at}` })));
  for (let left = count; left > 0;) {
    const messages = await member.take(TOPIC);
    await Promise.all(messages.map((message) => member.fail(message)));
    left -= messages.length;
  }
  const { confirm, plan } = await planned(fixture, { kind: 'latest' });
  equal(plan.retriedCount, count);
  fixture.replica.loseLeadership(null);
  fixture.replica.lead();
  await fixture.clock.advanceSettling(RETRY_MS);
  equal((await confirm()).queues[0]?.plan?.retriedCount, count);
  deepEqual(await retried(), []);
});

test('at feature level 6 a skip works, unless it would take the consumer group back', async () => {
  const fixture = await openBroker({ featureLevel: 6 });
  await fixture.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await fixture.send({ messageId: 'held' });
  await fixture.receive();
  const { confirm } = await planned(fixture, { kind: 'latest' });
  await fixture.send({ messageId: 'acknowledged' });
  await consume(fixture, 1);
  await rejects(confirm(), { code: 'unsupported' });
  equal((await runPlanned(fixture, `${RESET} latest`)).exit, 0);
  await fixture.clock.advanceSettling(3_600_000);
  deepEqual(await fixture.receive(), []);
});

test('a fixed queue is held to its count when it applies a skip', async (t) => {
  const { a, drain, store } = await openMovedQueue(t);
  await store('a1', 'a2');
  await consume(a, 1);
  const { confirm } = await planned(a, { kind: 'latest' });
  const serve = a.broker.serve.bind(a.broker);
  const rewinding: typeof serve = async (request, context) => {
    if (request.kind === 'spanReset' && request.dryRun !== true) {
      const queues = request.queues.map((each) => ({ ...each, resetTo: 0, isSkipping: false }));
      const earlier = queues.map((each) => ({ ...each, resetId: each.resetId - 1 }));
      await serve({ ...request, queues: earlier }, context);
    }
    return serve(request, context);
  };
  t.mock.method(a.broker, 'serve', rewinding);
  await rejects(confirm(), { message: /would now lose 2 messages/ });
  deepEqual(await drain(), ['a1@0', 'a2@1']);
});
