/** Texts for the settings of the cluster, in both languages. */
import { declarationOf, type SettingKey } from '../../protocol/cluster-settings.ts';
import { number, plural } from './counts.ts';

export const settingsEn = {
  intro: 'These settings apply to every node. Changes take effect without a restart.',
  key: 'Setting',
  value: 'Value',
  help: (key: SettingKey): string => declarationOf(key).help,
  unrecorded: 'not set for the cluster; the leader’s configuration applies',
  ofTopic: (topic: string) => `topic ${topic}`,
  plan: 'Show the effect',
  deletes: (brokerGroup: string, count: number) =>
    `${brokerGroup} deletes ${plural(count, 'message')} at once`,
  unconsumed: (group: string, count: number) =>
    `${plural(count, 'message')} that ${group} has not consumed`,
  deletesNothing: 'No messages will be deleted immediately.',
};

const HELP_ZH: Readonly<Record<SettingKey, string>> = {
  'retention-hours': '消息保留的小时数；0 表示永久保留',
  'retention-bytes': '日志超过此大小时删除已消费的消息；0 表示不限',
  'keep-unconsumed': '新主题在保留期之后仍保留消费者组尚未消费的消息',
  'auto-create-topics': '首次使用时自动创建主题',
  'body-size-bytes-max': '消息体的最大字节数，64 KiB 至 6 MiB',
  'once-ignored-properties':
    '同一 ONCE_KEY 的多次发送之间允许不同的用户属性（链路追踪上下文除外，它总是被忽略）',
  'oidc-issuer': '人员登录所用的 OpenID Connect 身份提供方',
  'oidc-client-id': '本集群在身份提供方的客户端 ID',
  'oidc-device-client-id': 'mq-raft login 的客户端 ID（若与 oidc-client-id 不同）',
  'oidc-device-client-secret': 'oidc-device-client-id 的密钥，任何人都可读取',
  'oidc-claim': 'oidc-users 所依据的 ID 令牌声明',
  'oidc-users': '声明的哪个取值对应哪个用户的权限',
  'topics-max': '每个 Broker 组的主题数上限',
  'consumer-groups-max': '每个 Broker 组的消费者组数上限',
  'delay-days-max': '定时消息的最长延迟天数',
  'delay-levels': 'Remoting 客户端各延迟级别对应的时长',
  'delayed-messages-max': '每个 Broker 组中等待的定时消息上限；0 表示不限',
  'transaction-check-after-seconds': '多少秒后向生产者回查未决事务',
  'transaction-check-interval-seconds': '两次事务回查之间的秒数',
  'transaction-checks': '回查多少次后交由运维人员处理',
  'follower-read-bytes': 'Remoting 消费者落后这么多字节时改从 Follower 读取；0 表示关闭',
  'leaderless-read-seconds': '没有 Leader 的节点继续提供拉取和查询的秒数；0 表示关闭',
  archive: '日志必须先写入此归档才能过期；off 表示没有归档',
  'time-zone': '账目的营业日所在的时区',
  'name-servers': '所有 Broker 使用的名称服务器及其地域；own 表示使用各节点自己的 namesrv',
};

export const settingsZh: typeof settingsEn = {
  intro: '每个值对所有 Broker 组的所有节点生效，修改后无需重启。',
  key: '设置项',
  value: '值',
  help: (key) => HELP_ZH[key],
  unrecorded: '未记录：使用 Leader 自己的值',
  ofTopic: (topic) => `主题 ${topic}`,
  plan: '查看影响',
  deletes: (brokerGroup, count) => `${brokerGroup} 将立即删除 ${number(count)} 条消息`,
  unconsumed: (group, count) => `${group} 尚未消费的 ${number(count)} 条消息`,
  deletesNothing: '不会立即删除任何消息。',
};
