/** Finds the unconsumed messages that retention will soon remove, and those that it may not remove. */
import { firstWhere } from '../../../../base/first-where.ts';
import { byWeight, type Expiring, type Holder } from '../../../../protocol/requests/outlook.ts';
import type { DerivedState, QueueUnit } from '../../../../store/state/derived-state.ts';
import { replays } from '../../../../store/state/features/dead-letters/replay-table.ts';
import { Needs, type Reader } from '../../../../store/state/features/keeping/needs.ts';
import { maxRetentions } from '../../../../store/state/features/topics/topic-start.ts';
import type { Topic } from '../../../../store/state/tables/topics/topic-table.ts';
import { DEAD_LETTERS } from '../../../common/limits/consume.ts';
import { RETENTION } from '../../../common/limits/retention.ts';
import { topicOfLiteHome } from '../../../common/names.ts';
import { periodMsOf } from '../once/period.ts';
import { type LogExtent, type RetentionLimits, wantedStarts } from './retention-decision.ts';

export interface OutlookSources {
  readonly state: DerivedState;
  readonly extent: LogExtent;
  readonly limits: RetentionLimits;
  readonly nowMs: number;
  readonly hasConsumers: (group: string) => boolean;
}

export interface WholeOutlook {
  /** Messages that will expire, the soonest first. */
  readonly expiring: readonly Expiring[];
  /** The holders of the log, the largest first. */
  readonly holders: readonly Holder[];
}

/** When a message may be removed; infinite if that is not known yet. Never falls within a queue. */
type Expiry = (unit: QueueUnit) => number;

export function* scanOutlook(sources: OutlookSources): Generator<void, WholeOutlook> {
  const { state, extent, limits, nowMs } = sources;
  const [needs, chosen] = [new Needs(state.tables), new Needs(state.tables, 'topicAge')];
  const overdueBefore =
    wantedStarts(state, extent, limits, nowMs).wanted.at(-1)?.physicalOffset ?? 0;
  const expiring: Expiring[] = [];
  const holders: Holder[] = [];
  for (const topic of state.tables.topics.all()) {
    yield;
    const name = topic.config.topic;
    const isKept = needs.keeps(name);
    const expiryOf = expiryIn(sources, name, isKept);
    const mayExpire = !isKept || (maxRetentionMsOf(state, name) !== null && !chosen.keeps(name));
    const isDue = (unit: QueueUnit) => expiryOf(unit) <= nowMs + RETENTION.warningMs;
    for (const reader of needs.readersOf(topic)) {
      const [writer] = reader === null ? needs.writersOf(name) : [];
      const group = reader ?? writer ?? '';
      const whose = {
        topic: name,
        group,
        of: writer === undefined ? 'messages' : 'deadLetters',
      } as const;
      const kept = isKept ? yield* backlogOf(state, needs, topic, reader, () => true) : null;
      if (kept?.oldest) {
        const oldestMs = kept.oldest.storeTimestampMs;
        const heldBytes = Math.max(0, extent.endOffset - kept.heldFrom);
        const isOverdue = kept.heldFrom < overdueBefore;
        const looming = isLooming(sources, kept.oldest, kept.messageCount) && { isLooming: true };
        holders.push({
          ...whose,
          messageCount: kept.messageCount,
          oldestMs,
          heldBytes,
          isOverdue,
          ...looming,
          ...(state.tables.subscribers.isBroadcasting(group, name) && { isBroadcast: true }),
        });
      }
      if (group === '' || !mayExpire) continue;
      const { oldest, messageCount } = yield* backlogOf(state, needs, topic, reader, isDue);
      if (oldest === null) continue;
      const firstAtMs = expiryOf(oldest);
      if (reader === null || !isBeingConsumed(sources, reader, oldest.storeTimestampMs, firstAtMs))
        expiring.push({ ...whose, messageCount, firstAtMs });
    }
  }
  return {
    expiring: expiring.sort((a, b) => a.firstAtMs - b.firstAtMs),
    holders: holders.sort(byWeight),
  };
}

/**
 * Whether a backlog is too large to carry forward and is nearing the age limit. Its size is estimated from its oldest
 * message.
 */
function isLooming({ limits, nowMs }: OutlookSources, oldest: QueueUnit, count: number): boolean {
  const isLarge =
    count > RETENTION.carriedCountMax || count * oldest.sizeBytes > RETENTION.carriedSizeBytesMax;
  const ageMsMin = (limits.ageMsMax ?? Number.POSITIVE_INFINITY) * RETENTION.loomingShare;
  return isLarge && nowMs - oldest.storeTimestampMs >= ageMsMin;
}

/**
 * With a short retention, every message expires soon. That is not worth reporting while the consumer group keeps up.
 */
