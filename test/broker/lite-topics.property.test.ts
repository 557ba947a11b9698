/** Each lite topic reaches those who subscribe to it, in its order, whole, and nobody else. */
import { deepEqual, equal, notEqual, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import type { DeliveredMessage, LiteSyncRequest } from '../../src/broker/common/broker-api.ts';
import { liteTopics } from '../../src/store/state/tables/lite/lite-topics.ts';
import { type Fixture, GROUP, ids, openBroker, TOPIC } from './broker-fixture.ts';

const HOME = `%LITE%${TOPIC}`;
/** "Aa" and "BB" have one hash in Java. */
const LITE_TOPICS = ['Aa', 'BB', 'chat-1'] as const;
const CLIENTS = ['c1', 'c2'] as const;
const INVISIBLE_MS = 5_000;

function sync(
  { serve }: Fixture,
  clientId: string,
  action: LiteSyncRequest['action'],
  names: readonly string[],
  from: LiteSyncRequest['from'] = null,
) {
  const request = { kind: 'liteSync', topic: TOPIC, group: GROUP, clientId, action, from } as const;
  return serve({ ...request, liteTopics: names }, 'liteSynced');
}

/** What consumers may see, as plainly as it can be said. */
class Law {
  readonly subscriptions = new Map<string, Set<string>>(CLIENTS.map((each) => [each, new Set()]));
  /** By lite topic, oldest first: not acknowledged. */
  readonly left = new Map<string, string[]>(LITE_TOPICS.map((name) => [name, []]));
  /** By lite topic: who has its first message, until when. */
  readonly held = new Map<string, { readonly untilMs: number; readonly handle: string }>();

  /** The first of each lite topic that the client subscribes to and nobody holds. */
  dueFor(clientId: string, nowMs: number): readonly string[] {
    const wanted = [...(this.subscriptions.get(clientId) ?? [])];
    return wanted
      .filter((name) => (this.held.get(name)?.untilMs ?? 0) <= nowMs)
      .flatMap((name) => this.left.get(name)?.[0] ?? []);
  }
}

/** @returns what is wrong; null: nothing */
function wrongIn(answer: readonly string[], due: readonly string[], count: number): string | null {
  const others = answer.filter((id) => !due.includes(id));
  if (others.length > 0) return `given, and not due: ${others}`;
  if (answer.length === Math.min(due.length, count)) return null;
  return `${due} were due, and ${answer} came`;
}

const aLiteTopic = fc.constantFrom(...LITE_TOPICS);
const aClient = fc.constantFrom(...CLIENTS);
const aStep = fc.oneof(
  { weight: 3, arbitrary: fc.record({ kind: fc.constant('send' as const), name: aLiteTopic }) },
  fc.record({
    kind: fc.constantFrom('add' as const, 'remove' as const, 'replace' as const),
    client: aClient,
    name: aLiteTopic,
  }),
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant('receive' as const),
      client: aClient,
      count: fc.integer({ min: 1, max: 3 }),
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant('acknowledge' as const), name: aLiteTopic }),
  },
  fc.record({ kind: fc.constant('wait' as const), ms: fc.constantFrom(1_000, 2 * INVISIBLE_MS) }),
  fc.record({ kind: fc.constant('fall' as const) }),
);

