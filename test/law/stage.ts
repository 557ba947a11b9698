/** Builds the brokers, clients and groups of a run from its seed. */

import { MIB } from '../../src/base/sizes.ts';
import { MemoryReplica } from '../broker/memory-replica.ts';
import { Prng } from '../prng.ts';
import { NO_BUGS, type StackBugs } from '../stack/stack-bugs.ts';
import { ClassicProducer } from './clients/classic-producer.ts';
import { ClassicWire } from './clients/classic-wire.ts';
import { ConsumerGroup, type ConsumerKind } from './clients/consumer-group.ts';
import { DELAY_LEVELS } from './clients/delay-levels.ts';
import { GrpcProducer } from './clients/grpc-producer.ts';
import { Mover } from './clients/mover.ts';
import { Operator } from './clients/operator.ts';
import { Program } from './clients/program.ts';
import { CONSUMER_KINDS } from './features/consumers.ts';
import type { Stage } from './features/feature.ts';
import { FIXED_TOPICS } from './features/moves.ts';
import { REPLICAS } from './features/replicas.ts';
import { SEVERAL_GROUPS } from './features/several-groups.ts';
import { Ledger } from './model/ledger.ts';
import type { Shape } from './small/script.ts';
import { Witness } from './witness.ts';
import type { Plant } from './world/broker-node.ts';
import { Cluster, type GroupLogs } from './world/cluster.ts';
import { GROUP_NAMES } from './world/names.ts';
import { Onlooker } from './world/onlooker.ts';
import { Stuck } from './world/patience.ts';
import { Timeline } from './world/timeline.ts';
import { clientPeriodMs, OFFICIAL_SETTINGS, TOPICS, type World } from './world/world.ts';

const GROUP_COUNT = 4;
const REGISTERED_MS = 50;
/** Real replicas take a few thousand to start. */
const START_EVENTS_MAX = 50_000;

export interface StageOptions {
  readonly seed: number;
  readonly features: ReadonlySet<string>;
  readonly stressed: readonly string[];
  readonly plant: Plant;
  /** Planted below the broker, in a run with real replicas. */
  readonly replicaBugs?: StackBugs | undefined;
  readonly saw: World['saw'];
  readonly calmMs: number;
  /** Left out: a full run. */
  readonly shape?: Shape | undefined;
}

export async function openStage(options: StageOptions): Promise<Stage> {
  const { calmMs, features, plant, saw, seed, shape } = options;
  const has = (feature: string) => features.has(feature);
  const hasSeveral = has(SEVERAL_GROUPS);
  const replicas = features.has(REPLICAS) ? (options.replicaBugs ?? NO_BUGS) : null;
  const logs: GroupLogs[] = [];
  while (logs.length < (shape?.brokerGroupCount ?? (hasSeveral ? GROUP_NAMES.length : 1)))
    logs.push(await openLogs(features.has('follower reads'), replicas === null));
  const [timeline, random] = [new Timeline(), new Prng(seed, 'world')];
  const ledger = new Ledger(() => timeline.monotonicMs(), hasSeveral);
  const witness = new Witness(ledger);
  for (const [at, { log }] of logs.entries()) witness.watch(GROUP_NAMES[at]!, log);
  const onBug = (error: unknown): void => {
    if (error instanceof Stuck) ledger.violate('stuck', error.message, null, null);
    else ledger.violate('crash', String(error instanceof Error ? error.stack : error), null, null);
  };
  const autoCreateTopics =
    random.chance(1, shape === undefined ? 2 : 8) && !features.has(FIXED_TOPICS);
  const cluster = new Cluster({
    timeline,
    random,
    logs,
    logSizeBytesMax: shape === undefined ? 4 * MIB : MIB / 2,
    listFromMs: shape === undefined ? 0 : REGISTERED_MS,
    autoCreateTopics,
    plant,
    replicas,
    saw,
    onBug,
    onElection: (leader) => {
      ledger.tell(null, `${leader} leads`);
    },
    fallsSilent: (who) => ledger.fallsSilent(who),
    onLeaderlessPull: (pull) => ledger.leaderlessPulls.push(pull),
    onReplicaViolation: (sentence) => ledger.violate('replica', sentence, null, null),
  });
  cluster.settings['delay-levels'] = DELAY_LEVELS;
  await startGroups(cluster, features);
  const world: World = {
    timeline,
    random,
    ledger,
    saw,
    programs: new Set(),
    isCalm: false,
    grpc: { ...OFFICIAL_SETTINGS, routeMs: clientPeriodMs({ has }, OFFICIAL_SETTINGS.routeMs) },
    network: cluster,
    onlooker: new Onlooker(cluster, ledger),
    calmMs,
    isSmall: shape !== undefined,
    topics: shape === undefined ? TOPICS : TOPICS.slice(0, 1),
    has,
    spawn: (work) => void work().catch(onBug),
  };
  const lingering = new Set<unknown>();
  return Object.assign(world, clientsOf(world, cluster, options), {
    timeline,
    cluster,
    witness,
    lingering,
    afterFaults: [],
    meanwhile: (ms: number) => timeline.sleep(ms),
    leadIn: (ms: number) => timeline.sleep(world.isSmall ? 0 : ms),
    linger: (work: () => Promise<unknown>) => {
      lingering.add(work);
      world.spawn(() => work().finally(() => lingering.delete(work)));
    },
  });
}

