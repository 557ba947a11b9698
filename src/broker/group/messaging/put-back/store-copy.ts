/** Stores the copy of a dead letter or retry where its topic's consumers find it, and marks the source as settled. */
import type { Term } from '../../../../base/units.ts';
import {
  encodeMessageRecord,
  type StoredMessage,
} from '../../../../protocol/message/message-record.ts';
import {
  PUT_BACK_LIMITS as LIMITS,
  type PutBackRequest,
} from '../../../../protocol/requests/put-back.ts';
import {
  type DeadLetterCopiedCommand,
  loneMarkOf,
} from '../../../../store/state/features/dead-letters/commands.ts';
import { type AnswerTo, BrokerError } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { checkWritable } from '../produce/send-message.ts';
import type { PutBack } from './put-back.ts';
import { StoringGroups } from './storing-group.ts';

export interface MarkedCopy {
  readonly term: Term;
  /** A repetition must have the same id and sender, by which another broker group finds its copy. */
  readonly message: StoredMessage;
  readonly into: Pick<PutBackRequest, 'isOwnTopic' | 'topic'>;
  readonly note: Omit<DeadLetterCopiedCommand, 'kind'>;
}

/** @throws BrokerError */
export async function storeCopy(
  context: GroupContext,
  putBack: PutBack,
  { term, message, into, note }: MarkedCopy,
): Promise<void> {
  const { counters, groupId, proposer, state } = context;
  const storing = await new StoringGroups(context).of(message, false);
  if (storing !== groupId) {
    const how = { mayBeStored: false, passedBy: [], isDryRun: false };
    const records = [encodeMessageRecord(message)];
    await passOn(context, storing, { kind: 'putBack', ...into, ...how, records });
    await proposer.proposeCommand(term, loneMarkOf(state, note));
    return;
  }
  await requireTopic(context, into);
  const notes = [commandRecord({ kind: 'deadLetterCopied', ...note })];
  await (await putBack.begin({ term, message, notes, keepsOrder: false })).stored;
  counters.sent++;
}

/** @throws BrokerError */
export async function passOn(
  { brokerGroups, groupId }: GroupContext,
  brokerGroup: string,
  request: PutBackRequest,
): Promise<AnswerTo<PutBackRequest>> {
  const passedBy = [...request.passedBy, groupId];
  if (passedBy.includes(brokerGroup)) throw new BrokerError('busy', 'The topic is changing.');
  return brokerGroups().ask(brokerGroup, { ...request, passedBy }, LIMITS.passMs);
}

/** Creates the topic as a send would. A read-only topic takes back only its own messages. @throws BrokerError */
export async function requireTopic(
  { metadata }: GroupContext,
  { isOwnTopic, topic }: Pick<PutBackRequest, 'isOwnTopic' | 'topic'>,
): Promise<void> {
  const config = await metadata.topicForSend(topic);
  if (!isOwnTopic) checkWritable(config);
}
