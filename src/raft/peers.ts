/** The leader's view of the other members: one `Progress` each, in step with the membership. */
import { advance, type NodeId } from '../base/units.ts';
import type { CoreState } from './core-state.ts';
import type { PeerProgress } from './core-types.ts';
import { SNAPSHOT_PATIENCE_TICKS } from './limits.ts';
import { isStandby, isVoter } from './membership.ts';
import { Progress } from './progress.ts';
import type { LeaderState } from './role-state.ts';

/** Creates the progress of each peer at the start of a leadership. */
export function peersOf(state: CoreState): Map<NodeId, Progress> {
  return new Map(otherMembers(state).map((peer) => [peer, newProgress(state, peer)]));
}

/** After a change of membership: probes new members and forgets removed ones. */
export function trackMembers(state: CoreState, leader: LeaderState): void {
  const others = otherMembers(state);
  for (const peer of others) {
    if (!leader.peers.has(peer)) leader.peers.set(peer, newProgress(state, peer));
  }
  if (!state.rules.forgetsRemovedPeers()) return;
  for (const peer of leader.peers.keys()) {
    if (!others.includes(peer)) leader.peers.delete(peer);
  }
}

export function lagBytesOf(state: CoreState, progress: Progress): number {
  const { log } = state;
  if (progress.matchIndex < log.baseIndex) return log.endOffset;
  return log.endOffset - log.endOffsetOf(progress.matchIndex);
}

export function peerStatuses(state: CoreState): readonly PeerProgress[] {
  const { role, nowTicks } = state;
  if (role.kind !== 'leader') return [];
  const { membership } = state.membership;
  return [...role.peers].map(([nodeId, progress]) => ({
    nodeId,
    matchIndex: progress.matchIndex,
    nextIndex: progress.nextIndex,
    state: progress.state,
    lagBytes: lagBytesOf(state, progress),
    ...(isStandby(membership, nodeId) && matchEndOf(state, progress)),
    isLearner: !isVoter(membership, nodeId),
    isActive: progress.isActive(nowTicks),
    isDiskStalled: progress.isDiskStalled,
  }));
}

function matchEndOf({ log }: CoreState, { matchIndex }: Progress) {
  const isRecent = matchIndex >= Math.max(log.baseIndex, log.lastOldIndex);
  return isRecent && { matchEndOffset: log.endOffsetOf(matchIndex) };
}

function otherMembers(state: CoreState): readonly NodeId[] {
  const { members } = state.membership.membership;
  return members.map(({ nodeId }) => nodeId).filter((nodeId) => nodeId !== state.self);
}

function newProgress(state: CoreState, peer: NodeId): Progress {
  const { config, log, nowTicks } = state;
  const limits = {
    inflightCountMax: config.inflightCountMax,
    inflightSizeBytesMax: config.inflightSizeBytesMax,
    /** The patience must exceed the round trip, or a whole window is sent again while it is still in flight. */
    get patienceTicks() {
      return isFar(state, peer) ? config.electionTimeoutTicksMin : config.heartbeatTicks;
    },
    lostLogTicks: config.electionTimeoutTicksMax,
    snapshotPatienceTicks: SNAPSHOT_PATIENCE_TICKS,
    activeTicks: config.electionTimeoutTicksMin,
  };
  return new Progress(limits, advance(log.lastIndex, 1), nowTicks);
}

function isFar({ membership: { membership }, self }: CoreState, peer: NodeId): boolean {
  const regionOf = (id: NodeId) => membership.members.find(({ nodeId }) => nodeId === id)?.region;
  return isStandby(membership, peer) || regionOf(peer) !== regionOf(self);
}
