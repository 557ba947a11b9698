/**
 * Returns the garbage of the start, about 14 MiB, to the system. An idle broker allocates so little that V8 would
 * keep it for a long time.
 */
import { getHeapStatistics } from 'node:v8';
import { MIB } from '../base/sizes.ts';
import { collectGarbage } from '../io/node/collect-garbage.ts';

const OBSERVE_MS = 500;
const IDLE_UTILIZATION_MAX = 0.1;
/** The collection blocks the event loop. Up to this size the pause is far below an election timeout. */
const HEAP_SIZE_BYTES_MAX = 40 * MIB;

/** Does nothing on a busy broker, which would grow its heap again at once. */
export function releaseStartUpGarbage(): void {
  const before = performance.eventLoopUtilization();
  setTimeout(() => {
    if (performance.eventLoopUtilization(before).utilization > IDLE_UTILIZATION_MAX) return;
    if (getHeapStatistics().used_heap_size > HEAP_SIZE_BYTES_MAX) return;
    collectGarbage();
  }, OBSERVE_MS).unref();
}
