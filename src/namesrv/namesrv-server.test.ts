import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { ClassicClient } from '../../test/broker/classic-client.ts';
import { ManualClock } from '../../test/memory/manual-clock.ts';
import { NodeId, Term } from '../base/units.ts';
import { CAPACITY, NAME_LIMITS } from '../broker/common/limits/metadata.ts';
import { NameServerClient, NameServerUnavailable } from '../client/name-server-client.ts';
import { CAPACITY_MAX } from '../protocol/capacity.ts';
import type { Registration } from '../protocol/nodes/name-server.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../protocol/remoting/codes.ts';
import { firstTermOf } from '../raft/incarnation.ts';
import {
  DISMISS_MS_MAX,
  DISMISS_PAUSE_MS,
  REGISTERED_WITHIN_MS,
  SCAN_INTERVAL_MS,
  SILENCE_MS_MAX,
  TOPIC_COUNT_MAX,
  WARM_UP_MS,
  WARM_UP_POLL_MS,
} from './limits.ts';
import { type NameServerEvent, startNameServer } from './namesrv-server.ts';

const TIMEOUT_MS = 5_000;

const registration: Registration = {
  cluster: 'dev',
  group: 'broker-a',
  nodeId: NodeId('n1'),
  storeUuid: 'uuid-n1',
  term: Term(7),
  claimsLeadership: true,
  standing: 'new',
  addresses: { raft: '127.0.0.1:10912', grpc: '127.0.0.1:8081', http: '127.0.0.1:9910' },
  topics: ['orders'],
  topicsVersion: 12,
  sequence: 2 ** 45,
};

async function aNameServer(t: TestContext) {
  const clock = new ManualClock();
  const events: NameServerEvent[] = [];
  const onEvent = (event: NameServerEvent): void => void events.push(event);
  const server = await startNameServer({ listenAddress: '127.0.0.1:0', clock, onEvent });
  const client = new NameServerClient(server.address);
  t.after(async () => {
    client.close();
    await server.close();
  });
  return { clock, events, server, client };
}

test('what a broker registers comes back as a route, over the wire', async (t) => {
  const { client, clock } = await aNameServer(t);
  deepEqual(await client.register(registration, TIMEOUT_MS), { kind: 'recorded' });
  await clock.advanceSettling(40);
  const { topics, groups } = await client.routes(['orders', 'gone'], TIMEOUT_MS);
  const want = {
    cluster: 'dev',
    group: 'broker-a',
    master: 'n1',
    claimTerm: 7,
    topicsVersion: 12,
    nodes: [
      {
        nodeId: 'n1',
        storeUuid: 'uuid-n1',
        term: 7,
        addresses: registration.addresses,
        silentMs: 40,
      },
    ],
    isRetired: undefined,
  };
  deepEqual(groups, [want]);
  deepEqual(topics, [
    { topic: 'orders', groups: [want] },
    { topic: 'gone', groups: [] },
  ]);
  deepEqual(await client.groups(TIMEOUT_MS), [want]);
});

test('refusals of claims and old sequences reach the broker', async (t) => {
  const { client, events } = await aNameServer(t);
  await client.register(registration, TIMEOUT_MS);
  const rival = { ...registration, nodeId: NodeId('n2'), storeUuid: 'uuid-n2' };
  const refused = await client.register(rival, TIMEOUT_MS);
  deepEqual(refused, {
    kind: 'claimRefused',
    why: 'sameTerm',
    highestTerm: 7,
    highestNodeId: 'n1',
  });
  deepEqual(await client.register(registration, TIMEOUT_MS), {
    kind: 'stale',
    sequenceSeen: registration.sequence,
  });
  deepEqual(
    events.map(({ kind }) => kind),
    ['nodeJoined', 'masterChanged', 'claimRefused'],
  );
});

test('a node leaves when it says so', async (t) => {
  const { client, events } = await aNameServer(t);
  await client.register(registration, TIMEOUT_MS);
  const leave = { ...registration, sequence: registration.sequence + 1 };
  equal(await client.unregister(registration, TIMEOUT_MS), false);
  equal(await client.unregister(leave, TIMEOUT_MS), true);
  deepEqual(await client.groups(TIMEOUT_MS), []);
  deepEqual(events.at(-1), {
    kind: 'nodeLeft',
    node: { cluster: 'dev', group: 'broker-a', nodeId: 'n1' },
    why: 'unregistered',
  });
});

test('a silent node is gone after two minutes and one scan', async (t) => {
  const { client, clock, events } = await aNameServer(t);
  await client.register(registration, TIMEOUT_MS);
  await clock.advanceSettling(SILENCE_MS_MAX + SCAN_INTERVAL_MS);
  deepEqual(await client.groups(TIMEOUT_MS), []);
  equal(events.at(-1)?.kind, 'nodeLeft');
});

