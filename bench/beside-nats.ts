/**
 * Classic sends and NATS in alternating rounds. A shared machine changes its speed by a third within a minute, so only
 * neighbouring measurements give a ratio.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { type TestCluster, waitFor } from '../test/interop/helpers/test-cluster.ts';
import type { LoadPlan } from './load.ts';
import { type NatsResult, withNats } from './peers/nats.ts';
import { brokerCpuSeconds, measure, type ProduceResult, startBenchCluster } from './produce.ts';

const ROUND_COUNT = 7;
/** V8 compiles the code that runs once per log entry only after thousands of entries. */
const WARM_UP_SECONDS = 30;
/** A broker rereads its newest entries to compare them with its peers. That must not slow NATS. */
const QUIET_CPU_SHARE = 0.1;
const QUIET_TIMEOUT_MS = 180_000;

export interface Round {
  readonly own: ProduceResult;
  readonly nats: NatsResult;
  readonly ratio: number;
}

export interface NatsComparison {
  readonly version: string;
  readonly rounds: readonly Round[];
}

/** @returns null when `nats-server` is not on the PATH */
export function compareWithNats(
  plan: LoadPlan,
  bodySizeBytes: number,
): Promise<NatsComparison | null> {
  return withNats({ bodySizeBytes, syncsAlways: true }, async (peer) => {
    const cluster = await startBenchCluster();
    const round = async (each: LoadPlan): Promise<Round> => {
      await waitFor(
        'idle brokers',
        async () => (await cpuShareOf(cluster)) < QUIET_CPU_SHARE || null,
        QUIET_TIMEOUT_MS,
      );
      const nats = await peer.measure(each);
      const own = await measure(
        cluster,
        { ...each, protocol: 'classic', path: 'leader' },
        bodySizeBytes,
      );
      return { own, nats, ratio: own.messagesPerSecond / nats.messagesPerSecond };
    };
    try {
      await round({ ...plan, seconds: WARM_UP_SECONDS });
      const rounds: Round[] = [];
      while (rounds.length < ROUND_COUNT) rounds.push(await round(plan));
      return { version: peer.version, rounds };
    } finally {
      await cluster.close();
    }
  });
}

/** Cores that the brokers use during the next second. */
async function cpuShareOf(cluster: TestCluster): Promise<number> {
  const before = brokerCpuSeconds(cluster);
  await delay(1_000);
  return brokerCpuSeconds(cluster) - before;
}
