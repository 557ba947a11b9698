/**
 * Decides whether a group that has lost its majority can continue, from which directory, and what may be lost.
 * Pure: survivor.ts has read the disks.
 *
 * Entries that a survivor proves committed are kept. The lost majority may have committed more than any survivor
 * saw. All of that was stored between the last message proven committed and the moment of the loss, as far as the
 * clocks agree. The bound is therefore what the group would have accepted in that time at its last rate. It is an
 * estimate: at k times the rate, the loss is k times as large.
 */
import { CLUSTER_ID, CLUSTER_ID_RULE, clusterNameOf } from '../../../base/cluster-name.ts';
import { LogIndex, type NodeId, Term } from '../../../base/units.ts';
import { locationOf } from '../../../protocol/requests/sites.ts';
import { isJoint, type Membership } from '../../../raft/membership.ts';
import { withAims } from '../../../raft/sites.ts';
import type { Survivor } from './survivor.ts';

export interface LossBound {
  /** All entries up to this index are committed, and are kept. */
  readonly provenIndex: LogIndex;
  /** All entries up to this index are kept, acknowledged or not. */
  readonly keptIndex: LogIndex;
  readonly messagesPerSecond: number;
  /** Time from the last message proven committed to the loss; null if no message gives a time. */
  readonly unseenMs: number | null;
  /** The most messages that can be lost at that rate in that time. */
  readonly messagesMax: number;
}

export interface RecoveryPlan {
  readonly winner: Survivor;
  /** The survivors, best first. */
  readonly ranking: readonly Survivor[];
  readonly loss: LossBound;
  readonly newClusterId: string;
  readonly newTerm: Term;
  readonly membership: Membership;
  /** The removed members; their ids are never used again. */
  readonly lost: readonly NodeId[];
}

export type RecoveryVerdict =
  | { readonly kind: 'plan'; readonly plan: RecoveryPlan }
  | {
      readonly kind: 'refused';
      readonly ranking: readonly Survivor[];
      readonly problems: readonly string[];
    };

export interface RecoveryChoices {
  /** When the other members were lost, according to the operator. */
  readonly lostAtMs: number;
  /** null derives the id from the old one (`nextClusterId`). */
  readonly newClusterId: string | null;
}

/** Two survivors that hold different entries at an index. */
export interface Disagreement {
  readonly a: NodeId;
  readonly b: NodeId;
  readonly index: LogIndex;
}

/** The undamaged survivors, best first: by last term, then by length, as in an election (Raft 5.4.1). */
export function ranked(survivors: readonly Survivor[]): readonly Survivor[] {
  const rank = ({ problem }: Survivor): number => (problem === null ? 0 : 1);
  return survivors.toSorted(
    (a, b) => rank(a) - rank(b) || b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex,
  );
}

/**
 * The index up to which two logs must agree: the better one must hold what the worse one proves committed (Raft
 * 5.4). Beyond it, the worse one may hold the tail of a deposed leader. null if nothing is proven, or the better
 * log is too short to compare.
 */
export function comparedIndex(better: Survivor, worse: Survivor): LogIndex | null {
  const index = worse.provenCommitIndex;
  return index === 0 || index > better.lastIndex ? null : index;
}

export function planRecovery(
  survivors: readonly Survivor[],
  disagreements: readonly Disagreement[],
  choices: RecoveryChoices,
): RecoveryVerdict {
  const ranking = ranked(survivors);
  const winner = ranking[0];
  if (winner === undefined)
    return { kind: 'refused', ranking, problems: ['no directory is given'] };
  const members = membershipBefore(winner);
  const newClusterId = choices.newClusterId ?? nextClusterId(winner.clusterId);
  const problems = [
    ...strangersAmong(ranking),
    ...unusable(winner),
    ...disagreementTexts(disagreements),
    ...behindProof(winner, ranking),
    ...needless(members, ranking),
    ...(CLUSTER_ID.test(newClusterId)
      ? []
      : [`'${newClusterId}' is not a valid cluster id: ${CLUSTER_ID_RULE}`]),
    ...(newClusterId === winner.clusterId
      ? ['the new cluster id must differ from the old one, or the lost nodes could rejoin']
      : []),
  ];
  if (problems.length > 0) return { kind: 'refused', ranking, problems };
  const lost = allIds(members).filter((id) => id !== winner.nodeId);
  return {
    kind: 'plan',
    plan: {
      winner,
      ranking,
      loss: lossOf(winner, ranking, choices),
      newClusterId,
      newTerm: Term(Math.max(...ranking.map(({ term }) => term)) + 1),
      membership: aloneIn(members, winner),
      lost,
    },
  };
}

/** Placeholder address for a member that no log entry names. */
export const UNKNOWN_ADDRESS = 'unknown:1';

