/**
 * Tells long polls that the endpoint is closing. Not an AbortSignal, which warns of a leak above ten listeners; here
 * there is one for each open poll.
 *
 * Invariant: each listener is called at most once, and none is kept after `begin`.
 */
export class Closing {
  readonly #listeners = new Set<() => void>();
  #isClosing = false;

  get isClosing(): boolean {
    return this.#isClosing;
  }

  /** Calls the listener at once if the endpoint is already closing. @returns a function that removes it */
  onClose(listener: () => void): () => void {
    if (this.#isClosing) listener();
    else this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Idempotent. */
  begin(): void {
    if (this.#isClosing) return;
    this.#isClosing = true;
    for (const listener of this.#listeners) listener();
    this.#listeners.clear();
  }
}

/**
 * Tracks the calls being served, so that closing can wait for them. A rejection is a bug and stays unhandled.
 *
 * Invariant: `#count` is the number of calls between `begin` and `end`.
 */
export class InFlightCalls {
  #count = 0;
  readonly #idleWaiters: (() => void)[] = [];

  get count(): number {
    return this.#count;
  }

  track(work: Promise<void>): void {
    this.begin();
    void work.then(this.end);
  }

  /** Must be followed by one `end`. */
  begin(): void {
    this.#count++;
  }

  /** Resolves when no call is in progress. */
  async idle(): Promise<void> {
    while (this.#count > 0) await new Promise<void>((resolve) => this.#idleWaiters.push(resolve));
  }

  readonly end = (): void => {
    if (--this.#count > 0 || this.#idleWaiters.length === 0) return;
    for (const resolve of this.#idleWaiters.splice(0)) resolve();
  };
}
