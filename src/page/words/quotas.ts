/** Texts for quotas, in both languages. */

export const quotasEn = {
  intro:
    'A quota limits one user, topic or consumer group. Rates apply in each broker group, connections at each node.',
  none: 'No quotas: nothing is limited.',
  set: 'Set a quota',
  remove: 'Remove a quota',
  scope: 'For',
  nameField: 'Name, or * for the default',
  measure: 'Metric',
  limit: 'Limit',
  scopes: { user: 'user', topic: 'topic', group: 'consumer group' },
  each: 'default',
  measures: {
    'send-messages': 'messages sent per second',
    'send-bytes': 'bytes sent per second',
    'receive-messages': 'messages received per second',
    'receive-bytes': 'bytes received per second',
    connections: 'connections',
  },
  throttled: 'Throttled',
  throttledNote:
    'Throttled counts the requests that the current leaders have refused or delayed since they started.',
};

export const quotasZh: typeof quotasEn = {
  intro: '配额限制单个用户、主题或消费者组。速率按每个 Broker 组计算，连接数按每个节点计算。',
  none: '没有配额：不做任何限制。',
  set: '设置配额',
  remove: '删除配额',
  scope: '对象',
  nameField: '名称，或用 * 表示默认值',
  measure: '限制项',
  limit: '上限',
  scopes: { user: '用户', topic: '主题', group: '消费者组' },
  each: '所有未单独设置的',
  measures: {
    'send-messages': '每秒发送的消息数',
    'send-bytes': '每秒发送的字节数',
    'receive-messages': '每秒接收的消息数',
    'receive-bytes': '每秒接收的字节数',
    connections: '连接数',
  },
  throttled: '限流次数',
  throttledNote: '限流次数是现任 Leader 自启动以来拒绝或延迟的请求数。',
};
