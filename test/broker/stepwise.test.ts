/** Purges and deletions that concern many consumer groups or topics: the work of each entry, and what may happen between them. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import { concatBytes } from '../../src/base/bytes.ts';
import { LogIndex, PhysicalOffset, QueueOffset } from '../../src/base/units.ts';
import { RETENTION } from '../../src/broker/common/limits/retention.ts';
import type { DerivedState } from '../../src/store/state/derived-state.ts';
import type { Command } from '../../src/store/state/features/commands.ts';
import { WITHOUT_ORDER } from '../../src/store/state/features/consumers/commands.ts';
import { formerQueues } from '../../src/store/state/features/consumers/former-queues.ts';
import { openDerivedState } from '../../src/store/state/open-derived-state.ts';
import { installSnapshot } from '../../src/store/state/snapshot/install-snapshot.ts';
import { queueFloors } from '../../src/store/state/tables/consumers/queue-floors.ts';
import { subscribedTopics } from '../../src/store/state/tables/consumers/subscriber-table.ts';
import { MemoryKvStore } from '../memory/memory-kv-store.ts';
import { accountIn, lossesIn } from '../store/account-audit.ts';
import { recordBytes, type TestMessage } from '../store/command-log.ts';
import { CountedKvStore } from '../store/counted-kv-store.ts';
import { bytesOf, sourceOf } from '../store/rows.ts';
import { type Fixture, openBroker } from './broker-fixture.ts';

const HOUR_MS = 3_600_000;
const WORK_MAX = 200;
const AT_ONCE = 2 ** 31;
const QUEUE_IDS = [0, 1, 2];
const MESSAGE_COUNT = 4;
const EVERYTHING = PhysicalOffset(2 ** 40);

const namesOf = (prefix: string, length: number) => Array.from({ length }, (_, at) => prefix + at);

async function propose({ replica }: Fixture, ...records: readonly (Command | TestMessage)[]) {
  const parts = records.map(recordBytes);
  let end = 0;
  const messageRecordAt = parts.flatMap(({ length }, i) => {
    end += length;
    return 'kind' in records[i]! ? [] : [end - length];
  });
  const outcome = await replica.propose({ records: concatBytes(parts), messageRecordAt });
  assert.ok(outcome.kind === 'applied');
  return outcome.results;
}

function delivery(group: string, topic: string, queueId: number, at: number): Command {
  const deliveries = [{ queueOffset: QueueOffset(at), attempt: 1, deliveryId: 'd' }];
  const queues = [{ queueId, nextOffset: QueueOffset(at + 1), deliveries, ...WITHOUT_ORDER }];
  const held = { clientId: 'c', autoRenew: false, attemptId: '', relay: '' };
  return { kind: 'deliver', group, topic, queues, ...held, atMs: 1, invisibleUntilMs: 2 ** 50 };
}

/** By turns, a group has only subscribed, has pulled some or all, or has a delivery in each queue. */
function progressOf(group: string, topic: string, turn: number): readonly Command[] {
  const saves = QUEUE_IDS.map((queueId): Command => {
    return { kind: 'offsetSave', group, topic, queueId, queueOffset: QueueOffset(turn % 5) };
  });
  return [
    { kind: 'subscriptionPut', group, topic, isBroadcasting: false },
    ...([
      [],
      [
        { kind: 'pullSwitch', group, topic, queueIds: QUEUE_IDS, isPulled: true, atMs: 1 } as const,
        ...saves,
      ],
      QUEUE_IDS.map((queueId) => delivery(group, topic, queueId, 0)),
    ][turn % 3] ?? []),
  ];
}

