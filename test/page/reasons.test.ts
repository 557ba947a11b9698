/** The Chinese page words a failure by its reason and values. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { test } from 'node:test';
import { checkTopicName } from '../../src/broker/common/names.ts';
import { errorText, failureText } from '../../src/page/format.ts';
import { WORDINGS } from '../../src/page/reasons/wordings.ts';
import { en, zh } from '../../src/page/words.ts';
import { BrokerError, errorOfFailure, failureReplyOf } from '../../src/protocol/broker-error.ts';
import { ACCESS } from '../../src/protocol/failures/access.ts';
import { BUNDLES } from '../../src/protocol/failures/bundles.ts';
import { CALLS } from '../../src/protocol/failures/calls.ts';
import { brokerError } from '../../src/protocol/failures/errors.ts';
import { OPERATIONS } from '../../src/protocol/failures/operations.ts';
import {
  type Code,
  type Declared,
  JOINTS,
  joined,
  REASONS,
  templateOf,
  verbatim,
  worded,
  wordedWith,
} from '../../src/protocol/failures/reasons.ts';
import { SENDS } from '../../src/protocol/failures/sends.ts';
import { TOPICS } from '../../src/protocol/failures/topics.ts';
import { PHRASES } from '../../src/protocol/phrases/phrases.ts';
import { BROKER_CALLS } from '../../src/protocol/requests/broker-requests.ts';
import { failuresWithoutReason } from './server-sentences.ts';

const CODES = Object.keys(REASONS) as Declared[];

function namesIn(text: string): readonly string[] {
  return [...new Set([...text.matchAll(/[{<](\w+)[}>]/g)].map(([, name = '']) => name))].sort();
}

/** The mark tells whether a value is translated, and only `<value>` makes the compiler demand a reason. */
function marksIn(text: string): readonly string[] {
  return [...new Set(text.match(/\{\w+\}|<\w+>/g))].sort();
}

/** Each value is its name in capitals. */
function wordedSample(code: Code) {
  const values = namesIn(templateOf(code)).map((name) => [name, name.toUpperCase()]);
  return wordedWith(code, Object.fromEntries(values));
}

function sampleOf(code: Declared) {
  return { code: REASONS[code][0], ...wordedSample(code) };
}

function thrownBy(check: (name: string) => void, name: string): BrokerError {
  try {
    check(name);
  } catch (error) {
    if (error instanceof BrokerError) return error;
    throw error;
  }
  throw new Error(`${name} was accepted`);
}

test('every failure that the page can show has a reason', () => {
  deepEqual(failuresWithoutReason(), [], 'declare them in src/protocol/failures/');
});

test('a reason is declared once, and its Chinese has the same values', () => {
  equal(
    [ACCESS, BUNDLES, CALLS, OPERATIONS, SENDS, TOPICS].flatMap(Object.keys).length,
    CODES.length,
  );
  for (const code of CODES) deepEqual(marksIn(WORDINGS[code]), marksIn(REASONS[code][1]), code);
});

test('rewording a message does not change the Chinese', () => {
  // `staleRules` only quotes another failure.
  for (const code of CODES.filter((each) => each !== 'staleRules')) {
    const reworded = { ...sampleOf(code), message: 'Other words.' };
    match(errorText(reworded, zh), /\p{Script=Han}/u);
    equal(errorText(reworded, zh), errorText(sampleOf(code), zh));
    equal(errorText(reworded, en), 'Other words.');
  }
});

test('a quoted failure is worded by its own reason, also after forwarding', () => {
  const refusal = { ...worded('userDisabled', { user: 'shop' }), message: 'Other words.' };
  const why = worded('refusedByStaleRules', { doubt: worded('catalogueNotCurrent'), refusal });
  const sent = BROKER_CALLS.encodeReply(failureReplyOf(brokerError('staleRules', { why })));
  const reply = BROKER_CALLS.decodeReply(sent);
  ok(reply.kind === 'failure');
  match(reply.message, /^The catalogue .* According to its copy: Other words\.$/);
  match(errorText(errorOfFailure(reply), zh), /^目录没有应答.*：用户“shop”已禁用或不存在。$/);
});

test("a user's text stays whole, even if it has the words of the message", () => {
  const name = 'a" has 1 characters; the limit is 2. Shorten it.';
  match(errorText(thrownBy(checkTopicName, name), zh), /^主题名称“a.*Shorten it\.”含有/);
});

test("a user's text is neither filled in nor translated", () => {
  for (const user of ['{count}', '<count>', '$&', 'nobody']) {
    const error = brokerError('tooManyRules', { user, count: 9, countMax: 8 });
    ok(error.message.startsWith(`User "${user}" would have 9 rules`));
    ok(errorText(error, zh).startsWith(`用户“${user}”将有 9 条规则`));
  }
});

test('a reason that is unknown or lacks a value falls back to the message', () => {
  for (const code of ['ofTomorrow', 'constructor', 'quotaRate']) {
    const failure = { code: 'busy', message: 'Other words.', reason: { code, values: {} } };
    match(errorText(failure, zh), /^服务繁忙.*Other words\.$/);
  }
});

test('text without a reason is shown as it is', () => {
  const { message } = worded('userDisabled', { user: 'shop' });
  equal(failureText({ message }, zh), message);
});

const PHRASE_CODES = Object.keys(PHRASES) as (keyof typeof PHRASES)[];

function sourcesIn(folder: string): readonly string[] {
  return readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter((name) => /(?<!\.test)\.ts$/.test(name))
    .map((name) => readFileSync(`${folder}/${name}`, 'utf8'));
}

test('a phrase is declared once, and its Chinese has the same values', () => {
  const declared = sourcesIn('src/protocol/phrases').flatMap(
    (text) => text.match(/^ {2}\w+:/gm) ?? [],
  );
  equal(
    new Set([...CODES, ...PHRASE_CODES, ...Object.keys(JOINTS)]).size,
    CODES.length + declared.length + Object.keys(JOINTS).length,
  );
  for (const code of PHRASE_CODES) deepEqual(marksIn(WORDINGS[code]), marksIn(PHRASES[code]), code);
});

test('every phrase is used', () => {
  const source = ['base', 'broker', 'client', 'node', 'protocol', 'replica', 'store']
    .flatMap((layer) => sourcesIn(`src/${layer}`))
    .join();
  deepEqual(
    PHRASE_CODES.filter((code) => !source.includes(`'${code}'`)),
    [],
  );
});

test('a list is worded part by part, and a name in it stays a name', () => {
  const parts = [verbatim('nobody'), { ...worded('nobody'), message: 'Other words.' }];
  const said = worded('afterwards', { survival: joined('clauses', parts) });
  equal(failureText(said, en), 'afterwards: nobody; Other words.');
  equal(failureText(said, zh), '变更后：nobody；无');
});
