/**
 * Plans how a group continues when all its members lack the same entries (ADR-9): one directory goes on alone,
 * under another cluster id, with a log that starts after the loss. Pure: the disks were read before.
 *
 * If a segment of the directory starts after all its damage, the log starts there and keeps those messages.
 * Otherwise it starts after the last file, and all messages are given up. Either way the state comes from a
 * snapshot at or after the loss, so all effects of the lost entries other than their messages are kept.
 */
import { CLUSTER_ID, CLUSTER_ID_RULE } from '../../../base/cluster-name.ts';
import { LogIndex, type NodeId, Term } from '../../../base/units.ts';
import { CHAIN_SEED } from '../../../protocol/log/entry-codec.ts';
import type { SnapshotDesc } from '../../../raft/entry.ts';
import { isJoint, type LoggedMembership, type Membership } from '../../../raft/membership.ts';
import type { LogBase, Tip } from '../../log/commit-log.ts';
import { decodeBaseFile, ORIGIN, tipOfBase } from '../../log/segments/log-base.ts';
import type { StoreView } from '../inspect/store-view.ts';
import { type DirectoryLog, endOfFiles, termAt } from './directory-log.ts';
import { countIn, type EntryRange } from './entry-marks.ts';
import type { FoundSnapshot } from './found-snapshot.ts';
import { conflictIn, LogUnion, nodeOf } from './log-union.ts';
import {
  aloneIn,
  type LossBound,
  lossOf,
  membershipBefore,
  nextClusterId,
  type RecoveryChoices,
  UNKNOWN_ADDRESS,
} from './recovery-plan.ts';

export interface LossEvidence {
  readonly logs: readonly DirectoryLog[];
  /** An intact snapshot at or after the last entry of the range. */
  readonly snapshot: FoundSnapshot;
  /** What the operator gives up. */
  readonly accepted: EntryRange;
  /** Members that never come back, as the operator says. */
  readonly declaredLost: readonly NodeId[];
  readonly choices: LossChoices;
}

export interface LossChoices extends RecoveryChoices {
  /** Address of the surviving node, needed if no remaining entry names it. */
  readonly raftAddress: string | null;
}

export interface LossPlan {
  /** The directory with which the group continues. */
  readonly winner: DirectoryLog;
  readonly union: LogUnion;
  readonly snapshot: FoundSnapshot;
  /** The unreadable entries among those that the snapshot covers. */
  readonly lost: readonly EntryRange[];
  /** The group is known to have committed up to this index. */
  readonly provenIndex: LogIndex;
  /** The first entry of the old log that stays; null: none does. */
  readonly keptFrom: LogIndex | null;
  /** Last entry of the old log whose effect is kept. */
  readonly lastIndex: LogIndex;
  /** The base of the new log. */
  readonly base: NewBase;
  /** The new entries are appended after this one. */
  readonly tip: Tip;
  readonly newClusterId: string;
  readonly newTerm: Term;
  readonly membership: Membership;
  /** The removed members; their ids are never used again. */
  readonly out: readonly NodeId[];
  /** What the lost members may have acknowledged in addition; null if a majority of directories was given. */
  readonly bound: LossBound | null;
}

export type LossPlanVerdict =
  | { readonly kind: 'plan'; readonly plan: LossPlan }
  | { readonly kind: 'refused'; readonly problems: readonly string[] };

export function planLoss(evidence: LossEvidence): LossPlanVerdict {
  const { logs, snapshot, accepted, choices } = evidence;
  const ranking = logs.toSorted(byWorth);
  const winner = ranking[0];
  if (winner === undefined) return { kind: 'refused', problems: ['no directory is given'] };
  const { survivor, kept } = winner;
  const union = new LogUnion(winner, ranking.slice(1));
  const { appliedIndex, logStart } = snapshot.info;
  const lastIndex = lastIndexOf(winner, union, appliedIndex);
  const provenIndex = LogIndex(
    Math.max(appliedIndex, ...logs.map((log) => log.survivor.provenCommitIndex)),
  );
  const lost = union.lostIn({ from: logStart.index, to: lastIndex });
  const newClusterId = choices.newClusterId ?? nextClusterId(survivor.clusterId);
  const problems = [
    ...conflictsAmong(ranking, provenIndex),
    ...outsideOf(accepted, lost),
    ...endProblems(winner, ranking, provenIndex, lastIndex),
    ...snapshotProblems(winner, snapshot),
    ...nameProblems(newClusterId, survivor.clusterId),
  ];
  if (problems.length > 0) return { kind: 'refused', problems };
  const newTerm = Term(Math.max(...logs.map((log) => log.survivor.term)) + 1);
  const before = newestMembership(logs, lastIndex) ?? {
    index: LogIndex(0),
    membership: membershipBefore(survivor),
  };
  const membership = aloneAmong(before.membership, evidence, winner);
  if (membership === null) return { kind: 'refused', problems: [addressProblem(winner)] };
  const base =
    kept === null
      ? newBase(winner, lastIndex, membership, snapshot)
      : baseOfKept(winner, kept.base, logs, before);
  return {
    kind: 'plan',
    plan: {
      winner,
      union,
      snapshot,
      lost,
      provenIndex,
      lastIndex,
      base,
      newClusterId,
      newTerm,
      membership,
      keptFrom: kept === null ? null : LogIndex(kept.base.index + 1),
      tip: kept === null ? tipOfBase(base) : kept.tip,
      out: membership.removed,
      bound: hasMajority(before.membership, ranking)
        ? null
        : lossOf(
            survivor,
            ranking.map((log) => log.survivor),
            choices,
          ),
    },
  };
}

