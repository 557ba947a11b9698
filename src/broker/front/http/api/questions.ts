/** The page's read-only queries, served by the same requests as the command line. */

import type { GroupRow, Operations, TopicRow, TopicView } from '../../../../page/api.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { messageCountOf } from '../../../../protocol/requests/topics.ts';
import { unreplayedOf } from '../../../../protocol/unreplayed.ts';
import { API_LIMITS } from '../limits.ts';
import { accountQuestions } from './account-questions.ts';
import { askAdmin } from './ask-admin.ts';
import { clusterQuestions } from './cluster-questions.ts';
import { allSilent, askEach, fits, pageOf } from './lists.ts';
import { messageQuestions } from './message-questions.ts';
import { checksOf, type GroupRows, overview, seenOf, strandedOf, totalsOf } from './overview.ts';
import type { PageSources, Rows } from './page-sources.ts';
import type { SharedAnswers } from './shared-answers.ts';
import type { QuestionHandlers, Visitor } from './sign-in.ts';
import { TopicSearch } from './topic-search.ts';

/** A handler that takes the query parameters of a URL. */
export type AnyQuestion = (
  asks: Readonly<Record<string, string>>,
  visitor: Visitor,
) => Promise<object> | object;

const { callMs, listMs, restPerWork, rowsMax } = API_LIMITS;

export function questionHandlers(sources: PageSources, shared: SharedAnswers): QuestionHandlers {
  const { cluster } = sources;
  const topics = () => shared.get('topics', () => topicRows(sources), restPerWork);
  const consumerGroups = () => shared.get('groups', () => groupRows(sources), restPerWork);
  const status = () => shared.get('status', () => sources.status());
  const seen = () => shared.get('seen', async () => seenOf(sources, await status()));
  const table = new TopicSearch(sources);
  const transactions = () => shared.get('stranded', () => strandedOf(sources), restPerWork);
  return {
    session: (_asks, { session }) => session,
    audit: ({ find = '', only = '' }, { mayChange }) => {
      if (mayChange) return sources.audit({ find, only });
      throw brokerError('auditHidden');
    },
    overview: async () => overview(await seen()),
    checks: () => shared.get('checks', async () => checksOf(sources, await seen())),
    totals: () =>
      shared.get('totals', async () =>
        totalsOf(await status(), { topics, groups: consumerGroups, transactions }),
      ),
    topics: async ({ find = '', from, sort = 'topic', system }) => {
      const { rows, ...rest } = await topics();
      const isShown = ({ topic }: TopicRow) => system !== undefined || !topic.startsWith('%');
      const fitting = rows.filter((row) => isShown(row) && fits(row.topic, find));
      return { ...pageOf(sorted(fitting, TOPIC_ORDERS[sort]), from), ...rest };
    },
    topic: ({ name }) =>
      shared.get(
        `topic ${name}`,
        () => topicView(sources, String(name), consumerGroups),
        restPerWork,
      ),
    groups: async ({ find = '', from, sort = 'lag', withLetters }) => {
      const { rows, ...rest } = await consumerGroups();
      const fitting = rows.filter(
        (row) => fits(row.group, find) && (withLetters === undefined || row.deadLetters !== null),
      );
      return { ...pageOf(sorted(fitting, GROUP_ORDERS[sort]), from), ...rest };
    },
    group: async ({ name }) => {
      const request = { kind: 'groupDescribe', group: String(name) } as const;
      const { answer, silent } = await cluster.askAll(request, callMs);
      return { group: answer.group, silent };
    },
    heads: ({ name }) => shared.get(`heads ${name}`, () => headsOf(sources, String(name))),
    rows: (query) => table.step(query),
    ...clusterQuestions(sources, shared),
    ...messageQuestions(sources, topics),
    ...accountQuestions(sources, shared),
    operations: ({ group: brokerGroup }) =>
      shared.get(`operations ${brokerGroup}`, () => operations(sources, String(brokerGroup))),
  };
}

async function headsOf({ cluster }: PageSources, group: string) {
  const { parts, silent } = await askEach(cluster, async (brokerGroup) => {
    const { heads } = await cluster.ask(brokerGroup, { kind: 'groupDetails', group }, listMs);
    return heads.map((head) => ({ ...head, brokerGroup }));
  });
  const heads = parts.flat().sort((a, b) => b.ageMs - a.ageMs);
  return { heads: heads.slice(0, rowsMax), silent };
}

