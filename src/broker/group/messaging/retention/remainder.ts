/**
 * Finds what is still owed in the oldest segments, and the last log start that leaves little enough of it to be carried
 * forward (ADR-35). The search pauses often, so its result may be outdated; `queueThin` checks it again.
 */
import { firstWhere } from '../../../../base/first-where.ts';
import type { PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import type { SegmentExtent } from '../../../../replica/replica.ts';
import type { DerivedState, QueueUnit } from '../../../../store/state/derived-state.ts';
import { Needs } from '../../../../store/state/features/keeping/needs.ts';
import { debtsOf, messagesBetween } from '../../../../store/state/features/remainder/debts.ts';
import type { Topic } from '../../../../store/state/tables/topics/topic-table.ts';
import { RETENTION } from '../../../common/limits/retention.ts';
import type { RecordSource } from '../../core/messages/message-reader.ts';
import type { Step } from './pace.ts';
import { Sieve } from './sieve.ts';

export interface OwedMessage extends QueueUnit {
  readonly queueOffset: QueueOffset;
  /** The physical offset at which the message is stored now. */
  readonly placedAt: PhysicalOffset;
}

/** A queue that keeps the log from starting later. */
export interface OwingQueue {
  readonly topic: Topic;
  readonly queueId: number;
  /** What has to be carried, by ascending offset. */
  readonly messages: readonly OwedMessage[];
  readonly sieve: Sieve;
}

export interface Remainder {
  readonly start: SegmentExtent;
  readonly queues: readonly OwingQueue[];
}

export interface SearchOptions {
  readonly replica: RecordSource & { readonly state: DerivedState };
  readonly step: Step;
}

/** @param starts ascending @returns null if each of them leaves too much */
export async function findRemainder(
  options: SearchOptions,
  starts: readonly SegmentExtent[],
): Promise<Remainder | null> {
  const search = new Search(options, starts);
  const { tables } = options.replica.state;
  for (const topic of tables.topics.all()) {
    await options.step();
    for (let queueId = 0; queueId < topic.config.queueCount; queueId++) {
      if (search.beforeOffset === 0) return null;
      await search.inQueue(topic, queueId);
    }
  }
  return search.result();
}

interface Tally {
  /** The bytes to write. */
  sizeBytes: number;
  /** Messages that are not carried yet. */
  newCount: number;
  newBytes: number;
}

/** Invariant: `#starts` ascends and only shrinks, from its end, until the remaining starts fit in the carry budget. */
class Search {
  readonly #options: SearchOptions;
  readonly #needs: Needs;
  /** The candidate log starts. Each tallies the owed messages between the previous candidate and itself. */
  readonly #starts: (Tally & { readonly start: SegmentExtent })[];
  /** How much more may be carried. */
  #countLeft: number;
  #bytesLeft: number;
  readonly #queues: OwingQueue[] = [];

  constructor(options: SearchOptions, starts: readonly SegmentExtent[]) {
    const { tables } = options.replica.state;
    this.#options = options;
    this.#needs = new Needs(tables);
    this.#starts = starts.map((start) => ({ start, sizeBytes: 0, newCount: 0, newBytes: 0 }));
    this.#countLeft = RETENTION.carriedCountMax - tables.queues.carried.count;
    this.#bytesLeft = RETENTION.carriedSizeBytesMax - tables.queues.carried.sizeBytes;
  }

  /** The last possible start; 0 if none is left. */
  get beforeOffset(): number {
    return this.#starts.at(-1)?.start.physicalOffset ?? 0;
  }

  async inQueue(topic: Topic, queueId: number): Promise<void> {
    const { replica, step } = this.#options;
    const { tables } = replica.state;
    const ids = { from: queueId, to: queueId + 1 };
    const isOwing = this.#needs.isKeptBefore(topic, this.beforeOffset, ids);
    await step();
    if (!isOwing) return;
    const end = tables.queues.firstFrom(topic.number, queueId, this.beforeOffset);
    const { unread, others } = debtsOf(tables, this.#needs, topic, queueId, end);
    const from = unread.reduce<number>((lowest, each) => Math.min(lowest, each.from), end);
    const found = new Map<QueueOffset, OwedMessage>();
    const queue = { topicNumber: topic.number, queueId };
    const sieve = new Sieve(replica, unread);
    const unsifted = messagesBetween(tables, queue, from, end);
    for (const offsets of [...others, unsifted]) {
      await step();
      for (const queueOffset of offsets) {
        const unit = tables.queues.unit(topic.number, queueId, queueOffset);
        if (unit === null) continue;
        if (unit.physicalOffset >= this.beforeOffset) break;
        const placedAt = replica.state.copyOf(unit.physicalOffset) ?? unit.physicalOffset;
        const isNew = placedAt < this.beforeOffset && !found.has(queueOffset);
        const isOwed = isNew && (offsets !== unsifted || (await sieve.isOwed(queueOffset, unit)));
        if (isOwed) {
          found.set(queueOffset, { ...unit, queueOffset, placedAt });
          this.#count(unit, placedAt);
        }
        await step();
      }
    }
    const messages = [...found.values()].sort((a, b) => a.queueOffset - b.queueOffset);
    this.#queues.push({ topic, queueId, messages, sieve });
  }

  result(): Remainder | null {
    const { logStart } = this.#options.replica.state;
    let sizeBytes = 0;
    const start = this.#starts
      .filter((each) => {
        sizeBytes += each.sizeBytes;
        const goneBytes = each.start.physicalOffset - logStart.offset;
        return sizeBytes <= goneBytes * RETENTION.carriedShareMax;
      })
      .at(-1)?.start;
    return start === undefined ? null : { start, queues: this.#queues };
  }

  /** Tallies an owed message, and drops the last candidates while the budget is exceeded. */
  #count({ physicalOffset, sizeBytes }: QueueUnit, placedAt: PhysicalOffset): void {
    const starts = this.#starts;
    const isAfter = (at: number) => starts[at]!.start.physicalOffset > placedAt; // below the length
    const tally = starts[firstWhere(0, starts.length, isAfter)]!; // the last start is after it
    tally.sizeBytes += sizeBytes;
    if (placedAt !== physicalOffset) return;
    tally.newCount++;
    tally.newBytes += sizeBytes;
    this.#countLeft--;
    this.#bytesLeft -= sizeBytes;
    while (this.#countLeft < 0 || this.#bytesLeft < 0) {
      const given = starts.pop();
      if (given === undefined) return;
      this.#countLeft += given.newCount;
      this.#bytesLeft += given.newBytes;
    }
  }
}
