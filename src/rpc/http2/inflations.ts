/** The queue of a port for compressed messages. Connections are served round-robin, so one of them cannot make the others wait long. */
import { INFLATIONS_MAX } from './limits.ts';

export interface Inflation {
  /** Must call `done` once, in a later turn. */
  inflate(done: () => void): void;
}

export class Inflations {
  /** By connection, in the order of service. */
  readonly #waiting = new Map<object, Set<Inflation>>();
  #runningCount = 0;

  add(connection: object, inflation: Inflation): void {
    this.#waiting.set(connection, (this.#waiting.get(connection) ?? new Set()).add(inflation));
    this.#startNext();
  }

  remove(connection: object, inflation: Inflation): void {
    const own = this.#waiting.get(connection);
    if (own?.delete(inflation) && own.size === 0) this.#waiting.delete(connection);
  }

  #startNext(): void {
    for (const [connection, own] of this.#waiting) {
      if (this.#runningCount >= INFLATIONS_MAX) return;
      const [first] = own;
      own.delete(first!);
      this.#waiting.delete(connection);
      if (own.size > 0) this.#waiting.set(connection, own);
      this.#runningCount++;
      first!.inflate(() => {
        this.#runningCount--;
        this.#startNext();
      });
    }
  }
}