test('each subscriber gets the next message of each of its lite topics, and nobody else does', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(aStep, { minLength: 8, maxLength: 40 }), async (steps) => {
      const fixture = await openBroker();
      const { ack, clock, receive, replica, send, serve } = fixture;
      await serve({ kind: 'groupPut', group: GROUP, maxAttempts: 1_000 }, 'groupPut');
      for (const client of CLIENTS) await sync(fixture, client, 'replace', []);
      const law = new Law();
      let sentCount = 0;
      for (const step of steps) {
        for (const clientId of CLIENTS) await serve({ kind: 'clientSeen', clientId }, 'noted');
        if (step.kind === 'send') {
          const messageId = `${step.name}.${sentCount++}`;
          await send({ messageId, liteTopic: step.name });
          law.left.get(step.name)?.push(messageId);
        } else if (step.kind === 'receive') {
          const { client: clientId, count: batchSize } = step;
          const due = law.dueFor(clientId, clock.monotonicMs());
          const answer = await receive({ clientId, batchSize, invisibleMs: INVISIBLE_MS });
          equal(wrongIn(ids(answer), due, batchSize), null);
          for (const { handle, liteTopic = '' } of answer) {
            law.held.set(liteTopic, { handle, untilMs: clock.monotonicMs() + INVISIBLE_MS });
          }
        } else if (step.kind === 'acknowledge') {
          const held = law.held.get(step.name);
          if (held === undefined) continue;
          deepEqual(await ack(held.handle), ['ok']);
          law.held.delete(step.name);
          law.left.get(step.name)?.shift();
        } else if (step.kind === 'wait') await clock.advanceSettling(step.ms);
        else if (step.kind === 'fall') {
          replica.loseLeadership(null);
          replica.lead();
        } else {
          await sync(fixture, step.client, step.kind, [step.name]);
          const names = law.subscriptions.get(step.client);
          if (step.kind === 'replace') names?.clear();
          if (step.kind === 'remove') names?.delete(step.name);
          else names?.add(step.name);
        }
      }
    }),
    { numRuns: 80 },
  );
});

test('the law finds what is given to others, and what is kept from subscribers', () => {
  equal(wrongIn(['a'], ['a', 'b'], 1), null);
  notEqual(wrongIn(['a', 'c'], ['a', 'b'], 2), null);
  notEqual(wrongIn(['a'], ['a', 'b'], 2), null);
});

async function idsFor({ receive, ack }: Fixture, clientId: string): Promise<readonly string[]> {
  const found: string[] = [];
  for (;;) {
    const answer: readonly DeliveredMessage[] = await receive({ clientId, batchSize: 32 });
    if (answer.length === 0) return found;
    found.push(...ids(answer));
    await ack(...answer.map(({ handle }) => handle));
  }
}

test('a consumer begins where it wants, also in messages that its group has consumed', async () => {
  const fixture = await openBroker();
  for (const messageId of ['a', 'b', 'c']) {
    await fixture.send({ messageId, liteTopic: 'x' });
    await fixture.send({ messageId: `${messageId}-y`, liteTopic: 'y' });
    await fixture.clock.advanceSettling(1_000);
  }
  await sync(fixture, 'c1', 'add', ['x'], { kind: 'latest', value: 0 });
  deepEqual(await idsFor(fixture, 'c1'), []);
  const begin = async (from: LiteSyncRequest['from']) => {
    await sync(fixture, 'c1', 'replace', []);
    await sync(fixture, 'c1', 'add', ['x'], from);
    return idsFor(fixture, 'c1');
  };
  deepEqual(await begin({ kind: 'earliest', value: 0 }), ['a', 'b', 'c']);
  deepEqual(await begin({ kind: 'tail', value: 2 }), ['b', 'c']);
  deepEqual(await begin({ kind: 'tail', value: 9 }), ['a', 'b', 'c']);
  deepEqual(await begin({ kind: 'offset', value: 4 }), ['c']);
  deepEqual(await begin(null), []);
  await fixture.send({ messageId: 'd', liteTopic: 'x' });
  deepEqual(await begin(null), ['d']);
  // The other one was never asked for, and waits.
  await sync(fixture, 'c1', 'add', ['y']);
  deepEqual(await idsFor(fixture, 'c1'), ['a-y', 'b-y', 'c-y']);
});

test('consumers of the topic get no lite message, and consumers of lite topics nothing else', async () => {
  const fixture = await openBroker();
  await fixture.send({ messageId: 'plain' });
  await fixture.send({ messageId: 'lite', liteTopic: 'x' });
  deepEqual(ids(await fixture.receive({ clientId: 'plain', batchSize: 32 })), ['plain']);
  await fixture.send({ messageId: 'plain-2' });
  await sync(fixture, 'c1', 'add', ['x']);
  deepEqual(await idsFor(fixture, 'c1'), ['lite']);
  // Its settings say what it is before it has subscribed to anything.
  await fixture.send({ messageId: 'lite-2', liteTopic: 'x' });
  deepEqual(ids(await fixture.receive({ clientId: 'c2', isLite: true, batchSize: 32 })), []);
});

