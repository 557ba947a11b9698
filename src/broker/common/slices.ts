/** Long reads yield to the event loop, so that messages do not wait for them. */

import type { Clock } from '../../io/clock.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import { METADATA_LIMITS } from './limits/metadata.ts';

/** @throws BrokerError timeout once the signal is aborted: abandoned reads would slow down their own repeats */
export function requireCaller(signal: AbortSignal | undefined): void {
  if (signal?.aborted === true) throw brokerError('callerGaveUp');
}

/** Derived state may change between two items. @throws BrokerError as `requireCaller` */
export async function forEachInSlices<T>(
  clock: Clock,
  items: Iterable<T>,
  visit: (item: T) => void,
  signal?: AbortSignal,
): Promise<void> {
  let sliceAtMs = clock.monotonicMs();
  for (const item of items) {
    visit(item);
    if (clock.monotonicMs() - sliceAtMs < METADATA_LIMITS.sliceMsMax) continue;
    await new Promise<void>((resolve) => void clock.setTimer(0, resolve));
    requireCaller(signal);
    sliceAtMs = clock.monotonicMs();
  }
}
