/** Consumers get the highest priority first among all that waits, whatever failed, expired or came before. */
import { deepEqual, equal, notEqual, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import type { DeliveredMessage } from '../../src/broker/common/broker-api.ts';
import { Matchers } from '../../src/broker/group/core/consume/matcher.ts';
import { planDelivery } from '../../src/broker/group/messaging/pop/delivery-plan.ts';
import { FIRST_WINDOW } from '../../src/broker/group/messaging/pop/due-window.ts';
import { surveyQueues } from '../../src/broker/group/messaging/pop/queue-survey.ts';
import { REQUEST_CODE } from '../../src/protocol/remoting/codes.ts';
import { type Fixture, GROUP, ids, openBroker, outgoing, TOPIC } from './broker-fixture.ts';
import { openClassic } from './classic-client.ts';

const PRIORITIES = [0, 1, 4, 9, 2 ** 31 - 1] as const;
const INVISIBLE_MS = 5_000;

type Priorities = ReadonlyMap<string, number>;

/** @returns what is wrong; null: nothing. @param waiting what could have been given instead, and the answer itself */
function inversionIn(answer: readonly string[], waiting: Priorities): string | null {
  const given = answer.map((id) => waiting.get(id) ?? Number.NaN);
  const sorted = [...given].sort((a, b) => b - a);
  if (given.join() !== sorted.join()) return `given as ${given}`;
  const left = [...waiting].filter(([id]) => !answer.includes(id)).map(([, priority]) => priority);
  const lowest = Math.min(...given);
  return left.some((priority) => priority > lowest) ? `${left} waited, ${given} went` : null;
}

const aStep = fc.oneof(
  fc.record({ kind: fc.constant('send' as const), priority: fc.constantFrom(...PRIORITIES, null) }),
  fc.record({ kind: fc.constant('receive' as const), count: fc.integer({ min: 1, max: 4 }) }),
  fc.record({ kind: fc.constant('acknowledge' as const) }),
  fc.record({ kind: fc.constant('wait' as const), ms: fc.constantFrom(1_000, 2 * INVISIBLE_MS) }),
  fc.record({ kind: fc.constant('fall' as const) }),
);

test('no message waits while one of a lower priority is given', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(aStep, { minLength: 4, maxLength: 30 }), async (steps) => {
      const { ack, clock, receive, replica, send, serve } = await openBroker();
      await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
      await serve({ kind: 'groupPut', group: GROUP, maxAttempts: 100 }, 'groupPut');
      const waiting = new Map<string, number>();
      const held = new Map<string, { readonly priority: number; readonly untilMs: number }>();
      let answer: readonly DeliveredMessage[] = [];
      for (const each of steps) {
        if (each.kind === 'send') {
          const priority = each.priority === null ? {} : { priority: each.priority };
          const [receipt] = await send(priority);
          waiting.set(receipt!.messageId, each.priority ?? 0);
        } else if (each.kind === 'receive') {
          answer = await receive({ batchSize: each.count, invisibleMs: INVISIBLE_MS });
          const given = answer.map(({ messageId }) => messageId);
          equal(given.length, Math.min(each.count, waiting.size));
          equal(inversionIn(given, waiting), null);
          for (const id of given) {
            const untilMs = clock.monotonicMs() + INVISIBLE_MS;
            held.set(id, { priority: waiting.get(id) ?? 0, untilMs });
            waiting.delete(id);
          }
        } else if (each.kind === 'acknowledge') {
          const own = answer.filter(({ messageId }) => held.delete(messageId));
          if (own.length > 0) await ack(...own.map(({ handle }) => handle));
        } else if (each.kind === 'wait') {
          await clock.advanceSettling(each.ms);
          for (const [id, { priority, untilMs }] of held) {
            if (untilMs > clock.monotonicMs()) continue;
            held.delete(id);
            waiting.set(id, priority);
          }
        } else {
          replica.loseLeadership(null);
          replica.lead();
        }
      }
    }),
    { numRuns: 60 },
  );
});

/** What a poll for two messages is about to get. */
function planned({ replica }: Fixture, hasForgotten: boolean): readonly string[] {
  const { state } = replica;
  const [topic, group] = [state.topic(TOPIC)!, state.group(GROUP)!]; // both are there
  const open = {
    isDeadLetterTopic: false,
    inFlightCountMax: Infinity,
    isLocked: () => false,
    comingEnd: () => 0,
    orderedEnds: new Map(),
  };
  const window = { window: FIRST_WINDOW, wantedCount: 2, startQueue: 0 };
  const suspects = { judge: () => null };
  const { views } = surveyQueues({ state, topic, group, suspects, nowMs: 0, ...open, ...window });
  const { picks } = planDelivery(views, {
    state,
    topic: TOPIC,
    priorityQueues: hasForgotten ? [] : topic.priorityQueues,
    matcher: new Matchers().of({ group: GROUP, topic: TOPIC, filter: { tags: [] } }),
    skipEnd: Infinity,
    lookAhead: 1,
    countMax: 2,
    isInQueueOrder: false,
    only: null,
    startQueue: 0,
    isPassedOver: () => false,
  });
  return picks.map(({ queueId }) => {
    return `p${topic.priorityQueues.find((queue) => queue.queueId === queueId)?.priority ?? 0}`;
  });
}

