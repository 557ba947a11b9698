/**
 * Who may ask what, at every port: a page has the table. Requests say it themselves (`needs` of their declarations);
 * the ports for clients are asked as clients do. Look at each line that `UPDATE=1` changes: a request that is new there is
 * open to those whom the line names.
 */
import { equal, ok } from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import type { AccessGate, Principal } from '../../src/broker/front/access/access-gate.ts';
import { changeHandlers } from '../../src/broker/front/http/api/changes.ts';
import { questionHandlers } from '../../src/broker/front/http/api/questions.ts';
import { needsOfMessages, needsOfPage } from '../../src/broker/front/http/http-access.ts';
import { ADMIN_CALLS } from '../../src/protocol/admin/admin.ts';
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../src/protocol/remoting/codes.ts';
import { PULL_FLAG } from '../../src/protocol/remoting/requests.ts';
import { BROKER_CALLS } from '../../src/protocol/requests/broker-requests.ts';
import type { AnyMessage, RequestForm } from '../../src/protocol/requests/define-request.ts';
import { serviceDefinition } from '../../src/protocol/schema.ts';
import { type Action, type Needs, onTopic } from '../../src/protocol/security/access.ts';
import { signedHeaders } from '../../src/protocol/security/signature.ts';
import type { Answer } from '../grpc/raw-client.ts';
import { SERVICE } from '../grpc/raw-client.ts';
import { aMessage, aPoll } from '../grpc/requests.ts';
import { setUp } from '../grpc/set-up.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { openClassic } from './classic-client.ts';

const PAGE = 'docs/internals/who-may-ask.md';
const SECRET = 'a secret of theirs';
/** null: somebody who does not sign. */
const ASKERS = [null, 'guest', 'reader', 'writer', 'operator'] as const;
const WORDS: Readonly<Record<string, string>> = {
  'nobody, guest, reader, writer, operator': 'everybody',
  'guest, reader, writer, operator': 'every user',
  'reader, writer, operator': 'a reader or writer',
  'reader, operator': 'a reader',
  'writer, operator': 'a writer',
  operator: 'an operator',
};

/** A guest has no rights, a reader may consume from all topics with all groups, a writer may send to all, and an operator is a super user. */
async function addUsers({ serve }: Fixture): Promise<void> {
  const rights: readonly (readonly [string, readonly ('topic' | 'group')[], Action])[] = [
    ['reader', ['topic', 'group'], 'sub'],
    ['writer', ['topic'], 'pub'],
    ['guest', [], 'get'],
  ];
  for (const [user, resources, action] of rights) {
    await serve({ kind: 'userChange', user, mayCreate: true, secret: SECRET }, 'user');
    const rules = resources.map((resource) => {
      return { resource, pattern: '*', actions: [action], isDenied: false, sources: [] };
    });
    await serve({ kind: 'accessPut', user, rules, isReplaced: false }, 'user');
  }
  const operator = { user: 'operator', secret: SECRET, isSuper: true };
  await serve({ kind: 'userChange', mayCreate: true, ...operator }, 'user');
}

type Outcome = 'answered' | 'refused';

async function whoMay(
  ask: (name: (typeof ASKERS)[number]) => Promise<Outcome> | Outcome,
): Promise<string> {
  const allowed: string[] = [];
  for (const principal of ASKERS) {
    if ((await ask(principal)) === 'answered') allowed.push(principal ?? 'nobody');
  }
  const key = allowed.join(', ');
  const words = WORDS[key];
  ok(words !== undefined, `only ${key} may`);
  return words;
}

function judged(access: AccessGate, needs: Needs): Promise<string> {
  return whoMay((name) => {
    const from = '10.0.0.1';
    const principal: Principal =
      name === null
        ? { kind: 'nobody', from, why: { message: 'unsigned' } }
        : { kind: 'user', name, from };
    try {
      access.require(principal, needs, { kind: 'any' });
      return 'answered';
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return 'refused';
    }
  });
}

type Rows = ReadonlyMap<string, string>;

/** Has every field by which a request says what it needs. */
const ABOUT = {
  topic: TOPIC,
  group: GROUP,
  messages: [{ topic: TOPIC }],
  topics: [TOPIC],
  groups: [GROUP],
  sends: [{ messages: [{ topic: TOPIC }] }],
  copy: null,
  copyTo: null,
  wanted: null,
};