/** Checks the id against the same pattern as restore-plan.ts. */

function nameProblems(newClusterId: string, oldClusterId: string): string[] {
  if (!CLUSTER_ID.test(newClusterId)) {
    return [`'${newClusterId}' is not a valid cluster id: ${CLUSTER_ID_RULE}`];
  }
  if (newClusterId !== oldClusterId) return [];
  return ['the new cluster id must differ from the old one, or the other nodes could rejoin'];
}

/** Orders logs as an election would (Raft 5.4.1); among equal ones, the one that gives up least comes first. */
function byWorth(a: DirectoryLog, b: DirectoryLog): number {
  const lastTerm = ({ terms }: DirectoryLog): number => terms.at(-1)?.term ?? 0;
  const givesUp = ({ kept }: DirectoryLog): number => kept?.base.index ?? Number.MAX_SAFE_INTEGER;
  return lastTerm(b) - lastTerm(a) || lastOf(b) - lastOf(a) || givesUp(a) - givesUp(b);
}

function lastOf({ kept, marks }: DirectoryLog): LogIndex {
  return kept?.tip.index ?? marks.lastGood;
}

/** After the snapshot, entries count as long as they follow each other; the rest may be a torn tail. */
function lastIndexOf(
  { kept, marks }: DirectoryLog,
  union: LogUnion,
  appliedIndex: LogIndex,
): LogIndex {
  const end = kept?.tip.index ?? marks.lastGood;
  if (kept !== null || end <= appliedIndex) return LogIndex(Math.max(end, appliedIndex));
  const [gap] = union.lostIn({ from: LogIndex(appliedIndex + 1), to: end });
  return gap === undefined ? end : LogIndex(gap.from - 1);
}

function conflictsAmong(logs: readonly DirectoryLog[], provenIndex: LogIndex): string[] {
  return logs.flatMap((a, i) =>
    logs.slice(i + 1).flatMap((b) => {
      const end = Math.min(provenIndex, a.marks.lastGood, b.marks.lastGood);
      const index = conflictIn(a.marks, b.marks, LogIndex(end));
      if (index === null) return [];
      return [
        `${nodeOf(a)} and ${nodeOf(b)} hold different entries ${index}, and entry ${provenIndex} is proven committed: one of them is damaged, or belongs to another broker group`,
      ];
    }),
  );
}

function outsideOf(accepted: EntryRange, lost: readonly EntryRange[]): string[] {
  const outside = lost.flatMap(({ from, to }) => [
    ...orderly(from, Math.min(to, accepted.from - 1)),
    ...orderly(Math.max(from, accepted.to + 1), to),
  ]);
  if (outside.length === 0) return [];
  const from = Math.min(accepted.from, ...outside.map((range) => range.from));
  const to = Math.max(accepted.to, ...outside.map((range) => range.to));
  const texts = outside.map((range) =>
    range.from === range.to ? `${range.from}` : `${range.from}-${range.to}`,
  );
  return [
    `entries ${texts.join(', ')} are also unreadable in every directory: --accept-loss ${from}-${to} gives them up, too`,
  ];
}

function orderly(from: number, to: number): readonly EntryRange[] {
  return from <= to ? [{ from: LogIndex(from), to: LogIndex(to) }] : [];
}

/** Entries that were committed or durable may be given up only if the operator names them. */
function endProblems(
  winner: DirectoryLog,
  logs: readonly DirectoryLog[],
  provenIndex: LogIndex,
  lastIndex: LogIndex,
): string[] {
  const unread = logs
    .filter(({ durableIndex, marks }) => durableIndex > marks.lastGood)
    .map(({ durableIndex }) => durableIndex);
  const needed = Math.max(provenIndex, winner.durableIndex, ...unread);
  if (needed <= lastIndex) return [];
  return [
    `the log ends with entry ${lastIndex}, but entry ${needed} was durable: the accepted loss must extend to ${needed}, with a snapshot at or after that entry`,
  ];
}

