/** Repair reads between the replicas of one process, and entries that pass every check but the chain. */
import { crc32 } from '../../src/base/crc32.ts';
import { CorruptionError } from '../../src/base/errors.ts';
import { LogIndex } from '../../src/base/units.ts';
import { encodeEntry } from '../../src/protocol/log/entry-codec.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../src/raft/entry.ts';
import type { RepairClient } from '../../src/replica/repair/repair-client.ts';
import type { StoredEntry } from '../../src/store/log/commit-log.ts';
import type { RepairAnswer, RepairRange } from '../../src/store/log/repair/repair-source.ts';

/** @param read null: the member cannot be reached */
export function memoryRepairClient(
  read: (address: string, range: RepairRange) => Promise<RepairAnswer | null>,
): RepairClient {
  return {
    ask: async (address, { firstIndex, lastIndex, fromEnd, sizeBytesMax }) => {
      const range = { from: LogIndex(firstIndex), to: LogIndex(lastIndex), sizeBytesMax };
      try {
        const answer = await read(address, { ...range, anchor: fromEnd ? 'last' : 'first' });
        if (answer === null) return { kind: 'failed', why: 'unreachable' };
        return { kind: 'answer', answer, from: address };
      } catch (error) {
        if (!(error instanceof CorruptionError)) throw error;
        return { kind: 'failed', why: 'its own copy is damaged' };
      }
    },
    close: () => {},
  };
}

/** Another entry with the same index, term and place, as a lost write leaves one (H5). */
export function staleTwinOf({ desc, bytes }: StoredEntry, prevHeaderCrc = 0): StoredEntry {
  const end = ENTRY_HEADER_SIZE_BYTES + desc.payloadSizeBytes;
  const payload = Uint8Array.from(bytes.subarray(ENTRY_HEADER_SIZE_BYTES, end), (byte) => ~byte);
  const twin = { ...desc, payloadCrc: crc32(payload) };
  const fields = { ...twin, leaderCommit: LogIndex(0), prevHeaderCrc };
  return { desc: twin, bytes: encodeEntry(fields, payload) };
}
