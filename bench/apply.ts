/**
 * `node dist/bench/apply.js [--messages 50000]`: what it costs a replica to apply messages, without log and network.
 * Each broker of a group pays it for each message.
 *
 * With `--cpu-prof` before the file, Node writes where the time goes.
 */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { LogIndex, type PhysicalOffset } from '../src/base/units.ts';
import type { Command } from '../src/store/state/features/commands.ts';
import { LmdbKvStore } from '../src/store/state/kv/lmdb-kv-store.ts';
import { openDerivedState } from '../src/store/state/open-derived-state.ts';
import { HOLD_KIND } from '../src/store/state/tables/holds/hold-table.ts';
import { messageRecord, TestLog, type TestMessage } from '../test/store/command-log.ts';
import { cpuSecondsOf, mainThreadCpuSecondsOf } from './process-stats.ts';

const TOPIC = 'bench';
const BATCH_COUNT = 1_024;
const BODY = randomBytes(100);
const ROUNDS = 3;

const { values } = parseArgs({ options: { messages: { type: 'string', default: '50000' } } });
const messageCount = Number(values.messages);
let nextOffset = 0;
const say = (text: string): void => void process.stdout.write(`${text}\n`);

interface Applied {
  readonly microsEach: number;
  readonly mainThreadMicrosEach: number;
  /** Of those that were held. */
  readonly holdIds: readonly PhysicalOffset[];
}

const directory = mkdtempSync(join(tmpdir(), 'mq-raft-bench-'));
const kv = new LmdbKvStore(directory);
const state = await openDerivedState({ kv, durableIndexMax: LogIndex(0), onEvent: () => {} });
try {
  const log = new TestLog();
  const config = { queueCount: 1, permission: 6, messageTypes: [], atMs: 1 };
  state.apply(log.append({ kind: 'topicPut', topic: TOPIC, ...config }));
  for (let round = 1; round <= ROUNDS; round++) {
    const normal = await apply(batchesOf((i) => [queued(`normal-${round}-${i}`)]));
    const held = await apply(batchesOf((i) => heldAs(`held-${round}-${i}`)));
    const due = await apply(
      batchesOf((i) => [queued(`held-${round}-${i}`)]).map((records, batch) => [
        ...records,
        endOf(held.holdIds.slice(batch * BATCH_COUNT, (batch + 1) * BATCH_COUNT)),
      ]),
    );
    const costs = Object.entries({ normal, held, due }).map(
      ([kind, { microsEach, mainThreadMicrosEach }]) =>
        `${kind} ${microsEach.toFixed(0)} (main thread ${mainThreadMicrosEach.toFixed(0)})`,
    );
    say(`round ${round}, us for each message: ${costs.join(', ')}`);
  }

  async function apply(batches: readonly (readonly (Command | TestMessage)[])[]): Promise<Applied> {
    const entries = batches.map((records) => log.append(...records));
    const holdIds: PhysicalOffset[] = [];
    const before = cpuSecondsOf(process.pid);
    const mainBefore = mainThreadCpuSecondsOf(process.pid);
    for (const entry of entries) {
      for (const result of state.apply(entry)) {
        if (result.kind === 'held') holdIds.push(result.holdId);
      }
      // As a broker that is busy: a commit every 100 ms or so, beside the event loop.
      state.flush();
      await setImmediate();
    }
    await state.flushed();
    const microsEachOf = (seconds: number) => (seconds * 1e6) / messageCount;
    return {
      microsEach: microsEachOf(cpuSecondsOf(process.pid) - before),
      mainThreadMicrosEach: microsEachOf(mainThreadCpuSecondsOf(process.pid) - mainBefore),
      holdIds,
    };
  }
} finally {
  await state.close();
  rmSync(directory, { recursive: true });
}

function batchesOf(
  recordsOf: (i: number) => readonly (Command | TestMessage)[],
): readonly (readonly (Command | TestMessage)[])[] {
  const ids = Array.from({ length: messageCount }, (_, i) => i);
  const batchCount = Math.ceil(messageCount / BATCH_COUNT);
  return Array.from({ length: batchCount }, (_, batch) =>
    ids.slice(batch * BATCH_COUNT, (batch + 1) * BATCH_COUNT).flatMap(recordsOf),
  );
}

function queued(messageId: string): TestMessage {
  return { topic: TOPIC, queueId: 0, queueOffset: nextOffset++, messageId, body: BODY };
}

function heldAs(messageId: string): readonly (Command | TestMessage)[] {
  const message = { topic: TOPIC, queueId: 0, queueOffset: 0, messageId, body: BODY, isHeld: true };
  const sizeBytes = messageRecord(message).length;
  const hold = { kind: 'hold', topic: TOPIC, holdKind: HOLD_KIND.delivery, dueMs: 1 } as const;
  return [{ ...hold, sizeBytes }, message];
}

function endOf(holdIds: readonly PhysicalOffset[]): Command {
  const holds = holdIds.map((holdId) => ({ holdId }));
  return { kind: 'holdEnd', topic: TOPIC, holds, outcome: 'delivered', knownUntilMs: 0 };
}
