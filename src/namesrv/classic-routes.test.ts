import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { NodeId, Term } from '../base/units.ts';
import type { Registration } from '../protocol/nodes/name-server.ts';
import { clusterInfo, systemTopics, topicRoute } from './classic-routes.ts';
import { PUNCTUAL_SILENCE_MS_MAX, SILENCE_MS_MAX } from './limits.ts';
import { RouteTable } from './route-table.ts';

let sequence = 0;

function registration(nodeId: string, term: number, more: Partial<Registration> = {}) {
  return {
    cluster: 'c',
    group: 'broker-a',
    nodeId: NodeId(nodeId),
    storeUuid: `uuid-${nodeId}`,
    term: Term(term),
    claimsLeadership: false,
    standing: 'new' as const,
    topicsVersion: 1,
    sequence: ++sequence,
    addresses: { grpc: `${nodeId}:8081`, raft: `${nodeId}:10912`, http: `${nodeId}:9910` },
    topics: ['pay', 'log'],
    classic: {
      address: `${nodeId}:10911`,
      queueCounts: [8, 1],
      permissions: [6, 4],
      createsTopics: true,
    },
    ...more,
  };
}

function routesOf(...registrations: readonly Registration[]) {
  const table = new RouteTable();
  for (const each of registrations) table.register(each, 0);
  return table.said(0);
}

interface Route {
  readonly brokerDatas: readonly {
    readonly brokerName: string;
    readonly brokerAddrs: Readonly<Record<string, string>>;
  }[];
  readonly queueDatas: readonly {
    readonly brokerName: string;
    readonly perm: number;
    readonly readQueueNums: number;
    readonly writeQueueNums: number;
  }[];
}

const route = (said: ReturnType<typeof routesOf>, topic: string) =>
  topicRoute(said, topic) as Route;

test('the master has id 0, and sends that fail find another node under a second name', () => {
  const said = routesOf(
    registration('n1', 3),
    registration('n2', 3, { claimsLeadership: true }),
    registration('n3', 2),
  );
  const { brokerDatas, queueDatas } = route(said, 'pay');
  deepEqual(
    brokerDatas.map(({ brokerName, brokerAddrs }) => [brokerName, brokerAddrs]),
    [
      ['broker-a', { 0: 'n2:10911', 1: 'n1:10911', 2: 'n3:10911' }],
      ['broker-a-relay', { 0: 'n1:10911' }],
    ],
  );
  // Consumers see each queue once.
  deepEqual(
    queueDatas.map(({ brokerName, perm, readQueueNums }) => [brokerName, perm, readQueueNums]),
    [
      ['broker-a', 6, 8],
      ['broker-a-relay', 2, 0],
    ],
  );
});

test('without the relay a producer sees each queue once, under the name that consumers know', () => {
  const said = routesOf(registration('n1', 3), registration('n2', 3, { claimsLeadership: true }));
  const { brokerDatas, queueDatas } = topicRoute(said, 'pay', { hasRelay: false }) as Route;
  const names = [...brokerDatas, ...queueDatas].map(({ brokerName }) => brokerName);
  deepEqual(names, ['broker-a', 'broker-a']);
  deepEqual(brokerDatas[0]?.brokerAddrs, { 0: 'n2:10911', 1: 'n1:10911' });
  equal(JSON.stringify(clusterInfo(said, { hasRelay: false })).includes('relay'), false);
});

test('without a leader the route stays, with nodes that pass requests on', () => {
  const said = routesOf(registration('n1', 3), registration('n3', 4));
  equal(route(said, 'pay').brokerDatas[0]?.brokerAddrs[0], 'n3:10911');
});

test('a topic that is not there has no route, the template for new ones has', () => {
  const said = routesOf(registration('n1', 3, { claimsLeadership: true }));
  equal(topicRoute(said, 'other'), null);
  equal(route(said, 'TBW102').queueDatas[0]?.perm, 7);
  deepEqual(
    route(said, 'log').queueDatas.map(({ perm }) => perm),
    [4],
  );
});