test('a broker that forgets priorities is found by the law', async () => {
  const fixture = await openBroker();
  await fixture.serve({ kind: 'groupPut', group: GROUP, maxAttempts: 3 }, 'groupPut');
  for (const priority of [0, 1, 4, 9]) {
    await fixture.send({ priority });
    await fixture.clock.advanceSettling(10);
  }
  const waiting = new Map([0, 1, 4, 9].map((priority) => [`p${priority}`, priority]));
  equal(inversionIn(planned(fixture, false), waiting), null);
  notEqual(inversionIn(planned(fixture, true), waiting), null);
});

test('a new priority gets a queue of its own, and what has none keeps out of it', async () => {
  const fixture = await openBroker();
  const { serve, send } = fixture;
  await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 2 }, 'topicPut');
  for (const priority of [5, 5, 3]) await send({ priority });
  const plain = await Promise.all(Array.from({ length: 8 }, () => send({})));
  deepEqual(new Set(plain.map(([receipt]) => receipt?.queueId)), new Set([0, 1]));
  const ordered = await Promise.all(
    Array.from({ length: 8 }, (_, at) => send({ messageGroup: `g${at}` })),
  );
  deepEqual(new Set(ordered.map(([receipt]) => receipt?.queueId)), new Set([0, 1]));
  deepEqual(fixture.replica.state.topic(TOPIC)?.priorityQueues, [
    { queueId: 2, priority: 5 },
    { queueId: 3, priority: 3 },
  ]);
  // The command that made the topic is typed again, and so is what it describes now.
  const { lastIndex } = fixture.replica.status();
  for (const queueCount of [2, 4]) {
    equal((await serve({ kind: 'topicPut', topic: TOPIC, queueCount }, 'topicPut')).created, false);
  }
  equal(fixture.replica.status().lastIndex, lastIndex);
  const fewer = { kind: 'topicPut', topic: TOPIC, queueCount: 1 } as const;
  await rejects(serve(fewer, 'topicPut'), { code: 'badRequest', message: /Ask for 2 or more/ });
  // A producer that chooses queues itself and knows them all.
  const chosen = { kind: 'send', messages: [outgoing()], queueId: 3 } as const;
  const { receipts } = await serve(chosen, 'sent');
  equal((receipts[0]?.queueId ?? 9) < 2, true);
});

test('a priority with a message group, a time or a transaction is refused, and so is the 65th', async () => {
  const { send } = await openBroker();
  const others = [{ messageGroup: 'A' }, { deliverAtMs: 9e12 }, { isTransactional: true }];
  for (const other of others) {
    await rejects(send({ priority: 1, ...other }), { code: 'typeNotAccepted' });
  }
  await rejects(send({ priority: 1 }, { priority: 2 }), { code: 'messageCorrupted' });
  for (let priority = 1; priority <= 64; priority++) await send({ priority });
  await rejects(send({ priority: 65 }), { code: 'badRequest', message: /such as 1\.$/ });
  await send({ priority: 64 }, { priority: 64 });
});

test('a dead letter keeps its priority, and a replay gives the message its place again', async () => {
  const { clock, receive, send, serve } = await openBroker();
  await serve({ kind: 'groupPut', group: GROUP, maxAttempts: 1 }, 'groupPut');
  await send({ messageId: 'a', priority: 7 });
  await receive({ invisibleMs: 1_000 });
  await clock.advanceSettling(10_000);
  const [letter] = await receive({ topic: `%DLQ%${GROUP}` });
  equal(letter?.priority, 7);
  await send({ messageId: 'b', priority: 5 });
  const order = { group: GROUP, copyTo: null, isRepeated: false, runId: 'r' };
  const offsets = [letter!.queueOffset];
  await serve({ kind: 'deadLetterReplay', ...order, offsets }, 'deadLettersReplayed');
  deepEqual(ids(await receive({ batchSize: 1 })), ['a']);
});

test('a message of a client of RocketMQ 4 has the priority of its property, whichever queue was chosen', async (t) => {
  const { connect, receive } = await openClassic(t);
  const client = await connect();
  for (const [id, priority] of [
    ['low', ''],
    ['high', '_SYS_MSG_PRIORITY_\x019\x02'],
  ]) {
    const fields = {
      a: 'producers',
      b: TOPIC,
      c: 'TBW102',
      d: 4,
      e: 0,
      f: 0,
      g: 1_600_000_000_000,
    };
    const answer = await client.ask(
      REQUEST_CODE.sendMessageV2,
      { ...fields, i: `UNIQ_KEY\x01${id}\x02${priority}` },
      'body',
    );
    equal(answer.code, 0, answer.remark ?? '');
  }
  const [first] = await receive({ batchSize: 1 });
  deepEqual([first?.messageId, first?.priority], ['high', 9]);
});
