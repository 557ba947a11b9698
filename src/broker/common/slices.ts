/** Long reads yield to the event loop, so that messages do not wait for them. */
import type { Clock } from '../../io/clock.ts';
import { METADATA_LIMITS } from './limits.ts';

/** Derived state may change between two items. */
export async function forEachInSlices<T>(
  clock: Clock,
  items: Iterable<T>,
  visit: (item: T) => void,
): Promise<void> {
  let sliceAtMs = clock.monotonicMs();
  for (const item of items) {
    visit(item);
    if (clock.monotonicMs() - sliceAtMs < METADATA_LIMITS.sliceMsMax) continue;
    await new Promise<void>((resolve) => void clock.setTimer(0, resolve));
    sliceAtMs = clock.monotonicMs();
  }
}
