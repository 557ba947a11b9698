/** A waiting command or an archiver repeats its request every second. The audit trail gets the first answer, and each answer that differs. */
import { LruCache } from '../../../base/lru-cache.ts';
import type { Clock } from '../../../io/clock.ts';
import type { Worded } from '../../../protocol/failures/reasons.ts';
import type { ArchiveReportRequest } from '../../../protocol/requests/archive.ts';
import { recordedNameOf } from './actor.ts';
import type { Named } from './audit-event.ts';
import type { Client } from './authenticator.ts';
import { ACCESS_LIMITS as LIMITS } from './limits.ts';

/** Invariant: the cache is bounded. Losing an entry only writes one more audit record. */
export class RepeatedPolls {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #last = new LruCache<string, { readonly state: string | null; readonly atMs: number }>(
    LIMITS.pollersMax,
  );

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** @param state why the request is not done; null if it is, which only an archiver repeats */
  isRepeated(principal: Client, request: Named, state: string | null): boolean {
    const name = principal.kind === 'user' ? recordedNameOf(principal) : '';
    const archiver = isArchiveReport(request) ? `${request.archiver} ${request.url}` : null;
    const who = `${name} ${principal.from} ${request.kind} ${archiver}`;
    const [before, atMs] = [this.#last.get(who), this.#clock.monotonicMs()];
    const now = state === null ? archiver : `${state} ${JSON.stringify(request)}`;
    this.#last.set(who, { state: now, atMs });
    return now !== null && before?.state === now && atMs - before.atMs < LIMITS.pollPauseMsMax;
  }
}

function isArchiveReport(request: Named): request is ArchiveReportRequest {
  return request.kind === 'archiveReport';
}

export function isUnfinished({ reason }: Worded): boolean {
  return ['dryRun', 'refusedByCheck', 'notYetFinished'].includes(reason?.code ?? '');
}
