/** The queues of all broker groups as they are stored, for the export to RocketMQ and the verification of an import. */
import { mapBounded } from '../base/map-bounded.ts';
import type { AnswerTo, BrokerRequest, ImportProgress } from '../protocol/broker-api.ts';
import { decodeMessageRecords, type StoredMessage } from '../protocol/message/message-record.ts';
import { type SourcePlace, sourcePlaceOf } from '../protocol/message/migration-marks.ts';
import type { ExportSurvey, SurveyedQueue, SurveyedTopic } from '../protocol/requests/exports.ts';
import { GROUPS_AT_ONCE_MAX } from './limits.ts';
import type { MqClient } from './mq-client.ts';

/** Long enough for an election. */
const TIMEOUT_MS = 20_000;

export interface StoringClient extends Pick<MqClient, 'askGroup'> {
  readonly directory: Pick<MqClient['directory'], 'names'>;
}

/** What one broker group has answered. */
export interface GroupSurvey extends Omit<ExportSurvey, 'hasMore'> {
  /** The broker group's name in the client; empty if the client has node addresses instead of name servers. */
  readonly askedAs: string;
}

/** One queue in one broker group. */
export interface QueuePart {
  readonly at: GroupSurvey;
  readonly topic: SurveyedTopic;
  readonly queue: SurveyedQueue;
}

export interface QueuePage {
  /** Messages that have left the queue are missing. */
  readonly messages: readonly StoredMessage[];
  readonly next: number;
}

export class StoredQueues {
  readonly #client: StoringClient;
  readonly #signal: AbortSignal;

  constructor(client: StoringClient, signal: AbortSignal) {
    this.#client = client;
    this.#signal = signal;
  }

  /** The names of all broker groups, including those that are down. */
  brokerGroups(): Promise<readonly string[]> {
    return this.#client.directory.names();
  }

  /** @throws BrokerError unless every broker group answers */
  async surveyAll(): Promise<readonly GroupSurvey[]> {
    return mapBounded(await this.brokerGroups(), GROUPS_AT_ONCE_MAX, (name) => this.survey(name));
  }

  async survey(askedAs: string): Promise<GroupSurvey> {
    const request = { kind: 'exportSurvey', afterTopic: '', withoutTopics: false } as const;
    // The survey keeps the incarnation of its first page, so reads and saves are refused after a failover between two pages.
    const first = await this.ask(askedAs, request);
    const topics = [...first.topics];
    for (let page = first; page.hasMore;) {
      page = await this.ask(askedAs, { ...request, afterTopic: topics.at(-1)?.topic ?? '' });
      topics.push(...page.topics);
    }
    return { ...first, topics, askedAs };
  }

  /** One page from `from` on. @throws BrokerError topicNotFound if the survey is outdated */
  async read({ at, topic, queue }: QueuePart, from: number, to: number): Promise<QueuePage> {
    const { records, next } = await this.ask(at.askedAs, {
      kind: 'queueRead',
      topic: topic.topic,
      topicNumber: topic.topicNumber,
      incarnation: at.incarnation,
      queueId: queue.queueId,
      from,
      to,
    });
    return { messages: decodeMessageRecords(records), next };
  }

  ask<R extends BrokerRequest>(askedAs: string, request: R): Promise<AnswerTo<R>> {
    return this.#client.askGroup(askedAs, request, { timeoutMs: TIMEOUT_MS, signal: this.#signal });
  }
}

export function partsByTopic(surveys: readonly GroupSurvey[]): Map<string, readonly QueuePart[]> {
  const parts = new Map<string, readonly QueuePart[]>();
  for (const at of surveys) {
    for (const topic of at.topics) {
      const own = topic.queues.map((queue) => ({ at, topic, queue }));
      parts.set(topic.topic, [...(parts.get(topic.topic) ?? []), ...own]);
    }
  }
  return parts;
}

export function importsInto({ topic, queue }: QueuePart): readonly ImportProgress[] {
  return topic.imports.filter(({ queueId }) => queueId === queue.queueId);
}

/** From `first` up to the returned offset, the queue has only messages of this import, and none is left out. */
export function evenEndOf({ next, unevenFrom = next }: ImportProgress): number {
  return Math.min(next, unevenFrom);
}

/**
 * Where an imported message lay at RocketMQ; null if it was first stored here. Versions up to 0.3.0 set no mark, so their
 * messages are known only up to `evenEndOf`.
 */
export function importedFrom(part: QueuePart, message: StoredMessage): SourcePlace | null {
  const marked = sourcePlaceOf(message);
  if (marked !== null) return marked;
  const at = message.queueOffset;
  const row = importsInto(part).find((each) => at >= each.first && at < evenEndOf(each));
  if (row === undefined) return null;
  const { source, sourceQueueId } = row;
  return { source, sourceQueueId, sourceOffset: row.sourceFirst + at - row.first };
}
