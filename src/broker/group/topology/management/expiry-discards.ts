/** What a topic's new settings let expire at once. Retention by the cluster's age removes whole segments, so it may take less. */

import { HOUR_MS } from '../../../../base/durations.ts';
import { QueueOffset } from '../../../../base/units.ts';
import { type Discard, type Expiry, NO_DISCARDS } from '../../../../protocol/requests/discards.ts';
import { unreadCountOf } from '../../../../store/state/features/account/unconsumed-removals.ts';
import { Needs } from '../../../../store/state/features/keeping/needs.ts';
import { letsExpire } from '../../../../store/state/features/keeping/tables.ts';
import {
  LITE_QUEUE_ID,
  liteGroups,
  liteTopics,
} from '../../../../store/state/tables/lite/lite-topics.ts';
import { LITE_LIMITS } from '../../../common/limits/metadata.ts';
import { groupOfRetryTopic, liteHomeOf, topicOfLiteHome } from '../../../common/names.ts';
import { discardOf, endsOf } from '../../core/consume/discards.ts';
import type { GroupContext } from '../../core/context.ts';
import { firstStoredFrom } from '../../core/messages/queues.ts';
import {
  groupsConsuming,
  ownTopicsOf,
  topicsConsumedBy,
} from '../../core/metadata/group-topics.ts';

const NEVER = Number.POSITIVE_INFINITY;

/** Yields null where the caller may pause. */
export function* expiringDiscards(
  context: GroupContext,
  topic: string,
  expiry: Expiry,
  atMs: number,
): Generator<Discard | null> {
  const { settings, state } = context;
  const { maxRetentionMs = NEVER, minRetentionMs } = expiry;
  const clusterMs = settings.get('retention-hours') * HOUR_MS || NEVER;
  const ageMs = minRetentionMs === undefined ? NEVER : Math.max(clusterMs, minRetentionMs);
  const beforeMs = atMs - Math.min(maxRetentionMs, ageMs);
  const needs = new Needs(state.tables);
  yield* olderThan(context, needs, topic, beforeMs);
  yield* olderThan(context, needs, liteHomeOf(topic), beforeMs);
  const topicNumber = state.topicNumber(liteHomeOf(topic));
  for (const { group } of [...state.rows(liteGroups).rows({ topicNumber })])
    yield* ofIdleLiteTopics(context, { group, topic: liteHomeOf(topic) }, expiry, {
      atMs,
      beforeMs,
    });
  if (minRetentionMs === undefined) return;
  // Retries and dead letters are kept while some topic of their consumer group is (keeping/needs.ts).
  const isKept = (each: string) =>
    (topicOfLiteHome(each) ?? each) !== topic &&
    groupOfRetryTopic(each) === null &&
    !letsExpire(state.tables, each);
  for (const group of new Set(
    [topic, liteHomeOf(topic)].flatMap((each) => groupsConsuming(state, each)),
  )) {
    if (topicsConsumedBy(state, group).some(isKept)) continue;
    for (const own of ownTopicsOf(state, group))
      if (own !== topic && needs.keeps(own))
        yield* olderThan(context, needs, own, atMs - clusterMs);
  }
}

function* olderThan(context: GroupContext, needs: Needs, topic: string, beforeMs: number) {
  const { groupId: brokerGroup, state } = context;
  const found = state.tables.topics.get(topic);
  if (found === null) return;
  const ends = endsOf(state, topic, (unit) => unit.storeTimestampMs >= beforeMs);
  for (const group of groupsConsuming(state, topic))
    yield discardOf(context, { group, topic }, ends);
  const waitingCount = needs.keeps(topic) ? unreadCountOf(state.tables, found, ends) : 0;
  yield { brokerGroup, topic, group: '', ...NO_DISCARDS, waitingCount };
}

/** Follows the rules of lite-expiry.ts, and leaves out the messages from before `beforeMs`, which are counted already. */
function* ofIdleLiteTopics(
  { groupId: brokerGroup, state }: GroupContext,
  { group, topic }: Pick<Discard, 'group' | 'topic'>,
  { liteExpiryMs, minRetentionMs }: Expiry,
  { atMs, beforeMs }: { readonly atMs: number; readonly beforeMs: number },
): Generator<Discard | null> {
  if (state.group(group) === null) return;
  const isChosen = liteExpiryMs !== undefined;
  if (!isChosen && (minRetentionMs === undefined || state.group(group)?.isWildcard)) return;
  const offsetAt = (ms: number) => firstStoredFrom(state, topic, LITE_QUEUE_ID, Math.max(0, ms));
  const [from, quietFrom] = [beforeMs, atMs - (liteExpiryMs ?? LITE_LIMITS.unwantedMsMax)].map(
    offsetAt,
  ) as [QueueOffset, QueueOffset];
  const counts = { ...NO_DISCARDS };
  const topicNumber = state.topicNumber(topic);
  // No cursor stays open while the caller pauses.
  for (let liteTopic = ''; from < quietFrom; yield null) {
    const [first, second] = state
      .rows(liteTopics)
      .rows({ topicNumber }, { topicNumber, liteTopic });
    const row = first?.liteTopic === liteTopic ? second : first;
    if (row === undefined) break;
    liteTopic = row.liteTopic;
    const firstFrom = (at: number) =>
      state.nextInOrder(topic, LITE_QUEUE_ID, row.orderKey, QueueOffset(at));
    if ((row.subscriberCount > 0 && !isChosen) || firstFrom(quietFrom) !== null) continue;
    const { nextOffset, order } = state.inFlightOf(group, topic, LITE_QUEUE_ID);
    counts.inFlightCount += order.inFlight(row.orderKey).filter((at) => at >= from).length;
    let at = firstFrom(Math.max(from, order.waiting(row.orderKey)?.firstOffset ?? nextOffset));
    for (; at !== null && at < quietFrom; yield null) {
      counts.waitingCount++;
      at = firstFrom(at + 1);
    }
  }
  yield { brokerGroup, topic, group, ...counts };
}
