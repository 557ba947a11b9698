/**
 * This replica's digest at each recent checkpoint, and the digest that the leader claimed for
 * it (H19). They are compared in replica/consistency-check; `apply` only records both.
 * The rows of a diverged replica differ in its own digest.
 */
import { LogIndex as Index, type LogIndex } from '../../../../base/units.ts';
import { digest, field, fixed32, logIndex } from '../../../../protocol/wire/record-fields.ts';
import { prefixEnd, TABLE, u64Key } from '../../kv/key-codec.ts';
import type { KvKey } from '../../kv/kv-store.ts';
import type { Overlay } from '../../kv/overlay.ts';
import { RowReader, type RowWriter } from '../../kv/row-codec.ts';
import { CHECKPOINTS_KEPT_MAX } from '../../limits.ts';
import { type CommandOf, commandFormat } from '../command-format.ts';

const DIGEST_SIZE_BYTES = 8;

/** SHA-256. */
const RANGE_DIGEST_SIZE_BYTES = 32;

export const checkpointClaimFormat = commandFormat('checkpointClaim', 11, {
  /** The entry before the checkpoint. */
  index: field(1, logIndex),
  /** Header CRC of that entry. Headers are chained, so it covers all earlier entries. */
  headerCrc: field(2, fixed32),
  /** Digest of derived state after that entry. */
  stateDigest: field(3, digest(DIGEST_SIZE_BYTES)),
  /** The range digest covers the entries from here to `index`, as the leader read them from its disk. */
  firstIndex: field(4, logIndex),
  rangeDigest: field(5, digest(RANGE_DIGEST_SIZE_BYTES)),
});

type CheckpointClaimCommand = CommandOf<typeof checkpointClaimFormat>;

/** What the leader said. */
export type CheckpointClaim = Omit<CheckpointClaimCommand, 'kind' | 'index'>;

export interface Checkpoint {
  /** The entry before the checkpoint. */
  readonly index: LogIndex;
  /** Digest of this replica's state after that entry; 16 hexadecimal digits. */
  readonly digest: string;
  /** null: the leader has made no claim yet. */
  readonly claim: CheckpointClaim | null;
}

const ROW_SIZE_BYTES = DIGEST_SIZE_BYTES + 1;
const CLAIM_SIZE_BYTES = 4 + DIGEST_SIZE_BYTES + 8 + RANGE_DIGEST_SIZE_BYTES;

export class CheckpointTable {
  readonly #overlay: Overlay;
  readonly #rows: RowWriter;

  constructor(overlay: Overlay, rows: RowWriter) {
    this.#overlay = overlay;
    this.#rows = rows;
  }

  /** Ascending. */
  all(): readonly Checkpoint[] {
    const rows = this.#overlay.range(TABLE.checkpoint, prefixEnd(TABLE.checkpoint));
    return [...rows].map(({ value }) => decode(value));
  }

  /** Idempotent. */
  mark(index: LogIndex, digest: string): void {
    this.#put({ index, digest, claim: null });
    const known = this.all();
    for (const { index: old } of known.slice(0, -CHECKPOINTS_KEPT_MAX)) {
      this.#overlay.delete(keyOf(old));
    }
  }

  /** @returns false when there is no such checkpoint, or no longer; the first claim counts. */
  claim({ index, ...claim }: Omit<CheckpointClaimCommand, 'kind'>): boolean {
    const value = this.#overlay.get(keyOf(index));
    if (value === null) return false;
    const known = decode(value);
    if (known.claim === null) this.#put({ ...known, claim });
    return true;
  }

  #put({ index, digest, claim }: Checkpoint): void {
    const row = this.#rows.begin(8 + ROW_SIZE_BYTES + (claim === null ? 0 : CLAIM_SIZE_BYTES));
    row
      .u64(index)
      .bytes(Buffer.from(digest, 'hex'))
      .u8(claim === null ? 0 : 1);
    if (claim !== null) {
      row.u32(claim.headerCrc).bytes(Buffer.from(claim.stateDigest, 'hex')).u64(claim.firstIndex);
      row.bytes(Buffer.from(claim.rangeDigest, 'hex'));
    }
    this.#overlay.put(keyOf(index), row.finish());
  }
}

function keyOf(index: LogIndex): KvKey {
  return TABLE.checkpoint + u64Key(index);
}

function decode(value: Uint8Array): Checkpoint {
  const row = new RowReader(value);
  const index = Index(row.u64());
  const digest = hex(row.bytes(DIGEST_SIZE_BYTES));
  const hasClaim = row.u8() === 1;
  const claim = hasClaim ? claimIn(row) : null;
  row.end();
  return { index, digest, claim };
}

function claimIn(row: RowReader): CheckpointClaim {
  return {
    headerCrc: row.u32(),
    stateDigest: hex(row.bytes(DIGEST_SIZE_BYTES)),
    firstIndex: Index(row.u64()),
    rangeDigest: hex(row.bytes(RANGE_DIGEST_SIZE_BYTES)),
  };
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('hex');
}
