/** A binary heap of timers. Those that are due together come in the order in which they were set. */
import type { Timer } from '../../../src/io/clock.ts';

class QueuedTimer implements Timer {
  readonly dueMs: number;
  readonly number: number;
  /** null: cancelled. */
  onFire: (() => void) | null;

  constructor(dueMs: number, number: number, onFire: () => void) {
    this.dueMs = dueMs;
    this.number = number;
    this.onFire = onFire;
  }

  cancel(): void {
    this.onFire = null;
  }

  isBefore(other: QueuedTimer): boolean {
    return this.dueMs === other.dueMs ? this.number < other.number : this.dueMs < other.dueMs;
  }
}

export class TimerQueue {
  readonly #heap: QueuedTimer[] = [];
  #addedCount = 0;

  add(dueMs: number, onFire: () => void): Timer {
    const heap = this.#heap;
    const timer = new QueuedTimer(dueMs, this.#addedCount++, onFire);
    let at = heap.length;
    for (; at > 0 && timer.isBefore(heap[(at - 1) >> 1]!); at = (at - 1) >> 1)
      heap[at] = heap[(at - 1) >> 1]!;
    heap[at] = timer;
    return timer;
  }

  takeNext(): QueuedTimer | undefined {
    const heap = this.#heap;
    const next = heap[0];
    const last = heap.pop();
    if (last === undefined || last === next) return next;
    let at = 0;
    for (let child = 1; child < heap.length; child = 2 * at + 1) {
      if (child + 1 < heap.length && heap[child + 1]!.isBefore(heap[child]!)) child++;
      if (last.isBefore(heap[child]!)) break;
      heap[at] = heap[child]!;
      at = child;
    }
    heap[at] = last;
    return next;
  }
}
