/** What one broker group knows about the place of a topic's queues: the catalogue's word, and its own spans (ADR-23). */
import { crc32 } from '../base/crc32.ts';
import { queueOfGroup } from './message/message-group.ts';
import type { Span, TopicPlacement } from './requests/placement.ts';

/** A span as the broker group that stores it knows it. */
export interface OwnSpan {
  readonly epoch: number;
  /** The cluster offset of the message at `localFirst`. */
  readonly first: number;
  readonly localFirst: number;
  readonly localEnd: number;
  /** The broker groups of the spans before and after it. Empty: there is none. */
  readonly from: string;
  readonly to: string;
  /** When it was adopted; 0: it was not, or the time is unknown. */
  readonly adoptedAtMs: number;
}

export interface QueueLayout {
  /** From the catalogue, which may be behind. By epoch. */
  readonly spans: readonly Span[];
  /** By epoch. */
  readonly own: readonly OwnSpan[];
  /** The last of `own`, if it is open: this broker group owns the queue. */
  readonly open: OwnSpan | null;
  /** The newest epoch that either source knows. */
  readonly epoch: number;
  /** The owner in that epoch, which may not have adopted the queue yet. Meaningless if `open` is set. */
  readonly owner: string;
}

/** Never changes: a change of the topic's placement or spans makes a new one. */
export interface TopicLayout {
  readonly placement: TopicPlacement;
  /** By queue id. Empty for a spread topic. */
  readonly queues: readonly QueueLayout[];
}

export interface FixedLayout extends TopicLayout {
  readonly queues: readonly [QueueLayout, ...QueueLayout[]];
}

export function isFixed(layout: TopicLayout | null): layout is FixedLayout {
  return layout !== null && layout.queues.length > 0;
}

/** What decides the queue of a send; the last two are those of its first message. */
export interface QueueKeys {
  /** The producer's choice. */
  readonly queueId: number | undefined;
  readonly messageGroup: string | undefined;
  readonly messageId: string;
}

/** The same on every node and for every retry, so that a retry meets its first attempt. */
export function fixedQueueOf({ placement }: TopicLayout, keys: QueueKeys): number {
  const { fixedCount, orderedCount } = placement;
  if (keys.queueId !== undefined) return keys.queueId % fixedCount;
  if (keys.messageGroup === undefined) return crc32(Buffer.from(keys.messageId)) % fixedCount;
  return queueOfGroup(keys.messageGroup, Math.min(orderedCount || fixedCount, fixedCount));
}
