/**
 * How a backup reads from a serving node. Entries and snapshots are the same bytes on every replica, so a backup
 * that began with one node can continue with another.
 */
import { crc32 } from '../../base/crc32.ts';
import { LogIndex } from '../../base/units.ts';
import type { LoggedMembership } from '../../raft/membership.ts';
import { body, orNull } from '../requests/call-fields.ts';
import { field, fixed32, flag, logIndex, u32, u64 } from '../wire/record-fields.ts';
import {
  NOTHING,
  requireEntryRange,
  requireValid,
  shortText,
  streaming,
  unary,
  type ValueIn,
  wireMessage,
} from './define-method.ts';
import { membership } from './peer-messages.ts';
import { type LogBase, logBase, type OfferedSnapshot, snapshotFile } from './snapshots.ts';

export type BackupBegin = ValueIn<typeof begin>;
export type SnapshotPull = ValueIn<typeof snapshotPull>;
export type EntriesPull = ValueIn<typeof entriesPull>;
export type BackupBase = LogBase;

export interface BackupMark {
  readonly clusterId: string;
  readonly groupId: string;
  readonly nodeId: string;
  /** Covers everything acknowledged before the call. null: the node does not lead, or could not confirm it. */
  readonly committedIndex: LogIndex | null;
}

export interface BackupOffer {
  readonly clusterId: string;
  readonly groupId: string;
  readonly nodeId: string;
  readonly segmentSizeBytes: number;
  readonly version: string;
  /** The base of the log that goes with the snapshot. That log starts at a segment boundary. */
  readonly base: BackupBase;
  readonly snapshot: OfferedSnapshot;
  readonly committedIndex: LogIndex;
  /** The membership where the log begins: that of the base, or the founding one. */
  readonly foundation: LoggedMembership;
}

const NODE_FIELDS = {
  clusterId: field(1, shortText),
  groupId: field(2, shortText),
  nodeId: field(3, shortText),
};

const mark = wireMessage({
  ...NODE_FIELDS,
  leads: field(4, flag),
  index: field(5, logIndex),
}).mapped<BackupMark>(
  ({ committedIndex, ...node }) => ({
    ...node,
    leads: committedIndex !== null,
    index: committedIndex ?? LogIndex(0),
  }),
  ({ leads, index, ...node }) => ({ ...node, committedIndex: leads ? index : null }),
);

const begin = wireMessage({
  /** Identifies the backup. The node keeps what the backup needs for a bounded time. */
  holder: field(1, shortText),
  /** The first entry that is still wanted; 0: the log start of the node's newest snapshot. */
  firstIndex: field(2, u64),
  /** The snapshot that is still being read; null: whichever the node has. */
  snapshot: field(3, orNull(snapshotFile)),
});

const offer = wireMessage({
  ...NODE_FIELDS,
  segmentSizeBytes: field(4, u64),
  version: field(5, shortText),
  base: field(6, logBase),
  snapshot: field(7, snapshotFile),
  committedIndex: field(8, logIndex),
  index: field(9, logIndex),
  membership: field(10, membership),
}).mapped<BackupOffer>(
  (value) => ({ ...value, index: value.foundation.index, membership: value.foundation.membership }),
  ({ index, membership, ...rest }) => ({ ...rest, foundation: { index, membership } }),
);

const snapshotPull = wireMessage({
  holder: field(1, shortText),
  snapshot: field(2, snapshotFile),
  /** The first chunk that is wanted. */
  number: field(3, u32),
  bytesPerSecond: field(4, u64),
});

const entriesPull = wireMessage({
  holder: field(1, shortText),
  firstIndex: field(2, u64),
  lastIndex: field(3, u64),
  /** Header CRC of the preceding entry: a log that differs anywhere before is refused. */
  prevHeaderCrc: field(4, fixed32),
  bytesPerSecond: field(5, u64),
}).checked(requireEntryRange);

/** A chunk has its own CRC, so that damage in transit is found before anything is written. */
const chunk = wireMessage({ bytes: field(1, body), crc: field(2, fixed32) }).mapped<Uint8Array>(
  (bytes) => ({ bytes, crc: crc32(bytes) }),
  ({ bytes, crc }) => {
    requireValid(bytes.length > 0, 'A backup chunk is empty');
    requireValid(crc32(bytes) === crc, 'A backup chunk was corrupted in transit');
    return bytes;
  },
);

export const BACKUP_METHODS = {
  mark: unary('/mqraft.Backups/Mark', NOTHING, mark),
  begin: unary('/mqraft.Backups/Begin', begin, offer),
  snapshot: streaming('/mqraft.Backups/Snapshot', snapshotPull, chunk),
  entries: streaming('/mqraft.Backups/Entries', entriesPull, chunk),
};

/** A node cannot continue this backup. Another node, or a later attempt, may. */
export class BackupNodeFailure extends Error {
  override readonly name = 'BackupNodeFailure';
  /**
   * `gone`: the data has been removed there. `refused`: the message says why. `forbidden`: the caller lacks the
   * permission. `lost`: the connection or the node failed.
   */
  readonly reason: 'gone' | 'refused' | 'forbidden' | 'lost';
  constructor(reason: BackupNodeFailure['reason'], message: string, options?: ErrorOptions) {
    super(message, options);
    this.reason = reason;
  }
}

/** One serving node, as a backup sees it. All methods reject with {@link BackupNodeFailure}. */
export interface BackupNode {
  readonly name: string;
  mark(signal: AbortSignal): Promise<BackupMark>;
  begin(begin: BackupBegin, signal: AbortSignal): Promise<BackupOffer>;
  /** One chunk of the snapshot file per item. */
  snapshotChunks(pull: SnapshotPull, signal: AbortSignal): AsyncGenerator<Uint8Array>;
  /** Each item holds whole, consecutive stored entries. */
  entries(pull: EntriesPull, signal: AbortSignal): AsyncGenerator<Uint8Array>;
}
