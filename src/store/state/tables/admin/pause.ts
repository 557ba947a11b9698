/**
 * What a restored group leaves undone until an operator resumes it.
 *
 * Each pause is stored as the drain flag of a reserved name. That is a command of level 1, so a backup of any release is
 * restored at its own feature level, and the flag is replicated and in snapshots.
 */
import { NodeId } from '../../../../base/units.ts';
import type { Pause } from '../../../../protocol/admin/pause.ts';
import type { AdminOperation } from './formats.ts';

export const PAUSE_FLAGS: Readonly<Record<Pause, NodeId>> = {
  deletion: NodeId('__paused-deletion'),
  timers: NodeId('__paused-timers'),
};

export function pauseDeed(pause: Pause, isPaused: boolean): AdminOperation {
  return { kind: isPaused ? 'drain' : 'undrain', nodeId: PAUSE_FLAGS[pause] };
}
