/** Failures of topics, consumer groups and their account. reasons.ts explains the form. */
export const TOPICS = {
  queueCount: [
    'badRequest',
    'The queue count is {count}; 1 to {countMax} are allowed. More throughput comes from more broker groups.',
  ],
  fixedQueueCount: [
    'badRequest',
    'Topic "{topic}" has {count} fixed queues. Their number cannot change, because keys would change their queue. Spread them over more broker groups with `mq-raft topic move`.',
  ],
  fewerQueues: [
    'badRequest',
    'Topic "{topic}" has {before} queues; {count} would lose the messages in the others. Ask for {before} or more.',
  ],
  retentionOrder: [
    'badRequest',
    'The minimum retention ({minRetentionMs} ms) would exceed the maximum ({maxRetentionMs} ms). Change both together.',
  ],
  topicSettingRange: [
    'badRequest',
    'The topic setting "{option}" must be from {minMs} to {maxMs} ms, or 0 to turn it off, not {valueMs} ms.',
  ],
  topicPermission: [
    'badRequest',
    'The permission is {permission}. Use 6 (read and write), 4 (read), 2 (write) or 0 (none).',
  ],
  liteExpiry: [
    'badRequest',
    'The expiry of idle lite topics is {expiryMs} ms; from {expiryMsMin} to {expiryMsMax} ms are allowed, or 0 for none.',
  ],
  tooManyPriorities: [
    'badRequest',
    'Topic "{topic}" has messages of {count} priorities, which is the limit. Use one of them, such as {lowest}.',
  ],
  noSuchTopic: [
    'topicNotFound',
    'Topic "{topic}" does not exist. Create it with: mq-raft topic create {topic}',
  ],
  topicJustFixed: ['busy', 'The topic became fixed while the request waited. Try again.'],
  topicReplaced: [
    'topicNotFound',
    'Topic "{topic}" was deleted and created again after it was looked up, or has only just reached this broker group. The new topic was not changed.',
  ],
  discardsMore: [
    'forbidden',
    'Consumer group "{group}" would now lose {count} messages of topic "{topic}", and only {confirmedCount} were confirmed. Repeat the command to see and confirm a new plan.',
  ],
  topicHasMore: [
    'forbidden',
    'Deleting topic "{topic}" would now discard {count} messages where {confirmedCount} were confirmed. Stop its producers, or refuse them with `mq-raft topic set {topic} --permission read`, and repeat the command.',
  ],
  groupDeletionPending: [
    'groupNotFound',
    'The deletion of consumer group "{group}" has not reached all broker groups yet.',
  ],
  groupReplaced: [
    'groupNotFound',
    'Consumer group "{group}" was deleted and created again after it was looked up, or has only just reached this broker group. The new consumer group was not changed.',
  ],
  topicNotReadable: [
    'forbidden',
    'Topic "{topic}" may not be read. Allow it with: mq-raft topic set {topic} --permission read+write',
  ],
  topicStillNamed: [
    'forbidden',
    'Consumer {clientId} of consumer group "{group}" still subscribes to topic "{topic}". Stop it or change its subscription first.',
  ],
  holdsNeedReceivers: [
    'forbidden',
    'Dead letters of consumer group "{group}" cannot hold later messages back from consumers that pull, such as classic orderly ones, because those have fetched them already. Use gRPC push, simple or POP consumers, or: mq-raft group set {group} --on-dead-letter continue',
  ],
  groupPaused: [
    'forbidden',
    'Consumer group "{group}" is paused. Resume it with: mq-raft group resume {group}',
  ],
  noSuchGroup: [
    'groupNotFound',
    'Consumer group "{group}" does not exist. Its first poll creates it, and so does: mq-raft group create {group}',
  ],
  offsetWithoutQueue: [
    'badRequest',
    'An offset refers to one queue, and topic "{topic}" has {queueCount}. Name the queue, or give a time.',
  ],
  noSuchQueue: [
    'badRequest',
    'Topic "{topic}" has no queue {queueId}: valid ids are 0 to {queueIdMax}.',
  ],
  noInheritedAccount: ['unsupported', 'Broker group {brokerGroup} has left no account here.'],
  dayNotBegun: ['badRequest', 'That day has not begun. Days follow the cluster setting time-zone.'],
  dayNotKept: [
    'badRequest',
    'That day is no longer kept. The account has the last {dayCount} days.',
  ],
  accountNotBegun: [
    'unsupported',
    'This broker group does not count messages yet. It begins when all its nodes are upgraded.',
  ],
  lossPageNotKept: ['badRequest', 'That page of losses is no longer kept. Begin with the first.'],
  replayTooLarge: [
    'badRequest',
    'The replay names {count} dead letters; the limit is {countMax}. Replay fewer at a time.',
  ],
  replayWhileLeaving: [
    'forbidden',
    'Broker group {brokerGroup} is leaving, and replays no dead letter a second time. `mq-raft dlq export` saves them.',
  ],
  deadLetterTopicFixed: [
    'badRequest',
    'Topic "{topic}" receives the dead letters of a consumer group, and cannot be fixed. Choose another name.',
  ],
  systemTopicFixed: ['illegalTopic', 'Topic "{topic}" belongs to the broker, and cannot be fixed.'],
  noGroupForQueue: ['busy', 'No broker group can take a queue now. See: mq-raft check'],
  topicBeingCreated: ['busy', 'Topic "{topic}" is being created. Try again.'],
  nameNotReserved: [
    'timeout',
    'Fixed topic "{topic}" was not created, because broker group {brokerGroup} has not confirmed that the name is free. <why>',
  ],
  joinedDuringCreation: [
    'busy',
    'Fixed topic "{topic}" was not created, because a broker group has just joined. Try again.',
  ],
  topicDiffers: [
    'forbidden',
    'Topic "{topic}" was changed in the catalogue, but broker group {brokerGroup} has a differing topic of that name, which cannot take the change. See: mq-raft catalogue show',
  ],
  topicNotFixed: [
    'forbidden',
    'Topic "{topic}" exists and is not fixed. Make it fixed with: mq-raft topic move {topic} --fixed --to GROUP',
  ],
  notADay: ['badRequest', '"{day}" is not a day: <why>.'],
  topicExists: ['badRequest', 'Topic {topic} exists already.'],
  liteStoreTopic: [
    'illegalTopic',
    'Topic "{topic}" is the internal store of lite topics. Send to the parent topic, with a lite topic.',
  ],
  topicReserved: [
    'illegalTopic',
    'Topic "{topic}" is reserved for the system. Choose another name.',
  ],
  groupReserved: [
    'illegalGroup',
    'Consumer group "{group}" is reserved for the system (prefix {prefix}). Choose another name.',
  ],
  liteTopicName: [
    'illegalLiteTopic',
    'The lite topic "{liteTopic}" has {length} characters; 1 to {lengthMax} are allowed: letters, digits, "_" and "-". Rename it.',
  ],
  noAccountOfGroup: ['groupNotFound', 'Consumer group "{group}" does not exist.'],
  topicNameEmpty: ['illegalTopic', 'Topic name is empty. Give it a name.'],
  topicNameTooLong: [
    'illegalTopic',
    'Topic name "{name}" has {length} characters; the limit is {lengthMax}. Shorten it.',
  ],
  topicNameCharacters: [
    'illegalTopic',
    'Topic name "{name}" has characters other than letters, digits, "%", "|", "_" and "-". Rename it.',
  ],
  groupNameEmpty: ['illegalGroup', 'Consumer group name is empty. Give it a name.'],
  groupNameTooLong: [
    'illegalGroup',
    'Consumer group name "{name}" has {length} characters; the limit is {lengthMax}. Shorten it.',
  ],
  groupNameCharacters: [
    'illegalGroup',
    'Consumer group name "{name}" has characters other than letters, digits, "%", "|", "_" and "-". Rename it.',
  ],
  tooManyTopics: [
    'forbidden',
    'Cannot create topic "{name}": the broker group has reached its limit of {countMax} topics. Raise the cluster setting topics-max, or delete unused ones.',
  ],
  tooManyGroups: [
    'forbidden',
    'Cannot create consumer group "{name}": the broker group has reached its limit of {countMax} consumer groups. Raise the cluster setting consumer-groups-max, or delete unused ones: mq-raft group prune --unused-for 30d.',
  ],
  queuesMoving: [
    'busy',
    'Queues of topic "{topic}" are moving to another broker group. Try again in a moment.',
  ],
  spanSilent: ['timeout', 'Broker group {brokerGroup} has a part of topic "{topic}": <why>'],
  topicNameSize: ['illegalTopic', 'No topic can have a name of {sizeBytes} bytes. Shorten it.'],
  groupNameSize: [
    'illegalGroup',
    'No consumer group can have a name of {sizeBytes} bytes. Shorten it.',
  ],
  topicBeingDeleted: ['busy', 'Topic "{topic}" is being deleted already. Try again later.'],
  topicDeleted: ['topicNotFound', 'Topic "{topic}" was deleted. Create it again first.'],
  queueNotHere: ['badRequest', 'Topic "{topic}" has no queue {queueId} here.'],
  tracesBusy: ['busy', '{count} traces are running. Try again in a moment.'],
  traceOutrun: ['busy', 'Retention removed the log being traced. Try again.'],
  skipsUnconfirmed: ['forbidden', 'Nothing has begun, because {harm}.'],
  queueMoving: [
    'busy',
    'Queue {queueId} of topic "{topic}" is moving to another broker group. Try again in a moment.',
  ],
  /** This failure takes the class of `why`, unless that class is `topicNotFound`. */
  resetNeedsGroup: [
    'busy',
    'The reset needs broker group {brokerGroup}, which has messages of the queue: <why>',
  ],
  noMessageAt: [
    'badRequest',
    'No message is at {physicalOffset} in the log. It was removed, or the offset is from another broker group.',
  ],
  otherMessageAt: [
    'badRequest',
    'Another message is at {physicalOffset} in the log. The offset is from before a restore or a recovery.',
  ],
  issuerGone: [
    'badRequest',
    'The message is from broker group {brokerGroup}, which has retired or was declared lost.',
  ],
  fixedTopicNotHere: ['topicNotFound', 'This broker group has no such fixed topic "{topic}".'],
  sqlWrong: [
    'illegalFilter',
    'The SQL filter is wrong at character {position}, "{shown}": <expected> is expected there.',
  ],
  sqlTooLong: ['illegalFilter', 'The SQL filter has {length} characters; the limit is {lengthMax}'],
  purgeIncomplete: ['timeout', 'Topic "{topic}" is only partly purged. Repeat the purge.'],
  topicChangedMeanwhile: ['busy', 'Topic "{topic}" has changed during this request. Try again.'],
} as const;
