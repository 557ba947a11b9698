import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import {
  type GroupState,
  type MigrationState,
  nextStep,
  phaseOf,
} from '../../src/cli/import/advice.ts';
import { type Beginning, planImport, type SourceBroker } from '../../src/cli/import/plan.ts';

const topic = (name: string, queueCount = 2, messageType: string | null = null) => ({
  topic: name,
  readQueueCount: queueCount,
  writeQueueCount: queueCount,
  permission: 6,
  isCompacted: false,
  isStatic: false,
  messageType,
  attributes: new Map(),
});
const offsets = (rows: Readonly<Record<string, readonly number[]>>) =>
  new Map(Object.entries(rows).map(([name, each]) => [name, new Map(each.entries())]));
const aBroker = (broker: string, more: Partial<SourceBroker> = {}): SourceBroker => ({
  broker,
  topics: [topic('orders')],
  groups: [],
  offsets: new Map(),
  ...more,
});

const allFrom = (beginning: Beginning) => ({ only: [], without: [], beginning });

test('queues of several brokers stand one after the other, as producers count them', () => {
  const plan = planImport([aBroker('a'), aBroker('b')], [], allFrom('unconsumed'));
  const [orders] = plan.topics;
  equal(orders?.queueCount, 4);
  deepEqual(
    orders?.queues.map(({ source, queueId, toQueueId }) => [source, queueId, toQueueId]),
    [
      ['a', 0, 0],
      ['a', 1, 1],
      ['b', 0, 2],
      ['b', 1, 3],
    ],
  );
});

test('what some group has still to consume comes, and what nobody consumes comes whole', () => {
  const broker = aBroker('a', {
    topics: [topic('orders'), topic('audit', 1)],
    offsets: offsets({
      'orders@billing': [7, 9],
      'orders@mail': [8, 3],
      'orders@TOOLS_CONSUMER': [0, 0],
    }),
  });
  const { topics, groups } = planImport([broker], [], allFrom('unconsumed'));
  const from = topics.map((each) => [
    each.topic,
    ...each.queues.map(({ unconsumed }) => unconsumed),
  ]);
  deepEqual(from, [
    ['audit', 0],
    ['orders', 7, 3],
  ]);
  deepEqual(
    groups.map(({ group }) => group),
    ['billing', 'mail'],
  );
});

test('system topics stay there; retries and dead letters of a group have one place here', () => {
  const names = [
    'TBW102',
    'SCHEDULE_TOPIC_XXXX',
    'rmq_sys_wheel_timer',
    'old',
    'a',
    'old_REPLY_TOPIC',
  ];
  const ofGroup = ['%RETRY%billing', '%RETRY%billing_orders', '%RETRY%gone', '%DLQ%billing'];
  const broker = aBroker('a', {
    topics: [...names, ...ofGroup].map((name) => topic(name)),
    groups: [{ group: 'billing', retriesMax: 3, isPaused: false }],
    offsets: offsets({ '%RETRY%billing_orders@billing': [0] }),
  });
  const plan = planImport([broker], ['old'], allFrom('latest'));
  deepEqual(plan.groups, [{ group: 'billing', maxAttempts: 4, isPaused: false, topics: [] }]);
  deepEqual(
    plan.topics.map(({ topic: name, queueCount, retriesOf }) => [name, queueCount, retriesOf]),
    [
      ['%DLQ%billing', 1, null],
      ['%RETRY%billing', 4, 'billing'],
    ],
  );
  const [letters, retries] = plan.topics;
  deepEqual([...new Set(letters?.queues.map(({ begins }) => begins))], ['earliest']);
  deepEqual(
    [...new Set(retries?.queues.map(({ source }) => source))],
    ['a', 'a %RETRY%billing_orders'],
  );
});

test('types of topics come along; a topic of RocketMQ 4 takes every type', () => {
  const topics = [topic('a', 1, 'FIFO'), topic('b', 1, 'MIXED'), topic('c', 1)];
  const plan = planImport([aBroker('x', { topics })], [], allFrom('earliest'));
  deepEqual(
    plan.topics.map(({ messageTypes }) => messageTypes),
    [[2], [0], [0]],
  );
});

const billing: GroupState = {
  group: 'billing',
  memberCount: 0,
  missingCount: 0,
  repeatedCount: 0,
  isAhead: false,
};
const AT_REST: MigrationState = {
  behindCount: 0,
  isBehindKnown: true,
  arrivedCount: 0,
  delayedCount: 0,
  timerCount: 0,
  transactionCount: 0,
  deliveryCount: 0,
  abandonedCount: 0,
  transactionGroups: [],
  absentGroups: [],
  producerGroups: [],
  omittedTopics: [],
  rekeyedTopics: [],
  unknown: [],
  groups: [],
};
const STEPS: readonly (readonly [string, Partial<GroupState>, readonly number[], RegExp])[] = [
  ['there', { memberCount: 2 }, [5, 5, 5], /^stop one consumer group there \(billing\)/],
  ['both', { memberCount: 2, isAhead: true }, [0, 0, 0], /^stop one consumer group/],
  ['following', { missingCount: 3 }, [0, 0, 0], /^wait/],
  ['here', { isAhead: true, missingCount: 1 }, [0, 0, 0], /^wait for the last messages of billing/],
  ['ready', {}, [9, 1, 0], /^wait: 9 messages/],
  ['ready', {}, [0, 1, 0], /^start the consumers of billing here; move the producers/],
  ['here', { isAhead: true }, [0, 1, 0], /^move the producers/],
  ['here', { isAhead: true }, [0, 0, 4], /^leave RocketMQ running: 4 delayed messages are waiting/],
  ['here', { isAhead: true }, [0, 0, 0], /^nothing is left at RocketMQ/],
];
for (const [phase, state, [behindCount = 0, arrivedCount = 0, delayedCount = 0], next] of STEPS) {
  test(`a group that is ${phase}, with ${behindCount}, ${arrivedCount}, ${delayedCount}: ${next}`, () => {
    const group = { ...billing, ...state };
    equal(phaseOf(group), phase);
    match(nextStep({ ...AT_REST, behindCount, arrivedCount, delayedCount, groups: [group] }), next);
  });
}
