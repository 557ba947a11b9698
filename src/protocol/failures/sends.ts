/** Failures of sends and their messages. reasons.ts explains the form. */
export const SENDS = {
  transactionDecided: [
    'invalidTransaction',
    'The transaction of message {messageId} was <outcome> before: the first decision stands, and this <decision> changes nothing.',
  ],
  recallTooLate: [
    'invalidHandle',
    'Message {messageId} is no longer delayed: it was delivered, or recalled some time ago.',
  ],
  recallHandleForeign: [
    'invalidHandle',
    'The recall handle does not belong to a message of topic "{topic}". Take it from the receipt of the send.',
  ],
  retriesNotRecalled: [
    'badRequest',
    'The retries of a consumer group cannot be listed or recalled. Reset its offset to skip them.',
  ],
  noSuchMessageType: ['badRequest', 'Unknown message type {type}.'],
  messageTypeRefused: [
    'typeNotAccepted',
    'Topic "{topic}" accepts messages of type {accepted}, this one is of type {type}. Allow it with: mq-raft topic set {topic} --type {needed}',
  ],
  topicBecomingFixed: [
    'busy',
    'Topic "{topic}" is becoming fixed, and then takes no messages with a priority or a lite topic.',
  ],
  fixedTopicType: [
    'badRequest',
    'Topic "{topic}" has fixed queues, so it takes no messages with a priority or a lite topic. Use a topic that was created without --fixed.',
  ],
  sendEmpty: ['messageCorrupted', 'The send holds no message. Send at least one.'],
  tooManyMessages: [
    'messageCorrupted',
    'The send holds {count} messages; the limit is {countMax}. Send smaller batches.',
  ],
  sendTooLarge: [
    'bodyTooLarge',
    'The bodies of one send have {sizeBytes} bytes; the limit is {sizeBytesMax}. Send smaller batches.',
  ],
  mixedTopics: [
    'messageCorrupted',
    'One send has messages for "{topic}" and "{otherTopic}". Send each topic on its own.',
  ],
  mixedMessageGroups: [
    'messageCorrupted',
    'One send has messages of several message groups, which may lie in different queues. Send each group on its own.',
  ],
  mixedPriorities: [
    'messageCorrupted',
    'One send has messages of several priorities, which lie in different queues. Send each priority on its own.',
  ],
  mixedLiteTopics: [
    'messageCorrupted',
    'One send has messages of several lite topics, or some without one. Send each lite topic on its own.',
  ],
  bodyAboveSetting: [
    'bodyTooLarge',
    'The body has {sizeBytes} bytes; the limit is {sizeBytesMax} (setting body-size-bytes-max). Store large contents elsewhere and send a reference.',
  ],
  propertiesUnfit: ['propertiesTooLarge', 'The message has {problem}.'],
  orderedAndDelayed: [
    'typeNotAccepted',
    'A message cannot have both a message group and a delivery time. Leave one of them out.',
  ],
  clientText: [
    'badRequest',
    'The producer group or reply address "{text}" has control characters or more than {sizeBytesMax} bytes.',
  ],
  bodyAboveLimit: [
    'bodyTooLarge',
    'The body has {sizeBytes} bytes; the limit is {sizeBytesMax}. Store large contents elsewhere and send a reference.',
  ],
  bodyEmpty: ['bodyEmpty', 'The body is empty. A message requires at least one byte.'],
  propertyKeyEmpty: ['illegalPropertyKey', 'A user property has an empty key. Name it.'],
  propertyKeyReserved: [
    'illegalPropertyKey',
    'The user property key "{key}" is reserved for the system. Choose another key.',
  ],
  tagEmpty: ['illegalTag', 'The tag is empty. Leave it out, or give it a name.'],
  keyBlank: ['illegalKey', 'A message key is blank. Leave it out, or give it a value.'],
  propertiesSize: [
    'propertiesTooLarge',
    'Properties, tag and keys have {sizeBytes} bytes with their separators; the limit is {sizeBytesMax}. Move some into the body.',
  ],
  messageGroupName: [
    'badRequest',
    'The message group "{messageGroup}" has {sizeBytes} bytes; 1 to {sizeBytesMax} without control characters are allowed. Shorten it, or use a hash of it.',
  ],
  messageIdBlank: [
    'illegalMessageId',
    'The message id is blank. Give each message a unique id: it is what makes a retry safe.',
  ],
  messageIdEncoding: [
    'illegalMessageId',
    'The message id "{messageId}" is not valid UTF-8: ids that differ could look the same. Use letters and digits.',
  ],
  messageIdLength: [
    'illegalMessageId',
    'The message id "{messageId}" has {length} characters or contains control characters; the limit is {lengthMax}. Shorten it.',
  ],
  priorityCombined: [
    'typeNotAccepted',
    'A message with a priority cannot also have a message group, a delivery time or a transaction.',
  ],
  liteTopicCombined: [
    'typeNotAccepted',
    'A message with a lite topic cannot also have a message group, a delivery time, a priority or a transaction.',
  ],
  transactionCombined: [
    'typeNotAccepted',
    'A transactional message cannot have a delivery time or a message group.',
  ],
  firstCheckTooLate: [
    'badRequest',
    'The first transaction check is set to {afterMs} ms; the limit is {afterMsMax}. Choose a shorter time.',
  ],
  bornHost: [
    'badRequest',
    'The born host "{bornHost}" is not an address with a port, such as 10.0.0.1:5000.',
  ],
  bornTimestamp: [
    'badRequest',
    'The born timestamp {bornTimestampMs} is not a number of milliseconds since 1970.',
  ],
  propertySeparator: [
    'illegalPropertyKey',
    'The user property "{key}" contains U+0001 or U+0002, which separate properties. Encode it, for example as base64.',
  ],
  tagSeparator: [
    'illegalTag',
    'The tag "{tag}" contains U+0001 or U+0002, which separate properties. Encode it, for example as base64.',
  ],
  keySeparator: [
    'illegalKey',
    'The message key "{key}" contains U+0001 or U+0002, which separate properties. Encode it, for example as base64.',
  ],
  transactionIdEmpty: [
    'invalidTransaction',
    'The transaction id is empty. Use the id from the receipt of the send; decisions are known for {knownMinutes} minutes.',
  ],
  noSuchTransaction: [
    'invalidTransaction',
    'No transaction of topic "{topic}" with this id waits for a decision, and none was decided recently. Use the id from the receipt of the send; decisions are known for {knownMinutes} minutes.',
  ],
  batchAboveStandbyLag: [
    'standbyBehind',
    '{count} messages are more than a standby may lack: standby-lag-max is {countMax}. Send smaller batches. Nothing was stored.',
  ],
  standbyLag: [
    'standbyBehind',
    'The standby is behind: it lacks up to {count} messages, and standby-lag-max is {countMax}. Try again; `mq-raft status` shows the standbys. Nothing was stored.',
  ],
  traceContextSeparator: [
    'badRequest',
    'The trace context contains U+0001 or U+0002, which separate properties. Encode it, for example as base64.',
  ],
  orderHomeUnknown: [
    'timeout',
    'It is unknown which broker group has the ordered messages of topic "{topic}". Nothing was stored. Try again when <condition>.',
  ],
  topicDeletedMeanwhile: ['topicNotFound', 'Topic "{topic}" was deleted.'],
  sendOvertaken: [
    'timeout',
    'Topic "{topic}" changed while this message was on its way, and later sends have overtaken it. Send it again.',
  ],
  repeatOvertaken: [
    'timeout',
    'This message was sent before, and later sends of its connection have overtaken it. It is not stored again. Repeat it, or use a new Message object for each send.',
  ],
  ownerTimedOut: [
    'timeout',
    'The owner of queue {queueId} of topic "{topic}" did not take the send in time. Whether it is stored is unknown; repeat it with the same message id.',
  ],
  ownerRefused: [
    'timeout',
    'The owner of queue {queueId} of topic "{topic}" did not take the send in time. Whether it is stored is unknown; repeat it with the same message id. The last answer: <refusal>',
  ],
  outcomeCount: ['internal', 'The leader gave {count} outcomes to {sendCount} sends.'],
  heldBytesMax: [
    'busy',
    'Pending requests on this node would exceed {sizeBytesMax} bytes ({sizeBytes} in use). Reduce the send rate.',
  ],
  queueBytesWaitingMax: [
    'busy',
    'Pending sends to this queue would exceed {sizeBytesMax} bytes ({sizeBytes} in use). Reduce the send rate.',
  ],
  earlierStoreSilent: [
    'timeout',
    'Broker group {brokerGroup} stored this topic until recently and has not confirmed whether it has the message already. Repeat the send with the same message id. (<why>)',
  ],
  onceKeyMissing: [
    'illegalKey',
    'Topic "{topic}" stores each key once. Set the user property ONCE_KEY to a business key of at most {sizeBytesMax} bytes.',
  ],
  onceKeyTooLong: [
    'illegalKey',
    'ONCE_KEY has {sizeBytes} bytes; the limit is {sizeBytesMax}. Set a shorter key, such as a hash of this one.',
  ],
  onceKeyConflict: [
    'illegalKey',
    'ONCE_CONFLICT: key "{key}" belongs to message {messageId}, which has other contents. Nothing of this send was stored.<differences>',
  ],
  onceKeyTwice: [
    'illegalKey',
    'Two different messages of the batch have the ONCE_KEY "{key}". Nothing was stored. Give each its own key.<differences>',
  ],
  onceKeyCrowded: [
    'illegalKey',
    'Too many messages share the hash of ONCE_KEY "{key}" to tell whether it is new. Nothing was stored.',
  ],
  onceSinceInvalid: [
    'illegalKey',
    'ONCE_SINCE is "{text}". Set a past time, in milliseconds since 1970 or as in 2026-01-31T12:00:00Z.',
  ],
  onceSinceTooEarly: [
    'illegalKey',
    'ONCE_TOO_OLD: key "{key}" may have been sent since {since}, but the topic remembers keys only from {from}. Nothing was stored. If the message was never sent, send it without ONCE_SINCE.',
  ],
  onceUndecided: [
    'busy',
    'ONCE_UNDECIDED: key "{key}" belongs to message {messageId}, whose transaction is open. Try again after its commit or rollback.',
  ],
  onceRecordDamaged: [
    'busy',
    'The first message with ONCE_KEY "{key}" is damaged on the leader and cannot be compared. Try again after its repair.',
  ],
  onceOwnerSilent: [
    'busy',
    'Broker group {brokerGroup} owned this topic earlier and does not say whether it has the key. Nothing was stored. Try again. (<why>)',
  ],
  onceOwnerChanging: [
    'busy',
    'Topic "{topic}" has an idempotency window, and no broker group owns all its queues now. Try again. If no move is under way, move the topic to one broker group.',
  ],
  onceNeedsOwner: [
    'forbidden',
    'An idempotency window needs a fixed topic in one broker group. First let this finish: mq-raft topic move {topic} --fixed --to {brokerGroup}',
  ],
  onceNeedsFixed: [
    'forbidden',
    'Topic "{topic}" cannot have an idempotency window, because it has priorities, lite topics, retries or dead letters. Use another topic.',
  ],
  topicNotWritable: ['forbidden', 'Topic "{topic}" does not accept messages.'],
  queueElsewhere: [
    'busy',
    'Queue {queueId} of topic "{topic}" is not open here<owner>. Nothing was stored. Try again without naming a broker group.',
  ],
  orderedElsewhere: [
    'busy',
    'The ordered messages of topic "{topic}" are not stored here<owner>. Nothing was stored. Try again without naming a broker group.',
  ],
  topicClosed: [
    'busy',
    'Topic "{topic}" is closed here<owner>. Nothing was stored. Try again without naming a broker group.',
  ],
} as const;
