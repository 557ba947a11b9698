/** What two sends of one key must have in common: the expanded body, tag, keys, message group, flag and user properties. */
import { hash } from 'node:crypto';
import { digestOfBundle } from '../../../../protocol/bundles/bundle-records.ts';
import { BUNDLE_PROPERTY } from '../../../../protocol/bundles/bundle-reference.ts';
import { verbatim, type Worded, worded } from '../../../../protocol/failures/reasons.ts';
import { isListedIn } from '../../../../protocol/ignored-properties.ts';
import {
  CHECK_TIMES_PROPERTY,
  joinKeys,
  MESSAGE_GROUP_PROPERTY,
  splitKeys,
  TRANSACTION_ID_PROPERTY,
} from '../../../../protocol/message/message-properties.ts';
import { SYS_FLAG } from '../../../../protocol/message/message-record.ts';
import { ONCE_PROPERTY } from '../../../../protocol/message/once-key.ts';
import { isTraceProperty } from '../../../../protocol/message/trace-properties.ts';
import type { ContentsHead, KeyHolder } from '../../../../protocol/requests/once-keys.ts';
import type { OutgoingMessage } from '../../../common/broker-api.ts';
import { isBundleTopic, quoted } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { ONCE } from './limits.ts';

export type ContentsOptions = Pick<GroupContext, 'bodies' | 'settings'>;
export type Contents = Pick<KeyHolder, 'contents' | 'head'>;

/** The parts in which two messages differ, named as in the JSON of a message. */
export type Differences = readonly string[];

/**
 * Properties that are left out of the comparison. A commit or a replay adds the last three. Do not change the set:
 * broker groups compare digests with those of 0.5.0.
 */
const NOT_IN_HEAD: ReadonlySet<string> = new Set([
  ...['traceparent', 'tracestate', 'baggage', 'b3', 'sw8', 'sw8-correlation', 'sw8-x'],
  ...[TRANSACTION_ID_PROPERTY, CHECK_TIMES_PROPERTY, 'REPLAY_OF'],
]);
/**
 * RocketMQ's Spring starter and Spring Cloud Stream's binder describe a delivery in these headers, and send them on with a message
 * that was built from their input. A retry or a second copy of the input has other values.
 */
const DELIVERY_HEADER =
  /^(rocketmq|ROCKET_MQ)_(MESSAGE_ID|BORN_TIMESTAMP|BORN_HOST|QUEUE_ID|SYS_FLAG|TRANSACTION_ID|DELAY|WAIT)$/;
/** Classic producers set a delay and the time of a transaction's first check in these. */
const TIMING: ReadonlySet<string> = new Set([
  '__STARTDELIVERTIME',
  'CHECK_IMMUNITY_TIME_IN_SECONDS',
]);
const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const OF_PROPERTY = 'properties.';

/** @throws BrokerError if the body cannot be expanded now */
export async function describeContents(
  options: ContentsOptions,
  message: OutgoingMessage,
): Promise<Contents> {
  const head = headOf(message);
  return { head, contents: await digestOf(options, head, message) };
}

/** Equal for two messages exactly if they have no differences. @throws BrokerError */
export function countedDigestOf(
  options: ContentsOptions,
  message: OutgoingMessage,
): Promise<string> {
  return digestOf(options, countedOf(options, headOf(message), message.topic), message);
}

/** @returns none if the message repeats `first` @throws BrokerError */
export async function differencesOf(
  options: ContentsOptions,
  first: Contents,
  message: OutgoingMessage,
): Promise<Differences> {
  const head = headOf(message);
  // Hash this body with the first message's head, so that only the body can make the digests differ.
  const isSame = (await digestOf(options, first.head, message)) === first.contents;
  const a = partsOf(countedOf(options, first.head, message.topic));
  const b = partsOf(countedOf(options, head, message.topic));
  const names = [...new Set([...a.keys(), ...b.keys()])];
  return [...(isSame ? [] : ['body']), ...names.filter((name) => a.get(name) !== b.get(name))];
}

/** The last sentences of a refusal. They name no value, because a producer may lack the right to read the first message. */
export function differencesText(differences: Differences): Worded {
  const shown = differences.slice(0, ONCE.namedDifferencesMax).map(quoted);
  const parts = [...shown, ...(differences.length > shown.length ? ['...'] : [])].join(', ');
  const hasProperty = differences.some((name) => name.startsWith(OF_PROPERTY));
  return worded('onceDifferences', {
    parts,
    advice: hasProperty ? worded('onceIgnoreAdvice') : verbatim(''),
  });
}

function headOf({
  keys,
  messageGroup,
  tag,
  userFlag = 0,
  userProperties,
}: OutgoingMessage): ContentsHead {
  const all = withoutSpringHeaders(userProperties);
  const properties = Object.entries(
    messageGroup === undefined ? all : { ...all, [MESSAGE_GROUP_PROPERTY]: messageGroup },
  )
    .filter(([name]) => !NOT_IN_HEAD.has(name))
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, value]) => ({ name, value }));
  return { tag, keys: splitKeys(joinKeys(keys)).toSorted(), userFlag: userFlag >>> 0, properties };
}

/** Spring gives each message object a random `id` and a `timestamp`, which an application cannot set. */
function withoutSpringHeaders(properties: OutgoingMessage['userProperties']) {
  const { id = '', timestamp = '' } = properties;
  if (!UUID.test(id) || !/^\d{13}$/.test(timestamp)) return properties;
  const { id: _id, timestamp: _timestamp, ...others } = properties;
  return others;
}

/** The key and the message group count whatever the setting lists. */
function countedOf({ settings }: ContentsOptions, head: ContentsHead, topic: string): ContentsHead {
  const { keys, properties, tag, userFlag } = head;
  const listed = settings.get('once-ignored-properties', topic);
  const counts = (name: string) =>
    name === ONCE_PROPERTY.stored ||
    name === MESSAGE_GROUP_PROPERTY ||
    !(
      isTraceProperty(name) ||
      DELIVERY_HEADER.test(name) ||
      TIMING.has(name) ||
      name === BUNDLE_PROPERTY ||
      isListedIn(listed, name)
    );
  return { keys, tag, userFlag, properties: properties.filter(({ name }) => counts(name)) };
}

function partsOf({ keys, properties, tag, userFlag }: ContentsHead): ReadonlyMap<string, unknown> {
  const parts = new Map<string, unknown>();
  parts.set('tag', tag).set('keys', keys.join(' ')).set('flag', userFlag);
  for (const { name, value } of properties)
    parts.set(name === MESSAGE_GROUP_PROPERTY ? 'messageGroup' : OF_PROPERTY + name, value);
  return parts;
}

async function digestOf(
  { bodies }: ContentsOptions,
  { keys, properties, tag, userFlag }: ContentsHead,
  { body, bodyEncoding, topic }: OutgoingMessage,
): Promise<string> {
  const head = [tag, keys, userFlag, properties.map(({ name, value }) => [name, value])];
  const sysFlag = bodyEncoding === 'gzip' ? SYS_FLAG.bodyCompressed : 0;
  const plain = isBundleTopic(topic) ? digestOfBundle(body) : await bodies.plain({ body, sysFlag });
  return hash('sha256', Buffer.concat([Buffer.from(JSON.stringify(head)), plain]), 'base64url');
}
