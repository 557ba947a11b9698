/** A waiting command repeats its request every second. The audit trail gets the first answer, and each answer that differs. */
import { LruCache } from '../../../base/lru-cache.ts';
import type { Clock } from '../../../io/clock.ts';
import type { Worded } from '../../../protocol/failures/reasons.ts';
import type { Named } from './audit-event.ts';
import type { Client } from './authenticator.ts';
import { ACCESS_LIMITS as LIMITS } from './limits.ts';

export class RepeatedPolls {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #last = new LruCache<string, { readonly state: string | null; readonly atMs: number }>(
    LIMITS.pollersMax,
  );

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** @param state why the request is not done; null if it is, which is never a repetition */
  isRepeated(principal: Client, request: Named, state: string | null): boolean {
    const name = principal.kind === 'user' ? principal.name : '';
    const who = `${name} ${principal.from} ${request.kind}`;
    const [before, atMs] = [this.#last.get(who), this.#clock.monotonicMs()];
    const now = state === null ? null : `${state} ${JSON.stringify(request)}`;
    this.#last.set(who, { state: now, atMs });
    return now !== null && before?.state === now && atMs - before.atMs < LIMITS.pollPauseMsMax;
  }
}

export function isUnfinished({ reason }: Worded): boolean {
  return ['dryRun', 'refusedByCheck', 'notYetFinished'].includes(reason?.code ?? '');
}