/** The membership in the log; if it never changed, the survivor and all peers that it has met. */
export function membershipBefore(survivor: Survivor): Membership {
  if (survivor.membership !== null) return survivor.membership;
  const { nodeId, storeUuid, peersMet } = survivor;
  const ids = [nodeId, ...peersMet].toSorted();
  return {
    members: ids.map((id) => ({
      nodeId: id,
      storeUuid: id === nodeId ? storeUuid : null,
      raftAddress: UNKNOWN_ADDRESS,
      priority: 0,
    })),
    voters: ids,
    outgoing: [],
    learners: [],
    removed: [],
  };
}

export function aloneIn(before: Membership, { nodeId, storeUuid }: Survivor): Membership {
  const own = before.members.find((member) => member.nodeId === nodeId);
  const lost = allIds(before).filter((id) => id !== nodeId && !before.removed.includes(id));
  const alone = {
    members: [
      {
        nodeId,
        storeUuid,
        raftAddress: own?.raftAddress ?? UNKNOWN_ADDRESS,
        priority: own?.priority ?? 0,
        ...locationOf(own ?? {}),
      },
    ],
    voters: [nodeId],
    outgoing: [],
    learners: [],
    removed: [...before.removed, ...lost],
  };
  return withAims(alone, before.policy);
}

function allIds({ members }: Membership): readonly NodeId[] {
  return members.map(({ nodeId }) => nodeId);
}

function strangersAmong(ranking: readonly Survivor[]): string[] {
  const [first, ...others] = ranking;
  if (first === undefined) return [];
  const problems = others
    .filter(({ clusterId, groupId }) => clusterId !== first.clusterId || groupId !== first.groupId)
    .map(
      ({ directory, clusterId, groupId }) =>
        `${directory} belongs to broker group ${groupId} of ${clusterId}, not to ${first.groupId} of ${first.clusterId}`,
    );
  const ids = ranking.map(({ nodeId }) => nodeId);
  const twice = ids.filter((id, i) => ids.indexOf(id) !== i);
  return [...problems, ...twice.map((id) => `two directories belong to ${id}: one is a copy`)];
}

function unusable({ directory, problem, lastIndex }: Survivor): string[] {
  if (problem !== null)
    return [`no directory could be started; the best, ${directory}: ${problem}`];
  return lastIndex === 0 ? [`${directory} holds no entry: there is nothing to recover`] : [];
}

function disagreementTexts(disagreements: readonly Disagreement[]): string[] {
  return disagreements.map(
    ({ a, b, index }) =>
      `${a} and ${b} hold different entries at or below entry ${index}, which is proven committed: one of them is damaged, or belongs to another broker group`,
  );
}

/** Refuses a winner that lacks entries which another survivor proves committed. */
function behindProof({ nodeId, lastIndex }: Survivor, ranking: readonly Survivor[]): string[] {
  return ranking
    .filter(({ provenCommitIndex }) => provenCommitIndex > lastIndex)
    .map(
      (other) =>
        `${other.nodeId} proves entry ${other.provenCommitIndex} committed, but the best log, of ${nodeId}, ends with entry ${lastIndex}: repair ${other.nodeId} first`,
    );
}

/** A surviving majority needs no recovery, and a recovery would split the group. */
function needless(membership: Membership, ranking: readonly Survivor[]): string[] {
  const left = ranking.filter(({ problem }) => problem === null).map(({ nodeId }) => nodeId);
  const sets = isJoint(membership) ? [membership.voters, membership.outgoing] : [membership.voters];
  const isQuorum = sets.every(
    (set) => 2 * left.filter((id) => set.includes(id)).length > set.length,
  );
  if (!isQuorum) return [];
  const voters = membership.voters.join(', ');
  return [
    `${left.join(' and ')} are a majority of the voters {${voters}}: start them; no recovery is needed`,
  ];
}

export function lossOf(
  winner: Survivor,
  ranking: readonly Survivor[],
  { lostAtMs }: RecoveryChoices,
): LossBound {
  const { traffic, lastIndex } = winner;
  const proven = Math.max(...ranking.map(({ provenCommitIndex }) => provenCommitIndex));
  const { provenAtMs } = traffic;
  const unseenMs = provenAtMs === null ? null : Math.max(0, lostAtMs - provenAtMs);
  return {
    provenIndex: LogIndex(Math.min(proven, lastIndex)),
    keptIndex: lastIndex,
    messagesPerSecond: traffic.messagesPerSecond,
    unseenMs,
    messagesMax: Math.ceil(((unseenMs ?? 0) / 1_000) * traffic.messagesPerSecond),
  };
}

const NAME_LENGTH_MAX = 64;

/** `payments`, `payments-r1`, `payments-r2`: the id shows that a recovery took place. */
export function nextClusterId(clusterId: string): string {
  const name = clusterNameOf(clusterId);
  const [, stem = name, number = '0'] = /^(.*)-r(\d{1,6})$/.exec(name) ?? [];
  const ending = `-r${Number(number) + 1}`;
  return `${stem.slice(0, NAME_LENGTH_MAX - ending.length)}${ending}`;
}
