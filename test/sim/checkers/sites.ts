/** S1 to S4: the two-site rule, and what must hold although a forced failover forks the history (ADR-26). */
import type { NodeId } from '../../../src/base/units.ts';
import type { Effect, Force } from '../../../src/raft/effects.ts';
import type { EntryId } from '../../../src/raft/entry.ts';
import { incarnationOf } from '../../../src/raft/incarnation.ts';
import type { Membership, SiteKind } from '../../../src/raft/membership.ts';
import type { Message } from '../../../src/raft/messages.ts';
import { show } from './entry-registry.ts';
import type { LogBook, NodeLog } from './log-book.ts';
import { holdsDurably, type NodeView } from './node-view.ts';
import type { Checker, Step } from './observers.ts';
import { setsOf } from './quorums.ts';
import type { InvariantId, Judge } from './violation.ts';

/** These assume one history. From the first fence on, S2 to S4 take their place. */
const OF_ONE_HISTORY: readonly InvariantId[] = [
  'I4',
  'I5',
  'I6',
  'I7',
  'I8',
  'I9',
  'I10',
  'G1',
  'O2',
  'O3',
];
/** Two failovers that do not know of each other may take one number, and then use the same terms. */
const OF_UNIQUE_TERMS: readonly InvariantId[] = ['I1', 'I3'];

/** S1: an entry under the two-site rule is on disks in two sites of each deciding set when it commits. */
export function twoSitesChecker(judge: Judge, nodes: readonly NodeView[], book: LogBook): Checker {
  return {
    stepped(step: Step): void {
      const ruled = ruledCommitOf(step, book);
      if (ruled === null) return;
      const { entry, membership, kind } = ruled;
      const holders = nodes.filter((node) => holdsDurably(node, entry)).map(({ id }) => id);
      for (const set of setsOf(membership)) {
        const holding = set.filter((id) => holders.includes(id));
        judge.require(sitesOf(membership, kind, holding).size >= 2, 'S1', () => {
          return `${step.node.id} commits ${show(entry)}, durable in one ${kind}: [${holding.join(' ')}]`;
        });
      }
    },
  };
}

/**
 * S2: the heir holds whatever a survivor of its history knew to be committed. If the survivors include all voters
 * outside one site, it also holds everything that was committed under the two-site rule.
 */
export function successorChecker(judge: Judge, book: LogBook): Checker {
  let ruled: ReturnType<typeof ruledCommitOf> = null;
  let isFirstFailOver = true;

  function requireHeld(node: NodeView, id: EntryId, whose: string): void {
    judge.require(holds(book.of(node), id), 'S2', () => {
      return `the heir ${node.id} lacks ${id.index}/${id.term}, committed ${whose}`;
    });
  }

  function requireSuccessor(node: NodeView, { survivors }: Force): void {
    // Among several histories, one must lose.
    if (survivors.some(({ last }) => incarnationOf(last.term) > 0)) return;
    for (const { nodeId, committed } of survivors) requireHeld(node, committed, `at ${nodeId}`);
    if (ruled === null || !isFirstFailOver) return;
    const { membership, kind, entry } = ruled;
    const lost = membership.voters.filter((id) => !survivors.some(({ nodeId }) => nodeId === id));
    if (sitesOf(membership, kind, lost).size <= 1) requireHeld(node, entry, 'in two sites');
  }

  return {
    stepped(step: Step): void {
      const { node, input, before, after } = step;
      if (input.kind === 'force' && after.lastIndex > before.lastIndex) {
        requireSuccessor(node, input);
        isFirstFailOver = false;
      }
      const now = ruledCommitOf(step, book);
      if (now !== null && now.entry.index > (ruled?.entry.index ?? 0)) ruled = now;
    },
  };
}

/**
 * S3: histories never mix. A node with a log enters an incarnation only by a fence, answers it only from disk,
 * campaigns in it only under its membership, and follows only a leader of the same failover.
 * S4: within one failover, everybody commits the same entries.
 */
