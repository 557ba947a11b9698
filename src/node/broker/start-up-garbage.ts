/**
 * Returns the garbage of the start, about 14 MiB, to the system. An idle broker allocates so little that V8 would
 * keep it for a long time.
 */
import { getHeapStatistics } from 'node:v8';
import { MIB } from '../../base/sizes.ts';
import { collectGarbage } from '../../io/node/collect-garbage.ts';

const OBSERVE_MS = 500;
const OBSERVATIONS_MAX = 60;
const IDLE_UTILIZATION_MAX = 0.1;
/** The collection blocks the event loop. Up to this size the pause is far below an election timeout. */
const HEAP_SIZE_BYTES_MAX = 40 * MIB;

/** Waits for an idle moment. A broker that stays busy is left alone: it would grow its heap again at once. */
export function releaseStartUpGarbage(observationsLeft = OBSERVATIONS_MAX): void {
  const before = performance.eventLoopUtilization();
  setTimeout(() => {
    if (getHeapStatistics().used_heap_size > HEAP_SIZE_BYTES_MAX) return;
    const { utilization } = performance.eventLoopUtilization(before);
    if (utilization <= IDLE_UTILIZATION_MAX) collectGarbage();
    else if (observationsLeft > 1) releaseStartUpGarbage(observationsLeft - 1);
  }, OBSERVE_MS).unref();
}
