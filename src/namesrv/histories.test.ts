import { deepEqual, equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../test/memory/manual-clock.ts';
import { NodeId, Term } from '../base/units.ts';
import { NameServerClient } from '../client/name-server-client.ts';
import type { Registration, Standing } from '../protocol/nodes/name-server.ts';
import { SCAN_INTERVAL_MS, SETTLING_MS, SILENCE_MS_MAX } from './limits.ts';
import { type NameServerEvent, startNameServer } from './namesrv-server.ts';

const TIMEOUT_MS = 5_000;

function aNode(cluster: string, nodeId: string, uuidVersion: number): Registration {
  return {
    cluster,
    group: 'broker-a',
    nodeId: NodeId(nodeId),
    term: Term(7),
    sequence: 0,
    storeUuid: `00000000-0000-${uuidVersion}000-8000-${nodeId}`,
    addresses: { raft: `${nodeId}:10912`, grpc: `${nodeId}:8081`, http: '' },
    claimsLeadership: true,
    standing: 'new',
    topics: ['orders'],
    topicsVersion: 12,
  };
}

const LIVE = aNode('live', 'n1', 4);
const COPY = aNode('copy', 'm1', 8);

async function aNameServer(t: TestContext, serveOnly = new Map<string, string>()) {
  const clock = new ManualClock();
  const events: NameServerEvent[] = [];
  const onEvent = (event: NameServerEvent): void => void events.push(event);
  const server = await startNameServer({ listenAddress: '127.0.0.1:0', clock, onEvent, serveOnly });
  const client = new NameServerClient(server.address);
  t.after(async () => {
    client.close();
    await server.close();
  });
  let sequence = 0;
  return {
    clock,
    events,
    register: (node: Registration, standing: Standing) =>
      client.register({ ...node, sequence: ++sequence, standing }, TIMEOUT_MS),
    leave: (node: Registration) => client.unregister({ ...node, sequence: ++sequence }, TIMEOUT_MS),
    /** The nodes in the list of groups, and then those in the routes. */
    routed: async () => {
      const { groups } = await client.routes(['orders'], TIMEOUT_MS);
      const all = [...(await client.groups(TIMEOUT_MS)), ...groups];
      return all.flatMap(({ nodes }) => nodes.map(({ addresses }) => addresses.raft));
    },
    served: async () => (await client.groups(TIMEOUT_MS)).map(({ cluster }) => cluster),
  };
}

test('a second history is refused, logged once, and told to both groups until it leaves', async (t) => {
  const { events, leave, register, served } = await aNameServer(t);
  await register(LIVE, 'new');
  deepEqual(await register(COPY, 'new'), { kind: 'historyRefused', served: 'live' });
  await register(COPY, 'refused');
  deepEqual(await served(), ['live']);
  equal(events.filter(({ kind }) => kind === 'historyRefused').length, 1);
  deepEqual(await register(LIVE, 'served'), { kind: 'recorded', rivals: ['copy'] });
  await leave(COPY);
  deepEqual(await register(LIVE, 'served'), { kind: 'recorded' });
  deepEqual(await register({ ...COPY, group: 'broker-b' }, 'new'), { kind: 'recorded' });
});

test('a refused history does not inherit the name while the live group restarts', async (t) => {
  const { leave, register, served } = await aNameServer(t);
  await register(LIVE, 'new');
  await register(COPY, 'new');
  await leave(LIVE);
  deepEqual(await register(COPY, 'new'), { kind: 'historyRefused', served: null });
  await register(LIVE, 'new');
  deepEqual(await served(), ['live']);
});

test('a restarted name server never serves a history that it had refused', async (t) => {
  const { register, served } = await aNameServer(t);
  deepEqual(await register(COPY, 'refused'), { kind: 'historyRefused', served: null });
  deepEqual(await served(), []);
});

test('a restarted name server ends with the same history, whichever registers first', async (t) => {
  type Told = readonly [Registration, Standing];
  const cases: readonly (readonly [winner: Told, loser: Told])[] = [
    [
      [LIVE, 'served'],
      [COPY, 'new'],
    ],
    [
      [LIVE, 'new'],
      [COPY, 'new'],
    ],
    [
      [COPY, 'served'],
      [LIVE, 'new'],
    ],
  ];
  for (const [winner, loser] of cases) {
    for (const order of [
      [winner, loser],
      [loser, winner],
    ]) {
      const { register, served } = await aNameServer(t);
      for (const [node, standing] of order) await register(node, standing);
      const told = order[0] === loser ? 'served' : 'refused';
      equal((await register(loser[0], told)).kind, 'historyRefused');
      deepEqual(await served(), [winner[0].cluster]);
    }
  }
});

test('after a disaster the restored group is served, and stays when the old one comes back', async (t) => {
  const { clock, register, served } = await aNameServer(t);
  await register(LIVE, 'new');
  await clock.advanceSettling(Math.max(SETTLING_MS, SILENCE_MS_MAX) + SCAN_INTERVAL_MS);
  deepEqual(await register(COPY, 'new'), { kind: 'recorded' });
  deepEqual(await register(LIVE, 'served'), { kind: 'historyRefused', served: 'copy' });
  deepEqual(await served(), ['copy']);
});

test('a recovered node takes its group over at once, and a copy of its directory does not', async (t) => {
  const { leave, register, served } = await aNameServer(t);
  const lost = aNode('live', 'n2', 4);
  await register(lost, 'new');
  await register(LIVE, 'new');
  await leave(LIVE);
  const elsewhere = { ...LIVE, cluster: 'trial', addresses: COPY.addresses };
  equal((await register(elsewhere, 'new')).kind, 'historyRefused');
  equal((await register({ ...LIVE, cluster: 'live-r1' }, 'new')).kind, 'recorded');
  equal((await register(lost, 'served')).kind, 'historyRefused');
  deepEqual(await served(), ['live-r1']);
});

test("the operator's choice counts, whatever the brokers say", async (t) => {
  const { register, served } = await aNameServer(t, new Map([['broker-a', 'copy']]));
  deepEqual(await register(LIVE, 'served'), { kind: 'historyRefused', served: 'copy' });
  await register(COPY, 'refused');
  deepEqual(await served(), ['copy']);
});

const REJOINED = aNode('live.2', 'm1', 8);
const ROSTER = { groups: [], replaced: [{ cluster: 'live', group: 'broker-a' }] };
const SIBLING = { ...aNode('live', 'b1', 4), group: 'broker-b', roster: ROSTER };

test('a history that its cluster has replaced is dropped, and refused although no other is there', async (t) => {
  const { register, served } = await aNameServer(t);
  await register(LIVE, 'new');
  await register(REJOINED, 'new');
  await register(SIBLING, 'new');
  deepEqual(await served(), ['live']);
  deepEqual(await register(LIVE, 'served'), {
    kind: 'historyRefused',
    served: null,
    isReplaced: true,
  });
  await register({ ...REJOINED, roster: ROSTER }, 'refused');
  deepEqual(await served(), ['live', 'live.2']);
});

test('a broker replaces no history of another cluster, nor one that the operator has chosen', async (t) => {
  const open = await aNameServer(t);
  await open.register({ ...SIBLING, cluster: 'drill' }, 'new');
  equal((await open.register(LIVE, 'new')).kind, 'recorded');
  const chosen = await aNameServer(t, new Map([['broker-a', 'live']]));
  await chosen.register(SIBLING, 'new');
  equal((await chosen.register(LIVE, 'new')).kind, 'recorded');
});

/** A node of the cluster `live`, in the Raft group of these nodes. A letter after the id names another store of it. */
function aMember(name: string, term: number, ...others: readonly string[]): Registration {
  const memberOf = (each: string) => ({ nodeId: NodeId(each.slice(0, 2)), storeUuid: each });
  const members = [name, ...others].map(memberOf);
  return { ...aNode('live', name, 4), ...memberOf(name), term: Term(term), members };
}

const following = (node: Registration): Registration => ({ ...node, claimsLeadership: false });

test('of two Raft groups with the same names the second is in no answer, whatever its term', async (t) => {
  const rivals = [
    [aMember('n1', 1)],
    [aMember('n1', 9)],
    [aMember('n0b', 9)],
    [following(aMember('n2', 9, 'n1')), aMember('n1', 9, 'n2')],
    [{ ...aMember('n0', 1), addresses: COPY.addresses }],
    // Before 0.7.0 a node lists no members.
    [{ ...aNode('live', 'n1', 4), term: Term(1) }],
  ];
  for (const nodes of rivals) {
    const { leave, register, routed } = await aNameServer(t);
    const master = aMember('n0', 1);
    await register(master, 'new');
    for (const node of nodes) equal((await register(node, 'new')).kind, 'claimRefused');
    deepEqual(await routed(), ['n0:10912', 'n0:10912']);
    const rival = nodes.at(-1)!;
    const text = `live at node ${rival.nodeId} (${rival.addresses.raft})`;
    deepEqual(await register(master, 'served'), { kind: 'recorded', rivals: [text] });
    await leave(rival);
    deepEqual(await register(master, 'served'), { kind: 'recorded' });
  }
});

test('a node of another Raft group leaves the routes when a leader registers, and never inherits the name', async (t) => {
  const { leave, register, routed } = await aNameServer(t);
  await register(following(aMember('n1', 0)), 'new');
  await register(aMember('n0', 1), 'new');
  deepEqual(await routed(), ['n0:10912', 'n0:10912']);
  await leave(aMember('n0', 1));
  equal((await register(aMember('n1', 1), 'outclaimed')).kind, 'claimRefused');
  deepEqual(await routed(), []);
});

test('a group stays one history while its members change, and may be founded again in its place', async (t) => {
  const { register } = await aNameServer(t);
  const n1 = aMember('n1', 1);
  const added = [...n1.members!, { nodeId: NodeId('n2'), storeUuid: '' }];
  const again = { ...aMember('n3b', 1), addresses: aMember('n3', 1).addresses };
  const joiner = {
    ...following(aMember('n2', 1)),
    members: [{ nodeId: n1.nodeId, storeUuid: '' }],
  };
  const steps = [{ ...n1, members: added }, joiner, aMember('n3', 2, 'n1')];
  for (const node of [...steps, again])
    deepEqual(await register(node, 'new'), { kind: 'recorded' });
});