async function declared(
  access: AccessGate,
  requests: readonly RequestForm<AnyMessage, AnyMessage>[],
): Promise<Rows> {
  const rows = new Map<string, string>();
  for (const form of requests) {
    rows.set(form.kind, await judged(access, form.needsOf({ kind: form.kind, ...ABOUT })));
  }
  return rows;
}

function needsOf(method: string, path: string): Needs {
  const url = new URL(`http://node${path}?topic=${TOPIC}&group=${GROUP}`);
  return (method === 'GET' ? needsOfMessages(url) : null) ?? needsOfPage(method, path);
}

async function pages(access: AccessGate): Promise<Rows> {
  const sources = { cluster: {}, identity: {} } as never;
  const questions = Object.keys(questionHandlers(sources, {} as never));
  const paths = ['/', '/livez', '/readyz', '/metrics', ...questions.map((each) => `/api/${each}`)];
  const asked = [
    ...paths.map((path) => ['GET', path] as const),
    ...[...Object.keys(changeHandlers(sources)), 'signIn', 'signInLink', 'signOut'].map(
      (each) => ['POST', `/api/${each}`] as const,
    ),
  ];
  const rows = new Map<string, string>();
  for (const [method, path] of asked) {
    rows.set(`${method} ${path}`, await judged(access, needsOf(method, path)));
  }
  return rows;
}

const OF_CLIENTS = {
  topic: { name: TOPIC },
  group: { name: GROUP },
  messages: [aMessage({}, { topic: { name: TOPIC } })],
  ...aPoll({ group: { name: GROUP }, messageQueue: { topic: { name: TOPIC }, id: 0 } }),
  entries: [{ messageId: 'm', receiptHandle: 'h' }],
  receiptHandle: 'h',
  messageId: 'm',
  offset: 0,
  transactionId: 't',
  resolution: 1,
  recallHandle: 'r',
  clientType: 1,
  liteTopicSet: ['a'],
  deliveryAttempt: 1,
  maxDeliveryAttempts: 2,
};

async function rpcs(t: TestContext, access: AccessGate): Promise<Rows> {
  const { connect, gateway } = await setUp(t, { access });
  await gateway.addTopic(TOPIC, 1);
  const rows = new Map<string, string>();
  for (const [method, { requestStream, responseStream }] of Object.entries(
    serviceDefinition(SERVICE),
  )) {
    // Telemetry: a stream of settings, which name topics and groups.
    if (requestStream) continue;
    const who = await whoMay(async (user) => {
      const client = connect(`c-${method}-${user}`);
      const headers = user === null ? {} : signedHeaders({ user, secret: SECRET }, Date.now());
      for (const [name, value] of Object.entries(headers)) client.metadata.set(name, value);
      const answer = responseStream
        ? (await client.collect<Answer>(method, OF_CLIENTS)).find(({ status }) => status !== null)
        : await client.call(method, OF_CLIENTS);
      return [40100, 40300].includes(answer?.status?.code ?? 0) ? 'refused' : 'answered';
    });
    rows.set(method, who);
  }
  return rows;
}

const PROPERTIES = 'UNIQ_KEY\u0001m\u0002REPLY_TO_CLIENT\u0001c\u0002';
const FIELDS = {
  topic: TOPIC,
  consumerGroup: GROUP,
  group: GROUP,
  groupName: GROUP,
  producerGroup: 'p',
  clientID: 'c',
  queueId: 0,
  queueOffset: 0,
  offset: 0,
  commitOffset: 0,
  sysFlag: PULL_FLAG.subscription,
  bornTimestamp: 0,
  maxMsgNums: 1,
  invisibleTime: 10_000,
  pollTime: 0,
  timestamp: 0,
  delayLevel: 0,
  key: 'k',
  readQueueNums: 1,
  writeQueueNums: 1,
  perm: 6,
  maxNum: 1,
  commitOrRollback: 8,
  a: 'p',
  b: TOPIC,
  e: 0,
  f: 0,
  g: 0,
  i: PROPERTIES,
  properties: PROPERTIES,
  transactionId: `${TOPIC}/t`,
  subscription: '*',
  clientId: 'c',
  msgId: '0'.repeat(32),
  recallHandle: btoa(`v1 ${TOPIC} broker-a 0 r`),
  username: 'somebody',
  subject: 'User:somebody',
  extraInfo: '0 1 10000 1 0 broker-a 0 0',
};
const QUEUE = { topic: TOPIC, brokerName: 'broker-a', queueId: 0 };
const BODY = JSON.stringify({
  clientID: 'c',
  clientId: 'c',
  topic: TOPIC,
  consumerGroup: GROUP,
  groupName: GROUP,
  consumerDataSet: [{ groupName: GROUP, subscriptionDataSet: [] }],
  mqSet: [QUEUE],
  password: SECRET,
  policies: [],
  retryMaxTimes: 1,
  mode: 'PULL',
  strategyName: 'AVG',
  topicConfigList: [{ topicName: TOPIC, readQueueNums: 1, writeQueueNums: 1, perm: 6 }],
  topicList: [TOPIC],
  groupNameList: [GROUP],
  groupConfigList: [{ groupName: GROUP }],
  acks: [{ c: GROUP, t: TOPIC, q: 0, so: 0, rq: 1, b: 'AQ==' }],
});

