/** A pause that ends early when its owner stops. */
import type { Clock } from './clock.ts';

/** @returns false if it was aborted */
export function pause(clock: Clock, delayMs: number, signal: AbortSignal): Promise<boolean> {
  return new Promise((resolve) => {
    const end = (isOver: boolean): void => {
      timer.cancel();
      signal.removeEventListener('abort', onAbort);
      resolve(isOver);
    };
    const onAbort = (): void => end(false);
    const timer = clock.setTimer(delayMs, () => end(true));
    signal.addEventListener('abort', onAbort, { once: true });
    if (signal.aborted) onAbort();
  });
}

/** Like `pause`, but an early end rejects with the reason of the signal. */
export async function delay(clock: Clock, delayMs: number, signal: AbortSignal): Promise<void> {
  if (!(await pause(clock, delayMs, signal))) throw signal.reason;
}
