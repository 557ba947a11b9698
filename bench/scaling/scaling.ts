/**
 * `npm run bench -- --scaling`: what four broker groups carry beside one, if each broker has a slow core of its own.
 * A CPU quota stands for that core. Both clusters warm up without quotas, and then take turns.
 */
import type { Owner } from '../../test/interop/helpers/owner.ts';
import { alternate, warmUp } from '../alternate.ts';
import { captionOf, cellOf, type Section, tableOf } from '../markdown.ts';
import { medianBy } from '../median.ts';
import {
  type JavaClient,
  type JavaLoad,
  RECEIVED_EXCESS_MAX,
  type Round,
  startJavaClient,
} from '../peers/java-load.ts';
import { cpuSecondsOf } from '../process-stats.ts';
import { progress } from '../progress.ts';
import { type ScaledCluster, startScaledCluster } from './cluster.ts';
import { CpuQuotas } from './cpu-quotas.ts';

const GROUP_COUNTS = [1, 4];
const BROKER_CORES = 0.1;
/** Under the quota, a broker takes seconds for the compiling and checksums that its warm-up has left. */
const SETTLING_ROUND_COUNT = 2;
/** For each broker group and each second of a round: about what it delivers under the quota. */
const RECEIVED_PER_SECOND = 300;
const BACKLOG_PER_SECOND = 1_000;
/** The client does most of its warming up with any cluster. This is the part of the count that each broker group needs. */
const GROUP_WARM_UP_SHARE = 0.25;
const WARM_UP_ROUND_SECONDS = 4;
const RECEIVING_WARM_UP_SHARE = 0.5;

export interface ScalingPlan {
  readonly works: readonly ScalingWork[];
  readonly roundCount: number;
  readonly seconds: number;
  readonly warmUpCount: number;
}

interface Target {
  readonly cluster: ScaledCluster;
  readonly load: JavaLoad;
}

interface Work {
  readonly title: string;
  readonly client: JavaClient;
  /** The part of the warm-up that it needs, after the works before it. */
  readonly warmUpShare: number;
  prepare?(target: Target, plan: ScalingPlan): Promise<void>;
  run(target: Target, seconds: number, plan: ScalingPlan): Promise<Round>;
}

const plain: Work['run'] = ({ load }, seconds) => load.send('plain', seconds);
const ordered: Work['run'] = ({ load }, seconds) => load.send('fifo', seconds);
const receivedCountOf = ({ cluster }: Target, { seconds }: ScalingPlan) =>
  cluster.groupCount * Math.ceil(seconds * RECEIVED_PER_SECOND);

const WORKS = {
  classic: { title: 'Classic sends', client: 'RemotingClient', warmUpShare: 1, run: plain },
  'classic-ordered': {
    title: 'Classic sends, ordered',
    client: 'RemotingClient',
    warmUpShare: 0.25,
    run: ordered,
  },
  'classic-consume': {
    title: 'A backlog, to a classic push consumer',
    client: 'RemotingClient',
    warmUpShare: 0.5,
    prepare: ({ cluster, load }, { seconds }) =>
      load.fillBacklog(cluster.groupCount * Math.ceil(seconds * BACKLOG_PER_SECOND)),
    run: ({ load }, seconds) => load.readBacklog(seconds / 2),
  },
  grpc: { title: 'gRPC sends', client: 'GrpcClient', warmUpShare: 1, run: plain },
  'grpc-ordered': {
    title: 'gRPC sends, ordered',
    client: 'GrpcClient',
    warmUpShare: 0.25,
    run: ordered,
  },
  'grpc-consume': {
    title: 'A backlog, received and acknowledged by gRPC',
    client: 'GrpcClient',
    warmUpShare: RECEIVING_WARM_UP_SHARE,
    prepare: (target, plan) => {
      const perRound =
        receivedCountOf(target, plan) + target.cluster.groupCount * RECEIVED_EXCESS_MAX;
      // Three rounds more, because the warm-up ends with a whole one, and the broker groups do not deliver equal shares.
      const warmUpCount = warmUpCountOf(RECEIVING_WARM_UP_SHARE, target, plan);
      return target.load.ensureSent(
        warmUpCount + (SETTLING_ROUND_COUNT + plan.roundCount + 3) * perRound,
      );
    },
    run: (target, _, plan) => target.load.receive(receivedCountOf(target, plan)),
  },
} as const satisfies Record<string, Work>;

