/** Phrases for what retention keeps and removes. phrases.ts explains the form. */
export const RETENTION = {
  oneExpires: '{group} has <amount> that expires <when> (topic {topic})',
  manyExpire: '{group} has <amount> that expire <when> (topic {topic})',
  topicHolds: 'topic {topic} holds {size} of log with <amount>, and has no consumer group',
  groupHoldsUnconsumed:
    'consumer group {group} holds {size} of log with <amount> unconsumed in topic {topic}',
  groupHoldsUnread:
    'consumer group {group} holds {size} of log with <amount> unread in topic {topic}',
  oneMessage: '{count} message',
  messages: '{count} messages',
  oneDeadLetter: '{count} dead letter',
  deadLetters: '{count} dead letters',
  inHours: 'in {count} hours',
  inMinutes: 'in {count} minutes',
  inSeconds: 'in {count} seconds',
  unconsumedKept: 'Unconsumed messages are kept: <holder>; <remedy>.',
  retentionKeepsToo: 'The broker retention (retention-hours) keeps that part too.',
  checkNamesOthers: '`mq-raft check` names others.',
  nothingExpires: 'nothing unconsumed expires soon',
  needsNoExpiry: 'no unconsumed message expires within {hours} hours',
  consumeOrKeep:
    'consume or replay them, or keep them: `mq-raft topic set TOPIC --keep-unconsumed`',
  needsTimelyConsumption:
    'messages are consumed within the retention time; a full disk refuses sends',
  more: '{count} more',
  startConsumerOrPurge: 'start a consumer, or discard them: <purge>',
  consumeOrExpire:
    'run its consumers, let idle lite topics expire: `mq-raft topic set {topic} --lite-expiry 7d`, or discard them: <purge>',
  topicDropped:
    'consumer group {group} has <amount> in topic {topic}, which none of its running members names',
  needsNamedTopics: 'the members of a consumer group read all topics that it has subscribed to',
  endSubscription:
    'if it no longer needs the topic, end the subscription: `mq-raft group unsubscribe {group} --topic {topic}`',
  startOrForget:
    'start its stopped members, or forget them: `mq-raft group unsubscribe {group} --topic {topic} --stopped-members`',
  replayOrPurge: 'replay them: `mq-raft dlq replay {group} --all`, or discard them: <purge>',
  consumeOrSkip:
    'run its consumers, or skip them: `mq-raft group reset-offset {group} --topic {topic} --to latest`',
  checkNamesHolders: '`mq-raft check` says if unconsumed messages hold the log.',
} as const;
