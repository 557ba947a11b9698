/**
 * One receive request that waits for its answer. Settles once: with messages, empty when its waiting time is over, or
 * with an error.
 *
 * An empty answer means that the queues were checked: even a poll with no waiting time is planned once, and the timeout
 * is deferred while a delivery to it is in progress. A poll that still waits for the broker's own work at `lateMs`, such as
 * the scan of a filter, ends empty before its caller gives up.
 */
import type { QueueOffset } from '../../../../base/units.ts';
import type { Clock, Timer } from '../../../../io/clock.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import type { StoredDelivery } from '../../../../protocol/requests/consume.ts';
import type { AnswerTo, DeliveredMessage, ReceiveRequest } from '../../../common/broker-api.ts';
import { AUTO_RENEW } from '../../../common/limits/consume.ts';
import type { Reader } from '../../../common/readable-bodies.ts';
import type { Matcher } from '../../core/consume/matcher.ts';

export type Received = AnswerTo<ReceiveRequest>;

export interface PollOptions {
  readonly request: ReceiveRequest;
  /** The request's filter. */
  readonly matcher: Matcher;
  /** The end of the log before the poll was made. The filter skips no later message (`STOPPED`). */
  readonly skipEnd: number;
  readonly waitMs: number;
  /** Not below `waitMs`. It does not apply to the broker's own poll. */
  readonly lateMs: number;
  /** The broker's own poll, which only moves the consumer group on. It is planned during a pause too. */
  readonly isOwn: boolean;
  readonly clock: Clock;
  /** Aborted when nobody will read the answer. */
  readonly signal: AbortSignal;
  readonly resolve: (received: Received) => void;
  readonly reject: (error: unknown) => void;
  /** Runs once, when the poll settles. */
  readonly onSettled: (poll: Poll) => void;
}

export function readerOf({ isClassic }: ReceiveRequest): Reader {
  return isClassic === true ? 'classic' : 'grpc';
}

export function invisibleMsOf({ autoRenew, invisibleMs }: ReceiveRequest): number {
  return autoRenew ? AUTO_RENEW.invisibleMs : invisibleMs;
}

/** A name that is equal for all polls that the client regards as one attempt. */
export function nameOf({
  clientId,
  attemptId,
}: Pick<ReceiveRequest, 'clientId' | 'attemptId'>): string {
  return `${clientId.length} ${clientId}${attemptId}`;
}

/** Invariant: a poll settles exactly once. It does not time out while a round is delivering to it. */
export class Poll {
  readonly request: ReceiveRequest;
  readonly matcher: Matcher;
  /** See `nameOf`. */
  readonly name: string;
  readonly #options: PollOptions;
  #timer: Timer | null = null;
  readonly #onAbort = () => this.deliver([]);
  /** Expired deliveries that were read and found not to match this poll. */
  readonly #passedOver = new Set<string>();
  #countMax: number;
  #fitting: readonly StoredMessage[] = [];
  #settled = false;
  /** The last plan found nothing, and no later one is in progress. */
  #isEmptyHanded = false;
  /** The last plan ended at a message that the poll must not skip. */
  #isStopped = false;
  #isWaitOver: boolean;
  #isLate = false;
  /** The running round has found messages for this poll. */
  #isInRound = false;

  constructor(options: PollOptions) {
    this.request = options.request;
    this.matcher = options.matcher;
    this.name = nameOf(options.request);
    this.#options = options;
    this.#countMax = options.request.batchSize;
    this.#isWaitOver = options.waitMs <= 0;
    if (this.#isWaitOver) this.#awaitLate();
    else
      this.#timer = options.clock.setTimer(options.waitMs, () => {
        this.#isWaitOver = true;
        this.#endIfOver();
        if (!this.#settled) this.#awaitLate();
      });
    options.signal.addEventListener('abort', this.#onAbort, { once: true });
  }

  /** Nobody reads the answer any more. */
  get isGone(): boolean {
    return this.#settled || this.#options.signal.aborted;
  }

  get isOwn(): boolean {
    return this.#options.isOwn;
  }

  get mayWait(): boolean {
    return this.#options.waitMs > 0;
  }

  get skipEnd(): number {
    return this.#options.skipEnd;
  }

  /** The most messages to plan for this poll. */
  get countMax(): number {
    return this.#countMax;
  }

  /** Limits the next plan to `countMax`, because only `fitting` fit in an answer after decompression. */
  shrink(countMax: number, fitting: readonly StoredMessage[]): void {
    this.#countMax = countMax;
    this.#fitting = fitting;
  }

  /** The decompressed messages from the last `shrink`, if they are the same messages. */
  expandedBefore(messages: readonly StoredMessage[]): readonly StoredMessage[] | null {
    const isSame =
      messages.length === this.#fitting.length &&
      // Messages that are not in the log yet all have the physical offset 0.
      messages.every(
        ({ physicalOffset }, at) =>
          physicalOffset > 0 && physicalOffset === this.#fitting[at]?.physicalOffset,
      );
    return isSame ? this.#fitting : null;
  }

  passOver(queueId: number, queueOffset: QueueOffset): void {
    this.#passedOver.add(`${queueId} ${queueOffset}`);
  }

  hasPassedOver(queueId: number, queueOffset: QueueOffset): boolean {
    return this.#passedOver.size > 0 && this.#passedOver.has(`${queueId} ${queueOffset}`);
  }

  /** Called when a plan delivers messages to this poll, or skips some for its filter. */
  onFound(): void {
    this.#isInRound = true;
    this.#isEmptyHanded = false;
    this.#isStopped = false;
  }

  /** Follows `onFound`. */
  onRoundOver(): void {
    this.#isInRound = false;
    this.#endIfOver();
  }

  onNothingFound(why: 'empty' | 'stopped' = 'empty'): void {
    this.#isStopped = why === 'stopped';
    this.#isEmptyHanded = true;
    this.#endIfOver();
  }

  deliver(messages: readonly DeliveredMessage[]): void {
    const stopped = this.#isStopped && { isStopped: true };
    this.#end(() => this.#options.resolve({ kind: 'received', messages, ...stopped }));
  }

  deliverStored(stored: readonly StoredDelivery[]): void {
    this.#end(() => this.#options.resolve({ kind: 'received', messages: [], stored }));
  }

  fail(error: unknown): void {
    this.#end(() => this.#options.reject(error));
  }

  #awaitLate(): void {
    const { clock, isOwn, lateMs, waitMs } = this.#options;
    if (isOwn) return;
    this.#timer = clock.setTimer(lateMs - waitMs, () => {
      this.#isLate = true;
      this.#endIfOver();
    });
  }

  #endIfOver(): void {
    if (!this.#isWaitOver) return;
    if (this.#isEmptyHanded || (this.#isLate && !this.#isInRound)) this.deliver([]);
  }

  #end(answer: () => void): void {
    if (this.#settled) return;
    this.#settled = true;
    this.#timer?.cancel();
    this.#options.signal.removeEventListener('abort', this.#onAbort);
    answer();
    this.#options.onSettled(this);
  }
}
