/** The broker groups that `count` in a cluster file, or `init --groups`, derives from a first one. */
import { hostOf } from '../../config/broker-settings.ts';
import { BROKERS_PER_MACHINE_MAX, portsOfSlot, slotOf } from '../../protocol/broker-ports.ts';
import type { Member } from './broker-config.ts';

const LETTERS = 'abcdefghijklmnopqrstuvwxyz';

export interface CountedGroup {
  readonly name: string;
  readonly nodes: readonly Member[];
}

/**
 * `broker-a` with `n1` is followed by `broker-b` with `n1-b`, on the same machine. No name or port depends on the
 * count, so another count changes no group that stays.
 *
 * @param retired names that a cluster never takes again, and that are skipped
 * @returns the first group, and all that find ports on its machines; a count takes from the start
 */
export function countedGroups<Group extends CountedGroup>(
  first: Group,
  retired: readonly string[] = [],
): Group[] {
  const slot = Math.max(1, ...first.nodes.map(({ raftAddress }) => slotOf(raftAddress)));
  const [, stem = first.name, letter = 'a'] = /^(.*)-([a-z])$/.exec(first.name) ?? [];
  return Array.from({ length: BROKERS_PER_MACHINE_MAX + 1 - slot }, (_, at) => {
    if (at === 0) return first;
    const suffix = suffixOf(LETTERS.indexOf(letter) + at);
    const nodes = first.nodes.map((node) => ({
      ...node,
      nodeId: `${node.nodeId}-${suffix}`,
      raftAddress: `${hostOf(node.raftAddress)}:${portsOfSlot(slotOf(node.raftAddress) + at).raft}`,
    }));
    return { ...first, name: `${stem}-${suffix}`, nodes };
  }).filter((group) => group === first || !retired.includes(group.name));
}

/** After z comes za, so that a new broker group sorts after the others. */
function suffixOf(index: number): string {
  return 'z'.repeat(Math.floor(index / LETTERS.length)) + LETTERS.charAt(index % LETTERS.length);
}
