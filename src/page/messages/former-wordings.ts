/** Messages as versions up to 0.3.0 send them, without a reason code, where the wording has changed since. */
import type { Code } from '../../protocol/failures/reasons.ts';

export const REWORDED: readonly (readonly [Code, message: string])[] = [
  [
    'tooManyTopics',
    'Cannot create topic "{name}": the broker group has reached its limit of {countMax} topics. Raise the broker setting topics-max, or delete unused ones.',
  ],
  [
    'tooManyGroups',
    'Cannot create consumer group "{name}": the broker group has reached its limit of {countMax} consumer groups. Raise the broker setting consumer-groups-max, or delete unused ones: mq-raft group prune --unused-for 30d.',
  ],
  [
    'deniedOnGroup',
    'User "{user}" may not {actions} on group "{name}". Why: mq-raft acl explain --user {user} --group {name} --action {action}',
  ],
  ['dayNotBegun', 'That day has not begun. Days are in UTC.'],
  ['groupSilent', 'Broker group {brokerGroup} does not answer: {why}'],
  ['groupAnswers', 'broker group {brokerGroup} answers'],
  ['raiseTopicsMax', 'raise the broker setting topics-max, or delete unused ones'],
  [
    'raiseGroupsMax',
    'raise the broker setting consumer-groups-max, or delete unused ones: mq-raft group prune --unused-for 30d',
  ],
  [
    'tooManyRules',
    'User "{user}" would have {count} rules, the most is {countMax}. Use a prefix, as in pay*.',
  ],
  [
    'oldSecretLevel',
    'Keeping the old secret takes feature level {level}. Finish the upgrade first: see mq-raft features.',
  ],
  [
    'tooManyOldSecrets',
    'User "{user}" has {count} old secrets that are still valid, which is the limit. End them with: mq-raft user set {user} --revoke-old',
  ],
  ['secretLength', 'The secret has {length} characters; {lengthMin} to {lengthMax} are possible.'],
  [
    'noClusterKey',
    'The nodes have no cluster key with which secrets are sealed. Make one with `openssl rand -hex 32`, give it to each node, and set access-key-file.',
  ],
  ['ruleWithoutAction', 'The rule names no action. There are {actions}.'],
  ['tooManySources', 'The rule has {count} sources, the most is {countMax}. Use networks.'],
  [
    'userName',
    '"{user}" cannot be the name of a user: 1 to {lengthMax} letters, digits, "_", "-", "." and "@" are possible.',
  ],
  ['noSuchUser', 'There is no user "{user}". Make one with: mq-raft user add {user}'],
  ['quotasPerRequest', 'The request has {count} quotas, the most is {countMax}. Send it in parts.'],
  ['notWholeNumber', '"{text}" is no whole number.'],
  ['superUserNeeded', 'User "{user}" is no super user, and only those may do this.'],
  [
    'unsigned',
    'This cluster asks who you are: give your client an access key (the name of a user) and its secret.',
  ],
  ['otherClusterKey', 'The caller has another cluster key than this node.'],
  ['pageOtherSite', 'This is for the page of this node only.'],
  ['noSuchQuestion', 'There is no question {name}'],
  ['noSuchChange', 'There is no change {name}'],
  ['changeNotObject', 'A change is an object in JSON'],
  [
    'logBusy',
    'The log has reached its limit of uncommitted bytes. Send slower, or try again in a moment.',
  ],
  [
    'entryTooLarge',
    'The request needs {sizeBytes} bytes of log, more than one entry holds. Send it in parts.',
  ],
  [
    'noLeader',
    'The group had no leader until the deadline. Nothing that was asked for has been lost; repeat it.',
  ],
  [
    'leaderChanged',
    'The leader changed or fell silent during {request}. Whether it took effect is unknown: look before you ask again.',
  ],
  [
    'groupTimedOut',
    'The group did not answer in time: no majority, or too much load. Whether a write took effect is unknown; repeat it with the same message id.',
  ],
  ['callerGone', 'The caller went away before the answer.'],
  ['shuttingDown', 'This node is shutting down. Ask another one.'],
  ['leaderless', 'The group has no leader.'],
  [
    'leaderDiskFull',
    'The disk of the leader is full: {freeBytes} of {totalBytes} bytes are free, and the last {reserveBytes} are kept for acknowledgements and the log itself. Nothing was stored. Free space on its disk, or make it larger; sends are taken again within a second, without a restart.{explanation}',
  ],
  [
    'featureLevel',
    'Not yet: the group has not raised its feature level so far. `mq-raft cluster features` names the nodes that run an older program.',
  ],
  [
    'outcomeUnknown',
    '{request}: No answer came, and whether it took effect is unknown: look before you ask again.',
  ],
  ['nodeRemoved', 'This node was removed from its group. Ask another one.'],
  [
    'leaderWaitersMax',
    'The group has no leader and {count} calls wait for one; the limit is {countMax}. Try again in a moment.',
  ],
  ['readsWaitingMax', 'Too many reads wait for the group. Try again in a moment.'],
  [
    'expansionBusy',
    '{sizeBytes} bytes of compressed bodies wait to be expanded on this node, the most is {sizeBytesMax}. Ask again later.',
  ],
  [
    'nodeTooOld',
    '{address} runs an older mq-raft, which does not know what was asked for. Upgrade it.',
  ],
  [
    'actorLength',
    'The name of the actor has {length} characters, from 1 to {lengthMax} are allowed. It is recorded in the audit trail.',
  ],
  ['nodeCount', '{change} names {count} nodes, from 1 to {countMax} are needed.'],
  ['notMember', '{nodeId} is not a member of this group.'],
  ['otherAnswer', '{nodeId} answered something else.'],
  [
    'transferTimedOut',
    '{nodeId} did not take over within an election timeout, so this node still leads. Ask again, or choose another one.',
  ],
  ['transferRefused', 'Leadership cannot go to {nodeId} now: {why}. Ask again.'],
  ['unexpectedAnswer', 'The group answered {answer} to {request}'],
  ['regionName', 'A region has 1 to 64 letters, digits, "_" or "-".'],
  ['joinByProcess', 'A new process asks to join by itself.'],
  ['notAmongMembers', '{nodeId} is not a member of this group: {members} are.'],
  ['noMajority', 'The group has no leader: no majority answers.'],
  [
    'noCatalogueToServe',
    'Broker group {brokerGroup} {cause}, and serves no catalogue before: {command} --group {brokerGroup}',
  ],
  ['noSuchMessageType', 'There is no type {type} of messages.'],
  [
    'tooManyMessages',
    'The send holds {count} messages, the most is {countMax}. Send them in parts.',
  ],
  [
    'sendTooLarge',
    'The bodies of one send have {sizeBytes} bytes, the most is {sizeBytesMax}. Send them in parts.',
  ],
  [
    'bodyAboveSetting',
    'The body has {sizeBytes} bytes, the most is {sizeBytesMax} (setting body-size-bytes-max). Store large contents elsewhere and send a reference.',
  ],
  [
    'orderedAndDelayed',
    'A message has either a message group or a time of delivery. Leave one of them out.',
  ],
  [
    'bodyAboveLimit',
    'The body has {sizeBytes} bytes, the most is {sizeBytesMax}. Store large contents elsewhere and send a reference.',
  ],
  ['bodyEmpty', 'The body is empty. A message has at least one byte.'],
  [
    'propertiesSize',
    'Properties, tag and keys have {sizeBytes} bytes with their separators, the most is {sizeBytesMax}. Move some into the body.',
  ],
  [
    'messageGroupName',
    'The message group "{messageGroup}" has {sizeBytes} bytes; 1 to {sizeBytesMax} without control characters are possible. Shorten it, or use a hash of it.',
  ],
  [
    'messageIdLength',
    'The message id "{messageId}" has {length} characters or holds control characters; the most is {lengthMax}. Shorten it.',
  ],
  [
    'priorityCombined',
    'A message with a priority has no message group, no delivery time and no transaction. Leave them out, or the priority.',
  ],
  [
    'liteTopicCombined',
    'A message with a lite topic has no message group, no delivery time, no priority and no transaction. Leave them out, or the lite topic.',
  ],
  [
    'transactionCombined',
    'A message in a transaction has no delivery time and no message group. Leave them out.',
  ],
  [
    'firstCheckTooLate',
    'The producer is to be asked about its transaction after {afterMs} ms, the most is {afterMsMax}. Ask for less.',
  ],
  [
    'propertySeparator',
    'The user property "{key}" holds U+0001 or U+0002, which separate properties. Encode it, for example as base64.',
  ],
  [
    'tagSeparator',
    'The tag "{tag}" holds U+0001 or U+0002, which separate properties. Encode it, for example as base64.',
  ],
  [
    'keySeparator',
    'The message key "{key}" holds U+0001 or U+0002, which separate properties. Encode it, for example as base64.',
  ],
  [
    'noSuchTransaction',
    'No transaction of topic "{topic}" with this id waits for a decision, and none was decided lately. Use the id from the receipt of the send; decisions are known for {knownMinutes} minutes.',
  ],
  [
    'traceContextSeparator',
    'The trace context holds U+0001 or U+0002, which separate properties. Encode it, for example as base64.',
  ],
  [
    'heldBytesMax',
    'Calls in progress hold {sizeBytes} bytes on this node, the most is {sizeBytesMax}. Send slower.',
  ],
  [
    'queueBytesWaitingMax',
    '{sizeBytes} bytes already wait for this queue, the most is {sizeBytesMax}. Send slower.',
  ],
  [
    'earlierStoreSilent',
    'Broker group {brokerGroup} stored this topic until lately and does not say whether it has the message already. Repeat the send with the same message id. ({why})',
  ],
  [
    'queueCount',
    'The queue count is {count}, from 1 to {countMax} are allowed. More throughput comes from more broker groups.',
  ],
  [
    'offsetWithoutQueue',
    'An offset is a place in one queue, and topic "{topic}" has {queueCount}. Name the queue, or give a time.',
  ],
  ['noSuchQueue', 'Topic "{topic}" has no queue {queueId}: they are 0 to {queueIdMax}.'],
  [
    'replayTooLarge',
    'The replay names {count} dead letters, the most is {countMax}. Ask for them in parts.',
  ],
  [
    'liteTopicName',
    'The lite topic "{liteTopic}" has {length} characters; 1 to {lengthMax} are possible: letters, digits, "_" and "-". Rename it.',
  ],
  [
    'topicNameTooLong',
    'Topic name "{name}" has {length} characters, the most is {lengthMax}. Shorten it.',
  ],
  [
    'groupNameTooLong',
    'Consumer group name "{name}" has {length} characters, the most is {lengthMax}. Shorten it.',
  ],
  ['lockFree', 'nobody is changing the group'],
  [
    'onlyCopyLeaves',
    '<missing> are proven on nobody who stays (<proven>); {leavers} may have the only copy',
  ],
  ['askInAMoment', 'ask again in a moment'],
  ['planAgain', 'somebody has changed the group: look at it, and make a new plan with --dry-run'],
  ['leadershipStays', 'leadership stays'],
  ['askInASecond', 'ask again in a second'],
  ['needsMajorities', 'a live majority of every set that decides'],
  ['wasRemoved', '{nodeId} was removed once'],
  [
    'chooseNewId',
    'choose a new id: a wiped directory has forgotten what it promised under the old one',
  ],
  ['needsUnusedId', 'a node id is used once, for ever'],
  ['addressInUse', '{raftAddress} is that of {nodeId}'],
  ['addressFree', 'nobody else is at {raftAddress}'],
  ['addressWasUsed', '{raftAddress} was that of {nodeId}, which was removed'],
  ['isHeard', '{nodeId} is heard'],
  ['lockUnheld', 'nobody holds it'],
  ['addMembers', 'add members: what one disk holds is lost with it'],
  ['nobodyStays', 'nobody stays'],
  ['tooManyOpenEntries', 'the log has too many open entries'],
  ['lookAndAskAgain', 'look at the group, and ask again'],
  ['needsQuorumMargin', 'all voters live, and no set without a failure to spare'],
  ['goOnOrGiveUp', 'go on with `mq-raft {action}`, or give it up'],
  ['enlargeDisk', 'give it a larger disk, or let retention keep less'],
  ['clockSkew', "{ms} ms from the group's time"],
  ['clockOverruled', '<observed>: it leads, and does not go by its own clock'],
  [
    'stopObsoleteGroup',
    'stop the obsolete group, or give it name servers of its own; choose with serve-only on the name servers (docs/operations/backup.md)',
  ],
  ['needsNoPause', 'a group in service is not paused'],
  ['needsSameFilters', 'all members of a group have the same filter for a topic'],
  ['somebodyElse', 'somebody else'],
  ['clientsLeave', 'the clients of {nodeId} go elsewhere'],
  ['waitUntilGreen', 'wait until {nodeId} is live and caught up, and check is green'],
  ['operationGivenUp', '"{action}" of {owner} is given up; what it did so far stays'],
  ['groupRequires', 'the group requires {security}'],
  ['drainedAndLeft', '{nodeId} leads no more until undrain, and <clients>'],
  ['drainedAwaitingRoutes', '{nodeId} leads no more; its clients renew their routes within 35 s'],
  ['drainedInUse', '{nodeId} leads no more; <clients>, routes are renewed every 30 s'],
  ['answeredOtherwise', 'it answered something else'],
  ['connectionRefused', 'nobody listens there'],
  ['nodeCloses', 'this node closes'],
  ['lossStops', 'losing <lost> loses nothing, but stops the group'],
  ['lossLosesMessages', 'losing <lost> stops the group and can lose acknowledged messages'],
  ['siteNameInvalid', 'a name is empty, too long or odd'],
  ['programTooOld', 'its program is too old'],
  ['hasOtherClusterKey', 'it has another cluster key than the leader'],
  ['needsAdministrator', 'somebody can still administer the group'],
  ['upgradeProgram', 'upgrade its program first'],
  ['mustBeBackFirst', '{nodeIds} must be back first, or is the one to remove or replace'],
  ['needsSameTolerance', 'as many failures survived afterwards as before'],
  [
    'bringAllVotersBack',
    'bring every voter back first; a group of one or two cannot be restarted without a pause',
  ],
  [
    'twoCatalogues',
    'The cluster has two catalogues, in {kept} and {other}, and takes no changes. To keep the first, run `mq-raft catalogue rejoin {other}`, then the same for each group that followed it.',
  ],
  [
    'denialOfReservedTopic',
    'A rule on topic "{pattern}" would deny nothing: retries and dead letters go by the rules of their group, lite topics by those of their topic. Deny that instead.',
  ],
  ['mixedFilters', 'group {group}, topic {topic}: <one>, <other>'],
  [
    'administrationOpen',
    '<messaging>; anyone who reaches {address} can also change members, topics, groups and offsets, and take backups (close with admin-from: {setting})',
  ],
  [
    'groupHoldsUnconsumed',
    'group {group} holds {size} of log with <amount> unconsumed in topic {topic}',
  ],
  ['groupHoldsUnread', 'group {group} holds {size} of log with <amount> unread in topic {topic}'],
];
