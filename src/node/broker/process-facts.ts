/** What the process measures about itself for its health report. */
import { readFileSync } from 'node:fs';
import { cpus, totalmem } from 'node:os';
import { SECOND_MS } from '../../base/durations.ts';
import { KIB } from '../../base/sizes.ts';
import type { RunningReplica } from '../../replica/replica-options.ts';

export function processFacts(replica: Pick<RunningReplica, 'metrics'>) {
  return {
    uptimeMs: process.uptime() * SECOND_MS,
    loopDelayMsP99: replica.metrics().tickDelays.quantileMs(0.99),
    swapUsedBytes: swapUsedBytes(),
  };
}

/** undefined if the system does not list its cores. */
export function machineSize() {
  const coreCount = cpus().length;
  return coreCount === 0 ? undefined : { coreCount, memoryBytes: totalmem() };
}

/** Swap used by this process; null if the system does not report it. */
function swapUsedBytes(): number | null {
  try {
    const kib = /^VmSwap:\s+(\d+) kB$/m.exec(readFileSync('/proc/self/status', 'utf8'))?.[1];
    return kib === undefined ? null : Number(kib) * KIB;
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
    return null;
  }
}
