/** `mq-raft import` between a RocketMQ and a broker in memory, broken off at any moment. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { SourceError } from '../../src/client/rocketmq/classic-connection.ts';
import { MemoryRocketMq } from '../cli/memory-rocketmq.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { consumed, importOnce } from './import-scene.ts';

/** One process: it runs until its RocketMQ is gone, or everything is here. */
async function runOnce(fixture: Fixture, there: MemoryRocketMq): Promise<boolean> {
  const dead = new AbortController();
  const note = () => dead.abort(new SourceError('killed'));
  try {
    const state = await importOnce(fixture, there, { signal: dead.signal, note });
    return state.unknown.length === 0;
  } catch (error) {
    if (!(error instanceof SourceError)) throw error;
    return false;
  }
}

test('a group goes on where it was, whenever the import is killed; its retries come too', () =>
  fc.assert(
    fc.asyncProperty(
      fc.array(fc.nat(160), { maxLength: 4 }),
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
