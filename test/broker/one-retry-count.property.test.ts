/**
 * A message that no member of its group can consume. Some of them pull and give it back, as clients of RocketMQ 4 do, others
 * receive it and let its time run out, as those of RocketMQ 5 do, one after the other in any order. The laws:
 * - Each attempt has the next number, whoever makes it.
 * - After the last one there is one dead letter, and nobody gets the message any more.
 */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { QueueOffset } from '../../src/base/units.ts';
import {
  decodeMessageRecord,
  type StoredMessage,
} from '../../src/protocol/message/message-record.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';

const RETRY_TOPIC = `%RETRY%${GROUP}`;
const ATTEMPTS_MAX = 6;
/** Until members that pulled are given up, and a message that was given back comes again. */
const PAUSE_MS = 4 * 60_000;
const DEFAULT_RETRIES = 16;

type CallerTrust = 'pull' | 'receive';

/** What a new member that pulls finds, in the queues of both topics. */
async function pulled({ serve }: Fixture): Promise<readonly StoredMessage[]> {
  const found: StoredMessage[] = [];
  for (const topic of [TOPIC, RETRY_TOPIC]) {
    const queue = { group: GROUP, topic, queueId: 0 };
    const { queueOffset } = await serve({ kind: 'offsetGet', ...queue }, 'offsetOfGroup');
    const limits = { filter: { tags: [] }, countMax: 16, waitMs: 0 };
    const from = { queueOffset: queueOffset ?? QueueOffset(0) };
    const request = { kind: 'pull', ...queue, ...limits, ...from } as const;
    const { nextOffset, records } = await serve(request, 'pulled');
    if (records.length > 0) {
      const message = decodeMessageRecord(records);
      found.push(message);
      const { physicalOffset } = message;
      await serve(
        {
          kind: 'sendBack',
          group: GROUP,
          physicalOffset,
          copy: null,
          reconsumeTimes: 0,
          delayLevel: 0,
          isGivenUp: false,
          retriesMax: DEFAULT_RETRIES,
        },
        'sentBack',
      );
    }
    await serve({ kind: 'offsetPut', ...queue, queueOffset: nextOffset }, 'offsetKept');
  }
  return found;
}

test('members of both kinds have one count of attempts, and one dead letter in the end', async () => {
  const acceptors = fc.array(fc.constantFrom<CallerTrust>('pull', 'receive'), {
    minLength: ATTEMPTS_MAX,
    maxLength: ATTEMPTS_MAX,
  });
  await fc.assert(
    fc.asyncProperty(acceptors, fc.boolean(), async (order, hasFall) => {
      const fixture = await openBroker();
      const { clock, receive, replica, send, serve } = fixture;
      await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
      await serve({ kind: 'groupPut', group: GROUP, maxAttempts: ATTEMPTS_MAX }, 'groupPut');
      // As with the first heartbeat of a member that pulls.
      await serve({ kind: 'topicPut', topic: RETRY_TOPIC, queueCount: 1 }, 'topicPut');
      await send({ messageId: 'poison' });
      const attempts: number[] = [];
      for (const acceptor of order) {
        if (acceptor === 'pull') {
          const found = await pulled(fixture);
          for (const { reconsumeTimes } of found) attempts.push(reconsumeTimes + 1);
        } else {
          // The first poll finds out that nobody pulls any more.
          const first = await receive();
          await clock.advanceSettling(100);
          for (const { attempt, topic } of [...first, ...(await receive())]) {
            equal(topic, TOPIC);
            attempts.push(attempt);
          }
        }
        if (hasFall) {
          replica.loseLeadership(null);
          replica.lead();
        }
        await clock.advanceSettling(PAUSE_MS);
      }
      deepEqual(attempts, [1, 2, 3, 4, 5, 6], order.join(' '));
      await receive();
      await clock.advanceSettling(PAUSE_MS);
      deepEqual([await pulled(fixture), await receive()], [[], []]);
      const asked = { kind: 'deadLetterList', group: GROUP, countMax: 16 } as const;
      const { letters } = await serve({ ...asked, from: QueueOffset(0) }, 'deadLetters');
      deepEqual(
        letters.map(({ death, messageId }) => [messageId, death?.attempts]),
        [['poison', ATTEMPTS_MAX]],
      );
      fixture.broker.close();
    }),
    { numRuns: 30 },
  );
});
