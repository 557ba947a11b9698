import { LruCache } from '../../../../base/lru-cache.ts';
import type { QueueOffset } from '../../../../base/units.ts';
import { PROGRESS_CACHE_MAX } from '../../limits.ts';
import type { Tables } from '../../tables/tables.ts';
import { replays } from './replay-table.ts';

/** Earlier results, so that each row is read once. They stay true: only rows of removed letters are deleted. */
const known = new WeakMap<Tables, LruCache<string, QueueOffset>>();

/** The first dead letter that is not replayed. In any other topic this is the first message. */
export function firstUnreplayed(tables: Tables, topicNumber: number, queueId: number): QueueOffset {
  const cache = known.get(tables) ?? new LruCache<string, QueueOffset>(PROGRESS_CACHE_MAX);
  known.set(tables, cache);
  const [key, queue] = [`${topicNumber} ${queueId}`, { topicNumber, queueId }];
  const { min } = tables.queues.range(topicNumber, queueId);
  let at = tables.queues.messageFrom(topicNumber, queueId, cache.get(key) ?? 0);
  for (const { queueOffset } of tables.of(replays).rows(queue, { ...queue, queueOffset: at })) {
    if (queueOffset !== at) break;
    at = tables.queues.messageFrom(topicNumber, queueId, at + 1);
  }
  if (at > min) cache.set(key, at);
  return at;
}
