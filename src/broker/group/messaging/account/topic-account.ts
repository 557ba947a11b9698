/** The account of a topic and its lite topics. It is read in one turn, so all counts are of one position of the log. */

import { brokerError } from '../../../../protocol/failures/errors.ts';
import {
  ACCOUNT_LIMITS,
  type GroupAccount,
  type GroupCounts,
  type GroupNote,
  isBalanced,
  sumOfCounts,
  type TopicAccount,
  type TopicAccountRequest,
  type TopicCounts,
  type TopicNote,
} from '../../../../protocol/requests/account.ts';
import { incarnationOf } from '../../../../raft/incarnation.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import {
  type KeyRepeats,
  keyRepeatsOf,
} from '../../../../store/state/features/account/key-repeats.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import type {
  GroupAccountRow,
  TopicAccountRow,
} from '../../../../store/state/tables/account/forms.ts';
import { UTC_DAYS } from '../../../../store/state/tables/account/forms.ts';
import { EMPTY_ACCOUNT } from '../../../../store/state/tables/account/group-accounts.ts';
import { checkGroupName, checkTopicName, liteHomeOf } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { topicNotFound } from '../../core/metadata/metadata.ts';

/** Queues whose progress one answer reads, at up to 8 µs each when they are not cached. */
const READ_QUEUES_MAX = 2_048;
const NOW = Number.POSITIVE_INFINITY;

export const NO_TOPIC_COUNTS: TopicCounts = {
  stored: 0,
  retained: 0,
  purged: 0,
  expired: 0,
  before: 0,
  delayed: 0,
  undecided: 0,
  rolledBack: 0,
  recalled: 0,
  discarded: 0,
  repeats: 0,
  conflicts: 0,
};

/** The topic or its lite home, as of the start of an accounting period. */
interface Part {
  readonly topic: string;
  readonly topicNumber: number;
  readonly period: number;
  readonly account: TopicAccountRow;
  readonly repeats: KeyRepeats;
}

interface Cut {
  readonly closing: readonly Part[];
  readonly opening: readonly Part[] | null;
}

/** @throws BrokerError topicNotFound, illegalTopic, badRequest */
export function topicAccountOf(
  {
    groupId,
    state,
    time,
  }: Pick<GroupContext, 'groupId' | 'state'> & { readonly time: { nowMs(): number } },
  request: TopicAccountRequest,
): TopicAccount {
  const { topic, day } = request;
  checkTopicName(topic);
  if (request.group !== null) checkGroupName(request.group);
  if (state.topic(topic) === null) throw topicNotFound(topic);
  const atMs = time.nowMs();
  const today = state.tables.calendar.todayAt(atMs);
  const { timeZone } = state.tables.calendar.ruleOf(day ?? today);
  const periods = day === null ? null : periodsOf(state, day, today);
  const cut = {
    closing: partsOf(state, topic, periods?.closing ?? NOW),
    opening: periods && partsOf(state, topic, periods.opening),
  };
  const [counts, opening] = [topicCountsOf(cut.closing), cut.opening && topicCountsOf(cut.opening)];
  const notes: TopicNote[] = [];
  if (cut.closing.some(({ account }) => account.isUpgraded)) notes.push('upgrade');
  if (incarnationOf(state.appliedTerm) > 0) notes.push('failOver');
  if (day === today) notes.push('dayOpen');
  const names = namesOf(state, cut.closing, request);
  const queueCount = state.topic(topic)?.queueCount ?? 1;
  const pageCount = Math.min(ACCOUNT_LIMITS.pageCountMax, Math.ceil(READ_QUEUES_MAX / queueCount));
  return {
    kind: 'topicAccount',
    brokerGroup: groupId,
    logIndex: state.appliedIndex,
    atMs,
    counts,
    opening,
    balanced: isTopicBalanced(counts) && (opening === null || isTopicBalanced(opening)),
    notes,
    groups: names.slice(0, pageCount).map((group) => groupAccountOf(state, cut, group)),
    hasMore: names.length > pageCount,
    retired: retiredOf({ groupId, state }),
    ...(timeZone !== UTC_DAYS.timeZone && { timeZone }),
  };
}

/** The retired broker groups that have this broker group as their successor. */
export function retiredOf({ groupId, state }: Pick<GroupContext, 'groupId' | 'state'>): string[] {
  return [...state.rows(brokerGroups).rows()]
    .map(({ brokerGroup }) => brokerGroup)
    .filter((brokerGroup) => state.successorsOf(brokerGroup).at(-1) === groupId);
}

function periodsOf({ tables: { calendar } }: DerivedState, day: number, today: number) {
  if (day > today) throw brokerError('dayNotBegun');
  const [opening, closing] = [calendar.periodAfter(day - 1), calendar.periodAfter(day)];
  if (day > today - ACCOUNT_LIMITS.keptDayCount && opening !== null && closing !== null) {
    return { opening, closing };
  }
  throw brokerError('dayNotKept', { dayCount: ACCOUNT_LIMITS.keptDayCount });
}

