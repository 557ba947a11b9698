/** Sessions of the page, over HTTP, on a broker that enforces access control. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { TOKEN_HEADER } from '../../src/broker/front/http/api/callers.ts';
import { PageApi } from '../../src/broker/front/http/api/page-api.ts';
import { SESSION_LIMITS } from '../../src/broker/front/http/limits.ts';
import type { Session } from '../../src/page/api.ts';
import { ManualClock } from '../memory/manual-clock.ts';
import { openBroker } from './broker-fixture.ts';

const ADMIN = { user: 'admin', secret: 'correct horse' };
const DECISION = { topic: 'orders', transactionId: 'T', decision: 'commit' };
type Headers = Readonly<Record<string, string>>;

async function openPage(t: TestContext) {
  const broker = await openBroker({ accessMode: 'enforce' });
  await broker.serve({ kind: 'userChange', mayCreate: true, isSuper: true, ...ADMIN }, 'user');
  const clock = new ManualClock();
  const sources = {
    clock,
    token: 'of the process',
    hostNames: [],
    people: broker.people,
    audit: async () => ({}),
    identity: { nodeId: 'n1', groupId: 'g1', clusterId: 'shop', version: '0' },
    cluster: { groups: ['g1'], ask: async () => ({ repeated: false }) },
  };
  const api = new PageApi(sources as never, broker.access);
  const server = createServer((request, response) =>
    api.respond(request, response, new URL(request.url ?? '', 'http://node')),
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const call = (name: string, headers: Headers, body?: object) =>
    fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}/api/${name}`, {
      headers,
      ...(body !== undefined && { method: 'POST', body: JSON.stringify(body) }),
    });
  const signIn = async (form = ADMIN) => {
    const header = (await call('signIn', {}, form)).headers.get('set-cookie') ?? '';
    match(header, /HttpOnly; SameSite=Strict/);
    const [cookie = ''] = header.split(';');
    const { token } = (await (await call('session', { cookie })).json()) as Session;
    return { cookie, [TOKEN_HEADER]: token ?? '' };
  };
  const status = async (...given: Parameters<typeof call>) => (await call(...given)).status;
  return { broker, clock, signIn, status };
}

test('a session lasts from sign-in to sign-out, and its actions are audited', async (t) => {
  const { broker, signIn, status } = await openPage(t);
  equal(await status('signIn', {}, { ...ADMIN, secret: 'wrong horse' }), 401);
  const session = await signIn();
  equal(await status('decide', session, DECISION), 200);
  equal(await status('signOut', session, {}), 200);
  equal(await status('audit', session), 401);
  deepEqual(
    broker.accessEvents.map(({ kind, user, request }) => [kind, user, request].join()),
    [
      'refused,,signIn',
      'operated,admin,signIn',
      'operated,admin,POST /api/decide',
      'operated,admin,signOut',
      'refused,,GET /api/audit',
    ],
  );
  match(broker.accessEvents[2]?.about ?? '', /topic=orders.*decision=commit/);
  ok(!JSON.stringify(broker.accessEvents).includes('horse'));
});

test("a change needs its own session's CSRF token, and other sites are refused", async (t) => {
  const { signIn, status } = await openPage(t);
  const [one, other] = [await signIn(), await signIn()];
  const origin = 'http://shop.example';
  for (const headers of [
    { cookie: one.cookie },
    { ...other, cookie: one.cookie },
    { ...one, origin },
  ]) {
    equal(await status('decide', headers, DECISION), 403);
  }
  equal(await status('signIn', { origin }, ADMIN), 403);
  equal(await status('signOut', { ...one, origin }, {}), 403);
});

test('a session expires when idle, and at its maximum age even when used', async (t) => {
  const { clock, signIn, status } = await openPage(t);
  const [idle, used] = [await signIn(), await signIn()];
  const { ageMsMax, idleMsMax } = SESSION_LIMITS;
  for (let ageMs = 0; ageMs < ageMsMax; ageMs += idleMsMax / 2) {
    equal(await status('audit', used), 200);
    if (ageMs === idleMsMax) equal(await status('audit', idle), 401);
    await clock.advance(idleMsMax / 2);
  }
  equal(await status('audit', used), 401);
});

test("a user's oldest session ends at the limit", async (t) => {
  const { signIn, status } = await openPage(t);
  const [first, second] = [await signIn(), await signIn()];
  for (let count = 2; count <= SESSION_LIMITS.perUserMax; count++) await signIn();
  deepEqual([await status('audit', first), await status('audit', second)], [401, 200]);
});

for (const [change, want] of [
  [{ isEnabled: false }, 401],
  [{ secret: 'another horse' }, 401],
  [{ isSuper: false }, 403],
] as const) {
  test(`changing ${Object.keys(change)} of a user applies to open sessions`, async (t) => {
    const { broker, signIn, status } = await openPage(t);
    const session = await signIn();
    const spare = { user: 'spare', secret: 'a spare horse', isSuper: true };
    await broker.serve({ kind: 'userChange', mayCreate: true, ...spare }, 'user');
    await broker.serve({ kind: 'userChange', mayCreate: false, user: 'admin', ...change }, 'user');
    equal(await status('decide', session, DECISION), want);
  });
}

test('a session does not return with its user, and outlasts a change that keeps the user', async (t) => {
  const { broker, signIn, status } = await openPage(t);
  const session = await signIn();
  const spare = { user: 'spare', secret: 'a spare horse', isSuper: true };
  await broker.serve({ kind: 'userChange', mayCreate: true, ...spare }, 'user');
  const set = async (...changes: readonly object[]) => {
    for (const change of changes)
      await broker.serve(
        { kind: 'userChange', mayCreate: false, user: 'admin', ...change },
        'user',
      );
    return status('audit', session);
  };
  equal(await set({ isSuper: false }, { isSuper: true }), 200);
  equal(await set({ isEnabled: false }, { isEnabled: true }), 401);
});

test('a token works as a bearer token and for signing in, until it expires', async (t) => {
  const { broker, signIn, status } = await openPage(t);
  const { token } = await broker.serve(
    { kind: 'userToken', user: 'admin', validForMs: 1_000 },
    'userToken',
  );
  const both = [
    { authorization: `Bearer ${token}` },
    await signIn({ user: '', secret: ` ${token}\n` }),
  ];
  for (const headers of both) equal(await status('audit', headers), 200);
  await broker.clock.advance(1_000);
  for (const headers of both) equal(await status('audit', headers), 401);
});
