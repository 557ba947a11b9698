/** The part of the page's API (api.ts) that searches and downloads messages. */
import type { DeliveredMessage } from '../protocol/broker-api.ts';
import type { Incomplete } from './api-cluster.ts';

/** The decompressed body as text, truncated if long; null for a binary body. */
export interface BodyView {
  readonly text: string | null;
  readonly hex: string | null;
  readonly sizeBytes: number;
  readonly isCut: boolean;
}

/** A message must pass every filter that is not empty. */
export interface SearchQuery {
  readonly topic: string;
  /** Range of the store time, inclusive. */
  readonly fromMs?: string;
  readonly toMs?: string;
  /** Such as `paid || refunded`. */
  readonly tag?: string;
  readonly key?: string;
  readonly sql?: string;
  readonly text?: string;
  /** Default: older. */
  readonly towards?: 'older' | 'newer';
  /** `start` or `next` of an earlier step. Empty: the search covers the whole topic. */
  readonly cursor?: string;
  readonly count?: string;
}

export interface MessageRow
  extends Pick<
    DeliveredMessage,
    'keys' | 'messageId' | 'queueId' | 'queueOffset' | 'storeTimestampMs' | 'tag'
  > {
  readonly brokerGroup: string;
  /** Identifies the message in the cluster. */
  readonly at: string;
  readonly body: BodyView;
}

export interface SearchStep extends Incomplete {
  /** In the order of the search. */
  readonly rows: readonly MessageRow[];
  /** The cursors at which the step began and ended. Each works in both directions. */
  readonly start: string;
  readonly next: string;
  /** The store time that the search has reached; null if the broker groups that answered have nothing left. */
  readonly reachedMs: number | null;
  readonly readCount: number;
}

export interface RowQuery {
  readonly topic: string;
  readonly at: string;
}

export type QueuedQuery = Readonly<
  Record<'topic' | 'brokerGroup' | 'queueId' | 'queueOffset', string>
>;

/** A message that was found by id or key. It may be in no queue yet. */
export interface FoundQuery {
  readonly topic: string;
  readonly id: string;
  readonly storedMs: string;
  readonly queueOffset: string;
  readonly brokerGroup?: string;
}

export type MessageQuery = RowQuery | FoundQuery;

/** One line of a downloaded file. The fields are those of `mq-raft consume -o json`. */
export type WholeMessage = Readonly<Record<string, unknown>>;
