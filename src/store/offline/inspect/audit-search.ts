/** Finds the newest matching records of an audit trail. Reads are bounded, because a serving node runs this. */
import { KIB, MIB } from '../../../base/sizes.ts';
import {
  AUDIT_RECORDS_MAX,
  type AuditEntry,
  type AuditQuery,
  type AuditSearch,
} from '../../../protocol/requests/audit.ts';
import { readRecord } from '../../../protocol/security/audit-chain.ts';
import { AUDIT_DIRECTORY, auditFilesIn } from './audit-files.ts';
import type { ReadDisk } from './read-disk.ts';

/** Bytes scanned in one turn of the event loop; more than any record has. */
const CHUNK_SIZE_BYTES = 128 * KIB;
/** About 10,000 records. */
const SCANNED_BYTES_MAX = 4 * MIB;
const NEWLINE = 0x0a;

/** @param directory the node's data directory */
export async function searchAuditTrail(
  disk: ReadDisk,
  directory: string,
  { find, only }: AuditQuery,
): Promise<AuditSearch> {
  const wanted = find.trim().toLowerCase();
  const escaped = JSON.stringify(wanted).slice(1, -1);
  const kindField = only === '' ? '' : `"kind":"${only}"`;
  const records: AuditEntry[] = [];
  let [scannedBytes, damagedCount] = [0, 0];
  for await (const chunk of chunksFromEnd(disk, `${directory}/${AUDIT_DIRECTORY}`)) {
    if (scannedBytes >= SCANNED_BYTES_MAX) return { records, damagedCount, hasOlder: true };
    scannedBytes += chunk.length;
    // Text after the last newline is a record that is still being written.
    for (const line of chunk.toString().split('\n').slice(0, -1).reverse()) {
      // Skips parsing and hashing for most lines.
      if (!line.includes(kindField) || !line.toLowerCase().includes(escaped)) continue;
      const record = readRecord(line, null);
      if (typeof record === 'string') {
        damagedCount++;
        continue;
      }
      const { number, at, kind, user, from, request, about, sentence, hash, reason } = record;
      if (only !== '' && kind !== only) continue;
      if (
        ![at, user, from, request, about, sentence].some((text) =>
          text.toLowerCase().includes(wanted),
        )
      )
        continue;
      if (records.length === AUDIT_RECORDS_MAX) return { records, damagedCount, hasOlder: true };
      records.push({
        number,
        at,
        kind,
        user,
        from,
        request,
        about,
        sentence,
        hash,
        ...(reason && { reason }),
      });
    }
  }
  return { records, damagedCount, hasOlder: false };
}

/** Each chunk starts at the beginning of a line. */
async function* chunksFromEnd(disk: ReadDisk, folder: string): AsyncGenerator<Buffer> {
  for (const file of auditFilesIn(await disk.list(folder)).toReversed()) {
    const path = `${folder}/${file}`;
    for (let end = (await disk.sizeOf(path)) ?? 0; end > 0;) {
      const start = Math.max(0, end - CHUNK_SIZE_BYTES);
      const bytes = Buffer.from(await disk.read(path, start, end - start));
      const partial = start === 0 ? 0 : bytes.subarray(0, -1).indexOf(NEWLINE) + 1;
      yield bytes.subarray(partial);
      end = start + partial;
    }
  }
}
