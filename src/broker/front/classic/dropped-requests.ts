/** Reports failed requests whose sender reads no answer. Nobody else would learn of them. */
import type { Frame } from '../../../protocol/remoting/frame.ts';
import type { Answer } from './answer.ts';
import { isServed, requestNameOf } from './dispatch.ts';
import type { Environment } from './environment.ts';
import { REMOTING_LIMITS as LIMITS } from './limits.ts';

/** Invariant: `#loggedAtMs` has only the names of served requests and `unsupported`, so callers cannot grow it. */
export class DroppedRequests {
  readonly #environment: Pick<Environment, 'clock' | 'counters' | 'logger'>;
  /** Time of the last log line, by request name. */
  readonly #loggedAtMs = new Map<string, number>();

  constructor(environment: Pick<Environment, 'clock' | 'counters' | 'logger'>) {
    this.#environment = environment;
  }

  /** Counts each refusal, and logs one per kind of request and period. */
  onRefusal(frame: Frame, { code, remark = '' }: Answer, peer: string): void {
    const { clock, counters, logger } = this.#environment;
    // A caller must not be able to create metric labels.
    const request = isServed(frame.code) ? requestNameOf(frame.code) : 'unsupported';
    const total = (counters.droppedOneway.get(request) ?? 0) + 1;
    counters.droppedOneway.set(request, total);
    const nowMs = clock.monotonicMs();
    if (nowMs - (this.#loggedAtMs.get(request) ?? -Infinity) < LIMITS.tellPeriodMs) return;
    this.#loggedAtMs.set(request, nowMs);
    const why = remark.slice(0, LIMITS.loggedLengthMax);
    const fields = { event: 'remoting.dropped', request, code, peer, total, why };
    logger.warn(fields, 'A request failed; its sender is not notified');
  }
}
