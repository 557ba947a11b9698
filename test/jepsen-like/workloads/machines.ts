/**
 * Broker groups share their machines, and the machine with most leaders loses its power. The official Java clients of
 * both protocols send plain and ordered messages throughout, under access control.
 */
import type { KeyedClient } from '../../interop/helpers/keyed-clients.ts';
import { type Cluster, until } from '../harness/cluster.ts';
import { NamespaceNetwork } from '../harness/namespaces.ts';
import { machineOf } from '../harness/placement.ts';
import { HEAL_TIMEOUT_MS, MACHINE_CUT_AT_MS, SPREAD_TIMEOUT_MS } from '../limits.ts';
import { forgetFailures, restorePower } from '../nemesis/disks.ts';
import { end, record, startKeyed, told } from './keyed.ts';
import type { Workload, WorkloadContext } from './workload.ts';

const NAME = 'machines';

const releases: (() => Promise<void>)[] = [];
let clients: readonly KeyedClient[] = [];

export const machinesWorkload: Workload = {
  name: NAME,
  topics: [],
  prepare: async (context) => {
    const { cluster } = context;
    const { machine, network } = cluster;
    const lack = network.kind === 'proxies' ? 'needs network namespaces' : machine.powerCut;
    if (lack !== null) throw new Error(`This workload ${lack}`);
    await Promise.all(cluster.laterNodes.map((node) => node.start()));
    await untilAllLed(cluster);
    clients = await startKeyed(context, releases, { hasPlain: true });
  },
  run: async (context) => {
    const { cluster, recorder } = context;
    try {
      for (const each of clients) record(recorder, NAME, each);
      await untilTime(context, MACHINE_CUT_AT_MS);
      await cutPower(context);
      await told(recorder, NAME, 'spread', () => untilSpread(cluster));
      await told(recorder, NAME, 'consume', () =>
        Promise.all(clients.map(({ client }) => end(client))),
      );
      await told(recorder, NAME, 'rest', async () => {
        for (const release of releases.splice(0)) await release();
        for (const { nodes } of cluster.groups) await cluster.untilEqual(HEAL_TIMEOUT_MS, nodes);
      });
    } finally {
      for (const release of releases.splice(0)) await release();
    }
  },
};

/** The power returns at the end of the run's time. */
async function cutPower(context: WorkloadContext): Promise<void> {
  const { cluster, recorder } = context;
  const { network, plan } = cluster;
  if (!(network instanceof NamespaceNetwork)) throw new Error('Only namespaces can be unplugged');
  await untilAllLed(cluster);
  const before = leaderCounts(cluster);
  const [machine = ''] = [...before].sort(([, a], [, b]) => b - a)[0] ?? [];
  const nodes = [...cluster.nodes, ...cluster.laterNodes].filter(
    ({ nodeId }) => machineOf(plan, nodeId) === machine,
  );
  for (const node of nodes) node.expectEnd('its power was cut');
  // The cable goes first: a machine without power closes no connection.
  await network.unplug(machine);
  const beginMs = recorder.nowMs();
  await Promise.all(nodes.map(({ volume }) => volume.cutPower()));
  await Promise.all(nodes.map((node) => node.kill('its power was cut')));
  await told(recorder, NAME, 'elect', () => untilAllLed(cluster));
  await untilTime(context, plan.seconds * 1_000);
  const note = `leaders ${[...before.values()]}, then ${[...leaderCounts(cluster).values()]}`;
  const targets = nodes.map(({ nodeId }) => nodeId);
  const line = { row: NAME, kind: 'powerCut', targets, note, skipped: null, beginMs };
  recorder.fault({ ...line, endMs: recorder.nowMs() });
  for (const node of nodes) {
    await restorePower(cluster, node);
    forgetFailures(node);
  }
  await network.plug(machine);
  await Promise.all(nodes.map((node) => node.start()));
}

/** By machine. */
function leaderCounts({ groups, plan }: Cluster): ReadonlyMap<string, number> {
  const places = groups
    .flatMap(({ watch }) => watch.leader() ?? [])
    .map((node) => machineOf(plan, node));
  return new Map(plan.nodes.map((name) => [name, places.filter((each) => each === name).length]));
}

async function untilAllLed({ groups }: Cluster): Promise<void> {
  const isLed = async () => groups.every(({ watch }) => watch.leader() !== null) || null;
  await until('a leader in every broker group', HEAL_TIMEOUT_MS, isLed);
}

async function untilSpread(cluster: Cluster): Promise<void> {
  await until('leaders that are spread over the machines', SPREAD_TIMEOUT_MS, async () => {
    const counts = [...leaderCounts(cluster).values()];
    const isLed = cluster.groups.every(({ watch }) => watch.leader() !== null);
    return (isLed && Math.max(...counts) - Math.min(...counts) <= 1) || null;
  });
}

function untilTime({ recorder }: WorkloadContext, atMs: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, Math.max(0, atMs - recorder.nowMs())));
}
