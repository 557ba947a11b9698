/**
 * `node dist/bench/apply.js [--messages 50000] [--per-entry 32]`: what it costs a replica to apply messages, without log and network.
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
import { COMMANDS, type Command } from '../src/store/state/features/commands.ts';
import { LmdbKvStore } from '../src/store/state/kv/lmdb-kv-store.ts';
import { openDerivedState } from '../src/store/state/open-derived-state.ts';
import { HOLD_KIND } from '../src/store/state/tables/holds/hold-table.ts';
import { countAllocatedBytes } from '../test/store/allocated-bytes.ts';
import { messageRecord, TestLog, type TestMessage } from '../test/store/command-log.ts';
import { threadsOf } from './process-stats.ts';

const TOPIC = 'bench';
/** A busy broker commits about this many messages at once. */
const MESSAGES_PER_COMMIT = 4_096;
const MESSAGE_GROUP_COUNT = 1_000;
const BODY = randomBytes(100);
const ROUNDS = 3;

const { values } = parseArgs({
  options: {
    messages: { type: 'string', default: '50000' },
    'per-entry': { type: 'string', default: '32' },
  },
});
const perEntry = Number(values['per-entry']);
const messageCount = Number(values.messages);
let nextOffset = 0;
const say = (text: string): void => void process.stdout.write(`${text}\n`);

interface Applied {
  readonly microsEach: number;
  readonly mainThreadMicrosEach: number;
  readonly bytesEach: number;
  /** Of those that were held. */
  readonly holdIds: readonly PhysicalOffset[];
}

const directory = mkdtempSync(join(tmpdir(), 'mq-raft-bench-'));
const kv = new LmdbKvStore(directory, { durableCommits: false, addsChecksums: () => true });
const state = await openDerivedState({ kv, durableIndexMax: LogIndex(0), onEvent: () => {} });
try {
  const log = new TestLog();
  const line = { atMs: 1, actor: '', action: '', phase: '', planHash: '', details: '' };
  const deed = { kind: 'setFeatureLevel', level: COMMANDS.levelMax } as const;
  state.apply(log.append({ kind: 'admin', deed, line: { ...line, configIndex: LogIndex(0) } }));
  const config = { queueCount: 1, permission: 6, messageTypes: [], atMs: 1 };
  state.apply(log.append({ kind: 'topicPut', topic: TOPIC, ...config }));
  for (let round = 1; round <= ROUNDS; round++) {
    const normal = await apply(batchesOf((i) => [queued(`normal-${round}-${i}`)]));
    const ordered = await apply(
      batchesOf((i) => [
        { ...queued(`ordered-${round}-${i}`), messageGroup: `g${i % MESSAGE_GROUP_COUNT}` },
      ]),
    );
    const held = await apply(batchesOf((i) => heldAs(`held-${round}-${i}`)));
    const due = await apply(
      batchesOf((i) => [queued(`held-${round}-${i}`)]).map((records, batch) => [
        ...records,
        endOf(held.holdIds.slice(batch * perEntry, (batch + 1) * perEntry)),
      ]),
    );
    const costs = Object.entries({ normal, ordered, held, due }).map(
      ([kind, { microsEach, mainThreadMicrosEach, bytesEach }]) =>
        `${kind} ${microsEach.toFixed(1)} (main thread ${mainThreadMicrosEach.toFixed(1)}, ${bytesEach.toFixed(0)} bytes)`,
    );
    say(`round ${round}, us for each message: ${costs.join(', ')}`);
  }

  async function apply(batches: readonly (readonly (Command | TestMessage)[])[]): Promise<Applied> {
    const entries = batches.map((records) => log.append(...records));
    const holdIds: PhysicalOffset[] = [];
    const before = threadsOf(process.pid);
    const allocatedBytes = countAllocatedBytes();
    for (const entry of entries) {
      for (const result of state.apply(entry)) {
        if (result.kind === 'held') holdIds.push(result.holdId);
      }
      if (entry.index % Math.ceil(MESSAGES_PER_COMMIT / perEntry) !== 0) continue;
      state.flush();
      await setImmediate();
    }
    state.flush();
    await state.flushed();
    const { mainMs, othersMs } = threadsOf(process.pid);
    const microsEachOf = (ms: number) => (ms * 1000) / messageCount;
    return {
      microsEach: microsEachOf(mainMs + othersMs - before.mainMs - before.othersMs),
      mainThreadMicrosEach: microsEachOf(mainMs - before.mainMs),
      bytesEach: allocatedBytes() / messageCount,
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
  const batchCount = Math.ceil(messageCount / perEntry);
  return Array.from({ length: batchCount }, (_, batch) =>
    ids.slice(batch * perEntry, (batch + 1) * perEntry).flatMap(recordsOf),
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
