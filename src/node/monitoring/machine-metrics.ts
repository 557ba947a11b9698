/** Where a node and its peers run, so that alert rules can report a machine or a disk once for all its brokers. */
import { machineOf } from '../../base/machine.ts';
import { isVoter } from '../../raft/membership.ts';
import type { ReplicaStatus } from '../../replica/replica.ts';
import type { MetricsText } from './metrics-text.ts';

/** @param device the file system of the `mqraft_disk_*` metrics */
export function writeMachines(text: MetricsText, status: ReplicaStatus, device = ''): void {
  const { clusterId: cluster, nodeId: self, peers } = status;
  const { membership } = status.membership;
  const own = membership.members
    .filter(({ nodeId }) => nodeId === self)
    .map(({ raftAddress }) => ({
      labels: { cluster, machine: machineOf(raftAddress), device },
      value: 1,
    }));
  text.gauge('mqraft_machine_info', 'Always 1.', own);
  // Other learners may never have been started.
  const others = membership.members.flatMap(({ isStandby, nodeId, raftAddress }) => {
    const peer = peers.find((each) => each.nodeId === nodeId);
    if (peer === undefined || !(isStandby || isVoter(membership, nodeId))) return [];
    const role = isStandby ? 'standby' : 'voter';
    const labels = { cluster, machine: machineOf(raftAddress), peer: nodeId, role };
    return { labels, value: peer.connected ? 1 : 0 };
  });
  text.gauge('mqraft_raft_peer_connected', 'Whether a voter or standby is connected.', others);
}
