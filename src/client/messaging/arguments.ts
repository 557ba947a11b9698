/**
 * Checks what an application passes in. JavaScript callers have no compiler, and the wire format would turn a wrong
 * value into another message instead of an error.
 */
import { type Members, unknownMembers } from '../../base/unknown-members.ts';
import { MESSAGE_MEMBERS } from '../../protocol/message/message-members.ts';
import type { ConsumeOptions, NewMessage, ReceiveOptions } from './messages.ts';
import { nameOf, type Topic, type TypedTopic } from './typed-topics.ts';

export type Warn = (text: string) => void;

/** Numbers and durations have 31 bits on the wire and in timers. */
const NUMBER_MAX = 2 ** 31 - 1;

const MESSAGE: Members = {
  ...MESSAGE_MEMBERS,
  topic: [],
  liteTopic: [],
  // A received message can be sent on as it is.
  id: [],
  sentAt: [],
  attempt: [],
  ack: [],
  comeAgainAfter: [],
  deadLetter: [],
  deadLetterOf: [],
  value: [],
  queueId: [],
  queueOffset: [],
  storedAt: [],
};

const SUBSCRIPTION: Members = {
  topic: [],
  group: ['consumerGroup'],
  signal: [],
  concurrency: [],
  liteTopics: [],
  tag: ['filter', 'filterExpression', 'expression', 'subExpression'],
  sql: ['sql92'],
  count: ['batchSize', 'maxMessageNum'],
  waitMs: ['wait', 'awaitDuration'],
  invisibleMs: ['invisible', 'invisibleDuration', 'invisibleTime'],
};

/** Null counts as absent, and a single key need not be in a list. The value for a typed topic becomes JSON. @throws TypeError */
export function checkedMessage(message: NewMessage<Topic>, warn: Warn): NewMessage {
  checkMembers('a message', message, MESSAGE, warn);
  const { tag, keys, properties, messageGroup, liteTopic, deliverAt, priority } = message;
  const { onceKey, onceSince } = message;
  const topic = checkedTopic(message.topic);
  const body = typeof topic === 'string' ? message.body : JSON.stringify(message.body);
  if (typeof body !== 'string' && !isBytes(body))
    throw wrong(
      'body',
      typeof topic === 'string' ? 'a string or a Uint8Array' : 'a JSON value',
      body,
    );
  // No spreads: this runs for every message, and V8 builds such a literal on a slow path.
  const checked: { -readonly [Name in keyof NewMessage]: NewMessage[Name] } = {
    topic: nameOf(topic),
    body,
  };
  if (tag != null) checked.tag = checkedText('tag', tag);
  if (keys != null) checked.keys = checkedTexts('keys', keys);
  if (properties != null) checked.properties = checkedProperties(properties);
  if (messageGroup != null) checked.messageGroup = checkedText('messageGroup', messageGroup);
  if (liteTopic != null) checked.liteTopic = checkedText('liteTopic', liteTopic);
  if (deliverAt != null) checked.deliverAt = checkedDate('deliverAt', deliverAt);
  if (onceKey != null) checked.onceKey = checkedText('onceKey', onceKey);
  if (onceSince != null) checked.onceSince = checkedDate('onceSince', onceSince);
  if (priority != null) checked.priority = checkedPriority(priority);
  return checked;
}

/** One topic is a list of one. @throws TypeError */
export function checkedTopics(given: unknown): readonly Topic[] {
  const topics = (Array.isArray(given) ? given : [given]).map(checkedTopic);
  if (topics.length === 0) throw new TypeError('The list of topics is empty');
  if (new Set(topics.map(nameOf)).size < topics.length)
    throw new TypeError('A topic is listed twice');
  return topics;
}

function checkedTopic(topic: unknown): Topic {
  if (typeof topic === 'string') return topic;
  const { name, schema } = Object(topic) as Partial<TypedTopic>;
  if (typeof name === 'string' && typeof schema?.['~standard']?.validate === 'function')
    return { name, schema };
  throw wrong('topic', 'a string, or { name, schema } with a Standard Schema', topic);
}

