/**
 * Where the log may start: a decision over the applied state and the extent of the log. Whole segments are
 * removed, oldest first, as long as all of this holds:
 * - everything removed is older than the age limit; or the rest is at least the size limit, and everything removed is
 *   consumed (unconsumed.ts);
 * - held messages there are rewritten first (holds/hold-carrier.ts); by size, only if that frees space;
 * - no topic loses a message within its own minimum retention;
 * - what topics keep as unconsumed (keeping/needs.ts) lies later, or is little enough to be rewritten (remainder.ts);
 * - the replica no longer needs the segments, for itself or for its peers (H17).
 *
 * Disk usage does not matter here, except that with a full disk the replica waits for no peer. A full disk refuses
 * messages; it deletes none.
 *
 * Queues are walked over many turns of the event loop, and only if a segment is old or beyond the size limit. Entries are
 * applied meanwhile, so the leader confirms a decision against their changes before each step that removes messages.
 */

import { HOUR_MS } from '../../../../base/durations.ts';
import { firstWhere } from '../../../../base/first-where.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import type { LogExtent, SegmentExtent } from '../../../../replica/replica.ts';
import type { Change, DerivedState, QueueUnit } from '../../../../store/state/derived-state.ts';
import { Needs } from '../../../../store/state/features/keeping/needs.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import { RETENTION } from '../../../common/limits/retention.ts';
import { liteHomeOf, topicOfLiteHome } from '../../../common/names.ts';
import { keysKeptMs, periodMsOf } from '../once/period.ts';
import type { Step } from './pace.ts';
import type { OwingQueue, Remainder } from './remainder.ts';
import { offsetsIn, unconsumedOffsets, unconsumedOffsetsOf } from './unconsumed.ts';

export interface RetentionLimits {
  /** null: no retention by age. */
  readonly ageMsMax: number | null;
  /** The least bytes of log to keep; null: no retention by size. */
  readonly sizeBytesMax: number | null;
}

export function retentionLimitsOf(
  setting: (key: 'retention-hours' | 'retention-bytes') => number,
): RetentionLimits {
  const hours = setting('retention-hours');
  return {
    ageMsMax: hours === 0 ? null : Math.round(hours * HOUR_MS),
    sizeBytesMax: setting('retention-bytes') || null,
  };
}

export type { LogExtent };
export type SegmentStart = SegmentExtent;

export interface LogStartDecision {
  readonly start: SegmentStart;
  readonly reason: 'age' | 'size';
  /** The queues that must be thinned first. */
  readonly owing: readonly OwingQueue[];
}

export interface DecisionOptions {
  readonly state: DerivedState;
  readonly extent: LogExtent;
  readonly limits: RetentionLimits;
  readonly nowMs: number;
  /** The physical offsets that running broadcasting consumers read next. A call may omit what an earlier call returned. */
  readonly unpulledOffsets: () => Iterable<number>;
  readonly step: Step;
  readonly findRemainder: (starts: readonly SegmentStart[]) => Promise<Remainder | null>;
}

/** A change that can make a decision wrong. */
export type LateChange = Extract<Change, { readonly kind: 'rewind' } | { readonly name: string }>;

/** @returns null when the log stays as it is */
export async function decideLogStart(options: DecisionOptions): Promise<LogStartDecision | null> {
  const { state, extent, limits, nowMs, step } = options;
  const { wanted, oldCount } = wantedStarts(state, extent, limits, nowMs);
  const last = wanted.at(-1);
  if (last === undefined) return null;
  const topics = state.topics().map(({ topic }) => topic);
  const old = await startsUpTo(protectedOffsets(options, topics, last), wanted, step);
  const pulled = await startsUpTo(options.unpulledOffsets(), old.slice(oldCount), step);
  const consumed = await startsUpTo(unconsumedOffsets(state), pulled, step);
  const possible = [...old.slice(0, oldCount), ...consumed];
  const free = await startsUpTo(keptOffsets(state, last), possible, step);
  const mayCarry = free.length < possible.length && state.featureLevel >= LEVEL_OF.keepOwed;
  const remainder = mayCarry ? await options.findRemainder(possible.slice(free.length)) : null;
  const allowed =
    remainder === null ? free : possible.slice(0, possible.indexOf(remainder.start) + 1);

  const bySize = lastWithFewHolds(state, allowed.slice(oldCount));
  const start = bySize ?? allowed.slice(0, oldCount).at(-1);
  if (start === undefined) return null;
  const owing = free.includes(start) ? [] : (remainder?.queues ?? []);
  return { start, reason: bySize === undefined ? 'age' : 'size', owing };
}

