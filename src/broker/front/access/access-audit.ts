/** Decides which requests enter the audit trail, and rate-limits repeated refusals, bulk reads and polls. */

import type { Clock } from '../../../io/clock.ts';
import type { Worded } from '../../../protocol/failures/reasons.ts';
import type { AuditQuery, AuditSearch } from '../../../protocol/requests/audit.ts';
import type { AccessRefusal, BrokerError } from '../../common/broker-api.ts';
import { eventOf, failureOf, type Named, type Outcome } from './audit-event.ts';
import type { Client, Principal } from './authenticator.ts';
import { type AccessEvent, RefusalLog } from './refusal-log.ts';
import { isUnfinished, RepeatedPolls } from './repeated-polls.ts';

export interface AuditOptions {
  /** Omitted: the node keeps no audit trail. */
  readonly searchAudit?: (query: AuditQuery) => Promise<AuditSearch>;
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  /** An administrative request is answered only after this resolves. */
  readonly onEvent: (event: AccessEvent) => Promise<void> | void;
}

export class AccessAudit {
  readonly #options: AuditOptions;
  readonly #isOn: () => boolean;
  /** Bulk reads such as backups make many calls, so they are recorded once a minute. */
  readonly #bulkReads: RefusalLog;
  readonly #refusals: RefusalLog;
  readonly #polls: RepeatedPolls;

  constructor(options: AuditOptions, isOn: () => boolean) {
    const { clock } = options;
    this.#options = options;
    this.#isOn = isOn;
    this.#bulkReads = new RefusalLog(clock, options.onEvent);
    this.#refusals = new RefusalLog(clock, options.onEvent);
    this.#polls = new RepeatedPolls(clock);
  }

  async search(query: AuditQuery): Promise<AuditSearch> {
    return this.#options.searchAudit?.(query) ?? { records: [], hasOlder: false, damagedCount: 0 };
  }

  refusals(): readonly AccessRefusal[] {
    return this.#refusals.all();
  }

  recordRefusal(
    principal: Client,
    kind: 'refused' | 'tolerated',
    request: Named,
    refusal: BrokerError,
  ): void {
    this.#refusals.add(eventOf(principal, kind, request, refusal));
  }

  recordBulkRead(principal: Client, request: Named): void {
    this.#bulkReads.add(eventOf(principal, 'operated', request, 'allowed'));
  }

  /** Resolves when the audit record is durable. */
  async record(principal: Principal, request: Named, outcome: Outcome): Promise<void> {
    if (!this.#isOn() || principal.kind === 'node') return;
    await this.#options.onEvent(eventOf(principal, 'operated', request, outcome));
  }

  /** Runs an administrative request, and records its outcome before returning it. */
  async run<T>(
    principal: Client,
    request: Named,
    act: (principal: Principal) => Promise<T>,
    errorOf: (answer: T) => Worded | null,
  ): Promise<T> {
    // The request that switches access control off is still audited.
    const wasOn = this.#isOn();
    const record = async (outcome: Outcome) =>
      wasOn
        ? this.#options.onEvent(eventOf(principal, 'operated', request, outcome))
        : this.record(principal, request, outcome);
    let answer: T;
    try {
      answer = await act(principal);
    } catch (error) {
      await record(failureOf(error));
      throw error;
    }
    const error = errorOf(answer);
    // Only the answer to an unfinished change can count as a repeated poll, so a failure is always recorded.
    const state = error !== null && isUnfinished(error) ? error.message : null;
    if (!this.#polls.isRepeated(principal, request, state)) await record(error ?? 'done');
    return answer;
  }
}
