/** `mq-raft import` between a RocketMQ and a broker in memory, broken off at any moment. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { Importer } from '../../src/cli/import/importer.ts';
import { planImport } from '../../src/cli/import/plan.ts';
import type { MqClient } from '../../src/client/mq-client.ts';
import { SourceTrouble } from '../../src/client/rocketmq/classic-connection.ts';
import { SourceCluster } from '../../src/client/rocketmq/source-cluster.ts';
import { MemoryRocketMq } from '../cli/memory-rocketmq.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';

type Client = ConstructorParameters<typeof Importer>[0]['client'];

/** Each request goes to the broker itself. */
function clientOf({ broker }: Fixture): Client {
  const context = { remainingMs: 60_000, signal: new AbortController().signal, isRetry: false };
  const askGroup = (_: string, request: Parameters<MqClient['askGroup']>[1]) =>
    broker.serve(request, context);
  // The broker answers each request with its own kind.
  const client = {
    askGroup,
    groupChange: (change: object) => askGroup('', { kind: 'groupChange', ...change } as never),
    topicList: async () => ((await askGroup('', { kind: 'topicList' })) as never)['topics'],
  };
  return client as unknown as Client;
}

/** One process: it runs until its RocketMQ is gone, or everything is here. */
async function runOnce(fixture: Fixture, there: MemoryRocketMq): Promise<boolean> {
  const { clock } = fixture;
  const world = { clock, keys: null, openStream: () => there.openStream() };
  const source = new SourceCluster(['10.0.0.1:9876'], world);
  const dead = new AbortController();
  const work = async (): Promise<boolean> => {
    const brokers = [];
    for (const broker of await source.findBrokers()) {
      const topics = await source.topics(broker);
      const groups = await source.groups(broker);
      brokers.push({ broker, topics, groups, offsets: await source.offsets(broker) });
    }
    const plan = planImport(brokers, source.clusterNames, [], 'unconsumed');
    const importer = new Importer({
      source,
      client: clientOf(fixture),
      brokerGroup: '',
      plan,
      clock,
      signal: dead.signal,
      leavesOutLarge: false,
      pace: async () => {},
      note: () => dead.abort(new SourceTrouble('killed')),
    });
    await importer.prepare();
    await importer.copyOnce();
    return !dead.signal.aborted;
  };
  let isWhole: boolean | null = null;
  const running = work().then(
    (whole) => {
      isWhole = whole;
    },
    (error: unknown) => {
      if (!(error instanceof SourceTrouble)) throw error;
      isWhole = false;
    },
  );
  for (let i = 0; i < 200 && isWhole === null; i++) await clock.advanceSettling(i < 20 ? 1 : 1_000);
  await running;
  source.close();
  return isWhole ?? false;
}

async function consumed(fixture: Fixture): Promise<readonly string[]> {
  const all: string[] = [];
  for (;;) {
    const messages = await fixture.receive();
    if (messages.length === 0) return all.sort();
    all.push(...messages.map(({ messageId }) => messageId));
    await fixture.ack(...messages.map(({ handle }) => handle));
  }
}

test('a group goes on where it was, whenever the import is killed; its retries come too', () =>
  fc.assert(
    fc.asyncProperty(
      fc.array(fc.nat(40), { maxLength: 4 }),
      fc.tuple(fc.nat(8), fc.nat(8)),
      fc.tuple(fc.nat(8), fc.nat(8)),
      async (kills, counts, passed) => {
        const fixture = await openBroker();
        const there = new MemoryRocketMq(fixture.clock);
        there.addTopic(TOPIC, 2);
        there.addTopic(`%RETRY%${GROUP}`, 1);
        there.addTopic('SELF_TEST_TOPIC', 1);
        const due: string[] = [];
        for (const [queueId, count] of counts.entries()) {
          const offset = Math.min(passed[queueId] ?? 0, count);
          const ids = Array.from({ length: count }, () => there.send(TOPIC, queueId));
          due.push(...ids.slice(offset));
          there.commit(TOPIC, GROUP, queueId, offset);
          // It could not consume the first one.
          if (offset === 0) continue;
          const [messageId = ''] = ids;
          const properties = new Map([
            ['UNIQ_KEY', messageId],
            ['RETRY_TOPIC', TOPIC],
          ]);
          const body = Buffer.from(messageId);
          there.send(`%RETRY%${GROUP}`, 0, { properties, body, reconsumeTimes: 1 });
          due.push(messageId);
        }
        for (const answers of kills) {
          there.answersLeft = answers;
          await runOnce(fixture, there);
        }
        there.answersLeft = Number.POSITIVE_INFINITY;
        equal(await runOnce(fixture, there), true);
        await fixture.clock.advanceSettling(100);
        const { topics } = await fixture.serve({ kind: 'topicList' }, 'topicList');
        ok(topics.every(({ topic }) => topic !== 'SELF_TEST_TOPIC'));
        const { group } = await fixture.serve({ kind: 'groupDescribe', group: GROUP }, 'group');
        equal(group.maxAttempts, 5);
        deepEqual(await consumed(fixture), due.sort());
      },
    ),
    { numRuns: 30 },
  ));
