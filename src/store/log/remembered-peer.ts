/**
 * What a node remembers about another member: its store, its latest start, and what it has promised (H21 to H23).
 * replica/peer-history.ts judges it.
 */
import { LogIndex, Term } from '../../base/units.ts';
import type { EntryId } from '../../raft/entry.ts';

/** What the peer's directory must contain unless it was rolled back. */
export interface PeerPromise {
  /** A term that was durable on the peer. */
  readonly term: Term;
  /** The last entry acknowledged to the leader of that term; later leaders may truncate it. */
  readonly last: EntryId;
  /** The last entry that was acknowledged and has since been committed, so it is never truncated. */
  readonly committed: EntryId;
}

export interface RememberedPeer {
  readonly storeUuid: string;
  /** The latest start that was seen, and its id. */
  readonly bootCount: number;
  readonly bootId: string;
  /** The last refused start of an outdated image. That start and its successors stay refused. */
  readonly refusedBootId: string | null;
  readonly promise: PeerPromise;
}

const NO_ENTRY: EntryId = { term: Term(0), index: LogIndex(0) };
export const NO_PROMISE: PeerPromise = { term: Term(0), last: NO_ENTRY, committed: NO_ENTRY };

export const BOOT_ID_SIZE_BYTES = 8;

/** A boot id is eight random bytes in hex, drawn at each start. */
export function isBootId(text: string): boolean {
  return /^[0-9a-f]{16}$/.test(text);
}
