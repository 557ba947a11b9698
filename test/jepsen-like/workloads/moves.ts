/**
 * A second broker group joins, ordered topics move there and back while its leader is killed, and it retires when all is
 * healed. The official Java clients of both protocols work throughout, under access control. The faults of the
 * schedule hit the first group, which has the catalogue.
 */
import { KEYED_TOPICS, type KeyedClient } from '../../interop/helpers/keyed-clients.ts';
import { Prng } from '../../prng.ts';
import { GROUP_ID, LATER_GROUP_ID } from '../harness/broker-node.ts';
import type { Cluster } from '../harness/cluster.ts';
import { HEAL_TIMEOUT_MS } from '../limits.ts';
import { end, record, startKeyed, succeed, told } from './keyed.ts';
import { pauseFor, type Workload, type WorkloadContext } from './workload.ts';

const TOPICS = Object.values(KEYED_TOPICS);
const QUEUE_CHOICES = ['0-7', '0-3', '2-5', '1,3,5,7'];
const MOVE_PAUSE_MS_MAX = 2_000;
/** A command takes about this long to begin its move. */
const KILL_DELAY_MS_MAX = 1_500;
const KILL_ONE_IN = 3;

const releases: (() => Promise<void>)[] = [];
let clients: readonly KeyedClient[] = [];

export const movesWorkload: Workload = {
  name: 'moves',
  topics: [],
  prepare: async (context) => {
    clients = await startKeyed(context, releases);
  },
  run: async (context) => {
    const { cluster, recorder } = context;
    try {
      for (const each of clients) record(recorder, 'moves', each);
      await Promise.all(cluster.laterNodes.map((node) => node.start()));
      await keepMoving(context);
      await told(recorder, 'moves', 'retire', () => retire(cluster));
      await told(recorder, 'moves', 'consume', () =>
        Promise.all(clients.map(({ client }) => end(client))),
      );
    } finally {
      for (const release of releases.splice(0)) await release();
    }
  },
};

async function keepMoving({ cluster, recorder, seed, stopping }: WorkloadContext): Promise<void> {
  const random = new Prng(seed, 'moves');
  for (let round = 0; !stopping.aborted; round++) {
    const to = round % 2 === 0 ? LATER_GROUP_ID : GROUP_ID;
    const queues = QUEUE_CHOICES[random.below(QUEUE_CHOICES.length)]!;
    const moves = TOPICS.map(async (topic) => {
      const beginMs = recorder.nowMs();
      const words = ['topic', 'move', topic, '--to', to, '--queues', queues, '--yes'];
      const { code, output } = await cluster.operator.inCluster(...words);
      // Under faults a move may be refused, or outlive its command.
      const skipped = code === 0 ? null : `exit code ${code}: ${output.slice(-300)}`;
      const line = { row: 'moves', kind: 'move', targets: [to], note: `${topic} ${queues}` };
      recorder.fault({ ...line, beginMs, endMs: recorder.nowMs(), skipped });
    });
    if (random.below(KILL_ONE_IN) === 0) {
      await pauseFor(random, KILL_DELAY_MS_MAX, stopping);
      await restartLaterLeader(cluster);
    }
    await Promise.all(moves);
    await pauseFor(random, MOVE_PAUSE_MS_MAX, stopping);
  }
}

async function restartLaterLeader({ groups, recorder }: Cluster): Promise<void> {
  const { nodes, watch } = groups[1]!; // this workload has two
  const leader = nodes.find(({ nodeId }) => nodeId === watch.leader());
  if (leader === undefined) return;
  const line = { row: 'moves', kind: 'kill', targets: [leader.nodeId], note: '', skipped: null };
  const beginMs = recorder.nowMs();
  await leader.kill('killed');
  await leader.start();
  recorder.fault({ ...line, beginMs, endMs: recorder.nowMs() });
}

async function retire(cluster: Cluster): Promise<void> {
  await succeed(cluster, 'cluster', 'retire', LATER_GROUP_ID, '--allow-duplicates', '--yes');
  await cluster.untilEqual(HEAL_TIMEOUT_MS, cluster.groups[1]!.nodes);
  await Promise.all(cluster.laterNodes.map((node) => node.kill('retired', 'SIGTERM')));
}
