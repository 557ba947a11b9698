/** One page of the recorded losses of a topic, followed by those of its lite topics. */

import { assert } from '../../../../base/assert.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import {
  ACCOUNT_LIMITS,
  LOSS_CAUSES,
  type Loss,
  type TopicLosses,
  type TopicLossesRequest,
} from '../../../../protocol/requests/account.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { losses as lossRows } from '../../../../store/state/tables/account/forms.ts';
import { type LossRow, NO_QUEUE } from '../../../../store/state/tables/account/loss-table.ts';
import {
  checkGroupName,
  checkTopicName,
  liteHomeOf,
  topicOfLiteHome,
} from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';

/** Rows that one answer reads, at about 3 µs each. */
export const READ_ROWS_MAX = 8_192;

/** @throws BrokerError illegalTopic, badRequest */
export function topicLossesOf(
  { groupId, state }: Pick<GroupContext, 'groupId' | 'state'>,
  request: TopicLossesRequest,
): TopicLosses {
  const { group, topic } = request;
  checkTopicName(topic);
  if (group !== null) checkGroupName(group);
  const losses: Loss[] = [];
  let next: number | null = null;
  let [readCount, runCount] = [0, 0];
  for (const row of rowsOf(state, request)) {
    if (isPageFull(losses.length, runCount) || readCount++ === READ_ROWS_MAX) {
      next = row.number;
      break;
    }
    // The loss of a held message has no queue, and affects every consumer group.
    const isWanted = group === null || row.group === group || row.queueId === NO_QUEUE;
    if (!isWanted) continue;
    const loss = lossOf(state, row, request.withPlaces === true);
    losses.push(loss);
    runCount += loss.places?.runs.length ?? 0;
  }
  const { droppedUntilMs } = state.tables.calendar.present;
  return {
    kind: 'topicLosses',
    brokerGroup: groupId,
    logIndex: state.appliedIndex,
    losses,
    next,
    droppedUntilMs: droppedUntilMs === 0 ? null : droppedUntilMs,
  };
}

/** A page of the topics that have losses on that day. It reads two rows of each topic that has any. */
export function topicsWithLosses(state: DerivedState, day: number, afterTopic: string) {
  if (afterTopic !== '') checkTopicName(topicOfLiteHome(afterTopic) ?? afterTopic);
  const topics = new Set<string>();
  let topic = afterTopic;
  for (let count = 0; count < ACCOUNT_LIMITS.pageCountMax; count++) {
    const [first] = state
      .rows(lossRows)
      .rows({}, { topic, day: 0xffff_ffff, group: '', queueId: 0, rank: 0 });
    if (first === undefined) return { topics: [...topics], next: '' };
    topic = first.topic;
    const [ofDay] = state.rows(lossRows).rows({ topic, day });
    if (ofDay !== undefined) topics.add(topicOfLiteHome(topic) ?? topic);
  }
  return { topics: [...topics], next: topic };
}

function* rowsOf(
  state: DerivedState,
  { day, from, topic }: TopicLossesRequest,
): Generator<LossRow> {
  const topics = [topic, liteHomeOf(topic)];
  const first = from === 0 ? null : state.tables.losses.keyOf(from);
  const firstAt = first === null ? 0 : topics.indexOf(first.topic);
  if (from !== 0 && (first === null || firstAt < 0 || first.day !== (day ?? first.day))) {
    throw brokerError('lossPageNotKept');
  }
  for (const each of topics.slice(firstAt)) {
    const prefix = day === null ? { topic: each } : { topic: each, day };
    yield* state.rows(lossRows).rows(prefix, first?.topic === each ? first : undefined);
  }
}

export function isPageFull(lossCount: number, runCount: number): boolean {
  return lossCount === ACCOUNT_LIMITS.pageCountMax || runCount >= ACCOUNT_LIMITS.pageRunsMax;
}

export function lossOf({ tables }: DerivedState, row: LossRow, withPlaces: boolean): Loss {
  const isLite = topicOfLiteHome(row.topic) !== null;
  const mended = row.cause === 'purge' ? tables.losses.mendedOf(row.number) : null;
  const madeGoodCount = Math.min(mended?.madeGoodCount ?? 0, row.messageCount);
  const places = withPlaces && mended !== null ? tables.losses.placesOf(row.number) : null;
  const { group, fromOffset, toOffset, messageCount, actor, firstAtMs, lastAtMs } = row;
  const cause = LOSS_CAUSES.find((each) => each === row.cause);
  assert(cause !== undefined, 'a loss has a known cause', () => ({ cause: row.cause }));
  const range = { queueId: row.queueId === NO_QUEUE ? null : row.queueId, fromOffset, toOffset };
  return {
    group,
    ...range,
    messageCount,
    cause,
    actor,
    firstAtMs,
    lastAtMs,
    ...(isLite && { isLite }),
    ...(madeGoodCount > 0 && { madeGoodCount }),
    ...(places !== null && { places }),
  };
}
