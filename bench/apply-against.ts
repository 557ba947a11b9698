/**
 * `node dist/bench/apply-against.js NEW/dist OLD/dist [--runs 15] [--batch 1]`: the CPU time that two builds need to apply
 * a send, a delivery and an acknowledgement. They take turns, each run in a process of its own, because the compiler's
 * luck moves one process by 20 %. A run counts with its fastest rounds, which other processes have disturbed least. Two
 * copies of one build show the noise. With one build, it makes one run.
 */
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { LogIndex, QueueOffset } from '../src/base/units.ts';
import type { CommittedEntry, DerivedState } from '../src/store/state/derived-state.ts';
import type { Command } from '../src/store/state/features/commands.ts';
import { WITHOUT_ORDER } from '../src/store/state/features/consumers/commands.ts';
import { TestLog } from '../test/store/command-log.ts';
import { medianBy } from './median.ts';

const NAMES = { topic: 'bench', group: 'bench' };
const QUEUE_COUNT = 8;
const MESSAGES_PER_ROUND = 1_024;
const ROUND_COUNT = 50;
const BODY = randomBytes(100);
const STEPS = ['send', 'deliver', 'acknowledge'] as const;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { runs: { type: 'string', default: '15' }, batch: { type: 'string', default: '1' } },
});
const batchCount = Number(values.batch);
const log = new TestLog();
const [newer = 'dist', older] = positionals;
if (older === undefined) process.stdout.write(JSON.stringify(await run(resolve(newer))));
else compare([newer, older]);

function compare(builds: readonly string[]): void {
  const runs = builds.map(() => [] as number[][]);
  for (let turn = 0; turn < builds.length * Number(values.runs); turn++) {
    const at = turn % builds.length;
    const words = ['--single-threaded', process.argv[1]!, builds[at]!, '--batch', values.batch];
    runs[at]?.push(JSON.parse(execFileSync(process.execPath, words, { encoding: 'utf8' })));
  }
  for (const [at, step] of STEPS.entries()) {
    const [after = 0, before = 0] = runs.map((each) => medianBy(each, (micros) => micros[at]!)[at]);
    const percent = (100 * (after / before - 1)).toFixed(1);
    process.stdout.write(
      `${step}: ${before.toFixed(2)} us, then ${after.toFixed(2)} us: ${percent} %\n`,
    );
  }
}

/** @returns by step: microseconds for each message, of all threads and with the commit of the database */
async function run(dist: string): Promise<readonly number[]> {
  const folder = join(dist, 'src/store/state');
  const lmdb: typeof import('../src/store/state/kv/lmdb-kv-store.ts') = await import(
    `${folder}/kv/lmdb-kv-store.js`
  );
  const opener: typeof import('../src/store/state/open-derived-state.ts') = await import(
    `${folder}/open-derived-state.js`
  );
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft-bench-'));
  const kv = new lmdb.LmdbKvStore(directory);
  const state = await opener.openDerivedState({
    kv,
    durableIndexMax: LogIndex(0),
    onEvent: () => {},
  });
  try {
    for (const command of setup(state.featureLevelMax)) state.apply(log.append(command));
    const costs = STEPS.map(() => [] as number[]);
    for (let round = 0; round < ROUND_COUNT; round++) {
      for (const [at, step] of STEPS.entries())
        costs[at]?.push(await microsOf(state, entriesOf(step, round)));
    }
    return costs.map((each) => each.sort((a, b) => a - b)[ROUND_COUNT / 10]! / MESSAGES_PER_ROUND);
  } finally {
    await state.close();
    rmSync(directory, { recursive: true });
  }
}

function setup(level: number): readonly Command[] {
  const words = { actor: '', action: '', phase: '', planHash: '', details: '' };
  const line = { ...words, atMs: Date.now(), configIndex: LogIndex(0) };
  const config = { queueCount: QUEUE_COUNT, permission: 6, messageTypes: [], atMs: Date.now() };
  return [
    { kind: 'admin', line, deed: { kind: 'setFeatureLevel', level } },
    { kind: 'topicPut', topic: NAMES.topic, ...config },
  ];
}

async function microsOf(state: DerivedState, entries: readonly CommittedEntry[]): Promise<number> {
  const before = process.cpuUsage();
  for (const entry of entries) state.apply(entry);
  state.flush();
  await state.flushed();
  const { system, user } = process.cpuUsage(before);
  return system + user;
}

/** Each entry has one batch of one queue. */
function entriesOf(step: (typeof STEPS)[number], round: number): readonly CommittedEntry[] {
  const atMs = Date.now();
  return Array.from({ length: MESSAGES_PER_ROUND / batchCount }, (_, at) => {
    const queueId = at % QUEUE_COUNT;
    const first =
      (round * MESSAGES_PER_ROUND) / QUEUE_COUNT + Math.floor(at / QUEUE_COUNT) * batchCount;
    const deliveries = Array.from({ length: batchCount }, (_, i) => {
      const queueOffset = QueueOffset(first + i);
      return { queueId, queueOffset, attempt: 1, deliveryId: `${queueId}.${queueOffset}` };
    });
    if (step === 'acknowledge') return log.append({ kind: step, ...NAMES, deliveries, atMs });
    if (step === 'send') {
      const message = { topic: NAMES.topic, body: BODY, storeTimestampMs: atMs };
      return log.append(
        ...deliveries.map((each) => ({ ...message, ...each, messageId: each.deliveryId })),
      );
    }
    const client = { clientId: 'c', autoRenew: false, attemptId: '', relay: '' };
    const queues = [
      { queueId, nextOffset: QueueOffset(first + batchCount), deliveries, ...WITHOUT_ORDER },
    ];
    return log.append({ kind: step, ...NAMES, ...client, atMs, invisibleUntilMs: atMs, queues });
  });
}
