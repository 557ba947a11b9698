/** Chinese for why a node gave no answer. */
import type { SILENCE } from '../../protocol/phrases/silence.ts';

export const silenceZh: Readonly<Record<keyof typeof SILENCE, string>> = {
  withErrorCode: '<cause>（{code}）',
  leadsNoMore: '它不是任期 {term} 的 Leader',
  noNodeAsked: '没有询问任何节点',
  answeredOtherwise: '应答不符合预期',
  otherNodeAnswers: '在其地址上应答的是 {nodeId}',
  connectionRefused: '该地址没有进程监听',
  connectionReset: '连接已断开',
  noSuchHost: '主机不存在',
  hostUnreachable: '主机不可达',
  networkUnreachable: '网络不可达',
  hostSilent: '主机没有应答',
  notANameServerPort: '这不是 NameServer 的端口（默认 9876）；Broker 请用 --endpoints 指定',
  connectionNotAccepted:
    '连接未被接受；请检查 TLS 和端口（Broker 默认 10912，NameServer 默认 9876）',
  callCancelled: '对 {address} 的调用已取消',
  sentNoAnswer: '{address} 没有返回应答',
  notARaftPort: '{address} 不是 Broker 的 Raft 端口（默认 10912），可能是其客户端端口',
  didNotAnswer: '{address} 没有应答：<why>',
  readsTooSlowly: '其读取速度过慢',
  nodeCloses: '本节点正在关闭',
  callUnknown: '其版本不支持该调用',
  leadsNotInTerm: '它不是任期 {term} 的 Leader',
  addressUnknown: '它从未连接过其他节点，因此地址未知',
  auditDamaged: '损坏或被改动的记录：{count}。请在该节点执行 mq-raft audit verify',
  groupAnswers:
    'Broker 组 {brokerGroup} 有应答；若它已永久丢失，则先执行 `mq-raft cluster declare-lost`',
  nameServerAnswers: '有 NameServer 应答',
};
