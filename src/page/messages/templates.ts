/** The templates of chinese.ts: the declared messages, and what released versions word differently. */
import { type Code, templateOf, VALUE } from '../../protocol/failures/reasons.ts';
import { WORDINGS } from '../reasons/wordings.ts';
import { REWORDED } from './former-wordings.ts';

/** Sentences that are joined from phrases, where the text alone does not show the end of a value. */
const JOINED = {
  '{}, then {}': '{1}，其次 <2>',
  '{} or {}': '<1> 或 <2>',
  '{} and {}': '<1>，<2>',
  Topic: '主题',
  'topic "{}"': '主题“{1}”',
  'group "{}"': '消费者组“{1}”',
  'consumer group': '消费者组',
  'Broker group {}: {}': 'Broker 组 {1}：<2>',
  'before: {}': '变更前：<1>',
  'after: {}': '变更后：<1>',
  '{} (E{})': '<1>（E{2}）',
  'delete unused ones': '删除不再使用的',
  'delete unused ones: mq-raft group prune --unused-for 30d':
    '删除不再使用的：mq-raft group prune --unused-for 30d',
  'add {} as standby in region {}': '将 {1} 添加为地域 {2} 的灾备节点',
  '{} is a learner, asked by {}': '{1} 是 Learner，由 {2} 发起',
  '{} is a voter, asked by {}': '{1} 是投票成员，由 {2} 发起',
  '{} are voters, asked by {}': '{1} 是投票成员，由 {2} 发起',
  '{} is not a member any more, asked by {}': '{1} 不再是成员，由 {2} 发起',
  '{} are not members any more, asked by {}': '{1} 不再是成员，由 {2} 发起',
  '{} is a voter in place of {}, asked by {}': '{1} 已接替 {2} 成为投票成员，由 {3} 发起',
  'fsync p99 {} ms': '刷盘 p99 {1} 毫秒',
  'event-loop delay p99 {} ms': '事件循环延迟 p99 {1} 毫秒',
  'at most {} message': '最多 {1} 条消息',
  'at most {} messages': '最多 {1} 条消息',
};

/** Without a word of their own, these would match any text. */
const SHAPELESS: readonly string[] = ['{}', '{} ({})', '{} {} ms', 'no {}'];

/** Numbers the values. */
function numbered([code, message]: (typeof REWORDED)[number]): readonly [string, string] {
  const names = [...message.matchAll(VALUE)].map(([, plain, nested]) => plain ?? nested);
  const chinese = WORDINGS[code].replace(VALUE, (_, plain?: string, nested?: string) => {
    const at = names.indexOf(plain ?? nested);
    // A value that the message repeats is taken from its next place.
    if (names.lastIndexOf(plain ?? nested) > at) names[at] = undefined;
    return plain === undefined ? `<${at + 1}>` : `{${at + 1}}`;
  });
  return [message.replace(VALUE, '{}'), chinese];
}

const DECLARED = (Object.keys(WORDINGS) as Code[]).map((code) => [code, templateOf(code)] as const);

export const CHINESE: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    [...DECLARED, ...REWORDED].map(numbered).filter(([english]) => !SHAPELESS.includes(english)),
  ),
  ...JOINED,
};
