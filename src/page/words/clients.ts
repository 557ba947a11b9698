/** Texts for connected clients, in both languages. */
import { number, plural } from './counts.ts';

export const clientsEn = {
  title: 'Connected clients',
  find: 'Id, address, user, group or topic',
  user: 'User',
  client: 'Client',
  role: 'Role',
  roles: { producer: 'producer', consumer: 'consumer' },
  roleAndGroup: 'Role and group',
  program: 'Library',
  nodes: 'Connected to',
  protocols: { grpc: 'gRPC', remoting: 'classic', unknown: 'polls without a session' },
  counts: (producers: number, consumers: number) =>
    `${plural(producers, 'producer')}, ${plural(consumers, 'consumer')}`,
  none: 'No client is connected.',
  classic:
    'Classic producers appear with their first heartbeat, and do not announce their topics. Producers without a session are listed for two minutes after a send.',
  cut: 'There are more clients than are listed and counted here. Narrow the filter.',
  silent: (nodes: string) =>
    `No answer from ${nodes}: clients that are connected only there are missing.`,
  seeAll: 'See all',
  within: (name: string) => `Filtered by ${name}`,
};

export const clientsZh: typeof clientsEn = {
  title: '已连接的客户端',
  find: 'ID、地址、用户、组或主题',
  user: '用户',
  client: '客户端',
  role: '角色',
  roles: { producer: '生产者', consumer: '消费者' },
  roleAndGroup: '角色和组',
  program: '客户端库',
  nodes: '连接的节点',
  protocols: { grpc: 'gRPC', remoting: 'Remoting', unknown: '无会话的拉取' },
  counts: (producers, consumers) => `${number(producers)} 个生产者，${number(consumers)} 个消费者`,
  none: '没有已连接的客户端。',
  classic:
    'Remoting 生产者在首次心跳后才会出现，且不会上报主题。没有会话的生产者在发送后的两分钟内列出。',
  cut: '实际的客户端多于这里列出和统计的数量。请缩小筛选范围。',
  silent: (nodes) => `${nodes} 没有应答：只连接到那里的客户端未列出。`,
  seeAll: '查看全部',
  within: (name) => `仅限 ${name}`,
};
