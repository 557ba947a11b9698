/**
 * Where the nodes of a run are. The first broker group has n1, n2 and so on. Later ones are broker-b with b1, b2 and b3,
 * broker-c, and so on. If groups share machines, the nodes with one number are on one machine.
 */
import type { RunPlan } from '../plan.ts';
import { GROUP_ID } from './broker-node.ts';

const LATER_LETTERS = 'bcdefghij';
export const GROUP_COUNT_MAX = 1 + LATER_LETTERS.length;

export function laterNodesOf(groupCount: number, nodeCount: number): readonly string[] {
  return [...LATER_LETTERS.slice(0, groupCount - 1)].flatMap((letter) =>
    Array.from({ length: nodeCount }, (_, at) => `${letter}${at + 1}`),
  );
}

export function groupOf({ laterNodes = [] }: Pick<RunPlan, 'laterNodes'>, node: string): string {
  return laterNodes.includes(node) ? `broker-${node[0]}` : GROUP_ID;
}

/** The founders of each broker group. */
export function groupsOf(plan: RunPlan): ReadonlyMap<string, readonly string[]> {
  const all = [...plan.nodes, ...(plan.laterNodes ?? [])];
  const names = all.map((node) => groupOf(plan, node));
  return new Map(names.map((name) => [name, all.filter((_, at) => names[at] === name)]));
}

/** A machine has the name of its first node. */
export function machineOf(plan: RunPlan, node: string): string {
  return plan.workloads.includes('machines') ? `n${node.slice(1)}` : node;
}
