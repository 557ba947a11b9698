/**
 * Two sites with a slow link that is cut again and again, under the two-site rule. Beyond the link are a minority of the
 * voters and a standby. When all is healed, the rule is dropped, the link is cut for good, the main site takes more
 * messages and dies, the far voters take over, and the operator reconciles the old disks.
 */
import { join } from 'node:path';
import type { KeyedClient } from '../../interop/helpers/keyed-clients.ts';
import { Prng } from '../../prng.ts';
import { type BrokerNode, REGIONS } from '../harness/broker-node.ts';
import { type Cluster, until } from '../harness/cluster.ts';
import type { SiteLink } from '../harness/site-link.ts';
import { EVIDENCE_FILES } from '../history/evidence.ts';
import { HEAL_TIMEOUT_MS } from '../limits.ts';
import { Change } from '../nemesis/membership-change.ts';
import { end, record, startKeyed, succeed, told } from './keyed.ts';
import { pauseFor, type Workload, type WorkloadContext } from './workload.ts';

const DELAYS_MS = [1, 15, 50];
const PHASE_MS_MAX = 4_000;
/** Longer than an election. */
const CUT_MS_MIN = 2_000;
/** Each client has at least this many messages acknowledged that the far site lacks. */
const LOST_COUNT_MIN = 20;

const releases: (() => Promise<void>)[] = [];
let clients: readonly KeyedClient[] = [];
let standby: BrokerNode | null = null;

export const sitesWorkload: Workload = {
  name: 'sites',
  topics: [],
  prepare: async (context) => {
    const { cluster } = context;
    await succeed(cluster, 'site', 'set', '--commit-in-two', 'region', '--yes');
    standby = await addStandby(cluster);
    clients = await startKeyed(context, releases);
  },
  run: async (context) => {
    const { cluster, recorder } = context;
    const { siteLink } = cluster;
    const step = (kind: string, work: () => Promise<unknown>) =>
      told(recorder, 'sites', kind, work);
    try {
      if (siteLink === null || standby === null) throw new Error('The run has no second site');
      const far = standby;
      for (const each of clients) record(recorder, 'sites', each);
      await step('twoSiteRule', () => errorLink(context, siteLink));
      await step('disaster', () => failOver(cluster, siteLink, far));
      await step('reconcile', () => reconcile(cluster));
      await step('consume', () => Promise.all(clients.map(({ client }) => end(client))));
    } finally {
      for (const release of releases.splice(0)) await release();
    }
  },
};

async function addStandby(cluster: Cluster): Promise<BrokerNode> {
  const [node, work] = [cluster.takeSpare(), await Change.begin(cluster)];
  if (node === null) throw new Error('The run has no place for a standby');
  const { raft } = cluster.network.addressesOf(node.nodeId);
  const add = () => work.add(node.nodeId, raft, '--as-standby', '--region', REGIONS.standby);
  node.ticket = await until('a ticket for the standby', HEAL_TIMEOUT_MS, add);
  await node.start();
  await succeed(cluster, 'member', 'catchup', node.nodeId);
  return node;
}

async function errorLink(context: WorkloadContext, link: SiteLink): Promise<void> {
  const { recorder, seed, stopping } = context;
  const random = new Prng(seed, 'link');
  do {
    const delayMs = random.pick(DELAYS_MS);
    link.delay(delayMs);
    await pauseFor(random, PHASE_MS_MAX, stopping);
    const line = { row: 'sites', kind: 'linkCut', targets: [], skipped: null };
    const beginMs = recorder.nowMs();
    await link.cut();
    await new Promise((resolve) => setTimeout(resolve, CUT_MS_MIN + random.below(PHASE_MS_MAX)));
    await link.mend();
    recorder.fault({ ...line, beginMs, endMs: recorder.nowMs(), note: `${delayMs} ms each way` });
    await untilSent(1);
  } while (!stopping.aborted);
}

async function failOver(cluster: Cluster, link: SiteLink, far: BrokerNode): Promise<void> {
  link.delay(Math.max(...DELAYS_MS));
  await succeed(cluster, 'site', 'set', '--commit-in-two', 'off', '--yes');
  await link.cut();
  // Neither the far voters nor the standby hold sends back now.
  await untilSent(LOST_COUNT_MIN);
  await cluster.loseMainSite(far);
  await succeed(cluster, 'site', 'fail-over', '--to', REGIONS.far, '--confirm', 'fenced');
  await untilSent(1);
}

/** The second run must store nothing, which the checker sees on the disks. */
async function reconcile(cluster: Cluster): Promise<void> {
  const directories = cluster.lostNodes.map(({ directory }) => directory);
  const words = ['site', 'reconcile', ...directories, '--resend'];
  const path = join(cluster.recorder.folder, EVIDENCE_FILES.reconciled);
  await succeed(cluster, ...words, '--export', path);
  await succeed(cluster, ...words);
}

async function untilSent(count: number): Promise<void> {
  const waits = clients.map(({ client }) => {
    const goal = client.sent.size + count;
    return client.until(`${count} more sends`, () => client.sent.size >= goal, HEAL_TIMEOUT_MS);
  });
  await Promise.all(waits);
}
