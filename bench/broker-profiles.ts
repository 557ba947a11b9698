/** CPU profiles of the brokers of a benchmark, into a folder (cpu-profiler.ts runs in each of them). */
import { mkdirSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { TestCluster } from '../test/interop/helpers/test-cluster.ts';

const PROFILE_WRITE_MS = 1_500;

/** Before the brokers start. */
export function prepareProfiles(folder: string): void {
  mkdirSync(folder, { recursive: true });
  process.env['PROFILE_DIR'] = resolve(folder);
  process.env['NODE_OPTIONS'] = `--import=${new URL('./cpu-profiler.js', import.meta.url)}`;
}

/** Starts or ends the profiles of all brokers; each pair overwrites the files of the one before. */
export async function switchProfiles(cluster: TestCluster): Promise<void> {
  for (const { nodeId } of cluster.nodes) process.kill(cluster.pidOf(nodeId), 'SIGUSR2');
  await delay(PROFILE_WRITE_MS);
}
