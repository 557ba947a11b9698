/** RocketMQ's attributes of topics and consumer groups. Each is applied, accepted because it always holds here, or refused. */

import { MINUTE_MS } from '../../../../base/durations.ts';
import {
  ANY_TYPE,
  EVERY_TYPE,
  messageTypeName,
} from '../../../../protocol/message/message-types.ts';
import { RESPONSE_CODE as CODE } from '../../../../protocol/remoting/codes.ts';
import type { GroupChangeRequest, TopicChangeRequest } from '../../../common/broker-api.ts';
import { LITE_LIMITS } from '../../../common/limits/metadata.ts';
import { quoted } from '../../../common/names.ts';
import { Refusal } from '../answer.ts';
import { type Json, objectIn, text } from '../json-body.ts';

/** Returns what to change, or why that cannot be done. @param value null: back to the default */
type Attribute<Change> = (value: string | null) => Partial<Change> | string;

function onlyAs<Change>(usual: string, why: string): Attribute<Change> {
  return (value) => (value === null || value === usual ? {} : why);
}

const TOPIC_ATTRIBUTES: Readonly<Record<string, Attribute<TopicChangeRequest>>> = {
  'message.type': (value) => {
    if (value === null || value === 'MIXED' || value === 'UNSPECIFIED')
      return { messageTypes: [ANY_TYPE] };
    const type = EVERY_TYPE.find((each) => messageTypeName(each).toUpperCase() === value);
    if (type === undefined) return 'There is no such type.';
    return { messageTypes: [type], isClassicExempt: true };
  },
  'lite.topic.expiration': (value) => {
    if (value === null || value === '-1' || value === '0') return { liteExpiryMs: 0 };
    if (!/^\d{1,9}$/.test(value)) return 'Give a number of minutes.';
    // RocketMQ also raises a shorter time to the minimum.
    return { liteExpiryMs: Math.max(Number(value) * MINUTE_MS, LITE_LIMITS.expiryMsMin) };
  },
  'cleanup.policy': onlyAs('DELETE', 'Topics are not compacted.'),
  'queue.type': onlyAs('SimpleCQ', 'There is one type of queue, and it takes batches too.'),
  'reserve.time': onlyAs('-1', 'There is no tiered storage. See: mq-raft topic set --retention.'),
};

const GROUP_ATTRIBUTES: Readonly<Record<string, Attribute<GroupChangeRequest>>> = {
  'lite.sub.model': (value) =>
    value === null || value === 'Shared' || value === 'Exclusive'
      ? { isExclusive: value === 'Exclusive' }
      : 'Give Shared or Exclusive.',
  // As in RocketMQ, any value switches it on.
  'lite.sub.wildcard': (value) => ({ isWildcard: value !== null }),
  // Every group may consume the lite topics of every topic.
  'lite.bind.topic': () => ({}),
  'lite.sub.client.quota': onlyAs(
    String(LITE_LIMITS.subscriptionsPerClientMax),
    `Each consumer may subscribe to ${LITE_LIMITS.subscriptionsPerClientMax} lite topics.`,
  ),
  'priority.factor': onlyAs('100', 'The highest priority always comes first.'),
};

/** @param list `+name=value,-name` @throws Refusal */
export function topicChangeOf(list: string): Partial<TopicChangeRequest> {
  return changeOf(TOPIC_ATTRIBUTES, list);
}

/** @param list `+name=value,-name` @throws Refusal */
export function groupChangeOf(list: string): Partial<GroupChangeRequest> {
  return changeOf(GROUP_ATTRIBUTES, list);
}

/** A JSON configuration holds the attributes as an object whose names carry the `+` or `-` sign. */
export function attributeListIn(config: Json): string {
  const attributes = objectIn(config, 'attributes');
  return Object.keys(attributes)
    .map((name) => `${name}=${text(attributes, name)}`)
    .join();
}

function changeOf<Change>(
  known: Readonly<Record<string, Attribute<Change>>>,
  list: string,
): Partial<Change> {
  const change: Partial<Change> = {};
  for (const entry of list.split(',')) {
    // Tools that send back what they have read leave the sign out.
    const [, sign, name = '', value = ''] = /^([+-]?)([^=]*)=?(.*)$/s.exec(entry.trim()) ?? [];
    if (name === '' && value === '') continue;
    const attribute = Object.hasOwn(known, name) ? known[name] : undefined;
    const outcome =
      attribute?.(sign === '-' ? null : value) ?? `Known are ${Object.keys(known).join(', ')}.`;
    if (typeof outcome === 'string') {
      const what = `The attribute "${quoted(entry)}" cannot be applied.`;
      throw new Refusal(CODE.invalidParameter, `${what} ${outcome}`);
    }
    Object.assign(change, outcome);
  }
  return change;
}