test('nonsense is refused by name, not recorded', async (t) => {
  const { client } = await aNameServer(t);
  const nameless = { ...registration, cluster: '' };
  await rejects(client.register(nameless, TIMEOUT_MS), (error: unknown) => {
    return error instanceof NameServerUnavailable && /cluster: 0 characters/.test(error.message);
  });
  const long = { ...registration, storeUuid: 'x'.repeat(513) };
  await rejects(client.register(long, TIMEOUT_MS), /store_uuid: 513 characters, not 0 to 512/);
  const far = { ...registration.addresses, grpc: 'x'.repeat(513) };
  await rejects(
    client.register({ ...registration, addresses: far }, TIMEOUT_MS),
    /grpc address: 513 characters/,
  );
  deepEqual(await client.groups(TIMEOUT_MS), []);
});

test('a question about more topics than a node may have is refused with both numbers', async (t) => {
  const { client } = await aNameServer(t);
  const topics = Array.from({ length: TOPIC_COUNT_MAX + 1 }, (_, i) => `t${i}`);
  await rejects(client.routes(topics, TIMEOUT_MS), /120001 topics: the limit is 120000/);
});

test('a node with the most topics that can be set, and the longest names, is registered', async (t) => {
  const { client } = await aNameServer(t);
  const nameOf = (i: number) => String(i).padStart(NAME_LIMITS.topicLengthMax, 't');
  const length = CAPACITY_MAX + CAPACITY.deadLetterTopicsMax;
  const topics = Array.from({ length }, (_, i) => nameOf(i));
  const shapes = { queueCounts: topics.map(() => 1_024), permissions: topics.map(() => 6) };
  const classic = { address: '127.0.0.1:10911', createsTopics: false, ...shapes };
  await client.register({ ...registration, topics, classic }, 60_000);
  equal((await client.routes([nameOf(length - 1)], 60_000)).groups.length, 1);
});

test('a taken address is said in one sentence, a closed server can be closed again', async (t) => {
  const { server, clock } = await aNameServer(t);
  await rejects(
    startNameServer({ listenAddress: server.address, clock }),
    (error: unknown) => error instanceof Error && /Cannot listen on 127.0.0.1/.test(error.message),
  );
  await Promise.all([server.close(), server.close()]);
});

test('once a later incarnation has had a leader, earlier nodes leave the routes and are told to stop', async (t) => {
  const { client, clock } = await aNameServer(t);
  const register = (nodeId: string, term: number, claimsLeadership = false) => {
    const node = { nodeId: NodeId(nodeId), term: Term(term), claimsLeadership };
    return client.register({ ...registration, ...node, sequence: ++sequence }, TIMEOUT_MS);
  };
  const listed = async () =>
    (await client.groups(TIMEOUT_MS)).flatMap(({ nodes }) => nodes.map(({ nodeId }) => nodeId));
  let sequence = 0;
  const fenced = firstTermOf(1);
  await register('s1', fenced);
  equal((await register('n1', 7, true)).kind, 'recorded');
  await register('s1', fenced + 1, true);
  await register('s4', 0);
  deepEqual(await listed(), ['s1', 's4']);
  deepEqual(await register('n1', 8, true), { kind: 'superseded', incarnation: 1 });
  await clock.advanceSettling(SILENCE_MS_MAX + SCAN_INTERVAL_MS);
  deepEqual([(await register('n2', 8)).kind, await listed()], ['superseded', []]);
  // The group is founded again.
  await register('n1', 0);
  equal((await register('n1', 1, true)).kind, 'recorded');
});

test('a closed client finds the name server unavailable, so a retry cannot crash a stopping broker', async (t) => {
  const { client } = await aNameServer(t);
  client.close();
  await rejects(client.groups(TIMEOUT_MS), NameServerUnavailable);
});

const classic = {
  address: '127.0.0.1:10911',
  queueCounts: [4],
  permissions: [6],
  createsTopics: false,
};
const portOf = (address: string): number => Number(address.split(':')[1]);
const probe = async (address: string, path = '/readyz') => {
  const response = await fetch(`http://${address}${path}`);
  return `${response.status} ${await response.text()}`;
};

/** @returns the code of the answer, and whether the connection stays */
async function lookUp(
  clock: ManualClock,
  address: string,
  topic: string,
): Promise<readonly [number, boolean]> {
  const socket = connect(portOf(address), '127.0.0.1');
  const client = new ClassicClient(socket);
  const closed = new Promise((resolve) => socket.once('close', resolve));
  const { code } = await client.ask(REQUEST_CODE.getRouteByTopic, { topic });
  clock.advance(DISMISS_PAUSE_MS);
  if (code === RESPONSE_CODE.systemError) await closed;
  const stays = !client.isClosed;
  socket.destroy();
  return [code, stays];
}

