/**
 * `GET /api/search` searches a topic for a text. No index helps, so it reads one queue after the other, in bounded steps.
 * Each answer says what was read, and where the next step begins.
 */
import { QueueOffset } from '../../../../base/units.ts';
import type { ContentQuery, ContentStep } from '../../../../page/api-released.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { DeliveredMessage } from '../../../common/broker-api.ts';
import { FOUND } from '../../../common/limits/queries.ts';
import { API_LIMITS as LIMITS } from '../limits.ts';
import { filledQueues } from './browse.ts';
import { numberOf, plainBody, withViews } from './message-views.ts';
import type { PageSources } from './page-sources.ts';

type Queue = Awaited<ReturnType<typeof filledQueues>>['queues'][number];

export class ContentSearch {
  readonly #sources: PageSources;
  #runningCount = 0;

  constructor(sources: PageSources) {
    this.#sources = sources;
  }

  /** @throws BrokerError */
  async step(query: ContentQuery): Promise<ContentStep> {
    if (!query.text) throw brokerError('searchTextEmpty');
    if (this.#runningCount >= LIMITS.searchesMax) {
      throw brokerError('searchesBusy');
    }
    this.#runningCount++;
    try {
      return await new Step(this.#sources, query).run();
    } finally {
      this.#runningCount--;
    }
  }
}

class Step {
  readonly #sources: PageSources;
  readonly #query: ContentQuery;
  readonly #topic: string;
  readonly #endMs: number;
  readonly #messages: ContentStep['messages'][number][] = [];
  #readCount = 0;
  #readBytes = 0;

  constructor(sources: PageSources, query: ContentQuery) {
    this.#sources = sources;
    this.#query = query;
    this.#topic = String(query.topic);
    this.#endMs = sources.clock.monotonicMs() + LIMITS.searchMsMax;
  }

  async run(): Promise<ContentStep> {
    const { atMs, cursor = '' } = this.#query;
    const fromMs = numberOf(atMs);
    const [inGroup = '', ...numbers] = cursor.split(':');
    const [inQueue, offset] = [numberOf(numbers[0]) ?? 0, numberOf(numbers[1])];
    const { queues: all, silent } = await filledQueues(this.#sources, this.#topic);
    const queues = all.filter(({ lastStoredMs }) => lastStoredMs >= (fromMs ?? 0));
    const answer = (doneQueueCount: number, next: string | null): ContentStep => ({
      messages: this.#messages,
      readCount: this.#readCount,
      readBytes: this.#readBytes,
      doneQueueCount,
      queueCount: queues.length,
      cursor: next,
      silent,
    });
    for (const [at, queue] of queues.entries()) {
      const { brokerGroup, queueId } = queue;
      if (brokerGroup < inGroup || (brokerGroup === inGroup && queueId < inQueue)) continue;
      const isResumed = brokerGroup === inGroup && queueId === inQueue;
      const from = (isResumed ? offset : null) ?? (await this.#firstOffset(queue, fromMs));
      const next = await this.#read(queue, from);
      if (next !== null) return answer(at, `${brokerGroup}:${queueId}:${next}`);
    }
    return answer(queues.length, null);
  }

  async #firstOffset({ brokerGroup, minOffset, queueId }: Queue, atMs: number | null) {
    if (atMs === null) return minOffset;
    const request = { kind: 'offsetAtTime', topic: this.#topic, queueId, atMs } as const;
    return (await this.#sources.cluster.ask(brokerGroup, request, LIMITS.callMs)).queueOffset;
  }

  /** @returns the first offset that was not searched; null at the end of the queue */
  async #read({ brokerGroup, nextOffset, queueId }: Queue, from: number): Promise<number | null> {
    const place = { topic: this.#topic, queueId, countMax: FOUND.countMax };
    for (let at = from; at < nextOffset; ) {
      if (this.#isSpent) return at;
      const request = { kind: 'messageBrowse', ...place, queueOffset: QueueOffset(at) } as const;
      const page = await this.#sources.cluster.ask(brokerGroup, request, LIMITS.callMs);
      for (const message of page.messages) {
        if (this.#isSpent) return message.queueOffset;
        if (!(await this.#matches(message))) continue;
        const found = { brokerGroup, message, heldUntilMs: null, groups: [] };
        this.#messages.push(...(await withViews(this.#sources, [found])));
      }
      if (page.next <= at) break;
      at = page.next;
    }
    return null;
  }

  /** A step reads at least one message, so that a slow node still makes progress. */
  get #isSpent(): boolean {
    return (
      this.#messages.length >= LIMITS.messagesMax ||
      this.#readCount >= LIMITS.searchedMessagesMax ||
      this.#readBytes >= LIMITS.searchedBytesMax ||
      (this.#readCount > 0 && this.#sources.clock.monotonicMs() >= this.#endMs)
    );
  }

  async #matches(message: DeliveredMessage): Promise<boolean> {
    const { text } = this.#query;
    const { buffer, byteOffset, length } = await plainBody(this.#sources, message);
    this.#readCount++;
    this.#readBytes += length;
    const { keys, tag, userProperties } = message;
    const texts = [...keys, tag ?? '', ...Object.values(userProperties)];
    if (texts.some((each) => each.includes(text))) return true;
    return Buffer.from(buffer, byteOffset, length).includes(text);
  }
}
