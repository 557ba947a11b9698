/**
 * One step of the page's search: each broker group searches its own log, and their matches are merged by store time.
 * A cursor has a log position for each broker group, such as `broker-a:4096,broker-b:0`, so any node can continue from it.
 */

import type { MessageRow, SearchQuery, SearchStep } from '../../../../page/api-messages.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { ONCE_PROPERTY } from '../../../../protocol/message/once-key.ts';
import {
  END_POSITION,
  type MessageSearchRequest,
  type SearchMatch,
} from '../../../../protocol/requests/message-search.ts';
import type { AnswerTo } from '../../../common/broker-api.ts';
import { parseSqlFilter } from '../../../common/parse-sql-filter.ts';
import { API_LIMITS as LIMITS } from '../limits.ts';
import { askEach, sumOf } from './lists.ts';
import { bodyView, numberOf, positionOf } from './message-views.ts';
import type { PageSources } from './page-sources.ts';

/** A broker group's answer. `left` has the matches that the merge has not taken. */
type Part = AnswerTo<MessageSearchRequest> & {
  readonly brokerGroup: string;
  readonly left: SearchMatch[];
};

/** Invariant: at most `tableStepsMax` steps run at a time. All other state of a search is in its cursor. */
export class TopicSearch {
  readonly #sources: PageSources;
  #runningCount = 0;

  constructor(sources: PageSources) {
    this.#sources = sources;
  }

  /** @throws BrokerError */
  async step(query: SearchQuery): Promise<SearchStep> {
    if (this.#runningCount >= LIMITS.tableStepsMax) throw brokerError('searchesBusy');
    this.#runningCount++;
    try {
      return await searchStep(this.#sources, query);
    } finally {
      this.#runningCount--;
    }
  }
}

async function searchStep(sources: PageSources, query: SearchQuery): Promise<SearchStep> {
  const { cluster } = sources;
  const request = requestOf(query);
  const { isForward } = request;
  const given = new Map(query.cursor ? query.cursor.split(',').map(positionOf) : []);
  // A broker group that a cursor lacks did not have the topic then, so all its messages are newer.
  const startOf = (name: string) =>
    given.get(name) ?? (isForward || given.size > 0 ? 0 : END_POSITION);
  const { parts, silent } = await askEach(cluster, async (brokerGroup): Promise<Part> => {
    const asked = { ...request, position: startOf(brokerGroup) };
    const answer = await cluster.ask(brokerGroup, asked, LIMITS.callMs);
    return { ...answer, brokerGroup, left: [...answer.matches] };
  });
  const rows: MessageRow[] = [];
  while (rows.length < request.countMax) {
    const part = nextPart(parts, isForward);
    const match = part?.left.shift();
    if (part === undefined || match === undefined) break;
    rows.push(await rowOf(sources, part.brokerGroup, match));
  }
  const cursorOf = (positionIn: (part: Part) => number): string =>
    [
      ...parts.map((part) => `${part.brokerGroup}:${positionIn(part)}`),
      ...silent.map(({ group }) => `${group}:${startOf(group)}`),
    ].join();
  const unfinished = nextPart(parts, isForward);
  return {
    rows,
    start: cursorOf(({ start }) => start),
    next: cursorOf(({ left: [match], next }) =>
      match ? match.position + (isForward ? 0 : 1) : next,
    ),
    reachedMs: unfinished === undefined ? null : frontMsOf(unfinished),
    readCount: sumOf(parts, (part) => (part.left[0] ?? part).readCount),
    silent,
  };
}

function requestOf(query: SearchQuery): Omit<MessageSearchRequest, 'position'> {
  const { key, sql, tag = '', text, topic = '' } = query;
  // Checked here, so that the error names no broker group.
  if (sql) parseSqlFilter(sql);
  const tags = tag.split('||').flatMap((each) => each.trim() || []);
  const [fromMs, toMs] = [numberOf(query.fromMs), numberOf(query.toMs)];
  return {
    kind: 'messageSearch',
    topic,
    isForward: query.towards === 'newer',
    countMax: Math.min(numberOf(query.count) || LIMITS.matchesMax, LIMITS.matchesMax),
    tags: tag.trim() === '*' ? [] : tags,
    ...(fromMs !== null && { fromMs }),
    ...(toMs !== null && { toMs }),
    ...(key && { key }),
    ...(sql && { sql }),
    ...(text && { text }),
  };
}

function frontMsOf({ left: [match], reachedMs }: Part): number {
  return match?.message.storeTimestampMs ?? reachedMs;
}

/** The broker group whose message comes next. If it has no match left, the others wait for its next step. */
function nextPart(parts: readonly Part[], isForward: boolean): Part | undefined {
  return parts
    .filter(({ isAtEnd, left }) => left.length > 0 || !isAtEnd)
    .sort((a, b) => frontMsOf(a) - frontMsOf(b))
    .at(isForward ? 0 : -1);
}

async function rowOf(
  sources: PageSources,
  brokerGroup: string,
  { message, position }: SearchMatch,
): Promise<MessageRow> {
  const onceKey = message.userProperties[ONCE_PROPERTY.key];
  const keys = [...new Set(message.keys.concat(onceKey ?? []))];
  const { messageId, queueId, queueOffset, storeTimestampMs, tag } = message;
  const facts = { brokerGroup, keys, messageId, queueId, queueOffset, storeTimestampMs, tag };
  const body = await bodyView(sources, message, LIMITS.rowBodyBytesMax);
  return { ...facts, at: `${brokerGroup}:${position}`, body };
}
