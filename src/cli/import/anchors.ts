/**
 * Notices when the offsets of a RocketMQ queue have come to mean other messages: after a crash, under a new master, or in
 * a topic that was made again. A queue loses only its end. So if the message before the position is still there after a
 * read, nothing before the position has changed.
 */
import { messagesThere } from '../../client/rocketmq/queue-messages.ts';
import type { SourceCluster } from '../../client/rocketmq/source-cluster.ts';
import type { Clock } from '../../io/clock.ts';
import type { ImportProgress } from '../../protocol/broker-api.ts';
import {
  decodeMessageRecord,
  messageIdOf,
  type StoredMessage,
} from '../../protocol/message/message-record.ts';
import type { Destination, Stamp } from './destination.ts';
import { type PlannedQueue, progressOf } from './plan.ts';

/** The check of an idle queue reads a message, so a queue that ends in a large one is not checked at every poll. */
const IDLE_BYTES_PER_MS = 16;

/** How far a queue is imported. */
export interface Position {
  readonly topic: string;
  readonly queue: PlannedQueue;
  readonly next: number;
  end: number;
}

interface Anchor {
  /** The last message that is known to have preceded the position. */
  readonly stamp: Stamp | null;
  /** Messages that were copied may lie ahead: a restarted master in controller mode shows its last ones late. */
  readonly isRewound: boolean;
  /** At which position and in which session RocketMQ had the message. */
  readonly seen?: {
    readonly next: number;
    readonly session: object | null;
    readonly dueMs: number;
  };
}

export class Anchors {
  readonly #source: SourceCluster;
  readonly #clock: Clock;
  readonly #destination: Destination;
  readonly #anchors = new WeakMap<Position, Anchor>();

  constructor(source: SourceCluster, clock: Clock, destination: Destination) {
    this.#source = source;
    this.#clock = clock;
    this.#destination = destination;
  }

  /** @param saved null: the import of the queue begins */
  resume(position: Position, saved: ImportProgress | null): Anchor {
    const stamp = saved?.last ?? null;
    const anchor = {
      stamp,
      isRewound: saved !== null && stamp === null && saved.next > saved.first,
    };
    this.#anchors.set(position, anchor);
    return anchor;
  }

  /** The next check starts from the saved progress. */
  forget(position: Position): void {
    this.#anchors.delete(position);
  }

