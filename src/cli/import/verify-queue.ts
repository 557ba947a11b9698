/**
 * Compares one queue of RocketMQ with its copies here, message by message and in constant memory.
 *
 * The marks of imported messages say which two to compare. The import's progress proves nothing here: it only tells why
 * a message is absent.
 */
import { createHash, type Hash } from 'node:crypto';
import { messagesThere } from '../../client/rocketmq/queue-messages.ts';
import type { SourceCluster } from '../../client/rocketmq/source-cluster.ts';
import type { QueuePart } from '../../client/stored-queues.ts';
import {
  decodeMessageRecords,
  messageIdOf,
  type StoredMessage,
} from '../../protocol/message/message-record.ts';
import { isExportedBy, sourcePlaceOf } from '../../protocol/message/migration-marks.ts';
import { type PlannedQueue, progressOf } from './plan.ts';
import { requireUnderstood } from './readiness.ts';
import { differenceOf } from './verify-contents.ts';

/** `changed`: a consumer gets something else. `surplus`: here twice, out of order, or not at RocketMQ. */
export type Fault = 'missing' | 'changed' | 'surplus' | 'toCome';

export interface Finding {
  readonly fault: Fault;
  readonly queue: PlannedQueue;
  /** The message's offset at RocketMQ. */
  readonly offset: number;
  readonly messageId: string;
  /** For `changed`: the first thing that differs. */
  readonly differsIn?: string;
}

export interface Side {
  readonly count: number;
  /** SHA-256 of ids and bodies, each after its length, in the order of the queue. */
  readonly digest: string;
}

/** Why messages were not compared. */
export interface Uncompared {
  /** Messages that were not imported, because every group had consumed them, or because of `--from latest`. */
  notWanted: number;
  /** Messages removed by retention or a purge. */
  removedHere: number;
  removedThere: number;
  /** Messages that were first stored here. */
  exported: number;
}

/** How a group's position here differs from its offset at RocketMQ. */
export interface Shift {
  readonly offset: number;
  /** Messages that the group has consumed at RocketMQ and not passed here. */
  behindCount: number;
  /** Messages that the group has passed here and not consumed at RocketMQ. */
  aheadCount: number;
}

export interface QueueReport {
  readonly queue: PlannedQueue;
  /** The queue here that has the messages of the RocketMQ queue; null if there is none. */
  readonly hereQueueId: number | null;
  /** The offsets at RocketMQ that were read. */
  readonly from: number;
  readonly end: number;
  readonly there: Side;
  readonly here: Side;
  readonly faults: Readonly<Record<Fault, number>>;
  readonly uncompared: Readonly<Uncompared>;
  /** The shift of each group. */
  readonly shifts: ReadonlyMap<string, Readonly<Shift>>;
}

export interface QueueFacts {
  readonly queue: PlannedQueue;
  /** The offsets at RocketMQ when the verification began. */
  readonly min: number;
  readonly end: number;
  /** The group whose retries the queue holds. It consumes them at RocketMQ until it stops there, and the import leaves those out. */
  readonly retriesOf: string | null;
  /** Offsets at RocketMQ, by group. */
  readonly offsets: ReadonlyMap<string, number>;
  /** The queues of the same topic here. */
  readonly parts: readonly QueuePart[];
  /** The export ids of this cluster. */
  readonly exportIds: readonly string[];
}

class Digest {
  count = 0;
  readonly #hash: Hash = createHash('sha256');

  add(message: StoredMessage): void {
    const id = messageIdOf(message) ?? '';
    this.#hash.update(`${id.length} ${id} ${message.body.length} `).update(message.body);
    this.count++;
  }

  end(): Side {
    return { count: this.count, digest: this.#hash.digest('hex') };
  }
}

export class QueueComparison {
  readonly #source: SourceCluster;
  readonly #facts: QueueFacts;
  readonly #report: (finding: Finding) => void;
  readonly #there = new Digest();
  readonly #here = new Digest();
  readonly #faults: Record<Fault, number> = { missing: 0, changed: 0, surplus: 0, toCome: 0 };
  readonly #uncompared: Uncompared;
  readonly #shifts = new Map<string, Shift>();
  /** The first offset that must be here. */
  readonly #wantedFrom: number;
  /** The range that the import claims to have copied, and how many messages have left the destination queue. */
  readonly #claimed: { readonly from: number; readonly to: number; readonly removedCount: number };
  #hereQueueId: number | null = null;
  #from: number | null = null;
  #messages: AsyncGenerator<StoredMessage, void> | null = null;
  #next: StoredMessage | null = null;
  #scouted: readonly StoredMessage[] = [];

