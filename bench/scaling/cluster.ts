/** Broker groups on three machines, with security on and the topics that `topic create` gives without `--queues`. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Owner } from '../../test/interop/helpers/owner.ts';
import { THIS_BUILD } from '../../test/upgrade/released-program.ts';
import type { JavaClient, Servers } from '../peers/java-load.ts';
import { serversOf } from '../peers/mq-raft.ts';
import { startSecuredGroups, THREE_MACHINES } from '../secured-cluster.ts';

/** What a classic client sends with a queue selector has the type normal. */
const TOPICS = [
  ['bench'],
  ['bench-paced'],
  ['bench-backlog'],
  ['bench-fifo', '--type', 'fifo,normal'],
];

/** All of a cluster's sends can pile up at its slowest broker group, and the classic client gives up after 3 s. */
const IN_FLIGHT_PER_GROUP = 128;

/** V8's four helper threads would leave the main thread a fifth of the quota, and a leader would miss its heartbeats. */
const ONE_HELPER_THREAD = '--v8-pool-size=1';

export interface ScaledCluster {
  readonly groupCount: number;
  /** By node id. */
  readonly brokerPids: ReadonlyMap<string, number>;
  /** A client gets the name server, or the gRPC addresses of the first group. */
  serversFor(client: JavaClient): Servers;
}

export async function startScaledCluster(owner: Owner, groupCount: number): Promise<ScaledCluster> {
  process.env['NODE_OPTIONS'] = ONE_HELPER_THREAD;
  const security = { isEnforced: true, hasTls: true };
  const { groups, keyPath } = await startSecuredGroups(owner, security, groupCount, THREE_MACHINES);
  const common = ['--namesrv', groups[0].nameServer, '--credentials', keyPath, '--timeout', '30s'];
  for (const words of TOPICS) {
    const args = [join(THIS_BUILD, 'mq-raft.js'), 'topic', 'create', ...words, ...common];
    process.stderr.write((await promisify(execFile)(process.execPath, args)).stdout);
  }
  const brokerPids = new Map(
    groups.flatMap((group) =>
      group.nodes.map(({ nodeId }) => [nodeId, group.pidOf(nodeId)] as const),
    ),
  );
  return {
    groupCount,
    brokerPids,
    serversFor: (client) => ({
      address: serversOf(groups[0], client).address,
      pids: [...brokerPids.values()],
      groupCount,
      inFlight: groupCount * IN_FLIGHT_PER_GROUP,
    }),
  };
}
