/**
 * A front's lease on its copy of the users. The node's answer follows its updates of the copy on the same link, and times are
 * counted from the question, so a front that was paused or has a backlog cannot overestimate them.
 */
import { sharedRuns } from '../../../base/shared-runs.ts';
import { BrokerError } from '../../../broker/common/broker-api.ts';
import type { AccessLease, Freshness, Scope } from '../../../broker/common/freshness.ts';
import type { Clock } from '../../../io/clock.ts';

/** A small part of the lease, so that it does not lapse on a node that keeps up. */
const RENEW_PERIOD_MS = 1_000;
const NEVER_MS = Number.NEGATIVE_INFINITY;

/** A lease whose times are relative to now, because each process has its own monotonic clock. */
export interface LeaseLeft extends AccessLease {
  readonly isConfirmed: boolean;
}

/** Runs on the node, and answers a front's request for its lease. */
export async function leaseLeft(
  freshness: Freshness,
  clock: Clock,
  toConfirm: Scope | null,
): Promise<LeaseLeft> {
  const askedAtMs = clock.monotonicMs();
  const isConfirmed = toConfirm !== null && (await freshness.confirm(toConfirm));
  const { catalogueUntilMs, isBestKnown, isCatalogueSilent, readsUntilMs, untilMs } = freshness;
  return {
    untilMs: untilMs - askedAtMs,
    readsUntilMs: readsUntilMs - askedAtMs,
    catalogueUntilMs: catalogueUntilMs - askedAtMs,
    isBestKnown,
    isCatalogueSilent,
    isConfirmed,
  };
}

export class FollowedFreshness implements Freshness {
  untilMs = NEVER_MS;
  readsUntilMs = NEVER_MS;
  catalogueUntilMs = NEVER_MS;
  isCatalogueSilent = false;
  /** Only diagnosis by operators uses this, and a front serves no operator. */
  readonly isBestKnown = false;
  /** Each wait is bounded by the node, so a request waits for two at most. */
  readonly #confirmations = {
    group: sharedRuns(() => this.#renew('group')),
    cluster: sharedRuns(() => this.#renew('cluster')),
  };
  readonly #ask: (toConfirm: Scope | null) => Promise<LeaseLeft>;
  readonly #clock: Clock;

  constructor(ask: (toConfirm: Scope | null) => Promise<LeaseLeft>, clock: Clock) {
    this.#ask = ask;
    this.#clock = clock;
  }

  confirm(scope: Scope): Promise<boolean> {
    return this.#confirmations[scope]();
  }

  /** Runs until the process ends. A rejection is a bug. */
  async keep(): Promise<void> {
    await this.#renew(null);
    this.#clock.setTimer(RENEW_PERIOD_MS, () => void this.keep());
  }

  async #renew(toConfirm: Scope | null): Promise<boolean> {
    const askedAtMs = this.#clock.monotonicMs();
    try {
      const left = await this.#ask(toConfirm);
      this.untilMs = askedAtMs + left.untilMs;
      this.readsUntilMs = askedAtMs + left.readsUntilMs;
      this.catalogueUntilMs = askedAtMs + left.catalogueUntilMs;
      this.isCatalogueSilent = left.isCatalogueSilent;
      return left.isConfirmed;
    } catch (error) {
      // The link has closed, and this process ends.
      if (!(error instanceof BrokerError)) throw error;
      return false;
    }
  }
}
