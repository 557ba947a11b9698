/** The state that a replica keeps in each role, and drops when the role ends. */
import type { LogIndex, NodeId } from '../base/units.ts';
import type { EntryId } from './entry.ts';
import type { Progress } from './progress.ts';
import type { ReadRounds } from './read-rounds.ts';

export type RoleState =
  | { readonly kind: 'follower' }
  | PreCandidateState
  | { readonly kind: 'candidate'; readonly votes: Map<NodeId, boolean> }
  | LeaderState;

export interface PreCandidateState {
  readonly kind: 'preCandidate';
  readonly votes: Map<NodeId, boolean>;
  /** The longest log among the nodes that answered, ours included. */
  longest: EntryId;
  /** Some node, perhaps this one, had a torn tail after the last power cut. */
  hasSeenTornTail: boolean;
}

export interface LeaderState {
  readonly kind: 'leader';
  /** Every other member. */
  readonly peers: Map<NodeId, Progress>;
  readonly reads: ReadRounds;
  heartbeatElapsedTicks: number;
  /** The group counts as idle once this is an election timeout ago (idle.ts). */
  activeAtTicks: number;
  /**
   * Size of the entries above `applyingIndex`. Counted from there and not from the commit index, so
   * that the window also bounds what a slow disk of our own leaves behind a fast majority.
   */
  openSizeBytes: number;
  /** Our own durable index at the last tick, and when it last advanced or equalled the last index. */
  durableSeen: LogIndex;
  durableMovedAtTicks: number;
  handover: Handover | null;
  /** The tick since which the group has been healthy. */
  wellSinceTicks: number;
  /** As of the last tick: the voters that take our entries are too few for the two-site rule. */
  isSecondSiteMissing: boolean;
}

/** A transfer of leadership in progress. Proposals are refused until it completes or is aborted. */
export interface Handover {
  readonly to: NodeId;
  /** null if the leader began the transfer itself, so no caller waits for the outcome. */
  readonly tag: number | null;
  readonly startedAtTicks: number;
  /** The target has everything and was told to campaign. */
  isAsked: boolean;
}
