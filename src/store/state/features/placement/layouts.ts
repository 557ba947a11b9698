/** Keeps the layouts of the topics in use, because every send and poll asks for one. */
import { LruCache } from '../../../../base/lru-cache.ts';
import type { Span } from '../../../../protocol/requests/placement.ts';
import type { OwnSpan, QueueLayout, TopicLayout } from '../../../../protocol/topic-layout.ts';
import { LAYOUTS_MAX } from '../../limits.ts';
import type { Tables } from '../../tables/tables.ts';
import { OPEN, ownSpans } from './own-spans.ts';
import { closedGroups, placedSpans, placementOf, placements } from './placements.ts';

export class Layouts {
  readonly tables: Tables;
  readonly #sources: readonly { readonly version: number }[];
  readonly #byTopicNumber = new LruCache<number, TopicLayout | null>(LAYOUTS_MAX);
  #version = 0;

  constructor(tables: Tables) {
    this.tables = tables;
    this.#sources = [
      tables.of(placements),
      tables.of(placedSpans),
      tables.of(closedGroups),
      tables.of(ownSpans),
    ];
  }

  get(topic: string): TopicLayout | null {
    const topicNumber = this.tables.topics.get(topic)?.number;
    if (topicNumber === undefined) return null;
    let version = 0;
    for (const source of this.#sources) version += source.version;
    if (version !== this.#version) this.#byTopicNumber.clear();
    this.#version = version;
    const known = this.#byTopicNumber.get(topicNumber);
    if (known !== undefined) return known;
    const layout = this.#read(topic, topicNumber);
    this.#byTopicNumber.set(topicNumber, layout);
    return layout;
  }

  #read(topic: string, topicNumber: number): TopicLayout | null {
    const placement = placementOf(this.tables, topic);
    if (placement === null) return null;
    const parts = Array.from({ length: placement.fixedCount }, () => ({
      spans: [] as Span[],
      own: [] as OwnSpan[],
    }));
    for (const span of placement.spans) parts[span.queueId]?.spans.push(span);
    for (const span of this.tables.of(ownSpans).rows({ topicNumber })) {
      parts[span.queueId]?.own.push(span);
    }
    return { placement, queues: parts.map(({ spans, own }) => queueLayoutOf(spans, own)) };
  }
}

function queueLayoutOf(spans: readonly Span[], own: readonly OwnSpan[]): QueueLayout {
  const [placed, last] = [spans.at(-1), own.at(-1)];
  if (last?.localEnd === OPEN) return { spans, own, open: last, epoch: last.epoch, owner: '' };
  if (last !== undefined && last.epoch >= (placed?.epoch ?? 0)) {
    return { spans, own, open: null, epoch: last.epoch + 1, owner: last.to };
  }
  return { spans, own, open: null, epoch: placed?.epoch ?? 0, owner: placed?.brokerGroup ?? '' };
}
