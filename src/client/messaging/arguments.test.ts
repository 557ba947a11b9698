import { deepEqual, fail, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { checkedMessage, checkSubscription } from './arguments.ts';

const MESSAGE = { topic: 'orders', body: 'paid' };
const checked = (members: object) => checkedMessage({ ...MESSAGE, ...members }, fail);

test('a message is taken as its author meant it', () => {
  for (const [given, want] of [
    [{ keys: 'K-77' }, { keys: ['K-77'] }],
    [{ keys: new Set(['a']) }, { keys: ['a'] }],
    [{ properties: new Map([['a', 'b']]) }, { properties: { a: 'b' } }],
    [{ priority: '5' }, { priority: 5 }],
    [{ body: [1, 2] }, { body: [1, 2] }],
    [{ id: '01', attempt: 1, tag: null, messageGroup: null, priority: null }, {}],
  ] as const)
    deepEqual(checked(given), { ...MESSAGE, ...want });
});

test('a message that would be sent as another one is refused', () => {
  for (const [given, message] of [
    [{ deliverAt: new Date('soon') }, /deliverAt must be a valid Date, not Invalid Date/],
    [{ deliverAt: 1_795_000_000 }, /deliverAt must be a valid Date/],
    [{ body: { amount: 5 } }, /body must be .* not a value of type Object/],
    [{ body: new Uint16Array([300]) }, /Uint16Array/],
    [{ keys: [77] }, /each of keys must be a string, not 77/],
    [{ properties: { amount: 5 } }, /property 'amount' must be a string/],
    [{ priority: 1.5 }, /priority must be a whole number/],
    [{ priority: 'high' }, /priority must be a whole number/],
    [{ key: 'K-77' }, /write 'keys'/],
    [{ message_group: 'alice' }, /write 'messageGroup'/],
    [{ delay: 5_000 }, /write 'deliverAt'/],
  ] as const)
    throws(() => checked(given), { name: 'TypeError', message });
});

test('a member that changes nothing causes only a warning', () => {
  const warnings: string[] = [];
  const message = { ...MESSAGE, orderId: 7, key: 'a', keys: ['a'] };
  checkedMessage(message, (text) => warnings.push(text.split(' ')[0] ?? ''));
  deepEqual(warnings, ["'orderId'", "'key'"]);
});

test('a subscription that would get other messages, or none, is refused', () => {
  for (const [given, message] of [
    [{ tags: 'paid' }, /write 'tag'/],
    [{ tag: ['paid'] }, /tag must be a string/],
    [{ tag: 'paid', sql: 'a > 1' }, /either tag or sql/],
    [{ concurrency: 0 }, /concurrency must be a number from 1 up/],
    [{ invisibleMs: '30s' }, /invisibleMs must be a number/],
    [{ waitMs: Number.NaN }, /waitMs must be a number/],
  ] as [object, RegExp][])
    throws(() => checkSubscription({ topic: 'a', group: 'g', ...given }, fail), { message });
});
