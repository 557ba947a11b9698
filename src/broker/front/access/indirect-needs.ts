/**
 * Some requests touch more than the topic and the group that they name: they name a message by its offset, or a topic in
 * a setting. This finds the permissions for that. test/broker/indirect-access.test.ts fails for a request that is missing here.
 *
 * Handles, transaction ids and keys need nothing: they are looked up within the topic that the request names.
 */

import type { Listed } from '../../../base/assert.ts';
import { decodeMessageRecord } from '../../../protocol/message/message-record.ts';
import { type Need, onGroup, onTopic } from '../../../protocol/security/access.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerRequest,
  type BrokerResponse,
  type GroupChangeRequest,
  isAnswerTo,
  type SendBackRequest,
} from '../../common/broker-api.ts';
import { deadLetterTopicOf } from '../../common/names.ts';

/**
 * Sends a request along the same route as the original, without a permission check. The leader answers, because the caller's
 * node may not have the message yet.
 */
export type Lookup = (request: BrokerRequest) => Promise<BrokerResponse>;

/** null: the declared permissions are sufficient. The returned function rejects with BrokerError. */
export function touchedBy(
  request: BrokerRequest,
): ((lookup: Lookup) => Promise<readonly Need[]>) | null {
  switch (request.kind) {
    case 'sendBack':
      return request.copy === null ? (lookup) => topicOfMessage(request, lookup) : null;
    case 'resetOffset':
      return (lookup) => topicNewToGroup(request, lookup);
    case 'popMode':
      return request.wanted === null ? null : (lookup) => topicNewToGroup(request, lookup);
    case 'groupChange':
      return async () => placeOfLetters(request);
    default:
      request.kind satisfies WithoutHiddenNeeds;
      return null;
  }
}

/**
 * The consumer group gets a copy of the message. An offset without a message is refused: the log may reach it before the
 * request is served.
 */
async function topicOfMessage(
  { physicalOffset, groupNumber }: SendBackRequest,
  lookup: Lookup,
): Promise<readonly Need[]> {
  const { records } = await ask(lookup, {
    kind: 'findByPlace',
    physicalOffset,
    ...(groupNumber !== undefined && { groupNumber }),
  });
  if (records.length > 0) return [onTopic(decodeMessageRecord(records).topic, 'sub')];
  throw new BrokerError(
    'badRequest',
    `No message is at ${physicalOffset} in the log. It was removed, or the offset is from another group of brokers.`,
  );
}

/**
 * A permission on the consumer group covers the topics it already consumes. An offset in another topic would hold back
 * retention there.
 */
async function topicNewToGroup(
  { group, topic }: Readonly<Record<'group' | 'topic', string>>,
  lookup: Lookup,
): Promise<readonly Need[]> {
  try {
    const { queues } = (await ask(lookup, { kind: 'groupDescribe', group })).group;
    if (queues.some((queue) => queue.topic === topic)) return [];
  } catch (error) {
    if (!(error instanceof BrokerError && error.code === 'groupNotFound')) throw error;
  }
  return [onTopic(topic, 'sub', 'update')];
}

/** The setting writes to the topic, and exposes the group's messages to that topic's readers. */
function placeOfLetters({ group, deadLetterTopic = '' }: GroupChangeRequest): readonly Need[] {
  const own = deadLetterTopicOf({ group, deadLetterTopic: null });
  if (deadLetterTopic === '' || deadLetterTopic === own) return [];
  return [onTopic(deadLetterTopic, 'pub'), onGroup(group, 'sub')];
}

async function ask<R extends BrokerRequest>(lookup: Lookup, request: R): Promise<AnswerTo<R>> {
  const response = await lookup(request);
  if (isAnswerTo(request, response)) return response;
  throw new BrokerError('internal', `The leader answered ${response.kind} to ${request.kind}.`);
}

/** Requests whose declared needs cover all that they touch. */
type WithoutHiddenNeeds = Listed<`
  accessExplain accessPut accessReport accessTake accountDay accountExport ack activity archiveReport
  auditSearch catalogueCatchUp catalogueCopyRead catalogueDetach catalogueJoin catalogueOwn catalogueRead
  catalogueRejoin catalogueSettle catalogueShare catalogueStanding catalogueState catalogueTake
  changeInvisible clientGone clientList clientSeen connectionLost deadLetter deadLetterList deadLetterReplay diagnostics
  exportSave exportSurvey failOverFence failOverFinish failOverForce failOverSurvey findByKey findByPlace
  firstReceipts formerQueues frontRelays groupDelete groupDescribe groupDetails groupLags groupList
  groupProducers groupPrune groupPut groupTransactionCheck groupUsages groupsOfTopic historyPut identify idsKnown
  importMessages importOffsets importProgress lagHistory leaderStanding liteLost liteSync lostCopies
  lostResend membersReport messageBrowse messageFind messageSearch messageTrace moveBegin moveCancel moveFinish movePlan
  moveProgress nodeConsumers offsetAtTime offsetGet offsetPut orderConcede outboundPass pull pullPermit putBack
  queueAdopt queueLock queueProgress queueRead queueSeal quotaList quotaPut readPosition recall receiptHeard
  receive renew reply retentionOutlook retryReaders retryRedeliver send sendDrafts sendEach settingList settingPut
  skipsAccept spanList spanReset spanStates status subscribe subscriptionsTell termHistory topicAccount
  topicChange topicDelete topicDescribe topicHoldings topicList topicLoads topicLosses topicPurge
  topicPurgePlan topicPut topicRates topicRoute topicSet topicsInUse trafficHistory transactionCheck
  transactionEnd transactionList transactionProducers userChange userDelete userList userToken
  countsRead lossDeclare lossFence lossPlan
  lostReconciled outboundRepeat catalogueOverride
  lossesMend messagesKept
`>;
