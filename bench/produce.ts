/** The produce path: three real brokers on this machine, both of RocketMQ's protocols, real disks. */
import { setTimeout as delay } from 'node:timers/promises';
import { TestCluster, waitFor } from '../test/interop/helpers/test-cluster.ts';
import { switchProfiles } from './broker-profiles.ts';
import { ClassicSender } from './classic-sender.ts';
import { type LoadPlan, type LoadResult, runLoad } from './load.ts';
import { medianBy } from './median.ts';
import {
  cpuSecondsOf,
  mainThreadCpuSecondsOf,
  ownBytesOf,
  residentBytesOf,
} from './process-stats.ts';
import { BENCH_TOPIC, RawSender } from './raw-sender.ts';

const START_COUNT = 5;
const MIB = 1024 * 1024;
const BENCH_SEGMENT_SIZE_BYTES = 64 * MIB;
/** Timers alone can make a heap grow, and that takes a while to show. */
const IDLE_MS = 60_000;
/** Compilers and caches of all processes settle before the first measurement. */
const SETTLING = { warmUpSeconds: 0, seconds: 4 };

export interface ProduceResult extends LoadResult {
  readonly path: 'leader' | 'follower';
  readonly fsyncsPerMessageOnLeader: number;
  readonly messagesPerEntry: number;
  readonly brokerCpuMicrosPerMessage: number;
  readonly leaderMainThreadMicrosPerMessage: number;
  readonly clientCpuMicrosPerMessage: number;
}

export interface ProduceReport {
  /** Name server and three brokers, from the first spawn to a leader that serves; the median of several starts. */
  readonly startToReadyMs: number;
  /** Of the three brokers. */
  readonly idleResidentMib: number;
  readonly nameServerResidentMib: number;
  readonly loadedResidentMib: number;
  /** The same without mapped files: the program and the database. */
  readonly loadedOwnMib: number;
  readonly results: readonly ProduceResult[];
}

export interface ProducePlan extends LoadPlan {
  readonly protocol: 'classic' | 'grpc';
  readonly path: 'leader' | 'follower';
}

export function nameOf({ protocol, path, inFlight, messagesPerRequest }: ProducePlan): string {
  return `${protocol}-${path}-${inFlight}x${messagesPerRequest}`;
}

/** @param profile the brokers carry cpu-profiler.ts: each plan overwrites the files of the one before */
export async function measureProduce(
  plans: readonly ProducePlan[],
  bodySizeBytes: number,
  profile = false,
): Promise<ProduceReport> {
  const startToReadyMs = await medianStartMs();
  const cluster = await startBenchCluster();
  try {
    await delay(IDLE_MS);
    const idleResidentMib = residentMib(cluster);
    const nameServerResidentMib = residentBytesOf(cluster.pidOf('namesrv')) / MIB;
    const results: ProduceResult[] = [];
    for (const plan of plans) await measure(cluster, { ...plan, ...SETTLING }, bodySizeBytes);
    for (const plan of plans) {
      if (profile) await switchProfiles(cluster);
      results.push(await measure(cluster, plan, bodySizeBytes));
      if (profile) await switchProfiles(cluster);
    }
    const loadedResidentMib = residentMib(cluster);
    return {
      startToReadyMs,
      idleResidentMib,
      nameServerResidentMib,
      loadedResidentMib,
      loadedOwnMib: residentMib(cluster, ownBytesOf),
      results,
    };
  } finally {
    await cluster.close();
  }
}

async function medianStartMs(): Promise<number> {
  const timesMs: number[] = [];
  while (timesMs.length < START_COUNT) {
    const startMs = performance.now();
    const cluster = await startBenchCluster();
    timesMs.push(performance.now() - startMs);
    await cluster.close();
  }
  return medianBy(timesMs, Number);
}

export function startBenchCluster(): Promise<TestCluster> {
  return TestCluster.start({ segmentSizeBytes: BENCH_SEGMENT_SIZE_BYTES });
}

