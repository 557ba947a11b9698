/** Queries a local cluster at its known addresses. */

import { AdminClient, createAdminCallClient } from '../../client/admin-client.ts';
import { createBrokerCallClient } from '../../client/broker-call-client.ts';
import { clusterStatus, type GroupStatus } from '../../client/cluster-status.ts';
import { MqClient } from '../../client/mq-client.ts';
import { type KnownNode, NodeDirectory } from '../../client/node-directory.ts';
import { stateOf } from '../../client/node-state.ts';
import type { Clock } from '../../io/clock.ts';

const TIMEOUT_MS = 5_000;

export function openDevClient(endpoints: readonly KnownNode[], clock: Clock): MqClient {
  const directory = new NodeDirectory({ nameServers: [], endpoints, clock });
  const timeoutMs = TIMEOUT_MS;
  return new MqClient({ directory, connect: createBrokerCallClient, clock, timeoutMs });
}

export function openDevAdmin(endpoints: readonly KnownNode[], clock: Clock): AdminClient {
  const directory = new NodeDirectory({ nameServers: [], endpoints, clock });
  const connect = createAdminCallClient;
  return new AdminClient({ directory, connect, clock, timeoutMs: TIMEOUT_MS, group: null });
}

/** Applies the option at each start, because the cluster has recorded the value from its first start. */
export async function applyAutoCreation(client: MqClient, isOn: boolean): Promise<void> {
  const [key, value] = ['auto-create-topics', String(isOn)];
  const { settings } = await client.askCatalogue({ kind: 'settingList' }, {});
  if (settings.every((row) => row.key !== key || row.value === value)) return;
  await client.askCatalogue({ kind: 'settingPut', key, value, isDryRun: false }, {});
}

/** For a cluster of one broker group. */
export async function standingOf(client: MqClient) {
  const [group] = (await clusterStatus(client)).groups;
  return { leader: group?.leader ?? null, isSettled: group !== undefined && isSettled(group) };
}

/**
 * Whether one node leads and all others follow it in its term. Nodes answer at different moments of an election, so
 * their individual health is not enough.
 */
export function isSettled({ leader, nodes }: GroupStatus): boolean {
  const term = nodes.find(({ nodeId }) => nodeId === leader)?.report?.term;
  return nodes.every((node) => {
    const { report, nodeId } = node;
    if (report === null || stateOf(node, null) !== 'ready' || report.term !== term) return false;
    return report.role === (nodeId === leader ? 'leader' : 'follower') && report.leader === leader;
  });
}
