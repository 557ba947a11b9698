/** Walks the key index from the end of a time range back, so that newer messages with the key cost nothing. */
import type { PhysicalOffset } from '../../../base/units.ts';
import type { Clock } from '../../../io/clock.ts';
import { termOfOnceKey } from '../../../protocol/message/once-key.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';
import { onceTimesOf } from '../../../store/state/features/messages/once-times.ts';
import { FOUND } from '../../common/limits/queries.ts';
import { forEachInSlices, requireCaller } from '../../common/slices.ts';

export interface KeyQuery {
  readonly topics: readonly string[];
  /** An id, a key or a once key. */
  readonly key: string;
  /** Range of the store time, inclusive. */
  readonly fromMs: number;
  readonly toMs: number;
  /** Only places below this one. */
  readonly before?: PhysicalOffset | null;
}

/**
 * All places, the newest first. Only the caller's deadline ends the walk early, and then with an error.
 * @throws BrokerError timeout
 */
export async function* placesOfKey(
  clock: Clock,
  state: DerivedState,
  { topics, key, fromMs, toMs, before: end = null }: KeyQuery,
  signal: AbortSignal,
): AsyncGenerator<PhysicalOffset> {
  let before = state.offsetStoredAfter(toMs);
  if (end !== null && (before === null || end < before)) before = end;
  for (let left = topics; left.length > 0; ) {
    const places: PhysicalOffset[] = [];
    const having: string[] = [];
    // Each topic is a look-up of its own, of up to about 70 rows.
    const visit = (topic: string): void => {
      if (state.topic(topic) === null) return;
      const hasOnceKeys = onceTimesOf(state.tables, state.topicNumber(topic)).newestMs > 0;
      const terms = hasOnceKeys ? [key, termOfOnceKey(key)] : [key];
      const page = new Set(
        terms.flatMap((term) => state.findByKey(topic, term, FOUND.countMax, before)),
      );
      if (page.size > 0) having.push(topic);
      places.push(...page);
    };
    await forEachInSlices(clock, left, visit, signal);
    for (const place of places.sort((a, b) => b - a).slice(0, FOUND.countMax)) {
      if ((state.storeTimeFrom(place) ?? 0) < fromMs) return;
      before = place;
      yield place;
    }
    requireCaller(signal);
    left = places.length < FOUND.countMax ? [] : having;
  }
}