/** The first half of each queue is two hours old. */
async function crowd(entryWorkMax: number, topics: readonly string[], groups: readonly string[]) {
  const fixture = await openBroker({ entryWorkMax });
  for (const group of groups)
    await propose(fixture, { kind: 'groupPut', group, maxAttempts: 3, fifo: false, atMs: 1 });
  let turn = 0;
  for (const topic of topics) {
    const settings = { queueCount: QUEUE_IDS.length, permission: 6, messageTypes: [], atMs: 1 };
    await propose(fixture, { kind: 'topicPut', topic, ...settings });
    for (let queueOffset = 0; queueOffset < MESSAGE_COUNT; queueOffset++) {
      const ageMs = queueOffset < MESSAGE_COUNT / 2 ? 2 * HOUR_MS : 0;
      const message = {
        topic,
        queueOffset,
        messageId: 'm',
        storeTimestampMs: fixture.clock.wallMs() - ageMs,
      };
      await propose(fixture, ...QUEUE_IDS.map((queueId) => ({ ...message, queueId })));
    }
    for (const group of groups) await propose(fixture, ...progressOf(group, topic, turn++));
  }
  return fixture;
}

/** All that an operator or a consumer can learn, without positions in the log. */
function outcomeOf(state: DerivedState, topics: readonly string[]) {
  const ofTopic = (topic: string) => ({
    losses: lossesIn(state, topic)
      .map(({ group, queueId, fromOffset, toOffset, messageCount, cause }) =>
        [group, queueId, fromOffset, toOffset, messageCount, cause].join(),
      )
      .sort(),
    account: state.topic(topic) && { ...accountIn(state, topic), logIndex: 0 },
    progress: state
      .groupsOf(topic)
      .toSorted()
      .map((group) => [group, QUEUE_IDS.map((queueId) => state.progress(group, topic, queueId))]),
  });
  return {
    topics: topics.map(ofTopic),
    groups: state.groups(),
    former: [...state.rows(formerQueues).rows()],
    subscriptions: [...state.rows(subscribedTopics).rows()],
  };
}

function openState(kv: MemoryKvStore): Promise<DerivedState> {
  return openDerivedState({ kv, onEvent: () => {}, durableIndexMax: LogIndex(2 ** 30) });
}

/** Replays the log on a replica that restarts before each entry from `from` on. @returns the rows that each of those reads and writes */
async function rowsOnFollower({ replica }: Fixture, from: number): Promise<readonly number[]> {
  const kv = new CountedKvStore();
  let state = await openState(kv);
  for (const entry of replica.applied.slice(0, from)) state.apply(entry);
  const counts: number[] = [];
  for (const entry of replica.applied.slice(from)) {
    await state.close();
    state = await openState(kv);
    kv.takeReadCount();
    state.apply(entry);
    state.flush();
    await state.flushed();
    counts.push(kv.takeReadCount() + kv.writtenCount);
  }
  assert.equal(state.digest(), replica.state.digest());
  return counts;
}

const MANY_GROUPS = [['t0'], namesOf('g', 150)] as const;
const MANY_TOPICS = [namesOf('t', 100), ['g0']] as const;

async function expire(fixture: Fixture): Promise<void> {
  await propose(fixture, { kind: 'topicMaxRetentionPut', topic: 't0', maxRetentionMs: HOUR_MS });
  await fixture.clock.advanceSettling(1.5 * RETENTION.checkPeriodMs);
  assert.equal(fixture.replica.state.queueRange('t0', 2).min, MESSAGE_COUNT / 2);
}

const deleteGroup = (withOffsets: boolean) => (fixture: Fixture) =>
  fixture.serve(
    { kind: 'groupDelete', group: 'g0', withOffsets, withTopics: false },
    'groupDeleted',
  );

type Case = readonly [
  readonly [readonly string[], readonly string[]],
  (fixture: Fixture) => Promise<unknown>,
];

