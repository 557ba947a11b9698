/** What a run found, as tables: every measurement beside the machine's limit, then memory and start time. */

import type { NatsComparison, Round } from './beside-nats.ts';
import type { LoadPlan, LoadResult } from './load.ts';
import { medianBy } from './median.ts';
import type { Comparison } from './peers/compare.ts';
import { comparisonTable } from './peers/table.ts';
import { nameOf, type ProducePlan, type ProduceReport, type ProduceResult } from './produce.ts';

export interface BenchRun {
  readonly atIso: string;
  readonly commit: string;
  readonly node: string;
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGib: number;
  readonly loadAverage: { readonly atStart: readonly number[]; readonly atEnd: readonly number[] };
  readonly bodySizeBytes: number;
  readonly nats: NatsComparison | null;
  readonly peers: Comparison;
  readonly yardstick: readonly (LoadPlan & LoadResult)[];
  readonly yardstickAfter: LoadResult;
  readonly produce: Omit<ProduceReport, 'results'> & {
    readonly results: readonly (ProducePlan & ProduceResult)[];
  };
}

/** The better of the two measurements, so that a disturbed one does not flatter us. */
function limitOf(run: BenchRun): number {
  return Math.max(run.yardstick.at(-1)!.messagesPerSecond, run.yardstickAfter.messagesPerSecond);
}

export function tablesOf(run: BenchRun): string {
  const peers = Object.keys(run.peers).length === 0 ? [] : [comparisonTable(run.peers)];
  return [...peers, measurements(run), summary(run)].join('\n\n');
}

function measurements(run: BenchRun): string {
  const limit = limitOf(run);
  const row = (name: string, result: LoadResult, extra = ''): string =>
    [
      name.padEnd(30),
      Math.round(result.messagesPerSecond).toString().padStart(8),
      (result.messagesPerSecond / limit).toFixed(3).padStart(6),
      ...[result.p50Ms, result.p99Ms, result.p999Ms, result.maxMs].map((ms) =>
        ms.toFixed(2).padStart(8),
      ),
      extra,
    ].join(' ');
  const own = run.produce.results.map((each): [string, ProduceResult] => [nameOf(each), each]);
  if (run.nats !== null)
    own.unshift(['classic, same round as NATS', medianOf(run.nats.rounds).own]);
  return [
    `${'1 KiB messages'.padEnd(30)}    msg/s  ratio   p50 ms   p99 ms p99.9 ms   max ms fsync/msg msg/entry CPU us: brokers  main client`,
    ...run.yardstick.map((each) => row(`yardstick, ${each.inFlight} in flight`, each)),
    row('yardstick, 256, at the end', run.yardstickAfter),
    ...(run.nats === null ? [] : [medianOf(run.nats.rounds).nats]).map((each) =>
      row(
        `NATS with sync, ${each.inFlight} in flight`,
        each,
        each.cpuMicrosPerMessage.toFixed(0).padStart(35),
      ),
    ),
    ...own.map(([name, each]) =>
      row(
        name,
        each,
        [
          each.fsyncsPerMessageOnLeader.toFixed(4).padStart(9),
          each.messagesPerEntry.toFixed(1).padStart(9),
          each.brokerCpuMicrosPerMessage.toFixed(0).padStart(15),
          each.leaderMainThreadMicrosPerMessage.toFixed(0).padStart(5),
          each.clientCpuMicrosPerMessage.toFixed(0).padStart(6),
        ].join(' '),
      ),
    ),
  ].join('\n');
}

function summary({ nats, produce, loadAverage }: BenchRun): string {
  const averages = (loads: readonly number[]) => loads.map((load) => load.toFixed(2)).join(' ');
  return [
    besideNats(nats),
    `idle memory: ${Math.round(produce.idleResidentMib)} MiB of three brokers, ${Math.round(produce.nameServerResidentMib)} of the name server`,
    `memory after the load: ${Math.round(produce.loadedResidentMib)} MiB, ${Math.round(produce.loadedOwnMib)} without mapped files`,
    `start to ready: ${Math.round(produce.startToReadyMs)} ms`,
    `load average ${averages(loadAverage.atStart)} before, ${averages(loadAverage.atEnd)} after`,
  ].join('\n');
}

function medianOf(rounds: readonly Round[]): Round {
  return medianBy(rounds, ({ ratio }) => ratio);
}

function besideNats(nats: NatsComparison | null): string {
  if (nats === null)
    return 'not compared with NATS: that needs nats-server on the PATH, and no --profile';
  const ratios = nats.rounds.map(({ ratio }) => ratio);
  const spread = `median of ${ratios.length} rounds, ${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
  return `classic sends of the generator: ${medianOf(nats.rounds).ratio.toFixed(2)} x ${nats.version} (${spread})`;
}
