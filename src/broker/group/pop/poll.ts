/**
 * One receive that waits for its answer. Settles once: with messages, empty when its waiting time is
 * over, or with an error.
 *
 * An empty answer means that somebody looked and found nothing: even a poll that may not wait at all
 * is looked at once, and while the broker is delivering to it, the end of the waiting time is put off.
 */
import type { QueueOffset } from '../../../base/units.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import type { StoredMessage } from '../../../protocol/message/message-record.ts';
import type { DeliveredMessage, ReceiveRequest } from '../../common/broker-api.ts';
import type { Reader } from '../../common/readable-bodies.ts';
import type { Matcher } from '../consume/matcher.ts';
import type { Taker } from './turn-order.ts';

export interface PollOptions {
  readonly request: ReceiveRequest;
  /** Of the request's filter. */
  readonly matcher: Matcher;
  readonly waitMs: number;
  readonly clock: Clock;
  /** Aborted when nobody will read the answer. */
  readonly signal: AbortSignal;
  readonly resolve: (messages: readonly DeliveredMessage[]) => void;
  readonly reject: (error: unknown) => void;
  /** Runs once, when the poll needs nothing more. */
  readonly onSettled: (poll: Poll) => void;
}

export function readerOf({ isClassic }: ReceiveRequest): Reader {
  return isClassic === true ? 'classic' : 'grpc';
}

export class Poll implements Taker {
  readonly request: ReceiveRequest;
  readonly matcher: Matcher;
  readonly consumesInOrder = false;
  readonly #options: PollOptions;
  readonly #timer: Timer | null;
  readonly #onAbort = () => this.deliver([]);
  /** Messages that came back and are not for this poll, which only reading them could tell. */
  readonly #passedOver = new Set<string>();
  #countMax: number;
  #fitting: readonly StoredMessage[] = [];
  #settled = false;
  /** The last look found nothing, and no later one is under way. */
  #isEmptyHanded = false;
  #isWaitOver: boolean;

  constructor(options: PollOptions) {
    this.request = options.request;
    this.matcher = options.matcher;
    this.#options = options;
    this.#countMax = options.request.batchSize;
    this.#isWaitOver = options.waitMs <= 0;
    this.#timer = this.#isWaitOver
      ? null
      : options.clock.setTimer(options.waitMs, () => {
          this.#isWaitOver = true;
          this.#endIfOver();
        });
    options.signal.addEventListener('abort', this.#onAbort, { once: true });
  }

  /** Nobody reads the answer any more. */
  get isGone(): boolean {
    return this.#settled || this.#options.signal.aborted;
  }

  /** Of the messages that are planned for it. */
  get countMax(): number {
    return this.#countMax;
  }

  /** Once expanded, only these of its messages fit in an answer: the next plan has `countMax` at most. */
  shrink(countMax: number, fitting: readonly StoredMessage[]): void {
    this.#countMax = countMax;
    this.#fitting = fitting;
  }

  /** The expanded messages of the last `shrink`, if they are these. */
  expandedBefore(messages: readonly StoredMessage[]): readonly StoredMessage[] | null {
    const isSame =
      messages.length === this.#fitting.length &&
      messages.every((each, at) => each.physicalOffset === this.#fitting[at]?.physicalOffset);
    return isSame ? this.#fitting : null;
  }

  passOver(queueId: number, queueOffset: QueueOffset): void {
    this.#passedOver.add(`${queueId} ${queueOffset}`);
  }

  hasPassedOver(queueId: number, queueOffset: QueueOffset): boolean {
    return this.#passedOver.size > 0 && this.#passedOver.has(`${queueId} ${queueOffset}`);
  }

  /** Messages are on their way to it, or its filter is being moved past some. */
  onFound(): void {
    this.#isEmptyHanded = false;
  }

  onNothingFound(): void {
    this.#isEmptyHanded = true;
    this.#endIfOver();
  }

  deliver(messages: readonly DeliveredMessage[]): void {
    this.#end(() => this.#options.resolve(messages));
  }

  fail(error: unknown): void {
    this.#end(() => this.#options.reject(error));
  }

  #endIfOver(): void {
    if (this.#isWaitOver && this.#isEmptyHanded) this.deliver([]);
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
