/** Looks up messages for operators and their tools. A held message is in no queue, and only its offset id finds it. */

import { concatBytes } from '../../../../base/bytes.ts';
import { QueueOffset } from '../../../../base/units.ts';
import type { Clock } from '../../../../io/clock.ts';
import {
  encodePlacedRecord,
  isHeld,
  type StoredMessage,
  SYS_FLAG,
} from '../../../../protocol/message/message-record.ts';
import { UNKNOWN_GROUP_NUMBER } from '../../../../protocol/remoting/shown-offset.ts';
import type { Replica } from '../../../../replica/replica.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import type { FindByKeyRequest, QueueStats } from '../../../common/broker-api.ts';
import { FOUND } from '../../../common/limits/queries.ts';
import { liteHomeOf } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { type Handlers, read } from '../../core/leader/handlers.ts';
import { findMessageAt, readCarriedAt, requireOwnLog } from '../../core/messages/message-reader.ts';
import { hasMessage, isPurged } from '../../core/messages/queues.ts';
import { shownOffsetOf, shownPhysicalOf } from '../../core/messages/shown-message.ts';
import { groupsReading } from '../../core/metadata/group-topics.ts';
import { topicNotFound } from '../../core/metadata/metadata.ts';
import { placesOfKey } from './key-places.ts';
import { isWaiting, messageAt } from './message-at.ts';
import { messageViewHandlers } from './message-views.ts';
import { type SearchRound, searchPastReleases } from './released-holds.ts';
import { searchMessages } from './search-messages.ts';

interface Asked {
  readonly node: string;
  readonly atMs: number;
}

/**
 * RocketMQ 4 tools send a query to each broker name of a route and show all results. A broker group has two names there
 * (docs/internals/classic.md), and both nodes forward the query to the leader. To avoid duplicates, only the first of
 * them gets results. It need not be the leader: right after an election, neither may be.
 *
 * Invariant: `#asked` is ordered by time and bounded by `sameQuestionsMax`.
 */
class SameQuestions {
  /** Recent queries, oldest first. */
  readonly #asked = new Map<string, Asked>();

  /** Whether another node has just forwarded the same query for this client. */
  isAnsweredElsewhere(request: FindByKeyRequest, nowMs: number): boolean {
    const { askedNode, client, fromMs, key, toMs, topic } = request;
    if (askedNode === undefined || client === undefined) return false;
    this.#forgetUntil(nowMs - FOUND.sameQuestionMs);
    const question = JSON.stringify([client, topic, key, fromMs, toMs]);
    const before = this.#asked.get(question);
    if (before !== undefined && before.node !== askedNode) return true;
    this.#asked.delete(question);
    this.#asked.set(question, { node: askedNode, atMs: nowMs });
    return false;
  }

  #forgetUntil(untilMs: number): void {
    for (const [question, { atMs }] of this.#asked) {
      if (atMs > untilMs && this.#asked.size < FOUND.sameQuestionsMax) return;
      this.#asked.delete(question);
    }
  }
}

type Source = Pick<Replica, 'log' | 'state'>;

export function findHandlers(
  context: GroupContext,
): Handlers<
  | 'findByKey'
  | 'findByPlace'
  | 'groupsOfTopic'
  | 'homeHost'
  | 'queueProgress'
  | 'messageFind'
  | 'messageBrowse'
  | 'messageSearch'
> {
  const { clock, replica, storeHost, time } = context;
  const sameQuestions = new SameQuestions();
  // RocketMQ's tools call a message consumed only if its store host is the present master.
  const shownRecords = (messages: readonly StoredMessage[]) =>
    recordsOf(
      replica.state,
      messages.map((each) => ({ ...each, storeHost })),
    );
  return {
    ...messageViewHandlers({ clock, replica }),
    messageSearch: read((request, { signal }) => searchMessages(context, request, signal)),
    findByKey: read(async (request, { signal }) => {
      const isAnswered = sameQuestions.isAnsweredElsewhere(request, time.nowMs());
      const found = isAnswered
        ? []
        : await searchPastReleases(replica.state, (released) =>
            findByKey(clock, replica, request, { signal, released }),
          );
      return { kind: 'found', records: shownRecords(found) };
    }),
    findByPlace: read(async (request, { signal }) => {
      requireOwnLog(request);
      const { physicalOffset, withWaiting = false } = request;
      const kind = 'foundAt';
      if (request.isHeld === true)
        return { kind, records: heldRecordOf(await findMessageAt(replica, physicalOffset)) };
      const found = await messageAt(context, { physicalOffset, withWaiting }, signal);
      if (found === null) return { kind, records: shownRecords([]) };
      const { brokerGroup, message } = found;
      if (brokerGroup === undefined) return { kind, records: shownRecords([message]) };
      const groupNumber = replica.state.listedGroup(brokerGroup)?.number ?? UNKNOWN_GROUP_NUMBER;
      return { kind, records: encodePlacedRecord(message), groupNumber };
    }),
    homeHost: read(() => ({ kind: 'homeHost', storeHost })),
    groupsOfTopic: read(({ topic }) => {
      const { state } = replica;
      if (state.topic(topic) === null) throw topicNotFound(topic);
      return { kind: 'groupsOfTopic', groups: groupsReading(state, topic) };
    }),
    queueProgress: read(({ group, topic }) => ({
      kind: 'queueProgress',
      queues: queuesOf(replica.state, topic, group, time.nowMs()),
    })),
  };
}

