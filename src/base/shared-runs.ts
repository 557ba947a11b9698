/** Shares work among concurrent callers, none of which may get a result that is older than its call. */

/**
 * At most one run of `work` is under way. Calls made meanwhile share the next run, which begins when the current one has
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
    // A failure of the current run goes only to that run's callers.
    next = running.then(begin, begin);
    return next;
  };
}
