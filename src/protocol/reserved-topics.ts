/** The names of the topics that the broker makes for dead letters, retries and lite topics. */

const DEAD_LETTER_PREFIX = '%DLQ%';
const RETRY_PREFIX = '%RETRY%';
const LITE_PREFIX = '%LITE%';
export const RESERVED_PREFIXES = [DEAD_LETTER_PREFIX, RETRY_PREFIX, LITE_PREFIX] as const;

/** Classic clients write their traces here. It is an ordinary topic, except that its first message always creates it. */
export const TRACE_TOPIC = 'RMQ_SYS_TRACE_TOPIC';

/** A send to a topic whose name begins like this is a bundle (ADR-42). Every user may send to this one, and its first bundle creates it. */
export const BUNDLE_TOPIC = '%BUNDLE%';
const BUNDLE_TOPICS = /^([^%]+%)?%BUNDLE%/;

export function isBundleTopic(topic: string): boolean {
  return topic.includes('%') && BUNDLE_TOPICS.test(topic);
}

/** @returns `NAMESPACE%`; empty if the topic has none */
export function namespaceOfBundleTopic(topic: string): string {
  return BUNDLE_TOPICS.exec(topic)?.[1] ?? '';
}

/** Whether the topic has a route before its first message, which creates it whatever the settings say. */
export function isBuiltIn(topic: string): boolean {
  return topic === TRACE_TOPIC || topic === BUNDLE_TOPIC;
}

export function deadLetterTopicOf({
  group,
  deadLetterTopic,
}: {
  readonly group: string;
  readonly deadLetterTopic: string | null;
}): string {
  // 0.3.0 accepted a retry topic, from which each letter comes back and dies again without end.
  const isUsable = deadLetterTopic !== null && groupOfRetryTopic(deadLetterTopic) === null;
  return isUsable ? deadLetterTopic : DEAD_LETTER_PREFIX + group;
}

/** The topic from which a pulling consumer group gets its retries. */
export function retryTopicOf(group: string): string {
  return RETRY_PREFIX + group;
}

/** @returns null if the topic is not a retry topic */
export function groupOfRetryTopic(topic: string): string | null {
  return topic.startsWith(RETRY_PREFIX) ? topic.slice(RETRY_PREFIX.length) : null;
}

/** The consumer group that a retry or dead-letter topic is named after; null for other topics. */
export function groupOfReservedTopic(topic: string): string | null {
  const prefix = [DEAD_LETTER_PREFIX, RETRY_PREFIX].find((each) => topic.startsWith(each));
  return prefix === undefined ? null : topic.slice(prefix.length);
}

/** The internal topic that stores the messages of a topic's lite topics, apart from its ordinary messages. */
export function liteHomeOf(topic: string): string {
  return LITE_PREFIX + topic;
}

export function isLiteHome(topic: string): boolean {
  return topic.startsWith(LITE_PREFIX);
}

/** null: the topic is not a lite home. */
export function topicOfLiteHome(topic: string): string | null {
  return isLiteHome(topic) ? topic.slice(LITE_PREFIX.length) : null;
}

/** Whether only the broker creates the topic, and never a client's first send. */
export function isReservedKind(topic: string): boolean {
  return RESERVED_PREFIXES.some((prefix) => topic.startsWith(prefix));
}
