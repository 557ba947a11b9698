import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { type Fixture, openBroker, receiveRequest } from './broker-fixture.ts';

const GROUPS = ['g1', 'g2'] as const;
const TOPICS = ['t1', 't2'] as const;
/** Longer than an answer holds. */
const LATER_MS = 1_000;

const step = fc.oneof(
  fc.record({ kind: fc.constant('send'), topic: fc.constantFrom(...TOPICS) }),
  fc.record({
    kind: fc.constantFrom('take', 'consume'),
    group: fc.constantFrom(...GROUPS),
    topic: fc.constantFrom(...TOPICS),
  }),
);

/** The dumb way: what has been stored, less what each group has acknowledged. */
class Model {
  readonly stored = new Map<string, number>();
  readonly done = new Map<string, number>();
  readonly joined = new Set<string>();

  lagOf(group: string): number {
    const topics = TOPICS.filter((topic) => this.joined.has(`${group} ${topic}`));
    return topics.reduce((sum, topic) => {
      return sum + (this.stored.get(topic) ?? 0) - (this.done.get(`${group} ${topic}`) ?? 0);
    }, 0);
  }
}

function add(counts: Map<string, number>, name: string, count: number): void {
  counts.set(name, (counts.get(name) ?? 0) + count);
}

async function run(
  fixture: Fixture,
  model: Model,
  { group, kind, topic }: { kind: string; topic: string; group?: string },
): Promise<void> {
  if (group === undefined) {
    await fixture.send({ topic });
    add(model.stored, topic, 1);
    return;
  }
  if (fixture.replica.state.topic(topic) === null) return;
  const messages = await fixture.receive({ group, topic, batchSize: 1 });
  if (fixture.replica.state.topicsOf(group).includes(topic)) model.joined.add(`${group} ${topic}`);
  if (kind === 'take' || messages.length === 0) return;
  const handles = messages.map(({ handle }) => handle);
  await fixture.serve({ kind: 'ack', group, topic, handles }, 'acked');
  add(model.done, `${group} ${topic}`, messages.length);
}

test('the lag of a group is what it has not acknowledged, in all its topics', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 25 }), async (steps) => {
      const fixture = await openBroker();
      const model = new Model();
      for (const each of steps) await run(fixture, model, each);
      fixture.clock.advance(LATER_MS);
      const { groups } = await fixture.serve({ kind: 'groupLags' }, 'groupLags');
      for (const { group, lag, oldestMs } of groups) {
        equal(lag, model.lagOf(group), group);
        equal(oldestMs !== null, lag > 0);
      }
      fixture.broker.close();
    }),
    { numRuns: 40 },
  );
});

test('as long as nothing is applied, nobody looks again', async () => {
  const { broker, clock, replica, send, serve } = await openBroker();
  await send({ topic: 't1' });
  await serve(receiveRequest({ group: 'g1', topic: 't1' }), 'received');
  let looks = 0;
  const { state } = replica;
  const { groups } = state;
  state.groups = () => {
    looks++;
    return groups.call(state);
  };
  const first = await broker.lags.groups();
  clock.advance(60_000);
  equal(await broker.lags.groups(), first);
  equal(looks, 1);
  await send({ topic: 't1' });
  equal((await broker.lags.groups())[0]?.lag, 2);
  equal(looks, 2);
  broker.close();
});

test('the lag is remembered for an hour, and a closed watch sets no timer', async () => {
  const { broker, clock, send, serve } = await openBroker();
  await send({ topic: 't1' }, { topic: 't1' });
  await serve(receiveRequest({ group: 'g1', topic: 't1', batchSize: 1 }), 'received');
  broker.history.record();
  for (let i = 0; i < 250; i++) await clock.advanceSettling(15_000);
  const { samples } = await serve({ kind: 'lagHistory', group: 'g1' }, 'lagHistory');
  equal(samples.length, 240);
  ok(samples.every(({ lag }) => lag === 2));
  ok(samples.every(({ atMs }, i) => i === 0 || atMs > (samples[i - 1]?.atMs ?? 0)));
  broker.close();
  const before = clock.timerCount;
  broker.history.record();
  deepEqual([clock.timerCount, before], [before, before]);
});

test('callers do not wait for a slow scan, and get its result afterwards', async () => {
  const {
    broker,
    clock,
    replica: { state },
    send,
    receive,
  } = await openBroker();
  await send({});
  await receive();
  const { groups } = state;
  state.groups = () => {
    clock.advance(300);
    return groups.call(state);
  };
  const first = broker.lags.groups();
  await clock.advanceSettling(1);
  await first;
  await send({});
  await clock.advanceSettling(20_000);
  equal((await broker.lags.groups())[0]?.lag, 1);
  await clock.advanceSettling(1);
  equal((await broker.lags.groups())[0]?.lag, 2);
  broker.close();
});
