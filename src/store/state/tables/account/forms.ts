/**
 * Rows of the account (ADR-27). Time is divided into periods: one begins with the first counted record of a day. An account
 * has a row with its present counts, and one for the beginning of each kept period in which it changed.
 */

import { DAY_MS } from '../../../../base/durations.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { ACCOUNT_LIMITS } from '../../../../protocol/requests/account.ts';
import {
  defineTable,
  flagColumn,
  type RowOf,
  textColumn,
  u32Column,
  u64Column,
} from '../define-table.ts';

/** The period before the oldest kept day tells where that day begins. */
export const KEPT_PERIOD_COUNT = ACCOUNT_LIMITS.keptDayCount + 1;
/** The slot of the present counts. */
export const PRESENT_SLOT = KEPT_PERIOD_COUNT;

/** Slots are a ring, so an old row is replaced and never has to be searched for. */
export function slotOf(period: number): number {
  return period % KEPT_PERIOD_COUNT;
}

export const periods = defineTable({
  prefix: ']',
  name: 'periods',
  since: LEVEL_OF.account,
  topicAt: null,
  keyColumns: { slot: u32Column },
  valueColumns: {
    period: u32Column,
    day: u32Column,
    lossCount: u64Column,
    droppedUntilMs: u64Column,
  },
});
export type Period = RowOf<typeof periods.valueColumns>;

/** From `fromDay` on, a day begins `startMs` after the UTC midnight that begins the date before it. */
export const dayRules = defineTable({
  prefix: "'",
  name: 'day rules',
  since: LEVEL_OF.businessDay,
  topicAt: null,
  keyColumns: { fromDay: u32Column },
  valueColumns: { startMs: u32Column, timeZone: textColumn },
});
export type DayRule = RowOf<typeof dayRules.keyColumns> & RowOf<typeof dayRules.valueColumns>;
/** The rule that applies before the first stored one. */
export const UTC_DAYS: DayRule = { fromDay: 0, startMs: DAY_MS, timeZone: 'UTC' };

export const topicAccounts = defineTable({
  prefix: '@',
  name: 'topic books',
  since: LEVEL_OF.account,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, slot: u32Column },
  valueColumns: {
    period: u32Column,
    isUpgraded: flagColumn,
    groupCount: u32Column,
    // These four are read from their own rows when the period begins.
    stored: u64Column,
    retained: u64Column,
    delayed: u64Column,
    undecided: u64Column,
    before: u64Column,
    purged: u64Column,
    expired: u64Column,
    rolledBack: u64Column,
    recalled: u64Column,
    discarded: u64Column,
  },
});
export type TopicAccountRow = RowOf<typeof topicAccounts.valueColumns>;

/** Present counts are written when a replica happens to commit, so the digest takes them from memory (group-accounts.ts). */
export const groupAccounts = {
  ...defineTable({
    prefix: '[',
    name: 'group books',
    since: LEVEL_OF.account,
    topicAt: 'first',
    keyColumns: { topicNumber: u32Column, slot: u32Column, group: textColumn },
    valueColumns: {
      period: u32Column,
      // 0: the group is older than the counting.
      firstPeriod: u32Column,
      // These two are read from their own rows when the period begins.
      notWaiting: u64Column,
      inFlight: u64Column,
      before: u64Column,
      acknowledged: u64Column,
      dead: u64Column,
      filteredOut: u64Column,
      skipped: u64Column,
      purged: u64Column,
      expired: u64Column,
      replayed: u64Column,
      rewound: u64Column,
      byOffset: u64Column,
      atStart: u64Column,
      sentBack: u64Column,
      sentBackDead: u64Column,
    },
  }),
  isCompared: false,
};
export type GroupAccountRow = RowOf<typeof groupAccounts.valueColumns>;

const lossPlace = { topic: textColumn, day: u32Column, group: textColumn, queueId: u32Column };

/** The newest loss of a queue and day has rank 0, so it is found without a search. The ranks of the others rise with their age. */
export const losses = defineTable({
  prefix: '/',
  name: 'losses',
  since: LEVEL_OF.account,
  topicAt: null,
  keyColumns: { ...lossPlace, rank: u64Column },
  valueColumns: {
    number: u64Column,
    fromOffset: u64Column,
    toOffset: u64Column,
    messageCount: u64Column,
    cause: textColumn,
    actor: textColumn,
    firstAtMs: u64Column,
    lastAtMs: u64Column,
  },
});

/** Finds the oldest loss, and the one with which a page begins. */
export const lossNumbers = defineTable({
  prefix: ';',
  name: 'loss numbers',
  since: LEVEL_OF.account,
  topicAt: null,
  keyColumns: { number: u64Column },
  valueColumns: lossPlace,
});

/** What a purge adds to a loss (loss-table.ts). Part 0 says how much was put back, and the others together where the messages were. */
export const lossDetails = defineTable({
  prefix: 'Î',
  name: 'loss details',
  since: LEVEL_OF.purgeUndo,
  topicAt: null,
  keyColumns: { number: u64Column, part: u32Column },
  valueColumns: { json: textColumn },
});
