/**
 * Run by the successor: copies the account of a broker group before that group retires, and then answers in its name.
 * Clients query each retired group separately and sum the results, as they do for live groups.
 */

import { LogIndex, type Term } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import {
  ACCOUNT_LIMITS,
  type AccountExport,
  type GroupAccount,
  type GroupCounts,
  type GroupNote,
  type InheritedRow,
  isBalanced,
  isOfEveryGroup,
  type Loss,
  type TopicAccount,
  type TopicAccountRequest,
  type TopicCounts,
  type TopicLosses,
  type TopicLossesRequest,
  type TopicNote,
} from '../../../../protocol/requests/account.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { inheritedAccounts } from '../../../../store/state/features/account/inherited.ts';
import { EMPTY_ACCOUNT } from '../../../../store/state/tables/account/group-accounts.ts';
import { checkGroupName, checkTopicName, quoted } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { topicNotFound } from '../../core/metadata/metadata.ts';
import { type End, type History, PART } from './final-account.ts';
import { groupCountsOf, isTopicBalanced, NO_TOPIC_COUNTS } from './topic-account.ts';
import { isPageFull, READ_ROWS_MAX } from './topic-losses.ts';

/** @throws BrokerError, LeadershipLost */
export async function inheritAccount(
  context: GroupContext,
  brokerGroup: string,
  callMs: number,
): Promise<void> {
  const { brokerGroups, proposer } = context;
  const term = proposer.requireTerm();
  let from: AccountExport['next'] = { topic: '', afterGroup: '', loss: null };
  for (let isFirst = true; from !== null; isFirst = false) {
    const page: AccountExport = await brokerGroups().ask(
      brokerGroup,
      { kind: 'accountExport', from },
      callMs,
    );
    await keepAccountRows(context, term, { brokerGroup, isFirst, rows: page.rows });
    from = page.next;
  }
}

export async function keepAccountRows(
  { proposer, state }: GroupContext,
  term: Term,
  page: {
    readonly brokerGroup: string;
    readonly isFirst: boolean;
    readonly rows: readonly InheritedRow[];
  },
): Promise<void> {
  const rows = page.rows.map((row) => ({ ...row, identity: identityOf(state, row) }));
  await proposer.proposeCommand(term, { kind: 'accountInherit', ...page, rows });
}

function identityOf(state: DerivedState, { topic, group }: Pick<InheritedRow, 'topic' | 'group'>) {
  return group === '' ? state.topicNumber(topic) : (state.group(group)?.createdAtMs ?? 0);
}

/** @throws BrokerError unsupported if the group has left no account here */
function endOf(
  { groupId, state }: Pick<GroupContext, 'groupId' | 'state'>,
  brokerGroup: string,
): End {
  const key = { brokerGroup, part: PART.end, topic: '', group: '', number: 0 };
  const isSuccessor =
    Buffer.byteLength(brokerGroup) <= 255 && state.successorsOf(brokerGroup).at(-1) === groupId;
  const row = isSuccessor ? state.rows(inheritedAccounts).get(key) : null;
  if (row !== null) return JSON.parse(row.json);
  throw brokerError('noInheritedAccount', { brokerGroup: quoted(brokerGroup) });
}

/** Whether a retired group has left counts of the topic. The successor may lack the topic itself, such as one of dead letters. */
export function hasInheritedCounts(state: DerivedState, retired: readonly string[], topic: string) {
  return retired.some((brokerGroup) => topicHistoryOf(state, brokerGroup, topic) !== null);
}

function topicHistoryOf(state: DerivedState, brokerGroup: string, topic: string) {
  const key = { brokerGroup, part: PART.counts, topic, group: '', number: 0 };
  const row = state.rows(inheritedAccounts).get(key);
  // A deletion of the topic ends its account.
  if (row === null || (row.identity !== 0 && row.identity !== identityOf(state, key))) return null;
  const history: History<TopicCounts, TopicNote> = JSON.parse(row.json);
  // An earlier version stored fewer kinds of counts.
  const days = history.days.map(
    ([day, counts]) => [day, { ...NO_TOPIC_COUNTS, ...counts }] as const,
  );
  return { ...history, days };
}

/** @param day null: the final counts */
function countsAt<Counts>({ days }: History<Counts, string>, day: number | null): Counts {
  // The first pair has day 0.
  return (days.findLast(([from]) => from <= (day ?? from)) ?? days[0]!)[1];
}

