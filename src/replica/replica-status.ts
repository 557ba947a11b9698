/** Composes what operators see of a replica from core, store and peers. */
import { advance, LogIndex, type NodeId, type PhysicalOffset } from '../base/units.ts';
import type { CoreStatus } from '../raft/core-types.ts';
import { SEGMENT_HEADER_SIZE_BYTES } from '../raft/entry.ts';
import { standsBy } from '../raft/standbys.ts';
import type { CommitLog } from '../store/log/commit-log.ts';
import type { DerivedState } from '../store/state/derived-state.ts';
import { refusalsBy } from './peers/peer-refusals.ts';
import type { PeerLink } from './peers/peer-transport.ts';
import type { RaftLoop } from './raft-loop.ts';
import type { LogExtent, PeerStatus, ReplicaStatus } from './replica.ts';
import type { LogNeeds } from './snapshot/log-needs.ts';
import type { InstallStatus } from './snapshot/snapshot-status.ts';

export interface StatusSources {
  readonly core: CoreStatus;
  readonly log: Pick<CommitLog, 'identity' | 'recovered' | 'base'>;
  readonly state: Pick<DerivedState, 'appliedIndex' | 'logStart'>;
  readonly install: InstallStatus | null;
  readonly linkOf: (peer: NodeId) => PeerLink;
  readonly isRemoved: boolean;
  readonly loop: Pick<RaftLoop, 'building' | 'copyGuard' | 'stranding'>;
}

export function replicaStatus(sources: StatusSources): ReplicaStatus {
  const { core, log, state, install, linkOf, isRemoved, loop } = sources;
  const awaitedVoters = loop.copyGuard.awaited;
  const { membership } = core;
  const { identity, recovered, base } = log;
  const peers = membership.membership.members.filter(({ nodeId }) => nodeId !== core.self);
  return {
    nodeId: identity.nodeId,
    clusterId: identity.clusterId,
    groupId: identity.groupId,
    storeUuid: identity.storeUuid,
    bootId: recovered.bootIds[0] ?? '',
    role: core.role,
    term: core.term,
    leader: core.leader,
    ...(core.isLeaderSilent && { isLeaderSilent: true }),
    lastIndex: core.lastIndex,
    durableIndex: core.durableIndex,
    commitIndex: core.commitIndex,
    endOffset: core.endOffset,
    // The core counts the entries of a pending snapshot as applied, but they are not visible yet.
    appliedIndex: LogIndex(Math.min(core.appliedIndex, state.appliedIndex)),
    firstIndex: LogIndex(core.baseIndex + 1),
    logStart: state.logStart,
    keptBytes: core.endOffset - (base.desc?.endOffset ?? 0),
    install,
    ...(loop.building.isOwn && { isBuilding: true }),
    ...(awaitedVoters.length > 0 && { awaitedVoters }),
    ...(loop.stranding.isStranded && { isStranded: true }),
    membership,
    isMembershipCommitted: membership.index <= core.commitIndex,
    transferTo: core.transferTo,
    isDiskStalled: core.isDiskStalled,
    isSecondSiteMissing: core.isSecondSiteMissing,
    supersededBy: core.supersededBy,
    refusedBy: refusalsBy(membership.membership, core.self, linkOf),
    isRemoved,
    peers: peers.map(({ nodeId }) => peerStatus(nodeId, sources)),
  };
}

/** The other members, without standbys. */
export function servingPeersOf({ peers, membership }: ReplicaStatus): readonly PeerStatus[] {
  return peers.filter(({ nodeId }) => !standsBy(membership.membership, nodeId));
}

/** @param needs null: nothing may be removed */
export function logExtentOf(
  log: Pick<CommitLog, 'segmentStarts'>,
  endOffset: PhysicalOffset,
  needs: LogNeeds | null,
): LogExtent {
  const segments = log.segmentStarts().map(({ firstIndex, physicalOffset }) => ({
    firstIndex,
    physicalOffset: advance(physicalOffset, SEGMENT_HEADER_SIZE_BYTES),
  }));
  return { segments, endOffset, removableBefore: needs?.removableBefore ?? LogIndex(0) };
}

function peerStatus(nodeId: NodeId, { core, linkOf, loop }: StatusSources): PeerStatus {
  const { connected, isReachable, bootId, addresses } = linkOf(nodeId);
  const progress = core.peers.find((peer) => peer.nodeId === nodeId);
  return {
    nodeId,
    connected,
    isReachable,
    bootId,
    addresses,
    matchIndex: progress?.matchIndex ?? null,
    lagBytes: progress?.lagBytes ?? null,
    ...(progress?.matchEndOffset !== undefined && { matchEndOffset: progress.matchEndOffset }),
    isActive: progress?.isActive ?? null,
    isDiskStalled: progress?.isDiskStalled ?? false,
    ...(progress !== undefined && loop.building.isPeer(nodeId) && { isBuilding: true }),
  };
}
