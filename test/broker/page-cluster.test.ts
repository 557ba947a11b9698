/** The page's API for clients, the last hour, placement, users, quotas and test messages. */
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { TOKEN_HEADER } from '../../src/broker/front/http/api/callers.ts';
import { REQUEST_CODE } from '../../src/protocol/remoting/codes.ts';
import { GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { openClassic } from './classic-client.ts';
import { openPage, posted } from './page-fixture.ts';

const SILENT = [{ group: 'g3', why: 'No node answers.' }];
const PERIOD_MS = 15_000;
const NEW_TOPIC = { topic: 'orders', queueCount: 3, messageTypes: [], isFixed: false };

test('clients of all broker groups are listed once, and a silent group is named', async (t) => {
  const other = await openClassic(t);
  const { ask, broker } = await openPage(t, other);
  const subscriptionDataSet = [TOPIC, `%RETRY%${GROUP}`].map((topic) => ({
    topic,
    subString: '*',
  }));
  const heartbeat = {
    clientID: 'till',
    consumerDataSet: [{ groupName: GROUP, messageModel: 'CLUSTERING', subscriptionDataSet }],
    producerDataSet: [{ groupName: 'checkout' }, { groupName: 'CLIENT_INNER_PRODUCER' }],
  };
  await (await other.connect()).ask(REQUEST_CODE.heartbeat, {}, JSON.stringify(heartbeat));
  await broker.send({});
  await broker.receive({ clientId: 'till' });
  await broker.receive({ clientId: 'script' });
  const { rows, silent } = await ask('clients', {});
  deepEqual(
    rows.map((row) => [row.clientId, row.role, row.group, row.protocol, row.topics, row.nodes]),
    [
      ['script', 'consumer', GROUP, 'unknown', [TOPIC], []],
      ['till', 'consumer', GROUP, 'remoting', [TOPIC], ['g2/n1']],
      ['till', 'producer', 'checkout', 'remoting', [], ['g2/n1']],
    ],
  );
  deepEqual(silent, SILENT);
  const counts = [{ find: 'CHECK' }, { topic: TOPIC }, { group: 'checkout' }, { role: 'producer' }];
  deepEqual(
    await Promise.all(counts.map(async (asks) => (await ask('clients', asks)).count)),
    [1, 2, 0, 1],
  );
});

test('a list of clients says when it is cut, and the filter finds the rest', async (t) => {
  const { ask, broker } = await openPage(t);
  const unknown = { address: '', language: '', version: '', group: '', topics: [] };
  const clients = Array.from({ length: 1_001 }, (_, i) => {
    return { ...unknown, clientId: `c${i}`, role: 'producer', protocol: 'grpc' } as const;
  });
  broker.sessions.consumers.add({
    describe: () => [],
    memberships: () => [],
    clients: () => clients,
  });
  const [all, last] = [await ask('clients', {}), await ask('clients', { find: 'c1000' })];
  deepEqual([all.count, all.isCut, last.count, last.isCut], [1_000, true, 1, false]);
});

test('the last hour has rates and lag, and no rate for a period with an election', async (t) => {
  const { ask, broker } = await openPage(t);
  const { clock } = broker;
  await clock.advanceSettling(PERIOD_MS - (clock.wallMs() % PERIOD_MS));
  broker.broker.history.record();
  await broker.send(...new Array(30).fill({}));
  await broker.ack(...(await broker.receive({ batchSize: 3 })).map(({ handle }) => handle));
  await clock.advanceSettling(PERIOD_MS);
  broker.replica.lead();
  await clock.advanceSettling(PERIOD_MS);
  await clock.advanceSettling(PERIOD_MS);
  const figures = async (asks: Parameters<typeof ask<'history'>>[1]) =>
    (await ask('history', asks)).points.map(({ stored, delivered, lag }) => [
      stored,
      delivered,
      lag,
    ]);
  const ofTopic = [
    [2, 0.2, 27],
    [null, null, 27],
    [0, 0, 27],
  ];
  deepEqual(await figures({}), ofTopic);
  deepEqual(await figures({ topic: TOPIC }), ofTopic);
  deepEqual((await figures({ group: GROUP }))[0], [null, 0.2, 27]);
  deepEqual((await figures({ topic: 'other' }))[0], [0, 0, 0]);
});

test('a topic that a sample has no room for is unknown there, not idle', async (t) => {
  const { ask, broker } = await openPage(t);
  broker.broker.history.record();
  for (let i = 0; i <= 500; i++) broker.broker.counters.traffic.store(`t${i}`, 15 * (i + 1), 0, 0);
  await broker.clock.advanceSettling(1.5 * PERIOD_MS);
  const stored = async (asks: object) => (await ask('history', asks)).points[0]?.stored;
  equal(await stored({ topic: 't0' }), null);
  ok(Number(await stored({})) > Number(await stored({ topic: 't500' })));
});

test('a period that one broker group lacks is a gap, not a smaller sum', async (t) => {
  const own = await openBroker();
  const { clock } = own;
  const other = await openBroker({ clock });
  const { ask } = await openPage(t, other, own);
  await clock.advanceSettling(PERIOD_MS - (clock.wallMs() % PERIOD_MS));
  own.broker.history.record();
  await clock.advanceSettling(PERIOD_MS);
  other.broker.history.record();
  for (const each of [own, other]) await each.send(...new Array(15).fill({}));
  await clock.advanceSettling(PERIOD_MS);
  const { points, silent } = await ask('history', {});
  deepEqual([points.map(({ stored }) => stored), silent], [[null, 2], SILENT]);
});

test('the list of topics has the rates of all broker groups in its first answer', async (t) => {
  const other = await openBroker();
  const { ask, broker } = await openPage(t, other);
  await broker.send({ topic: 'calm' }, { topic: 'calm' });
  for (const each of [broker, other]) await each.send(...new Array(30).fill({}));
  const { rows } = await ask('topics', { sort: 'rate' });
  deepEqual(
    rows.map((row) => [row.topic, row.storedPerMinute]),
    [
      [TOPIC, 60],
      ['calm', 2],
    ],
  );
});

test('lag from a slow scan has its age, and is a gap once it is a minute old', async (t) => {
  const { ask, broker } = await openPage(t);
  const { clock, replica } = broker;
  await broker.send({});
  await broker.receive();
  const { groups } = replica.state;
  replica.state.groups = () => {
    replica.state.groups = groups;
    clock.advance(5_000);
    return groups.call(replica.state);
  };
  const scanned = broker.broker.lags.groups();
  await clock.advanceSettling(1);
  await scanned;
  await broker.send({});
  broker.broker.history.record();
  for (let i = 0; i < 6; i++) await clock.advanceSettling(PERIOD_MS);
  const lags = (await ask('history', {})).points.map(({ lag }) => lag);
  deepEqual([lags[0], lags.at(-1)], [1, null]);
  equal((await ask('groups', {})).lagAgeMs, 95_001);
});

test('a topic without a count gets the queues that the command would give it', async (t) => {
  const { broker, change } = await openPage(t);
  await change('topicCreate', { topic: 'orders', messageTypes: [2], isFixed: false });
  equal(broker.replica.state.topic('orders')?.queueCount, 8);
});

test('a topic is created once, and a repeated test message is stored once', async (t) => {
  const { ask, change, raw } = await openPage(t);
  await change('topicCreate', NEW_TOPIC);
  const again = await raw('topicCreate', posted({ ...NEW_TOPIC, queueCount: 9 }));
  deepEqual([again.status, again.answer.error], [400, 'Topic orders exists already.']);
  const contents = { body: '{"a":1}', tag: 't', keys: ['k'], messageGroup: '' };
  const message = { topic: 'orders', messageId: 'A'.repeat(32), bornAtMs: 1, ...contents };
  await change('send', message);
  await change('send', message);
  const { rows } = await ask('placement', {});
  const part = {
    brokerGroup: 'g1',
    queueIds: null,
    queueCount: 3,
    messageCount: 1,
    hasOrder: false,
  };
  deepEqual(rows, [{ topic: 'orders', isFixed: false, parts: [part] }]);
  equal((await ask('find', { id: 'k' })).messages[0]?.message.body.text, '{"a":1}');
});

test('a change that a broker group misses shows its secret, and names that group', async (t) => {
  const open = () => openBroker({ accessMode: 'observe' });
  const { change, raw } = await openPage(t, await open(), await open());
  await change('userAdd', { user: 'app', isSuper: false });
  const { lacking, secret } = await change('userRotate', { user: 'app', keepOldMs: 0 });
  deepEqual(lacking, SILENT);
  const headers = { authorization: `Basic ${btoa(`app:${secret}`)}` };
  match(JSON.stringify(await raw('session', { headers })), /"user":"app"/);
  const dryRun = { key: 'retention-hours', value: '1', isDryRun: true };
  const { answer, status } = await raw('settingSet', posted(dryRun));
  deepEqual([status, answer.error], [503, 'Broker group g3: No node answers.']);
});

test('a secret is in one answer only, and in no audit record', async (t) => {
  const own = await openBroker({ accessMode: 'observe' });
  const { ask, change, raw } = await openPage(t, undefined, own);
  const first = await change('userAdd', { user: 'app', isSuper: false });
  equal((await raw('userAdd', posted({ user: 'app', isSuper: true }))).status, 400);
  const { secret } = await change('userRotate', { user: 'app', keepOldMs: 0 });
  notEqual(secret, first.secret);
  const as = (given: string) => ({ headers: { authorization: `Basic ${btoa(`app:${given}`)}` } });
  match(JSON.stringify(await raw('session', as(secret))), /"user":"app"/);
  match(JSON.stringify(await raw('session', as(first.secret))), /"user":null/);
  const told = JSON.stringify([await ask('users', {}), own.accessEvents]);
  deepEqual([told.includes(secret), told.includes(first.secret)], [false, false]);
  match(told, /"operated".*"POST \/api\/userRotate","about":"user=app","sentence":"done"/);
});

test('rules, users and quotas are changed and removed', async (t) => {
  const own = await openBroker({ accessMode: 'observe' });
  const { ask, change } = await openPage(t, undefined, own);
  const [user, on] = ['app', { resource: 'topic', pattern: 'pay*' } as const];
  await change('userAdd', { user, isSuper: false });
  await change('ruleAdd', { user, ...on, actions: ['pub', 'sub'], isDenied: false, sources: [] });
  equal(
    own.accessEvents.at(-1)?.about,
    'user=app resource=topic pattern=pay* actions=["pub","sub"] isDenied=false sources=[]',
  );
  await change('ruleRemove', { user, ...on, actions: ['pub'] });
  await change('userSet', { user, isEnabled: false });
  const [row] = (await ask('users', { name: user })).rows;
  deepEqual([row?.isEnabled, row?.rules.map(({ actions }) => actions)], [false, [['sub']]]);
  await change('userDelete', { user });
  equal((await ask('users', {})).count, 0);
  const quota = { scope: 'topic', name: TOPIC, measure: 'send-messages', limit: 5 } as const;
  await change('quotaSet', { quotas: [quota] });
  deepEqual((await ask('quotas', {})).rows, [{ ...quota, throttledCount: 0 }]);
  await change('quotaSet', { quotas: [{ ...quota, limit: 0 }] });
  equal((await ask('quotas', {})).count, 0);
});

test('every new change needs the token and the same site, and refuses odd values', async (t) => {
  const { raw } = await openPage(t);
  const names =
    'topicCreate topicKeep groupPause groupUnsubscribe send userAdd userRotate userSet userDelete ruleAdd ruleRemove quotaSet';
  for (const name of names.split(' ')) {
    const statuses = [{ [TOKEN_HEADER]: '' }, { origin: 'http://shop.example' }, {}].map(
      async (headers) => (await raw(name, posted({ user: 7 }, headers))).status,
    );
    deepEqual(await Promise.all(statuses), [403, 403, 400], name);
  }
  const long = 'x'.repeat(5_000);
  const odd = [
    ['topicCreate', { ...NEW_TOPIC, topic: long }],
    ['topicCreate', { ...NEW_TOPIC, queueCount: 2 ** 32 - 1 }],
    ['topicCreate', { ...NEW_TOPIC, messageTypes: [99] }],
    ['userAdd', { user: long, isSuper: false }],
    ['userSet', { user: long }],
    ['ruleRemove', { user: 'app', resource: 'topic', pattern: 'a', actions: [] }],
    ['quotaSet', { quotas: [{ scope: 'user', name: long, measure: 'connections', limit: 1 }] }],
  ] as const;
  for (const [name, order] of odd) equal((await raw(name, posted(order))).status, 400, name);
  equal((await raw('users', { headers: { 'x-forwarded-for': '10.0.0.1' } })).status, 403);
});
