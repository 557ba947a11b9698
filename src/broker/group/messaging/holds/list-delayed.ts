/** Lists the delayed messages of a topic in all broker groups: the next ones, or those with a key or id. */

import { mapBounded } from '../../../../base/map-bounded.ts';
import { PhysicalOffset } from '../../../../base/units.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { keysOf, messageIdOf } from '../../../../protocol/message/message-record.ts';
import { nameHandle } from '../../../../protocol/message/named-handle.ts';
import { onceKeyOf } from '../../../../protocol/message/once-key.ts';
import {
  DELAYED_LIST,
  type DelayedListRequest,
  type DelayedMessage,
} from '../../../../protocol/requests/delayed.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { HOLD_KIND, type Hold } from '../../../../store/state/tables/holds/hold-table.ts';
import { type AnswerTo, BrokerError } from '../../../common/broker-api.ts';
import { checkTopicName, groupOfRetryTopic } from '../../../common/names.ts';
import { requireCaller } from '../../../common/slices.ts';
import { type GroupContext, otherBrokerGroups } from '../../core/context.ts';
import type { ServeContext } from '../../core/leader/handlers.ts';
import { FeatureNotYet } from '../../core/leader/proposer.ts';
import { encodeHoldHandle } from '../../core/messages/hold-handle.ts';
import { readMessageAt } from '../../core/messages/message-reader.ts';
import { topicNotFound } from '../../core/metadata/metadata.ts';
import { placesOfKey } from '../query/key-places.ts';
import { type SearchRound, searchPastReleases } from '../query/released-holds.ts';

type Answer = AnswerTo<DelayedListRequest>;

const EMPTY: Answer = { kind: 'delayedList', messages: [], hasMore: false, silent: [] };

/** @throws BrokerError topicNotFound only if every broker group has said so */
export async function listDelayed(
  context: GroupContext,
  asked: DelayedListRequest,
  call: ServeContext,
): Promise<Answer> {
  if (context.state.featureLevel < LEVEL_OF.timers) throw new FeatureNotYet();
  checkTopicName(asked.topic);
  if (groupOfRetryTopic(asked.topic) !== null) throw brokerError('retriesNotRecalled');
  const request = { ...asked, countMax: Math.min(asked.countMax, DELAYED_LIST.countMax) };
  const others = request.isPassed ? [] : othersOf(context);
  const [own, elsewhere] = await Promise.all([
    ownPart(context, request, call.signal),
    mapBounded(others, GROUPS_AT_ONCE_MAX, (name) => partOf(context, name, request, call)),
  ]);
  const here = own && others.length > 0 ? namedBy(context.groupId, own) : own;
  const parts = [here, ...elsewhere].filter((part) => part !== null);
  if (parts.length === 0) throw topicNotFound(request.topic);
  const messages = parts.flatMap((part) => part.messages).sort((a, b) => a.dueMs - b.dueMs);
  return {
    kind: 'delayedList',
    messages: messages.slice(0, request.countMax),
    hasMore: messages.length > request.countMax || parts.some(({ hasMore }) => hasMore),
    silent: parts.flatMap(({ silent }) => silent),
  };
}

/** The log also lists a broker group that the name servers have forgotten. */
function othersOf(context: GroupContext): readonly string[] {
  const listed = [...context.state.rows(brokerGroups).rows()].flatMap(({ brokerGroup, heir }) =>
    heir === '' && brokerGroup !== context.groupId ? brokerGroup : [],
  );
  return [...new Set([...listed, ...otherBrokerGroups(context)])];
}

/** @returns null if that broker group lacks the topic */
async function partOf(
  context: GroupContext,
  group: string,
  request: DelayedListRequest,
  { remainingMs, signal }: ServeContext,
): Promise<Answer | null> {
  const passed = { ...request, isPassed: true };
  try {
    // Use half the time, so that the caller is still waiting when it is told which broker group did not answer.
    const timeoutMs = Math.ceil(remainingMs / 2);
    return namedBy(group, await context.brokerGroups().ask(group, passed, timeoutMs, signal));
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    if (error.code === 'topicNotFound') return null;
    return { ...EMPTY, silent: [{ group, why: error.message }] };
  }
}

function namedBy(group: string, part: Answer): Answer {
  const messages = part.messages.map((each) => ({
    ...each,
    recallHandle: nameHandle(each.recallHandle, group),
  }));
  return { ...part, messages };
}

async function ownPart(
  context: GroupContext,
  request: DelayedListRequest,
  signal: AbortSignal,
): Promise<Answer | null> {
  const { state } = context;
  if (state.topic(request.topic) === null) return null;
  const messages = await searchPastReleases(state, (released) =>
    search(context, request, { signal, released }),
  );
  return { ...EMPTY, messages };
}

/** @returns one more than was asked for, if there are more */
async function search(
  context: GroupContext,
  request: DelayedListRequest,
  round: SearchRound,
): Promise<readonly DelayedMessage[]> {
  const { replica, state } = context;
  const { countMax, fromMs, key, topic } = request;
  const after = { dueMs: fromMs, holdId: PhysicalOffset(0) };
  const holds =
    key === ''
      ? state.holds.due(topic, HOLD_KIND.delivery, Number.MAX_SAFE_INTEGER, countMax + 1, after)
      : await holdsOfKey(context, request, round);
  const found: DelayedMessage[] = [];
  for (const { dueMs, holdId, physicalOffset } of holds) {
    if (found.length > countMax) break;
    requireCaller(round.signal);
    const message = await readMessageAt(replica.log, physicalOffset);
    if (message === null) {
      round.released.add(physicalOffset);
      continue;
    }
    const [messageId, keys, onceKey] = [
      messageIdOf(message) ?? '',
      keysOf(message),
      onceKeyOf(message),
    ];
    // The index knows only hashes.
    if (key !== '' && ![messageId, onceKey, ...keys].includes(key)) continue;
    const recallHandle = encodeHoldHandle(state, { topic, holdId, messageId });
    found.push({ messageId, keys, onceKey, dueMs, recallHandle });
  }
  return found;
}

/** The earliest first. */
async function holdsOfKey(
  { clock, replica, state }: GroupContext,
  { fromMs, key, topic }: DelayedListRequest,
  { released, signal }: SearchRound,
): Promise<readonly Hold[]> {
  const oldest = state.tables.holds.first(state.topicNumber(topic));
  if (oldest === null) return [];
  const query = { topics: [topic], key, fromMs: 0, toMs: Number.POSITIVE_INFINITY };
  const holds = new Map<number, Hold>();
  for await (const place of placesOfKey(clock, replica, query, signal)) {
    if (place < oldest.physicalOffset) break;
    const holdId = state.holds.nameOf(topic, place);
    const hold = holdId === null ? null : state.holds.get(topic, holdId);
    // Retention may have just rewritten the hold at the end of the log, which this search has already passed.
    if (hold === null) released.add(place);
    else if (hold.holdKind === HOLD_KIND.delivery && hold.dueMs >= fromMs)
      holds.set(hold.holdId, hold);
  }
  return [...holds.values()].sort((a, b) => a.dueMs - b.dueMs);
}
