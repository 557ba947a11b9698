/** The files of an audit trail in the data directory of a node, read without the node. */
import {
  AUDIT_START,
  type AuditEnd,
  type AuditRecord,
  readRecord,
} from '../../../protocol/security/audit-chain.ts';
import type { ReadDisk } from './read-disk.ts';

export const AUDIT_DIRECTORY = 'audit';
const DIGITS = 8;

export function auditFileName(number: number): string {
  return `${String(number).padStart(DIGITS, '0')}.jsonl`;
}

/** The audit files among the names, oldest first. */
export function auditFilesIn(names: readonly string[]): readonly string[] {
  return names.filter((name) => /^\d{8}\.jsonl$/.test(name)).sort();
}

export interface AuditDamage {
  readonly file: string;
  readonly line: number;
  readonly sentence: string;
}

/**
 * Calls back for each record in order, and for each place where the chain is broken. A line that is being written is left
 * out.
 *
 * @param directory the node's data directory
 */
export async function readAuditTrail(
  disk: ReadDisk,
  directory: string,
  on: {
    readonly record: (record: AuditRecord) => void | Promise<void>;
    readonly damage: (damage: AuditDamage) => void;
  },
): Promise<void> {
  const names = auditFilesIn(await disk.list(`${directory}/${AUDIT_DIRECTORY}`));
  // Old files are deleted over time, so the chain's start is known only if file 1 still exists.
  let before: AuditEnd | null = names[0] === auditFileName(1) ? AUDIT_START : null;
  for (const file of names) {
    for (const [at, text] of (await linesOf(disk, directory, file)).entries()) {
      const read = readRecord(text, before);
      if (typeof read !== 'string') await on.record(read);
      else on.damage({ file, line: at + 1, sentence: read });
      // Each break is reported once: the next record is compared with the record actually found.
      const found = typeof read === 'string' ? readRecord(text, null) : read;
      before = typeof found === 'string' ? null : found;
    }
  }
}

/**
 * The end of the chain, for the next record. After a damaged end a new chain starts, which `mq-raft audit verify`
 * reports.
 */
export async function auditEndOf(disk: ReadDisk, directory: string): Promise<AuditEnd> {
  for (const file of auditFilesIn(
    await disk.list(`${directory}/${AUDIT_DIRECTORY}`),
  ).toReversed()) {
    const text = (await linesOf(disk, directory, file)).at(-1);
    if (text === undefined) continue;
    const read = readRecord(text, null);
    return typeof read === 'string' ? AUDIT_START : read;
  }
  return AUDIT_START;
}

async function linesOf(disk: ReadDisk, directory: string, file: string): Promise<string[]> {
  const path = `${directory}/${AUDIT_DIRECTORY}/${file}`;
  const bytes = await disk.read(path, 0, (await disk.sizeOf(path)) ?? 0);
  return Buffer.from(bytes).toString('utf8').split('\n').slice(0, -1);
}