function isBeingConsumed(
  { hasConsumers, nowMs }: OutlookSources,
  group: string,
  storedMs: number,
  expiresMs: number,
): boolean {
  return (
    nowMs - storedMs < (expiresMs - storedMs) * RETENTION.usualWaitShare && hasConsumers(group)
  );
}

function maxRetentionMsOf(state: DerivedState, topic: string): number | null {
  const topicNumber = state.topicNumber(topicOfLiteHome(topic) ?? topic);
  return state.rows(maxRetentions).get({ topicNumber })?.maxRetentionMs ?? null;
}

/** By age, a message is removed with its segment, once the first message of the next segment is old. */
function expiryIn(
  { state, extent, limits }: OutlookSources,
  topic: string,
  isKept: boolean,
): Expiry {
  const parent = topicOfLiteHome(topic) ?? topic;
  const minMs = Math.max(state.topic(parent)?.minRetentionMs ?? 0, periodMsOf(state, parent));
  const ownMs = maxRetentionMsOf(state, topic) ?? Number.POSITIVE_INFINITY;
  const { segments } = extent;
  const byAge = ({ physicalOffset }: QueueUnit): number => {
    const isLater = (at: number) => segments[at]!.physicalOffset > physicalOffset; // below the length
    const next = segments[firstWhere(0, segments.length, isLater)];
    if (isKept || next === undefined || limits.ageMsMax === null) return Number.POSITIVE_INFINITY;
    return (state.storeTimeFrom(next.physicalOffset) ?? 0) + limits.ageMsMax;
  };
  return (unit) =>
    Math.min(Math.max(byAge(unit), unit.storeTimestampMs + minMs), unit.storeTimestampMs + ownMs);
}

interface FoundBacklog {
  readonly oldest: QueueUnit | null;
  readonly messageCount: number;
  /** The physical offset from which this holder needs the log. */
  readonly heldFrom: number;
}

/** The reader's unfinished messages among those at the front of each queue for which `isDue` holds. */
export function* backlogOf(
  state: DerivedState,
  needs: Needs,
  { config: { queueCount, topic }, number }: Topic,
  reader: Reader,
  isDue: (unit: QueueUnit) => boolean,
): Generator<void, FoundBacklog> {
  let oldest: QueueUnit | null = null;
  let messageCount = 0;
  let heldFrom = Number.POSITIVE_INFINITY;
  for (let queueId = 0; queueId < queueCount; queueId++) {
    const { min, next } = state.queueRange(topic, queueId);
    if (min === next) continue;
    yield;
    const first = needs.firstOf(reader, number, queueId);
    const unit = state.queueUnit(topic, queueId, first);
    if (unit === null || !isDue(unit)) continue;
    if (oldest === null || unit.physicalOffset < oldest.physicalOffset) oldest = unit;
    const last = state.queueUnitBefore(topic, queueId, next) ?? unit;
    const end = isDue(last) ? next : state.firstMessage(topic, queueId, (each) => !isDue(each));
    const count = unfinishedCount(state, reader, { topic, queueId, first, end });
    messageCount += count;
    // A backlog that has outgrown its carried part needs the log from the first message that was not carried.
    const { min: denseMin } = state.tables.queues.dense.range(number, queueId);
    const hasOutgrown = count > state.messageCount(topic, queueId, first, denseMin);
    const uncarried = hasOutgrown
      ? state.queueUnitFrom(topic, queueId, Math.max(first, denseMin))
      : null;
    const placedAt = state.copyOf(unit.physicalOffset) ?? unit.physicalOffset;
    heldFrom = Math.min(heldFrom, placedAt, uncarried?.physicalOffset ?? placedAt);
  }
  return { oldest, messageCount, heldFrom };
}

interface Stretch {
  readonly topic: string;
  readonly queueId: number;
  readonly first: number;
  readonly end: number;
}

/** The count is an upper bound if the stretch has only some of the messages that wait for their message group. */
function unfinishedCount(
  state: DerivedState,
  reader: Reader,
  { topic, queueId, first, end }: Stretch,
): number {
  const countMax = state.messageCount(topic, queueId, first, end);
  if (reader !== null) {
    if (state.tables.subscribers.isBroadcasting(reader, topic)) return countMax;
    const { inFlight, nextOffset, waitingCount } = state.progress(reader, topic, queueId);
    const inFlightCount = inFlight.filter(({ queueOffset }) => queueOffset < end).length;
    return Math.min(
      countMax,
      state.messageCount(topic, queueId, nextOffset, end) + inFlightCount + waitingCount,
    );
  }
  const queue = { topicNumber: state.topicNumber(topic), queueId };
  let replayedCount = 0;
  for (const { queueOffset } of state.rows(replays).rows(queue, { ...queue, queueOffset: first })) {
    if (queueOffset >= end || replayedCount === DEAD_LETTERS.countedReplaysMax) break;
    replayedCount++;
  }
  return countMax - replayedCount;
}
