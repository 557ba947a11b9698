/**
 * Owner of the promises behind the calls being served, so that closing can wait for them. A promise
 * that rejects is left to the process: only bugs get that far.
 */

export class InFlightCalls {
  #count = 0;
  readonly #idleWaiters: (() => void)[] = [];

  get count(): number {
    return this.#count;
  }

  track(work: Promise<void>): void {
    this.#count++;
    void work.then(this.#onDone);
  }

  /** Resolves when everything that is being served now, and comes meanwhile, is done. */
  async idle(): Promise<void> {
    while (this.#count > 0) await new Promise<void>((resolve) => this.#idleWaiters.push(resolve));
  }

  readonly #onDone = (): void => {
    if (--this.#count > 0) return;
    for (const resolve of this.#idleWaiters.splice(0)) resolve();
  };
}
