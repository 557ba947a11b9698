/**
 * Rot that a node may keep for a while: it struck a running node, or entries that a start does not read. Such a node
 * scrubs its log and repairs it from its peers, which sometimes answer with a stale entry. In the end every byte must
 * be right again.
 */
import { advance, type NodeId } from '../../src/base/units.ts';
import { pause } from '../../src/io/pause.ts';
import { REPAIR_ASK_MS_MAX } from '../../src/replica/repair/limits.ts';
import type { RepairClient } from '../../src/replica/repair/repair-client.ts';
import { repairLog } from '../../src/replica/repair/repair-log.ts';
import type { GroupMember } from '../../src/replica/replica.ts';
import type { CommitLog } from '../../src/store/log/commit-log.ts';
import { damageText } from '../../src/store/log/log-on-disk.ts';
import { LogNeedsRepair } from '../../src/store/log/repair/log-needs-repair.ts';
import { sourceOf } from '../../src/store/log/repair/repair-source.ts';
import { ScrubTimes } from '../../src/store/log/scrub/scrub-times.ts';
import { Scrubber } from '../../src/store/log/scrub/scrubber.ts';
import { memoryRepairClient, staleTwinOf } from '../replica/memory-repair-client.ts';
import { keyedU32 } from '../sim/keyed-random.ts';
import { type Incarnation, STORE_DIRECTORY } from './incarnation.ts';
import type { StackNode } from './stack-node.ts';
import type { StackWorld } from './stack-world.ts';

/** A pass every two seconds, so that reads find some of the damage first. */
const SCRUB_LIMITS = { bytesPerSecondMax: 1024 * 1024, periodMs: 4_000 };
const STALE_ANSWERS_PER = 3;
const WHOLE_TIMEOUT_MS = 60_000;
const CHECK_SIZE_BYTES = 64 * 1024;

/** @param isHonest a repair at a start believes the entries that a peer calls committed (ADR-6) */
export function repairClientOf(
  node: StackNode,
  { clock }: Incarnation,
  isHonest = false,
): RepairClient {
  const { world, nodeId } = node;
  let askCount = 0;
  return memoryRepairClient(async (address, range) => {
    const peerId = address.split(':')[0] as NodeId;
    const there = world.nodeOf(peerId)?.running;
    const replica = there?.replica;
    const isCut = () => world.network.isCut(nodeId, peerId) || world.network.isCut(peerId, nodeId);
    if (there == null || replica == null || there.isStopping || isCut()) return null;
    const reading = sourceOf(replica.log, () => replica.status().commitIndex).read(range);
    const timeout = pause(clock, REPAIR_ASK_MS_MAX, new AbortController().signal);
    const answer = await Promise.race([reading, there.died, timeout]);
    if (typeof answer !== 'object' || isCut()) return null;
    const isStale = keyedU32(world.seed, world.round, askCount++) % STALE_ANSWERS_PER === 0;
    const last = answer.entries.at(-1);
    if (isHonest || !isStale || last?.desc.type !== 'data') return answer;
    return { ...answer, entries: [...answer.entries.slice(0, -1), staleTwinOf(last)] };
  });
}

/** The repair at a start that has found damage. */
export function repairFirst(
  node: StackNode,
  running: Incarnation,
  members: readonly GroupMember[],
  error: unknown,
): Promise<CommitLog> {
  if (!(error instanceof LogNeedsRepair)) throw error;
  node.world.observer.note('repairsFirst', node.nodeId);
  return repairLog({
    repairer: error.repairer,
    members,
    client: repairClientOf(node, running, true),
    snapshots: node.world.snapshots.portOf(node.nodeId),
    clock: running.clock,
    signal: new AbortController().signal,
    onEvent: () => {},
    onRepairer: () => {},
  });
}

/** Starts the scrubber of a process, once. It ends with the clock and the disk of that process. */
export function scrub(node: StackNode, running: Incarnation): void {
  const { replica, clock } = running;
  if (replica === null) return;
  running.scrubber ??= new Scrubber({
    log: replica.log.onDisk,
    times: new ScrubTimes(node.disk, STORE_DIRECTORY),
    clock,
    limits: { ...SCRUB_LIMITS, periodMs: SCRUB_LIMITS.periodMs * node.world.slowdown },
    oldestPendingMs: () => 0,
    onEvent: (event) => {
      if (event.kind === 'scrubFound') replica.repair.report(event.damage);
    },
    onFatal: (error) => node.onFatal(running, error),
  });
  running.scrubber.start();
}

export async function expectRepaired(world: StackWorld): Promise<void> {
  for (const node of world.soundNodes.filter(({ hasRot }) => hasRot)) {
    const untilMs = world.clock.monotonicMs() + WHOLE_TIMEOUT_MS;
    let found: readonly string[] | null = null;
    while (found?.length !== 0 && world.clock.monotonicMs() < untilMs && !world.observer.isBroken) {
      found = await world.await(damageOf(node), WHOLE_TIMEOUT_MS);
    }
    if (found?.length === 0 || world.observer.isBroken) continue;
    world.observer.violation('I3', `${node.nodeId} is not repaired: ${found?.[0]}`);
  }
}

async function damageOf({ running }: StackNode): Promise<readonly string[]> {
  if (running?.replica == null) return ['it does not run'];
  const { log, repair } = running.replica;
  for (const { firstIndex, lastIndex } of log.onDisk.segments()) {
    for (let next = firstIndex; next <= lastIndex;) {
      const outcome = await log.onDisk.check(next, lastIndex, CHECK_SIZE_BYTES);
      if (outcome.kind === 'damaged') return outcome.damages.map(damageText);
      if (outcome.kind === 'gone') break;
      next = advance(outcome.lastIndex, 1);
    }
  }
  return repair.status.damage === null ? [] : [repair.status.damage];
}
