/**
 * Builds the entries, a config entry above all, that are appended offline in a term that no survivor has seen. Lost
 * members may have used that term, but they now belong to another cluster. A filler comes first if the segment has
 * no room.
 */
import { crc32 } from '../../../base/crc32.ts';
import { advance, LogIndex, type Term } from '../../../base/units.ts';
import { SERVED_LEVEL_MIN } from '../../../protocol/level-of.ts';
import { encodeEntry, headerCrcOf } from '../../../protocol/log/entry-codec.ts';
import { encodeMembership } from '../../../protocol/log/membership-codec.ts';
import { type EntryDesc, placeEntry, skipSegmentHeader } from '../../../raft/entry.ts';
import type { Membership } from '../../../raft/membership.ts';
import type { StoredEntry, Tip } from '../../log/commit-log.ts';
import { encodeCommandRecord } from '../../state/features/commands.ts';
import { OFFLINE_ACTION } from '../../state/features/consumers/restore-points.ts';
import type { AuditLine } from '../../state/tables/admin/formats.ts';

export interface MembershipAppend {
  /** The last existing entry; everything up to it counts as committed. */
  readonly tip: Tip;
  readonly term: Term;
  readonly membership: Membership;
  readonly segmentSizeBytes: number;
  readonly atMs: number;
}

export function membershipEntries(append: MembershipAppend): readonly StoredEntry[] {
  const payload = encodeMembership(append.membership);
  return entriesBehind(append, [recoveryNote(append.atMs), { type: 'config', payload }]);
}

/** The audit line from which the state learns that offsets may be reused (restore-points.ts). */
export function recoveryNote(atMs: number): AppendedPayload {
  const line = {
    atMs,
    actor: 'recover',
    action: OFFLINE_ACTION.recover,
    phase: 'done',
    planHash: '',
    configIndex: LogIndex(0),
    details: 'the group goes on from one directory',
  };
  const note = encodeCommandRecord({ kind: 'admin', line, deed: { kind: 'note' } });
  return { type: 'data', payload: Buffer.concat([raiseBefore(line), note]) };
}

/**
 * The record that precedes the audit line of a restore or a recovery. At an old feature level that line would mark no
 * reused offsets, and pull consumers could skip messages. Above the served level the record has no effect.
 */
export function raiseBefore(marker: AuditLine): Uint8Array {
  const line = { ...marker, action: `features finalize ${SERVED_LEVEL_MIN}`, details: '' };
  const deed = { kind: 'setFeatureLevel', level: SERVED_LEVEL_MIN } as const;
  return encodeCommandRecord({ kind: 'admin', line, deed });
}

export interface AppendedPayload {
  readonly type: 'config' | 'data';
  readonly payload: Uint8Array;
}

export function entriesBehind(
  { tip, term, segmentSizeBytes }: Omit<MembershipAppend, 'membership' | 'atMs'>,
  payloads: readonly AppendedPayload[],
): readonly StoredEntry[] {
  const entries: StoredEntry[] = [];
  let { end, headerCrc: prevHeaderCrc } = tip;
  const push = (
    desc: Pick<EntryDesc, 'type' | 'physicalOffset' | 'sizeBytes'>,
    bytes: Uint8Array,
  ): void => {
    const whole: EntryDesc = {
      ...desc,
      index: LogIndex(tip.index + entries.length + 1),
      term,
      payloadSizeBytes: bytes.length,
      payloadCrc: crc32(bytes),
    };
    const encoded = encodeEntry({ ...whole, leaderCommit: tip.index, prevHeaderCrc }, bytes);
    entries.push({ desc: whole, bytes: encoded });
    prevHeaderCrc = headerCrcOf(encoded);
    end = advance(desc.physicalOffset, desc.sizeBytes);
  };
  for (const { type, payload } of payloads) {
    const place = placeEntry(end, payload.length, segmentSizeBytes);
    if (place.fillerSizeBytes > 0) {
      const physicalOffset = skipSegmentHeader(end, segmentSizeBytes);
      push({ type: 'filler', physicalOffset, sizeBytes: place.fillerSizeBytes }, new Uint8Array(0));
    }
    const { physicalOffset, sizeBytes } = place;
    push({ type, physicalOffset, sizeBytes }, payload);
  }
  return entries;
}

/** @param last the last entry after the base; null if there is none */
export function tipAfter(base: Tip, last: EntryDesc | null, headerCrc: number): Tip {
  if (last === null) return base;
  const { index, term, physicalOffset, sizeBytes } = last;
  return { index, term, end: advance(physicalOffset, sizeBytes), headerCrc };
}
