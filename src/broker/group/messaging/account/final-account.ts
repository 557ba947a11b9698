/** Run by a retiring broker group: exports its complete account, page by page, to its successor (inherited.ts). */
import {
  ACCOUNT_LIMITS,
  type AccountExport,
  type AccountExportRequest,
  type GroupCounts,
  type InheritedRow,
  type TopicCounts,
} from '../../../../protocol/requests/account.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { losses } from '../../../../store/state/tables/account/forms.ts';
import { topicOfLiteHome } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { topicAccountOf } from './topic-account.ts';
import { isPageFull, lossOf } from './topic-losses.ts';

/** The kinds of rows. `end` comes last, and says that the others are complete. */
export const PART = { counts: 0, loss: 1, end: 2 } as const;

/** The JSON of a row of counts. Each pair applies from the end of its day on; the first pair also applies earlier. */
export interface History<Counts, Note> {
  readonly days: readonly (readonly [day: number, counts: Counts])[];
  readonly notes: readonly Note[];
}

/** The JSON of the last row. */
export interface End {
  readonly logIndex: number;
  readonly atMs: number;
  readonly droppedUntilMs: number;
  /** The day on which the broker group was declared lost. Only its last counts are known, and none of its days. */
  readonly lostDay?: number;
}

/** Topics in one page; each is read once for every kept day with a change. */
const PAGE_TOPICS_MAX = 32;
/** A page of counts ends early at this size, well below that of an entry. */
const PAGE_LENGTH_MAX = 256_000;
/** Runs of lost messages that fit in a row, whose text has less than 64 KiB. */
const ROW_RUNS_MAX = 800;

type Context = Pick<GroupContext, 'groupId' | 'state' | 'time'>;
type Page = Omit<AccountExport, 'kind'>;

export function exportPage(context: Context, request: AccountExportRequest): Page {
  return request.from.loss === null
    ? countsPage(context, request.from)
    : lossPage(context, request.from.loss);
}

function countsPage(context: Context, from: AccountExportRequest['from']): Page {
  const { state } = context;
  const topics = state
    .topics()
    .map(({ topic }) => topic)
    .filter((topic) => topic >= from.topic && topicOfLiteHome(topic) === null)
    .sort();
  const rows: InheritedRow[] = [];
  let [length, readCount] = [0, 0];
  for (const topic of topics) {
    const afterGroup = topic === from.topic ? from.afterGroup : '';
    if (readCount === PAGE_TOPICS_MAX) return { rows, next: { topic, afterGroup, loss: null } };
    const found = countRows(context, topic, afterGroup);
    if (found.rows.length > 0) readCount++;
    for (const [at, row] of found.rows.entries()) {
      rows.push(row);
      length += row.json.length;
      const isCut = length > PAGE_LENGTH_MAX || (found.hasMore && at === found.rows.length - 1);
      if (isCut && row.group !== '')
        return { rows, next: { topic, afterGroup: row.group, loss: null } };
    }
  }
  return { rows, next: { topic: '', afterGroup: '', loss: 0 } };
}

/** The topic's row, then those of a page of its consumer groups. None if the topic was never used here. */
function countRows(context: Context, topic: string, afterGroup: string) {
  const { state, time } = context;
  const read = (day: number | null) =>
    topicAccountOf(context, { kind: 'topicAccount', topic, group: null, day, afterGroup });
  const now = read(null);
  if (Object.values(now.counts).every((count) => count === 0)) return { rows: [], hasMore: false };
  const today = state.tables.calendar.todayAt(time.nowMs());
  const past = changedDays(state, today).map((day) => ({ day, ...read(day) }));
  const [first] = past;
  const rowOf = <Counts>(
    group: string,
    history: History<Counts | null | undefined, string>,
  ): InheritedRow => ({
    part: PART.counts,
    topic,
    group,
    number: 0,
    json: JSON.stringify(history),
  });
  const ofTopic = rowOf('', {
    days: [
      [0, first?.opening],
      ...past.map(({ day, counts }) => [day, counts] as const),
      [today, closedTopic(now.counts)],
    ],
    notes: now.notes,
  });
  const ofGroups = now.groups.map(({ group, counts, notes }, at) =>
    rowOf(group, {
      days: [
        [0, first?.groups[at]?.opening],
        ...past.map(({ day, groups }) => [day, groups[at]?.counts] as const),
        [today, closedGroup(counts)],
      ],
      notes: notes.filter((note) => note !== 'deleted' && note !== 'notBegun'),
    }),
  );
  return { rows: [ofTopic, ...ofGroups], hasMore: now.hasMore };
}

/** The oldest kept day, and the later ones on which something was counted. Never empty. */
function changedDays({ tables: { calendar } }: DerivedState, today: number): readonly number[] {
  const { keptDayCount } = ACCOUNT_LIMITS;
  const kept = Array.from(
    { length: keptDayCount },
    (_, at) => today - keptDayCount + 1 + at,
  ).filter((day) => calendar.periodAfter(day - 1) !== null);
  return kept.filter(
    (day, at) => at === 0 || calendar.periodAfter(day) !== calendar.periodAfter(day - 1),
  );
}

/** The messages that are still stored leave with their broker group. */
export function closedTopic(counts: TopicCounts): TopicCounts {
  return { ...counts, retained: 0, purged: counts.purged + counts.retained };
}

export function closedGroup(counts: GroupCounts): GroupCounts {
  const purged = counts.purged + counts.waiting + counts.inFlight;
  return { ...counts, waiting: 0, inFlight: 0, purged };
}

/** @param from the number of the first loss; 0: the oldest that is kept */
function lossPage({ state, time }: Context, from: number): Page {
  const { lossCount, droppedUntilMs } = state.tables.calendar.present;
  const first = Math.max(1, from, lossCount - ACCOUNT_LIMITS.keptLossCount + 1);
  const rows: InheritedRow[] = [];
  let runCount = 0;
  for (let number = first; number <= lossCount; number++) {
    if (isPageFull(number - first, runCount))
      return { rows, next: { topic: '', afterGroup: '', loss: number } };
    const key = state.tables.losses.keyOf(number);
    const row = key && state.rows(losses).get(key);
    if (key === null || row === null) continue;
    const parent = topicOfLiteHome(key.topic);
    const { places, ...loss } = lossOf(state, { ...key, ...row }, true);
    // A loss must fit in one row at the successor. If its places are dropped, it can be undone only by time range.
    const runs = places?.runs.length ?? 0;
    const json = JSON.stringify({ day: key.day, ...loss, ...(runs <= ROW_RUNS_MAX && { places }) });
    runCount += runs;
    rows.push({ part: PART.loss, topic: parent ?? key.topic, group: '', number, json });
  }
  const last: End = { logIndex: state.appliedIndex, atMs: time.nowMs(), droppedUntilMs };
  rows.push({ part: PART.end, topic: '', group: '', number: 0, json: JSON.stringify(last) });
  return { rows, next: null };
}