async function topicView(
  { cluster }: PageSources,
  name: string,
  consumerGroups: () => Promise<GroupRows>,
): Promise<TopicView> {
  const request = { kind: 'topicDescribe', topic: name } as const;
  const [{ answer, silent }, lags] = await Promise.all([
    cluster.askAll(request, callMs),
    consumerGroups(),
  ]);
  const { topic } = answer;
  const consumers = { kind: 'groupsOfTopic', topic: name } as const;
  const ofTopic = await askEach(cluster, async (brokerGroup) =>
    silent.some((each) => each.group === brokerGroup)
      ? []
      : (await cluster.ask(brokerGroup, consumers, callMs)).groups,
  );
  const names = new Set(ofTopic.parts.flat());
  const rows = lags.rows.filter(({ group: consumerGroup }) => names.has(consumerGroup));
  return {
    topic,
    silent: allSilent(silent, ofTopic.silent, lags.silent),
    groups: rows.slice(0, rowsMax),
    lagAgeMs: lags.lagAgeMs,
    groupCount: rows.length,
  };
}

async function topicRows({ clock, cluster }: PageSources): Promise<Rows<TopicRow>> {
  const [{ answer, silent }, rates] = await Promise.all([
    cluster.askAll({ kind: 'topicList', withoutQueues: true }, listMs),
    cluster.askAll({ kind: 'topicRates' }, listMs),
  ]);
  const isRated = rates.silent.length <= silent.length;
  const rateOf = new Map(rates.answer.topics.map((each) => [each.topic, each.storedPerMinute]));
  const rows = answer.topics.map((topic): TopicRow => {
    const { messageTypes, nextDeliveryAtMs = null, permission, queueCount } = topic;
    const messageCount = messageCountOf(topic);
    const counts = { queueCount, messageCount, delayedCount: topic.delayedCount ?? 0 };
    const storedPerMinute = isRated ? (rateOf.get(topic.topic) ?? 0) : null;
    return {
      topic: topic.topic,
      ...counts,
      storedPerMinute,
      nextDeliveryAtMs,
      messageTypes,
      permission,
    };
  });
  return { rows, silent, atMs: clock.wallMs() };
}

async function groupRows({ clock, cluster }: PageSources): Promise<GroupRows> {
  const [lags, list] = await Promise.all([
    cluster.askAll({ kind: 'groupLags' }, listMs),
    cluster.askAll({ kind: 'groupList' }, listMs),
  ]);
  const lagOf = new Map(lags.answer.groups.map((each) => [each.group, each]));
  const rows = list.answer.groups.map((each): GroupRow => {
    const { deadLetters, deadLetterTopic, group: consumerGroup, maxAttempts } = each;
    const { isPartlyPaused = false, isPaused } = each;
    const lag = lagOf.get(consumerGroup) ?? { group: consumerGroup, ...NO_LAG };
    return {
      ...lag,
      maxAttempts,
      deadLetters,
      deadLetterTopic,
      ...(isPaused && { isPaused, isPartlyPaused }),
    };
  });
  rows.sort(GROUP_ORDERS['lag']);
  return {
    rows,
    silent: allSilent(list.silent, lags.silent),
    atMs: clock.wallMs(),
    lagAgeMs: lags.answer.ageMs ?? null,
  };
}

const NO_LAG = { lag: 0, inFlightCount: 0, oldestMs: null, topicCount: 0, topics: [] };

async function operations(sources: PageSources, brokerGroup: string): Promise<Operations> {
  const { eventsMax } = API_LIMITS;
  const events = (afterSequence: number) =>
    askAdmin(sources, brokerGroup, { kind: 'events', afterSequence, countMax: eventsMax });
  const [members, first] = await Promise.all([
    askAdmin(sources, brokerGroup, { kind: 'members' }),
    events(0),
  ]);
  const { lastSequence } = first.report;
  const latest = lastSequence > eventsMax ? await events(lastSequence - eventsMax) : first;
  const newestFirst = latest.report.events.toReversed();
  return { group: brokerGroup, members: members.report, events: newestFirst };
}

type Order<Row> = (a: Row, b: Row) => number;

const byTopic: Order<TopicRow> = (a, b) => (a.topic < b.topic ? -1 : 1);
const byGroup: Order<GroupRow> = (a, b) => (a.group < b.group ? -1 : 1);

const TOPIC_ORDERS: Readonly<Record<string, Order<TopicRow>>> = {
  topic: byTopic,
  rate: (a, b) => (b.storedPerMinute ?? 0) - (a.storedPerMinute ?? 0) || byTopic(a, b),
  messages: (a, b) => b.messageCount - a.messageCount || byTopic(a, b),
};
const GROUP_ORDERS: Readonly<Record<string, Order<GroupRow>>> = {
  group: byGroup,
  lag: (a, b) => b.lag - a.lag || byGroup(a, b),
  oldest: (a, b) => (a.oldestMs ?? Infinity) - (b.oldestMs ?? Infinity) || byGroup(a, b),
  letters: (a, b) =>
    unreplayedOf(b) - unreplayedOf(a) ||
    (b.deadLetters?.messageCount ?? 0) - (a.deadLetters?.messageCount ?? 0) ||
    byGroup(a, b),
};

/** Keeps the given order if the requested one is unknown. */
function sorted<Row>(rows: readonly Row[], order: Order<Row> | undefined): readonly Row[] {
  return order === undefined ? rows : rows.toSorted(order);
}
