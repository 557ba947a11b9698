/** Texts for the placement of queues, in both languages. */
import { number, plural } from './counts.ts';

export const placementEn = {
  intro:
    'Which broker group takes the new messages of each topic, and which still holds older ones.',
  groups: 'Broker groups',
  topics: 'Topics',
  open: 'Open queues',
  layout: 'Layout',
  where: 'Where',
  queues: (count: number) => plural(count, 'queue'),
  queueIds: (ids: string, count: number) => `${count === 1 ? 'queue' : 'queues'} ${ids}`,
  onlyOld: 'takes no new messages',
  order: 'has its ordered messages',
  move: 'Queues move with',
};

export const placementZh: typeof placementEn = {
  intro: '每个主题的新消息由哪个 Broker 组接收，哪些组还保存着较早的消息。',
  groups: 'Broker 组',
  topics: '主题',
  open: '可写队列',
  layout: '方式',
  where: '位置',
  queues: (count) => `${number(count)} 个队列`,
  queueIds: (ids) => `队列 ${ids}`,
  onlyOld: '不再接收新消息',
  order: '保存其顺序消息',
  move: '迁移队列：',
};