function clientsOf(world: World, cluster: Cluster, { seed, shape, stressed }: StageOptions) {
  const programAt = (host: number) =>
    new Program(withStream(world, seed, `producer ${host}`), `10.2.0.${host}`);
  const hostsFrom = (first: number) => (world.isSmall ? [first] : [first, first + 1]);
  const operator = new Operator(withStream(world, seed, 'operator'), cluster);
  const members = shape?.members.map((name) => CONSUMER_KINDS.find((each) => each.name === name)!);
  return {
    classicProducers: hostsFrom(1).map(
      (host) => new ClassicProducer(new ClassicWire(programAt(host)), 'shop'),
    ),
    grpcProducers: hostsFrom(3).map((host) => new GrpcProducer(programAt(host))),
    groups: Array.from({ length: world.isSmall ? 1 : GROUP_COUNT }, (_, at) => {
      const own = withStream(world, seed, `consumer group ${at}`);
      return new ConsumerGroup(own, at, members ?? kindsOfGroup(own, at > 0 ? stressed : []));
    }),
    operator,
    mover: new Mover(world, operator),
  };
}

async function startGroups(cluster: Cluster, features: ReadonlySet<string>): Promise<void> {
  const { logs, random, timeline } = cluster.options;
  // A cluster that grows may begin as a lone group.
  const count =
    cluster.hasSeveral && features.has('group added')
      ? 1 + random.below(logs.length - 1)
      : logs.length;
  while (cluster.everStarted.length < count) cluster.add();
  await timeline.runUntil(cluster.ready(), START_EVENTS_MAX);
}

async function openLogs(hasCopy: boolean, isIdeal: boolean): Promise<GroupLogs> {
  const log = await MemoryReplica.open();
  const copy = hasCopy ? await MemoryReplica.open() : null;
  if (!isIdeal) return { log, copy };
  log.lead();
  await log.raiseLevel(log.state.featureLevelMax);
  return { log, copy };
}

/** The same world with a random stream of its own, which the draws of others do not shift. */
export function withStream<Whole extends World>(world: Whole, seed: number, name: string): Whole {
  return Object.create(world, { random: { value: new Prng(seed, name) } });
}

function kindsOfGroup(world: World, stressed: readonly string[]): readonly ConsumerKind[] {
  const { has, random, saw } = world;
  const favoured = CONSUMER_KINDS.filter(({ name }) => stressed.includes(name));
  const chosen = favoured.length > 0 ? favoured : CONSUMER_KINDS.filter(({ name }) => has(name));
  const kinds = chosen.length > 0 ? chosen : CONSUMER_KINDS;
  // Most applications have push consumers, and most rules are about them.
  const kind = random.chance(1, 4) ? kinds[0]! : random.pick(kinds);
  if (kind.alone === 'single') return [kind];
  const partners = kinds.filter(({ alone, port }) => alone === undefined && port !== kind.port);
  if (
    kind.alone === undefined &&
    partners.length > 0 &&
    has('groups at both ports') &&
    random.chance(1, 2)
  ) {
    saw('groups at both ports');
    return [kind, random.pick(partners)];
  }
  return random.chance(1, 2) ? [kind] : [kind, kind];
}
