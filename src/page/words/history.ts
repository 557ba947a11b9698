/** Texts for the charts of the last hour, in both languages. */

export const historyEn = {
  rates: 'Messages per second',
  lagTitle: 'Lag over the last hour',
  stored: 'Stored',
  delivered: 'Delivered',
  lag: 'Lag (at most)',
  early: 'The first samples appear within a minute of startup.',
  gaps: 'Gaps mean that no running node has data, for example during an election. Only the busiest topics and consumer groups are sampled.',
};

export const historyZh: typeof historyEn = {
  rates: '每秒消息数',
  lagTitle: '最近一小时的消息堆积',
  stored: '存储',
  delivered: '投递',
  lag: '堆积（上限）',
  early: '启动后一分钟内会有第一批采样。',
  gaps: '曲线中断表示运行中的节点都没有那段时间的数据，例如选举前后。每次采样只保留最大的若干项。',
};
