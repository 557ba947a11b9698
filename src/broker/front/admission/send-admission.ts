/**
 * Decides when the sends of both client protocols begin, and which are refused as busy (ADR-38). While the window is full,
 * they wait undecoded in the line of their connection. Users take turns, and so do the connections of each. No other
 * request waits here.
 *
 * A connection is refused only once its sends have really waited too long, so bursts, deep pipelines and stalls pass. It
 * is then overloaded: its line is kept short, and the excess is refused as it arrives.
 *
 * Invariant: the sends of a connection begin in their order. A refusal for overload also takes all that wait behind it, and
 * those that arrive just after it. So a client that stops at a refusal finds no later send stored ahead of its retry.
 */
import { FairQueue } from '../../../base/fair-queue.ts';
import { HELD_PER_FREE } from '../../../base/shares.ts';
import type { Clock, Timer } from '../../../io/clock.ts';
import { SEND_LINES as LIMITS, SEND_WINDOW } from './limits.ts';
import { type Begun, SendWindow } from './send-window.ts';

export const BUSY_TEXT = 'The broker is overloaded. Nothing was stored; send more slowly.';

/** A send that cannot begin at once. One of its methods is called, once. */
export interface OfferedSend {
  readonly sizeBytes: number;
  /** The room that it takes while it waits. */
  readonly heldBytes: number;
  /** The time that it has. Infinite: its sender would not hear of a refusal, and is slowed down by the caller instead. */
  readonly budgetMs: number;
  /** Nobody waits for it any more. */
  readonly isGone: boolean;
  /** Serves the send, which includes a call of `begin` unless it is invalid. */
  start(waitedMs: number): void;
  refuse(): void;
}

interface Waiting {
  readonly send: OfferedSend;
  readonly atMs: number;
  readonly workedMs: number;
  next: Waiting | null;
}

/** The sends of one connection. Only this file uses its members. */
export class SendLine {
  readonly holder: { readonly user: string };
  first: Waiting | null = null;
  last: Waiting | null = null;
  count = 0;
  heldBytes = 0;
  hasTurn = false;
  overloadedUntilMs = Number.NEGATIVE_INFINITY;
  /** The earliest end of the current run of refusals. null: the last send was not refused. */
  refusesUntilMs: number | null = null;

  constructor(holder: SendLine['holder']) {
    this.holder = holder;
  }
}

export interface SendAdmissionOptions {
  /** Calls `run` once the sockets have been read. Default: a microtask. */
  readonly soon?: (run: () => void) => void;
  readonly onRefusal?: () => void;
}

export class SendAdmission {
  readonly #clock: Clock;
  readonly #soon: (run: () => void) => void;
  readonly #onRefusal: () => void;
  readonly #window: SendWindow;
  readonly #waiting = new Set<SendLine>();
  /** It may still have lines that a refusal has emptied. */
  readonly #turns = new FairQueue<SendLine, null>();
  #heldBytes = 0;
  #overloadedUntilMs = Number.NEGATIVE_INFINITY;
  /**
   * Bytes begun in this turn of the event loop. Approximate: only a step or a stored send shows that a new turn has
   * started.
   */
  #stepBytes = 0;
  #isStepDue = false;
  #sweeper: Timer | null = null;

  constructor(
    clock: Clock,
    { onRefusal = () => {}, soon = queueMicrotask }: SendAdmissionOptions = {},
  ) {
    this.#soon = (run) => soon(run);
    this.#clock = clock;
    this.#onRefusal = onRefusal;
    this.#window = new SendWindow(clock);
  }

  /** Whether a send of the line may begin at once. If not, offer it. */
  isOpen(line: SendLine, sizeBytes: number): boolean {
    if (line.first !== null || line.refusesUntilMs !== null) return false;
    if (this.#window.hasRoomForSmall(sizeBytes + SEND_WINDOW.sendBytes)) return true;
    return this.#window.hasRoom && this.#stepBytes < LIMITS.stepBytes && this.#waiting.size === 0;
  }

  /** Counts a send until `end`. */
  begin(sizeBytes: number, nowMs: number): Begun {
    this.#stepBytes += sizeBytes + SEND_WINDOW.sendBytes;
    return this.#window.begin(sizeBytes + SEND_WINDOW.sendBytes, nowMs);
  }

  end(begun: Begun, isStored: boolean): void {
    this.#window.end(begun, isStored);
    if (isStored) this.#stepBytes = 0;
    this.#wake();
  }

  /** @param nowMs when the send was read */
  offer(line: SendLine, send: OfferedSend, nowMs: number): void {
    if (this.refuses(line, send, nowMs)) {
      send.refuse();
      return;
    }
    this.#append(line, { send, atMs: nowMs, workedMs: this.#window.workedMs(nowMs), next: null });
    this.#sweeper ??= this.#clock.setTimer(LIMITS.sweepPeriodMs, this.#sweep);
    this.#wake();
  }

  /** Decides by the size alone, before the body has arrived. @returns true if the caller must refuse the send */
  refuses(
    line: SendLine,
    { budgetMs, heldBytes }: Pick<OfferedSend, 'budgetMs' | 'heldBytes'>,
    nowMs: number,
  ): boolean {
    const freeBytes = LIMITS.heldBytesMax - this.#heldBytes - heldBytes;
    const hasRoom = line.heldBytes + heldBytes <= HELD_PER_FREE * freeBytes;
    if (hasRoom && budgetMs === Number.POSITIVE_INFINITY) return false;
    const isBehind =
      nowMs < line.overloadedUntilMs && this.#waitOf(line, nowMs) > LIMITS.overloadedWaitMs;
    if (hasRoom && !isBehind && nowMs >= (line.refusesUntilMs ?? nowMs)) {
      line.refusesUntilMs = null;
      return false;
    }
    markOverloaded(line, nowMs);
    this.#onRefusal();
    return true;
  }

  /** How long the oldest send has waited while others were served. */
  #waitOf({ first }: SendLine, nowMs: number): number {
    return first === null ? 0 : this.#window.workedMs(nowMs) - first.workedMs;
  }

