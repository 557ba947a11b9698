/**
 * Where the log may start: a pure decision over the applied state and the extent of the log. Whole segments are
 * removed, oldest first, as long as all of this holds:
 * - everything removed is older than the age limit; or the rest is at least the size limit, and everything removed is
 *   consumed (unconsumed.ts);
 * - held messages there are rewritten first (holds/hold-carrier.ts); by size, only if that frees space;
 * - no topic loses a message within its own minimum retention;
 * - the replica no longer needs the segments, for itself or for its peers (H17).
 *
 * Disk usage does not matter here, except that with a full disk the replica waits for no peer. A full disk refuses
 * messages; it deletes none.
 */

import { advance, type PhysicalOffset, QueueOffset } from '../../../base/units.ts';
import type { LogExtent, SegmentExtent } from '../../../replica/replica.ts';
import type { DerivedState, TopicConfig } from '../../../store/state/derived-state.ts';
import { HOLD_KIND } from '../../../store/state/tables/holds/hold-table.ts';
import { RETENTION } from '../../common/limits.ts';
import { topicOfLiteHome } from '../../common/names.ts';
import { firstUnconsumedOffset } from './unconsumed.ts';

export interface RetentionLimits {
  /** null: no retention by age. */
  readonly ageMsMax: number | null;
  /** The least bytes of log to keep; null: no retention by size. */
  readonly sizeBytesMax: number | null;
}

export type { LogExtent };
export type SegmentStart = SegmentExtent;

export interface LogStartDecision {
  readonly start: SegmentStart;
  readonly reason: 'age' | 'size';
}

export interface DecisionOptions {
  readonly state: DerivedState;
  readonly extent: LogExtent;
  readonly limits: RetentionLimits;
  readonly nowMs: number;
  /** The lowest physical offset that running broadcasting consumers have yet to read; absent if there are none. */
  readonly broadcastFrom?: number;
}

/** @returns null when the log stays as it is */
export function decideLogStart(options: DecisionOptions): LogStartDecision | null {
  const { state, extent, limits, nowMs } = options;
  const starts = extent.segments.filter(({ firstIndex, physicalOffset }) => {
    const isAhead = physicalOffset > state.logStart.offset && firstIndex > state.logStart.index;
    return isAhead && firstIndex <= extent.removableBefore && firstIndex <= state.appliedIndex;
  });
  if (starts.length === 0) return null;
  const protectedFrom = firstProtectedOffset(state, nowMs);
  const allowed = starts.filter(({ physicalOffset }) => physicalOffset <= protectedFrom);

  const byAge = allowed.findLast((start) => isOldBefore(state, start, limits.ageMsMax, nowMs));
  const bySize = lastBySize(allowed, options);
  if (bySize !== undefined && bySize.physicalOffset > (byAge?.physicalOffset ?? 0)) {
    return { start: bySize, reason: 'size' };
  }
  return byAge === undefined ? null : { start: byAge, reason: 'age' };
}

/** No message before the start is newer than the first one after it. */
function isOldBefore(
  state: DerivedState,
  { physicalOffset }: SegmentStart,
  ageMsMax: number | null,
  nowMs: number,
): boolean {
  if (ageMsMax === null) return false;
  const storeTimestampMs = state.storeTimeFrom(physicalOffset);
  return storeTimestampMs !== null && storeTimestampMs <= nowMs - ageMsMax;
}

function lastBySize(
  starts: readonly SegmentStart[],
  { state, extent, limits, broadcastFrom = Number.POSITIVE_INFINITY }: DecisionOptions,
): SegmentStart | undefined {
  const { sizeBytesMax } = limits;
  if (sizeBytesMax === null) return undefined;
  const roomy = starts.filter(
    ({ physicalOffset }) => extent.endOffset - physicalOffset >= sizeBytesMax,
  );
  if (roomy.length === 0) return undefined;
  const unconsumedFrom = Math.min(firstUnconsumedOffset(state), broadcastFrom);
  const consumed = roomy.filter(({ physicalOffset }) => physicalOffset <= unconsumedFrom);
  const last = consumed.at(-1);
  if (last === undefined) return undefined;
  const goneBytes = last.physicalOffset - state.logStart.offset;
  if (heldBytesBefore(state, last) <= goneBytes * RETENTION.carriedShareMax) return last;
  const heldFrom = state.holds.firstOffset() ?? Number.POSITIVE_INFINITY;
  return consumed.findLast(({ physicalOffset }) => physicalOffset <= heldFrom);
}

/** If there are too many to examine, assumes that all held messages lie before the start. */
function heldBytesBefore({ holds }: DerivedState, { physicalOffset }: SegmentStart): number {
  const found = holds.before(physicalOffset, RETENTION.weighedHoldsMax);
  const sizeBytes = found.reduce((sum, hold) => sum + hold.sizeBytes, 0);
  if (found.length < RETENTION.weighedHoldsMax) return sizeBytes;
  const { delivery, transaction, parked } = HOLD_KIND;
  const count = holds.total(delivery) + holds.total(transaction) + holds.total(parked);
  return (sizeBytes / found.length) * count;
}

/** Physical offset of the oldest message within its topic's minimum retention; infinite if there is none. */
function firstProtectedOffset(state: DerivedState, nowMs: number): number {
  let first = Number.POSITIVE_INFINITY;
  for (const topic of state.topics()) {
    // Lite topics follow the settings of their parent topic.
    const parent = state.topic(topicOfLiteHome(topic.topic) ?? '');
    const minRetentionMs = Math.max(topic.minRetentionMs, parent?.minRetentionMs ?? 0);
    if (minRetentionMs === 0) continue;
    for (let queueId = 0; queueId < topic.queueCount; queueId++) {
      const offset = firstYoungerThan(state, topic, queueId, nowMs - minRetentionMs);
      first = Math.min(first, offset ?? Number.POSITIVE_INFINITY);
    }
  }
  return first;
}

/** Store times of a queue never fall. */
function firstYoungerThan(
  state: DerivedState,
  { topic }: TopicConfig,
  queueId: number,
  timeMs: number,
): PhysicalOffset | null {
  const { min, next } = state.queueRange(topic, queueId);
  let low = min;
  let high = next;
  while (low < high) {
    const middle = QueueOffset(Math.floor((low + high) / 2));
    const unit = state.queueUnit(topic, queueId, middle);
    if (unit !== null && unit.storeTimestampMs > timeMs) high = middle;
    else low = advance(middle, 1);
  }
  return state.queueUnit(topic, queueId, low)?.physicalOffset ?? null;
}
