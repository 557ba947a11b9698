/** Work that must not grow with the number of messages, or must not be done in one turn. It is counted in rows. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { LogIndex, QueueOffset } from '../../src/base/units.ts';
import { firstStoredFrom } from '../../src/broker/group/core/messages/queues.ts';
import type { DerivedState } from '../../src/store/state/derived-state.ts';
import { COMMANDS } from '../../src/store/state/features/commands.ts';
import { HOT_TAILS_MAX } from '../../src/store/state/limits.ts';
import { openDerivedState } from '../../src/store/state/open-derived-state.ts';
import { MemoryKvStore } from '../memory/memory-kv-store.ts';
import { TestLog } from '../store/command-log.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';

const TOPIC_COUNT = 20;
/** Longer than any slice. */
const SLOW_READ_MS = 100;

/** Counts the rows that it hands out, and the ranges. */
class CountingStore extends MemoryKvStore {
  readCount = 0;

  override get(key: string): Uint8Array | null {
    this.readCount++;
    return super.get(key);
  }

  override *range(from: string, to: string) {
    this.readCount++;
    for (const row of super.range(from, to)) {
      this.readCount++;
      yield row;
    }
  }

  readsOf(work: () => unknown): number {
    const before = this.readCount;
    work();
    return this.readCount - before;
  }
}

/** Message n goes to queue n modulo the number of queues, at time n. */
class Backlog {
  readonly kv = new CountingStore();
  readonly log = new TestLog();
  readonly #queueCount: number;
  #next = 0;

  constructor(queueCount: number) {
    this.#queueCount = queueCount;
    const line = { atMs: 0, actor: '', action: '', phase: '', planHash: '', details: '' };
    const deed = { kind: 'setFeatureLevel', level: COMMANDS.levelMax } as const;
    const config = { queueCount, permission: 6, messageTypes: [], atMs: 0 };
    this.log.append({ kind: 'admin', deed, line: { ...line, configIndex: LogIndex(0) } });
    this.log.append({ kind: 'topicPut', topic: TOPIC, ...config });
  }

  open(): Promise<DerivedState> {
    const windowBounds = { countMin: 100, countMax: 100, ageMsMax: 0 };
    const durableIndexMax = this.log.lastIndex;
    return openDerivedState({ kv: this.kv, durableIndexMax, windowBounds, onEvent: () => {} });
  }

  async add(state: DerivedState, count: number): Promise<void> {
    for (const end = this.#next + count; this.#next < end; this.#next++) {
      const number = this.#next;
      this.log.append({
        topic: TOPIC,
        queueId: number % this.#queueCount,
        queueOffset: Math.floor(number / this.#queueCount),
        messageId: `m${number}`,
        storeTimestampMs: number,
      });
    }
    for (const entry of this.log.entries.slice(state.appliedIndex)) state.apply(entry);
    state.flush();
    await state.flushed();
  }
}

test('with 16 times the messages, a start and each look-up read at most a few more rows', async () => {
  const readsWith = async (count: number) => {
    const backlog = new Backlog(4);
    const { kv } = backlog;
    await backlog.add(await backlog.open(), count);
    kv.readCount = 0;
    const state = await backlog.open();
    const start = kv.readCount;
    const head = kv.readsOf(() => ok(state.queueUnit(TOPIC, 0, QueueOffset(0))));
    const lag = kv.readsOf(() => state.progress(GROUP, TOPIC, 0));
    const byTime = kv.readsOf(() =>
      equal(firstStoredFrom(state, TOPIC, 1, count - 3), count / 4 - 1),
    );
    return { start, head, lag, byTime };
  };
  const [small, large] = [await readsWith(1_024), await readsWith(16 * 1_024)];
  deepEqual({ ...large, byTime: 0 }, { ...small, byTime: 0 });
  // The search doubles its step and then halves it.
  ok(large.byTime <= small.byTime + 2 * Math.log2(16), `${large.byTime} after ${small.byTime}`);
});

test('the last chunk of a queue is read again after an append, and reads keep no tails', async () => {
  const queueCount = HOT_TAILS_MAX + 1;
  const backlog = new Backlog(queueCount);
  const state = await backlog.open();
  const timeAt = (queueId: number, at: number) =>
    state.queueUnit(TOPIC, queueId, QueueOffset(at))?.storeTimestampMs;
  for (const at of [0, 1]) {
    await backlog.add(state, queueCount);
    equal(timeAt(7, at), at * queueCount + 7);
  }
  const readAll = () => Array.from({ length: queueCount }, (_, queueId) => timeAt(queueId, 0));
  readAll();
  equal(backlog.kv.readsOf(readAll), queueCount);
});

test('the progress of a queue without open deliveries is one row', async () => {
  const backlog = new Backlog(1);
  const first = await backlog.open();
  await backlog.add(first, 2);
  const queue = { group: GROUP, topic: TOPIC, queueId: 0 };
  backlog.log.append(
    { kind: 'groupPut', group: GROUP, fifo: false, maxAttempts: 3, atMs: 0 },
    { kind: 'offsetSave', ...queue, queueOffset: QueueOffset(1) },
  );
  await backlog.add(first, 0);
  const state = await backlog.open();
  equal(
    backlog.kv.readsOf(() => equal(state.progress(GROUP, TOPIC, 0).consumerOffset, 1)),
    1,
  );
});

/** @returns the calls of the method before the first pause, when each call is slow */
async function slowCallsInFirstSlice(
  t: TestContext,
  method: 'progress' | 'findByKey',
  work: (fixture: Fixture) => Promise<unknown>,
): Promise<number> {
  const fixture = await openBroker();
  const { broker, clock, receive, replica, send, serve } = fixture;
  for (let i = 0; i < TOPIC_COUNT; i++) {
    await serve({ kind: 'topicPut', topic: `t${i}`, queueCount: 1 }, 'topicPut');
    await send({ topic: `t${i}` });
    await receive({ topic: `t${i}` });
  }
  const original = replica.state[method];
  const { mock } = t.mock.method(replica.state, method, (...args: unknown[]) => {
    clock.jump(SLOW_READ_MS);
    return Reflect.apply(original, replica.state, args);
  });
  const done = work(fixture);
  await setImmediate();
  const count = mock.callCount();
  await clock.advanceSettling(2 * TOPIC_COUNT * SLOW_READ_MS);
  await done;
  ok(mock.callCount() >= TOPIC_COUNT);
  broker.close();
  return count;
}

test('the lag of one consumer group with many topics is read in slices', async (t) => {
  equal(await slowCallsInFirstSlice(t, 'progress', ({ broker }) => broker.lags.groups()), 1);
});

test('a search in all topics is made in slices', async (t) => {
  const request = { kind: 'messageFind', topic: '', id: 'absent', countMax: 1 } as const;
  const search = ({ serve }: Fixture) => serve(request, 'messagesFound');
  equal(await slowCallsInFirstSlice(t, 'findByKey', search), 1);
});
