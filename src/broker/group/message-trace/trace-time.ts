/** The time that a command carries for message traces, once the group's feature level allows it. */
import type { DerivedState } from '../../../store/state/derived-state.ts';
import { TRACE_TIME_LEVEL } from '../../../store/state/tables/consumers/commands.ts';
import type { LeaderTime } from '../leader/leader-time.ts';

export function traceTime(state: DerivedState, time: LeaderTime): { readonly atMs?: number } {
  return state.featureLevel >= TRACE_TIME_LEVEL ? { atMs: time.nowMs() } : {};
}