  /** @param last the last message of a read that is stored */
  advance(position: Position, last: StoredMessage): void {
    const seen = this.#seen(position, last);
    this.#anchors.set(position, {
      stamp: stampOf(last, position.next - 1),
      isRewound: false,
      seen,
    });
  }

  isDue(position: Position): boolean {
    const seen = this.#anchors.get(position)?.seen;
    if (seen?.next !== position.next || position.end < position.next) return true;
    const isSameSession = seen.session === this.#source.sessionOf(position.queue.broker);
    return !isSameSession || this.#clock.monotonicMs() >= seen.dueMs;
  }

  /**
   * @param isCopying messages from the position on were just read, and are about to be stored
   * @returns the offset at which the import must continue instead; null if the position holds
   */
  async check(position: Position, isCopying: boolean): Promise<number | null> {
    const { queue, next } = position;
    const anchor = this.#anchors.get(position) ?? (await this.#saved(position));
    let { stamp } = anchor;
    let before: StoredMessage | null = null;
    if (next > 0) {
      const read = await this.#read(queue, next - 1);
      position.end = read.end;
      before = read.message;
      const older = stamp === null || stamp.offset === next - 1 ? null : stamp.offset;
      const own = older === null ? read : await this.#read(queue, older);
      if (read.end < next || (stamp !== null && (await this.#isReplaced(queue, stamp, own))))
        return this.#lostFrom(position, stamp);
      if (before !== null) stamp = stampOf(before, next - 1);
    }
    this.#anchors.set(position, { ...anchor, stamp, seen: this.#seen(position, before) });
    if (!anchor.isRewound || !isCopying) return null;
    const { keptEnd } = await this.#compareCopies(position);
    return keptEnd !== null && keptEnd > next ? keptEnd : null;
  }

  /** Whether RocketMQ still has a message that it has just given. */
  async isStillThere(queue: PlannedQueue, offset: number, given: StoredMessage): Promise<boolean> {
    const read = await this.#read(queue, offset);
    return read.end > offset && !(await this.#isReplaced(queue, stampOf(given, offset), read));
  }

  #seen({ queue, next }: Position, message: StoredMessage | null) {
    const dueMs = this.#clock.monotonicMs() + (message?.body.length ?? 0) / IDLE_BYTES_PER_MS;
    return { next, session: this.#source.sessionOf(queue.broker), dueMs };
  }

  async #saved(position: Position): Promise<Anchor> {
    const { topic, queue } = position;
    const { progress } = await this.#destination.ask({ kind: 'importProgress', topic });
    return this.resume(position, progressOf(progress, queue));
  }

  async #read(queue: PlannedQueue, offset: number) {
    const { records, next, min, end } = await this.#source.pull(queue, offset, 0, { countMax: 1 });
    const isThere = records.length > 0 && next === offset + 1;
    return { message: isThere ? decodeMessageRecord(records) : null, min, end };
  }

  /** Retention and compaction leave no message at the offset, and no newer one before it. */
  async #isReplaced(
    queue: PlannedQueue,
    stamp: Stamp,
    { message, min }: { readonly message: StoredMessage | null; readonly min: number },
  ): Promise<boolean> {
    if (message !== null) return !fits(stamp, message);
    if (min >= stamp.offset) return false;
    const { value: first } = await messagesThere(this.#source, queue, min, stamp.offset).next();
    return first !== undefined && first.storeTimestampMs > stamp.storedAtMs;
  }

  /** The local copies give the exact position. Store times do not, because a new master has another clock. */
  async #lostFrom(position: Position, stamp: Stamp | null): Promise<number> {
    const { queue, end } = position;
    // A slave may only be lagging, which is not a loss.
    await this.#source.masterSettings(queue.broker);
    const { keptEnd, lostFrom } = await this.#compareCopies(position);
    const from = keptEnd ?? Math.min(lostFrom, end, await this.#firstAfter(queue, stamp));
    // Another import has copied the new messages already.
    if (from === position.next) this.rewound(position);
    return from;
  }

  /** The position has moved to the offset that `check` returned. */
  rewound(position: Position): void {
    this.#anchors.set(position, { stamp: null, isRewound: true });
  }

  /** @returns one past the last copy that RocketMQ still has, if any; and the lowest offset of the copies after it */
  async #compareCopies({ topic, queue }: Position) {
    const min = await this.#source.first(queue);
    let lostFrom = Number.POSITIVE_INFINITY;
    for await (const page of this.#destination.copiesOf(topic, queue)) {
      const copies = new Map<number, Stamp>();
      // An offset that was copied again belongs to its later copy.
      for (const copy of page) {
        if (copy.offset >= lostFrom) continue;
        copies.set(copy.offset, copy);
        lostFrom = copy.offset;
      }
      const [newest] = copies.values();
      if (newest === undefined) continue;
      let keptEnd: number | null = null;
      const from = Math.max(min, lostFrom);
      for await (const each of messagesThere(this.#source, queue, from, newest.offset + 1)) {
        const copy = copies.get(each.queueOffset);
        if (copy !== undefined && fits(copy, each)) keptEnd = each.queueOffset + 1;
      }
      if (keptEnd !== null) return { keptEnd, lostFrom };
      const { value: first } = await messagesThere(this.#source, queue, min).next();
      const isAllNew = first === undefined || first.storeTimestampMs > newest.storedAtMs;
      if (isAllNew || lostFrom <= min) return { keptEnd, lostFrom: min };
    }
    return { keptEnd: null, lostFrom };
  }

  /** The first message that is newer than the stamp, or takes its place. */
  async #firstAfter(queue: PlannedQueue, stamp: Stamp | null): Promise<number> {
    if (stamp === null) return Number.POSITIVE_INFINITY;
    const [source, { offset, storedAtMs }] = [this.#source, stamp];
    const newer = Math.max(await source.first(queue), await source.atTime(queue, storedAtMs + 1));
    // If all messages of the queue are older, RocketMQ 4 answers with the last one.
    const { message } = await this.#read(queue, newer);
    const isOld = message !== null && message.storeTimestampMs <= storedAtMs;
    return Math.min(isOld ? newer + 1 : newer, offset);
  }
}

/** @param offset where the queue has the message. The record names another if its broker, as a slave, has missed the topic's deletion */
function stampOf(message: StoredMessage, offset: number): Stamp {
  return { offset, storedAtMs: message.storeTimestampMs, messageId: messageIdOf(message) };
}

function fits({ storedAtMs, messageId }: Stamp, message: StoredMessage): boolean {
  const isSameId = messageId === undefined || messageId === messageIdOf(message);
  return isSameId && storedAtMs === message.storeTimestampMs;
}
