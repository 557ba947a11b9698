/**
 * Verifies the log of a backup. Every byte of every segment is checked and hashed, and the first damage ends
 * the walk, so reaching the last entry proves the whole log from the base on.
 */
import { createHash, type Hash } from 'node:crypto';
import { unreachable } from '../../../base/assert.ts';
import { viewOf } from '../../../base/bytes.ts';
import { CorruptionError } from '../../../base/errors.ts';
import type { LogIndex, PhysicalOffset } from '../../../base/units.ts';
import type { Disk } from '../../../io/disk.ts';
import { decodeMembership } from '../../../protocol/log/membership-codec.ts';
import { recordPlaceAt } from '../../../protocol/log/records.ts';
import type { BackupBase } from '../../../protocol/nodes/backup.ts';
import type { LoggedMembership } from '../../../raft/membership.ts';
import type { Tip } from '../../log/commit-log.ts';
import { tipOfBase } from '../../log/segments/log-base.ts';
import { encodeSegmentHeader, segmentHeaderAfter } from '../../log/segments/segment.ts';
import { tipOf } from '../../log/startup/region.ts';
import { type Finding, type FoundEntry, payloadOf } from '../../log/walk/examine-entry.ts';
import { LogWalker } from '../../log/walk/log-walker.ts';
import { readExactly } from '../../log/walk/segment-source.ts';
import type { BackupIdentity } from './backup-facts.ts';
import { segmentName } from './backup-paths.ts';
import type { BackupSecurity } from './backup-security.ts';
import { BACKUP_PIECE_SIZE_BYTES } from './limits.ts';
import type { BackupFile } from './manifest.ts';

export interface VerifyLogOptions {
  readonly disk: Pick<Disk, 'read' | 'sizeOf'>;
  /** Where the segment lies. */
  readonly pathOf: (start: PhysicalOffset) => Promise<string>;
  readonly identity: BackupIdentity;
  readonly base: BackupBase;
  /** Where the backup ends. */
  readonly lastIndex: LogIndex;
  readonly signal: AbortSignal;
  /** Receives every byte of every file, in order. A piece is a view that is valid until the call resolves. */
  readonly onPiece: (piece: WalkedPiece) => Promise<void>;
  readonly security?: BackupSecurity | undefined;
}

export interface WalkedPiece {
  /** Start offset of the segment. */
  readonly start: PhysicalOffset;
  readonly position: number;
  readonly bytes: Uint8Array;
}

export interface WalkedLog {
  readonly tip: Tip;
  /** Why the log is not valid beyond the tip; null if it reached the end. */
  readonly problem: string | null;
  readonly files: readonly BackupFile[];
  /** The memberships in the config entries. */
  readonly memberships: readonly LoggedMembership[];
  readonly entryCount: number;
  readonly messageCount: number;
}

/** Rejects only with DiskError, or with what the signal was aborted with. */
export async function verifyLog(options: VerifyLogOptions): Promise<WalkedLog> {
  const verifier = new LogVerifier(options);
  try {
    await verifier.run();
    return verifier.outcome(null);
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    return verifier.outcome(error.message);
  }
}

class LogVerifier {
  readonly #options: VerifyLogOptions;
  readonly #files: BackupFile[] = [];
  readonly #memberships: LoggedMembership[] = [];
  readonly #walker: LogWalker;
  #tip: Tip;
  #entryCount = 0;
  #messageCount = 0;
  #hash: Hash = createHash('sha256');

  constructor(options: VerifyLogOptions) {
    this.#options = options;
    this.#tip = tipOfBase(options.base);
    this.#walker = new LogWalker(options.identity, this.#tip);
  }

  outcome(problem: string | null): WalkedLog {
    return {
      tip: this.#tip,
      problem,
      files: this.#files,
      memberships: this.#memberships,
      entryCount: this.#entryCount,
      messageCount: this.#messageCount,
    };
  }

