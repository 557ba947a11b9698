/** Chinese for failures of bundles. wordings.ts explains the form. */
import type { BUNDLES } from '../../protocol/failures/bundles.ts';

export const bundlesZh: Readonly<Record<keyof typeof BUNDLES, string>> = {
  bundlePart: 'BUNDLE_PART {number} 被拒绝，因此整个消息包均未存储。<why>',
  bundleForm:
    '消息包主题每次只接受一个消息包，且消息包本身不能带延时、顺序组或优先级。请使用 sendAll、mq-raft send --atomic 或任意生产者。',
  bundleNotJson: '消息包每行应为一个 JSON 对象，此处不是：{why}',
  bundleNotExpanded: '消息包的压缩消息体已损坏，或解压后过大。',
  bundleCount: '消息包须含 1 至 {partsMax} 个部分。未存储任何内容。',
  bundlePartIncomplete: '每个部分须为含 "topic" 的对象，并含 "body" 与 "bodyBase64" 之一。',
  bundleMemberUnknown: '{name} 是未知字段。每个部分只能含 {known}。',
  bundleMemberInvalid: '"{name}" 无效。示例：{example}。',
  bundlePartTopic: '主题“{topic}”不接受消息包的部分。',
  bundleKeyTwice: '该主题中更早的部分也使用了键“{key}”。请为每个部分使用各自的键。',
  bundleKeyElsewhere:
    '主题“{topic}”的键位于 Broker 组 {brokerGroup}。消息包中所有设有幂等窗口的主题必须位于同一个 Broker 组。请使用：mq-raft topic move',
  bundleNeedsPeriod:
    '带键的消息包需要设有幂等窗口的主题，否则可能被存储两次。请发送到用以下命令创建的主题：mq-raft topic create {topic} --once 7d',
  bundleTopicShared:
    '事务消息包需要仅供本应用发送的主题，因为事务回查会询问该主题的任意生产者。创建方法：mq-raft topic create %BUNDLE%NAME',
  bundleOnItsWay: '消息包已存储，但 Broker 组 {brokerGroup} 尚未确认其中的部分。所有部分都会送达。',
};
