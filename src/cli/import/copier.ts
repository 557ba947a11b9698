/**
 * Copies queues of RocketMQ. The position in each queue is stored in the same log entry as its messages, so this
 * process may die at any moment, and a second importer does no harm.
 *
 * Each poll only checks an idle queue: the importer wakes it when it sees new messages.
 */

import pLimit, { type LimitFunction } from 'p-limit';
import { viewOf } from '../../base/bytes.ts';
import { SourceError } from '../../client/rocketmq/classic-connection.ts';
import { unknownFlags } from '../../client/rocketmq/known-forms.ts';
import { nameOf } from '../../client/rocketmq/queue-messages.ts';
import {
  PULL_WAIT_MS,
  type SourceCluster,
  unlessForbidden,
} from '../../client/rocketmq/source-cluster.ts';
import type { Clock } from '../../io/clock.ts';
import { BrokerError, type ImportProgress } from '../../protocol/broker-api.ts';
import { hasReason } from '../../protocol/failures/reasons.ts';
import {
  decodeMessageRecord,
  QUEUE_OFFSET_AT,
  SYS_FLAG_AT,
} from '../../protocol/message/message-record.ts';
import { isExportedBy, MIGRATION_PROPERTY } from '../../protocol/message/migration-marks.ts';
import type { WithIds } from '../../protocol/requests/item-ids.ts';
import { Pace } from '../invocation/pace.ts';
import { Anchors } from './anchors.ts';
import { type Destination, REQUESTS_AT_ONCE_MAX } from './destination.ts';
import { type PlannedQueue, type PlannedTopic, progressOf } from './plan.ts';
import { requireUnderstood } from './readiness.ts';

/** RocketMQ pulls that are combined into one request to mq-raft, up to its message limit. */
const GATHERED_PULLS_MAX = 16;
const GATHERED_BYTES_MAX = 512 * 1024;
/** Queues that have just had messages wait for more in a long poll. */
export const LONG_POLLS_MAX = 128;
/** RocketMQ's 16 retries take 4 h 46 min, so a retried message is younger than this unless the group was lagging. */
const RETRIES_MS = 5 * 3_600_000;

export interface CopierOptions {
  readonly source: SourceCluster;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Skip messages that are too large; otherwise the first one ends the import. */
  readonly leavesOutLarge: boolean;
  /** Messages per second; null: no limit. */
  readonly rate: number | null;
  readonly note: (text: string) => void;
}

/** A queue of RocketMQ that is being imported. */
export interface Follower extends WithIds {
  readonly topic: string;
  readonly retriesOf: string | null;
  readonly queue: PlannedQueue;
  /** Offsets at RocketMQ: where the import began, where it continues, and the queue's end as last seen. */
  first: number;
  next: number;
  end: number;
  /** Held while the position is checked or copied from. */
  readonly mutex: LimitFunction;
}

export class Copier {
  copiedCount = 0;
  readonly #options: CopierOptions;
  readonly #destination: Destination;
  readonly #pace: Pace | null;
  readonly #anchors: Anchors;
  readonly #steps = pLimit(REQUESTS_AT_ONCE_MAX);
  readonly #longPolls = pLimit(LONG_POLLS_MAX);
  #exportId: string | null = null;

  constructor(options: CopierOptions, destination: Destination) {
    this.#options = options;
    this.#destination = destination;
    const { clock, rate, signal, source } = options;
    this.#anchors = new Anchors(source, clock, destination);
    this.#pace = rate === null ? null : new Pace({ environment: { clock }, signal }, rate);
  }

