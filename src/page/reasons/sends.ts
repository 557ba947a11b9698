/** Chinese for failures of sends and their messages. wordings.ts explains the form. */
import type { SENDS } from '../../protocol/failures/sends.ts';

export const sendsZh: Readonly<Record<keyof typeof SENDS, string>> = {
  transactionDecided:
    '消息 {messageId} 的事务此前<outcome>：以第一次裁决为准，本次<decision>不起作用。',
  recallTooLate: '消息 {messageId} 已不再等待：它已被投递，或早已撤回。',
  recallHandleForeign: '该撤回句柄不属于主题“{topic}”的消息。请使用发送回执中的句柄。',
  retriesNotRecalled: '消费者组的重试消息不能列出或撤回。如需跳过，请重置其消费位点。',
  noSuchMessageType: '不存在消息类型 {type}。',
  messageTypeRefused:
    '主题“{topic}”接受 {accepted} 类型的消息，而这条消息的类型是 {type}。允许该类型：mq-raft topic set {topic} --type {needed}',
  topicBecomingFixed: '主题“{topic}”正在改为固定队列，此后不接受带优先级或轻量主题的消息。',
  fixedTopicType:
    '主题“{topic}”使用固定队列，不接受带优先级或轻量主题的消息。请使用创建时未加 --fixed 的主题。',
  sendEmpty: '本次发送不含消息。请至少发送一条。',
  tooManyMessages: '本次发送含 {count} 条消息，上限为 {countMax} 条。请分批发送。',
  sendTooLarge: '本次发送的消息体共 {sizeBytes} 字节，上限为 {sizeBytesMax}。请分批发送。',
  mixedTopics: '本次发送同时包含“{topic}”和“{otherTopic}”的消息。请按主题分别发送。',
  mixedMessageGroups: '本次发送包含多个顺序组的消息，它们可能位于不同队列。请按顺序组分别发送。',
  mixedPriorities: '本次发送包含多种优先级的消息，它们位于不同队列。请按优先级分别发送。',
  mixedLiteTopics: '本次发送包含多个轻量主题的消息，或部分消息没有轻量主题。请分别发送。',
  bodyAboveSetting:
    '消息体有 {sizeBytes} 字节，上限为 {sizeBytesMax}（设置 body-size-bytes-max）。请将大内容存放在别处，只发送引用。',
  propertiesUnfit: '该消息含有 {problem}。',
  orderedAndDelayed: '消息不能同时有顺序组和投递时间。请去掉其中一个。',
  clientText: '生产者组或应答地址“{text}”含有控制字符，或超过 {sizeBytesMax} 字节。',
  bodyAboveLimit:
    '消息体有 {sizeBytes} 字节，上限为 {sizeBytesMax}。请将大内容存放在别处，只发送引用。',
  bodyEmpty: '消息体为空。消息至少要有一个字节。',
  propertyKeyEmpty: '有用户属性的名称为空。请为它命名。',
  propertyKeyReserved: '用户属性名“{key}”是系统保留名称。请换一个。',
  tagEmpty: 'Tag 为空。请去掉它，或填写名称。',
  keyBlank: '有消息 Key 为空。请去掉它，或填写内容。',
  propertiesSize:
    '属性、Tag 和 Key 连同分隔符共 {sizeBytes} 字节，上限为 {sizeBytesMax}。请将一部分移入消息体。',
  messageGroupName:
    '顺序组“{messageGroup}”有 {sizeBytes} 字节；允许 1 至 {sizeBytesMax} 字节，且不含控制字符。请缩短，或使用其哈希值。',
  messageIdBlank: '消息 ID 为空。请为每条消息提供唯一 ID：重试的安全性依赖于它。',
  messageIdEncoding:
    '消息 ID“{messageId}”不是有效的 UTF-8：不同的 ID 可能看起来相同。请使用字母和数字。',
  messageIdLength:
    '消息 ID“{messageId}”有 {length} 个字符或含有控制字符；上限为 {lengthMax} 个。请缩短。',
  priorityCombined: '带优先级的消息不能有顺序组、投递时间或事务。请去掉它们，或去掉优先级。',
  liteTopicCombined:
    '轻量主题的消息不能有顺序组、投递时间、优先级或事务。请去掉它们，或去掉轻量主题。',
  transactionCombined: '事务消息不能有投递时间或顺序组。请去掉它们。',
  firstCheckTooLate: '要求在 {afterMs} 毫秒后回查事务，上限为 {afterMsMax}。请缩短。',
  bornHost: '来源主机“{bornHost}”不是带端口的地址，例如 10.0.0.1:5000。',
  bornTimestamp: '产生时间 {bornTimestampMs} 不是自 1970 年起的毫秒数。',
  propertySeparator:
    '用户属性“{key}”含有用于分隔属性的 U+0001 或 U+0002。请先编码，例如使用 base64。',
  tagSeparator: '标签“{tag}”含有用于分隔属性的 U+0001 或 U+0002。请先编码，例如使用 base64。',
  keySeparator: '消息 Key“{key}”含有用于分隔属性的 U+0001 或 U+0002。请先编码，例如使用 base64。',
  transactionIdEmpty: '事务 ID 为空。请使用发送回执中的 ID；裁决结果保留 {knownMinutes} 分钟。',
  noSuchTransaction:
    '主题“{topic}”没有该 ID 的待裁决事务，最近也没有裁决过。请使用发送回执中的 ID；裁决结果保留 {knownMinutes} 分钟。',
  batchAboveStandbyLag:
    '{count} 条消息超过了灾备节点允许落后的数量：standby-lag-max 为 {countMax}。请减小批量。没有存储任何消息。',
  standbyLag:
    '灾备节点已落后：最多缺少 {count} 条消息，而 standby-lag-max 为 {countMax}。请重试；`mq-raft status` 会显示灾备节点。没有存储任何消息。',
  traceContextSeparator:
    '追踪上下文含有用于分隔属性的 U+0001 或 U+0002。请先编码，例如使用 base64。',
  orderHomeUnknown:
    '无法确定哪个 Broker 组保存主题“{topic}”的顺序消息。没有存储任何内容。请在满足此条件后重试：<condition>。',
  topicDeletedMeanwhile: '主题“{topic}”已被删除。',
  sendOvertaken: '这条消息发送途中主题“{topic}”发生了变化，后续发送已越过它。请重新发送。',
  repeatOvertaken:
    '这条消息此前发送过，同一连接上的后续发送已越过它，因此没有再次存储。请重试，或为每次发送使用新的 Message 对象。',
  ownerTimedOut:
    '主题“{topic}”的队列 {queueId} 的所有者没有及时接收本次发送。无法确定是否已存储；请用相同的消息 ID 重试。',
  ownerRefused:
    '主题“{topic}”的队列 {queueId} 的所有者没有及时接收本次发送。无法确定是否已存储；请用相同的消息 ID 重试。最后的应答：<refusal>',
  outcomeCount: 'Leader 对 {sendCount} 次发送给出了 {count} 个结果。',
  heldBytesMax:
    '本节点上正在处理的请求占用了 {sizeBytes} 字节，上限为 {sizeBytesMax}。请降低发送速度。',
  queueBytesWaitingMax:
    '已有 {sizeBytes} 字节在等待写入该队列，上限为 {sizeBytesMax}。请降低发送速度。',
  earlierStoreSilent:
    'Broker 组 {brokerGroup} 此前存储该主题，但没有答复是否已有这条消息。请用相同的消息 ID 重新发送。（<why>）',
  onceKeyMissing:
    '主题“{topic}”对每个键只存储一次。请将用户属性 ONCE_KEY 设为不超过 {sizeBytesMax} 字节的业务键。',
  onceKeyTooLong:
    'ONCE_KEY 有 {sizeBytes} 字节，上限为 {sizeBytesMax}。请使用更短的键，例如它的哈希值。',
  onceKeyConflict:
    'ONCE_CONFLICT：键“{key}”属于内容不同的消息 {messageId}。本次发送没有存储任何内容。<differences>',
  onceKeyTwice:
    '批次中两条不同的消息使用了同一个 ONCE_KEY“{key}”。没有存储任何内容。请为每条消息设置各自的键。<differences>',
  onceKeyCrowded:
    '与 ONCE_KEY“{key}”哈希值相同的消息过多，无法判断它是否为新键。没有存储任何内容。',
  onceSinceInvalid:
    'ONCE_SINCE 的值为“{text}”。请设置一个过去的时间，格式为自 1970 年起的毫秒数或 2026-01-31T12:00:00Z。',
  onceSinceTooEarly:
    'ONCE_TOO_OLD：键“{key}”最早可能在 {since} 发送过，但主题只记得 {from} 之后的键。没有存储任何内容。如果该消息从未发送过，请去掉 ONCE_SINCE 再发送。',
  onceUndecided:
    'ONCE_UNDECIDED：键“{key}”属于事务尚未结束的消息 {messageId}。请在其提交或回滚后重试。',
  onceRecordDamaged: 'ONCE_KEY 为“{key}”的第一条消息在主节点上已损坏，无法比较。请在修复后重试。',
  onceOwnerSilent:
    'Broker 组 {brokerGroup} 此前拥有该主题，但没有答复是否已有这个键。没有存储任何内容。请重试。（<why>）',
  onceOwnerChanging:
    '主题“{topic}”设有幂等窗口，但目前没有 Broker 组拥有它的全部队列。请重试。如果没有正在进行的迁移，请将主题迁移到一个 Broker 组。',
  onceNeedsOwner:
    '幂等窗口要求主题是位于一个 Broker 组的固定主题。请先完成：mq-raft topic move {topic} --fixed --to {brokerGroup}',
  onceNeedsFixed:
    '主题“{topic}”含有优先级、轻量主题、重试消息或死信，不能设置幂等窗口。请使用其他主题。',
  topicNotWritable: '主题“{topic}”不接受消息。',
  queueElsewhere:
    '主题“{topic}”的队列 {queueId} 未在此处开放<owner>。没有存储任何内容。请不指定 Broker 组重试。',
  orderedElsewhere:
    '主题“{topic}”的顺序消息不存储在此处<owner>。没有存储任何内容。请不指定 Broker 组重试。',
  topicClosed: '主题“{topic}”在此处已关闭<owner>。没有存储任何内容。请不指定 Broker 组重试。',
};
