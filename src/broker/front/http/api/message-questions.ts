/** Message queries of the page: search, browsing, dead letters and waiting messages. None of them consumes anything. */

import { QueueOffset } from '../../../../base/units.ts';
import { readTrace } from '../../../../client/read-trace.ts';
import type { LetterPage, LetterView, MessagePage, TopicRow } from '../../../../page/api.ts';
import { offsetBefore } from '../../../../protocol/fork-offsets.ts';
import type { DeadLetter } from '../../../common/broker-api.ts';
import { API_LIMITS } from '../limits.ts';
import { allSilent, askEach } from './lists.ts';
import { bodyView, filledQueues, numberOf, wholeMessage, withViews } from './message-views.ts';
import type { PageSources, Rows, SilentGroup } from './page-sources.ts';
import type { QuestionHandlers, Visitor } from './visitors.ts';

type Kind = 'find' | 'message' | 'trace' | 'browse' | 'letters' | 'waiting';

const { callMs, lettersMax, messagesMax, rowsMax, transactionsMax } = API_LIMITS;
/** For the latest messages of a topic, only this many of its most recently written queues are read. */
const BROWSED_QUEUES_MAX = 32;

export function messageQuestions(
  sources: PageSources,
  topics: () => Promise<Rows<TopicRow>>,
): Pick<QuestionHandlers, Kind> {
  const { cluster } = sources;
  return {
    find: async ({ id = '', topic = '' }, { mayRead }) => {
      const ask = (within: string) => findIn(sources, within, id);
      const { rows, silent } = await readable(topics, topic, messagesMax, mayRead, ask);
      return { messages: await withViews(sources, rows), silent };
    },
    message: (asks) => wholeMessage(sources, asks),
    trace: ({
      bornAtMs,
      bornHost = '',
      brokerGroup = cluster.groups[0] ?? '',
      messageId = '',
      topic = '',
    }) => {
      const request = {
        kind: 'messageTrace',
        topic,
        messageId,
        bornHost,
        bornTimestampMs: numberOf(bornAtMs) ?? 0,
      } as const;
      const budget = { scannedBytesMax: API_LIMITS.tracedBytesMax, stopsWhenExplained: true };
      return readTrace(
        (position) => cluster.ask(brokerGroup, { ...request, ...position }, callMs),
        budget,
      );
    },
    browse: ({ atMs, topic }) => browse(sources, String(topic), numberOf(atMs)),
    letters: ({ group, brokerGroup = '', before = '' }) =>
      letterPage(sources, String(group), brokerGroup, before),
    waiting: async (_asks, { mayRead }) => {
      const list = async (topic: string) => {
        const asked = { topic, id: '', onlyParked: false, countMax: transactionsMax };
        const { answer, silent } = await cluster.askAll(
          { kind: 'transactionList', ...asked },
          callMs,
        );
        return { ...answer, rows: answer.transactions, silent };
      };
      const [{ rows, silent }, open] = await Promise.all([
        topics(),
        readable(topics, '', transactionsMax, mayRead, list),
      ]);
      const delayed = rows
        .filter(({ delayedCount }) => delayedCount > 0)
        .map(({ delayedCount: count, nextDeliveryAtMs: nextMs, topic }) => {
          return { topic, count, nextMs };
        })
        .sort((a, b) => (a.nextMs ?? 0) - (b.nextMs ?? 0));
      const { openCount, parkedCount } = open;
      const transactions = await withViews(sources, open.rows);
      return {
        delayed: delayed.slice(0, rowsMax),
        delayedTopicCount: delayed.length,
        transactions,
        openCount,
        parkedCount,
        silent: allSilent(silent, open.silent),
      };
    },
  };
}

async function findIn({ cluster }: PageSources, topic: string, id: string) {
  const request = { kind: 'messageFind', topic, id, countMax: messagesMax } as const;
  const { answer, silent } = await cluster.askAll(request, callMs);
  return { rows: answer.messages, silent };
}

interface Listed {
  readonly rows: readonly { readonly message: { readonly topic: string } }[];
  readonly silent: readonly SilentGroup[];
}

/**
 * The first messages that the visitor may read. Asks topic by topic if other topics have filled the answer.
 * @param topic empty: all
 */
async function readable<Answer extends Listed>(
  topics: () => Promise<Rows<TopicRow>>,
  topic: string,
  countMax: number,
  mayRead: Visitor['mayRead'],
  ask: (topic: string) => Promise<Answer>,
): Promise<Answer> {
  const all = await ask(topic);
  const rows = all.rows.filter(({ message }) => topic !== '' || mayRead(message.topic));
  if (rows.length === all.rows.length || all.rows.length < countMax)
    return { ...all, rows: rows.slice(0, countMax) };
  const parts: Answer[] = [];
  for (const { topic: each } of (await topics()).rows) {
    if (parts.reduce((sum, part) => sum + part.rows.length, 0) >= countMax) break;
    if (mayRead(each)) parts.push(await ask(each));
  }
  const silent = allSilent(all.silent, ...parts.map((part) => part.silent));
  return { ...all, rows: parts.flatMap((part) => part.rows).slice(0, countMax), silent };
}