  /** Records where the import of the queue starts, before any message is copied: consumer offsets count from there. */
  async begin(
    { topic, ids, retriesOf }: PlannedTopic & WithIds,
    queue: PlannedQueue,
    progress: readonly ImportProgress[],
  ): Promise<Follower> {
    const end = await this.#options.source.end(queue);
    const place = { topic, ids, retriesOf, queue, end };
    const known = progressOf(progress, queue);
    const next =
      known?.sourceNext ?? (await firstOffsetOf(this.#options, queue, end, retriesOf !== null));
    const first = Math.min(next, known?.sourceFirst ?? next);
    const follower = { ...place, first, next, mutex: pLimit(1) };
    this.#anchors.resume(follower, known);
    if (known === null) await this.skipTo(follower, next);
    await this.confirm(follower);
    return follower;
  }

  /** RocketMQ may have replaced the messages of an idle queue, even if it has as many as before. */
  async confirm(follower: Follower): Promise<void> {
    // A step that is under way makes its own check.
    if (follower.mutex.activeCount > 0 || !this.#anchors.isDue(follower)) return;
    // A topic may be fenced once it is imported. A new message in it ends the import with the remedy.
    await unlessForbidden(follower.mutex(() => this.#keepsPosition(follower, false)));
  }

  /** Copies until the queue has caught up. @param goesOn returns false to end the copy early */
  async catchUp(follower: Follower, goesOn: () => boolean): Promise<void> {
    const { signal } = this.#options;
    let isCaughtUp = false;
    while (!isCaughtUp && !signal.aborted && goesOn())
      isCaughtUp = await this.#steps(() => follower.mutex(() => this.#step(follower)));
  }

  /** @returns whether a message came in time; false at once if too many queues wait already */
  async awaitMore({ queue, next }: Follower): Promise<boolean> {
    if (this.#longPolls.activeCount >= LONG_POLLS_MAX) return false;
    const poll = () => this.#options.source.pull(queue, next, PULL_WAIT_MS, { countMax: 1 });
    try {
      return (await this.#longPolls(poll)).records.length > 0;
    } catch (error) {
      // No message is known to be left behind. If one is, the next look finds it, and its pull gets the error.
      if (error instanceof SourceError) return false;
      throw error;
    }
  }

  skipTo(follower: Follower, offset: number): Promise<boolean> {
    return this.#store(follower, offset, []);
  }

  /** @returns whether the queue has caught up */
  async #step(follower: Follower): Promise<boolean> {
    const { note } = this.#options;
    const { queue, next: before } = follower;
    const read = await this.#read(queue, before);
    if (read === null) return false;
    const { parts, next, min, end } = read;
    const place = nameOf(queue);
    follower.end = end;
    if (!(await this.#keepsPosition(follower, parts.length > 0))) return false;
    const last = parts.at(-1);
    if (last !== undefined) {
      const own = await this.#withoutExported(parts);
      for (const part of own) requireCopyable(follower, part);
      await this.#pace?.take(own.length);
      const isOurs = await this.#storeAll(follower, next, own);
      if (isOurs) this.#anchors.advance(follower, decodeMessageRecord(last));
    } else if (next > before) {
      const what = min > before ? 'has deleted' : 'cannot read';
      note(`${place}: RocketMQ ${what} messages before they were imported; continuing at ${next}`);
      await this.skipTo(follower, next);
    } else if (end > before) {
      throw new SourceError(`${place}: RocketMQ does not return the message at ${before}`);
    }
    return follower.next >= end;
  }

  /** Moves the position if RocketMQ has lost imported messages, or shows them again. @returns whether it holds */
  async #keepsPosition(follower: Follower, isCopying: boolean): Promise<boolean> {
    const { next, queue } = follower;
    const from = await this.#anchors.check(follower, isCopying);
    if (from === null) return true;
    if (from === next || !(await this.skipTo(follower, from))) return false;
    const what = from < next ? 'has lost' : 'again shows';
    this.#options.note(
      `${nameOf(queue)}: RocketMQ ${what} messages that were already imported; continuing at ${from}`,
    );
    follower.first = Math.min(follower.first, from);
    this.#anchors.rewound(follower);
    return false;
  }

  /** Leaves out what `mq-raft export` has copied from this cluster. Copies from another cluster are ordinary messages. */
  async #withoutExported(parts: readonly Buffer[]): Promise<readonly Buffer[]> {
    if (!parts.some((part) => part.includes(MARK_NAME))) return parts;
    // An export saves its id before it sends, and never changes it.
    const exportId = this.#exportId ?? (await this.#destination.exportId());
    if (exportId === null) return parts;
    this.#exportId = exportId;
    return parts.filter((part) => !isExportedBy(exportId, decodeMessageRecord(part)));
  }

  /**
   * Combines several pulls: RocketMQ returns few messages at a time, and each request to mq-raft waits for a majority
   * sync.
   *
   * @returns null if the queue has lost its end between two of them
   */
  async #read(queue: PlannedQueue, from: number) {
    const { source } = this.#options;
    let last = await source.pull(queue, from, 0);
    const parts = partsOf(last.records);
    const seams: (readonly [offset: number, record: Buffer])[] = [];
    let sizeBytes = last.records.length;
    while (last.records.length > 0 && last.next < last.end) {
      if (seams.length + 1 === GATHERED_PULLS_MAX || sizeBytes >= GATHERED_BYTES_MAX) break;
      const more = await source.pull(queue, last.next, 0);
      if (more.records.length === 0) break;
      for (const record of parts.slice(-1)) seams.push([last.next - 1, record]);
      parts.push(...partsOf(more.records));
      sizeBytes += more.records.length;
      last = more;
    }
    const checks = seams.map(([offset, record]) =>
      this.#anchors.isStillThere(queue, offset, decodeMessageRecord(record)),
    );
    return (await Promise.all(checks)).every(Boolean) ? { ...last, parts } : null;
  }

  /** @returns false if the import was at another position; `follower.next` then has that position */
  async #storeAll(
    follower: Follower,
    next: number,
    parts: readonly Uint8Array[],
  ): Promise<boolean> {
    const { leavesOutLarge, note } = this.#options;
    try {
      return await this.#store(follower, next, parts);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      const isTooLarge = error.code === 'bodyTooLarge';
      if (!isTooLarge && !hasReason(error, 'batchAboveStandbyLag')) throw error;
      const half = parts.length >> 1;
      const middle = half === 0 ? undefined : parts[half];
      if (middle !== undefined) {
        return (
          (await this.#storeAll(follower, offsetOf(middle), parts.slice(0, half))) &&
          this.#storeAll(follower, next, parts.slice(half))
        );
      }
      if (!isTooLarge || !leavesOutLarge) throw error;
      note(`${error.message} It is left out.`);
      return this.skipTo(follower, next);
    }
  }

  async #store(
    follower: Follower,
    sourceNext: number,
    parts: readonly Uint8Array[],
  ): Promise<boolean> {
    const { topic, ids, queue, next: expected } = follower;
    const { source, queueId: sourceQueueId, toQueueId: queueId } = queue;
    const { isStored, progress } = await this.#destination.ask({
      kind: 'importMessages',
      topic,
      ids,
      queueId,
      source,
      sourceQueueId,
      expected,
      sourceNext,
      records: Buffer.concat(parts),
    });
    // The stored position differs from `sourceNext` if another importer has advanced it.
    follower.next = progressOf(progress, queue)?.sourceNext ?? expected;
    if (follower.next === sourceNext) this.copiedCount += parts.length;
    if (!isStored || parts.length > 0) this.#anchors.forget(follower);
    return isStored && follower.next === sourceNext;
  }
}

/** Where the import of a queue starts. */
export async function firstOffsetOf(
  { clock, source }: Pick<CopierOptions, 'clock' | 'source'>,
  queue: PlannedQueue,
  end: number,
  isRetries: boolean,
): Promise<number> {
  if (queue.begins === 'latest' || end === 0) return end;
  const first = await source.first(queue);
  if (queue.begins === 'earliest') return first;
  const from = Math.min(end, Math.max(first, queue.unconsumed));
  if (isRetries || from === first) return from;
  const recent = await source.atTime(queue, clock.wallMs() - RETRIES_MS);
  return Math.max(first, Math.min(from, recent));
}

/** Decodes only the records that can be a problem. @throws CliError */
function requireCopyable({ queue, retriesOf }: Follower, record: Buffer): void {
  const sysFlag = record.readInt32BE(SYS_FLAG_AT);
  if (retriesOf !== null || unknownFlags({ sysFlag }).length > 0)
    requireUnderstood(queue, retriesOf, decodeMessageRecord(record));
}

const MARK_NAME = Buffer.from(MIGRATION_PROPERTY);

const offsetOf = (record: Uint8Array): number =>
  Number(viewOf(record).getBigUint64(QUEUE_OFFSET_AT));

/** Splits the bytes into records, each of which begins with its size. */
function partsOf(records: Uint8Array): Buffer[] {
  const bytes = Buffer.from(records.buffer, records.byteOffset, records.length);
  const parts: Buffer[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + Math.max(1, bytes.readUInt32BE(at));
    parts.push(bytes.subarray(at, end));
    at = end;
  }
  return parts;
}

/** Transient errors: RocketMQ is unreachable, or mq-raft has no leader, no space or a standby that is behind. */
export function isPassing(error: unknown): error is BrokerError | SourceError {
  if (error instanceof SourceError) return error.remedy === null;
  return (
    error instanceof BrokerError &&
    ['busy', 'timeout', 'diskFull', 'standbyBehind'].includes(error.code)
  );
}