test('the clusters name their brokers by their own names only, and have what routes name', () => {
  const said = routesOf(
    registration('n1', 3, { claimsLeadership: true }),
    registration('n2', 3),
    registration('n1', 1, { group: 'broker-b', claimsLeadership: true }),
  );
  const { brokerAddrTable, clusterAddrTable } = clusterInfo(said) as {
    readonly brokerAddrTable: object;
    readonly clusterAddrTable: object;
  };
  deepEqual(Object.keys(brokerAddrTable), ['broker-a', 'broker-a-relay', 'broker-b']);
  deepEqual(clusterAddrTable, { c: ['broker-a', 'broker-b'] });
  deepEqual(systemTopics(said), ['broker-a', 'broker-b', 'c']);
});

function listing(group: string, queueCount: number, home?: string, retired: string[] = []) {
  const permissions = [queueCount === 0 ? 0 : 6];
  const homes = home === undefined ? [] : [{ name: home, positions: [0] }];
  const shape = { queueCounts: [queueCount], permissions, homes, createsTopics: false };
  const roster = {
    groups: retired.map((each) => ({ group: each, isRetired: true })),
    replaced: [],
  };
  const classic = { address: `${group}:10911`, ...shape };
  return registration('n1', 1, { group, topics: ['pay'], classic, roster });
}

const masters = (said: ReturnType<typeof routesOf>, topic: string) =>
  route(said, topic).brokerDatas.map(({ brokerName, brokerAddrs }) => [brokerName, brokerAddrs[0]]);

test('a fixed topic keeps the name of its home, which passes to the heir of a retired group', () => {
  const home = listing('b', 8, 'b');
  deepEqual(masters(routesOf(listing('a', 0), home), 'pay'), [['b', 'b:10911']]);
  // The successor has not heard of it yet.
  deepEqual(masters(routesOf(listing('a', 0, undefined, ['b']), home), 'pay'), [['b', 'b:10911']]);
  for (const successor of ['a', 'c']) {
    const said = routesOf(listing(successor, 8, 'b', ['b']), home);
    deepEqual(masters(said, 'pay'), [['b', `${successor}:10911`]]);
    deepEqual(masters(said, '%RETRY%billing'), [[successor, `${successor}:10911`]]);
    const tables = clusterInfo(said) as Record<'brokerAddrTable' | 'clusterAddrTable', object>;
    deepEqual(Object.keys(tables.brokerAddrTable), [successor, 'b']);
    deepEqual(tables.clusterAddrTable, { c: [successor] });
  }
});

test('each other owner of a fixed topic adds a name for sends, with all queues, on the machine that has fewest', () => {
  const owner = (group: string, nodeId: string, home: string, claimsLeadership = false) => {
    const { classic, ...rest } = listing(group, 0);
    const relayedHomes = [{ name: home, positions: [0] }];
    const address = `${group}-${nodeId}:10911`;
    const own = { ...classic!, address, relayedHomes };
    const addresses = { ...rest.addresses, raft: `${nodeId}:10912` };
    return { ...rest, nodeId: NodeId(nodeId), addresses, claimsLeadership, classic: own };
  };
  const said = routesOf(
    owner('a', 'n1', 'b', true),
    owner('a', 'n2', 'b'),
    listing('b', 8, 'b'),
    owner('c', 'n1', 'b', true),
    listing('owns-none', 0),
    owner('d', 'n1', 'b', true),
    owner('d', 'n2', 'b'),
    owner('d', 'n3', 'b'),
    owner('is-behind', 'n1', 'former-home'),
  );
  deepEqual(masters(said, 'pay'), [
    ['b', 'b:10911'],
    ['b.a-relay', 'a-n2:10911'],
    ['b.c-relay', 'c-n1:10911'],
    ['b.d-relay', 'd-n3:10911'],
  ]);
  deepEqual(
    route(said, 'pay').queueDatas.map((each) => [
      each.perm,
      each.readQueueNums,
      each.writeQueueNums,
    ]),
    [
      [6, 8, 8],
      [2, 0, 8],
      [2, 0, 8],
      [2, 0, 8],
    ],
  );
  const { brokerAddrTable } = clusterInfo(said) as { readonly brokerAddrTable: object };
  equal('b.a-relay' in brokerAddrTable, true);
  equal((topicRoute(said, 'pay', { hasRelay: false }) as Route).brokerDatas.length, 1);
});

