/**
 * Whether the routes of a name server can be trusted. A name server starts empty, and another one may know more. Pure.
 *
 * | State | Meaning |
 * |---|---|
 * | `empty` | no broker is registered |
 * | `partial` | it has just started, and a broker names a group that has not registered yet |
 * | `ready` | otherwise; a group that is still missing is down |
 */
import { REGISTERED_WITHIN_MS } from './limits.ts';
import { withRosters } from './rosters.ts';
import type { GroupRegistrations } from './route-table.ts';

export type Readiness = 'empty' | 'partial' | 'ready';

/** @param heardForMs time since the route table last stopped being empty */
export function readinessOf(said: readonly GroupRegistrations[], heardForMs: number): Readiness {
  if (said.length === 0) return 'empty';
  if (heardForMs >= REGISTERED_WITHIN_MS) return 'ready';
  const isMissing = withRosters(said).some(
    ({ nodes, isRetired }) => nodes.length === 0 && !isRetired,
  );
  return isMissing ? 'partial' : 'ready';
}

export const NOT_READY: Readonly<Record<Exclude<Readiness, 'ready'>, string>> = {
  empty: 'No broker is registered at this name server.',
  partial: 'This name server has just started, and has not heard from every broker group yet.',
};
