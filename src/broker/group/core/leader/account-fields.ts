/** The time and the cause that a command carries for the account. */
import { ACCOUNT_LIMITS, type CommandCause } from '../../../../protocol/requests/account.ts';
import type { LeaderTime } from './leader-time.ts';

interface Sources {
  readonly time: Pick<LeaderTime, 'nowMs'>;
}

export interface Reason {
  readonly cause: CommandCause;
  /** Absent if the broker itself acted. */
  readonly actor?: string | undefined;
}

export function timeAndActor(
  { time }: Sources,
  actor: string | undefined,
): { readonly atMs: number; readonly actor?: string } {
  const atMs = time.nowMs();
  if (actor === undefined) return { atMs };
  return { atMs, actor: actor.slice(0, ACCOUNT_LIMITS.actorLengthMax) };
}

export function reasonFields(sources: Sources, { cause, actor }: Reason) {
  return { ...timeAndActor(sources, actor), cause };
}
