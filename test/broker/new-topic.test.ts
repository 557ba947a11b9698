/** What `topic create` chooses among three broker groups, with the catalogue in `broker-a`. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Term } from '../../src/base/units.ts';
import { MESSAGE_TYPES } from '../../src/protocol/message/message-types.ts';
import { newTopicQueues } from '../../src/protocol/new-topic.ts';
import { aGroupRoute, MemoryNameServer } from '../cli/memory-cluster.ts';
import { MemoryTerminal } from '../cli/memory-environment.ts';
import { aCluster } from './move-scene.ts';
import { finished } from './moved-scene.ts';

const CALL = { remainingMs: 30_000, hops: 0, leaderTerm: Term(0), retried: false };

async function openScene(t: TestContext) {
  const scene = await aCluster(t);
  const { groups } = scene;
  const cli = async (words: string, input = '') => {
    const terminal = new MemoryTerminal(() => ({ kind: 'notLeader', term: Term(0), leader: null }));
    terminal.cluster.answer = (request, address) => {
      const group = address.split(':')[0]!;
      const { signal } = new AbortController();
      return groups.named(group).gateway.answer({ ...CALL, request, group }, signal);
    };
    const routes = groups.all.map(({ groupId }) => aGroupRoute([groupId], { group: groupId }));
    terminal.nameServers[0] = new MemoryNameServer('127.0.0.1:9876', routes);
    terminal.inputs.set('mq.yaml', [Buffer.from(input)]);
    const exit = await finished(groups, terminal.run(...words.split(' ')));
    equal(exit, 0, terminal.stderr.text);
    return terminal.stdout.text + terminal.stderr.text;
  };
  const ownersOf = (topic: string) =>
    scene.a.replica.state.layout(topic)?.placement.spans.map((span) => span.brokerGroup) ?? [];
  const create = (words: string) => cli(`topic create ${words}`);
  return { ...scene, cli, create, ownersOf };
}

test('the queues of a new topic grow with the broker groups only up to about 32', () => {
  const counts = [1, 2, 4, 6, 10, 64];
  deepEqual(
    counts.map((count) => newTopicQueues({}, count).queues * count),
    [8, 16, 32, 36, 40, 64],
  );
  const type = [MESSAGE_TYPES.fifo];
  deepEqual(newTopicQueues({ type }, 1), { queues: 8 });
  deepEqual(newTopicQueues({ type }, 10), { queues: 40, fixed: true });
  deepEqual(newTopicQueues({ fixed: true }, 10), { queues: 8, fixed: true });
  for (const wish of [{ once: 1_000 }, { type, once: 1_000 }] as const)
    deepEqual(newTopicQueues(wish, 10), { queues: 8 });
});

test('an ordered topic is fixed and spread evenly, and the same command leaves it so', async (t) => {
  const { create, ownersOf } = await openScene(t);
  match(await create('pay --type fifo --dry-run'), /create topic pay with 24 fixed queues/);
  match(await create('pay --type fifo'), /^topic pay created, 24 fixed queues/);
  deepEqual(
    ['broker-a', 'broker-b', 'broker-c'].map(
      (name) => ownersOf('pay').filter((each) => each === name).length,
    ),
    [8, 8, 8],
  );
  match(await create('pay --type fifo'), /^topic pay exists already, 24 fixed queues/);
});

test('a definitions file makes the topics that the command makes', async (t) => {
  const { a, cli, create, ownersOf } = await openScene(t);
  const shapeOf = (topic: string) => [
    a.replica.state.topic(topic)?.queueCount,
    ownersOf(topic).length,
  ];
  for (const [name, flags, keys] of [
    ['plain', '', ''],
    ['ordered', ' --type fifo', 'types: fifo'],
    ['few', ' --type fifo --queues 2', 'types: fifo, queues: 2'],
    ['fixed', ' --fixed', 'fixed: true'],
    ['keyed', ' --type fifo --once 1d', 'types: fifo, once: 1d'],
  ] as const) {
    await create(`${name}${flags}`);
    const file = `topics: [{ name: ${name}-2, ${keys} }]`;
    await cli('definitions apply mq.yaml', file);
    deepEqual(shapeOf(`${name}-2`), shapeOf(name), name);
    await cli('definitions apply mq.yaml --check', file);
  }
});

test('a topic stays spread if it exists, names its queues or needs priorities', async (t) => {
  const { create } = await openScene(t);
  match(await create('few --type fifo --queues 2'), /created, 6 queues.*\nOne broker group will/);
  match(await create('few --type fifo'), /^topic few exists already, 6 queues[^\n]*\n$/);
  match(await create('few --queues 4'), /extended from 6 to 12 queues/);
  match(await create('urgent --type fifo,priority'), /created, 24 queues[^\n]*\n$/);
});

test('a topic with a period goes to the broker group that stores the least', async (t) => {
  const { a, b, c, create, ownersOf, run, send } = await openScene(t);
  await create('busy');
  for (const [at, group] of [a, a, a, b, c, c].entries())
    await send(group, { topic: 'busy', messageId: `M${at}` });
  await run(20_000);
  await create('pay --type fifo --once 1d');
  deepEqual(ownersOf('pay'), Array(8).fill('broker-b'));
});
