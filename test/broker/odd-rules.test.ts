/** What is not understood in a rule or a user is refused, and changes nothing. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { openClassic } from './classic-client.ts';
import { grant, USER } from './tenant-scene.ts';

const ENTRY = { resource: 'Topic:payroll', actions: ['Sub'], decision: 'Allow' };
const aclOf = (entry: object, policy: object = {}) => ({
  policies: [{ entries: [ENTRY, { ...ENTRY, ...entry }], ...policy }],
});

async function start(t: TestContext) {
  const fixture = await openClassic(t);
  await grant(fixture, [['topic', 'orders', 'sub']]);
  const client = await fixture.connect();
  const ask = (code: number, body: object, fields = {}) =>
    client.ask(code, { subject: 'User:alice', username: 'alice', ...fields }, JSON.stringify(body));
  const alice = () => fixture.replica.state.access.user('alice');
  const before = alice();
  const refuses = async (cause: RegExp, ...asked: Parameters<typeof ask>) => {
    const { code, remark } = await ask(...asked);
    equal(code === CODE.success, false, JSON.stringify(asked));
    match(remark ?? '', cause);
    deepEqual(alice(), before);
  };
  return { ...fixture, alice, ask, refuses };
}

test('createAcl and updateAcl refuse what they do not understand', async (t) => {
  const { refuses } = await start(t);
  const cases: readonly (readonly [RegExp, object])[] = [
    ...['Denied', 'Reject', '', ' Deny', null, undefined].map(
      (decision) => [/write Allow or Deny/, aclOf({ decision })] as const,
    ),
    [/"decision" is not a string/, aclOf({ decision: 2 })],
    [/"sourceIps" is not a list/, aclOf({ sourceIps: '10.0.0.1' })],
    [/"sourceIps" is not a list/, aclOf({ sourceIps: [167_772_161] })],
    [/neither an address nor a network/, aclOf({ sourceIps: ['10.0.0.*'] })],
    [/"sourceIp" is unknown/, aclOf({ sourceIp: ['10.0.0.1'] })],
    [/"actions" is not a list/, aclOf({ actions: ['Sub', 1] })],
    [/"Read" is not an action/, aclOf({ actions: ['Read'] })],
    [/has no action/, aclOf({ actions: [] })],
    [/write Topic:NAME/, aclOf({ resource: 'payroll' })],
    [/only Custom/, aclOf({}, { policyType: 'Default' })],
    [/"decision" is unknown/, aclOf({}, { decision: 'Deny' })],
    [/its body for "User:bob"/, { ...aclOf({}), subject: 'User:bob' }],
    [/"policy" is unknown/, { policy: aclOf({}).policies }],
    [/has no rule/, { policies: [] }],
  ];
  for (const [cause, body] of cases) {
    for (const code of [REQUEST.createAcl, REQUEST.updateAcl]) await refuses(cause, code, body);
  }
  await refuses(/only Custom/, REQUEST.deleteAcl, {}, { policyType: 'Default' });
});

test('a decision may be written in any case, as in RocketMQ', async (t) => {
  const { alice, ask } = await start(t);
  const denial = { resource: 'Topic:pay*', decision: 'DENY', sourceIps: null };
  const acl = { subject: 'User:alice', ...aclOf(denial, { policyType: 'Custom' }) };
  equal((await ask(REQUEST.createAcl, acl)).code, CODE.success);
  deepEqual(
    Object.fromEntries(alice()?.rules.map(({ pattern, isDenied }) => [pattern, isDenied]) ?? []),
    { orders: false, 'pay*': true, payroll: false },
  );
});

test('the type and the status of a user are not guessed', async (t) => {
  const { refuses } = await start(t);
  for (const code of [REQUEST.createUser, REQUEST.updateUser]) {
    await refuses(/write Super or Normal/, code, { userType: 'Admin' });
    await refuses(/write enable or disable/, code, { userStatus: 'enabled' });
  }
});

test('a denial that could never fit is refused', async (t) => {
  const { serve } = await start(t);
  const deny = (pattern: string, ...sources: string[]) => {
    const rule = { resource: 'topic', pattern, actions: ['sub'], isDenied: true, sources } as const;
    return serve({ kind: 'accessPut', user: USER.user, rules: [rule], isReplaced: false }, 'user');
  };
  const refusal = { code: 'badRequest', message: /would deny nothing/ };
  for (const pattern of ['%DLQ%hr', '%RETRY%*', '%LITE%payroll'])
    await rejects(deny(pattern), refusal);
  await rejects(deny('payroll', '::ffff:10.0.0.7'), refusal);
  await deny('payroll', '10.0.0.7');
});
