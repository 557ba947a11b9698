/** What the page says about zones and regions, in both languages. */
import type { LossCost } from '../../protocol/admin/survival.ts';
import type { FailureDomain, SiteKind } from '../../protocol/requests/sites.ts';
import { number, plural } from './counts.ts';

const COSTS_EN: Readonly<Record<LossCost, string>> = {
  needsLift: 'loses nothing, but stops sending until an operator lifts the rule of two sites',
  stops: 'loses nothing, but stops the broker group',
  losesMessages: 'stops the broker group and can lose acknowledged messages',
};

export const sitesEn = {
  location: 'Region and zone',
  place: (domain: FailureDomain, name: string) => `${domain} ${name}`,
  survives: (domain: FailureDomain) => `survives the loss of any one ${domain}`,
  costs: (places: readonly string[], cost: LossCost) =>
    `losing ${places.join(' or ')} ${COSTS_EN[cost]}`,
  unlocated: (nodeIds: readonly string[]) => `the location of ${nodeIds.join(', ')} is incomplete`,
  sentence: (clauses: readonly string[]) => `With all voters up: ${clauses.join('; ')}.`,
  unmet: (domain: FailureDomain) =>
    `This broker group is required to survive the loss of a ${domain}, but would not.`,
  stalled: 'One of two sites is missing: nothing can be sent',
  stalledWhy:
    'Every message must be stored in two sites. Bring the other one back, or accept one site with: mq-raft site lift',
  lifted: (rule: SiteKind, actor: string, time: string) =>
    `${actor} lifted the rule of two ${rule}s at ${time}. To set it again: mq-raft site set --commit-in-two ${rule}`,
  intro: 'Where the nodes of each broker group run, and what the loss of a zone or a region costs.',
  none: 'No node has a region or a zone, so nothing is known about the loss of a site. Record them:',
  region: 'Region',
  zone: 'Zone',
  unknown: 'not recorded',
  declared: 'Must survive',
  domains: { node: 'a node', zone: 'a zone', region: 'a region' },
  undeclared: 'not declared',
  commits: 'A message is stored in',
  inTwo: (rule: SiteKind) => `two ${rule}s`,
  majority: 'any majority',
  leaders: 'Leaders preferred in',
  bound: 'Maximum standby lag',
  unbounded: 'unlimited',
  messages: (count: number) => plural(count, 'message'),
  incarnation: 'Incarnation since the site failover',
  standbyWhole: 'has every message',
  standbyLacks: (count: number, duration: string, isExact: boolean) =>
    `lacks ${isExact ? '' : 'at most '}${plural(count, 'message')}, the oldest for ${duration}`,
  standbySilent: (nodes: string) => `Standby does not answer: ${nodes}.`,
  standby: (region: string, count: number) =>
    `A site failover to region ${region} would now lose ${count === 0 ? 'no message' : `up to ${plural(count, 'acknowledged message')}`}.`,
};

const DOMAINS_ZH = { node: '节点', zone: '可用区', region: '地域' } as const;
const COSTS_ZH: Readonly<Record<LossCost, string>> = {
  needsLift: '不会丢消息，但发送会停止，直到运维人员解除双站点规则',
  stops: '不会丢消息，但该组会停止服务',
  losesMessages: '该组会停止服务，并可能丢失已确认的消息',
};

export const sitesZh: typeof sitesEn = {
  location: '地域和可用区',
  place: (domain, name) => `${DOMAINS_ZH[domain]} ${name}`,
  survives: (domain) => `可承受任意一个${DOMAINS_ZH[domain]}故障`,
  costs: (places, cost) => `失去${places.join(' 或')} 时${COSTS_ZH[cost]}`,
  unlocated: (nodeIds) => `${nodeIds.join('、')} 的位置信息不完整`,
  sentence: (clauses) => `所有投票节点正常时：${clauses.join('；')}。`,
  unmet: (domain) => `该组声明可承受一个${DOMAINS_ZH[domain]}故障，但目前做不到。`,
  stalled: '两个站点之一不可用：无法发送消息',
  stalledWhy: '每条消息必须写入两个站点。请恢复另一个站点，或接受单站点写入：mq-raft site lift',
  lifted: (rule, actor, time) =>
    `${actor} 于 ${time} 解除了双${DOMAINS_ZH[rule]}规则。重新启用：mq-raft site set --commit-in-two ${rule}`,
  intro: '各 Broker 组的节点位于何处，以及失去一个可用区或地域的后果。',
  none: '没有节点设置地域或可用区，因此无法判断站点故障的后果。记录位置：',
  region: '地域',
  zone: '可用区',
  unknown: '未记录',
  declared: '须能承受的故障',
  domains: { node: '一个节点', zone: '一个可用区', region: '一个地域' },
  undeclared: '未声明',
  commits: '消息写入',
  inTwo: (rule) => `两个${DOMAINS_ZH[rule]}`,
  majority: '任意多数派',
  leaders: 'Leader 优先位于',
  bound: '灾备节点最多可缺少',
  unbounded: '不限',
  messages: (count) => `${number(count)} 条消息`,
  incarnation: '站点故障转移后的世代',
  standbyWhole: '已有全部消息',
  standbyLacks: (count, duration, isExact) =>
    `${isExact ? '' : '最多'}缺少 ${number(count)} 条消息，最早的已有 ${duration}`,
  standbySilent: (nodes) => `灾备节点没有应答：${nodes}。`,
  standby: (region, count) =>
    `若现在将站点故障转移到地域 ${region}，${count === 0 ? '不会丢失消息' : `最多丢失 ${number(count)} 条已确认的消息`}。`,
};