export function brokerCpuSeconds(cluster: TestCluster): number {
  return cluster.nodes.reduce((sum, { nodeId }) => sum + cpuSecondsOf(cluster.pidOf(nodeId)), 0);
}

export async function measure(
  cluster: TestCluster,
  plan: ProducePlan,
  bodySizeBytes: number,
): Promise<ProduceResult> {
  const leader = await cluster.leader();
  const follower = cluster.nodes.find(({ nodeId }) => nodeId !== leader)!.nodeId;
  const target = cluster.node(plan.path === 'leader' ? leader : follower);
  const sender = new RawSender(target.grpc, bodySizeBytes);
  await waitFor('the first send', async () => ((await sender.trySend(1)) ? true : null));
  const before = await counters(cluster, leader);
  const { sentCount: sent, ...result } =
    plan.protocol === 'grpc'
      ? await runGrpc(sender, plan)
      : await runClassic(target.remoting, plan, bodySizeBytes);
  const after = await counters(cluster, leader);
  sender.close();
  const acknowledged = after.acknowledged - before.acknowledged;
  if (acknowledged !== sent) {
    throw new Error(
      `${leader} acknowledged ${acknowledged} of ${sent} messages: did it stop leading?`,
    );
  }
  return {
    ...result,
    path: plan.path,
    fsyncsPerMessageOnLeader: (after.fsyncs - before.fsyncs) / acknowledged,
    messagesPerEntry: acknowledged / (after.appliedIndex - before.appliedIndex),
    brokerCpuMicrosPerMessage: ((after.brokerCpu - before.brokerCpu) * 1e6) / acknowledged,
    leaderMainThreadMicrosPerMessage: ((after.mainCpu - before.mainCpu) * 1e6) / acknowledged,
    clientCpuMicrosPerMessage: ((after.clientCpu - before.clientCpu) * 1e6) / acknowledged,
  };
}

async function runGrpc(sender: RawSender, plan: LoadPlan) {
  const sentBefore = sender.sentCount;
  const result = await runLoad(plan, () => sender.send(plan.messagesPerRequest));
  return { ...result, sentCount: sender.sentCount - sentBefore };
}

async function runClassic(address: string, plan: LoadPlan, bodySizeBytes: number) {
  const sender = await ClassicSender.open([address], BENCH_TOPIC, bodySizeBytes);
  const warmUp = await sender.run(plan.inFlight, plan.warmUpSeconds);
  const load = await sender.run(plan.inFlight, plan.seconds);
  sender.close();
  return { ...load, messages: load.sentCount, sentCount: warmUp.sentCount + load.sentCount };
}

interface Counters {
  readonly fsyncs: number;
  readonly acknowledged: number;
  readonly appliedIndex: number;
  readonly brokerCpu: number;
  readonly mainCpu: number;
  readonly clientCpu: number;
}

async function counters(cluster: TestCluster, leader: string): Promise<Counters> {
  const metrics = await cluster.metrics(leader);
  const read = (name: string): number => {
    const value = metrics?.get(name);
    if (value === undefined) throw new Error(`${leader} has no metric ${name}`);
    return value;
  };
  const { user, system } = process.cpuUsage();
  return {
    fsyncs: read('mqraft_fsyncs_total'),
    acknowledged: read('mqraft_acknowledged_messages_total'),
    appliedIndex: read('mqraft_raft_applied_index'),
    brokerCpu: brokerCpuSeconds(cluster),
    mainCpu: mainThreadCpuSecondsOf(cluster.pidOf(leader)),
    clientCpu: (user + system) / 1e6,
  };
}

function residentMib(cluster: TestCluster, bytesOf = residentBytesOf): number {
  return cluster.nodes.reduce((sum, { nodeId }) => sum + bytesOf(cluster.pidOf(nodeId)), 0) / MIB;
}