async function codes(t: TestContext): Promise<Rows> {
  const fixture = await openClassic(t, { accessMode: 'enforce' });
  const { connect, serve } = fixture;
  await addUsers(fixture);
  let client = await connect();
  const rows = new Map<string, string>();
  for (const [name, code] of Object.entries(REQUEST)) {
    let isServed = true;
    const body = code === REQUEST.sendBatchMessage ? batch() : Buffer.from(BODY);
    const who = await whoMay(async (user) => {
      // Some requests delete them.
      await serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
      const fields: Record<string, string | number> = { ...FIELDS };
      if (user !== null) {
        fields['AccessKey'] = user;
        const names = Object.keys(fields).sort();
        const hmac = createHmac('sha1', SECRET).update(names.map((each) => fields[each]).join(''));
        fields['Signature'] = hmac.update(body).digest('base64');
      }
      if (client.isClosed) client = await connect();
      const answer = await client.request(code, fields, body);
      isServed &&= answer?.code !== CODE.notSupported;
      // An answer that clients could misread is none: the connection is cut.
      return answer === null || answer.code === CODE.noPermission ? 'refused' : 'answered';
    });
    if (isServed) rows.set(name, who);
  }
  return rows;
}

/** One message, as RocketMQ's clients put several into a body. */
function batch(): Buffer {
  const [body, properties] = [Buffer.from('hello'), Buffer.from(PROPERTIES)];
  const bytes = Buffer.alloc(22 + body.length + properties.length);
  bytes.writeUInt32BE(bytes.length, 0);
  bytes.writeUInt32BE(body.length, 16);
  body.copy(bytes, 20);
  bytes.writeUInt16BE(properties.length, 20 + body.length);
  properties.copy(bytes, 22 + body.length);
  return bytes;
}

function linesOf(port: string, rows: Rows): readonly string[] {
  return Object.values(WORDS).flatMap((who) => {
    const names = [...rows].flatMap(([name, each]) => (each === who ? [`\`${name}\``] : []));
    return names.length === 0 ? [] : [`| ${port} | ${who} | ${names.sort().join(', ')} |`];
  });
}

test(`${PAGE} has the table of who may ask what`, async (t) => {
  const fixture = await openBroker({ accessMode: 'enforce' });
  await addUsers(fixture);
  const { access } = fixture;
  equal(await judged(access, [onTopic(TOPIC, 'delete')]), 'an operator');
  const lines = [
    '| Port | Who | Asks |',
    '|---|---|---|',
    ...linesOf('RocketMQ 5', await rpcs(t, access)),
    ...linesOf('RocketMQ 4', await codes(t)),
    ...linesOf('nodes, `mq-raft`', await declared(access, BROKER_CALLS.requests)),
    ...linesOf('administration', await declared(access, ADMIN_CALLS.requests)),
    ...linesOf('HTTP', await pages(access)),
  ];
  const text = readFileSync(PAGE, 'utf8');
  const [begin, end] = ['<!-- generated: who may ask what -->\n', '<!-- end -->'];
  const from = text.indexOf(begin) + begin.length;
  const to = text.indexOf(end, from);
  ok(from >= begin.length && to >= from);
  const wanted = `${text.slice(0, from)}${lines.join('\n')}\n${text.slice(to)}`;
  if (process.env['UPDATE'] === '1') writeFileSync(PAGE, wanted);
  equal(readFileSync(PAGE, 'utf8'), wanted, 'UPDATE=1 writes it again');
});
