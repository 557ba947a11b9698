/**
 * What a change discards. The broker counts it for a plan, the operator confirms those counts, and they travel with the
 * change (ADR-36).
 */
import { LEVEL_OF } from '../level-of.ts';
import { onGroup, onTopic } from '../security/access.ts';
import { field, flag, list, message, text, u64, type ValueOf } from '../wire/record-fields.ts';
import { optional } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { mergeByName } from './route-by.ts';

/** Unfinished messages, by their state. */
export const discardCounts = {
  /** Not delivered yet. */
  waitingCount: field(1, u64),
  /** Delivered and not acknowledged. A POP consumer's failed messages wait for their retry in this state. */
  inFlightCount: field(2, u64),
  /** Behind an unfinished message of their message group. */
  blockedCount: field(3, u64),
  /** Copies that pull consumers have sent back. */
  retriedCount: field(4, u64),
  /** Those of the copies whose message is counted twice, because its consumer has not yet saved an offset past it. */
  repeatCount: field(5, u64),
  /** Delayed messages and open transactions. */
  heldCount: field(6, u64),
};

export type DiscardCounts = ValueOf<typeof discardCounts>;

export const NO_DISCARDS: DiscardCounts = {
  waitingCount: 0,
  inFlightCount: 0,
  blockedCount: 0,
  retriedCount: 0,
  repeatCount: 0,
  heldCount: 0,
};

/** The states that do not overlap. */
export const DISCARD_STATES = ['waiting', 'inFlight', 'blocked', 'retried', 'held'] as const;

export function discardedCount(counts: DiscardCounts): number {
  return DISCARD_STATES.reduce((sum, state) => sum + counts[`${state}Count`], 0);
}

export function sumOfDiscards(parts: readonly DiscardCounts[]): DiscardCounts {
  const sum = { ...NO_DISCARDS };
  for (const part of parts) {
    for (const state of [...DISCARD_STATES, 'repeat'] as const)
      sum[`${state}Count`] += part[`${state}Count`];
  }
  return sum;
}

/** What one consumer group loses of one topic in one broker group. */
const discard = {
  ...discardCounts,
  brokerGroup: field(10, text),
  topic: field(11, text),
  /** Empty: held messages, and those of a topic that no consumer group reads. */
  group: field(12, text),
  /** Set if later messages do not count: the place in the log past the last one that does. */
  beforeOffset: field(13, optional(u64)),
};

export const discardsOfPlan = { discards: field(1, list(discard)) };

const plan = {
  ...discardsOfPlan,
  /** For a shorter retention: the time at which the age of messages is judged. */
  atMs: field(2, optional(u64)),
};

/** The limits that a change of a topic's settings brings into force, or shortens. */
const expiry = {
  maxRetentionMs: field(1, optional(u64)),
  liteExpiryMs: field(2, optional(u64)),
  /** Beyond this age the cluster's retention removes unconsumed messages. */
  minRetentionMs: field(3, optional(u64)),
};

export const planField = (number: number) => field(number, optional(message(plan)));

/** The plan that the operator has confirmed. Absent: the operator accepts whatever the change discards. */
export const confirmedPlan = (number: number) =>
  field(number, optional(message(plan)), { since: LEVEL_OF.plans });

/** What would be discarded with the consumer group, or else with the topic. The asked broker group asks the others. */
export const discardPlan = defineRequest('discardPlan', 2070, {
  needs: ({ group, topic }) => [
    group === undefined
      ? onTopic(topic ?? '', 'get', 'delete', 'update')
      : onGroup(group, 'get', 'delete'),
  ],
  since: LEVEL_OF.plans,
  fields: {
    topic: field(1, optional(text)),
    group: field(2, optional(text)),
    /** The topic stays, and gets these limits. */
    expiry: field(3, optional(message(expiry))),
    /** Counts up to the ends that this plan has fixed. */
    confirmed: confirmedPlan(4),
    /** Leaves out the other broker groups. */
    isLocal: field(5, optional(flag)),
  },
  answer: answer('discardsPlanned', 2070, plan),
  routeBy: 'askedGroup',
  isLong: true,
});

export type Discard = ValueOf<typeof discard>;
export type DiscardPlan = ValueOf<typeof plan>;
export type DiscardPlanRequest = RequestOf<typeof discardPlan>;
export type DiscardSubject = Pick<DiscardPlanRequest, 'topic' | 'group' | 'expiry'>;
export type Expiry = ValueOf<typeof expiry>;
export type TotalDiscard = DiscardCounts & Pick<Discard, 'topic' | 'group'>;

/** One row for each topic and consumer group that loses something, over all broker groups. */
export function totalDiscards(discards: readonly TotalDiscard[]): readonly TotalDiscard[] {
  return mergeByName<TotalDiscard>(
    discards.filter((each) => discardedCount(each) > 0),
    ({ group, topic }) => `${topic} ${group}`,
    (a, b) => ({ topic: a.topic, group: a.group, ...sumOfDiscards([a, b]) }),
  );
}

/** Joins the plans of several broker groups. The earliest time counts no more than any of them did. */
export function joinedPlan(parts: readonly { readonly planned?: DiscardPlan | undefined }[]) {
  const plans = parts.flatMap(({ planned }) => planned ?? []);
  if (plans.length === 0) return undefined;
  const atMs = Math.min(...plans.map((each) => each.atMs ?? 0));
  return { atMs, discards: plans.flatMap(({ discards }) => discards) };
}

interface Retention extends Partial<Expiry> {
  readonly keepsUnconsumed?: boolean | undefined;
}

/** What to plan for a change of a topic's settings; null unless it lets unconsumed messages expire sooner by age. */
export function expiryOf(
  before: Retention & { readonly topic: string; readonly keepsOwed?: boolean | undefined },
  change: Retention,
): DiscardSubject | null {
  const wasChosen = before.keepsUnconsumed === true;
  if (change.keepsUnconsumed ?? wasChosen) return null;
  const shortened = (name: 'maxRetentionMs' | 'liteExpiryMs') => {
    const ms = change[name] ?? before[name];
    return ms && (wasChosen || ms < (before[name] || Number.POSITIVE_INFINITY)) ? ms : undefined;
  };
  const [maxRetentionMs, liteExpiryMs] = [shortened('maxRetentionMs'), shortened('liteExpiryMs')];
  const minMs = change.minRetentionMs ?? before.minRetentionMs ?? 0;
  const isExposed =
    wasChosen || before.keepsOwed
      ? change.keepsUnconsumed === false
      : minMs < (before.minRetentionMs ?? 0);
  if (!isExposed && !maxRetentionMs && !liteExpiryMs) return null;
  const minRetentionMs = isExposed ? minMs : undefined;
  return { topic: before.topic, expiry: { maxRetentionMs, liteExpiryMs, minRetentionMs } };
}