const CASES: Readonly<Record<string, Case>> = {
  'a purge': [
    MANY_GROUPS,
    ({ serve }) =>
      serve(
        { kind: 'topicPurge', topic: 't0', beforeOffset: EVERYTHING, withDelayed: false },
        'topicPurged',
      ),
  ],
  'an expiry': [MANY_GROUPS, expire],
  'an expiry in a topic that keeps unconsumed messages': [
    MANY_GROUPS,
    async (fixture) => {
      const [topic, queueOffset] = ['t0', QueueOffset(3)];
      await propose(fixture, { kind: 'topicKeepPut', topic, keepsUnconsumed: true });
      for (const group of MANY_GROUPS[1]) {
        const save = { kind: 'offsetSave', group, topic, queueOffset, isSkipping: true } as const;
        await propose(fixture, ...QUEUE_IDS.map((queueId) => ({ ...save, queueId })));
      }
      await expire(fixture);
    },
  ],
  'the deletion of a topic': [
    MANY_GROUPS,
    ({ serve }) => serve({ kind: 'topicDelete', topic: 't0' }, 'topicDeleted'),
  ],
  'the deletion of a group': [MANY_TOPICS, deleteGroup(true)],
};

for (const [name, [[topics, groups], act]] of Object.entries(CASES)) {
  test(`${name} takes bounded steps, and ends as a single entry does`, async () => {
    const run = async (entryWorkMax: number) => {
      const fixture = await crowd(entryWorkMax, topics, groups);
      const from = fixture.replica.applied.length;
      await act(fixture);
      fixture.broker.close();
      const rowCountMax = Math.max(...(await rowsOnFollower(fixture, from)));
      assert.deepEqual(
        [...fixture.replica.state.rows(queueFloors).rows()].filter(({ topicNumber }) =>
          fixture.replica.state.tables.topics.byNumber(topicNumber),
        ),
        [],
      );
      return { rowCountMax, outcome: outcomeOf(fixture.replica.state, topics) };
    };
    const [whole, stepwise] = [await run(AT_ONCE), await run(WORK_MAX)];
    assert.deepEqual(stepwise.outcome, whole.outcome);
    // The rows of a deleted topic are purged beside that: 256 are read and removed with each entry.
    const bound = name.endsWith('of a topic') ? 4 * WORK_MAX : 2 * WORK_MAX;
    assert.ok(stepwise.rowCountMax <= bound, `${stepwise.rowCountMax}`);
    assert.ok(whole.rowCountMax > bound, `${whole.rowCountMax}`);
  });
}

test('a group that keeps its offsets is deleted in steps with the same outcome', async () => {
  const outcomes = [];
  for (const entryWorkMax of [AT_ONCE, WORK_MAX]) {
    const fixture = await crowd(entryWorkMax, ...MANY_TOPICS);
    await deleteGroup(false)(fixture);
    fixture.broker.close();
    outcomes.push(outcomeOf(fixture.replica.state, MANY_TOPICS[0]));
  }
  assert.deepEqual(outcomes[1], outcomes[0]);
});

const RAISE = { kind: 'floorRaise', topic: 't0', fromQueueId: 0, toQueueId: 3, atMs: 1 } as const;

test('a step takes nothing from a group whose messages the topic keeps', async () => {
  const fixture = await crowd(WORK_MAX, ['t0'], ['g0', 'g1']);
  const { state } = fixture.replica;
  await propose(fixture, { kind: 'topicKeepPut', topic: 't0', keepsUnconsumed: true });
  const before = outcomeOf(state, ['t0']);
  const cut = { beforeOffset: EVERYTHING, cause: 'age' } as const;
  const [step, purge] = await propose(
    fixture,
    { ...RAISE, ...cut, workMax: WORK_MAX },
    { kind: 'topicPurge', topic: 't0', ...cut },
  );
  assert.deepEqual(step, { kind: 'floorRaised', nextQueueId: 0, isKept: true, deliveryCount: 0 });
  assert.deepEqual(purge, { kind: 'topicPurged', messageCount: 0, deliveryCount: 0 });
  assert.deepEqual(outcomeOf(state, ['t0']), before);
  fixture.broker.close();
});

