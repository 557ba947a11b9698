/**
 * Keeps the input of a port from holding up the timers, and with them Raft's heartbeats. Node.js reads from every socket
 * that has data before it runs a timer, so many connections together can take seconds.
 */
import type { Duplex } from 'node:stream';
import type { Clock, Timer } from '../io/clock.ts';

const PERIOD_MS = 10;
/** Input waits once a timer has been due for this long. */
export const TIMERS_LATE_MS_MAX = 20;

export class InputScheduler {
  /** Input had to wait in the last turn. */
  isContended = false;
  readonly #clock: Clock;
  #timer: Timer | null = null;
  #lateAtMs = 0;
  /** By user, oldest first. Users are served round-robin, and so are the connections of each. */
  #waiting = new Map<string, Set<Duplex>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** @returns true if the chunk was put back. The stream then emits it again in a later turn */
  defers(stream: Duplex, chunk: Buffer, nowMs: number, user: string): boolean {
    if (!this.#isLate(nowMs)) return false;
    stream.pause();
    stream.unshift(chunk);
    this.#waiting.set(user, (this.#waiting.get(user) ?? new Set<Duplex>()).add(stream));
    return true;
  }

  /** For the end of a connection, which cancels thousands of calls. A client can end all its connections at once. */
  runUnlessLate(work: () => void): void {
    if (!this.#isLate(this.#clock.monotonicMs())) work();
    else this.#clock.setTimer(PERIOD_MS, () => this.runUnlessLate(work));
  }

  #isLate(nowMs: number): boolean {
    if (this.#timer === null) {
      this.#timer = this.#clock.setTimer(PERIOD_MS, this.#resume);
      this.#lateAtMs = nowMs + PERIOD_MS + TIMERS_LATE_MS_MAX;
    }
    return nowMs >= this.#lateAtMs;
  }

  readonly #resume = (): void => {
    this.#timer = null;
    this.isContended = this.#waiting.size > 0;
    if (!this.isContended) return;
    const queues = new Set(Array.from(this.#waiting.values(), (streams) => streams.values()));
    this.#waiting = new Map();
    while (queues.size > 0) {
      for (const queue of queues) {
        const next = queue.next();
        if (next.done === true) queues.delete(queue);
        else next.value.resume();
      }
    }
  };
}
