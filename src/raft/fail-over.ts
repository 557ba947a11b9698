/**
 * The forced failover: a group goes on without a majority of its voters, on an operator's word (ADR-26).
 *
 *     fence(n) at every survivor --> force at the successor --> an ordinary election among the survivors
 *
 * - A fence is a ballot: a node accepts each number once. So two attempts with one number share no survivor, and
 *   an attempt that was interrupted is repeated under a higher number.
 * - The forced membership removes every node that is not a survivor, so two histories never exchange entries.
 * - A node that holds a log enters an incarnation only by a fence. If it meets a later one in a message, it stops:
 *   its log may be the only copy of what the failover lost.
 */
import { advance, type NodeId, type Term } from '../base/units.ts';
import type { CoreState } from './core-state.ts';
import type { ForceRefusal, Input } from './effects.ts';
import type { EntryId } from './entry.ts';
import {
  firstTermOf,
  INCARNATION_MAX,
  incarnationOf,
  SURVIVOR_TERMS_MAX,
  type Survivor,
} from './incarnation.ts';
import { placeOwnEntry } from './leader-log.ts';
import type { Incarnation, Membership } from './membership.ts';
import { problemOf } from './membership-change.ts';
import { becomeFollower } from './role-change.ts';

type ForceInput = Extract<Input, { kind: 'force' }>;

export function onFence(state: CoreState, tag: number, number: number): void {
  if (!isIncarnation(number) || number <= incarnationOf(state.term)) {
    state.outbox.notify({ kind: 'fenceResult', tag, outcome: { kind: 'refused', why: 'stale' } });
    return;
  }
  becomeFollower(state, firstTermOf(number), null);
  state.supersededBy = null;
  const outcome = { kind: 'fenced', survivor: survivorOf(state) } as const;
  const notice = { kind: 'fenceResult', tag, outcome } as const;
  if (state.rules.fenceWaitsForDisk()) state.notifyWhenDurable(notice);
  else state.outbox.notify(notice);
}

export function onForce(state: CoreState, input: ForceInput): void {
  const { tag } = input;
  const membership = refusalOf(state, input) ?? forcedMembership(state, input);
  if (typeof membership === 'string') {
    const outcome = { kind: 'refused', why: membership } as const;
    state.outbox.notify({ kind: 'forceResult', tag, outcome });
    return;
  }
  const payload = state.config.describeMembership(membership);
  placeOwnEntry(state, { type: 'config', ...payload }, membership);
  // No other survivor can campaign, so this node may campaign at the next tick.
  state.electionElapsedTicks = state.electionTimeoutTicks;
  const outcome = { kind: 'forced', membership: state.membership } as const;
  state.notifyWhenDurable({ kind: 'forceResult', tag, outcome });
}

/** @returns whether the message must be ignored, because a later incarnation has gone on without this node */
export function stopsAt(state: CoreState, from: NodeId, term: Term): boolean {
  if (state.supersededBy !== null) return true;
  if (term <= state.term || incarnationOf(term) === incarnationOf(state.term)) return false;
  if (state.rules.adoptsLaterIncarnation(state.log.lastIndex)) return false;
  becomeFollower(state, state.term, null);
  state.supersededBy = { nodeId: from, term };
  state.outbox.notify({ kind: 'superseded', by: from, term });
  return true;
}

function survivorOf({ self, log, commitIndex }: CoreState): Survivor {
  const committed = log.idAt(commitIndex);
  const termEnds = [log.last];
  let end = log.last;
  while (end.term > committed.term && termEnds.length < SURVIVOR_TERMS_MAX) {
    end = log.hintFor({ term: advance(end.term, -1), index: end.index });
    termEnds.unshift(end);
  }
  return { nodeId: self, last: log.last, committed, termEnds };
}

function refusalOf(state: CoreState, { number, survivors }: ForceInput): ForceRefusal | null {
  const { term, log } = state;
  if (!isIncarnation(number)) return 'invalid';
  const isFenced = term === firstTermOf(number) && state.isHardStateDurable;
  if (!isFenced || log.lastTerm === term || state.supersededBy !== null) return 'notFenced';
  if (new Set(survivors.map(({ nodeId }) => nodeId)).size < survivors.length) return 'invalid';
  const successor = state.rules.successorOf(survivors);
  const isOurLog = successor?.last.index === log.lastIndex && successor.last.term === log.lastTerm;
  return successor?.nodeId === state.self && isOurLog ? null : 'notHeir';
}

/** The policy is dropped, because it refers to sites and standbys that the group no longer has. */
function forcedMembership(state: CoreState, input: ForceInput): Membership | ForceRefusal {
  const { members, removed } = state.membership.membership;
  const stays = (id: NodeId): boolean =>
    input.survivors.some(({ nodeId, committed }) => nodeId === id && holds(state, committed));
  const ids = members.map(({ nodeId }) => nodeId);
  const voters = ids.filter(stays);
  if (!voters.includes(state.self)) return 'notMember';
  const forkIndex = state.log.lastIndex;
  const { number, id, loss } = input;
  const incarnation: Incarnation = { number, id, forkIndex, ...(loss && { loss }) };
  const membership: Membership = {
    members: members.filter(({ nodeId }) => stays(nodeId)).map(({ isStandby: _, ...rest }) => rest),
    voters,
    outgoing: [],
    learners: [],
    removed: [...removed, ...ids.filter((id) => !voters.includes(id))],
    incarnation,
  };
  return problemOf(membership) === null ? membership : 'invalid';
}

/** False for a node that an earlier failover has led into another history: it must keep its log. */
function holds(state: CoreState, committed: EntryId): boolean {
  const ours = state.log.termAt(committed.index);
  if (ours !== 'compacted') return ours === committed.term;
  const { incarnation } = state.membership.membership;
  if (incarnation === undefined || committed.index <= incarnation.forkIndex) return true;
  return incarnationOf(committed.term) === incarnation.number;
}

function isIncarnation(number: number): boolean {
  return Number.isInteger(number) && number >= 1 && number <= INCARNATION_MAX;
}
