/** A site failover loses the start of a consumer group. Its running member goes back, and a new one starts where it asks. */
import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import { type Fixture, GROUP } from './broker-fixture.ts';
import { failOver, keptCountOf, openMainSite } from './lost-site.ts';

const TOPIC = 'one-queue';
const QUEUE = { group: GROUP, topic: TOPIC, queueId: 0 };

function pull({ serve }: Fixture, offset: number, more = {}) {
  const limits = { filter: { tags: [] }, countMax: 32, waitMs: 0, connection: '10.0.0.1:1' };
  const request = { kind: 'pull', ...QUEUE, ...limits, queueOffset: QueueOffset(offset) } as const;
  return serve({ ...request, ...more }, 'pulled');
}

/** Two messages survive. The group begins later, and its member has pulled them and `lostCount` more. */
async function lose(lostCount: number): Promise<Fixture> {
  const main = await openMainSite();
  await main.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  await main.send({ topic: TOPIC, messageId: 'm0' }, { topic: TOPIC, messageId: 'm1' });
  const keptCount = keptCountOf(main);
  for (let count = 0; count < lostCount; count++)
    await main.send({ topic: TOPIC, messageId: 'lost' });
  equal((await pull(main, 0)).nextOffset, 2 + lostCount);
  return failOver(main, keptCount);
}

for (const lostCount of [0, 1]) {
  test(`a member that began in the lost part goes back, after ${lostCount} lost messages`, async () => {
    const survivor = await lose(lostCount);
    equal((await pull(survivor, 2 + lostCount)).nextOffset, 0);
    equal((await survivor.serve({ kind: 'offsetGet', ...QUEUE }, 'offsetOfGroup')).queueOffset, 0);
  });
}

test('a member that has asked for its offset starts at the end', async () => {
  const survivor = await lose(0);
  equal((await survivor.serve({ kind: 'offsetGet', ...QUEUE }, 'offsetOfGroup')).queueOffset, null);
  equal((await pull(survivor, 2)).nextOffset, 2);
});

test('a job starts at the checkpoint that it seeks, or at one past a new message', async () => {
  equal((await pull(await lose(0), 2, { isSeeking: true })).nextOffset, 2);
  const survivor = await lose(0);
  await survivor.send({ topic: TOPIC, messageId: 'new' });
  const { nextOffset } = await pull(survivor, 0, { group: 'another' });
  equal((await pull(survivor, nextOffset)).nextOffset, nextOffset);
});

test('the offset that a tool saves stands', async () => {
  const survivor = await lose(0);
  await survivor.serve({ kind: 'groupChange', group: GROUP, mayCreate: true }, 'groupChanged');
  const save = { ...QUEUE, queueOffset: QueueOffset(2), connection: '10.0.0.2:1' };
  await survivor.serve({ kind: 'offsetPut', ...save }, 'offsetKept');
  equal((await pull(survivor, 2)).nextOffset, 2);
});
