/** What one broker group knows about where a topic's queues are: the catalogue's placement, and its own spans (ADR-23). */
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
  /** When the span was adopted; 0 if it was not, or the time is unknown. */
  readonly adoptedAtMs: number;
}

export interface QueueLayout {
  /** The spans in the catalogue, which may be behind, sorted by epoch. */
  readonly spans: readonly Span[];
  /** This broker group's spans, sorted by epoch. */
  readonly own: readonly OwnSpan[];
  /** The last of `own`, if it is open: this broker group owns the queue. */
  readonly open: OwnSpan | null;
  /** The newest epoch that either source knows. */
  readonly epoch: number;
  /** The owner in that epoch, which may not have adopted the queue yet. Meaningless if `open` is set. */
  readonly owner: string;
}

/** A layout is immutable: a change of the topic's placement or spans makes a new one. */
export interface TopicLayout {
  readonly placement: TopicPlacement;
  /** The queues, indexed by id. Empty for a spread topic. */
  readonly queues: readonly QueueLayout[];
}

export interface FixedLayout extends TopicLayout {
  readonly queues: readonly [QueueLayout, ...QueueLayout[]];
}

export function isFixed(layout: TopicLayout | null): layout is FixedLayout {
  return layout !== null && layout.queues.length > 0;
}

/** The values that decide the queue of a send. The last two come from its first message. */
export interface QueueKeys {
  /** The producer's choice. */
  readonly queueId: number | undefined;
  readonly messageGroup: string | undefined;
  readonly messageId: string | Uint8Array;
}

/** The result is the same on every node and for every retry, so a retry goes to the queue of its first attempt. */
export function fixedQueueOf({ placement }: TopicLayout, keys: QueueKeys): number {
  const { fixedCount, orderedCount } = placement;
  if (keys.queueId !== undefined) return keys.queueId % fixedCount;
  if (keys.messageGroup === undefined) return crc32(keys.messageId) % fixedCount;
  return queueOfGroup(keys.messageGroup, Math.min(orderedCount || fixedCount, fixedCount));
}
