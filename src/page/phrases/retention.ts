/** Chinese for what retention keeps and removes. */
import type { RETENTION } from '../../protocol/phrases/retention.ts';

export const retentionZh: Readonly<Record<keyof typeof RETENTION, string>> = {
  oneExpires: '{group} 有 <amount><when>过期（主题 {topic}）',
  manyExpire: '{group} 有 <amount><when>过期（主题 {topic}）',
  topicHolds: '主题 {topic} 有 <amount>，占用 {size} 日志，且没有消费者组',
  groupHoldsUnconsumed: '组 {group} 在主题 {topic} 中有 <amount>未消费，占用 {size} 日志',
  groupHoldsUnread: '组 {group} 在主题 {topic} 中有 <amount>未读取，占用 {size} 日志',
  oneMessage: '{count} 条消息',
  messages: '{count} 条消息',
  oneDeadLetter: '{count} 条死信',
  deadLetters: '{count} 条死信',
  inHours: '将在 {count} 小时后',
  inMinutes: '将在 {count} 分钟后',
  inSeconds: '将在 {count} 秒后',
  unconsumedKept: '未消费的消息被保留：<holder>；<remedy>。',
  retentionKeepsToo: 'Broker 的保留时间（retention-hours）也保留着这部分。',
  checkNamesOthers: '`mq-raft check` 会列出其他占用者。',
  nothingExpires: '没有未消费的消息即将过期',
  needsNoExpiry: '{hours} 小时内没有未消费的消息过期',
  consumeOrKeep: '请消费或重放它们，或将其保留：`mq-raft topic set TOPIC --keep-unconsumed`',
  needsTimelyConsumption: '消息应在保留期内被消费；磁盘写满后发送会被拒绝',
  more: '另有 {count} 项',
  startConsumerOrPurge: '请启动消费者，或丢弃它们：<purge>',
  consumeOrExpire:
    '请运行其消费者，或让空闲的轻量主题过期：`mq-raft topic set {topic} --lite-expiry 7d`，或丢弃它们：<purge>',
  topicDropped: '组 {group} 在主题 {topic} 中有 <amount>，但其运行中的成员都没有订阅该主题',
  needsNamedTopics: '消费者组的成员应读取该组订阅过的所有主题',
  endSubscription:
    '如果不再需要该主题，请结束订阅：`mq-raft group unsubscribe {group} --topic {topic}`',
  startOrForget:
    '请启动其已停止的成员，或遗忘它们：`mq-raft group unsubscribe {group} --topic {topic} --stopped-members`',
  replayOrPurge: '请重放：`mq-raft dlq replay {group} --all`，或丢弃它们：<purge>',
  consumeOrSkip:
    '请运行其消费者，或跳过这些消息：`mq-raft group reset-offset {group} --topic {topic} --to latest`',
  checkNamesHolders: '`mq-raft check` 会说明日志是否被未消费的消息占用。',
};
