/** Keeps the runs of the queues in use, because every send and pull asks for one. */
import { LruCache } from '../../../../base/lru-cache.ts';
import {
  PHYSICAL_OFFSETS_PER_INCARNATION,
  QUEUE_OFFSETS_PER_INCARNATION,
} from '../../../../protocol/fork-offsets.ts';
import { QUEUE_RUNS_MAX } from '../../limits.ts';
import type { Tables } from '../../tables/tables.ts';
import { ownSpansOf } from '../placement/own-spans.ts';
import { Runs } from './runs.ts';
import { ShownQueue } from './shown-queue.ts';
import { incarnationEnds, queueEnds } from './tables.ts';

/** Valid for one incarnation: the rows change only when it ends, and a topic's number is never used again. */
export class Forks {
  readonly tables: Tables;
  readonly incarnation: number;
  readonly log: Runs;
  readonly #ofNewQueue: Runs;
  readonly #byQueue = new LruCache<string, Runs>(QUEUE_RUNS_MAX);

  constructor(tables: Tables, incarnation: number) {
    this.tables = tables;
    this.incarnation = incarnation;
    const ends = incarnation === 0 ? [] : [...tables.of(incarnationEnds).rows()];
    this.log = new Runs(ends, incarnation, PHYSICAL_OFFSETS_PER_INCARNATION);
    this.#ofNewQueue = new Runs([], incarnation, QUEUE_OFFSETS_PER_INCARNATION);
  }

  queue(topic: string, queueId: number): Runs {
    if (this.incarnation === 0) return this.#ofNewQueue;
    const topicNumber = this.tables.topics.get(topic)?.number ?? 0;
    const key = `${topicNumber} ${queueId}`;
    const known = this.#byQueue.get(key);
    if (known !== undefined) return known;
    const runs = queueRuns(this.tables, topicNumber, queueId, this.incarnation);
    this.#byQueue.set(key, runs);
    return runs;
  }
}

/** Reads only rows, so it may be used while an entry is applied. */
export function shownQueueOf(
  tables: Tables,
  topic: string,
  queueId: number,
  incarnation: number,
): ShownQueue {
  const topicNumber = tables.topics.get(topic)?.number ?? 0;
  const runs = queueRuns(tables, topicNumber, queueId, incarnation);
  const { next } = tables.queues.range(topicNumber, queueId);
  return new ShownQueue(ownSpansOf(tables, topic, queueId), runs, next);
}

function queueRuns(
  tables: Tables,
  topicNumber: number,
  queueId: number,
  incarnation: number,
): Runs {
  const ends = incarnation === 0 ? [] : [...tables.of(queueEnds).rows({ topicNumber, queueId })];
  return new Runs(ends, incarnation, QUEUE_OFFSETS_PER_INCARNATION);
}
