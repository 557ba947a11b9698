/** A new node joins the filled one while a client sends: how soon it has the log, and how soon its indexes. */
import { constants, cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { MIB } from '../../src/base/sizes.ts';
import { Operator } from '../../test/interop/helpers/operator.ts';
import { cpuSecondsOf, mainThreadCpuSecondsOf, peakResidentBytesOf } from '../process-stats.ts';
import { NODE } from './fill.ts';
import { BenchNode, printHead, printRow } from './node.ts';

const NEWCOMER = 'n2';
const SEND_PAUSE_MS = 20;
/** A scrape costs the node some milliseconds. */
const POLL_PAUSE_MS = 250;
const LOOKS_PER_NOTE = 20;

const STAGES = {
  log: 'mqraft_raft_durable_index',
  indexes: 'mqraft_raft_applied_index',
} as const;

/**
 * Works on a copy of the directory, because a membership would record the ports of this run.
 * @param only the beginnings of the names of the stages to wait for
 */
export async function measureReplacement(
  { plan }: BenchNode,
  only: readonly string[],
): Promise<void> {
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft-bench-'));
  cpSync(plan.directory, directory, { recursive: true, mode: constants.COPYFILE_FICLONE });
  const node = await BenchNode.plan({ ...plan, directory });
  try {
    await node.start();
    await addNewcomer(node, only);
  } finally {
    await node.close();
    rmSync(directory, { recursive: true });
  }
}

async function addNewcomer(node: BenchNode, only: readonly string[]): Promise<void> {
  const { cluster } = node;
  const entryCount = await node.metric('raft_last_index');
  const logMib = (await node.metric('log_kept_bytes')) / MIB;
  await node.send();
  const leaderBefore = mainThreadCpuSecondsOf(node.pid);
  await new Operator(cluster).addNode(NEWCOMER);
  const beganMs = performance.now();
  const pid = cluster.pidOf(NEWCOMER);
  const [mainBefore, allBefore] = [mainThreadCpuSecondsOf(pid), cpuSecondsOf(pid)];
  const microsEach = (seconds: number) => (seconds * 1e6) / entryCount;
  console.log(`\n${entryCount} entries, ${Math.round(logMib)} MiB`);
  printHead([
    ...[
      'The new node has its',
      'After s',
      'us/entry',
      'Its main thread, us/entry',
      'All its threads',
    ],
    ...["The leader's main thread", 'Its peak MiB', 'Live send p50 ms', 'p99 ms'],
  ]);
  for (const [what, metric] of Object.entries(STAGES)) {
    if (!only.some((start) => what.startsWith(start))) continue;
    const latenciesMs = await sendUntil(node, async () => {
      for (let [count, lookCount] = [0, 1]; count < entryCount; lookCount++) {
        if (!cluster.isRunning(NEWCOMER)) throw new Error(cluster.logOf(NEWCOMER).slice(-4_000));
        await delay(POLL_PAUSE_MS);
        count = (await cluster.metrics(NEWCOMER))?.get(metric) ?? 0;
        if (lookCount % LOOKS_PER_NOTE > 0) continue;
        const cpuSeconds = [
          mainThreadCpuSecondsOf(pid) - mainBefore,
          mainThreadCpuSecondsOf(cluster.pidOf(NODE)) - leaderBefore,
        ].map((seconds) => seconds.toFixed(1));
        const seconds = Math.round((performance.now() - beganMs) / 1000);
        console.error(
          `${what}: ${count} after ${seconds} s; main threads ${cpuSeconds.join(' and ')} s`,
        );
      }
    });
    const seconds = (performance.now() - beganMs) / 1000;
    const percentile = (share: number) => latenciesMs[Math.floor(latenciesMs.length * share)] ?? 0;
    printRow([
      what,
      seconds,
      microsEach(seconds),
      microsEach(mainThreadCpuSecondsOf(pid) - mainBefore),
      microsEach(cpuSecondsOf(pid) - allBefore),
      microsEach(mainThreadCpuSecondsOf(cluster.pidOf(NODE)) - leaderBefore),
      peakResidentBytesOf(pid) / MIB,
      percentile(0.5),
      percentile(0.99),
    ]);
  }
}

/** @returns the latencies, ascending */
async function sendUntil(node: BenchNode, wait: () => Promise<void>): Promise<readonly number[]> {
  const latenciesMs: number[] = [];
  const done = wait().then(() => true);
  while (!(await Promise.race([done, delay(SEND_PAUSE_MS, false)]))) {
    const beganMs = performance.now();
    await node.send();
    latenciesMs.push(performance.now() - beganMs);
  }
  return latenciesMs.sort((a, b) => a - b);
}
