/**
 * A classic consumer sends its own copy of a failed message to any broker group, and then saves its offset past the
 * message. The copy belongs in the same log as that offset: a restore of another broker group would lose the copy, and
 * nothing would deliver the message again.
 *
 * The copy does not name its source, but the member cannot have finished that yet.
 */
import { mapBounded } from '../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../client/limits.ts';
import { LEVEL_OF } from '../../../protocol/level-of.ts';
import {
  encodePlacedRecord,
  isHeld,
  messageIdOf,
  type StoredMessage,
} from '../../../protocol/message/message-record.ts';
import type { COPY_MATCHES } from '../../../protocol/requests/retries.ts';
import { isFixed } from '../../../protocol/topic-layout.ts';
import { BrokerError } from '../../common/broker-api.ts';
import { RETRY_HAND_OVER } from '../../common/limits/pull.ts';
import { checkGroupName, checkTopicName, retryTopicOf } from '../../common/names.ts';
import type { GroupContext } from '../context.ts';
import { readMessageAt } from '../messages/message-reader.ts';
import { consumedTopicOf, isFinished, isLeftBehind, originalsOf } from './retry-copy.ts';
import { otherBrokerGroups } from './retry-hand-over.ts';
import { UNREAD_RETRIES } from './retry-limits.ts';

type Match = (typeof COPY_MATCHES)[number];

/**
 * This broker group wins a tie, so a copy that is passed on does not come back.
 * @returns the broker group that has delivered the message; null if any may store the copy
 * @throws BrokerError busy if it may be a broker group that does not answer
 */
export async function sourceOfCopy(
  context: GroupContext,
  group: string,
  copy: StoredMessage,
): Promise<string | null> {
  const { groupId, state } = context;
  const others = otherBrokerGroups(context);
  if (others.length === 0 || state.featureLevel < LEVEL_OF.copySources) return null;
  const own = await matchOfCopy(context, group, copy);
  if (own === 'equal') return groupId;
  const theirs = await mapBounded(others, GROUPS_AT_ONCE_MAX, (name) =>
    matchIn(context, name, group, copy),
  );
  const firstWith = (match: Match | 'silent') =>
    [groupId, ...others][[own, ...theirs].indexOf(match)] ?? null;
  const [equal, silent] = [firstWith('equal'), firstWith('silent')];
  if (equal !== null || silent === null) return equal ?? firstWith('sameId');
  throw new BrokerError(
    'busy',
    `Broker group ${silent} may have to store this failed message, and does not answer. If it is gone for good, see \`mq-raft cluster declare-lost\`.`,
  );
}

async function matchIn(
  { brokerGroups }: GroupContext,
  brokerGroup: string,
  group: string,
  copy: StoredMessage,
): Promise<Match | 'silent'> {
  const request = { kind: 'copySource', group, record: encodePlacedRecord(copy) } as const;
  try {
    return (await brokerGroups().ask(brokerGroup, request, UNREAD_RETRIES.sourceCallMs)).match;
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    return error.code === 'unsupported' ? 'none' : 'silent';
  }
}

/** Compares the copy with the unfinished messages of its topic, and with their unfinished retries. */
export async function matchOfCopy(
  context: GroupContext,
  group: string,
  copy: StoredMessage,
): Promise<Match> {
  const { replica, state } = context;
  checkGroupName(group);
  checkTopicName(copy.topic);
  const mayBeSource = (each: StoredMessage) =>
    !isHeld(each) &&
    consumedTopicOf(group, each) === copy.topic &&
    !isFinished(context, group, each) &&
    !(isFixed(state.layout(each.topic)) && isLeftBehind(context, each));
  let match: Match = 'none';
  for (const topic of [copy.topic, retryTopicOf(group)]) {
    if (state.topic(topic) === null) continue;
    if ((await originalsOf(context, topic, copy)).some(mayBeSource)) return 'equal';
    for (const at of state.findByKey(topic, messageIdOf(copy) ?? '', RETRY_HAND_OVER.sameIdMax)) {
      const other = await readMessageAt(replica.log, at);
      if (other !== null && mayBeSource(other)) match = 'sameId';
    }
  }
  return match;
}
