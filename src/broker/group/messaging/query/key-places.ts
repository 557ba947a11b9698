/** Walks the key index from the end of a time range back, so that newer messages with the key cost nothing. */
import { mapBounded } from '../../../../base/map-bounded.ts';
import type { PhysicalOffset } from '../../../../base/units.ts';
import type { Clock } from '../../../../io/clock.ts';
import { keysOf } from '../../../../protocol/message/message-record.ts';
import { termOfOnceKey } from '../../../../protocol/message/once-key.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { onceTimesOf } from '../../../../store/state/features/messages/once-times.ts';
import { FOUND } from '../../../common/limits/queries.ts';
import { requireCaller, Slices } from '../../../common/slices.ts';
import { type RecordSource, readMessage } from '../../core/messages/message-reader.ts';
import {
  readKeyPage,
  readOffsetAfter,
  TOPICS_PER_TURN,
  warmOffset,
} from '../../core/messages/warm-reads.ts';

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
  source: RecordSource & { readonly state: DerivedState },
  query: KeyQuery,
  signal: AbortSignal,
): AsyncGenerator<PhysicalOffset> {
  const { state } = source;
  let before = query.before ?? Number.POSITIVE_INFINITY;
  for await (const place of indexedPlaces(clock, state, query, signal)) {
    before = place;
    yield place;
  }
  const { fromMs, key, topics, toMs } = query;
  const { carried } = state.tables.queues;
  const numbers = (carried.count === 0 ? [] : topics).map((topic) => state.topicNumber(topic));
  const terms = [key, termOfOnceKey(key)];
  const sure = new Set(
    numbers.flatMap((each) => terms.flatMap((term) => carried.withTerm(each, term))),
  );
  const units = [...new Set([...sure, ...numbers.flatMap((each) => carried.withMoreKeys(each))])]
    .filter(
      ({ physicalOffset, storeTimestampMs: ms }) =>
        physicalOffset < before && ms >= fromMs && ms <= toMs,
    )
    .sort((a, b) => b.physicalOffset - a.physicalOffset);
  for (const unit of units) {
    requireCaller(signal);
    const message = sure.has(unit) ? null : await readMessage(source, unit);
    if (sure.has(unit) || (message !== null && keysOf(message).includes(key)))
      yield unit.physicalOffset;
  }
}

/** The key index has no message from before the log start. */
async function* indexedPlaces(
  clock: Clock,
  state: DerivedState,
  { topics, key, fromMs, toMs, before: end = null }: KeyQuery,
  signal: AbortSignal,
): AsyncGenerator<PhysicalOffset> {
  const slices = new Slices(clock, signal);
  const start = fromMs > 0 ? await readOffsetAfter(state, Math.ceil(fromMs) - 1) : 0;
  if (start === null) return;
  let before = await readOffsetAfter(state, toMs);
  if (end !== null && (before === null || end < before)) before = end;
  for (let left = topics; left.length > 0;) {
    const places: PhysicalOffset[] = [];
    const having: string[] = [];
    if (before !== null) await warmOffset(state, before);
    // Each topic is a look-up of its own, of up to about 70 rows.
    await mapBounded(left, TOPICS_PER_TURN, async (topic) => {
      if (slices.isOver) await slices.pause();
      requireCaller(signal);
      if (state.topic(topic) === null) return;
      const hasOnceKeys = onceTimesOf(state.tables, state.topicNumber(topic)).newestMs > 0;
      const terms = hasOnceKeys ? [key, termOfOnceKey(key)] : [key];
      const { countMax } = FOUND;
      const reads = terms.map((term) =>
        readKeyPage(state, { topic, key: term, countMax, before }, slices),
      );
      const page = new Set((await Promise.all(reads)).flat());
      if (page.size > 0) having.push(topic);
      places.push(...page);
    });
    for (const place of places.sort((a, b) => b - a).slice(0, FOUND.countMax)) {
      if (place < start) return;
      before = place;
      yield place;
    }
    requireCaller(signal);
    left = places.length < FOUND.countMax ? [] : having;
  }
}
