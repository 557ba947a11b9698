/**
 * A copy that a member or RocketMQ has made names no original, and a message that looks equal may be another one. So POP
 * consumers get the copy itself: it is stored in the consumed topic, for their consumer group alone.
 */
import type { Term } from '../../../../base/units.ts';
import { addressedTo } from '../../../../protocol/message/addressee.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import type { StoredMessage } from '../../../../protocol/message/message-record.ts';
import { MIGRATION_PROPERTY } from '../../../../protocol/message/migration-marks.ts';
import { isReservedKind } from '../../../../protocol/reserved-topics.ts';
import { recordProblemOf } from '../../../common/request-bounds.ts';
import type { GroupContext } from '../../core/context.ts';
import { roughSizeOf } from '../../core/leader/record-batch.ts';
import type { PutBack } from '../put-back/put-back.ts';
import { type MarkedCopy, storeCopy } from '../put-back/store-copy.ts';

const { death, descent, priority, retryTopic } = MESSAGE_PROPERTY;
/** A priority would add a queue to the topic. */
const DROPPED = [MIGRATION_PROPERTY, death, descent, priority, retryTopic];

interface Retry {
  readonly term: Term;
  readonly group: string;
  readonly copy: StoredMessage;
  readonly topic: string;
  /** The same in a repetition, so that another broker group finds what it has stored. */
  readonly sender: string;
  readonly note: MarkedCopy['note'];
}

/** @returns false if the topic cannot take it @throws BrokerError */
export async function storeAddressed(
  context: GroupContext,
  putBack: PutBack,
  { term, group, copy, topic, sender, note }: Retry,
): Promise<boolean> {
  const { gate, state } = context;
  if (isReservedKind(topic) || state.topic(topic) === null) return false;
  const properties = new Map(copy.properties).set(MESSAGE_PROPERTY.sender, sender);
  for (const name of DROPPED) properties.delete(name);
  const message = addressedTo(group, { ...copy, topic, properties });
  if (recordProblemOf(message) !== null) return false;
  gate.requireRoomForCopy(roughSizeOf(message));
  await storeCopy(context, putBack, { term, message, into: { topic, isOwnTopic: true }, note });
  return true;
}