/** The log starts that the limits call for, ascending. The first `oldCount` of them are due to age. */
export function wantedStarts(
  state: DerivedState,
  extent: LogExtent,
  limits: RetentionLimits,
  nowMs: number,
): { readonly wanted: readonly SegmentStart[]; readonly oldCount: number } {
  const starts = extent.segments.filter(({ firstIndex, physicalOffset }) => {
    const isAhead = physicalOffset > state.logStart.offset && firstIndex > state.logStart.index;
    return isAhead && firstIndex <= extent.removableBefore && firstIndex <= state.appliedIndex;
  });
  const isYoung = (at: number) => !isOldBefore(state, starts[at]!, limits.ageMsMax, nowMs); // below the length
  const oldCount = firstWhere(0, starts.length, isYoung);
  const keptBytesMin = limits.sizeBytesMax ?? Number.POSITIVE_INFINITY;
  const wanted = starts.filter(({ physicalOffset }, at) => {
    return at < oldCount || extent.endOffset - physicalOffset >= keptBytesMin;
  });
  return { wanted, oldCount };
}

/**
 * Whether the decision still holds after the changes: a minimum retention may have been set, or a consumer group created
 * or reset. Empties the map, including what is added meanwhile. What topics keep as unconsumed is checked by `apply`.
 */
export async function confirmLogStart(
  { start, reason }: LogStartDecision,
  changes: Map<string, LateChange>,
  options: DecisionOptions,
): Promise<boolean> {
  function* neededOffsets(): Generator<number> {
    if (reason === 'size') yield* options.unpulledOffsets();
    for (const [key, change] of changes) {
      changes.delete(key);
      if (change.kind !== 'rewind') {
        yield* protectedOffsets(options, [change.name, liteHomeOf(change.name)], start);
      } else if (reason === 'size') {
        yield* unconsumedOffsetsOf(
          options.state,
          new Needs(options.state.tables),
          change.group,
          change.topic,
        );
      }
    }
  }
  return (await startsUpTo(neededOffsets(), [start], options.step)).length > 0;
}

/** The starts that keep all the offsets. Stops reading offsets once no start is left. */
async function startsUpTo(
  offsets: Iterable<number>,
  starts: readonly SegmentStart[],
  step: Step,
): Promise<readonly SegmentStart[]> {
  const [first] = starts;
  if (first === undefined) return [];
  let lowest = Number.POSITIVE_INFINITY;
  for (const offset of offsets) {
    if (offset < first.physicalOffset) return [];
    lowest = Math.min(lowest, offset);
    await step();
  }
  return starts.filter(({ physicalOffset }) => physicalOffset <= lowest);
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

function lastWithFewHolds(
  state: DerivedState,
  starts: readonly SegmentStart[],
): SegmentStart | undefined {
  const last = starts.at(-1);
  if (last === undefined) return undefined;
  const goneBytes = last.physicalOffset - state.logStart.offset;
  if (heldBytesBefore(state, last) <= goneBytes * RETENTION.carriedShareMax) return last;
  const heldFrom = state.holds.firstOffset() ?? Number.POSITIVE_INFINITY;
  return starts.findLast(({ physicalOffset }) => physicalOffset <= heldFrom);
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

function* keptOffsets({ tables }: DerivedState, start: SegmentStart): Generator<number> {
  const needs = new Needs(tables);
  if (!needs.keepsAny) return;
  for (const topic of tables.topics.all()) {
    yield* needs.keptOffsetsIn(topic, start.physicalOffset);
    yield Number.POSITIVE_INFINITY;
  }
}

/** For each queue, the physical offset of the oldest message within its topic's minimum retention, or one after the start. */
function* protectedOffsets(
  { state, nowMs }: DecisionOptions,
  topics: readonly string[],
  start: SegmentStart,
): Generator<number> {
  const newestMs = state.storeTimeFrom(start.physicalOffset) ?? 0;
  const retentionMsOf = (topic: string | null) => state.topic(topic ?? '')?.minRetentionMs ?? 0;
  for (const topic of topics) {
    // A record with a once key may be in no queue, so the whole log is kept for the idempotency window.
    if (keysKeptMs(state, topic, nowMs) > 0)
      yield state.offsetStoredAfter(nowMs - periodMsOf(state, topic)) ?? Number.POSITIVE_INFINITY;
    // Lite topics follow the settings of their parent topic.
    const minRetentionMs = Math.max(retentionMsOf(topic), retentionMsOf(topicOfLiteHome(topic)));
    const youngAfterMs = nowMs - minRetentionMs;
    if (minRetentionMs === 0 || newestMs <= youngAfterMs) {
      yield Number.POSITIVE_INFINITY;
      continue;
    }
    // Store times of a queue never fall.
    const isKept = ({ physicalOffset, storeTimestampMs }: QueueUnit) =>
      storeTimestampMs > youngAfterMs || physicalOffset >= start.physicalOffset;
    yield* offsetsIn(state, topic, (queueId) => state.firstMessage(topic, queueId, isKept));
  }
}