function snapshotProblems(winner: DirectoryLog, { path, info }: FoundSnapshot): string[] {
  const { appliedIndex, appliedTerm, logStart } = info;
  const isThere = winner.marks.isGood(appliedIndex);
  const term = isThere ? termAt(winner, appliedIndex) : appliedTerm;
  const problems: string[] = [];
  if (term !== appliedTerm) {
    problems.push(
      `${path} has term ${appliedTerm}, but entry ${appliedIndex} of ${nodeOf(winner)} has term ${term}: it belongs to another history`,
    );
  }
  if (winner.kept !== null && logStart.index > winner.kept.tip.index + 1) {
    problems.push(`${path} needs entries from ${logStart.index} on, which are missing`);
  }
  return problems;
}

function newestMembership(
  logs: readonly DirectoryLog[],
  lastIndex: LogIndex,
): LoggedMembership | null {
  const all = logs.flatMap(({ memberships }) => memberships);
  const valid = all.filter(({ index }) => index <= lastIndex).sort((a, b) => a.index - b.index);
  return valid.at(-1) ?? null;
}

/**
 * A lost entry may have added a member, so the peers that the directories remember count as members too.
 * @returns null if the address of the surviving node is unknown
 */
function aloneAmong(
  before: Membership,
  { logs, declaredLost, choices }: LossEvidence,
  { survivor }: DirectoryLog,
): Membership | null {
  const own = before.members.find(({ nodeId }) => nodeId === survivor.nodeId);
  const isKnown = own !== undefined && own.raftAddress !== UNKNOWN_ADDRESS;
  const raftAddress = isKnown ? own.raftAddress : choices.raftAddress;
  if (raftAddress === null) return null;
  const alone = aloneIn(before, survivor);
  const met = logs.flatMap((log) => [nodeOf(log), ...log.survivor.peersMet]);
  const out = new Set([...alone.removed, ...met, ...declaredLost]);
  out.delete(survivor.nodeId);
  const members = alone.members.map((member) => ({ ...member, raftAddress }));
  return { ...alone, members, removed: [...out] };
}

function addressProblem(log: DirectoryLog): string {
  return `no remaining entry has the address of ${nodeOf(log)}: give its --raft address with --addr`;
}

function baseOfKept(
  winner: DirectoryLog,
  { index, term, end, headerCrc }: Tip,
  logs: readonly DirectoryLog[],
  before: LoggedMembership,
): NewBase {
  const membership = newestMembership(logs, index) ?? {
    index: LogIndex(0),
    membership: before.membership,
  };
  const desc = { last: { index, term }, endOffset: end, membership };
  return { desc, headerCrc, ...placeOf(winner.view) };
}

/**
 * The log continues in a new segment, as if after a filler. The last kept entry may be unreadable; then nothing
 * chains to it.
 */
function newBase(
  { marks, view, terms, survivor }: DirectoryLog,
  lastIndex: LogIndex,
  membership: Membership,
  { info }: FoundSnapshot,
): NewBase {
  const isRead = marks.isGood(lastIndex);
  const known = isRead ? termAt({ terms }, lastIndex) : null;
  const term = known ?? (lastIndex === info.appliedIndex ? info.appliedTerm : survivor.term);
  return {
    desc: {
      last: { index: lastIndex, term },
      endOffset: endOfFiles(view),
      membership: { index: lastIndex, membership },
    },
    headerCrc: (isRead ? marks.headerCrcAt(lastIndex) : null) ?? CHAIN_SEED,
    ...placeOf(view),
    // The existing notes describe the old log.
    firstNote: (view.ring.newest?.sequence ?? 0) + 1,
  };
}

function placeOf({ base }: StoreView): Pick<NewBase, 'generation' | 'firstNote'> {
  const { found } = base;
  if (found.kind === 'refuse') return { generation: 0, firstNote: 0 };
  const { generation, firstNote } = found.record;
  return { generation, firstNote };
}

function hasMajority(membership: Membership, logs: readonly DirectoryLog[]): boolean {
  const ids = logs.map(nodeOf);
  const sets = isJoint(membership) ? [membership.voters, membership.outgoing] : [membership.voters];
  return sets.every((set) => 2 * set.filter((id) => ids.includes(id)).length > set.length);
}

/** The number of unreadable entries. */
export function lostCountOf({ lost }: Pick<LossPlan, 'lost'>): number {
  return countIn(lost);
}

/** The base of the new log in plain values, as stored in a task. */
export interface NewBase {
  readonly desc: SnapshotDesc;
  readonly headerCrc: number;
  readonly generation: number;
  /** Notes with a lower sequence belong to the old log. */
  readonly firstNote: number;
}

/**
 * Decodes the base from the bytes of a base file.
 * @param file if it holds no valid base, the log is taken to start at its origin
 */
export function oldBaseOf(file: Uint8Array): LogBase {
  const decoded = decodeBaseFile(file);
  return decoded.kind === 'base' ? decoded.record.base : ORIGIN;
}
