/** For work that many ask for at once, and whose result must not be older than the question. */

/**
 * At most one run of `work` is under way. Those who call meanwhile share the next run, which begins when that one has
 * ended. So each caller gets the outcome of a run that began after its call.
 */
export function sharedRuns<T>(work: () => Promise<T>): () => Promise<T> {
  let running: Promise<T> | null = null;
  let next: Promise<T> | null = null;
  const begin = (): Promise<T> => {
    next = null;
    running = work().finally(() => {
      running = null;
    });
    return running;
  };
  return () => {
    if (next !== null) return next;
    if (running === null) return begin();
    // The failure of the running one belongs to its own callers.
    next = running.then(begin, begin);
    return next;
  };
}
