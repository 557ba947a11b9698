/**
 * The state of all groups as their own nodes report it. Members that name servers do not know
 * (never started, or silent for long) are found through the peers of those that answer, so that a
 * node which is down is shown as down instead of missing.
 */

import { mapBounded } from '../base/map-bounded.ts';
import type { TaskReport } from '../base/task-progress.ts';
import { BrokerError, type NodeReport } from '../protocol/broker-api.ts';
import type { FailureReason } from '../protocol/failure-reason.ts';
import { withReason } from '../protocol/failures/reasons.ts';
import { chosenGroups } from './admin-client.ts';
import { NodeStarting } from './call-outcome.ts';
import { GROUPS_AT_ONCE_MAX } from './limits.ts';
import type { MqClient } from './mq-client.ts';
import type { KnownGroup, KnownNode, NameServerReport } from './node-directory.ts';

export interface ClusterStatus {
  readonly groups: readonly GroupStatus[];
  readonly nameServers: readonly NameServerReport[];
}

export interface GroupStatus {
  readonly cluster: string;
  readonly group: string;
  /** The node that reports itself as the serving leader; if several do, the one with the highest term. */
  readonly leader: string | null;
  readonly nodes: readonly MemberStatus[];
}

export interface MemberStatus {
  readonly nodeId: string;
  readonly raft: string;
  readonly grpc: string | null;
  readonly http: string | null;
  /** null: the node did not answer; see `why`. */
  readonly report: NodeReport | null;
  readonly why: string;
  /** The reason code of `why`. */
  readonly reason?: FailureReason;
  /** The node's long tasks; also present while the node is starting and has no report. */
  readonly tasks?: readonly TaskReport[] | undefined;
}

/** A group without a registered node has no nodes. @throws NoNodesKnown */
export async function clusterStatus(
  client: MqClient,
  signal?: AbortSignal,
  brokerGroup?: string,
): Promise<ClusterStatus> {
  const known = await chosenGroups(client.directory, brokerGroup);
  const groups = await mapBounded(known, GROUPS_AT_ONCE_MAX, (group) =>
    groupStatus(client, group, signal),
  );
  return { groups, nameServers: client.directory.nameServerReports };
}

async function groupStatus(
  client: MqClient,
  known: KnownGroup,
  signal?: AbortSignal,
): Promise<GroupStatus> {
  const refusals: BrokerError[] = [];
  const statusOf = (node: KnownNode) =>
    memberStatus(client, node, signal).catch((error: unknown): MemberStatus => {
      if (!(error instanceof BrokerError) || error.code !== 'unauthenticated') throw error;
      if (!client.directory.hasSeveral || error.reason?.code !== 'noUsersYet') refusals.push(error);
      const { raft, grpc, http } = node;
      return {
        nodeId: node.nodeId ?? raft,
        raft,
        grpc,
        http,
        report: null,
        why: error.message,
        ...withReason(error, 'reason'),
      };
    });
  const asked = await Promise.all(known.nodes.map(statusOf));
  const [refusal] = refusals;
  if (refusal !== undefined && asked.every(({ report }) => report === null)) throw refusal;
  const found = await Promise.all(peersBeyond(asked).map(statusOf));
  const nodes = withAddresses([...asked, ...found]);
  const some = nodes.find(({ report }) => report !== null)?.report;
  const leaders = nodes
    .filter(({ report }) => report?.serving === true)
    .sort((a, b) => (b.report?.term ?? 0) - (a.report?.term ?? 0));
  return {
    cluster: some?.clusterId ?? known.cluster,
    group: some?.groupId ?? known.group,
    leader: leaders[0]?.nodeId ?? null,
    nodes: [...nodes].sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1)),
  };
}

export async function memberStatus(
  client: MqClient,
  node: KnownNode,
  signal?: AbortSignal,
): Promise<MemberStatus> {
  const { raft, grpc, http } = node;
  const answer = await client.askNode(node, { kind: 'status' }, signal);
  if (answer instanceof BrokerError) {
    const [nodeId, why] = [node.nodeId ?? raft, answer.message];
    const tasks = answer instanceof NodeStarting ? answer.tasks : undefined;
    const { reason } = answer;
    return { nodeId, raft, grpc, http, report: null, why, ...(reason && { reason }), tasks };
  }
  const { status: report } = answer;
  return { nodeId: report.nodeId, raft, grpc, http, report, why: '', tasks: report.tasks };
}

function peersBeyond(asked: readonly MemberStatus[]): readonly KnownNode[] {
  const [ids, addresses] = [asked.map(({ nodeId }) => nodeId), asked.map(({ raft }) => raft)];
  const beyond = new Map<string, KnownNode>();
  for (const peer of asked.flatMap(({ report }) => report?.peers ?? [])) {
    if (ids.includes(peer.nodeId) || addresses.includes(peer.raftAddress ?? '')) continue;
    const known = beyond.get(peer.nodeId);
    if (known !== undefined && known.raft !== '') continue;
    beyond.set(peer.nodeId, {
      nodeId: peer.nodeId,
      raft: peer.raftAddress ?? '',
      grpc: peer.grpcAddress,
      http: peer.httpAddress,
    });
  }
  return [...beyond.values()];
}

/** Completes nodes that were given only by address with what their peers report. */
function withAddresses(nodes: readonly MemberStatus[]): readonly MemberStatus[] {
  const peers = nodes.flatMap(({ report }) => report?.peers ?? []);
  return nodes.map((node) => {
    const views = peers.filter(
      ({ nodeId, raftAddress }) => nodeId === node.nodeId || raftAddress === node.raft,
    );
    return {
      ...node,
      nodeId: views[0]?.nodeId ?? node.nodeId,
      grpc: node.grpc ?? views.find((view) => view.grpcAddress)?.grpcAddress ?? null,
      http: node.http ?? views.find((view) => view.httpAddress)?.httpAddress ?? null,
    };
  });
}
