/**
 * `node dist/bench/name-server.js [--groups 1,10,100] [--topics 10000] [--clients 10000]`: what a name server spends on
 * registrations, on routes for classic clients, and on their connections. This program registers three nodes for each
 * broker group, all with every topic; no broker runs. Needs about `--clients` file descriptors in both processes.
 */
import { parseArgs } from 'node:util';
import { mapBounded } from '../src/base/map-bounded.ts';
import { KIB, MIB } from '../src/base/sizes.ts';
import { NodeId, Term } from '../src/base/units.ts';
import { NameServerClient } from '../src/client/name-server-client.ts';
import type { Registration } from '../src/protocol/nodes/name-server.ts';
import { REQUEST_CODE, RESPONSE_CODE } from '../src/protocol/remoting/codes.ts';
import { ClassicClient } from '../test/broker/classic-client.ts';
import { TestCluster } from '../test/interop/helpers/test-cluster.ts';
import { mainThreadCpuMsOf, ownBytesOf } from './process-stats.ts';

const NODE_IDS = ['n1', 'n2', 'n3'].map(NodeId);
const IN_FLIGHT = 100;
const REGISTER_TIMEOUT_MS = 60_000;
/** Each figure is the mean of at least so many requests. */
const REGISTRATIONS_MIN = 90;
/** The last topic is in the first group only, as a fixed topic is for classic clients. */
const LONE_TOPIC = 'fixed';

const { values } = parseArgs({
  options: {
    groups: { type: 'string', default: '1,10,100' },
    topics: { type: 'string', default: '10000' },
    clients: { type: 'string', default: '10000' },
  },
});
const topics = Array.from({ length: Number(values.topics) }, (_, i) => `topic-${i}`);
const clientCount = Number(values.clients);
let sequence = 0;

function registrationsOf(groupCount: number): readonly Registration[] {
  const groups = Array.from({ length: groupCount }, (_, i) => `broker-${i}`);
  const roster = { groups: groups.map((group) => ({ group, isRetired: false })), replaced: [] };
  return groups.flatMap((group, number) => {
    const own = number === 0 ? [...topics, LONE_TOPIC] : topics;
    const [queueCounts, permissions] = [own.map(() => 4), own.map(() => 6)];
    return NODE_IDS.map((nodeId, at) => {
      const host = `10.0.${number}.${at + 1}`;
      return {
        cluster: 'bench',
        group,
        nodeId,
        storeUuid: `${group}-${nodeId}`,
        term: Term(1),
        claimsLeadership: at === 0,
        standing: 'served',
        roster,
        addresses: { grpc: `${host}:8081`, raft: `${host}:10912`, http: `${host}:9910` },
        topics: own,
        topicsVersion: 1,
        sequence: 0,
        classic: { address: `${host}:10911`, queueCounts, permissions, createsTopics: false },
      };
    });
  });
}

/** @returns the size of the answer in bytes */
async function askRoute(client: ClassicClient, topic: string): Promise<number> {
  const { code, remark, body } = await client.ask(REQUEST_CODE.getRouteByTopic, { topic });
  if (code !== RESPONSE_CODE.success) throw new Error(remark ?? `Code ${code}`);
  return body.length;
}

async function measure(groupCount: number): Promise<Record<string, number>> {
  const cluster = await TestCluster.plan({ nodeCount: 1 });
  const registrar = new NameServerClient(cluster.nameServer);
  const clients: ClassicClient[] = [];
  try {
    await cluster.startNameServer();
    const pid = cluster.pidOf('namesrv');
    const cpuUsOfEach = async <Item>(
      items: readonly Item[],
      inFlight: number,
      act: (item: Item) => Promise<unknown>,
    ): Promise<number> => {
      const beforeMs = mainThreadCpuMsOf(pid);
      await mapBounded(items, inFlight, act);
      return Math.round((1_000 * (mainThreadCpuMsOf(pid) - beforeMs)) / items.length);
    };
    const connect = async (): Promise<ClassicClient> => {
      const client = await ClassicClient.connect(Number(cluster.nameServer.split(':')[1]));
      clients.push(client);
      await client.ask(REQUEST_CODE.getRouteByTopic, { topic: LONE_TOPIC });
      return client;
    };
    const first = await connect();
    // The first route after a registration pays for what the name server derives from it.
    const register = async (each: Registration): Promise<void> => {
      await registrar.register({ ...each, sequence: ++sequence }, REGISTER_TIMEOUT_MS);
      await askRoute(first, LONE_TOPIC);
    };
    const nodes = registrationsOf(groupCount);
    await cpuUsOfEach(nodes, 1, register);
    const rounds = Array.from({ length: Math.ceil(REGISTRATIONS_MIN / nodes.length) }, () => nodes);
    const registrationUs = await cpuUsOfEach(rounds.flat(), 1, register);
    const ownBytes = ownBytesOf(pid);
    await mapBounded(Array.from({ length: clientCount - 1 }), IN_FLIGHT, connect);
    const clientBytes = (ownBytesOf(pid) - ownBytes) / clientCount;
    const routeUs = (topic: string) =>
      cpuUsOfEach(clients, IN_FLIGHT, (client) => askRoute(client, topic));
    return {
      'broker groups': groupCount,
      'own MiB': Math.round(ownBytes / MIB),
      'registration us': registrationUs,
      'KiB a client': Math.round(clientBytes / KIB),
      'fixed route us': await routeUs(LONE_TOPIC),
      'its bytes': await askRoute(first, LONE_TOPIC),
      'spread route us': await routeUs('topic-0'),
      'its bytes ': await askRoute(first, 'topic-0'),
    };
  } finally {
    for (const client of clients) client.close();
    registrar.close();
    await cluster.close();
  }
}

const rows = [];
for (const groupCount of values.groups.split(',')) rows.push(await measure(Number(groupCount)));
console.table(rows);