/** Messages from a given time, or the latest; newest first. */
async function browse(
  sources: PageSources,
  topic: string,
  atMs: number | null,
): Promise<MessagePage> {
  const { cluster } = sources;
  const { queues, silent } = await filledQueues(sources, topic);
  const recent = queues.filter(({ lastStoredMs }) => lastStoredMs >= (atMs ?? 0));
  const chosen = recent
    .sort((a, b) => b.lastStoredMs - a.lastStoredMs)
    .slice(0, BROWSED_QUEUES_MAX);
  const pages = await Promise.all(
    chosen.map(async ({ brokerGroup, minOffset, nextOffset, queueId }) => {
      const place = { topic, queueId };
      const back = (queueOffset: QueueOffset, backCount: number) =>
        cluster.ask(
          brokerGroup,
          { kind: 'messageBrowse', ...place, queueOffset, backCount, countMax: 0 },
          callMs,
        );
      const from =
        atMs === null
          ? Math.max(minOffset, await offsetBefore(nextOffset, messagesMax, back))
          : (await cluster.ask(brokerGroup, { kind: 'offsetAtTime', ...place, atMs }, callMs))
              .queueOffset;
      const page = { ...place, queueOffset: QueueOffset(from), countMax: messagesMax };
      const found = await cluster.ask(brokerGroup, { kind: 'messageBrowse', ...page }, callMs);
      return found.messages.map((message) => ({ brokerGroup, message }));
    }),
  );
  const byTime = pages
    .flat()
    .sort((a, b) => a.message.storeTimestampMs - b.message.storeTimestampMs);
  const shown = atMs === null ? byTime.slice(-messagesMax).reverse() : byTime.slice(0, messagesMax);
  const found = shown.map((each) => ({ ...each, heldUntilMs: null, groups: [] }));
  // The latest messages are all in the queues that were written last.
  const unreadQueueCount = atMs === null ? 0 : recent.length - chosen.length;
  return { messages: await withViews(sources, found), unreadQueueCount, silent };
}

/** @param brokerGroup empty: all */
function letterPage(
  sources: PageSources,
  consumerGroup: string,
  brokerGroup: string,
  before: string,
) {
  const [only = '', ...others] = sources.cluster.groups;
  if (brokerGroup === '' && others.length > 0) return lettersOfAll(sources, consumerGroup, before);
  return letters(sources, consumerGroup, brokerGroup || only, numberOf(before || undefined));
}

/** Lists dead letters, newest first. Other consumer groups may share the topic, so a page may hold few letters. */
async function letters(
  sources: PageSources,
  consumerGroup: string,
  brokerGroup: string,
  before: number | null,
): Promise<LetterPage> {
  const { cluster } = sources;
  const ask = (from: number, countMax: number, backCount?: number) => {
    const request = { group: consumerGroup, from: QueueOffset(from), countMax, backCount };
    return cluster.ask(brokerGroup, { kind: 'deadLetterList', ...request }, callMs);
  };
  const { next: first, end } = await ask(0, 0);
  const to = before ?? end;
  const from = await offsetBefore(to, lettersMax, (at, backCount) => ask(at, 0, backCount));
  const found: LetterView[] = [];
  // An answer ends early when its letters are large.
  for (let at: number = from; at < to; ) {
    const page = await ask(at, Math.min(lettersMax, to - at));
    for (const letter of page.letters.filter(({ letterOffset }) => letterOffset < to)) {
      found.push({ brokerGroup, ...(await letterView(sources, letter)) });
    }
    at = page.next < page.end ? page.next : to;
  }
  return {
    brokerGroup,
    brokerGroups: cluster.groups,
    letters: found.toReversed(),
    before: from <= first || found.length === 0 ? null : from,
    silent: [],
  };
}

/** The newest dead letters of all broker groups. @param cursor such as `broker-a:12,broker-b:0` */
async function lettersOfAll(
  sources: PageSources,
  consumerGroup: string,
  cursor: string,
): Promise<LetterPage> {
  const { groups: brokerGroups } = sources.cluster;
  const befores = new Map(
    cursor.split(',').map((part) => [part.split(':')[0], part.split(':')[1]]),
  );
  const { parts: pages, silent } = await askEach(sources.cluster, (name) =>
    letters(sources, consumerGroup, name, numberOf(befores.get(name))),
  );
  const newestFirst = (all: readonly LetterView[]) =>
    all.toSorted((a, b) => b.diedAtMs - a.diedAtMs);
  const newest = newestFirst(pages.flatMap((page) => page.letters)).slice(0, lettersMax);
  const parts = pages.map(({ brokerGroup, letters: own, before }) => {
    const count = newest.filter((letter) => letter.brokerGroup === brokerGroup).length;
    const next = own[count];
    return {
      brokerGroup,
      shown: own.slice(0, count),
      before: next === undefined ? (before ?? 0) : next.letterOffset + 1,
    };
  });
  const hasMore = parts.some(({ before }) => before !== 0);
  return {
    brokerGroup: '',
    brokerGroups,
    letters: newestFirst(parts.flatMap(({ shown }) => shown)),
    before: hasMore
      ? parts.map(({ brokerGroup, before }) => `${brokerGroup}:${before}`).join(',')
      : null,
    silent,
  };
}

async function letterView(sources: PageSources, letter: DeadLetter) {
  const { death, diedAtMs, keys, letterOffset, messageId, replayedAtMs, tag, topic } = letter;
  const facts = { death, diedAtMs, keys, letterOffset, messageId, replayedAtMs, tag, topic };
  return { ...facts, body: await bodyView(sources, letter) };
}
