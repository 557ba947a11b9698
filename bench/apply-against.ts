/**
 * `node dist/bench/apply-against.js NEW/dist OLD/dist [--rounds 200] [--batch 1]`: the CPU time that two builds need to
 * apply a send, a delivery and an acknowledgement. Both run in this process, in short alternating rounds, so that the load
 * of the machine hits them alike. Give it copies: the build that runs it also encodes the entries, which slows its code.
 * Two copies of one build show the noise.
 */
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
const WARM_UP_ROUNDS = 30;
const BODY = randomBytes(100);
const STEPS = ['send', 'deliver', 'acknowledge'] as const;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rounds: { type: 'string', default: '200' }, batch: { type: 'string', default: '1' } },
});
const batchCount = Number(values.batch);
const directory = mkdtempSync(join(tmpdir(), 'mq-raft-bench-'));
const log = new TestLog();
const own = await stateOf(resolve(positionals[0] ?? 'dist'), 'own');
const other = await stateOf(resolve(positionals[1] ?? 'dist'), 'other');
try {
  const firsts = setup().map((command) => log.append(command));
  for (const state of [own, other]) await microsOf(state, firsts);
  const costs = STEPS.map(() => [] as (readonly [own: number, other: number])[]);
  for (let round = 0; round < WARM_UP_ROUNDS + Number(values.rounds); round++) {
    for (const [at, step] of STEPS.entries()) {
      // Each goes first once, because the second finds the entries in the processor's cache.
      const [first, second] = [entriesOf(step, 2 * round), entriesOf(step, 2 * round + 1)];
      const [a, b] = [await microsOf(own, first), await microsOf(other, first)];
      const [c, d] = [await microsOf(other, second), await microsOf(own, second)];
      if (round >= WARM_UP_ROUNDS) costs[at]?.push([a + d, b + c]);
    }
    // The log needs only their number.
    log.entries.fill(firsts[0]!, -6 * MESSAGES_PER_ROUND);
  }
  for (const [at, pairs] of costs.entries()) {
    const [ownMicros, otherMicros] = medianBy(pairs, ([a, b]) => a / b);
    const percent = (100 * (ownMicros / otherMicros - 1)).toFixed(1);
    const micros = (medianBy(pairs, ([, b]) => b)[1] / (2 * MESSAGES_PER_ROUND)).toFixed(2);
    process.stdout.write(`${STEPS[at]}: old ${micros} us, new ${percent} % more\n`);
  }
} finally {
  await Promise.all([own.close(), other.close()]);
  rmSync(directory, { recursive: true });
}

async function stateOf(dist: string, name: string): Promise<DerivedState> {
  const folder = join(dist, 'src/store/state');
  const lmdb: typeof import('../src/store/state/kv/lmdb-kv-store.ts') = await import(
    `${folder}/kv/lmdb-kv-store.js`
  );
  const opener: typeof import('../src/store/state/open-derived-state.ts') = await import(
    `${folder}/open-derived-state.js`
  );
  const kv = new lmdb.LmdbKvStore(mkdtempSync(join(directory, name)));
  return opener.openDerivedState({ kv, durableIndexMax: LogIndex(0), onEvent: () => {} });
}

function setup(): readonly Command[] {
  const words = { actor: '', action: '', phase: '', planHash: '', details: '' };
  const line = { ...words, atMs: Date.now(), configIndex: LogIndex(0) };
  const config = { queueCount: QUEUE_COUNT, permission: 6, messageTypes: [], atMs: Date.now() };
  return [
    { kind: 'admin', line, deed: { kind: 'setFeatureLevel', level: other.featureLevelMax } },
    { kind: 'topicPut', topic: NAMES.topic, ...config },
  ];
}

/** @returns microseconds of all threads, with the commit of the database */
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
