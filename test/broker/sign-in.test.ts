/** Which ID tokens of a real provider become a token of ours. test/interop/security/sign-in.long.test.ts has the flows. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { SignJWT, UnsecuredJWT } from 'jose';
import { signedBy } from '../../src/broker/front/access/actor.ts';
import { ACCESS_LIMITS } from '../../src/broker/front/access/limits.ts';
import { parseToken, TOKEN_VALIDITY_MS_DEFAULT } from '../../src/protocol/security/access-token.ts';
import { CLIENT_ID, MARKUP, newSigningKey, TestProvider } from '../oidc/provider.ts';
import { type Fixture, openBroker } from './broker-fixture.ts';

const put = ({ serve }: Fixture, key: string, value: string) =>
  serve({ kind: 'settingPut', key, value, isDryRun: false }, 'settingPut');

async function open(t: TestContext) {
  const provider = await TestProvider.start();
  t.after(() => provider.close());
  const broker = await openBroker({ accessMode: 'enforce' });
  const { access, clock, serve } = broker;
  const user = { kind: 'userChange', mayCreate: true, secret: 'correct horse' } as const;
  await serve({ ...user, user: 'admin', isSuper: true }, 'user');
  await serve({ ...user, user: 'viewer' }, 'user');
  await put(broker, 'oidc-issuer', provider.issuer);
  await put(broker, 'oidc-users', 'mq-admins=admin, Support Desk = viewer,gone=nobody');
  const present = (idToken: string) =>
    serve({ kind: 'signIn', idToken, from: '10.0.0.7' }, 'signedIn');
  const signIn = async (claims: object = {}, key = provider.key) =>
    present(await provider.idToken(clock.wallMs(), claims, key));
  const principalOf = (token: string) => access.principalOf(parseToken(token), '10.0.0.7:1');
  const objectionTo = (token: string) =>
    access.objectionTo(principalOf(token), 'operator')?.reason?.code ?? null;
  return { broker, clock, objectionTo, present, principalOf, provider, signIn };
}

test('a person gets the rights of the first user that matches, under their own name', async (t) => {
  const { broker, objectionTo, principalOf, signIn } = await open(t);
  const { token } = await signIn({ groups: ['Support Desk', 'mq-admins'] });
  equal(objectionTo(token), null);
  equal(objectionTo((await signIn({ groups: 'Support Desk' })).token), 'superUserNeeded');
  const { about, from, user } = broker.accessEvents[0] ?? {};
  deepEqual([user, from, about], ['alice (admin)', '10.0.0.7', 'subject=id-1']);
  const deletion = { kind: 'topicDelete', topic: 'orders', actor: 'somebody else' } as const;
  deepEqual(signedBy(principalOf(token), deletion), { ...deletion, actor: 'alice (admin)' });
});

test('a token ends with its time or its user, and its name cannot be changed', async (t) => {
  const { broker, clock, objectionTo, signIn } = await open(t);
  const { token } = await signIn();
  const unnamed = token.slice(0, token.lastIndexOf('.'));
  equal(objectionTo(unnamed), 'tokenInvalid');
  equal(objectionTo(`${unnamed}.${Buffer.from('bob').toString('base64url')}`), 'tokenInvalid');
  await clock.advance(TOKEN_VALIDITY_MS_DEFAULT);
  equal(objectionTo(token), 'signInExpired');
  const { token: later } = await signIn();
  const change = { kind: 'userChange', mayCreate: false, user: 'admin' } as const;
  await broker.serve({ ...change, secret: 'another horse' }, 'user');
  equal(objectionTo(later), 'tokenInvalid');
  const spare = { user: 'spare', mayCreate: true, secret: 'a spare horse', isSuper: true };
  await broker.serve({ ...change, ...spare }, 'user');
  await broker.serve({ ...change, isEnabled: false }, 'user');
  await rejects(signIn(), /"admin" is disabled/);
});

test('an ID token that is not a fresh one for this cluster is refused, on record', async (t) => {
  const { broker, clock, present, provider, signIn } = await open(t);
  const now = Math.floor(clock.wallMs() / 1_000);
  const valid = { iss: provider.issuer, aud: CLIENT_ID, sub: 'x', iat: now, exp: now + 60 };
  const ofAdmin = { ...valid, groups: ['mq-admins'] };
  const keyed = new SignJWT(ofAdmin).setProtectedHeader({ alg: 'HS256', kid: provider.key.kid });
  const cases: readonly (readonly [() => Promise<unknown>, RegExp])[] = [
    [() => signIn({ aud: 'wiki' }), /"aud"/],
    [() => signIn({ aud: ['wiki', CLIENT_ID], azp: 'wiki' }), /another client/],
    [() => signIn({ iss: `${provider.issuer}/other` }), /"iss"/],
    [() => signIn({ exp: now - 31 }), /"exp"/],
    [() => signIn({ exp: undefined }), /"exp"/],
    [() => signIn({ iat: now - 151 }), /"iat"/],
    [() => signIn({ iat: undefined }), /"iat"/],
    [() => signIn({ typ: 'Bearer' }), /access token/],
    [() => signIn({ scp: 'read' }), /access token/],
    [async () => signIn({}, { ...(await newSigningKey()), kid: provider.key.kid }), /signature/],
    [() => present(new UnsecuredJWT(ofAdmin).encode()), /"alg"/],
    [async () => present(await keyed.sign(new Uint8Array(32))), /"alg"/],
    [() => present('no token'), /Invalid Compact JWS/],
    [() => signIn({ groups: ['staff', 'MQ-admins'] }), /"alice" has no access/],
    [() => signIn({ groups: undefined }), /no value for "groups"/],
    [() => signIn({ groups: ['gone'] }), /"nobody" is disabled or does not exist/],
  ];
  for (const [attempt, why] of cases) await rejects(attempt, why);
  deepEqual([...new Set(broker.accessEvents.map(({ kind }) => kind))], ['refused']);
  equal(provider.requestCount, 2, 'one lookup of the metadata and the keys serves them all');
  // The innocent cases that look alike.
  await signIn({ iat: now + 20 });
  await signIn({ aud: ['wiki', CLIENT_ID], azp: CLIENT_ID });
});

test('a claim can lie in an object or have dots in its name, and an address must be verified', async (t) => {
  const { broker, signIn } = await open(t);
  await put(broker, 'oidc-claim', 'access.roles');
  equal((await signIn({ access: { roles: ['mq-admins'] } })).user, 'admin');
  equal((await signIn({ 'access.roles': ['Support Desk'] })).user, 'viewer');
  await rejects(signIn({ access: 'mq-admins' }), /no value/);
  await put(broker, 'oidc-claim', 'email');
  await put(broker, 'oidc-users', 'a@example.com=admin');
  await rejects(signIn({ email: 'a@example.com' }), /no value/);
  equal((await signIn({ email: 'a@example.com', email_verified: true })).user, 'admin');
});

test('a name stays text, on one line and of bounded length', async (t) => {
  const { objectionTo, signIn } = await open(t);
  for (const [claims, person] of [
    [{ preferred_username: MARKUP }, MARKUP],
    [{ preferred_username: 'a\n\u001b[2J' }, 'a\ufffd\ufffd[2J'],
    [{ preferred_username: `${'王'.repeat(59)}😀` }, `${'王'.repeat(59)}\ufffd`],
    [{ preferred_username: 7, email: 'a@example.com' }, 'a@example.com'],
    [{ preferred_username: '' }, 'id-1'],
  ] as const) {
    const signedIn = await signIn(claims);
    deepEqual([signedIn.person, objectionTo(signedIn.token)], [person, null]);
  }
});

test("the provider's new key works and its old one does not; its outage ends no token", async (t) => {
  const { clock, objectionTo, provider, signIn } = await open(t);
  const [{ token }, oldKey] = [await signIn(), provider.key];
  await provider.rotateKey();
  await clock.advance(ACCESS_LIMITS.providerLookupPauseMs);
  await signIn();
  await rejects(signIn({}, oldKey), /no applicable key/);
  await provider.close();
  await clock.advance(ACCESS_LIMITS.providerLookupPauseMs);
  await rejects(signIn(), { code: 'timeout', message: /cannot use the identity provider/ });
  equal(objectionTo(token), null);
});

test('a node whose copy of the settings may be outdated signs nobody in', async (t) => {
  const { broker, signIn } = await open(t);
  const stale = { untilMs: 0, readsUntilMs: 0, catalogueUntilMs: 0, isBestKnown: true };
  broker.access.follow({ ...stale, isCatalogueSilent: false, confirm: async () => false });
  await rejects(signIn(), { code: 'timeout', message: /catching up or has no leader/ });
});

test('the settings refuse what cannot work', async () => {
  const broker = await openBroker();
  await rejects(broker.serve({ kind: 'signInProvider' }, 'signInProvider'), /oidc-issuer/);
  for (const [key, value] of [
    ['oidc-issuer', 'http://sso.example.com'],
    ['oidc-issuer', 'http://localhost.example.com'],
    ['oidc-issuer', 'http://localhost:1@example.com'],
    ['oidc-issuer', 'https://sso.example.com/.well-known/openid-configuration'],
    ['oidc-issuer', 'sso.example.com'],
    ['oidc-users', 'mq-admins'],
    ['oidc-users', 'cn=mq,ou=it=admin'],
    ['oidc-users', '=admin'],
  ] as const) {
    const error = await put(broker, key, value).catch((each: Error) => each.message);
    match(String(error), new RegExp(`^${key} must be`), value);
  }
});
