/**
 * Plans a restored cluster from a backup's manifest and the operator's choices (ADR-8). Pure.
 *
 * It is a new cluster, with its own id, stores and members. Its log is that of the backup, followed by its pauses
 * and a config entry in a new term. Every member is created with this log, so it is committed whichever members
 * start first. Node ids of the old cluster are not reused: the old config entries stay in the log and pin them to
 * their old stores.
 */

import { createHash } from 'node:crypto';
import { CLUSTER_ID, CLUSTER_ID_RULE, clusterNameOf } from '../../../base/cluster-name.ts';
import { NodeId, Term } from '../../../base/units.ts';
import { PAUSES, type Pause } from '../../../protocol/admin/pause.ts';
import { type Membership, NODE_IDS_REMOVED_MAX } from '../../../raft/membership.ts';
import { problemOf } from '../../../raft/membership-change.ts';
import { withAims } from '../../../raft/sites.ts';
import { encodeManifest, type Manifest } from '../backup/manifest.ts';

export interface RestoreChoices {
  readonly clusterId: string;
  readonly members: readonly { readonly nodeId: string; readonly raftAddress: string }[];
  /** The only member whose directory is created; null for all. */
  readonly only: string | null;
  /** The parent of the members' directories. */
  readonly directory: string;
  /** Whether timers are paused too; deletion always is. Default: false. */
  readonly pausesTimers?: boolean;
}

export interface RestoredMember {
  readonly nodeId: NodeId;
  readonly raftAddress: string;
  readonly storeUuid: string;
  readonly directory: string;
}

export interface RestorePlan {
  readonly manifest: Manifest;
  readonly clusterId: string;
  readonly term: Term;
  readonly membership: Membership;
  readonly paused: readonly Pause[];
  readonly members: readonly RestoredMember[];
  /** The members whose directories this run creates. */
  readonly made: readonly RestoredMember[];
}

export type RestoreVerdict =
  | { readonly kind: 'plan'; readonly plan: RestorePlan }
  | { readonly kind: 'refused'; readonly problems: readonly string[] };

const WORD = /^[A-Za-z0-9_-]{1,64}$/;
/** The largest founding membership (config/broker-settings.ts). */
const MEMBERS_MAX = 9;

export function planRestore(manifest: Manifest, choices: RestoreChoices): RestoreVerdict {
  const problems = problemsOf(manifest, choices);
  if (problems.length > 0) return { kind: 'refused', problems };
  const { clusterId, directory, only } = choices;
  const paused = PAUSES.filter((pause) => pause === 'deletion' || choices.pausesTimers === true);
  const members = choices.members
    .map(({ nodeId, raftAddress }) => ({
      nodeId: NodeId(nodeId),
      raftAddress,
      storeUuid: storeUuidOf(manifest, [clusterId, nodeId, ...paused]),
      directory: `${directory}/${nodeId}`,
    }))
    .toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  const bare = {
    members: members.map(({ nodeId, storeUuid, raftAddress }) => ({
      nodeId,
      storeUuid,
      raftAddress,
      priority: 0,
    })),
    voters: members.map(({ nodeId }) => nodeId),
    outgoing: [],
    learners: [],
    removed: usedIds(manifest),
  };
  const membership = withAims(bare, manifest.membership.membership.policy);
  const problem = problemOf(membership);
  if (problem !== null) return { kind: 'refused', problems: [problem] };
  const made = members.filter(({ nodeId }) => only === null || nodeId === only);
  const term = Term(manifest.last.term + 1);
  return { kind: 'plan', plan: { manifest, clusterId, term, membership, paused, members, made } };
}

/** Whether the group takes the place of the backed-up one in its cluster. */
export function rejoins({ clusterId, manifest }: RestorePlan): boolean {
  return clusterNameOf(clusterId) === clusterNameOf(manifest.identity.clusterId);
}

/** The ids of all nodes that were ever members of the old cluster. */
export function usedIds({ membership }: Pick<Manifest, 'membership'>): readonly NodeId[] {
  const { members, removed } = membership.membership;
  return [...removed, ...members.map(({ nodeId }) => nodeId)];
}

function problemsOf(manifest: Manifest, { clusterId, members, only }: RestoreChoices): string[] {
  const problems: string[] = [];
  const old = manifest.identity.clusterId;
  if (!CLUSTER_ID.test(clusterId))
    problems.push(`'${clusterId}' is not a valid cluster id: ${CLUSTER_ID_RULE}`);
  if (clusterId === old) {
    problems.push(`${old} is the cluster that was backed up: its members could join the new one`);
  }
  if (members.length === 0 || members.length > MEMBERS_MAX) {
    problems.push(`${members.length} members: a broker group has 1 to ${MEMBERS_MAX}`);
  }
  const ids = members.map(({ nodeId }) => nodeId);
  const used: readonly string[] = usedIds(manifest);
  for (const [i, id] of ids.entries()) {
    if (!WORD.test(id))
      problems.push(`'${id}' is not a valid node id: use 1 to 64 of A-Z a-z 0-9 _ -`);
    if (ids.indexOf(id) !== i) problems.push(`${id} is named twice`);
    if (used.includes(id)) {
      problems.push(
        `${id} was a node of ${old}, and a node id is used only once: give it another one`,
      );
    }
  }
  if (only !== null && !ids.includes(only))
    problems.push(`${only} is not one of ${ids.join(', ')}`);
  if (used.length > NODE_IDS_REMOVED_MAX) {
    problems.push(
      `${used.length} nodes were members, but at most ${NODE_IDS_REMOVED_MAX} former node ids can be recorded`,
    );
  }
  return problems;
}

/**
 * Derived from the inputs, so that members restored one by one on their own machines agree on all store uuids,
 * while any other restore gets different ones. The pauses are an input, because logs that differ in them must never
 * meet.
 */
function storeUuidOf(manifest: Manifest, choices: readonly string[]): string {
  const hash = createHash('sha256').update(encodeManifest(manifest));
  const digits = hash.update(`\0${choices.join('\0')}`).digest('hex');
  // An RFC 9562 UUID of version 8 (custom).
  const variant = ((Number.parseInt(digits.charAt(16), 16) % 4) + 8).toString(16);
  const parts = [
    digits.slice(0, 8),
    digits.slice(8, 12),
    `8${digits.slice(13, 16)}`,
    `${variant}${digits.slice(17, 20)}`,
    digits.slice(20, 32),
  ];
  return parts.join('-');
}
