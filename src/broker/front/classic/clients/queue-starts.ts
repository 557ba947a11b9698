/** What each connection has been told about its start in a queue. */
import type { Clock } from '../../../../io/clock.ts';
import { READERS } from '../../../common/limits/pull.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';

interface Queue {
  readonly topic: string;
  readonly queueId: number;
}

type GroupQueue = Queue & { readonly group: string };

interface Entry {
  readonly value: number;
  /** Expiry time, on the monotonic clock. */
  readonly untilMs: number;
}

/** In place of the offset to which a member was moved. */
const SERVED = -1;

/** Invariant: all entries are keyed weakly by their connection, so they end with it. */
export class QueueStarts {
  readonly #clock: Clock;
  readonly #entries = new WeakMap<object, Map<string, Entry>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Limits the start of a client that was told its group has no offset. Its next request asks where to start, and names no group.
   */
  limit(connection: object, { queueId, topic }: Queue, latestOffset: number): void {
    this.#set(connection, `${queueId} ${topic}`, latestOffset, READERS.startQuestionMs);
  }

  /** Applies the limit that `limit` has set, once. */
  limited(connection: object, { queueId, topic }: Queue, offset: number): number {
    const key = `${queueId} ${topic}`;
    const latestOffset = this.#get(connection, key) ?? offset;
    this.#entries.get(connection)?.delete(key);
    this.tell(connection, { queueId, topic }, Math.min(offset, latestOffset));
    return Math.min(offset, latestOffset);
  }

  tell(connection: object, { queueId, topic }: Queue, offset: number): void {
    this.#set(connection, `told ${queueId} ${topic}`, offset, READERS.startQuestionMs);
  }

  /**
   * Whether the broker has just told the client this offset. True only once, because after any answer the offset may
   * come from the client's file.
   */
  takeTold(connection: object, { queueId, topic }: Queue, offset: number): boolean {
    const key = `told ${queueId} ${topic}`;
    const told = this.#get(connection, key);
    this.#entries.get(connection)?.delete(key);
    return told === offset;
  }

  /** A broadcasting member was told to drop the queue, and to go on at this offset. */
  noteMoved(connection: object, queue: GroupQueue, offset: number): void {
    this.#set(connection, `moved ${keyOf(queue)}`, offset, Number.POSITIVE_INFINITY);
  }

  /** null: the member was not moved, or has been served since. */
  movedTo(connection: object, queue: GroupQueue): number | null {
    const offset = this.#get(connection, `moved ${keyOf(queue)}`) ?? SERVED;
    return offset === SERVED ? null : offset;
  }

  wasEverMoved(connection: object, queue: GroupQueue): boolean {
    return this.#get(connection, `moved ${keyOf(queue)}`) !== undefined;
  }

  /** The member reads the queue again. */
  noteServed(connection: object, queue: GroupQueue): void {
    if (this.movedTo(connection, queue) !== null) this.noteMoved(connection, queue, SERVED);
  }

  /** Whether the start of a broadcasting member in this queue was checked lately. */
  isChecked(connection: object, queue: GroupQueue): boolean {
    return this.#get(connection, keyOf(queue)) !== undefined;
  }

  /** Records the answer to a broadcasting member's pull. Another topic number calls for a new check. */
  pulled(connection: object, queue: GroupQueue, topicNumber: number, wasChecked: boolean): void {
    const key = keyOf(queue);
    if (wasChecked) this.#set(connection, key, topicNumber, READERS.recheckMs);
    else if (this.#get(connection, key) !== topicNumber) this.#entries.get(connection)?.delete(key);
  }

  #get(connection: object, key: string): number | undefined {
    const entry = this.#entries.get(connection)?.get(key);
    return entry !== undefined && this.#clock.monotonicMs() < entry.untilMs
      ? entry.value
      : undefined;
  }

  #set(connection: object, key: string, value: number, forMs: number): void {
    const entries = this.#entries.get(connection) ?? new Map<string, Entry>();
    if (entries.size >= LIMITS.commitsRememberedMax) entries.clear();
    entries.set(key, { value, untilMs: this.#clock.monotonicMs() + forMs });
    this.#entries.set(connection, entries);
  }
}

/** Names have no blanks. */
function keyOf({ group, queueId, topic }: GroupQueue): string {
  return `${queueId} ${topic} ${group}`;
}
