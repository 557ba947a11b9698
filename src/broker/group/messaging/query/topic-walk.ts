/** Reads a topic's queued messages in log order, in either direction, with those of its lite topics. */
import { firstWhere } from '../../../../base/first-where.ts';
import { type PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import { isHeld, type StoredMessage } from '../../../../protocol/message/message-record.ts';
import type { DerivedState, QueueUnit } from '../../../../store/state/derived-state.ts';
import { SEARCH_LIMITS as LIMITS } from '../../../common/limits/queries.ts';
import { liteHomeOf } from '../../../common/names.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import type { GroupContext } from '../../core/context.ts';
import { readCarriedAt, readMessages } from '../../core/messages/message-reader.ts';
import { firstStoredFrom, isPurged } from '../../core/messages/queues.ts';
import { localPhysicalOf, shownPhysicalOf } from '../../core/messages/shown-message.ts';
import { warmStanding } from '../../core/messages/warm-reads.ts';
import { placesOfKey } from './key-places.ts';

export interface Walk {
  readonly topic: string;
  /** Shown physical offsets: `low` is included, and `high` is not. */
  readonly low: PhysicalOffset;
  readonly high: PhysicalOffset;
  readonly isForward: boolean;
  readonly fromMs: number;
  readonly toMs: number;
  /** Lets the walk use the key index. It may still yield messages without this key. */
  readonly key: string | undefined;
  readonly signal: AbortSignal;
}

/** The part of a queue that is left to read. */
interface Run {
  readonly topic: string;
  readonly queueId: number;
  first: number;
  end: number;
}

export async function* walkTopic(context: GroupContext, walk: Walk): AsyncGenerator<StoredMessage> {
  const { replica, state } = context;
  const places = walk.key === undefined ? null : await keyPlaces(context, walk, walk.key);
  if (places === null) return yield* walkQueues(context, walk);
  for (const place of places) {
    const message = await readCarriedAt(replica, place);
    if (message !== null) await warmStanding(state, message);
    if (message === null || state.topic(message.topic) === null) continue;
    if (!isHeld(message) && !isPurged(state, message)) yield message;
  }
}

/** null: the key is so frequent that reading the queues costs less. */
async function keyPlaces({ clock, replica, state }: GroupContext, walk: Walk, key: string) {
  const { fromMs, high, low, signal, toMs, topic } = walk;
  const before = localPhysicalOf(state, high);
  const query = { topics: [topic, liteHomeOf(topic)], key, fromMs, toMs, before };
  const places: PhysicalOffset[] = [];
  for await (const place of placesOfKey(clock, replica, query, signal)) {
    const position = shownPhysicalOf(state, place);
    if (position < low) break;
    if (position < high && places.push(place) > LIMITS.keyPlacesMax) return null;
  }
  return walk.isForward ? places.reverse() : places;
}

async function* walkQueues({ clock, replica, state }: GroupContext, walk: Walk) {
  const sign = walk.isForward ? 1 : -1;
  /** The next message of each queue, in the order of the walk. */
  const heads: { readonly run: Run; readonly unit: QueueUnit; readonly rank: number }[] = [];
  const advance = (run: Run): void => {
    const unit = takeUnit(state, run, walk.isForward);
    if (unit === null) return;
    // A topic that was deleted and created again has newer messages at the same offsets.
    if (shownPhysicalOf(state, unit.physicalOffset) >= walk.high) return;
    const rank = sign * unit.physicalOffset;
    const at = firstWhere(0, heads.length, (each) => (heads[each]?.rank ?? 0) > rank);
    heads.splice(at, 0, { run, unit, rank });
  };
  for (const topic of [walk.topic, liteHomeOf(walk.topic)]) {
    const queueIds = new Array(state.topic(topic)?.queueCount ?? 0).keys();
    const visit = (queueId: number) => advance(runOf(state, topic, queueId, walk));
    await forEachInSlices(clock, queueIds, visit, walk.signal);
  }
  while (heads.length > 0) {
    const units: QueueUnit[] = [];
    for (let bytes = 0; bytes < LIMITS.batchBytesMax && units.length < LIMITS.batchCountMax;) {
      const head = heads.shift();
      if (head === undefined) break;
      units.push(head.unit);
      bytes += head.unit.sizeBytes;
      advance(head.run);
    }
    yield* (await readMessages(replica, units)).filter((message) => message !== null);
  }
}

function hasQueue(state: DerivedState, topic: string, queueId: number): boolean {
  return queueId < (state.topic(topic)?.queueCount ?? 0);
}

function runOf(state: DerivedState, topic: string, queueId: number, walk: Walk): Run {
  if (!hasQueue(state, topic, queueId)) return { topic, queueId, first: 0, end: 0 };
  const { min, next } = state.queueRange(topic, queueId);
  const firstFrom = (position: number): number => {
    const passes = (unit: QueueUnit) => shownPhysicalOf(state, unit.physicalOffset) >= position;
    // Most positions are at an end of the queue.
    const last = state.queueUnitBefore(topic, queueId, next);
    return last === null || !passes(last) ? next : state.firstMessage(topic, queueId, passes);
  };
  const storedFrom = (atMs: number) => firstStoredFrom(state, topic, queueId, atMs);
  const { fromMs, high, low, toMs } = walk;
  return {
    topic,
    queueId,
    first: Math.max(firstFrom(low), fromMs === 0 ? min : storedFrom(fromMs)),
    end: Math.min(firstFrom(high), Number.isFinite(toMs) ? storedFrom(toMs + 1) : next),
  };
}

/** Retention, a purge or a deletion may have shortened the queue since the last call. */
function takeUnit(state: DerivedState, run: Run, isForward: boolean): QueueUnit | null {
  const { queueId, topic } = run;
  if (!hasQueue(state, topic, queueId)) return null;
  run.first = state.messageFrom(topic, queueId, run.first);
  run.end =
    (state.tables.queues.messageBefore(state.topicNumber(topic), queueId, run.end) ?? -1) + 1;
  if (run.first >= run.end) return null;
  return state.queueUnit(topic, queueId, QueueOffset(isForward ? run.first++ : --run.end));
}
