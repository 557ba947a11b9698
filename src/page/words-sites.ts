/** What the page says about zones and regions, in both languages. */
import type { LossCost } from '../protocol/admin/survival.ts';
import type { FailureDomain, SiteKind } from '../protocol/requests/sites.ts';

const COSTS_EN: Readonly<Record<LossCost, string>> = {
  needsLift: 'loses nothing, but stops sending until an operator lifts the rule of two sites',
  stops: 'loses nothing, but stops the group',
  losesMessages: 'stops the group and can lose acknowledged messages',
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
    `This group has declared that it survives the loss of a ${domain}, and it does not.`,
  stalled: 'One of two sites is missing: nothing can be sent',
  stalledWhy:
    'Every message must be stored in two sites. Bring the other one back, or accept one site with: mq-raft site lift',
  lifted: (rule: SiteKind, actor: string, time: string) =>
    `${actor} lifted the rule of two ${rule}s at ${time}. To set it again: mq-raft site set --commit-in-two ${rule}`,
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
};