  #wake(): void {
    if (this.#isStepDue || this.#waiting.size === 0 || !this.#window.hasRoom) return;
    this.#isStepDue = true;
    this.#soon(this.#step);
  }

  readonly #step = (): void => {
    const nowMs = this.#clock.monotonicMs();
    this.#stepBytes = 0;
    // Invalid sends do not begin, and must end the step too.
    for (let stepBytes = 0; stepBytes < LIMITS.stepBytes && this.#window.hasRoom;) {
      const line = this.#turns.shift()?.[0];
      if (line === undefined) break;
      for (const endBytes = stepBytes + LIMITS.turnBytes; stepBytes < endBytes;) {
        this.#dropLate(line, nowMs);
        if (line.first === null) break;
        const { atMs, send } = this.#shift(line, line.first);
        stepBytes += send.sizeBytes + SEND_WINDOW.sendBytes;
        send.start(nowMs - atMs);
      }
      line.hasTurn = false;
      if (line.first !== null) this.#awaitTurn(line, line.first);
    }
    this.#isStepDue = false;
    this.#wake();
  };

  readonly #sweep = (): void => {
    const nowMs = this.#clock.monotonicMs();
    this.#window.releaseStuck(nowMs);
    for (const line of this.#waiting) this.#dropLate(line, nowMs);
    const isIdle = this.#waiting.size === 0;
    this.#sweeper = isIdle ? null : this.#clock.setTimer(LIMITS.sweepPeriodMs, this.#sweep);
    this.#wake();
  };

  /** Leaves a send at the front that is still worth beginning, or none. */
  #dropLate(line: SendLine, nowMs: number): void {
    while (line.first !== null) {
      const { atMs, send } = line.first;
      const waitMs = this.#waitOf(line, nowMs);
      if (waitMs > Math.max(LIMITS.waitMsMin, this.#waitMsMaxOf(line, send, nowMs))) {
        // Only a long wait marks the whole node as overloaded. A short deadline or a cancellation says little about
        // other connections.
        if (waitMs > 2 * SEND_WINDOW.targetMs) this.#overloadedUntilMs = nowMs + LIMITS.nodeCalmMs;
        this.#shed(line, nowMs);
        return;
      }
      // A sender that hangs up right after its last send still expects it to be stored.
      const isGone = send.isGone && nowMs - atMs > LIMITS.waitMsMin;
      if (!isGone && nowMs - atMs < send.budgetMs) return;
      this.#refuse(this.#shift(line, line.first));
    }
  }

  #waitMsMaxOf(line: SendLine, { budgetMs, isGone }: OfferedSend, nowMs: number): number {
    if (isGone && line.count >= LIMITS.crowdedCount) return 0;
    if (nowMs < Math.max(line.overloadedUntilMs, this.#overloadedUntilMs))
      return budgetMs * LIMITS.overloadedShare;
    return Math.max(budgetMs - LIMITS.reserveMs, budgetMs / 2);
  }

  #shed(line: SendLine, nowMs: number): void {
    line.refusesUntilMs = null;
    markOverloaded(line, nowMs);
    for (let count = line.count; count > 0 && line.first !== null; count--) {
      const waiting = this.#shift(line, line.first);
      if (Number.isFinite(waiting.send.budgetMs)) this.#refuse(waiting);
      else this.#append(line, waiting);
    }
  }

  #refuse({ send }: Waiting): void {
    this.#onRefusal();
    send.refuse();
  }

  /**
   * A user's large sends take turns as a separate user. Otherwise a small send would wait behind a large one of each
   * connection.
   */
  #awaitTurn(line: SendLine, { send }: Waiting): void {
    const { user } = line.holder;
    line.hasTurn = true;
    this.#turns.set(send.sizeBytes > LIMITS.turnBytes ? `large ${user}` : user, line, null);
  }

  #append(line: SendLine, waiting: Waiting): void {
    if (line.last === null) {
      line.first = waiting;
      this.#waiting.add(line);
      if (!line.hasTurn) this.#awaitTurn(line, waiting);
    } else line.last.next = waiting;
    line.last = waiting;
    line.count++;
    line.heldBytes += waiting.send.heldBytes;
    this.#heldBytes += waiting.send.heldBytes;
  }

  #shift(line: SendLine, first: Waiting): Waiting {
    line.first = first.next;
    first.next = null;
    line.count--;
    line.heldBytes -= first.send.heldBytes;
    this.#heldBytes -= first.send.heldBytes;
    if (line.first === null) {
      line.last = null;
      this.#waiting.delete(line);
    }
    return first;
  }
}

function markOverloaded(line: SendLine, nowMs: number): void {
  line.overloadedUntilMs = nowMs + LIMITS.calmMs;
  line.refusesUntilMs ??= nowMs + LIMITS.overloadedWaitMs;
}
