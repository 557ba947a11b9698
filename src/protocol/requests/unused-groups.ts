/** Finding and deleting consumer groups that clients created and no longer use. */

import { onCluster, onGroup } from '../security/access.ts';
import { field, flag, list, text, u64, type ValueOf } from '../wire/record-fields.ts';
import { actorOfRequest } from './account.ts';
import { listOf, optional, word } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { confirmedPlan } from './discards.ts';
import { existedInAny, mergeByName } from './route-by.ts';

/** Below this, a consumer that is only restarting would count as unused. */
export const UNUSED_MS_MIN = 10 * 60 * 1_000;

/** Every verdict but the last keeps the group. Where broker groups differ, the earliest in this list counts. */
const USE_VERDICTS = [
  'configured',
  'used',
  'inFlight',
  'deadLetters',
  'backlog',
  'unused',
] as const;
export type UseVerdict = (typeof USE_VERDICTS)[number];

const backlog = { topic: field(1, text), lag: field(2, u64) };

const groupUsage = {
  group: field(1, text),
  verdict: field(2, word(USE_VERDICTS)),
  /** A lower bound. This field and those after it are set only if the group is neither `configured` nor `used`. */
  unusedMs: field(3, u64),
  /** false: the group is older than the tracking, and may have been created by hand with the default settings. */
  isAutomatic: field(4, flag),
  /** The topics in which the group has unconsumed messages, sorted. */
  backlog: field(5, list(backlog)),
  /** The group has a filter, so the backlog is an upper bound. */
  isFiltered: field(6, optional(flag)),
};

/** Lists consumer groups by name, including those in use, because use in one broker group keeps them in all. */
export const groupUsages = defineRequest('groupUsages', 54, {
  needs: [onCluster('list')],
  since: 3,
  fields: {
    unusedForMs: field(1, u64),
    /** Empty: all. */
    groups: field(2, listOf(text)),
  },
  answer: answer('groupUsages', 54, { groups: field(1, list(groupUsage)) }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({
    ...a,
    groups: mergeByName([...a.groups, ...b.groups], ({ group }) => group, mergeUsages),
  }),
  isLong: true,
});

/** Deletes the group with its offsets and its own topics. Refused unless its verdict is `unused` at that moment, or an accepted `backlog`. */
export const groupPrune = defineRequest('groupPrune', 55, {
  needs: ({ group }) => [onGroup(group, 'delete')],
  since: 3,
  fields: {
    group: field(1, text),
    unusedForMs: field(2, u64),
    actor: actorOfRequest(3),
    acceptsLoss: field(4, optional(flag)),
    confirmed: confirmedPlan(5),
  },
  answer: answer('groupPruned', 55, { existed: field(1, flag) }),
  routeBy: 'everyGroup',
  merge: existedInAny,
});

function mergeUsages(a: GroupUsage, b: GroupUsage): GroupUsage {
  const isFirst = USE_VERDICTS.indexOf(a.verdict) <= USE_VERDICTS.indexOf(b.verdict);
  return {
    group: a.group,
    verdict: isFirst ? a.verdict : b.verdict,
    unusedMs: Math.min(a.unusedMs, b.unusedMs),
    isAutomatic: a.isAutomatic && b.isAutomatic,
    ...((a.isFiltered || b.isFiltered) && { isFiltered: true }),
    backlog: mergeByName(
      [...a.backlog, ...b.backlog],
      ({ topic }) => topic,
      (one, other) => ({ topic: one.topic, lag: one.lag + other.lag }),
    ),
  };
}

export type GroupUsage = ValueOf<typeof groupUsage>;
export type GroupUsagesRequest = RequestOf<typeof groupUsages>;
export type GroupPruneRequest = RequestOf<typeof groupPrune>;