test('routes are derived once for each state of the table, and again after every kind of change', () => {
  const table = new RouteTable();
  const addresses = () =>
    (topicRoute(table.lastSaid(0), 'pay') as Route | null)?.brokerDatas[0]?.brokerAddrs;
  const [first, second] = [registration('n1', 1), registration('n2', 1)];
  table.register(first, 0);
  equal(table.lastSaid(0), table.lastSaid(1_000));
  table.register(second, 1);
  equal(Object.keys(addresses() ?? {}).length, 2);
  table.unregister({ ...first, sequence: ++sequence });
  deepEqual(addresses(), { 0: 'n2:10911' });
  table.drop(second);
  equal(addresses(), undefined);
  table.register(first, 0);
  deepEqual(addresses(), { 0: 'n1:10911' });
  table.expire(SILENCE_MS_MAX);
  equal(addresses(), undefined);
});

test('the first slave is a follower in the zone of the client, unless it has missed a registration', () => {
  const inZone = (nodeId: string, zone: string, claimsLeadership = false) => {
    const node = registration(nodeId, 3, { claimsLeadership });
    return { ...node, classic: { ...node.classic!, zone } };
  };
  const table = new RouteTable();
  table.register(inZone('n3', 'c'), 0);
  table.register(inZone('n1', 'a', true), 1_000);
  table.register(inZone('n2', 'b'), 1_000);
  const namesFor = (zone: string, nowMs: number) =>
    (topicRoute(table.said(nowMs), 'pay', {}, zone) as Route).brokerDatas.map(({ brokerAddrs }) =>
      Object.values(brokerAddrs).join(' ').replaceAll(':10911', ''),
    );
  deepEqual(namesFor('c', 2_000), ['n1 n3 n2', 'n2']);
  for (const zone of ['a', 'b', 'd', '']) deepEqual(namesFor(zone, 2_000), ['n1 n2 n3', 'n2']);
  deepEqual(namesFor('c', PUNCTUAL_SILENCE_MS_MAX + 1), ['n1 n2 n3', 'n2']);
});

test('the trace topic has a route before it exists, and then only where it does', () => {
  const topic = 'RMQ_SYS_TRACE_TOPIC';
  const queuesWith = (...topics: readonly string[]) => {
    const said = routesOf(
      registration('n1', 1),
      registration('n2', 1, { group: 'broker-b', topics }),
    );
    return route(said, topic).queueDatas.map((each) => `${each.brokerName} ${each.readQueueNums}`);
  };
  deepEqual(queuesWith('pay', 'log'), ['broker-a 1', 'broker-b 1']);
  deepEqual(queuesWith(topic, 'log'), ['broker-b 8']);
});

for (const [name, terms, leaving, wanted] of [
  ['a leaving leader is not the master', [3, 3, 3], ['n1'], ['n2', 'n3']],
  ['a leaving follower is not the relay', [3, 3, 3], ['n2'], ['n1', 'n3']],
  ['the master is the relay if its only follower leaves', [3, 3], ['n2'], ['n1', 'n1']],
  ['or if the other has missed an election', [3, 3, 2], ['n2'], ['n1', 'n1']],
  ['a leaving node is better than none', [3], ['n1'], ['n1']],
] as const) {
  test(name, () => {
    const nodes = terms.map((term, at) => {
      const node = registration(`n${at + 1}`, term, { claimsLeadership: at === 0 });
      const isLeaving = leaving.some((nodeId) => nodeId === node.nodeId);
      return { ...node, classic: { ...node.classic!, isLeaving } };
    });
    deepEqual(
      route(routesOf(...nodes), 'pay').brokerDatas.map(({ brokerAddrs }) => brokerAddrs[0]),
      wanted.map((nodeId) => `${nodeId}:10911`),
    );
  });
}