test('a lite topic is forgotten when it has neither messages nor subscribers, and a consumer that is gone with its subscriptions', async () => {
  const fixture = await openBroker();
  const { clock, replica, serve } = fixture;
  const names = () => {
    const topicNumber = replica.state.topicNumber(HOME);
    return [...replica.state.rows(liteTopics).rows({ topicNumber })].map((row) => row.liteTopic);
  };
  await fixture.send({ liteTopic: 'used' });
  await sync(fixture, 'c1', 'add', ['wanted']);
  await sync(fixture, 'c2', 'add', ['left']);
  await sync(fixture, 'c2', 'remove', ['left']);
  for (let i = 0; i < 20; i++) {
    await serve({ kind: 'clientSeen', clientId: 'c1' }, 'noted');
    await clock.advanceSettling(10_000);
  }
  deepEqual(names(), ['used', 'wanted']);
  await clock.advanceSettling(300_000);
  deepEqual(names(), ['used']);
  // The subscription is as new.
  equal((await sync(fixture, 'c1', 'add', ['wanted'])).hasChanged, true);
  const { lastIndex } = replica.status();
  equal((await sync(fixture, 'c1', 'replace', ['wanted'])).hasChanged, false);
  equal(replica.status().lastIndex, lastIndex, 'what changes nothing writes nothing');
});

test('names and combinations that cannot be are refused with the reason', async () => {
  const fixture = await openBroker();
  const { send, serve } = fixture;
  for (const liteTopic of ['', 'a b', 'x'.repeat(65)]) {
    await rejects(send({ liteTopic }), { code: 'illegalLiteTopic' });
    await rejects(sync(fixture, 'c1', 'add', [liteTopic]), { code: 'illegalLiteTopic' });
  }
  for (const other of [{ messageGroup: 'A' }, { deliverAtMs: 9e12 }, { isTransactional: true }]) {
    await rejects(send({ liteTopic: 'x', ...other }), { code: 'typeNotAccepted' });
  }
  await rejects(send({ liteTopic: 'x' }, { liteTopic: 'y' }), { code: 'messageCorrupted' });
  await rejects(send({ topic: HOME }), { code: 'illegalTopic', message: /with a lite topic/ });
  const many = Array.from({ length: 2_001 }, (_, at) => `n${at}`);
  await sync(fixture, 'c1', 'replace', many.slice(1));
  await rejects(sync(fixture, 'c1', 'replace', many), { code: 'tooManyLiteSubscriptions' });
  const normal = {
    kind: 'topicChange',
    topic: TOPIC,
    mayCreate: false,
    messageTypes: [1],
  } as const;
  await serve(normal, 'topicChanged');
  await rejects(send({ liteTopic: 'x' }), {
    code: 'typeNotAccepted',
    message: /--type normal,lite/,
  });
  await rejects(sync(fixture, 'c2', 'add', ['x']), { code: 'typeNotAccepted' });
});

test('a message that a group cannot consume becomes a dead letter that names its lite topic, and a replay brings it back', async () => {
  const fixture = await openBroker();
  const { clock, receive, serve } = fixture;
  await serve({ kind: 'groupPut', group: GROUP, maxAttempts: 1 }, 'groupPut');
  await sync(fixture, 'c1', 'add', ['x']);
  await fixture.send({ messageId: 'a', liteTopic: 'x' });
  await fixture.send({ messageId: 'b', liteTopic: 'x' });
  deepEqual(ids(await receive({ clientId: 'c1', batchSize: 2, invisibleMs: 1_000 })), ['a']);
  await clock.advanceSettling(10_000);
  const [letter] = await receive({ topic: `%DLQ%${GROUP}` });
  deepEqual([letter?.messageId, letter?.liteTopic], ['a', 'x']);
  const order = { group: GROUP, copyTo: null, isRepeated: false, runId: 'r' };
  const offsets = [letter!.queueOffset];
  await serve({ kind: 'deadLetterReplay', ...order, offsets }, 'deadLettersReplayed');
  deepEqual(await idsFor(fixture, 'c2'), []);
  deepEqual(await idsFor(fixture, 'c1'), ['a', 'b']);
});