const ASK_ANOTHER = [RESPONSE_CODE.systemError, false];

test('a name server without brokers is not ready, and sends classic clients to another', async (t) => {
  const { client, clock, server } = await aNameServer(t);
  const { address } = server;
  clock.advance(WARM_UP_MS);
  match(await probe(address), /^503 No broker is registered/);
  match(await probe(address, '/livez'), /^200/);
  deepEqual(await lookUp(clock, address, 'orders'), ASK_ANOTHER);
  await client.register({ ...registration, classic }, TIMEOUT_MS);
  match(await probe(address), /^200/);
  deepEqual(await lookUp(clock, address, 'orders'), [RESPONSE_CODE.success, true]);
  deepEqual(await lookUp(clock, address, 'other'), [RESPONSE_CODE.topicNotExist, true]);
  // It is cut off from the brokers, and another one may not be.
  await clock.advanceSettling(SILENCE_MS_MAX + SCAN_INTERVAL_MS);
  match(await probe(address), /^503/);
  deepEqual(await lookUp(clock, address, 'orders'), ASK_ANOTHER);
});

test('lookups in a row are all answered, and one that never pauses is disconnected in the end', async (t) => {
  const { clock, server } = await aNameServer(t);
  clock.advance(WARM_UP_MS);
  const socket = connect(portOf(server.address), '127.0.0.1');
  const closed = new Promise((resolve) => socket.once('close', resolve));
  const asking = new ClassicClient(socket);
  for (let atMs = 0; atMs <= DISMISS_MS_MAX; atMs += DISMISS_PAUSE_MS / 2) {
    if (atMs > 0) clock.advance(DISMISS_PAUSE_MS / 2);
    equal(
      (await asking.ask(REQUEST_CODE.getRouteByTopic, { topic: 'orders' })).code,
      RESPONSE_CODE.systemError,
    );
  }
  await closed;
});

test('a lookup just after the start waits for the brokers', async (t) => {
  const { client, clock, server } = await aNameServer(t);
  const asking = await ClassicClient.connect(portOf(server.address));
  const answer = asking.ask(REQUEST_CODE.getRouteByTopic, { topic: 'orders' });
  // Requests are read in order, and this one never waits.
  await asking.ask(REQUEST_CODE.deleteKvConfig, {});
  await client.register({ ...registration, classic }, TIMEOUT_MS);
  clock.advance(WARM_UP_POLL_MS);
  equal((await answer).code, RESPONSE_CODE.success);
});

test('no topic is denied while a broker group may still register', async (t) => {
  const { client, clock, server } = await aNameServer(t);
  const { address } = server;
  clock.advance(WARM_UP_MS);
  const roster = { groups: [{ group: 'broker-b', isRetired: false }], replaced: [] };
  await client.register({ ...registration, classic, roster }, TIMEOUT_MS);
  match(await probe(address), /^503 .*every broker group/);
  deepEqual(await lookUp(clock, address, 'of-b'), ASK_ANOTHER);
  deepEqual(await lookUp(clock, address, 'orders'), [RESPONSE_CODE.success, true]);
  await clock.advanceSettling(REGISTERED_WITHIN_MS);
  match(await probe(address), /^200/);
  deepEqual(await lookUp(clock, address, 'of-b'), [RESPONSE_CODE.topicNotExist, true]);
});

test('a client notices between calls that its name server has stopped or fallen silent', {
  timeout: 60_000,
}, async (t) => {
  const { client, server } = await aNameServer(t);
  const sockets: Socket[] = [];
  const link = createServer((near) => {
    const far = connect(portOf(server.address), '127.0.0.1');
    for (const socket of [near, far]) sockets.push(socket.on('error', () => socket.destroy()));
    near.pipe(far).pipe(near);
  });
  await once(link.listen(0, '127.0.0.1'), 'listening');
  const distant = new NameServerClient(`127.0.0.1:${(link.address() as AddressInfo).port}`);
  t.after(() => {
    distant.close();
    link.close();
    for (const socket of sockets) socket.destroy();
  });
  await distant.groups(TIMEOUT_MS);
  for (const socket of sockets) socket.unpipe();
  await new Promise<void>((resolve) => distant.onceDisconnected(resolve));
  deepEqual(await distant.groups(TIMEOUT_MS), []);
  for (const socket of sockets) socket.destroy();

  await client.groups(TIMEOUT_MS);
  const noticed = new Promise<void>((resolve) => client.onceDisconnected(resolve));
  await server.close();
  await noticed;
});
