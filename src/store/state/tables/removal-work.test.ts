/** Rows read to remove old rows and to take a snapshot: in one step, and in all. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestLog, type TestMessage } from '../../../../test/store/command-log.ts';
import { CountedKvStore } from '../../../../test/store/counted-kv-store.ts';
import { advance, LogIndex, QueueOffset } from '../../../base/units.ts';
import { orderKeyOf } from '../../../protocol/message/message-group.ts';
import type { DerivedState } from '../derived-state.ts';
import type { Command } from '../features/commands.ts';
import {
  AUTO_FLUSH_CHANGES,
  BACKLOG_BATCH_QUEUES_MAX,
  BACKLOG_BATCH_SIZE_BYTES_MAX,
  PURGE_ROWS_PER_ENTRY,
  SNAPSHOT_ROWS_PER_TURN,
} from '../limits.ts';
import { openDerivedState } from '../open-derived-state.ts';

const TOPIC = 't';

class Stage {
  readonly log = new TestLog();
  readonly kv = new CountedKvStore();
  state!: DerivedState; // set by `restart`
  #messageCount = 0;

  static async open(level: number): Promise<Stage> {
    const stage = new Stage();
    await stage.restart();
    const words = { actor: 'n1', action: 'raise', phase: 'done', planHash: '', details: '' };
    const line = { ...words, atMs: 1, configIndex: LogIndex(0) };
    stage.apply(
      { kind: 'admin', line, deed: { kind: 'setFeatureLevel', level } },
      { kind: 'topicPut', topic: TOPIC, queueCount: 1, permission: 6, messageTypes: [], atMs: 1 },
      { kind: 'groupPut', group: 'g', maxAttempts: 3, fifo: true, atMs: 1 },
    );
    return stage;
  }

  async restart(): Promise<void> {
    await this.state?.close();
    const { kv, log } = this;
    this.state = await openDerivedState({ kv, onEvent: () => {}, durableIndexMax: log.lastIndex });
    kv.takeReadCount();
  }

  /** @returns the rows read */
  apply(...records: readonly (Command | TestMessage)[]): number {
    this.state.apply(this.log.append(...records));
    return this.kv.takeReadCount();
  }

  send(count: number, more: Partial<TestMessage> = {}): void {
    const messages = Array.from({ length: count }, () => {
      const queueOffset = this.#messageCount++;
      return { topic: TOPIC, queueId: 0, queueOffset, messageId: `m${queueOffset}`, ...more };
    });
    this.apply(...messages);
  }

  /** A command that removes all messages so far. */
  logStart(): Command {
    const { lastIndex, nextPayloadOffset: physicalOffset } = this.log;
    const words = { reason: 'age', storeTimestampMs: 0, atMs: 1 };
    return { kind: 'advanceLogStart', firstIndex: advance(lastIndex, 1), physicalOffset, ...words };
  }

  /** @returns the rows read in each turn */
  async snapshotTurns(): Promise<readonly number[]> {
    const snapshot = await this.state.takeSnapshot();
    const turns: number[] = [];
    const breathe = async () => void turns.push(this.kv.takeReadCount());
    this.kv.takeReadCount();
    for await (const _ of snapshot.chunks({ attachment: new Uint8Array(0), breathe }));
    snapshot.close();
    return [...turns, this.kv.takeReadCount()];
  }
}

const sumOf = (counts: readonly number[]) => counts.reduce((sum, count) => sum + count, 0);

test('the purge of a deleted topic does not read again what it has removed and not yet committed', async () => {
  const stage = await Stage.open(1);
  stage.send(10 * PURGE_ROWS_PER_ENTRY);
  await stage.restart();
  stage.apply({ kind: 'topicDelete', topic: TOPIC });
  const counts = Array.from({ length: 12 }, () => stage.apply());
  assert.ok(sumOf(counts) > 8 * PURGE_ROWS_PER_ENTRY);
  assert.ok(Math.max(...counts) < PURGE_ROWS_PER_ENTRY + 10, `${counts}`);
});

async function logStartReadCount(level: number, groupCount: number): Promise<number> {
  const stage = await Stage.open(level);
  stage.send(10);
  const save = {
    kind: 'offsetSave',
    topic: TOPIC,
    queueId: 0,
    queueOffset: QueueOffset(5),
  } as const;
  for (let i = 0; i < groupCount; i++) stage.apply({ ...save, group: `g${i}` });
  // From level 3 on, each group's loss is counted by the purge that the leader sends first (retention/removal-batches.ts).
  const beforeOffset = stage.log.nextPayloadOffset;
  if (level >= 3) stage.apply({ kind: 'topicPurge', topic: TOPIC, beforeOffset, cause: 'age' });
  await stage.restart();
  return stage.apply(stage.logStart());
}

for (const level of [2, 3]) {
  test(`the log start reads no progress of consumer groups that have nothing in flight, at level ${level}`, async () => {
    assert.equal(await logStartReadCount(level, 200), await logStartReadCount(level, 2));
  });
}

