/** Checks entries that a peer offers, as far as possible without the local log. */
import { type EntryHeader, verifyEntry } from '../../../protocol/log/entry-codec.ts';
import type { StoredEntry, Tip } from '../commit-log.ts';
import { follows, tipOf } from '../startup/region.ts';

export interface CheckedEntry extends StoredEntry {
  readonly header: EntryHeader;
  readonly tip: Tip;
}

export interface CheckedEntries {
  /** Valid entries that chain to each other; empty if the anchor is bad. */
  readonly entries: readonly CheckedEntry[];
  /** Why the others were rejected; null if all are good. */
  readonly problem: string | null;
}

/** Accepts entries from the anchor up to the first bad one. */
export function checkOffered(
  offered: readonly StoredEntry[],
  anchor: 'first' | 'last',
  segmentSizeBytes: number,
): CheckedEntries {
  if (offered.length === 0) return { entries: [], problem: 'it sent no entry' };
  const entries: CheckedEntry[] = [];
  const end = (problem: string | null): CheckedEntries => {
    return { entries: anchor === 'first' ? entries : entries.reverse(), problem };
  };
  for (const entry of anchor === 'first' ? offered : offered.toReversed()) {
    const checked = checkedAlone(entry.bytes, segmentSizeBytes);
    if (typeof checked === 'string') return end(checked);
    const neighbour = entries.at(-1);
    if (neighbour !== undefined) {
      const [left, right] = anchor === 'first' ? [neighbour, checked] : [checked, neighbour];
      if (!follows(left.tip, right.header, right.bytes, segmentSizeBytes)) {
        return end(`entry ${right.tip.index} does not follow entry ${left.tip.index}`);
      }
    }
    entries.push(checked);
  }
  return end(null);
}

/** @returns a description of the problem if the entry is bad */
export function checkedAlone(bytes: Uint8Array, segmentSizeBytes: number): CheckedEntry | string {
  const verified = verifyEntry(bytes);
  if (verified.kind !== 'entry') return `it sent an invalid entry: ${verified.kind}`;
  const { header } = verified;
  const { desc, headerCrc } = header;
  const room = segmentSizeBytes - (desc.physicalOffset % segmentSizeBytes);
  if (desc.type === 'filler' ? desc.sizeBytes !== room : desc.sizeBytes > room) {
    return `entry ${desc.index} does not fit into segments of ${segmentSizeBytes} bytes`;
  }
  return { desc, bytes, header, tip: tipOf(desc, headerCrc) };
}

/**
 * `accepted`: something was written. `contradicted`: what was wanted is another entry now.
 * `unusable`: it fits nothing here; `problem` says why.
 */
export type OfferOutcome =
  | { readonly kind: 'accepted'; readonly entryCount: number; readonly sizeBytes: number }
  | { readonly kind: 'contradicted' }
  | { readonly kind: 'unusable'; readonly problem: string };

export function accepted(entries: readonly StoredEntry[]): OfferOutcome {
  let sizeBytes = 0;
  for (const { desc } of entries) sizeBytes += desc.sizeBytes;
  return { kind: 'accepted', entryCount: entries.length, sizeBytes };
}
