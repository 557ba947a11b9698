/** Users in a real log, and every door of a node that asks who comes. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { test } from 'node:test';
import type { Principal } from '../../src/broker/front/access/access-gate.ts';
import { adminService } from '../../src/broker/front/native/admin-service.ts';
import { brokerService } from '../../src/broker/front/native/broker-service.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { serviceDefinition } from '../../src/protocol/schema.ts';
import { onTopic } from '../../src/protocol/security/access.ts';
import {
  type Credentials,
  signatureOfHeaders,
  signedHeaders,
} from '../../src/protocol/security/signature.ts';
import { SERVICE } from '../grpc/raw-client.ts';
import { setUp } from '../grpc/set-up.ts';
import { CLUSTER_KEYS, type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { openClassic } from './classic-client.ts';

const ALICE = { user: 'alice', secret: 'correct horse' };
const DATE_MS = Date.UTC(2026, 0, 2, 3, 4, 5);

function signatureOf(credentials: Credentials) {
  const headers = signedHeaders(credentials, DATE_MS);
  return signatureOfHeaders(headers['authorization'] ?? '', headers['x-mq-date-time'] ?? '');
}

async function createAlice({ serve }: Fixture, more = {}): Promise<void> {
  await serve({ kind: 'userChange', mayCreate: true, ...ALICE, ...more }, 'user');
}

async function allow({ serve }: Fixture, resource: 'topic' | 'group', pattern: string) {
  const rule = {
    resource,
    pattern,
    actions: ['sub', 'pub'],
    isDenied: false,
    sources: [],
  } as const;
  await serve({ kind: 'accessPut', user: 'alice', rules: [rule], isReplaced: false }, 'user');
}

const nameOf = (principal: Principal): string =>
  principal.kind === 'user' ? principal.name : principal.kind;

test('a user is known by his secret, which is nowhere in the log', async () => {
  const fixture = await openBroker({ accessMode: 'enforce' });
  const { access, replica, serve } = fixture;
  await createAlice(fixture);
  const whoIs = (credentials: Credentials) =>
    nameOf(access.principalOf(signatureOf(credentials), '10.0.0.1:5000'));
  equal(whoIs(ALICE), 'alice');
  equal(whoIs({ user: 'alice', secret: 'wrong horse' }), 'nobody');
  equal(whoIs({ user: 'bob', secret: ALICE.secret }), 'nobody');
  equal(whoIs(CLUSTER_KEYS.node), 'node');
  equal(whoIs({ ...CLUSTER_KEYS.node, secret: ALICE.secret }), 'nobody');
  equal(nameOf(access.principalOf(null, '10.0.0.1:5000')), 'nobody');
  const { sealedSecret = '' } = replica.state.access.user('alice') ?? {};
  ok(sealedSecret.length > 0);
  for (const text of [sealedSecret, Buffer.from(sealedSecret, 'base64').toString('latin1')]) {
    ok(!text.includes(ALICE.secret));
  }
  const changed = { kind: 'userChange', user: 'alice', mayCreate: false } as const;
  await serve({ ...changed, secret: 'another horse' }, 'user');
  equal(whoIs(ALICE), 'nobody');
  equal(whoIs({ user: 'alice', secret: 'another horse' }), 'alice');
});

test('rights are those of the moment, and every refusal and change is told', async () => {
  const fixture = await openBroker({ accessMode: 'enforce' });
  const { access, accessEvents, serve } = fixture;
  await createAlice(fixture);
  const alice = access.principalOf(signatureOf(ALICE), '10.0.0.1:5000');
  const may = () =>
    access.require(alice, [onTopic(TOPIC, 'get', 'pub', 'sub')], { kind: 'topicDescribe' });
  const refusal = { code: 'forbidden', message: /"alice" may not .* on topic "payments"/ };
  const failing = async () => may();
  await rejects(failing, refusal);
  await allow(fixture, 'topic', 'pay*');
  may();
  await serve({ kind: 'userChange', user: 'alice', mayCreate: false, isEnabled: false }, 'user');
  await rejects(failing, { code: 'unauthenticated' });
  await serve({ kind: 'userChange', user: 'alice', mayCreate: false, isEnabled: true }, 'user');
  may();
  const all = { user: 'alice', resource: null, pattern: '', actions: [] };
  await serve({ kind: 'accessTake', ...all }, 'user');
  await rejects(failing, refusal);
  equal(access.audit.refusals()[0]?.count, 2);
  deepEqual(
    accessEvents.map(({ kind, user, from }) => [kind, user, from]),
    [
      ['refused', 'alice', '10.0.0.1'],
      ['refused', 'alice', '10.0.0.1'],
    ],
  );
});

test('who only observes refuses nothing, and lists it', async () => {
  const { access } = await openBroker({ accessMode: 'observe' });
  const nobody = access.principalOf(null, '[2001:db8::1]:5000');
  for (let i = 0; i < 3; i++) access.require(nobody, 'operator', { kind: 'topicDelete' });
  const [{ sentence = '', ...refusal } = {}, ...others] = access.audit.refusals();
  match(sentence, /access key/);
  deepEqual(refusal, {
    user: '',
    from: '2001:db8::1',
    request: 'topicDelete',
    count: 3,
    lastAtMs: (refusal as { lastAtMs?: number }).lastAtMs,
  });
  deepEqual(others, []);
});

test('thousands of different refusals are neither kept nor logged one by one', async () => {
  const { access, accessEvents } = await openBroker({ accessMode: 'enforce' });
  for (let i = 0; i < 5_000; i++) {
    const principal = access.principalOf(
      signatureOf({ user: `u${i}`, secret: 'guessed' }),
      '10.0.0.1:1',
    );
    await rejects(async () => access.require(principal, 'anyUser', { kind: 'send' }));
  }
  equal(access.audit.refusals().length, 1_000);
  equal(accessEvents.length, 100);
});

test('the port for RocketMQ 4 answers nothing to nobody', async (t) => {
  const { connect } = await openClassic(t, { accessMode: 'enforce' });
  let client = await connect();
  for (const [name, code] of Object.entries(REQUEST)) {
    const answer = await client.request(code, {}, '{"clientID":"c"}');
    if (code === REQUEST.queryConsumerOffset) {
      equal(answer, null, 'its clients take every error for the end of the queue');
      client = await connect();
      continue;
    }
    const answered = answer?.code;
    ok(answered === CODE.noPermission || answered === CODE.notSupported, `${name}: ${answered}`);
  }
});

test('a client of RocketMQ 4 signs its fields and its body', async (t) => {
  const fixture = await openClassic(t, { accessMode: 'enforce' });
  await createAlice(fixture);
  await allow(fixture, 'topic', TOPIC);
  const client = await fixture.connect();
  const send = { a: 'p', b: TOPIC, c: 'TBW102', d: 4, e: 0, f: 0, g: 1, i: 'UNIQ_KEY\x01m\x02' };
  const signed = (fields: Readonly<Record<string, string | number>>, body: string) => {
    const all: Record<string, string | number> = { ...fields, AccessKey: 'alice' };
    const text = Object.keys(all)
      .sort()
      .map((name) => all[name])
      .join('');
    const Signature = createHmac('sha1', ALICE.secret)
      .update(text + body)
      .digest('base64');
    return { ...all, Signature };
  };
  const code = async (fields: object, body: string) =>
    (await client.ask(REQUEST.sendMessageV2, { ...fields }, body)).code;
  equal(await code(signed(send, 'hello'), 'hello'), CODE.success);
  equal(await code({ ...signed(send, 'hello'), __ZONE_NAME: 'z' }, 'hello'), CODE.success);
  equal(await code(signed(send, 'hello'), 'hellO'), CODE.noPermission);
  equal(await code({ ...signed(send, 'hello'), e: 1 }, 'hello'), CODE.noPermission);
  equal(await code(signed({ ...send, b: 'others' }, 'hello'), 'hello'), CODE.noPermission);
  const heartbeat = (groupName: string) =>
    JSON.stringify({ clientID: 'c', consumerDataSet: [{ groupName, subscriptionDataSet: [] }] });
  const join = async (group: string) =>
    (await client.ask(REQUEST.heartbeat, signed({}, heartbeat(group)), heartbeat(group))).code;
  equal(await join(GROUP), CODE.noPermission);
  await allow(fixture, 'group', GROUP);
  equal(await join(GROUP), CODE.success);
});

test('the port for RocketMQ 5 answers nothing to nobody', async (t) => {
  const { access } = await openBroker({ accessMode: 'enforce' });
  const { connect } = await setUp(t, { access });
  const client = connect('c');
  const definition = serviceDefinition(SERVICE);
  for (const [method, { requestStream, responseStream }] of Object.entries(definition)) {
    if (requestStream) continue;
    const answers: readonly { readonly status: { readonly code: number } | null }[] = responseStream
      ? await client.collect(method, {})
      : [await client.call(method, {})];
    deepEqual([method, answers[0]?.status?.code], [method, 40100]);
  }
});

test('the port for nodes answers nobody, and every node of the cluster', async () => {
  const { access } = await openBroker({ accessMode: 'enforce' });
  const reply = { kind: 'notLeader', term: 1, leader: null } as never;
  const asked: string[] = [];
  const gateway = {
    answer: async () => {
      asked.push('broker');
      return reply;
    },
  };
  const admin = {
    answer: async () => {
      asked.push('admin');
      return reply;
    },
  };
  const callOf = (request: object, credentials: Credentials | null) => ({
    on: () => undefined,
    off: () => undefined,
    getPeer: () => '10.0.0.1:1',
    metadata: {
      get: (name: string) => {
        const value = credentials === null ? null : signedHeaders(credentials, DATE_MS)[name];
        return value === undefined || value === null ? [] : [value];
      },
    },
    request: { request, remainingMs: 1, hops: 0 },
  });
  const answerTo = (service: ReturnType<typeof brokerService>, call: object) =>
    new Promise<{ kind: string; code?: string }>((resolve, reject) => {
      const answer = (error: unknown, value: { kind: string }) =>
        error === null ? resolve(value) : reject(error);
      Reflect.apply(service.implementation['call'] as () => void, null, [call, answer]);
    });
  const acceptors = [
    [brokerService(gateway, access), { kind: 'topicList' }, 'unauthenticated'],
    [adminService(admin, access), { kind: 'drain', nodeId: 'n1' }, 'forbidden'],
  ] as const;
  for (const [service, request, code] of acceptors) {
    const refused = await answerTo(service, callOf(request, null));
    deepEqual([refused.kind, refused.code], ['failure', code]);
    equal((await answerTo(service, callOf(request, CLUSTER_KEYS.node))).kind, 'notLeader');
  }
  deepEqual(asked, ['broker', 'admin']);
});
