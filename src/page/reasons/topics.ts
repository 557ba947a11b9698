/** Chinese for failures of topics, consumer groups and their account. wordings.ts explains the form. */
import type { TOPICS } from '../../protocol/failures/topics.ts';

export const topicsZh: Readonly<Record<keyof typeof TOPICS, string>> = {
  queueCount: '队列数为 {count}，允许 1 至 {countMax}。要提高吞吐量，请增加 Broker 组。',
  fixedQueueCount:
    '主题“{topic}”有 {count} 个固定队列。数量不能更改，否则 Key 对应的队列会变。可用 `mq-raft topic move` 将它们分布到更多 Broker 组。',
  fewerQueues:
    '主题“{topic}”有 {before} 个队列；改为 {count} 个会丢失其余队列的消息。请至少指定 {before} 个。',
  retentionOrder:
    '最短保留时间（{minRetentionMs} 毫秒）将超过最长保留时间（{maxRetentionMs} 毫秒）。请同时修改两者。',
  topicPermission: '权限值为 {permission}。请使用 6（读写）、4（只读）、2（只写）或 0（禁止）。',
  topicSettingRange:
    '主题设置“{option}”必须在 {minMs} 至 {maxMs} 毫秒之间，或用 0 关闭，不能是 {valueMs} 毫秒。',
  liteExpiry:
    '空闲轻量主题的过期时间为 {expiryMs} 毫秒；允许 {expiryMsMin} 至 {expiryMsMax} 毫秒，0 表示不过期。',
  tooManyPriorities:
    '主题“{topic}”已有 {count} 种优先级的消息，达到上限。请使用其中之一，例如 {lowest}。',
  noSuchTopic: '主题“{topic}”不存在。创建主题：mq-raft topic create {topic}',
  topicJustFixed: '请求等待期间，该主题已变为固定主题。请重试。',
  topicReplaced:
    '主题“{topic}”在查询之后已被删除并重新创建，或刚刚同步到此 Broker 组。新主题未被更改。',
  discardsMore:
    '消费者组“{group}”现在会丢失主题“{topic}”的 {count} 条消息，而已确认的只有 {confirmedCount} 条。请重新执行，查看并确认新的计划。',
  topicHasMore:
    '现在删除主题“{topic}”会丢弃 {count} 条消息，而已确认的只有 {confirmedCount} 条。请先停止其生产者，或用 `mq-raft topic set {topic} --permission read` 拒绝发送，然后重新执行。',
  groupDeletionPending: '消费者组“{group}”的删除尚未同步到所有 Broker 组。',
  groupReplaced:
    '消费者组“{group}”在查询之后已被删除并重新创建，或刚刚同步到此 Broker 组。新的消费者组未被更改。',
  topicNotReadable:
    '主题“{topic}”不允许读取。允许读取：mq-raft topic set {topic} --permission read+write',
  topicStillNamed:
    '消费者组“{group}”的消费者 {clientId} 仍订阅着主题“{topic}”。请先停止它或修改其订阅。',
  holdsNeedReceivers:
    '消费者组“{group}”的死信无法为拉取型消费者（如经典顺序消费者）阻塞后续消息，因为它们已提前拉取。请改用 gRPC Push、Simple 或 POP 消费者，或执行：mq-raft group set {group} --on-dead-letter continue',
  groupPaused: '消费者组“{group}”已暂停。恢复消费：mq-raft group resume {group}',
  noSuchGroup:
    '消费者组“{group}”不存在。首次拉取时会自动创建，也可以执行：mq-raft group create {group}',
  offsetWithoutQueue:
    '位点只对应一个队列，而主题“{topic}”有 {queueCount} 个。请指定队列，或给出时间。',
  noSuchQueue: '主题“{topic}”没有队列 {queueId}：队列编号为 0 至 {queueIdMax}。',
  noInheritedAccount: 'Broker 组 {brokerGroup} 没有在这里留下账目。',
  dayNotBegun: '这一天尚未开始。日期按集群设置 time-zone 计算。',
  dayNotKept: '这一天的数据已不再保留。对账只保留最近 {dayCount} 天。',
  accountNotBegun: '该 Broker 组尚未开始计数。其所有节点升级后才会开始。',
  lossPageNotKept: '这一页损失记录已不再保留。请从第一页开始。',
  replayTooLarge: '本次重放包含 {count} 条死信，上限为 {countMax} 条。请分批重放。',
  replayWhileLeaving:
    'Broker 组 {brokerGroup} 正在退役，不会再次重放死信。可用 `mq-raft dlq export` 保存它们。',
  deadLetterTopicFixed: '主题“{topic}”用于存放某个消费者组的死信，不能使用固定队列。请换一个名称。',
  systemTopicFixed: '主题“{topic}”属于 Broker，不能使用固定队列。',
  noGroupForQueue: '目前没有 Broker 组可以接收队列。见：mq-raft check',
  topicBeingCreated: '主题“{topic}”正在创建。请重试。',
  nameNotReserved:
    '固定队列主题“{topic}”未创建，因为 Broker 组 {brokerGroup} 尚未确认该名称未被使用。<why>',
  joinedDuringCreation: '固定队列主题“{topic}”未创建，因为刚有 Broker 组加入。请重试。',
  topicDiffers:
    '目录中的主题“{topic}”已更改，但 Broker 组 {brokerGroup} 有一个同名但不同的主题，无法应用此更改。见：mq-raft catalogue show',
  topicNotFixed:
    '主题“{topic}”已存在，且不是固定队列。改为固定队列：mq-raft topic move {topic} --fixed --to GROUP',
  notADay: '“{day}”不是日期：<why>。',
  topicExists: '主题 {topic} 已存在。',
  liteStoreTopic: '主题“{topic}”是轻量主题的内部存储。请发送到父主题，并指定轻量主题。',
  topicReserved: '主题“{topic}”是系统保留名称。请换一个名称。',
  groupReserved: '消费者组“{group}”是系统保留名称（前缀 {prefix}）。请换一个名称。',
  liteTopicName:
    '轻量主题“{liteTopic}”有 {length} 个字符；允许 1 至 {lengthMax} 个字母、数字、“_”和“-”。请重新命名。',
  noAccountOfGroup: '消费者组“{group}”不存在。',
  topicNameEmpty: '主题名称为空。请填写名称。',
  topicNameTooLong: '主题名称“{name}”有 {length} 个字符，上限为 {lengthMax} 个。请缩短。',
  topicNameCharacters: '主题名称“{name}”含有字母、数字、“%”、“|”、“_”和“-”以外的字符。请重新命名。',
  groupNameEmpty: '消费者组名称为空。请填写名称。',
  groupNameTooLong: '消费者组名称“{name}”有 {length} 个字符，上限为 {lengthMax} 个。请缩短。',
  groupNameCharacters:
    '消费者组名称“{name}”含有字母、数字、“%”、“|”、“_”和“-”以外的字符。请重新命名。',
  tooManyTopics:
    '无法创建主题“{name}”：该 Broker 组的主题数已达上限 {countMax}。请调大设置 topics-max，或删除不再使用的。',
  tooManyGroups:
    '无法创建消费者组“{name}”：该 Broker 组的消费者组数已达上限 {countMax}。请调大设置 consumer-groups-max，或删除不再使用的：mq-raft group prune --unused-for 30d。',
  queuesMoving: '主题“{topic}”的队列正在迁往另一个 Broker 组。请稍后重试。',
  spanSilent: 'Broker 组 {brokerGroup} 保存着主题“{topic}”的一部分：<why>',
  topicNameSize: '主题名称不能有 {sizeBytes} 字节。请缩短。',
  groupNameSize: '消费者组名称不能有 {sizeBytes} 字节。请缩短。',
  topicBeingDeleted: '主题“{topic}”正在删除。请稍后重试。',
  topicDeleted: '主题“{topic}”已被删除。请先重新创建。',
  queueNotHere: '主题“{topic}”在这里没有队列 {queueId}。',
  tracesBusy: '已有 {count} 个轨迹查询正在执行。请稍后重试。',
  traceOutrun: '正在追踪的日志已因过期被删除。请重试。',
  skipsUnconfirmed: '操作尚未开始，因为消费者可能跳过消息：{harm}',
  queueMoving: '主题“{topic}”的队列 {queueId} 正在迁往另一个 Broker 组。请稍后重试。',
  resetNeedsGroup: '重置需要 Broker 组 {brokerGroup}，它保存着该队列的消息：<why>',
  noMessageAt: '日志的 {physicalOffset} 处没有消息。它已被删除，或该偏移量来自另一个 Broker 组。',
  otherMessageAt: '日志的 {physicalOffset} 处是另一条消息。该偏移量来自还原或恢复之前。',
  issuerGone: '该消息来自 Broker 组 {brokerGroup}，该组已退役或已被宣告丢失。',
  fixedTopicNotHere: '该 Broker 组没有固定主题“{topic}”。',
  sqlWrong: 'SQL 过滤条件的第 {position} 个字符有误，“{shown}”。此处应为：<expected>。',
  sqlTooLong: 'SQL 过滤条件有 {length} 个字符，上限为 {lengthMax}。',
  purgeIncomplete: '主题“{topic}”只清空了一部分。请再次清空。',
  topicChangedMeanwhile: '主题“{topic}”在请求期间发生了变化。请重试。',
};