test('a snapshot reads the same rows however many messages stay', async () => {
  const turnsWith = async (messageCount: number) => {
    const stage = await Stage.open(3);
    stage.send(100);
    stage.apply(stage.logStart());
    stage.send(messageCount);
    return stage.snapshotTurns();
  };
  assert.deepEqual(await turnsWith(5_000), await turnsWith(50));
});

test('a snapshot looks up no id of the hash index', async () => {
  const stage = await Stage.open(2);
  stage.send(5_000);
  stage.apply(stage.logStart());
  assert.ok(sumOf(await stage.snapshotTurns()) < 500);
});

test('a snapshot also pauses among rows that it leaves out', async () => {
  const stage = await Stage.open(1);
  // Only the first of them has a row for its id.
  stage.send(8 * SNAPSHOT_ROWS_PER_TURN, { messageId: 'same' });
  stage.apply(stage.logStart());
  const turns = await stage.snapshotTurns();
  assert.ok(sumOf(turns) > 8 * SNAPSHOT_ROWS_PER_TURN);
  assert.ok(Math.max(...turns) < 2 * SNAPSHOT_ROWS_PER_TURN, `${turns}`);
});

const ENDS_OF_WAITING: Readonly<Record<string, (stage: Stage) => Command>> = {
  'the log start': (stage) => stage.logStart(),
  'a reset': () => ({
    kind: 'offsetSave',
    group: 'g',
    topic: TOPIC,
    queueId: 0,
    queueOffset: QueueOffset(0),
  }),
  'the deletion of the group': () => ({ kind: 'groupDelete', group: 'g', withOffsets: true }),
};

for (const [name, commandOf] of Object.entries(ENDS_OF_WAITING)) {
  test(`${name} gives a restarted replica the same digest, in whatever order message groups began to wait`, async () => {
    const digestAfter = async (restarts: boolean) => {
      const stage = await Stage.open(3);
      const waiting = ['b', 'a'].map((messageGroup, at) => {
        stage.send(1, { messageGroup });
        return {
          orderKey: orderKeyOf(messageGroup),
          firstOffset: QueueOffset(at),
          messageCount: 1,
        };
      });
      const client = { clientId: 'c', autoRenew: false, attemptId: '', relay: '' };
      const queue = {
        queueId: 0,
        nextOffset: QueueOffset(2),
        passedCount: 2,
        deliveries: [],
        waiting,
      };
      const times = { atMs: 1, invisibleUntilMs: 2 };
      stage.apply({
        kind: 'deliver',
        group: 'g',
        topic: TOPIC,
        queues: [queue],
        ...client,
        ...times,
      });
      if (restarts) await stage.restart();
      stage.apply(commandOf(stage));
      assert.equal(stage.state.progress('g', TOPIC, 0).waitingCount, 0);
      return stage.state.digest();
    };
    assert.equal(await digestAfter(true), await digestAfter(false));
  });
}

test('messages to very many queues start a commit before it has too many rows', async () => {
  const stage = await Stage.open(4);
  const queueCount = 1_024;
  for (let number = 0; number < (0.6 * AUTO_FLUSH_CHANGES) / queueCount; number++) {
    const topic = `wide${number}`;
    const message = { topic, queueOffset: 0, messageId: 'm' };
    stage.apply(
      { kind: 'topicPut', topic, queueCount, permission: 6, messageTypes: [], atMs: 1 },
      ...Array.from({ length: queueCount }, (_, queueId) => ({ ...message, queueId })),
    );
  }
  await stage.state.flushed();
  const { writtenCount } = stage.kv;
  assert.ok(writtenCount >= AUTO_FLUSH_CHANGES, `${writtenCount}`);
  assert.ok(writtenCount < AUTO_FLUSH_CHANGES + 3 * queueCount, `${writtenCount}`);
});

test('the batch of a backlog is bounded by its queues, its rows and their bytes', async () => {
  const queueCount = 1_024;
  /** @returns the number of messages that fill a batch */
  const capacityFor = async (isSpread: boolean, keys: string) => {
    const { state, log, kv } = await Stage.open(4);
    const writtenBefore = kv.writtenCount;
    let count = 0;
    for (; !state.isBatchFull; count += queueCount) {
      const topic = `wide${count}`;
      const messages = Array.from({ length: queueCount }, (_, at) => ({
        topic,
        queueId: isSpread ? at : 0,
        queueOffset: isSpread ? 0 : at,
        messageId: 'm',
        keys,
      }));
      const config = { queueCount, permission: 6, messageTypes: [], atMs: 1 };
      state.apply(log.append({ kind: 'topicPut', topic, ...config }, ...messages), true);
    }
    await state.flushed();
    assert.equal(kv.writtenCount, writtenBefore);
    return count;
  };
  assert.equal(await capacityFor(true, ''), BACKLOG_BATCH_QUEUES_MAX);
  // A message with this many keys has a row for each.
  assert.equal(await capacityFor(false, 'a b c d e f g h'), AUTO_FLUSH_CHANGES / 8);
  const longKeys = [...'abcd'].map((letter) => letter.repeat(250)).join(' ');
  const longCount = await capacityFor(false, longKeys);
  assert.ok(longCount * longKeys.length <= BACKLOG_BATCH_SIZE_BYTES_MAX, `${longCount}`);
});
