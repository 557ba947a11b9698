/** What members that pull and members that receive leave to each other. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import { GROUP, openBroker, outgoing, TOPIC } from './broker-fixture.ts';

const INVISIBLE_MS = 30_000;
const DELAY_MS = 2_000;

test('who begins to pull behind a message that the group has left is sent back to it', async () => {
  const { ack, broker, clock, receive, send, serve } = await openBroker();
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  for (const messageId of ['a', 'b', 'c']) await send({ messageId });
  const [, ...others] = await receive({ invisibleMs: INVISIBLE_MS });
  await ack(...others.map(({ handle }) => handle));
  await clock.advanceSettling(INVISIBLE_MS);
  const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
  const limits = { filter: { tags: [] }, countMax: 16, waitMs: 0 };
  const pull = (from: number) =>
    serve({ kind: 'pull', ...queue, ...limits, queueOffset: QueueOffset(from) }, 'pulled');
  // It asked where the group is before the message was left.
  const first = await pull(3);
  deepEqual([first.outcome, first.nextOffset], ['moved', 0]);
  equal((await pull(0)).outcome, 'found');
  broker.close();
});

test('what was given back, and is nowhere else any more, is delivered itself', async () => {
  const { broker, clock, receive, send, serve } = await openBroker();
  await send({ messageId: 'other' });
  const copy = outgoing({ messageId: 'gone', body: Buffer.from('5 to bob') });
  const policy = { delayLevel: 1, isGivenUp: false };
  const place = { physicalOffset: PhysicalOffset(0), reconsumeTimes: 2 };
  await serve({ kind: 'sendBack', group: GROUP, copy, ...place, ...policy }, 'sentBack');
  await clock.advanceSettling(DELAY_MS);
  deepEqual(
    (await receive()).map(({ attempt, messageId }) => [messageId, attempt]),
    [
      ['other', 1],
      ['gone', 4],
    ],
  );
  const asked = { kind: 'deadLetterList', group: GROUP, countMax: 16 } as const;
  deepEqual((await serve({ ...asked, from: QueueOffset(0) }, 'deadLetters')).letters, []);
  broker.close();
});