async function findByKey(
  clock: Clock,
  { log, state }: Source,
  { countMax, fromMs, key, toMs, topic, withWaiting = false }: FindByKeyRequest,
  { signal, released }: SearchRound,
): Promise<readonly StoredMessage[]> {
  if (state.topic(topic) === null) throw topicNotFound(topic);
  const found: StoredMessage[] = [];
  let sizeBytes = 0;
  const query = { topics: [topic, liteHomeOf(topic)], key, fromMs, toMs };
  for await (const place of placesOfKey(clock, { log, state }, query, signal)) {
    if (found.length >= Math.min(countMax, FOUND.countMax) || sizeBytes > FOUND.sizeBytesMax) break;
    const message = await readCarriedAt({ log, state }, place);
    if (message === null) continue;
    const isShown = isHeld(message)
      ? withWaiting && isWaiting(state, message)
      : !isPurged(state, message);
    if (!isShown && withWaiting && isHeld(message)) released.add(place);
    if (!isShown) continue;
    found.push(message);
    sizeBytes += message.body.length;
  }
  return found;
}

function queuesOf(
  state: DerivedState,
  topic: string,
  group: string | null,
  nowMs: number,
): readonly QueueStats[] {
  const config = state.topic(topic);
  if (config === null) throw topicNotFound(topic);
  // A broadcasting group has no offset, and tools would show the whole queue as its lag.
  const isBroadcasting = group !== null && state.pulling.isBroadcasting(group, topic) === true;
  return Array.from({ length: config.queueCount }, (_, queueId) => {
    const { min: minOffset, next: nextOffset } = state.queueRange(topic, queueId);
    const storedBefore = (offset: QueueOffset): number =>
      state.queueUnitBefore(topic, queueId, offset)?.storeTimestampMs ?? 0;
    const saved = group === null ? QueueOffset(0) : state.consumerOffset(group, topic, queueId);
    const consumerOffset = isBroadcasting ? nextOffset : saved;
    const shown = (queueOffset: QueueOffset) =>
      shownOffsetOf(state, { topic, queueId, queueOffset });
    const first = state.queueUnit(topic, queueId, minOffset);
    const waiting = group === null ? null : state.queueUnitFrom(topic, queueId, consumerOffset);
    return {
      ...(first !== null && { firstStoredMs: first.storeTimestampMs }),
      ...(waiting !== null && { waitingStoredMs: waiting.storeTimestampMs }),
      queueId,
      minOffset: shown(minOffset),
      nextOffset: shown(nextOffset),
      consumerOffset: shown(consumerOffset),
      lastStoredMs: storedBefore(nextOffset),
      consumedStoredMs: storedBefore(consumerOffset),
      hasMessage: group !== null && hasMessage(state, { group, topic, queueId }, nowMs),
    };
  });
}

function heldRecordOf(message: StoredMessage | null): Uint8Array {
  const none = new Uint8Array(0);
  return message === null || !isHeld(message)
    ? none
    : encodePlacedRecord({ ...message, body: none });
}

function recordsOf(state: DerivedState, messages: readonly StoredMessage[]): Uint8Array {
  const shown = messages.map((each) => ({
    ...each,
    sysFlag: each.sysFlag & ~SYS_FLAG.held,
    queueOffset: isHeld(each) ? QueueOffset(0) : shownOffsetOf(state, each),
    physicalOffset: shownPhysicalOf(state, each.physicalOffset),
  }));
  return concatBytes(shown.map(encodePlacedRecord));
}