/** The topic itself comes first. */
function partsOf(state: DerivedState, parent: string, period: number): readonly Part[] {
  const parts = [parent, liteHomeOf(parent)].flatMap((topic) => {
    const topicNumber = state.topicNumber(topic);
    const account = state.tables.topicAccounts.at(topicNumber, period);
    const repeats = keyRepeatsOf(state.tables, topicNumber, period);
    return account === null ? [] : [{ topic, topicNumber, period, account, repeats }];
  });
  if (parts[0]?.topic === parent) return parts;
  throw brokerError('accountNotBegun');
}

function namesOf(
  state: DerivedState,
  parts: readonly Part[],
  { group, afterGroup = '' }: TopicAccountRequest,
): readonly string[] {
  const { groupAccounts, subscribers } = state.tables;
  if (group !== null) {
    const hasAccount = parts.some(
      ({ topicNumber }) => groupAccounts.get({ topicNumber, group }) !== null,
    );
    return group > afterGroup && (hasAccount || state.group(group) !== null) ? [group] : [];
  }
  const all = parts.flatMap(({ topic, topicNumber }) => [
    ...groupAccounts.namesOf(topicNumber),
    ...subscribers.groupsOf(topic),
  ]);
  return [...new Set(all)].filter((each) => each > afterGroup).sort();
}

function groupAccountOf(
  state: DerivedState,
  { closing, opening }: Cut,
  group: string,
): GroupAccount {
  const { groupAccounts } = state.tables;
  const accounts = closing.map(({ topicNumber }) => groupAccounts.get({ topicNumber, group }));
  const isBroadcasting = state.pulling.isBroadcasting(group, closing[0]?.topic ?? '') === true;
  // A consumer group counts only in the parts (the topic, its lite home) in which it has an account. Without any
  // account, it counts in the topic itself.
  const isOwed = (at: number): boolean =>
    accounts.some((account) => account !== null) ? accounts[at] !== null : at === 0;
  const countsIn = (parts: readonly Part[]): GroupCounts =>
    parts
      .filter((_, at) => !isBroadcasting && isOwed(at))
      .map((part) =>
        countsOf(part, groupAccounts.at({ topicNumber: part.topicNumber, group }, part.period)),
      )
      .reduce(sumOfCounts, groupCountsOf(0, EMPTY_ACCOUNT));
  const [counts, first] = [countsIn(closing), opening && countsIn(opening)];
  const notes: GroupNote[] = [];
  if (counts.byOffset > 0) notes.push('pulls');
  if (isBroadcasting) notes.push('broadcasts');
  if (accounts.some((account) => account?.firstPeriod === 0 && account.before > 0))
    notes.push('upgrade');
  if (counts.atStart > 0) notes.push('beganLater');
  if (accounts.every((account) => account === null) && counts.stored > 0) notes.push('notBegun');
  if (state.group(group) === null) notes.push('deleted');
  const balanced = isBalanced(counts) && (first === null || isBalanced(first));
  return { group, counts, opening: first, balanced, notes };
}

/** A consumer group without an account had not started reading, and was owed nothing. */
function countsOf({ account: { stored } }: Part, account: GroupAccountRow | null): GroupCounts {
  return account === null ? groupCountsOf(0, EMPTY_ACCOUNT) : groupCountsOf(stored, account);
}

/** The wire format has no negative counts, so they are clamped to 0. Such an account then shows as unbalanced. */
export function groupCountsOf(storedCount: number, account: GroupAccountRow): GroupCounts {
  const { acknowledged, atStart, before, byOffset, dead, expired, filteredOut, inFlight } = account;
  const { purged, replayed, rewound, sentBack, sentBackDead, skipped } = account;
  const stored = Math.max(0, storedCount - before + replayed + rewound);
  const waiting = Math.max(0, storedCount - account.notWaiting);
  const terms = { acknowledged, waiting, inFlight, dead, filteredOut, skipped, purged, expired };
  return { stored, ...terms, replayed, rewound, before, byOffset, atStart, sentBack, sentBackDead };
}

function topicCountsOf(parts: readonly Part[]): TopicCounts {
  const all = parts.map(({ account, repeats }): TopicCounts => {
    const { stored, retained, purged, expired, before } = account;
    const { delayed, undecided, rolledBack, recalled, discarded } = account;
    return {
      stored,
      retained,
      purged,
      expired,
      before,
      delayed,
      undecided,
      rolledBack,
      recalled,
      discarded,
      ...repeats,
    };
  });
  return all.reduce(sumOfCounts);
}

export function isTopicBalanced({
  stored,
  retained,
  purged,
  expired,
  before,
}: TopicCounts): boolean {
  return stored === retained + purged + expired + before;
}
