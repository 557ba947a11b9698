/**
 * Reads the messages that filters must see before deliveries can be planned. Each round is bounded however many messages
 * are filtered out, and yields to other work.
 */
import type { Clock } from '../../../../io/clock.ts';
import type { QueueUnit } from '../../../../store/state/derived-state.ts';
import { CONSUME_LIMITS, SCAN as LIMITS } from '../../../common/limits/consume.ts';
import { type RecordSource, readMessage } from '../messages/message-reader.ts';
import type { Matcher } from './matcher.ts';

export interface UnreadMessage {
  readonly matcher: Matcher;
  readonly unit: QueueUnit;
}

/**
 * Invariant: `#count` and `#sizeBytes` cover the reads since `beginRound`, and `isOver` compares them with the budget.
 */
export class RecordScan {
  readonly #source: RecordSource;
  readonly #clock: Clock;
  #count = 0;
  #sizeBytes = 0;
  /** When the scan last yielded. */
  #busyFromMs = 0;

  constructor(source: RecordSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  beginRound(): void {
    this.#count = 0;
    this.#sizeBytes = 0;
    this.#busyFromMs = this.#clock.monotonicMs();
  }

  /** This round has read its share; the next one continues. */
  get isOver(): boolean {
    return this.#count >= CONSUME_LIMITS.scannedUnitsMax || this.#sizeBytes >= LIMITS.sizeBytesMax;
  }

  /** How many messages to request at once. Grows while nothing matches. */
  get lookAhead(): number {
    const leftCount = CONSUME_LIMITS.scannedUnitsMax - this.#count;
    return Math.min(leftCount, Math.max(LIMITS.lookAheadMin, 2 * this.#count));
  }

  async read(unread: readonly UnreadMessage[]): Promise<void> {
    let batch: UnreadMessage[] = [];
    let batchBytes = 0;
    for (const each of unread) {
      // Several polls can ask for one message.
      if (each.matcher.glance(each.unit) !== null) continue;
      batch.push(each);
      batchBytes += each.unit.sizeBytes;
      if (batch.length < LIMITS.batchMax && batchBytes < LIMITS.batchBytesMax) continue;
      await this.#readBatch(batch, batchBytes);
      if (this.isOver) return;
      batch = [];
      batchBytes = 0;
    }
    await this.#readBatch(batch, batchBytes);
  }

  async #readBatch(batch: readonly UnreadMessage[], sizeBytes: number): Promise<void> {
    const messages = await Promise.all(batch.map(({ unit }) => readMessage(this.#source, unit)));
    for (const [at, { matcher, unit }] of batch.entries()) {
      const message = messages[at] ?? null;
      matcher.learn(unit, message !== null && matcher.matches(message));
      if (this.#isBusyForLong()) await this.#letOthersWork();
    }
    this.#count += batch.length;
    this.#sizeBytes += sizeBytes;
  }

  #isBusyForLong(): boolean {
    return this.#clock.monotonicMs() - this.#busyFromMs >= LIMITS.busyMsMax;
  }

  async #letOthersWork(): Promise<void> {
    await new Promise<void>((resolve) => this.#clock.setTimer(0, resolve));
    this.#busyFromMs = this.#clock.monotonicMs();
  }
}
