/**
 * Detects a peer whose directory is an older image (hazard H23). A restored or cloned image has the right store uuid,
 * but has forgotten votes and acknowledgements that others rely on. Three rules reveal it:
 *
 * - Each start of a store draws a random boot id and keeps the earlier ones. The last one that we saw must be among
 *   them; in an image that has since been started separately, it is not.
 * - The term that the peer was seen in, and the entries that it acknowledged in it, must be on its disk. In a later
 *   term a new leader may have replaced those entries, even by entries of lower terms, so only the next rule applies
 *   then.
 * - Entries that it acknowledged and that were committed must always be on its disk.
 *
 * Promises are checked only for a start that is new to us. A running process loses nothing, and its identity on one
 * stream may be older than its promises on another.
 */
import type { EntryId } from '../../raft/entry.ts';
import type { PeerPromise, RememberedPeer } from '../../store/log/remembered-peer.ts';

/** What a peer says about its store. */
export interface ClaimedHistory {
  readonly bootCount: number;
  /** The current boot id, always present, followed by the earlier ones. */
  readonly bootIds: readonly string[];
  readonly term: PeerPromise['term'];
  readonly last: EntryId;
}

export type HistoryVerdict =
  /** The start that was seen last. */
  | { readonly kind: 'sameStart' }
  /** `isProven`: this start descends from the one seen last. Otherwise the peer has too few boot ids to tell. */
  | { readonly kind: 'laterStart'; readonly isProven: boolean }
  /**
   * `clause` continues "node n2 ...". `isLasting`: the image was started separately, so this start stays refused
   * whatever it reports later.
   */
  | { readonly kind: 'older'; readonly clause: string; readonly isLasting: boolean };

export function verifyHistory(known: RememberedPeer, claimed: ClaimedHistory): HistoryVerdict {
  const start = verifyStart(known, claimed);
  if (start.kind !== 'laterStart') return start;
  const missing = missingPromise(known.promise, claimed);
  if (missing !== null) return forked(missing);
  const { refusedBootId } = known;
  if (refusedBootId === null || !claimed.bootIds.includes(refusedBootId)) return start;
  return forked(
    `reports start ${refusedBootId} of its store, which was already refused as an outdated copy`,
  );
}

function verifyStart(known: RememberedPeer, claimed: ClaimedHistory): HistoryVerdict {
  const startsSince = claimed.bootCount - known.bootCount;
  if (startsSince < 0) {
    // This may be a delayed call from an earlier process, so the refusal is not permanent.
    const clause = `reports start ${claimed.bootCount} of its store, but start ${known.bootCount} was already seen`;
    return { kind: 'older', clause, isLasting: false };
  }
  const then = claimed.bootIds[startsSince];
  if (then === undefined) return { kind: 'laterStart', isProven: false };
  if (then !== known.bootId) {
    return forked(
      `reports that start ${known.bootCount} of its store had the id ${then}, but ${known.bootId} was recorded`,
    );
  }
  return startsSince === 0 ? { kind: 'sameStart' } : { kind: 'laterStart', isProven: true };
}

function missingPromise(promise: PeerPromise, { term, last }: ClaimedHistory): string | null {
  const has = `reports term ${term} and last entry ${nameOf(last)}`;
  if (term < promise.term) return `${has}, but was seen in term ${promise.term}`;
  if (term === promise.term && isBefore(last, promise.last)) {
    return `${has}, but acknowledged entry ${nameOf(promise.last)} in that term`;
  }
  if (isBefore(last, promise.committed)) {
    return `${has}, but acknowledged entry ${nameOf(promise.committed)}, which is committed`;
  }
  return null;
}

/** Merges `news`, which was durable at the peer, into the remembered promise. */
export function withPromise(promise: PeerPromise, news: PeerPromise): PeerPromise {
  const committed = later(promise.committed, news.committed);
  if (news.term < promise.term) return { ...promise, committed };
  if (news.term > promise.term) return { ...news, committed };
  return { term: news.term, last: later(promise.last, news.last), committed };
}

function forked(clause: string): HistoryVerdict {
  return { kind: 'older', clause, isLasting: true };
}

function later(a: EntryId, b: EntryId): EntryId {
  return isBefore(a, b) ? b : a;
}

/** Compares entries as elections compare logs (Raft 5.4.1). */
function isBefore(a: EntryId, b: EntryId): boolean {
  return a.term < b.term || (a.term === b.term && a.index < b.index);
}

function nameOf({ term, index }: EntryId): string {
  return `${index} of term ${term}`;
}
