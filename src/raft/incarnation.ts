/**
 * Each forced failover begins a new incarnation of the group, and a term says which one it belongs to (ADR-26):
 *
 *     term = incarnation * TERMS_PER_INCARNATION + n
 *
 * So the old site and the new one never use the same term, and whatever compares terms prefers the new site.
 */
import { type NodeId, Term } from '../base/units.ts';
import type { EntryId } from './entry.ts';

/** At one election a second, the terms last for 31 years. */
export const TERMS_PER_INCARNATION = 1_000_000_000;
/** Keeps every term a safe integer. */
export const INCARNATION_MAX = 9_000_000;
/** A survivor describes this many of the newest terms of its log. */
export const SURVIVOR_TERMS_MAX = 64;

/** A fenced node. Its log is durable, and stays as it is until the new incarnation has a leader. */
export interface Survivor {
  readonly nodeId: NodeId;
  readonly last: EntryId;
  /** The newest entry that the node knows to be committed. */
  readonly committed: EntryId;
  /** The last entry of each term from that of `committed` on, oldest first. */
  readonly termEnds: readonly EntryId[];
}

/** 0 for a group that never failed over. */
export function incarnationOf(term: Term): number {
  return Math.floor(term / TERMS_PER_INCARNATION);
}

/** The term of the fence and of the forced membership. Nobody leads it. */
export function firstTermOf(incarnation: number): Term {
  return Term(incarnation * TERMS_PER_INCARNATION);
}

/**
 * The survivor whose log the new incarnation continues; null if there is none. The order of the list has no effect.
 *
 * Raft's comparison of logs is not enough without a majority: a tail of a later term may be one that was overwritten
 * (Raft figure 8). So only logs that hold the newest entry known to be committed are compared.
 */
export function successorOf(survivors: readonly Survivor[]): Survivor | null {
  const newest = Math.max(...survivors.map(({ last }) => incarnationOf(last.term)));
  const ranked = survivors
    .filter(({ last }) => incarnationOf(last.term) === newest)
    .sort(
      (a, b) =>
        b.last.term - a.last.term || b.last.index - a.last.index || (a.nodeId < b.nodeId ? -1 : 1),
    );
  const known = Math.max(...ranked.map(({ committed }) => committed.index));
  const proof = ranked.find(({ committed }) => committed.index === known);
  if (proof === undefined) return null;
  const holds = ({ term, index }: EntryId) => term === proof.committed.term && index >= known;
  return ranked.find((one) => one === proof || one.termEnds.some(holds)) ?? proof;
}

/** Whether a node in this term belongs to an earlier incarnation. A node in term 0 is new, and belongs to none yet. */
export function isBefore(term: Term, incarnation: number): boolean {
  return term > 0 && incarnationOf(term) < incarnation;
}
