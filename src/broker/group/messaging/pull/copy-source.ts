/**
 * A classic consumer sends its own copy of a failed message to any broker group, and then saves its offset past the
 * message. The copy belongs in the same log as that offset: a restore of another broker group would lose the copy, and
 * nothing would deliver the message again.
 *
 * The copy does not name its source, and a listener may have changed its contents. So every broker group that has an
 * unfinished message with its id stores it. The owners of a fixed topic are asked first, so that no other need be up.
 *
 * An orderly member gets nothing more from its queue until the copy is stored. So a silent broker group is not waited for if
 * another has this very message unfinished. The silent one could only have a duplicate of it.
 */
import { CorruptionError } from '../../../../base/errors.ts';
import { mapBounded } from '../../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import {
  decodeMessageRecord,
  encodePlacedRecord,
  isHeld,
  messageIdOf,
  type StoredMessage,
} from '../../../../protocol/message/message-record.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import { TRAIT } from '../../../../store/state/features/consumers/readers.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { SEND_BACK } from '../../../common/limits/pull.ts';
import { checkGroupName, checkTopicName, retryTopicOf } from '../../../common/names.ts';
import { hasTrait } from '../../core/consume/reader-starts.ts';
import { type GroupContext, otherBrokerGroups } from '../../core/context.ts';
import { readCarriedAt } from '../../core/messages/message-reader.ts';
import { consumedTopicOf, isFinished, isLeftBehind } from './retry-copy.ts';
import { UNREAD_RETRIES } from './retry-limits.ts';

interface Source {
  readonly isSource: boolean;
  readonly isBlocked?: boolean | undefined;
}

/**
 * @returns the broker groups that may have delivered the message; none if any may store the copy
 * @throws BrokerError if one that may have to store the copy cannot
 */
export async function sourcesOfCopy(
  context: GroupContext,
  group: string,
  copy: StoredMessage,
): Promise<readonly string[]> {
  const { groupId, state } = context;
  const names = [groupId, ...otherBrokerGroups(context)];
  if (names.length === 1) return [];
  const sourcesAmong = async (asked: readonly string[]) => {
    const answers = await mapBounded(asked, GROUPS_AT_ONCE_MAX, (name) =>
      name === groupId ? takesCopy(context, group, copy) : askOther(context, name, group, copy),
    );
    const silent = asked.find((_, at) => answers[at] === null);
    if (silent === undefined || answers.some((answer) => answer?.isBlocked))
      return asked.filter((_, at) => answers[at]?.isSource);
    throw new BrokerError(
      'busy',
      `Broker group ${silent} may have to store this failed message, and does not answer. If it is gone for good, see \`mq-raft cluster declare-lost\`.`,
    );
  };
  const layout = state.layout(copy.topic);
  if (!isFixed(layout)) return sourcesAmong(names);
  const owners = new Set([groupId, ...layout.placement.spans.map((span) => span.brokerGroup)]);
  const sources = await sourcesAmong(names.filter((name) => owners.has(name)));
  // Another broker group may have a retry whose own source was not found, or a queue that has only just moved.
  return sources.length > 0 ? sources : sourcesAmong(names.filter((name) => !owners.has(name)));
}

/** @returns null if the broker group is silent */
async function askOther(
  { brokerGroups }: GroupContext,
  brokerGroup: string,
  group: string,
  copy: StoredMessage,
): Promise<Source | null> {
  const request = { kind: 'copySource', group, record: encodePlacedRecord(copy) } as const;
  try {
    return await brokerGroups().ask(brokerGroup, request, UNREAD_RETRIES.sourceCallMs);
  } catch (error) {
    if (!(error instanceof BrokerError) || error.code === 'diskFull') throw error;
    return null;
  }
}

/**
 * If the disk is full, this throws before any broker group stores the copy. Otherwise each retry of the client would
 * add another copy.
 */
export async function takesCopy(
  context: GroupContext,
  group: string,
  copy: StoredMessage,
): Promise<Source> {
  checkGroupName(group);
  checkTopicName(copy.topic);
  const source = await findSource(context, group, copy);
  if (source.isSource) context.gate.requireRoomForCopy(0);
  return source;
}

async function findSource(
  context: GroupContext,
  group: string,
  copy: StoredMessage,
): Promise<Source> {
  const { bodies, replica, state } = context;
  const mayBeSource = (each: StoredMessage) =>
    !isHeld(each) &&
    consumedTopicOf(group, each) === copy.topic &&
    !isFinished(context, group, each) &&
    !(isFixed(state.layout(each.topic)) && isLeftBehind(context, each));
  for (const topic of [copy.topic, retryTopicOf(group)]) {
    if (state.topic(topic) === null) continue;
    const places = state.findById(topic, messageIdOf(copy) ?? '', SEND_BACK.sameIdMax);
    // The search hit its limit and may have missed the source, so assume that it is here.
    if (places.length === SEND_BACK.sameIdMax) return { isSource: true };
    for (const at of places) {
      const other = await readCarriedAt(replica, at);
      if (other === null || !mayBeSource(other)) continue;
      const isBlocked =
        hasTrait(state, group, copy.topic, TRAIT.orderly) &&
        Buffer.compare(await bodies.plain(other), await bodies.plain(copy)) === 0;
      return { isSource: true, ...(isBlocked && { isBlocked }) };
    }
  }
  return { isSource: false };
}

export function copyIn(record: Uint8Array): StoredMessage {
  try {
    return decodeMessageRecord(record);
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    throw new BrokerError('badRequest', 'The copy is not the record of a message.');
  }
}
