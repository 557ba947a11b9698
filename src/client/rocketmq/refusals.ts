/** Tells RocketMQ's temporary refusals from those that need an operator, and describes the remedies. */
import { RESPONSE_CODE } from '../../protocol/remoting/codes.ts';
import type { Frame } from '../../protocol/remoting/frame.ts';
import { SourceError } from './classic-connection.ts';

/**
 * RocketMQ requires a consumer group for pulls. This group saves no offsets: the import stores its progress with the messages.
 */
export const IMPORT_GROUP = 'mq-raft-import';

export const REMEDY = {
  group: `create the consumer group there: mqadmin updateSubGroup -c CLUSTER -g ${IMPORT_GROUP} -s true`,
  keys: 'with access control there, set ROCKETMQ_ACCESS_KEY and ROCKETMQ_SECRET_KEY to those of an administrator',
  broker: 'make the broker readable: mqadmin updateBrokerConfig -b BROKER -k brokerPermission -v 6',
  topic: (topic: string) =>
    `allow reading there (mqadmin updateTopicPerm -c CLUSTER -t ${topic} -p 6), or add --without-topic ${topic}`,
  queues: (topic: string) =>
    `give it as many read queues as write queues there: mqadmin updateTopic -c CLUSTER -t ${topic} -r N -w N`,
} as const;

/** RocketMQ gives several causes the same code, and only the remark tells them apart. */
function remedyOf({ code, remark }: Frame, topic: string): string | null {
  const text = remark ?? '';
  if (code === RESPONSE_CODE.groupNotExist) return REMEDY.group;
  if (/^queueId\[\d+\] is illegal/.test(text)) return REMEDY.queues(topic);
  // Access control of version 4 refuses with the code of a system error.
  if (code !== RESPONSE_CODE.noPermission) return /AclException/.test(text) ? REMEDY.keys : null;
  if (text.startsWith('the topic[')) return REMEDY.topic(topic);
  if (text.startsWith('the broker[')) return REMEDY.broker;
  return text.startsWith('subscription group') ? REMEDY.group : REMEDY.keys;
}

/** @param topic the topic that the request named */
export function refusalOf(address: string, answer: Frame, topic = 'TOPIC'): SourceError {
  const { code, remark } = answer;
  // A link to RocketMQ's FAQ or a stack trace may follow the first line.
  const reason = remark?.split('\n')[0]?.trim() ?? 'no reason';
  const message = `${address} refuses with code ${code}: ${reason}`;
  return new SourceError(message, code, remedyOf(answer, topic));
}
