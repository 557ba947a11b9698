/** Retention over many queues: the work of each turn and entry, and what may happen between them. */

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { concatBytes } from '../../src/base/bytes.ts';
import { advance, LogIndex, QueueOffset } from '../../src/base/units.ts';
import { RETENTION } from '../../src/broker/common/limits/retention.ts';
import { type Broker, createBroker } from '../../src/broker/group/broker.ts';
import type {
  RetentionLimits,
  SegmentStart,
} from '../../src/broker/group/messaging/retention/retention-decision.ts';
import type { CommittedEntry, DerivedState } from '../../src/store/state/derived-state.ts';
import type { Command } from '../../src/store/state/features/commands.ts';
import { LETS_EXPIRE_SETTING } from '../../src/store/state/features/keeping/tables.ts';
import { openDerivedState } from '../../src/store/state/open-derived-state.ts';
import { ManualClock } from '../memory/manual-clock.ts';
import { recordBytes, type TestMessage } from '../store/command-log.ts';
import { CountedKvStore } from '../store/counted-kv-store.ts';
import { loneFront } from './lone-front.ts';
import { MemoryReplica } from './memory-replica.ts';
import { ownSettingsOf } from './own-settings.ts';

const HOUR_MS = 3_600_000;
const BY_AGE: RetentionLimits = { ageMsMax: 72 * HOUR_MS, sizeBytesMax: null };
const BY_SIZE: RetentionLimits = { ageMsMax: null, sizeBytesMax: 1 };
const TOPICS = [
  ...Array.from({ length: 20 }, (_, i) => ({ topic: `small${i}`, queueCount: 10 })),
  { topic: 'wide', queueCount: 300 },
];
const QUEUES = TOPICS.flatMap(({ topic, queueCount }) => {
  return Array.from({ length: queueCount }, (_, queueId) => ({ topic, queueId }));
});
/** The last queue that a pass reaches. */
const LAST = { topic: 'wide', queueId: 299 };

/** Each segment has one message for each queue. The first is consumed, and only the first two are older than 72 hours. */
class Stage {
  readonly clock = new ManualClock();
  readonly replica: MemoryReplica;
  readonly broker: Broker;
  readonly entries: CommittedEntry[] = [];
  readonly segments: SegmentStart[] = [];

  static async open(limits: RetentionLimits, { segmentCount = 3 } = {}): Promise<Stage> {
    const stage = new Stage(await MemoryReplica.open(), limits);
    await stage.replica.raiseLevel();
    await stage.propose(
      { kind: 'groupPut', group: 'g', maxAttempts: 3, fifo: false, atMs: 1 },
      ...TOPICS.map(
        (each) =>
          ({ kind: 'topicPut', ...each, permission: 6, messageTypes: [], atMs: 1 }) as const,
      ),
    );
    // Otherwise the second segment would be carried forward.
    for (const { topic } of limits.sizeBytesMax === null ? [] : TOPICS)
      await stage.propose({ kind: 'settingPut', topic, key: LETS_EXPIRE_SETTING, value: '1' });
    for (let queueOffset = 0; queueOffset < segmentCount; queueOffset++) {
      const ageMs = ([100, 73][queueOffset] ?? 1) * HOUR_MS;
      const message = {
        queueOffset,
        messageId: 'm',
        storeTimestampMs: stage.clock.wallMs() - ageMs,
      };
      await stage.propose(...QUEUES.map((queue) => ({ ...queue, ...message })));
      const { index, payloadOffset } = stage.entries.at(-1)!;
      stage.segments.push({ firstIndex: index, physicalOffset: payloadOffset });
    }
    await stage.propose(...QUEUES.map((queue) => offsetSave(queue, 1)));
    return stage;
  }

  private constructor(replica: MemoryReplica, retention: RetentionLimits) {
    this.replica = replica;
    this.broker = createBroker({
      askFront: loneFront(this.clock).answer,
      replica,
      clock: this.clock,
      storeHost: '10.0.0.9:10911',
      ownSettings: ownSettingsOf({ autoCreateTopics: false, retention }),
      retentionBounds: () => ({
        segments: this.segments,
        endOffset: replica.status().endOffset,
        removableBefore: advance(replica.state.appliedIndex, 1),
      }),
    });
    replica.onApplied((entry) => this.entries.push(entry));
    replica.lead();
  }

  async propose(...records: readonly (Command | TestMessage)[]): Promise<void> {
    const parts = records.map(recordBytes);
    let end = 0;
    const messageRecordAt = parts.flatMap(({ length }, i) => {
      end += length;
      return 'kind' in records[i]! ? [] : [end - length];
    });
    const outcome = await this.replica.propose({ records: concatBytes(parts), messageRecordAt });
    assert.equal(outcome.kind, 'applied');
  }

  /** Until a few entries of the first pass are applied. */
  beginPass(): Promise<void> {
    return this.clock.advanceSettling(RETENTION.checkPeriodMs + 2 * RETENTION.entryPauseMs);
  }

  endPass(): Promise<void> {
    return this.clock.advanceSettling(RETENTION.checkPeriodMs / 2);
  }

  get lostCount(): number {
    const { state } = this.replica;
    return sumOf(QUEUES.map(({ topic, queueId }) => state.queueRange(topic, queueId).min));
  }

