/** Routes that the page itself does not use. They were released, so programs may rely on them. */
import type { MessagePage, Questions } from './api.ts';

export interface ServedQuestions extends Questions {
  browse: { asks: BrowseQuery; answer: BrowsePage };
  search: { asks: ContentQuery; answer: ContentStep };
}

interface BrowseQuery {
  readonly topic: string;
  /** ms since 1970; left out: the latest messages. */
  readonly atMs?: string;
}

type Messages = Omit<MessagePage, 'mayHaveMore'>;

export interface BrowsePage extends Messages {
  /** Queues with messages in the range that were not read. */
  readonly unreadQueueCount: number;
}

export interface ContentQuery extends BrowseQuery {
  /** The text to find in the body, the keys, the tag and the values of properties. Case matters. */
  readonly text: string;
  /** The cursor from the previous step. */
  readonly cursor?: string;
}

/** Messages and bytes are those of this step; queues count from the first step. */
export interface ContentStep extends Messages {
  readonly readCount: number;
  readonly readBytes: number;
  readonly doneQueueCount: number;
  readonly queueCount: number;
  /** null: the search is complete. */
  readonly cursor: string | null;
}