  async run(): Promise<void> {
    while (this.#tip.index < this.#options.lastIndex) await this.#segment(this.#tip.end);
  }

  async #segment(start: PhysicalOffset): Promise<void> {
    const { disk, pathOf, identity, lastIndex, signal } = this.#options;
    const path = await pathOf(start);
    const sizeBytes = await disk.sizeOf(path);
    if (sizeBytes === null) throw new CorruptionError(`${path} is missing`);
    const walker = this.#walker;
    this.#hash = createHash('sha256');
    // The last file of a backup ends with its last entry.
    const endsAt = Math.min(sizeBytes, identity.segmentSizeBytes);
    const endsEarly = `${path} ends at ${endsAt}, within an entry`;
    const header = await walker.enter({
      path,
      startOffset: start,
      sizeBytes: identity.segmentSizeBytes,
      read: async (at, wanted) =>
        at < endsAt ? readExactly(disk, path, at, Math.min(wanted, endsAt - at)) : null,
    });
    if (header === null) throw new CorruptionError(endsEarly);
    if (Buffer.compare(header.bytes, headerAfter(this.#tip, identity, start)) !== 0) {
      throw new CorruptionError(
        `${path} has no header of ${identity.clusterId}/${identity.groupId} for entry ${this.#tip.index + 1}`,
      );
    }
    await this.#piece(start, 0, header.bytes);
    while (!walker.isAtSegmentEnd && this.#tip.index < lastIndex) {
      signal.throwIfAborted();
      const found = await walker.look();
      if (found.kind !== 'entry' || found.misfit !== null || found.damage !== null) {
        throw new CorruptionError(this.#describe(found, path) ?? endsEarly);
      }
      await this.#take(found, start);
    }
    const { position } = walker;
    if (sizeBytes !== position) {
      throw new CorruptionError(`${path} has ${sizeBytes} bytes, its entries end at ${position}`);
    }
    this.#files.push({ path: segmentName(start), sizeBytes, sha256: this.#hash.digest('hex') });
  }

  /** @returns null if the file ends within the entry */
  #describe(found: Finding, path: string): string | null {
    const { position } = this.#walker;
    const what = `${path} at ${position}: entry ${this.#tip.index + 1}`;
    const misfit = `${what} does not follow from the one before`;
    switch (found.kind) {
      case 'unreadable':
        return null;
      case 'noEntry':
        return found.problem === 'tooShort' ? null : `${what} is damaged (${found.problem})`;
      case 'misplaced':
        return misfit;
      case 'entry': {
        const { damage, bytes } = found;
        if (found.misfit !== null || damage === null) return misfit;
        if (damage.kind === 'unreadablePayload' || damage.kind === 'unreadableFiller') return null;
        if (damage.kind !== 'badFiller') return `${what} is damaged (${damage.kind})`;
        const inPiece = (damage.position - position - bytes.length) % BACKUP_PIECE_SIZE_BYTES;
        return `${path} at ${damage.position - inPiece}: a filler has non-zero bytes`;
      }
      default:
        return unreachable(found);
    }
  }

  async #take(entry: FoundEntry, start: PhysicalOffset): Promise<void> {
    const {
      header: { desc, headerCrc },
      bytes,
    } = entry;
    const { position } = this.#walker;
    this.#count(entry);
    await this.#piece(start, position, bytes);
    // The walker has checked that the rest of a filler is zeros.
    for (let at = bytes.length; at < desc.sizeBytes; at += BACKUP_PIECE_SIZE_BYTES) {
      const zeros = new Uint8Array(Math.min(BACKUP_PIECE_SIZE_BYTES, desc.sizeBytes - at));
      await this.#piece(start, position + at, zeros);
    }
    this.#walker.pass(entry);
    this.#tip = tipOf(desc, headerCrc);
    this.#entryCount += 1;
  }

  #count(entry: FoundEntry): void {
    const { desc } = entry.header;
    const payload = payloadOf(entry);
    if (desc.type === 'config') {
      const decoded = decodeMembership(payload);
      if (decoded.kind === 'problem') {
        throw new CorruptionError(
          `Entry ${desc.index}: its membership is invalid: ${decoded.problem}`,
        );
      }
      this.#memberships.push({ index: desc.index, membership: decoded.membership });
    }
    if (desc.type !== 'data') return;
    const view = viewOf(payload);
    for (let at = 0; at < payload.length;) {
      const place = recordPlaceAt(view, at);
      if (place.kind === 'message') this.#messageCount += 1;
      if (place.kind === 'command') this.#options.security?.onCommand(payload, at);
      at += place.sizeBytes;
    }
  }

  async #piece(start: PhysicalOffset, position: number, bytes: Uint8Array): Promise<void> {
    this.#hash.update(bytes);
    await this.#options.onPiece({ start, position, bytes });
  }
}

/** The encoded header of the segment that follows the tip. */
export function headerAfter(tip: Tip, identity: BackupIdentity, start: PhysicalOffset): Uint8Array {
  return encodeSegmentHeader(segmentHeaderAfter(tip, identity, start));
}