export type ScalingWork = keyof typeof WORKS;
export const SCALING_WORKS = Object.keys(WORKS) as readonly ScalingWork[];

export async function measureScaling(owner: Owner, plan: ScalingPlan): Promise<Section> {
  const quotas = new CpuQuotas(owner, BROKER_CORES);
  const clusters: ScaledCluster[] = [];
  for (const groupCount of GROUP_COUNTS) clusters.push(await startScaledCluster(owner, groupCount));
  const targetsByClient = new Map<JavaClient, readonly Target[]>();
  const rows = [
    ['Messages a second', 'One group', 'Four groups', 'Times', 'CPU µs: one group', 'four groups'],
  ];
  let refusedCount = 0;
  for (const name of SCALING_WORKS.filter((each) => plan.works.includes(each))) {
    const work: Work = WORKS[name];
    const targets =
      targetsByClient.get(work.client) ?? (await connect(owner, work.client, clusters));
    targetsByClient.set(work.client, targets);
    progress(`warming up ${name}`);
    for (const target of targets) await work.prepare?.(target, plan);
    await warmUp(
      targets,
      (target) => warmUpCountOf(work.warmUpShare, target, plan),
      (target) => work.run(target, WARM_UP_ROUND_SECONDS, plan),
    );
    for (const pid of clusters.flatMap(({ brokerPids }) => [...brokerPids.values()]))
      quotas.limit(pid);
    const take = (target: Target) =>
      watched(name, target, () => work.run(target, plan.seconds, plan));
    await alternate(targets, SETTLING_ROUND_COUNT, take);
    const [one = [], four = []] = await alternate(targets, plan.roundCount, take);
    quotas.release();
    refusedCount += [...one, ...four].reduce((sum, { refused }) => sum + refused, 0);
    const row = rowOf(work.title, one, four);
    progress(row.join(' | '));
    rows.push(row);
  }
  return {
    page: 'docs/PERFORMANCE.md',
    heading: '## Several broker groups',
    table: tableOf(rows),
    caption: captionOf(`medians of ${plan.roundCount} rounds`, refusedCount),
  };
}

function warmUpCountOf(share: number, { cluster }: Target, plan: ScalingPlan): number {
  return plan.warmUpCount * share * GROUP_WARM_UP_SHARE * cluster.groupCount;
}

async function connect(
  owner: Owner,
  client: JavaClient,
  clusters: readonly ScaledCluster[],
): Promise<Target[]> {
  const open = await startJavaClient(owner, client);
  const targets: Target[] = [];
  for (const cluster of clusters)
    targets.push({ cluster, load: await open(cluster.serversFor(client)) });
  return targets;
}

/** Reports how much of its quota each broker used. If none used all, the client or the disk was the limit. */
async function watched(
  name: string,
  { cluster }: Target,
  run: () => Promise<Round>,
): Promise<Round> {
  const before = [...cluster.brokerPids].map(([nodeId, pid]) => ({
    nodeId,
    pid,
    seconds: cpuSecondsOf(pid),
  }));
  const startMs = performance.now();
  const round = await run();
  const quotaSeconds = (BROKER_CORES * (performance.now() - startMs)) / 1000;
  const used = before.map(
    ({ nodeId, pid, seconds }) =>
      `${nodeId} ${((100 * (cpuSecondsOf(pid) - seconds)) / quotaSeconds).toFixed(0)}`,
  );
  progress(
    `${name}: ${round.messagesPerSecond.toFixed(0)}/s, ${round.refused} refused; % of the quota: ${used.join(', ')}`,
  );
  return round;
}

function rowOf(title: string, one: readonly Round[], four: readonly Round[]): string[] {
  const medians = (field: keyof Round) =>
    [one, four].map((rounds) => medianBy(rounds, (round) => round[field])[field]);
  const rates = medians('messagesPerSecond');
  return [
    title,
    ...[...rates, rates[1]! / rates[0]!, ...medians('cpuMicrosPerMessage')].map(cellOf),
  ];
}