const anAct = fc.record({
  kind: fc.constantFrom(
    ...([
      'raise',
      'raise',
      'raise',
      'purge',
      'save',
      'skip',
      'deliver',
      'replay',
      'leave',
      'day',
    ] as const),
  ),
  group: fc.constantFrom(...namesOf('g', 7), 'a'),
  queueId: fc.constantFrom(...QUEUE_IDS),
  at: fc.nat(MESSAGE_COUNT),
  workMax: fc.integer({ min: 9, max: 60 }),
});
type Act = typeof anAct extends fc.Arbitrary<infer T> ? T : never;

function commandOf(state: DerivedState, { kind, group, queueId, at, workMax }: Act): Command {
  const [topic, queueOffset] = ['t0', QueueOffset(at)];
  const place = state.queueUnit(topic, queueId, queueOffset)?.physicalOffset ?? EVERYTHING;
  const save = { kind: 'offsetSave', group, topic, queueId, queueOffset } as const;
  const letter = {
    deadLetterTopic: '',
    letterQueueId: 0,
    letterOffset: queueOffset,
    runId: '',
    atMs: 1,
  };
  const tomorrowMs = (state.tables.calendar.present.day + 1) * 24 * HOUR_MS;
  const commands: Readonly<Record<Act['kind'], Command>> = {
    raise: { ...RAISE, fromQueueId: queueId, beforeOffset: place, cause: 'purge', workMax },
    purge: { kind: 'topicPurge', topic, beforeOffset: place, fromQueueId: queueId },
    save,
    skip: { ...save, isSkipping: true, cause: 'reset' },
    deliver: delivery(group, topic, queueId, at),
    replay: { ...save, ...letter, kind: 'redeliver', physicalOffset: place, attempts: 0 },
    leave: { kind: 'groupLeave', group, topics: [topic], withOffsets: true, atMs: 1 },
    day: { kind: 'sentBack', group, topic, isDead: false, atMs: tomorrowMs },
  };
  return commands[kind];
}

test('whatever comes between the steps, every account balances, and a snapshot goes on alike', () =>
  fc.assert(
    fc.asyncProperty(fc.array(anAct, { minLength: 10, maxLength: 30 }), async (acts) => {
      const fixture = await crowd(WORK_MAX, ['t0'], namesOf('g', 6));
      const { state, applied } = fixture.replica;
      const kv = new MemoryKvStore();
      let restoredCount = 0;
      for (const [number, act] of acts.entries()) {
        await propose(fixture, commandOf(state, act));
        const { balanced, groups } = accountIn(state, 't0');
        assert.ok(balanced && groups.every((each) => each.balanced), JSON.stringify(groups));
        if (number !== 5) continue;
        await installSnapshot(kv, sourceOf(await bytesOf(await state.takeSnapshot()), applied));
        restoredCount = applied.length;
      }
      await propose(fixture, { kind: 'topicPurge', topic: 't0', beforeOffset: EVERYTHING });
      for (const { balanced, counts } of accountIn(state, 't0').groups)
        assert.deepEqual([balanced, counts.waiting, counts.inFlight], [true, 0, 0]);
      const restored = await openState(kv);
      for (const entry of applied.slice(restoredCount)) restored.apply(entry);
      assert.equal(restored.digest(), state.digest());
      fixture.broker.close();
    }),
    { numRuns: 100 },
  ));

test('the list of topics comes in pages of a bounded number of queues', async () => {
  const { broker, serve } = await crowd(WORK_MAX, namesOf('t', 5), []);
  const pageAfter = async (after: string, queueCountMax: number) => {
    const { topics, until } = await serve(
      { kind: 'topicList', page: { after, queueCountMax } },
      'topicList',
    );
    return [topics.map(({ topic }) => topic).join(), until];
  };
  assert.deepEqual(await pageAfter('', 7), ['t0,t1', 't1']);
  assert.deepEqual(await pageAfter('t1', 1), ['t2', 't2']);
  assert.deepEqual(await pageAfter('t2', 6), ['t3,t4', undefined]);
  broker.close();
});
