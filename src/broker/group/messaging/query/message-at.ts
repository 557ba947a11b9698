/**
 * Finds the message that an offset id names. The producer of a delayed or transactional message has the offset of its held
 * record. By now the message may be in a queue, also in another broker group, and retention may have removed that record.
 */
import type { PhysicalOffset } from '../../../../base/units.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import {
  decodeMessageRecords,
  isHeld,
  messageIdOf,
  type StoredMessage,
} from '../../../../protocol/message/message-record.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { HOLD_KIND } from '../../../../store/state/tables/holds/hold-table.ts';
import { keyOfHoldId } from '../../../../store/state/tables/messages/index-terms.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { FOUND } from '../../../common/limits/queries.ts';
import { originOf } from '../../../common/message-identity.ts';
import type { GroupContext } from '../../core/context.ts';
import { findMessageAt, readCarriedAt } from '../../core/messages/message-reader.ts';
import { isPurged } from '../../core/messages/queues.ts';
import { localPhysicalOf } from '../../core/messages/shown-message.ts';
import { placesOfKey } from './key-places.ts';
import { type SearchRound, searchPastReleases } from './released-holds.ts';

const ALL_TIME = { fromMs: 0, toMs: Number.MAX_SAFE_INTEGER };

interface Question {
  readonly physicalOffset: PhysicalOffset;
  readonly withWaiting: boolean;
}

export interface MessageAt {
  /** A held record if the message still waits. */
  readonly message: StoredMessage;
  /** Set if another broker group has the message. Its offsets are then those that clients see. */
  readonly brokerGroup?: string;
}

/** @returns null if there is none, or it was removed, recalled or rolled back @throws BrokerError if a possible owner is silent */
export async function messageAt(
  context: GroupContext,
  { physicalOffset: shown, withWaiting }: Question,
  signal: AbortSignal,
): Promise<MessageAt | null> {
  const { replica, state } = context;
  const named = (await findMessageAt(replica, shown)) ?? (await releasedOf(context, shown, signal));
  if (named === null) return null;
  const hasLeft = isHeld(named) && !isWaiting(state, named);
  const message = hasLeft
    ? await searchPastReleases(state, (released) =>
        latestCopyOf(context, named, { signal, released }),
      )
    : named;
  if (!isHeld(message)) return isPurged(state, message) ? null : { message };
  if (!isWaiting(state, message)) return passedCopyOf(context, message, withWaiting);
  return withWaiting ? { message } : null;
}

/** The record that took the place of a held one which retention has removed. */
async function releasedOf(
  { clock, replica, state }: GroupContext,
  shown: PhysicalOffset,
  signal: AbortSignal,
): Promise<StoredMessage | null> {
  const holdId = localPhysicalOf(state, shown);
  if (holdId === null || holdId >= state.logStart.offset) return null;
  const topics = state.topics().map(({ topic }) => topic);
  const query = { topics, key: keyOfHoldId(holdId), ...ALL_TIME };
  for await (const place of placesOfKey(clock, replica, query, signal))
    return readCarriedAt(replica, place);
  return null;
}

export function isWaiting({ holds }: DerivedState, record: StoredMessage): boolean {
  const holdId = isHeld(record) ? holds.nameOf(record.topic, record.physicalOffset) : null;
  const hold = holdId === null ? null : holds.get(record.topic, holdId);
  return hold !== null && hold.holdKind !== HOLD_KIND.ended;
}

/** The message in its queue, or else the last of its held records. */
async function latestCopyOf(
  { clock, replica, state }: GroupContext,
  held: StoredMessage,
  { signal, released }: SearchRound,
): Promise<StoredMessage> {
  const query = { topics: [held.topic], key: messageIdOf(held) ?? '', ...ALL_TIME };
  let latest: StoredMessage | null = null;
  for await (const place of placesOfKey(clock, replica, query, signal)) {
    if (place <= held.physicalOffset) break;
    const copy = await readCarriedAt(replica, place);
    if (copy === null || !isCopyOf(held, copy)) continue;
    if (!isHeld(copy)) return copy;
    latest ??= copy;
  }
  if (latest !== null && !isWaiting(state, latest)) released.add(latest.physicalOffset);
  return latest ?? held;
}

/** Searches the other broker groups, the known owners first. The catalogue learns of a move only after the hand-over. */
async function passedCopyOf(
  context: GroupContext,
  held: StoredMessage,
  withWaiting: boolean,
): Promise<MessageAt | null> {
  const { brokerGroups, groupId, state } = context;
  const layout = state.layout(held.topic);
  if (!isFixed(layout)) return null;
  const successors = layout.queues.flatMap(({ own }) => own.flatMap(({ to }) => to || []));
  const owners = layout.placement.spans.map((span) => span.brokerGroup);
  const names = [...new Set([...successors, ...owners, ...brokerGroups().groups])].filter(
    (name) => name !== groupId && !state.listedGroup(name)?.heir,
  );
  // During the first round, the message may be passed to a broker group that has already answered.
  for (const brokerGroup of [...names, ...names.slice(0, -1)]) {
    const message = await copyIn(context, brokerGroup, held, withWaiting);
    if (message !== undefined) return { message, brokerGroup };
  }
  return null;
}

async function copyIn(
  { brokerGroups }: GroupContext,
  brokerGroup: string,
  held: StoredMessage,
  withWaiting: boolean,
): Promise<StoredMessage | undefined> {
  const query = { topic: held.topic, key: messageIdOf(held) ?? '', countMax: FOUND.countMax };
  const request = { kind: 'findByKey', ...query, ...ALL_TIME, withWaiting } as const;
  try {
    const { records } = await brokerGroups().ask(brokerGroup, request, FOUND.ownerMs);
    return decodeMessageRecords(records).find((copy) => isCopyOf(held, copy));
  } catch (error) {
    if (error instanceof BrokerError && error.code === 'topicNotFound') return undefined;
    throw error;
  }
}

/** A commit adds properties, so they are not compared. */
function isCopyOf(held: StoredMessage, copy: StoredMessage): boolean {
  const { sender } = MESSAGE_PROPERTY;
  return (
    messageIdOf(copy) === messageIdOf(held) &&
    originOf(copy) === originOf(held) &&
    copy.properties.get(sender) === held.properties.get(sender) &&
    Buffer.compare(copy.body, held.body) === 0
  );
}
