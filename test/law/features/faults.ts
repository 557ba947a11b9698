/** What goes wrong. */
import type { BrokerGroup } from '../world/broker-group.ts';
import type { Feature, Stage } from './feature.ts';

const HOUR_MS = 3_600_000;
/** So long that the node itself takes it for a correction, and only its peers know better. */
const LASTING_JUMP_MS = 75_000;
const DOWN_MS_MAX = 20_000;
const SMALL_DOWN_MS_MAX = 3_000;

/** A leader or a site is lost at a moment when it has open entries, if one comes within this time. */
export function aimMsOf({ isSmall }: Stage): number {
  return isSmall ? 30 : 2_000;
}

export function trouble({ ledger }: Stage, text: string): void {
  ledger.tell(null, text);
}

/**
 * Tries of sends may fail while it runs.
 *
 * @param node only those that ask this node
 */
export async function asFault<Result>(
  { cluster, ledger }: Stage,
  work: () => Promise<Result>,
  node?: string,
): Promise<Result> {
  const fault = {
    host: null,
    ...(node !== undefined && { node }),
    fromMs: ledger.nowMs(),
    untilMs: Infinity,
  };
  ledger.faults.push(fault);
  // Real replicas are deposed and stalled by cutting their connections.
  const endSilence = cluster.options.replicas === null ? null : ledger.fallsSilent({});
  const result = await work();
  endSilence?.();
  fault.untilMs = ledger.nowMs();
  return result;
}

async function aimAtLeader(stage: Stage, isKilled: boolean): Promise<boolean> {
  const brokers = stage.cluster.pick();
  for (let ms = 0; ms < aimMsOf(stage) && brokers.openCount === 0; ms += 2)
    await stage.timeline.sleep(2);
  return asFault(stage, () => failOver(stage, brokers, isKilled));
}

/** The leader is lost before this returns its promise. */
export async function failOver(
  stage: Stage,
  brokers: BrokerGroup,
  isKilled: boolean,
  downMsMax = stage.isSmall ? SMALL_DOWN_MS_MAX : DOWN_MS_MAX,
): Promise<boolean> {
  const { random, timeline } = stage;
  const { leader } = brokers;
  if (leader === null || !brokers.isWhole) return false;
  const openEntries = random.pick(['survive', 'vanish'] as const);
  if (brokers.openCount > 0) stage.saw(`open entries ${openEntries}`);
  trouble(
    stage,
    `leader ${leader.nodeId} ${isKilled ? 'is killed' : 'steps down'}; ${brokers.openCount} open entries ${openEntries}`,
  );
  if (isKilled) brokers.kill(leader);
  await brokers.depose(openEntries, random.pick([50, 1_500, 3_500]), 'leader');
  if (!isKilled) return true;
  await timeline.sleep(random.below(downMsMax));
  brokers.start(leader.nodeId);
  await brokers.recovered();
  return true;
}

export const FAULTS: readonly Feature[] = [
  {
    name: 'leader killed',
    perMinute: 0.7,
    marks: ['open entries survive', 'open entries vanish'],
    act: (stage) => aimAtLeader(stage, true),
  },
  { name: 'leader steps down', perMinute: 0.7, act: (stage) => aimAtLeader(stage, false) },
  {
    name: 'follower killed',
    perMinute: 0.5,
    act: async (stage) => {
      const { random } = stage;
      const brokers = stage.cluster.pick();
      const node = random.pick([...brokers.nodes.values()]);
      if (node === brokers.leader || !brokers.isWhole) return false;
      trouble(stage, `follower ${node.nodeId} is killed`);
      brokers.kill(node);
      const stayDown = async () => {
        await stage.meanwhile(random.below(DOWN_MS_MAX));
        brokers.start(node.nodeId);
        await brokers.recovered();
      };
      await asFault(stage, stayDown, node.nodeId);
      return true;
    },
  },
  {
    name: 'commits stall',
    perMinute: 0.7,
    act: async (stage) => {
      const forMs = stage.random.pick([300, 4_000]);
      const brokers = stage.cluster.pick();
      trouble(stage, `nothing commits in ${brokers.options.name} for ${forMs} ms`);
      await asFault(stage, () => brokers.stall(forMs));
      return true;
    },
  },
  {
    name: 'disk full',
    perMinute: 0.4,
    act: async (stage) => {
      const { cluster, random } = stage;
      const brokers = cluster.pick();
      const machines = [...brokers.nodes.keys()].map((nodeId) => cluster.machine(nodeId));
      if (machines.some(({ roomLevel }) => roomLevel === 'full')) return false;
      trouble(stage, `the disks of ${brokers.options.name} are full`);
      for (const machine of machines) machine.roomLevel = 'full';
      await asFault(stage, () => stage.meanwhile(random.pick([3_000, 15_000])));
      for (const machine of machines) machine.roomLevel = 'ok';
      trouble(stage, `the disks of ${brokers.options.name} have room again`);
      return true;
    },
  },
  {
    name: 'lost answers',
    perMinute: 8,
    marks: ['answer cut', 'answer freeze'],
    act: async ({ programs, random }) => {
      random.pick([...programs]).mishap = random.pick(['cut', 'freeze'] as const);
      return true;
    },
  },
  {
    name: 'clock jumps',
    perMinute: 0.5,
    act: async (stage) => {
      const { ledger, random } = stage;
      const brokers = stage.cluster.pick();
      const nodes = [...brokers.nodes.values()];
      if (nodes.some(({ jumpMs }) => jumpMs !== 0)) return false;
      const node = random.pick([brokers.leader ?? nodes[0]!, random.pick(nodes)]);
      node.jumpMs = random.pick([HOUR_MS, -HOUR_MS]);
      ledger.tell(null, `the clock of ${node.nodeId} jumps by ${node.jumpMs} ms`);
      const forMs = random.pick([3_000, 20_000, LASTING_JUMP_MS]);
      await asFault(stage, () => stage.meanwhile(forMs), node.nodeId);
      node.jumpMs = 0;
      ledger.tell(null, `the clock of ${node.nodeId} is right again`);
      return true;
    },
  },
];
