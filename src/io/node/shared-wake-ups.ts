/** Waking an idle process costs more than most periodic work, so periodic timers fire together, twice a second. */

export const WAKE_UP_PERIOD_MS = 500;
/** Node.js can fire a timer this early. Such a timer must not choose the same wake-up again. */
const EARLY_MS = 2;

/** @returns the time until the last shared wake-up within the period; a period that may have none is kept */
export function sharedDelayMs(
  periodMs: number,
  nowMs = Number(process.hrtime.bigint() / 1_000_000n),
): number {
  if (periodMs < WAKE_UP_PERIOD_MS) return periodMs;
  const latestMs = periodMs + EARLY_MS;
  return latestMs - ((nowMs + latestMs) % WAKE_UP_PERIOD_MS);
}

/** Does not keep the process alive. @returns a function that stops the runs */
export function repeatShared(periodMs: number, run: () => void): () => void {
  const schedule = (): NodeJS.Timeout =>
    setTimeout(() => {
      timer = schedule();
      run();
    }, sharedDelayMs(periodMs)).unref();
  let timer = schedule();
  return () => clearTimeout(timer);
}
