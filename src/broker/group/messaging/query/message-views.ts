/** Shows messages to operators, with their status in each consumer group. Nothing is consumed or written. */

import { type PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import type { Clock } from '../../../../io/clock.ts';
import {
  isHeld,
  keysOf,
  messageIdOf,
  type StoredMessage,
} from '../../../../protocol/message/message-record.ts';
import { onceKeyOf } from '../../../../protocol/message/once-key.ts';
import type { Replica } from '../../../../replica/replica.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { isHeldByLetter } from '../../../../store/state/features/dead-letters/letter-holds.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import type {
  DeliveredMessage,
  FoundMessage,
  MessageBrowseRequest,
  MessageFindRequest,
  MessageInGroup,
} from '../../../common/broker-api.ts';
import { FOUND } from '../../../common/limits/queries.ts';
import { liteHomeOf } from '../../../common/names.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { readCarriedAt, readMessage } from '../../core/messages/message-reader.ts';
import { firstStoredFrom, isPurged, queueOf } from '../../core/messages/queues.ts';
import { shownMessageOf } from '../../core/messages/shown-message.ts';
import { warmStanding } from '../../core/messages/warm-reads.ts';
import { groupsConsuming } from '../../core/metadata/group-topics.ts';
import { topicNotFound } from '../../core/metadata/metadata.ts';
import { placesOfKey } from './key-places.ts';
import { type SearchRound, searchPastReleases } from './released-holds.ts';

type Source = Pick<Replica, 'log' | 'state'>;

/** Fields of a delivery for a message that is only shown. */
export const NO_DELIVERY = { attempt: 1, handle: '', invisibleMs: 0 };
const NOT_HELD = { attempt: 0, clientId: '', visibleAtMs: 0 };

export function messageViewHandlers({
  clock,
  replica,
}: {
  readonly clock: Clock;
  readonly replica: Source;
}): Handlers<'messageFind' | 'messageBrowse'> {
  return {
    messageFind: read(async (request, { signal }) => ({
      kind: 'messagesFound',
      messages: await searchPastReleases(replica.state, (released) =>
        find(clock, replica, request, { signal, released }),
      ),
    })),
    messageBrowse: read(async (request) => ({
      kind: 'messagesBrowsed',
      ...(await browse(replica, request)),
    })),
  };
}

async function find(
  clock: Clock,
  { log, state }: Source,
  request: MessageFindRequest,
  { signal, released }: SearchRound,
): Promise<readonly FoundMessage[]> {
  const { by, countMax, id, topic } = request;
  if (topic !== '' && state.topic(topic) === null) throw topicNotFound(topic);
  const isByTime = id === '' && request.fromMs !== undefined;
  const { fromMs = 0, toMs = Number.POSITIVE_INFINITY } = request;
  const topics =
    topic === '' ? state.topics().map((config) => config.topic) : [topic, liteHomeOf(topic)];
  const places = isByTime
    ? await placesByTime(clock, state, request)
    : placesOfKey(clock, { log, state }, { topics, key: id, fromMs, toMs }, signal);
  const found: FoundMessage[] = [];
  let sizeBytes = 0;
  for await (const place of places) {
    if (found.length >= Math.min(countMax, FOUND.countMax) || sizeBytes > FOUND.sizeBytesMax) break;
    const stored = await readCarriedAt({ log, state }, place);
    if (stored === null) continue;
    if (by === 'id' && messageIdOf(stored) !== id) continue;
    if (by === 'key' && !keysOf(stored).includes(id) && onceKeyOf(stored) !== id) continue;
    await warmStanding(state, stored);
    if (state.topic(stored.topic) === null) continue;
    const heldUntilMs = isHeld(stored) ? heldUntil(state, stored.topic, place) : null;
    // A held message that was delivered since is found in its queue.
    if (isHeld(stored) ? heldUntilMs === null : isPurged(state, stored)) {
      if (isHeld(stored)) released.add(place);
      if (request.withRemoved === true) found.push(removedMessageOf(state, stored));
      continue;
    }
    const message = shownMessageOf(state, stored, NO_DELIVERY);
    const groups = heldUntilMs === null ? await groupsOf(clock, state, stored) : [];
    found.push({ message, heldUntilMs, groups });
    sizeBytes += stored.body.length;
  }
  return found;
}

function removedMessageOf(state: DerivedState, stored: StoredMessage): FoundMessage {
  const empty = { ...stored, sysFlag: 0, body: new Uint8Array(0) };
  const message = { ...shownMessageOf(state, empty, NO_DELIVERY), userProperties: {} };
  return { message, heldUntilMs: null, groups: [] };
}

/** The newest messages of each queue in the time range. */
async function placesByTime(
  clock: Clock,
  state: DerivedState,
  request: MessageFindRequest,
): Promise<PhysicalOffset[]> {
  const { topic, fromMs = 0, toMs = Number.POSITIVE_INFINITY } = request;
  const countMax = Math.min(request.countMax, FOUND.countMax);
  const places: PhysicalOffset[] = [];
  const queueIds = Array.from({ length: state.topic(topic)?.queueCount ?? 0 }, (_, id) => id);
  await forEachInSlices(clock, queueIds, (queueId) => {
    const end = firstStoredFrom(state, topic, queueId, toMs + 1);
    const start = firstStoredFrom(state, topic, queueId, fromMs);
    const before = (at: number) =>
      state.tables.queues.messageBefore(state.topicNumber(topic), queueId, at);
    for (
      let [at, left] = [before(end), countMax];
      at !== null && at >= start && left > 0;
      at = before(at), left--
    ) {
      const unit = state.queueUnit(topic, queueId, at);
      if (unit !== null) places.push(unit.physicalOffset);
    }
  });
  return places.sort((a, b) => b - a);
}

/** @returns the due time; 0 for an undecided transaction; null if the message is no longer held */
function heldUntil(
  state: DerivedState,
  topic: string,
  place: Parameters<DerivedState['holds']['nameOf']>[1],
): number | null {
  const holdId = state.holds.nameOf(topic, place);
  const held = holdId === null ? null : state.holds.get(topic, holdId);
  if (held === null || held.holdKind === HOLD_KIND.ended) return null;
  if (held.holdKind === HOLD_KIND.outbound) return null;
  return held.holdKind === HOLD_KIND.delivery ? held.dueMs : 0;
}

export async function groupsOf(
  clock: Clock,
  state: DerivedState,
  message: StoredMessage,
): Promise<readonly MessageInGroup[]> {
  const { queueId, queueOffset, topic } = message;
  const orderKey = state.queueUnit(topic, queueId, queueOffset)?.orderKey ?? 0;
  const inGroup = (group: string): MessageInGroup => {
    const { deliveries, nextOffset, order } = state.inFlightOf(group, topic, queueId);
    const delivery = deliveries.at(queueOffset);
    if (delivery !== null) {
      if (isHeldByLetter(delivery)) return { group, state: 'passed', ...NOT_HELD };
      const { attempt, clientId, invisibleUntilMs: visibleAtMs } = delivery;
      return { group, state: 'inFlight', attempt, clientId, visibleAtMs };
    }
    // The message may wait behind an in-flight message of its message group.
    const waitsFrom = order.waiting(orderKey)?.firstOffset ?? nextOffset;
    const isWaiting = queueOffset >= Math.min(waitsFrom, nextOffset);
    return { group, state: isWaiting ? 'waiting' : 'passed', ...NOT_HELD };
  };
  const groups: MessageInGroup[] = [];
  await forEachInSlices(clock, groupsConsuming(state, topic), (each) => groups.push(inGroup(each)));
  return groups;
}

async function browse(
  { log, state }: Source,
  request: MessageBrowseRequest,
): Promise<{ readonly messages: readonly DeliveredMessage[]; readonly next: QueueOffset }> {
  queueOf(state, request);
  const { topic, queueId, queueOffset, backCount = 0 } = request;
  const { min, next: end } = state.queueRange(topic, queueId);
  const messages: DeliveredMessage[] = [];
  let sizeBytes = 0;
  const queue = state.shownQueue(topic, queueId);
  let at: number = Math.max(min, queue.localBefore(queueOffset, backCount));
  for (
    at = state.messageFrom(topic, queueId, at);
    at < end;
    at = state.messageFrom(topic, queueId, at + 1)
  ) {
    if (messages.length >= Math.min(request.countMax, FOUND.countMax)) break;
    if (sizeBytes > FOUND.sizeBytesMax) break;
    const unit = state.queueUnit(topic, queueId, QueueOffset(at));
    const stored = unit === null ? null : await readMessage({ log, state }, unit);
    if (stored === null) continue;
    messages.push(shownMessageOf(state, stored, NO_DELIVERY));
    sizeBytes += stored.body.length;
  }
  return {
    messages,
    next: QueueOffset(Math.max(backCount > 0 ? 0 : queueOffset, queue.shown(at))),
  };
}
