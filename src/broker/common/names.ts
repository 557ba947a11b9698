/**
 * Names of topics and groups as clients may use them. All are storage names: a namespace is folded
 * in as `ns%name`, the reserved kinds have a prefix in front.
 */

import { brokerError } from '../../protocol/failures/errors.ts';
import type { BrokerError } from './broker-api.ts';
import { LITE_LIMITS, NAME_LIMITS, USER_LIMITS } from './limits/metadata.ts';

export * from '../../protocol/reserved-topics.ts';

const NAME_PATTERN = /^[%|a-zA-Z0-9_-]+$/;
/** Prefix of RocketMQ's light message queues, which are not supported. */
export const LMQ_PREFIX = '%LMQ%';
const SYSTEM_TOPIC_PREFIX = 'rmq_sys_';
const SYSTEM_GROUP_PREFIX = 'CID_RMQ_SYS_';
const SYSTEM_TOPICS: ReadonlySet<string> = new Set([
  'TBW102',
  'SCHEDULE_TOPIC_XXXX',
  'RMQ_SYS_TRANS_HALF_TOPIC',
  'RMQ_SYS_TRANS_OP_HALF_TOPIC',
  'TRANS_CHECK_MAX_TIME_TOPIC',
  'SELF_TEST_TOPIC',
  'OFFSET_MOVED_EVENT',
  'CHECKPOINT_TOPIC',
]);

export function isOfLiteTopics(topic: string): BrokerError {
  return brokerError('liteStoreTopic', { topic });
}

/** @throws BrokerError illegalTopic */
export function checkTopicName(topic: string): void {
  checkName('topic', topic, NAME_LIMITS.topicLengthMax);
  if (SYSTEM_TOPICS.has(bareName(topic)) || bareName(topic).startsWith(SYSTEM_TOPIC_PREFIX)) {
    throw brokerError('topicReserved', { topic });
  }
}

/** @throws BrokerError illegalGroup */
export function checkGroupName(group: string): void {
  checkName('group', group, NAME_LIMITS.groupLengthMax);
  if (bareName(group).startsWith(SYSTEM_GROUP_PREFIX)) {
    throw brokerError('groupReserved', { group, prefix: SYSTEM_GROUP_PREFIX });
  }
}

/** @throws BrokerError illegalLiteTopic */
export function checkLiteTopic(liteTopic: string): void {
  const { nameSizeBytesMax } = LITE_LIMITS;
  if (/^[a-zA-Z0-9_-]+$/.test(liteTopic) && liteTopic.length <= nameSizeBytesMax) return;
  throw brokerError('liteTopicName', {
    liteTopic: quoted(liteTopic),
    length: liteTopic.length,
    lengthMax: nameSizeBytesMax,
  });
}

function checkName(kind: 'topic' | 'group', name: string, lengthMax: number): void {
  const { length } = name;
  if (length === 0) throw brokerError(`${kind}NameEmpty`);
  if (length > lengthMax)
    throw brokerError(`${kind}NameTooLong`, { name: quoted(name), length, lengthMax });
  if (!NAME_PATTERN.test(name)) throw brokerError(`${kind}NameCharacters`, { name: quoted(name) });
}

/** The name without its namespace. */
function bareName(name: string): string {
  return name.slice(name.lastIndexOf('%') + 1);
}

export function hasControlCharacter(text: string): boolean {
  // These are all of Unicode's category Cc. A pattern that names the category is several times slower.
  // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it looks for
  return /[\u0000-\u001f\u007f-\u009f]/.test(text);
}

const QUOTED_LENGTH_MAX = 64;

/** Makes untrusted text safe for an error message: short, and without control characters. */
export function quoted(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what it looks for
  const plain = text.replace(/[\u0000-\u001f\u007f-\u009f]/g, '?');
  return plain.length > QUOTED_LENGTH_MAX ? `${plain.slice(0, QUOTED_LENGTH_MAX)}...` : plain;
}

/** mqadmin and the dashboard browse queues as this group. An offset for it would show as lag and hold back retention. */
export const TOOLS_GROUP = 'TOOLS_CONSUMER';

export function checkUserName(user: string): void {
  if (/^[A-Za-z0-9_.@-]+$/.test(user) && user.length <= USER_LIMITS.userLengthMax) return;
  throw brokerError('userName', { user: quoted(user), lengthMax: USER_LIMITS.userLengthMax });
}
