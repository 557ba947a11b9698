/**
 * The nodes that routes name: all live ones, except those that are leaving as long as another remains. A client that refreshes
 * its routes (every 30 s) has left a node before it stops.
 */
import type { NodeId } from '../../base/units.ts';

export interface Routable {
  readonly nodeId: NodeId;
  /** Drained, being removed, stopping, or too far behind to authorize. */
  readonly isLeaving: boolean;
}

/** Drained, or being removed. A removal is read from the action of its lock, so an abandoned one leaves nothing to undo. */
export function isToldToLeave(
  admin: { readonly drained: readonly NodeId[]; readonly lock: { readonly action: string } | null },
  nodeId: NodeId,
): boolean {
  if (admin.drained.includes(nodeId)) return true;
  const [verb, ...names] = admin.lock?.action.split(' ') ?? [];
  return verb === 'remove' ? names.includes(nodeId) : verb === 'replace' && names[0] === nodeId;
}

/**
 * Never empty while a node is live: a leaving node is better than none.
 *
 * @returns the asked node first, if it is included, then the others by name. Consumers ask the first node for their
 * assignments, so that load is spread like the clients.
 */
export function routableNodes<Node extends Routable>(
  live: readonly Node[],
  asked: NodeId,
): readonly Node[] {
  const staying = live.filter(({ isLeaving }) => !isLeaving);
  const chosen = staying.length > 0 ? staying : live;
  return chosen.toSorted(
    (a, b) => Number(b.nodeId === asked) - Number(a.nodeId === asked) || compare(a, b),
  );
}

function compare(a: Routable, b: Routable): number {
  if (a.nodeId === b.nodeId) return 0;
  return a.nodeId < b.nodeId ? -1 : 1;
}