export function inheritedAccountOf(
  context: Pick<GroupContext, 'groupId' | 'state'>,
  brokerGroup: string,
  request: TopicAccountRequest,
): TopicAccount {
  const { state } = context;
  const { topic, day } = request;
  checkTopicName(topic);
  if (request.group !== null) checkGroupName(request.group);
  const { logIndex, atMs, lostDay } = endOf(context, brokerGroup);
  if (day !== null && day <= (lostDay ?? -1))
    throw brokerError('noInheritedAccount', { brokerGroup });
  const found = topicHistoryOf(state, brokerGroup, topic);
  if (found === null && state.topic(topic) === null) throw topicNotFound(topic);
  const history = found ?? { days: [[0, NO_TOPIC_COUNTS]], notes: [] };
  const counts = countsAt(history, day);
  const opening = day === null ? null : countsAt(history, day - 1);
  const groups = found === null ? [] : groupAccountsOf(state, brokerGroup, request, found);
  return {
    kind: 'topicAccount',
    brokerGroup,
    logIndex: LogIndex(logIndex),
    atMs,
    counts,
    opening,
    balanced: isTopicBalanced(counts) && (opening === null || isTopicBalanced(opening)),
    notes: history.notes,
    groups: groups.slice(0, ACCOUNT_LIMITS.pageCountMax),
    hasMore: groups.length > ACCOUNT_LIMITS.pageCountMax,
    retired: [],
    ...(lostDay !== undefined && { isLost: true }),
  };
}

/** Returns at most a page plus one row. The extra row tells the caller that another page follows. */
function groupAccountsOf(
  state: DerivedState,
  brokerGroup: string,
  { topic, group: wanted, day, afterGroup = '' }: TopicAccountRequest,
  ofTopic: History<TopicCounts, TopicNote>,
): readonly GroupAccount[] {
  const accountOf = (group: string, history: History<GroupCounts, GroupNote>): GroupAccount => {
    const counts = countsAt(history, day);
    const opening = day === null ? null : countsAt(history, day - 1);
    const balanced = isBalanced(counts) && (opening === null || isBalanced(opening));
    return { group, counts, opening, balanced, notes: history.notes };
  };
  const prefix = {
    brokerGroup,
    part: PART.counts,
    topic,
    ...(wanted !== null && { group: wanted }),
  };
  const rows = [...state.rows(inheritedAccounts).rows(prefix)]
    .filter((row) => row.group > afterGroup && isSameGroup(state, row))
    .sort((a, b) => (a.group < b.group ? -1 : 1))
    .slice(0, ACCOUNT_LIMITS.pageCountMax + 1);
  if (wanted === null || rows.length > 0 || wanted <= afterGroup || state.group(wanted) === null)
    return rows.map(({ group, json }) => accountOf(group, JSON.parse(json)));
  // The consumer group never read from the retired group, so those messages were gone before its counting began.
  const isCounted = state.pulling.isBroadcasting(wanted, topic) !== true;
  const none = groupCountsOf(0, EMPTY_ACCOUNT);
  const days = ofTopic.days.map(
    ([from, { stored }]) => [from, { ...none, before: isCounted ? stored : 0 }] as const,
  );
  return [accountOf(wanted, { days, notes: [] })];
}

/** A deletion of the consumer group ends its account, unless its offsets were kept. */
function isSameGroup(
  state: DerivedState,
  {
    topic,
    group,
    identity,
  }: { readonly topic: string; readonly group: string; readonly identity: number },
): boolean {
  if (identity === 0 || identity === identityOf(state, { topic, group })) return true;
  const account = state.tables.groupAccounts.get({ topicNumber: state.topicNumber(topic), group });
  return state.group(group) === null && account !== null;
}

export function inheritedLossesOf(
  context: Pick<GroupContext, 'groupId' | 'state'>,
  brokerGroup: string,
  { topic, group, day, from, withPlaces }: TopicLossesRequest,
): TopicLosses {
  checkTopicName(topic);
  const { logIndex, droppedUntilMs } = endOf(context, brokerGroup);
  const prefix = { brokerGroup, part: PART.loss, topic, group: '' };
  const losses: Loss[] = [];
  let next: number | null = null;
  let [readCount, runCount] = [0, 0];
  for (const row of context.state
    .rows(inheritedAccounts)
    .rows(prefix, { ...prefix, number: from })) {
    if (isPageFull(losses.length, runCount) || readCount++ === READ_ROWS_MAX) {
      next = row.number;
      break;
    }
    const { day: itsDay, places, ...loss }: Loss & { readonly day: number } = JSON.parse(row.json);
    const isWanted = group === null || loss.group === group || isOfEveryGroup(loss);
    if (!isWanted || itsDay !== (day ?? itsDay)) continue;
    const hasPlaces = withPlaces === true && places !== undefined;
    losses.push(hasPlaces ? { ...loss, places } : loss);
    if (hasPlaces) runCount += places.runs.length;
  }
  return {
    kind: 'topicLosses',
    brokerGroup,
    logIndex: LogIndex(logIndex),
    losses,
    next,
    droppedUntilMs: droppedUntilMs || null,
  };
}
