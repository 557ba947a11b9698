/**
 *     node dist/test/jepsen-like/power-cuts.js --cuts 500
 *
 * Looks for a rare fault of the start. Cuts the power of all nodes every few seconds, and stops at the first run with an anomaly.
 * Every fourth run has a busy core, and empties the page cache of the whole machine.
 */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { checkRun } from './checkers/check-run.ts';
import { printVerdicts } from './checkers/print.ts';
import { lookAtMachine } from './harness/machine.ts';
import { readEvidence } from './history/evidence.ts';
import type { ScheduledStep, Step } from './nemesis/step.ts';
import type { RunOptions } from './plan.ts';
import { writeReport } from './report/write-report.ts';
import { runOnce } from './run.ts';

const CUTS_PER_RUN = 10;
const FIRST_CUT_AT_MS = 1_500;
/** From one step to the next. */
const STEP_MS = 4_500;
const STRAINED_RUN_IN = 4;
const CUT: Step = { kind: 'powerCut', target: { pick: 'all' }, downMs: 200, staggerMs: 100 };

const command = new Command('power-cuts')
  .option('--out <folder>', 'where the runs are', 'jepsen-runs/power-cuts')
  .option('--cuts <n>', 'at least so many', Number, 500)
  .option('--seed <n>', 'of the first run', Number, 1)
  .parse();
const flags = command.opts<{ out: string; cuts: number; seed: number }>();
const { powerCut } = await lookAtMachine();
if (powerCut !== null) command.error(`error: a power cut ${powerCut}`);

const cutCounts = { all: 0, strained: 0 };
for (let seed = flags.seed; cutCounts.all < flags.cuts; seed++) {
  const folder = join(flags.out, `s${seed}`);
  const isStrained = seed % STRAINED_RUN_IN === 0;
  const run = () => runOnce(optionsOf(seed), folder);
  await (isStrained ? underStrain(run) : run());
  const verdicts = checkRun(folder);
  writeReport(folder);
  const { faults } = readEvidence(folder);
  const count = faults.filter(({ row, skipped }) => row === 'P10' && skipped === null).length;
  if (count === 0 || verdicts.some(({ valid }) => valid === false)) {
    printVerdicts(verdicts);
    command.error(`${folder}: failed after ${count} power cuts`);
  }
  cutCounts.all += count;
  if (isStrained) cutCounts.strained += count;
  console.log(`${cutCounts.all} power cuts, ${cutCounts.strained} of them busy and cold`);
}

/** The first cut is followed by rot in a follower. */
function optionsOf(seed: number): RunOptions {
  const damage = { kind: 'damageLog', damage: 'bitFlip', isHelix: false, salt: seed } as const;
  const rot: Step = { ...damage, target: { pick: 'follower', nth: 0 }, downMs: 200 };
  const steps = [CUT, rot, ...Array.from({ length: CUTS_PER_RUN - 1 }, () => CUT)];
  const script = steps.map(
    (step, at): ScheduledStep => ({
      atMs: FIRST_CUT_AT_MS + at * STEP_MS,
      row: step === CUT ? 'P10' : 'P11',
      step,
      awaitsAnswers: true,
    }),
  );
  return {
    rows: [],
    workloads: ['queue', 'idempotent'],
    nodeCount: 3,
    seconds: Math.ceil((FIRST_CUT_AT_MS + steps.length * STEP_MS) / 1_000),
    seed,
    network: 'auto',
    canary: null,
    upgradeFrom: null,
    script,
  };
}

async function underStrain(run: () => Promise<void>): Promise<void> {
  // The loop ends with this process, however that ends.
  const loop = 'while kill -0 $PPID; do :; done';
  const busy = spawn('sh', ['-c', loop], { stdio: 'ignore' });
  const emptying = setInterval(() => writeFileSync('/proc/sys/vm/drop_caches', '3'), STEP_MS);
  try {
    await run();
  } finally {
    clearInterval(emptying);
    busy.kill('SIGKILL');
  }
}
