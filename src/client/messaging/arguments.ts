/**
 * Checks what an application passes in. JavaScript callers have no compiler, and the wire format would turn a wrong
 * value into another message instead of an error.
 */
import { type Members, unknownMembers } from '../../base/unknown-members.ts';
import { MESSAGE_MEMBERS } from '../../protocol/message/message-members.ts';
import type { NewMessage, ReceiveOptions } from './messages.ts';

export type Warn = (text: string) => void;

/** Numbers and durations have 31 bits on the wire and in timers. */
const NUMBER_MAX = 2 ** 31 - 1;

const MESSAGE: Members = {
  ...MESSAGE_MEMBERS,
  topic: [],
  // A received message can be sent on as it is.
  id: [],
  sentAt: [],
  attempt: [],
  ack: [],
  comeAgainAfter: [],
};

const SUBSCRIPTION: Members = {
  topic: [],
  group: ['consumerGroup'],
  signal: [],
  concurrency: [],
  tag: ['filter', 'filterExpression', 'expression', 'subExpression'],
  sql: ['sql92'],
  count: ['batchSize', 'maxMessageNum'],
  waitMs: ['wait', 'awaitDuration'],
  invisibleMs: ['invisible', 'invisibleDuration', 'invisibleTime'],
};

/** Null counts as absent, and a single key need not be in a list. @throws TypeError */
export function checkedMessage(message: NewMessage, warn: Warn): NewMessage {
  checkMembers('a message', message, MESSAGE, warn);
  const { topic, body, tag, keys, properties, messageGroup, deliverAt, priority } = message;
  const { onceKey, onceSince } = message;
  const isBytes = body instanceof Uint8Array || isByteList(body);
  if (typeof body !== 'string' && !isBytes) throw wrong('body', 'a string or a Uint8Array', body);
  return {
    topic: checkedText('topic', topic),
    body,
    ...(tag != null && { tag: checkedText('tag', tag) }),
    ...(keys != null && { keys: checkedTexts('keys', keys) }),
    ...(properties != null && { properties: checkedProperties(properties) }),
    ...(messageGroup != null && { messageGroup: checkedText('messageGroup', messageGroup) }),
    ...(deliverAt != null && { deliverAt: checkedDate('deliverAt', deliverAt) }),
    ...(onceKey != null && { onceKey: checkedText('onceKey', onceKey) }),
    ...(onceSince != null && { onceSince: checkedDate('onceSince', onceSince) }),
    ...(priority != null && { priority: checkedPriority(priority) }),
  };
}

/** @throws TypeError */
export function checkSubscription(
  options: ReceiveOptions & { readonly concurrency?: number },
  warn: Warn,
): void {
  checkMembers('a subscription', options, SUBSCRIPTION, warn);
  const { topic, group, tag, sql, count, concurrency, waitMs, invisibleMs } = options;
  checkedText('topic', topic);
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

function isByteList(value: unknown): boolean {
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
