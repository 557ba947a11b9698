/** What a start reads, computes and keeps, and how fast derived state is rebuilt. */
import { execFileSync } from 'node:child_process';
import { readdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { MIB } from '../../src/base/sizes.ts';
import { cpuSecondsOf, ownBytesOf, readBytesOf, residentBytesOf } from '../process-stats.ts';
import { type BenchNode, printHead, printRow } from './node.ts';

/** The sends before a kill leave entries behind that the database does not have. */
const SENDER_COUNT = 32;
const SENDS_EACH = 50;

export async function measureStarts(node: BenchNode, idleSeconds: number): Promise<void> {
  const measure = async (how: string): Promise<void> => {
    const beganMs = performance.now();
    await node.start();
    const readySeconds = (performance.now() - beganMs) / 1000;
    const work = [readBytesOf(node.pid) / MIB, cpuSecondsOf(node.pid), readySeconds];
    await delay(idleSeconds * 1000);
    const memory = [ownBytesOf(node.pid) / MIB, residentBytesOf(node.pid) / MIB];
    const logMib = (await node.metric('log_kept_bytes')) / MIB;
    printRow([how, await node.metric('raft_last_index'), logMib, ...work, ...memory]);
  };
  const killUnderLoad = async (): Promise<void> => {
    const sender = async (): Promise<void> => {
      for (let i = 0; i < SENDS_EACH; i++) await node.send();
    };
    await Promise.all(Array.from({ length: SENDER_COUNT }, sender));
    await node.stop('SIGKILL');
  };
  printHead([
    ...['Start', 'Entries', 'Log MiB', 'Read MiB', 'CPU s', 'Ready s'],
    ...[`Anonymous MiB ${idleSeconds} s later`, 'Resident MiB'],
  ]);
  await measure('first');
  await node.stop('SIGTERM');
  await measure('after an orderly stop');
  await killUnderLoad();
  await measure('after kill -9');
  await killUnderLoad();
  evictFromPageCache(node.plan.directory);
  await measure('after kill -9, nothing cached');
  await node.stop('SIGTERM');
}

/** Starts without derived state, and puts the old database back. After retention, the rebuild begins with a snapshot. */
export async function measureRebuild(node: BenchNode): Promise<void> {
  const derived = join(node.plan.directory, 'derived');
  renameSync(derived, `${derived}.kept`);
  try {
    const beganMs = performance.now();
    await node.start();
    const seconds = (performance.now() - beganMs) / 1000;
    const cpuSeconds = cpuSecondsOf(node.pid);
    const firstIndex = await node.metric('log_first_index');
    const count = (await node.metric('raft_last_index')) - firstIndex + 1;
    const how = firstIndex > 1 ? 'from a snapshot and the log' : 'from the log';
    printHead(['Rebuild', 'Entries', 'Ready s', 'Entries/s', 'CPU us/entry']);
    printRow([how, count, seconds, count / seconds, (cpuSeconds * 1e6) / count]);
  } finally {
    await node.stop('SIGKILL');
    rmSync(derived, { recursive: true, force: true });
    renameSync(`${derived}.kept`, derived);
  }
}

export function printDiskUse(directory: string): void {
  printHead(['Folder', 'MiB on disk']);
  for (const entry of readdirSync(directory, { withFileTypes: true })) {
    if (!entry.isDirectory()) continue;
    const blocks = filesIn(join(directory, entry.name)).map((path) => statSync(path).blocks);
    printRow([entry.name, (512 * blocks.reduce((sum, count) => sum + count, 0)) / MIB]);
  }
}

/** As after a power cut. GNU dd needs no privileges for it. */
export function evictFromPageCache(directory: string): void {
  for (const path of filesIn(directory)) {
    const flags = ['oflag=nocache', 'conv=notrunc,fdatasync', 'count=0', 'status=none'];
    execFileSync('dd', [`of=${path}`, ...flags]);
  }
}

function filesIn(directory: string): readonly string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
}
