/** Chinese for failures of calls that got no answer, and nodes that cannot serve. wordings.ts explains the form. */
import type { CALLS } from '../../protocol/failures/calls.ts';

export const callsZh: Readonly<Record<keyof typeof CALLS, string>> = {
  unstorable: '无法存储 {command}：{why}。',
  logBusy: '日志中未提交的字节数已达上限。请降低发送速度，或稍后重试。',
  entryTooLarge: '该请求需要 {sizeBytes} 字节的日志，超过单个条目的容量。请分批发送。',
  groupSilent:
    'Broker 组 {brokerGroup} 没有应答（若它已永久丢失，请参阅 `mq-raft cluster declare-lost`）：<why>',
  messageDamaged:
    '该消息在本节点的磁盘上已损坏，尚未修复。请重试；若持续失败，请执行 mq-raft status。',
  noLeader: '直到超时该组都没有 Leader。请求的内容没有丢失，请重试。',
  leaderChanged: '执行 {request} 期间 Leader 变更或失去应答。无法确定是否已生效：请先查看再重试。',
  groupTimedOut:
    '该组没有及时应答：没有多数派，或负载过高。无法确定写入是否已生效；请用相同的消息 ID 重试。',
  callerGone: '调用方在得到应答前已断开。',
  shuttingDown: '该节点正在关闭。请访问其他节点。',
  noSuchBrokerGroup: '不存在 Broker 组 {brokerGroup}。',
  leaderless: '该组没有 Leader。',
  leaderDiskFull:
    'Leader 的磁盘已满：{totalBytes} 字节中剩余 {freeBytes}，最后 {reserveBytes} 字节留给确认和日志本身。没有存储任何内容。请释放空间或扩容；无需重启，一秒内即可恢复发送。<explanation>',
  featureLevel: '该组尚未提升功能级别。`mq-raft cluster features` 会列出仍在运行旧版本的节点。',
  secondSiteMissing: '缺少第二个站点，无法提交：<why>',
  leaderTooOld: '节点“{leader}”是 Leader，但其 mq-raft 版本不支持“{request}”。请升级该节点。',
  noNodesKnown: '没有找到节点：{why}',
  outcomeUnknown: '{request}：没有得到应答，无法确定是否已生效：请先查看再重试。',
  noAnswer: '尝试 {attemptCount} 次后，{request} 仍未在 {timeoutMs} 毫秒内得到应答',
  attemptsFailed:
    '尝试 {attemptCount} 次后，{request} 仍未在 {timeoutMs} 毫秒内得到应答；<attempts>',
  adminAttemptsFailed: '{timeoutMs} 毫秒内没有得到应答；<attempts>',
  nodeRemoved: '该节点已被移出其组。请访问其他节点。',
  leaderWaitersMax: '该组没有 Leader，已有 {count} 个请求在等待，上限为 {countMax}。请稍后重试。',
  secondSiteLost: '缺少第二个站点，无法确定是否已生效：<why>',
  wrongAnswer: 'Leader 对 {request} 的应答是 {answer}。',
  groupUnreachable: '该节点目前还无法访问 Broker 组 {brokerGroup}。',
  numberOutOfRange: '请求中有数字为负或过大（{given}）。',
  callerGaveUp: '调用方已放弃。',
  readsWaitingMax: '等待该组的读请求过多。请稍后重试。',
  expansionBusy:
    '本节点上有 {sizeBytes} 字节的压缩消息体等待解压，上限为 {sizeBytesMax}。请稍后重试。',
  expansionFailed: '解压消息体的线程已失败。',
  nodeTooOld: '{address} 运行的 mq-raft 版本较旧，不支持该请求。请升级。',
};