export function historiesChecker(judge: Judge, book: LogBook): Checker {
  /** By node and incarnation: the tag of the fence. The founding history has 0. */
  const attempts = new Map<string, number>();
  const attemptsByNumber = new Map<number, number>();
  /** By attempt and index: the term. */
  const committed = new Map<string, number>();
  const attemptOf = (id: NodeId, { term }: Pick<Message, 'term'>): number =>
    attempts.get(`${id} ${incarnationOf(term)}`) ?? 0;

  function enter({ node, input, before, after }: Step): void {
    const number = incarnationOf(after.term);
    if (input.kind === 'fence') {
      judge.mute(OF_ONE_HISTORY);
      if ((attemptsByNumber.get(number) ?? input.tag) !== input.tag) judge.mute(OF_UNIQUE_TERMS);
      attemptsByNumber.set(number, input.tag);
      attempts.set(`${node.id} ${number}`, input.tag);
      return;
    }
    judge.require(before.lastIndex === 0, 'S3', () => {
      return `${node.id} takes its log into incarnation ${number} without a fence`;
    });
    if (input.kind === 'receive')
      attempts.set(`${node.id} ${number}`, attemptOf(input.from, after));
  }

  function requireAgreed({ node, before, after }: Step): void {
    const log = book.of(node);
    const from = Math.max(before.commitIndex + 1, log.base.last.index);
    for (let index = from; index <= after.commitIndex; index++) {
      const key = `${attemptOf(node.id, after)} ${index}`;
      const term = Number(log.termAt(index));
      judge.require((committed.get(key) ?? term) === term, 'S4', () => {
        return `${node.id} commits ${index}/${term}, another of its history ${index}/${committed.get(key)}`;
      });
      committed.set(key, term);
    }
  }

  return {
    emitted(node: NodeView, effect: Effect): void {
      if (effect.kind !== 'fenceResult' || effect.outcome.kind !== 'fenced') return;
      const attempt = attemptOf(node.id, node.disk.image.hardState);
      judge.require(attempt === effect.tag, 'S3', () => {
        return `${node.id} answers a fence that is not on its disk`;
      });
    },
    stepped(step: Step): void {
      const { node, input, before, after } = step;
      const number = incarnationOf(after.term);
      if (number !== incarnationOf(before.term)) enter(step);
      if (attempts.size === 0) return;
      if (after.commitIndex > before.commitIndex) requireAgreed(step);
      const own = after.membership.membership.incarnation?.number ?? 0;
      judge.require(after.role === 'follower' || own === number, 'S3', () => {
        return `${node.id} is ${after.role} in incarnation ${number}, under a membership of ${own}`;
      });
      if (input.kind !== 'receive' || after.leader !== input.from) return;
      judge.require(attemptOf(input.from, after) === attemptOf(node.id, after), 'S3', () => {
        return `${node.id} follows ${input.from}, the leader of another failover`;
      });
    },
  };
}

/** The newest entry that a leader commits in this step, if the two-site rule is in force there. */
function ruledCommitOf({ node, before, after }: Step, book: LogBook) {
  const isLeading = before.role === 'leader' && before.term === after.term;
  if (!isLeading || after.commitIndex <= before.commitIndex) return null;
  const log = book.of(node);
  const { membership } = log.membershipAt(after.commitIndex);
  const kind = membership.policy?.commitsInTwo;
  const entry = log.entryAt(after.commitIndex);
  return kind === undefined || entry === undefined ? null : { entry, membership, kind };
}

function sitesOf({ members }: Membership, kind: SiteKind, ids: readonly NodeId[]): Set<string> {
  return new Set(members.flatMap((one) => (ids.includes(one.nodeId) ? (one[kind] ?? []) : [])));
}

function holds(log: NodeLog, { index, term }: EntryId): boolean {
  const found = log.termAt(index);
  return found === 'compacted' || found === term;
}
