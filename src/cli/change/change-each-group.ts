/** A change that every broker group makes for itself. */
import type { AdminChange } from '../../protocol/admin/admin.ts';
import { type EachGroupOptions, inEachGroup, SEQUENTIAL } from '../invocation/each-group.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { runChange } from './change.ts';
import type { ChangeFlags, ChangeKind } from './change-options.ts';

export function changeEachGroup(
  invocation: Invocation,
  change: AdminChange,
  flags: ChangeFlags,
  kind: ChangeKind,
  options: EachGroupOptions = {},
): Promise<number> {
  const run = (one: Invocation) => runChange(one, change, flags, kind);
  // A config entry or a plan belongs to one group, which must then be named.
  if (flags.ifConfig !== undefined || flags.ifPlan !== undefined) return run(invocation);
  const ofNode = 'nodeId' in change ? { nodeId: change.nodeId } : {};
  return inEachGroup(invocation, { ...SEQUENTIAL, ...ofNode, ...options }, run);
}
