/** Message queries of the page: look-ups, dead letters and waiting messages. None of them consumes anything. */

import { QueueOffset } from '../../../../base/units.ts';
import { readTrace } from '../../../../client/read-trace.ts';
import type { LetterPage, LetterView, TopicRow } from '../../../../page/api.ts';
import type { QueuedQuery } from '../../../../page/api-messages.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { offsetBefore } from '../../../../protocol/fork-offsets.ts';
import type { DeadLetter, MessageContents } from '../../../common/broker-api.ts';
import { FOUND } from '../../../common/limits/queries.ts';
import { API_LIMITS } from '../limits.ts';
import { allSilent, askEach, sumOf } from './lists.ts';
import {
  bodyView,
  messageAt,
  messageView,
  numberOf,
  wholeMessage,
  withViews,
} from './message-views.ts';
import type { PageSources, Rows, SilentGroup } from './page-sources.ts';
import type { QuestionHandlers, Visitor } from './sign-in.ts';

type Kind = 'find' | 'message' | 'trace' | 'row' | 'queued' | 'letters' | 'waiting' | 'delayed';

const { callMs, lettersMax, lettersReadMax, messagesMax, rowsMax, transactionsMax } = API_LIMITS;

export function messageQuestions(
  sources: PageSources,
  topics: () => Promise<Rows<TopicRow>>,
): Pick<QuestionHandlers, Kind> {
  const { cluster } = sources;
  return {
    find: async ({ id = '', topic = '' }, { mayRead }) => {
      const ask = (within: string) => findIn(sources, within, id);
      const { mayHaveMore, rows, silent } = await readable(
        topics,
        topic,
        messagesMax,
        mayRead,
        ask,
      );
      return { messages: await withViews(sources, rows), mayHaveMore, silent };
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
    row: async (asks) => {
      const { message, ...found } = await messageAt(sources, asks, true);
      return { ...found, heldUntilMs: null, message: await messageView(sources, message) };
    },
    queued: (asks) => queuedId(sources, asks),
    letters: ({ group, brokerGroup = '', before = '' }) =>
      letterPage(sources, String(group), brokerGroup, before),
    waiting: (_asks, visitor) => waiting(sources, topics, visitor),
    delayed: ({ topic = '', key = '' }) => {
      const request = { topic, key, fromMs: 0, countMax: rowsMax, isPassed: false };
      const asked = { kind: 'delayedList', ...request } as const;
      return cluster.ask(sources.identity.groupId, asked, API_LIMITS.listMs);
    },
  };
}

async function queuedId({ cluster }: PageSources, asks: QueuedQuery) {
  const { brokerGroup = '', topic = '' } = asks;
  const queueOffset = QueueOffset(numberOf(asks.queueOffset) ?? 0);
  const place = { topic, queueId: (numberOf(asks.queueId) ?? 0) >>> 0, queueOffset, countMax: 1 };
  const { messages } = await cluster.ask(brokerGroup, { kind: 'messageBrowse', ...place }, callMs);
  if (messages[0]?.queueOffset === queueOffset) return { messageId: messages[0].messageId };
  throw brokerError('messageGone', { messageId: `${topic}/${place.queueId}@${queueOffset}` });
}

async function waiting(
  sources: PageSources,
  topics: () => Promise<Rows<TopicRow>>,
  { mayRead }: Visitor,
) {
  const { cluster } = sources;
  const list = async (topic: string) => {
    const asked = { topic, id: '', onlyParked: false, countMax: transactionsMax };
    const { answer, silent } = await cluster.askAll({ kind: 'transactionList', ...asked }, callMs);
    const rows = answer.transactions;
    return { ...answer, rows, mayHaveMore: isFull(rows, transactionsMax), silent };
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
}

async function findIn({ cluster }: PageSources, topic: string, id: string) {
  const request = { kind: 'messageFind', topic, id, countMax: messagesMax } as const;
  const { answer, silent } = await cluster.askAll(request, callMs);
  return { rows: answer.messages, mayHaveMore: isFull(answer.messages, messagesMax), silent };
}

/** Whether a broker group may have stopped at one of its limits. */
function isFull(rows: Listed['rows'], countMax: number): boolean {
  return (
    rows.length >= countMax || sumOf(rows, (row) => row.message.body.length) > FOUND.sizeBytesMax
  );
}

interface Listed {
  readonly rows: readonly { readonly message: MessageContents }[];
  readonly mayHaveMore: boolean;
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
  if (rows.length === all.rows.length || !all.mayHaveMore)
    return { ...all, rows: rows.slice(0, countMax) };
  const parts: Answer[] = [];
  for (const { topic: each } of (await topics()).rows) {
    if (parts.reduce((sum, part) => sum + part.rows.length, 0) >= countMax) break;
    if (mayRead(each)) parts.push(await ask(each));
  }
  const silent = allSilent(all.silent, ...parts.map((part) => part.silent));
  const found = parts.flatMap((part) => part.rows);
  return { ...all, rows: found.slice(0, countMax), mayHaveMore: isFull(found, countMax), silent };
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

/** Lists dead letters, newest first. Other consumer groups may share the topic, so a page may hold few letters or none, and still have an earlier one. */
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
  let found: LetterView[] = [];
  let from = before ?? end;
  for (const count of [lettersMax, lettersReadMax]) {
    if (from <= first || found.length === lettersMax) break;
    const newer = found;
    found = [];
    const to = from;
    from = await offsetBefore(to, count, (at, backCount) => ask(at, 0, backCount));
    // An answer ends early when its letters are large.
    for (let at: number = from; at < to;) {
      const page = await ask(at, Math.min(lettersMax, to - at));
      for (const letter of page.letters.filter(({ letterOffset }) => letterOffset < to))
        found.push({ brokerGroup, ...(await letterView(sources, letter)) });
      found = found.slice(-lettersMax);
      at = page.next < page.end ? page.next : to;
    }
    found = [...found, ...newer].slice(-lettersMax);
  }
  if (found.length === lettersMax) from = found[0]!.letterOffset; // not empty
  return {
    brokerGroup,
    brokerGroups: cluster.groups,
    letters: found.toReversed(),
    before: from <= first || from === before ? null : from,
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
  const { isDiscarded = false, isHolding = false } = letter;
  return { ...facts, isDiscarded, isHolding, body: await bodyView(sources, letter) };
}