  /** Counts the leader's looks at messages during a pass. @returns the counts by turn of the event loop */
  async countedPass(): Promise<readonly number[]> {
    const { clock, replica } = this;
    const { messageList, queues } = replica.state.tables;
    const turns = [0];
    const counted =
      <Args extends unknown[], Result>(read: (...args: Args) => Result) =>
      (...args: Args) => {
        turns[turns.length - 1]!++;
        return read(...args);
      };
    queues.unit = counted(queues.unit.bind(queues));
    messageList.storeTimestampMs = counted(messageList.storeTimestampMs.bind(messageList));
    const setTimer = clock.setTimer.bind(clock);
    clock.setTimer = (delayMs, onFire) =>
      setTimer(delayMs, () => {
        turns.push(0);
        onFire();
      });
    await this.beginPass();
    await this.endPass();
    return turns;
  }

  /** Replays the log on a replica that restarts before the entry. @returns the rows read and written for each later one */
  async rowsOnFollower(from: number): Promise<readonly number[]> {
    const kv = new CountedKvStore();
    const open = () => openDerivedState({ kv, onEvent: () => {}, durableIndexMax: LogIndex(from) });
    let state: DerivedState = await open();
    for (const entry of this.entries.slice(0, from)) state.apply(entry);
    await state.close();
    state = await open();
    const counts: number[] = [];
    for (const entry of this.entries.slice(from)) {
      kv.takeReadCount();
      state.apply(entry);
      state.flush();
      await state.flushed();
      counts.push(kv.takeReadCount() + kv.writtenCount);
    }
    assert.equal(state.digest(), this.replica.state.digest());
    return counts;
  }
}

function offsetSave(queue: typeof LAST, at: number, group = 'g'): Command {
  return { kind: 'offsetSave', group, ...queue, queueOffset: QueueOffset(at) };
}

function sumOf(counts: readonly number[]): number {
  return counts.reduce((sum, count) => sum + count, 0);
}

const PASSES: Readonly<Record<string, readonly [RetentionLimits, (topic: string) => Command[]]>> = {
  age: [BY_AGE, () => []],
  size: [BY_SIZE, () => []],
  'age with minimum retentions': [
    BY_AGE,
    (topic) => [{ kind: 'topicRetentionPut', topic, minRetentionMs: 80 * HOUR_MS }],
  ],
  'maximum retentions': [
    { ageMsMax: null, sizeBytesMax: null },
    (topic) => [{ kind: 'topicMaxRetentionPut', topic, maxRetentionMs: 80 * HOUR_MS }],
  ],
};

for (const [name, [limits, settingsOf]] of Object.entries(PASSES)) {
  test(`a pass by ${name} works in bounded steps, and no more when ten times as much stays`, async () => {
    const workWith = async (segmentCount: number) => {
      const stage = await Stage.open(limits, { segmentCount });
      for (const setting of TOPICS.flatMap(({ topic }) => settingsOf(topic)))
        await stage.propose(setting);
      const from = stage.entries.length;
      const turns = await stage.countedPass();
      assert.equal(stage.lostCount, QUEUES.length);
      assert.equal(stage.broker.counters.expired, QUEUES.length);
      assert.ok(Math.max(...turns) <= 10 * RETENTION.stepsPerTurnMax, `${turns}`);
      const rows = await stage.rowsOnFollower(from);
      assert.ok(Math.max(...rows) <= 5 * RETENTION.queuesPerEntryMax, `${rows}`);
      stage.broker.close();
      return sumOf(turns) + sumOf(rows);
    };
    const [small, large] = [await workWith(4), await workWith(31)];
    assert.ok(large <= 1.01 * small, `${small} and ${large}`);
  });
}

const OBJECTIONS: Readonly<Record<string, (stage: Stage) => Promise<void>>> = {
  'a reset': (stage) => stage.propose(offsetSave(LAST, 0)),
  'the first offset of another group': (stage) => stage.propose(offsetSave(LAST, 0, 'other')),
  'a new subscription': (stage) =>
    stage.propose(
      { kind: 'groupPut', group: 'other', maxAttempts: 3, fifo: false, atMs: 1 },
      { kind: 'subscriptionPut', group: 'other', topic: LAST.topic, isBroadcasting: false },
    ),
  'a minimum retention': (stage) =>
    stage.propose({ kind: 'topicRetentionPut', topic: LAST.topic, minRetentionMs: 200 * HOUR_MS }),
  'a pause of deletion': (stage) => stage.replica.setPaused('deletion', true),
  'the loss of leadership': async (stage) => stage.replica.loseLeadership(null),
};

for (const [name, object] of Object.entries(OBJECTIONS)) {
  test(`${name} ends a pass by size before its next entry`, async () => {
    const stage = await Stage.open(BY_SIZE);
    await stage.beginPass();
    const { lostCount } = stage;
    assert.ok(lostCount > 0 && lostCount < QUEUES.length);
    await object(stage);
    await stage.endPass();
    assert.equal(stage.lostCount, lostCount);
    assert.equal(stage.replica.state.logStart.offset, 0);
    stage.broker.close();
  });
}

test('a reset that needs nothing before the new start does not end a pass', async () => {
  const stage = await Stage.open(BY_SIZE);
  await stage.beginPass();
  await stage.propose(offsetSave(LAST, 2), offsetSave(LAST, 1));
  await stage.endPass();
  assert.equal(stage.lostCount, QUEUES.length);
  stage.broker.close();
});

test('the next leader completes a pass that was cut short, although a topic was deleted meanwhile', async () => {
  const stage = await Stage.open(BY_AGE);
  await stage.beginPass();
  stage.replica.loseLeadership(null);
  stage.replica.lead();
  await stage.beginPass();
  await stage.propose({ kind: 'topicDelete', topic: LAST.topic });
  await stage.endPass();
  assert.equal(stage.lostCount, QUEUES.filter(({ topic }) => topic !== LAST.topic).length);
  assert.equal(stage.replica.state.logStart.index, stage.segments[1]?.firstIndex);
  stage.broker.close();
});
