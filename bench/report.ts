/** What a run found, as tables: every measurement beside the machine's limit, then the aims. */

import { aimLine } from './aim-line.ts';
import type { NatsComparison } from './beside-nats.ts';
import type { ReleaseComparison } from './beside-release.ts';
import type { LoadPlan, LoadResult } from './load.ts';
import { medianBy } from './median.ts';
import type { SingleRound } from './one-in-flight.ts';
import type { Comparison } from './peers/compare.ts';
import { comparisonTable } from './peers/table.ts';
import { nameOf, type ProducePlan, type ProduceReport, type ProduceResult } from './produce.ts';

/** Aims for a group of three on one two-core machine, load generator included. */
const AIM = {
  ratioOfLimit: 0.25,
  ratioOfNats: 1.5,
  ratioOfRelease: 3,
  /** One in flight: p50 below so many times (two syncs and one loopback round trip). */
  stepsOfOneInFlight: 3,
  /** For single sends of classic clients with 256 in flight. */
  cpuMicros: 60,
  leaderMainThreadMicros: 20,
  idleMib: 250,
  loadedMib: 600,
  startToReadyMs: 2_000,
} as const;

export interface BenchRun {
  readonly atIso: string;
  readonly commit: string;
  readonly node: string;
  readonly cpu: string;
  readonly cores: number;
  readonly memoryGib: number;
  readonly loadAverage: { readonly atStart: readonly number[]; readonly atEnd: readonly number[] };
  readonly bodySizeBytes: number;
  readonly oneInFlight: readonly SingleRound[];
  readonly release: ReleaseComparison | null;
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
  return [...peers, measurements(run), aims(run)].join('\n\n');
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

function aims(run: BenchRun): string {
  const { produce } = run;
  const limit = limitOf(run);
  const fastest = produce.results.reduce((a, b) =>
    b.messagesPerSecond > a.messagesPerSecond ? b : a,
  );
  const ratio = fastest.messagesPerSecond / limit;
  return [
    aimLine(
      ratio >= AIM.ratioOfLimit,
      `produce: ${ratio.toFixed(3)} of the limit of ${Math.round(limit)}/s at ${nameOf(fastest)}; aim ${AIM.ratioOfLimit}`,
    ),
    besideNats(run.nats),
    classicCpu(run),
    run.release === null ? undefined : besideRelease(run.release),
    run.oneInFlight.length === 0 ? undefined : oneInFlight(run.oneInFlight),
    aimLine(
      produce.idleResidentMib < AIM.idleMib,
      `idle memory: ${Math.round(produce.idleResidentMib)} MiB of three brokers, ${Math.round(produce.nameServerResidentMib)} of the name server; aim ${AIM.idleMib}`,
    ),
    aimLine(
      produce.loadedResidentMib < AIM.loadedMib,
      `memory after the load: ${Math.round(produce.loadedResidentMib)} MiB, ${Math.round(produce.loadedOwnMib)} without mapped files; aim ${AIM.loadedMib}`,
    ),
    aimLine(
      produce.startToReadyMs < AIM.startToReadyMs,
      `start to ready: ${Math.round(produce.startToReadyMs)} ms; aim ${AIM.startToReadyMs}`,
    ),
    `load average ${run.loadAverage.atStart.map((x) => x.toFixed(2)).join(' ')} before, ${run.loadAverage.atEnd.map((x) => x.toFixed(2)).join(' ')} after`,
  ]
    .filter((text) => text !== undefined)
    .join('\n');
}

interface Rated {
  readonly ratio: number;
}

function medianOf<Round extends Rated>(rounds: readonly Round[]): Round {
  return medianBy(rounds, ({ ratio }) => ratio);
}

function spreadOf(rounds: readonly Rated[]): string {
  const ratios = rounds.map(({ ratio }) => ratio);
  return `median of ${ratios.length} rounds, ${Math.min(...ratios).toFixed(2)} to ${Math.max(...ratios).toFixed(2)}`;
}

/** The rounds beside NATS count if there are any: the row of the same load is one sample, with the compiler still at work. */
function classicCpu({ nats, produce }: BenchRun): string | undefined {
  const rounds: readonly ProduceResult[] =
    nats?.rounds.map(({ own }) => own) ??
    produce.results.filter((each) => nameOf(each) === 'classic-leader-256x1');
  if (rounds.length === 0) return undefined;
  const allMicros = medianBy(
    rounds.map((each) => each.brokerCpuMicrosPerMessage),
    Number,
  );
  const mainMicros = medianBy(
    rounds.map((each) => each.leaderMainThreadMicrosPerMessage),
    Number,
  );
  const source = nats === null ? 'one row' : `median of ${rounds.length} rounds`;
  return aimLine(
    allMicros <= AIM.cpuMicros && mainMicros <= AIM.leaderMainThreadMicros,
    `CPU of a classic send: ${allMicros.toFixed(1)} us, ${mainMicros.toFixed(1)} on the leader's main thread (${source}); aims ${AIM.cpuMicros} and ${AIM.leaderMainThreadMicros}`,
  );
}

function oneInFlight(rounds: readonly SingleRound[]): string {
  const { p50Ms, ratio, fdatasyncP50Ms, loopbackP50Ms } = medianOf(rounds);
  const steps = `two syncs of ${fdatasyncP50Ms.toFixed(3)} and a round trip of ${loopbackP50Ms.toFixed(3)}`;
  return aimLine(
    ratio < AIM.stepsOfOneInFlight,
    `one in flight: p50 ${p50Ms.toFixed(2)} ms, ${ratio.toFixed(2)} x ${steps} (${spreadOf(rounds)}); aim below ${AIM.stepsOfOneInFlight}`,
  );
}

function besideRelease(rounds: ReleaseComparison): string {
  if (typeof rounds === 'string') return `not compared with 0.1.0: ${rounds}`;
  const { own, released, ratio } = medianOf(rounds);
  const rates = `${own.messagesPerSecond.toFixed(0)}/s, ${ratio.toFixed(2)} x the ${released.messagesPerSecond.toFixed(0)}/s of 0.1.0`;
  return aimLine(
    ratio >= AIM.ratioOfRelease,
    `gRPC sends from Java: ${rates} (${spreadOf(rounds)}); aim ${AIM.ratioOfRelease}`,
  );
}

function besideNats(nats: NatsComparison | null): string {
  if (nats === null)
    return 'not compared with NATS: that needs nats-server on the PATH, and no --profile';
  const { ratio } = medianOf(nats.rounds);
  return aimLine(
    ratio >= AIM.ratioOfNats,
    `classic sends: ${ratio.toFixed(2)} x ${nats.version} (${spreadOf(nats.rounds)}); aim ${AIM.ratioOfNats}`,
  );
}
