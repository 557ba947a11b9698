/**
 * `node dist/bench/account.js [--rounds 300] [--batch 1] [--noise]`: the CPU time that the counting adds to applying a send,
 * a delivery and an acknowledgement. Four states apply the same entries in short rounds, in random order, and two of them
 * never begin to count. They share the compiled code and the load of the machine. With `--noise`, none counts.
 */
import { randomBytes, randomInt } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { LogIndex, QueueOffset } from '../src/base/units.ts';
import type { CommittedEntry, DerivedState } from '../src/store/state/derived-state.ts';
import type { Command } from '../src/store/state/features/commands.ts';
import { WITHOUT_ORDER } from '../src/store/state/features/consumers/commands.ts';
import { LmdbKvStore } from '../src/store/state/kv/lmdb-kv-store.ts';
import { openDerivedState } from '../src/store/state/open-derived-state.ts';
import { TestLog } from '../test/store/command-log.ts';
import { medianBy } from './median.ts';

const NAMES = { topic: 'bench', group: 'bench' };
const QUEUE_COUNT = 8;
const MESSAGES_PER_ROUND = 1_024;
const WARM_UP_ROUNDS = 20;
const BODY = randomBytes(100);
const STEPS = ['send', 'deliver', 'acknowledge'] as const;

interface Side {
  readonly isCounting: boolean;
  readonly state: DerivedState;
  /** By step, then round. */
  readonly micros: readonly number[][];
}

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '300' },
    batch: { type: 'string', default: '1' },
    noise: { type: 'boolean', default: false },
  },
});
const batchCount = Number(values.batch);
const directory = mkdtempSync(join(tmpdir(), 'mq-raft-bench-'));
const log = new TestLog();
const sides: Side[] = [];
for (const isCounting of [true, false, false, true]) {
  const state = await open(isCounting && !values.noise);
  sides.push({ isCounting, state, micros: STEPS.map(() => []) });
}
try {
  const firsts = setup(sides[0]!.state.featureLevelMax).map((command) => log.append(command));
  for (const { state } of sides) await microsOf(state, firsts);
  for (let round = 0; round < WARM_UP_ROUNDS + Number(values.rounds); round++) {
    for (const [at, step] of STEPS.entries()) {
      const entries = entriesOf(step, round);
      // In a fixed order, the garbage collector would hit the same side each time.
      for (const left = [...sides]; left.length > 0;) {
        const { state, micros } = left.splice(randomInt(left.length), 1)[0]!;
        micros[at]?.push(await microsOf(state, entries));
      }
    }
    // The log needs only their number.
    log.entries.fill(firsts[0]!, -STEPS.length * MESSAGES_PER_ROUND);
  }
  for (const at of STEPS.keys()) report(at);
} finally {
  await Promise.all(sides.map(({ state }) => state.close()));
  rmSync(directory, { recursive: true });
}

/** The median of the rounds' ratios. */
function report(at: number): void {
  const meanOf = (wanted: boolean, round: number): number => {
    const [a, b] = sides.filter(({ isCounting }) => isCounting === wanted);
    return (a!.micros[at]![round]! + b!.micros[at]![round]!) / 2;
  };
  const rounds = Array.from({ length: Number(values.rounds) }, (_, i) => WARM_UP_ROUNDS + i);
  const pairs = rounds.map((round) => [meanOf(true, round), meanOf(false, round)] as const);
  const [more, less] = medianBy(pairs, ([a, b]) => a / b);
  const micros = medianBy(pairs, ([, b]) => b)[1] / MESSAGES_PER_ROUND;
  const percent = 100 * (more / less - 1);
  process.stdout.write(`${STEPS[at]}: ${micros.toFixed(1)} us, and ${percent.toFixed(1)} % more\n`);
}

async function open(isCounting: boolean): Promise<DerivedState> {
  const kv = new LmdbKvStore(mkdtempSync(join(directory, 'state-')));
  const state = await openDerivedState({ kv, durableIndexMax: LogIndex(0), onEvent: () => {} });
  const { calendar } = state.tables;
  calendar.begin = isCounting ? calendar.begin : () => {};
  return state;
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

/** All threads, with the commit of the database. */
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
