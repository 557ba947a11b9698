/**
 * One classic send at a time, beside the steps that it cannot avoid. Both change with the speed of a shared machine, so each
 * round measures both.
 */
import { type Probes, probe } from './probes.ts';
import { measure, startBenchCluster } from './produce.ts';

const ROUND_COUNT = 9;
const ROUND_SECONDS = 2;
/** V8 compiles the code that runs once per log entry only after thousands of entries. */
const WARM_UP_SECONDS = 30;

export interface SingleRound extends Probes {
  readonly p50Ms: number;
  /** To two syncs and one round trip. */
  readonly ratio: number;
}

export async function measureOneInFlight(bodySizeBytes: number): Promise<readonly SingleRound[]> {
  const cluster = await startBenchCluster();
  const plan = { protocol: 'classic', path: 'leader', inFlight: 1, messagesPerRequest: 1 } as const;
  const send = (seconds: number) =>
    measure(cluster, { ...plan, warmUpSeconds: ROUND_SECONDS / 10, seconds }, bodySizeBytes);
  try {
    await send(WARM_UP_SECONDS);
    const rounds: SingleRound[] = [];
    while (rounds.length < ROUND_COUNT) {
      const probes = await probe();
      const { p50Ms } = await send(ROUND_SECONDS);
      const ratio = p50Ms / (2 * probes.fdatasyncP50Ms + probes.loopbackP50Ms);
      rounds.push({ ...probes, p50Ms, ratio });
    }
    return rounds;
  } finally {
    await cluster.close();
  }
}
