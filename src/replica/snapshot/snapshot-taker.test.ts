import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import { MemoryDisk } from '../../../test/memory/memory-disk.ts';
import { MemoryKvStore } from '../../../test/memory/memory-kv-store.ts';
import { TestLog } from '../../../test/store/command-log.ts';
import { advance, LogIndex } from '../../base/units.ts';
import { openDerivedState } from '../../store/state/open-derived-state.ts';
import { SnapshotFiles } from '../../store/state/snapshot/snapshot-files.ts';
import { SMALL_SNAPSHOT_CHUNKS_MAX, SNAPSHOT_LIMITS } from './limits.ts';
import { SnapshotTaker } from './snapshot-taker.ts';

const ENTRIES_MAX = 5;

test('a snapshot of twice the size is taken half as often, but at once for compaction', async () => {
  const [clock, log] = [new ManualClock(), new TestLog()];
  const onEvent = () => {};
  const state = await openDerivedState({
    kv: new MemoryKvStore(),
    onEvent,
    durableIndexMax: LogIndex(0),
  });
  const files = await SnapshotFiles.open({
    disk: new MemoryDisk(),
    replicaDirectory: '/r',
    onEvent,
  });
  const taken: number[] = [];
  const taker = new SnapshotTaker({
    clock,
    state,
    files,
    limits: { ...SNAPSHOT_LIMITS, entriesMax: ENTRIES_MAX, pauseMsMin: 0 },
    onTaken: ({ appliedIndex }) => taken.push(appliedIndex),
    onFailed: assert.fail,
    onFatal: assert.ifError,
  });
  const applyUntil = async (index: number) => {
    while (log.lastIndex < index) {
      state.apply(log.append());
      taker.check();
      await clock.advanceSettling(1);
      await taker.idle();
    }
  };
  await applyUntil(2 * ENTRIES_MAX);
  // A snapshot has the keys of messages that have left the log but not the de-duplication window.
  const keys = Array.from({ length: 100 }, (_, i) => `${i}`.padEnd(250, 'k')).join(' ');
  const topic = 't';
  const messages = Array.from({ length: 200 }, (_, queueOffset) => ({
    topic,
    queueId: 0,
    queueOffset,
    messageId: 'm',
    keys,
  }));
  state.apply(
    log.append(
      { kind: 'topicPut', topic, queueCount: 1, permission: 6, messageTypes: [], atMs: 1 },
      ...messages,
    ),
  );
  const start = { firstIndex: advance(log.lastIndex, 1), physicalOffset: log.nextPayloadOffset };
  state.apply(
    log.append({ kind: 'advanceLogStart', ...start, reason: 'age', storeTimestampMs: 0, atMs: 1 }),
  );
  await applyUntil(7 * ENTRIES_MAX + 1);
  assert.equal(Math.ceil((files.newest?.chunkCount ?? 0) / SMALL_SNAPSHOT_CHUNKS_MAX), 2);
  taker.want();
  await clock.advanceSettling(1);
  await taker.idle();
  assert.deepEqual(taken, [5, 10, 15, 25, 35, 36]);
});