/** @throws TypeError */
export function checkSubscription(
  options: ConsumeOptions<Topic> & Omit<ReceiveOptions, 'topic'>,
  warn: Warn,
): void {
  checkMembers('a subscription', options, SUBSCRIPTION, warn);
  const { topic, group, tag, sql, count, concurrency, waitMs, invisibleMs } = options;
  checkedTopics(topic);
  checkedText('group', group);
  if (tag != null) checkedText('tag', tag);
  if (sql != null) checkedText('sql', sql);
  if (sql != null && (tag ?? '*') !== '*' && tag !== '')
    throw new TypeError('Give either tag or sql; an SQL filter can test the tag as TAGS');
  if (count != null) checkAtLeast('count', count, 0);
  if (concurrency !== undefined) checkAtLeast('concurrency', concurrency, 1);
  if (waitMs != null) checkAtLeast('waitMs', waitMs, 0);
  if (invisibleMs !== undefined) checkAtLeast('invisibleMs', invisibleMs, 0);
}

/** Refuses a misspelled member and warns of the unrelated ones. @throws TypeError */
export function checkMembers(what: string, object: object, members: Members, warn: Warn): void {
  if (typeof object !== 'object' || object === null) throw wrong(what, 'an object', object);
  for (const { name, meant } of unknownMembers(object, members)) {
    if (meant !== null)
      throw new TypeError(`'${name}' is not a property of ${what}: write '${meant}'`);
    warn(`'${name}' is not a property of ${what} and is ignored`);
  }
}

/** Digits in a string, as from an environment variable, pass. @throws TypeError */
export function checkAtLeast(name: string, value: unknown, min: number): void {
  if (!(numberOf(value) >= min)) throw wrong(name, `a number from ${min} up`, value);
}

/** A string is one item, not a list of its letters. @throws TypeError */
export function checkedTexts(name: string, value: unknown): readonly string[] {
  if (typeof value === 'string') return value === '' ? [] : [value];
  if (!Array.isArray(value) && !(value instanceof Set))
    throw wrong(name, 'a list of strings', value);
  return [...value].map((each) => checkedText(`each of ${name}`, each));
}

function checkedText(name: string, value: unknown): string {
  if (typeof value === 'string') return value;
  throw wrong(name, 'a string', value);
}

function checkedProperties(properties: unknown): Readonly<Record<string, string>> {
  if (typeof properties !== 'object' || properties === null || Array.isArray(properties))
    throw wrong('properties', 'an object of strings', properties);
  const entries = properties instanceof Map ? [...properties] : Object.entries(properties);
  return Object.fromEntries(
    entries.map(([name, value]) => [name, checkedText(`the property '${name}'`, value)]),
  );
}

function checkedDate(name: string, date: Date): Date {
  if (typeof date.getTime === 'function' && date.getTime() >= 0) return date;
  throw wrong(name, 'a valid Date', date);
}

function checkedPriority(priority: unknown): number {
  const value = numberOf(priority);
  if (Number.isInteger(value) && value >= 0 && value <= NUMBER_MAX) return value;
  throw wrong('priority', `a whole number from 0 to ${NUMBER_MAX}`, priority);
}

function numberOf(value: unknown): number {
  const isNumeric = typeof value === 'number' || (typeof value === 'string' && value.trim() !== '');
  return isNumeric ? Number(value) : Number.NaN;
}

function isBytes(value: unknown): value is Uint8Array {
  const isByte = (each: unknown): boolean => typeof each === 'number' && (each & 0xff) === each;
  // Under a test runner with its own realm, a Buffer is not an instance of this Uint8Array.
  if (ArrayBuffer.isView(value)) return Reflect.get(value, 'BYTES_PER_ELEMENT') === 1;
  return Array.isArray(value) && value.every(isByte);
}

/** Texts are not quoted: they may be message contents. */
function wrong(name: string, expected: string, value: unknown): TypeError {
  const isShown = value == null || typeof value === 'number' || value instanceof Date;
  const type = typeof value === 'object' ? value?.constructor?.name : typeof value;
  const given = isShown ? String(value) : `a value of type ${type ?? 'Object'}`;
  return new TypeError(`${name} must be ${expected}, not ${given}`);
}