  constructor(source: SourceCluster, facts: QueueFacts, report: (finding: Finding) => void) {
    const { queue, min, end, offsets, parts } = facts;
    this.#source = source;
    this.#facts = facts;
    this.#report = report;
    this.#uncompared = { notWanted: 0, removedHere: 0, removedThere: min, exported: 0 };
    for (const [group, offset] of offsets)
      this.#shifts.set(group, { offset, behindCount: 0, aheadCount: 0 });
    const [claimed] = parts.flatMap(({ topic, queue: { queueId, min: hereMin } }) => {
      const row = progressOf(topic.imports, queue);
      if (row?.queueId !== queueId) return [];
      return { from: row.sourceFirst, to: row.sourceNext, removedCount: hereMin - row.first };
    });
    this.#claimed = claimed ?? { from: end, to: 0, removedCount: 0 };
    const starts = { earliest: min, unconsumed: queue.unconsumed, latest: this.#claimed.from };
    this.#wantedFrom = facts.retriesOf !== null ? queue.unconsumed : starts[queue.begins];
  }

  /** Takes the next message here that is marked as imported from `offset` of this queue. */
  async take(part: QueuePart, copy: StoredMessage, offset: number): Promise<void> {
    const { min, end } = this.#facts;
    this.#hereQueueId ??= part.queue.queueId;
    if (offset >= end) return;
    // Queues are read side by side, so only one of them may move the reader.
    if (part.queue.queueId !== this.#hereQueueId) return this.#surplus(offset, copy);
    if (offset >= min && (await this.#isOfLostMessage(copy, offset))) {
      this.#uncompared.removedThere++;
      return;
    }
    this.#notePositions(part, copy, offset);
    if (offset < min) return;
    const original = await this.#readUntil(offset);
    if (original?.queueOffset !== offset) {
      if ((await this.#source.first(this.#facts.queue)) <= offset) this.#surplus(offset, copy);
      else this.#uncompared.removedThere++;
      return;
    }
    this.#next = null;
    this.#there.add(original);
    this.#here.add(copy);
    requireUnderstood(this.#facts.queue, this.#facts.retriesOf, original);
    const differsIn = differenceOf(original, copy);
    if (differsIn !== null) this.#fault('changed', original, offset, { differsIn });
  }

  /** Whether RocketMQ has given the copy's offset to another message. That one is compared with its own copy, or is missing. */
  async #isOfLostMessage(copy: StoredMessage, offset: number): Promise<boolean> {
    const storedAtMs = sourcePlaceOf(copy)?.sourceStoredAtMs;
    if (storedAtMs === undefined) return false;
    if (this.#messages !== null) this.#next ??= (await this.#messages.next()).value ?? null;
    const there = this.#next?.queueOffset === offset ? this.#next : await this.#scout(offset);
    return there !== null && there.storeTimestampMs !== storedAtMs;
  }

  /** Reads a message without passing the ones before it. */
  async #scout(offset: number): Promise<StoredMessage | null> {
    if (!this.#scouted.some(({ queueOffset }) => queueOffset === offset)) {
      const { records } = await this.#source.pull(this.#facts.queue, offset, 0);
      this.#scouted = decodeMessageRecords(records);
    }
    return this.#scouted.find(({ queueOffset }) => queueOffset === offset) ?? null;
  }

  /** Must run after all queues of the topic here were read. */
  async end(): Promise<QueueReport> {
    const { queue, end } = this.#facts;
    await this.#readUntil(end);
    this.#scouted = [];
    return {
      queue,
      hereQueueId: this.#hereQueueId,
      from: this.#from ?? end,
      end,
      there: this.#there.end(),
      here: this.#here.end(),
      faults: this.#faults,
      uncompared: this.#uncompared,
      shifts: this.#shifts,
    };
  }

  /** Passes the messages before the offset, none of which is here. @returns the next message */
  async #readUntil(offset: number): Promise<StoredMessage | null> {
    const { queue, min, end } = this.#facts;
    if (this.#messages === null) {
      this.#from = Math.max(min, Math.min(this.#wantedFrom, offset));
      this.#uncompared.notWanted += this.#from - min;
      this.#messages = messagesThere(this.#source, queue, this.#from, end);
    }
    for (;;) {
      this.#next ??= (await this.#messages.next()).value ?? null;
      if (this.#next === null || this.#next.queueOffset >= offset) return this.#next;
      this.#absent(this.#next);
      this.#next = null;
    }
  }

  #absent(message: StoredMessage): void {
    const { exportIds, retriesOf } = this.#facts;
    const [at, claimed, uncompared] = [message.queueOffset, this.#claimed, this.#uncompared];
    // Retention removes only from the front.
    const mayBeRemoved = this.#here.count === 0 && uncompared.removedHere < claimed.removedCount;
    if (exportIds.some((exportId) => isExportedBy(exportId, message))) uncompared.exported++;
    else if (retriesOf !== null && at < this.#wantedFrom) uncompared.notWanted++;
    else if (mayBeRemoved && at >= claimed.from && at < claimed.to) {
      uncompared.removedHere++;
      for (const shift of this.#shifts.values()) if (at >= shift.offset) shift.aheadCount++;
    } else {
      requireUnderstood(this.#facts.queue, retriesOf, message);
      this.#there.add(message);
      this.#fault(at < claimed.to ? 'missing' : 'toCome', message);
    }
  }

  #notePositions({ queue }: QueuePart, copy: StoredMessage, offset: number): void {
    for (const { group, first } of queue.groups) {
      const shift = this.#shifts.get(group);
      if (shift === undefined) continue;
      if (offset < shift.offset && copy.queueOffset >= first) shift.behindCount++;
      if (offset >= shift.offset && copy.queueOffset < first) shift.aheadCount++;
    }
  }

  #surplus(offset: number, copy: StoredMessage): void {
    this.#here.add(copy);
    this.#fault('surplus', copy, offset);
  }

  #fault(
    fault: Fault,
    message: StoredMessage,
    offset: number = message.queueOffset,
    more: Pick<Finding, 'differsIn'> = {},
  ): void {
    this.#faults[fault]++;
    const messageId = messageIdOf(message) ?? '';
    this.#report({ fault, queue: this.#facts.queue, offset, messageId, ...more });
  }
}
