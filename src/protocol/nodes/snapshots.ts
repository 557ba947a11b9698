/** How replicas transfer snapshots of derived state. Chunks carry their own checksums (docs/format/snapshot.md). */
import type { LogIndex, PhysicalOffset, Term } from '../../base/units.ts';
import type { SnapshotDesc } from '../../raft/entry.ts';
import { body, listOf, optional, term } from '../requests/call-fields.ts';
import {
  digest,
  type FieldType,
  field,
  fixed32,
  logIndex,
  physicalOffset,
  u32,
  u64,
} from '../wire/record-fields.ts';
import {
  NOTHING,
  requireValid,
  shortText,
  single,
  unary,
  type ValueIn,
  wireMessage,
} from './define-method.ts';
import { entryId, snapshotDesc } from './peer-messages.ts';

export type SnapshotCaller = ValueIn<typeof caller>;
export type SnapshotOffer = ValueIn<typeof offer>;
export type SnapshotRead = ValueIn<typeof read>;
export type SnapshotAsk = ValueIn<typeof ask>;

export interface OfferedSnapshot {
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: Term;
  readonly logStart: { readonly index: LogIndex; readonly offset: PhysicalOffset };
  /** The hash in hex digits. */
  readonly sha256: string;
  readonly chunkCount: number;
}

/** The last entry before the start of a log. */
export interface LogBase {
  /** null: the log starts with entry 1. */
  readonly desc: SnapshotDesc | null;
  readonly headerCrc: number;
}

const SHA256_SIZE_BYTES = 32;
const CHUNK_COUNT_MIN = 2;

const caller = wireMessage({
  clusterId: field(1, shortText),
  groupId: field(2, shortText),
  nodeId: field(3, shortText),
  storeUuid: field(4, shortText),
  bootId: field(5, shortText),
  segmentSizeBytes: field(6, u64),
  toNodeId: field(7, shortText),
});

export const snapshotFile = wireMessage({
  appliedIndex: field(1, logIndex),
  appliedTerm: field(2, term),
  index: field(3, logIndex),
  offset: field(4, physicalOffset),
  sha256: field(5, digest(SHA256_SIZE_BYTES)),
  chunkCount: field(6, u32),
}).mapped<OfferedSnapshot>(
  (snapshot) => ({ ...snapshot, index: snapshot.logStart.index, offset: snapshot.logStart.offset }),
  ({ appliedIndex, appliedTerm, index, offset, sha256, chunkCount }) => {
    requireValid(chunkCount >= CHUNK_COUNT_MIN, 'A snapshot has too few chunks');
    return { appliedIndex, appliedTerm, logStart: { index, offset }, sha256, chunkCount };
  },
);

const presentBase = wireMessage({ desc: field(1, snapshotDesc), headerCrc: field(2, fixed32) });

export const logBase: FieldType<LogBase> = {
  name: 'log base',
  wireType: presentBase.wireType,
  absent: { desc: null, headerCrc: 0 },
  write: (writer, tag, { desc, headerCrc }) => {
    if (desc !== null) presentBase.write(writer, tag, { desc, headerCrc });
  },
  read: (reader, _before, tag) => presentBase.read(reader, undefined, tag),
};

const offer = wireMessage({
  caller: field(1, caller),
  term: field(2, term),
  snapshot: field(3, snapshotFile),
  /** The base of the caller's log. */
  base: field(4, logBase),
  // Field 5 is reserved.
  /** Entries of the caller's log, by which the receiver notices that its own has gone another way. */
  termBounds: field(6, optional(listOf(entryId))),
});

const read = wireMessage({
  caller: field(1, caller),
  snapshot: field(2, snapshotFile),
  number: field(3, u32),
}).checked(({ number, snapshot }) =>
  requireValid(number < snapshot.chunkCount, 'The snapshot has no such chunk'),
);

const ask = wireMessage({ caller: field(1, caller) });

const chunk = single<Uint8Array>({ ...body, absent: undefined });

export const SNAPSHOT_METHODS = {
  offer: unary('/mqraft.Snapshots/Offer', offer, NOTHING),
  read: unary('/mqraft.Snapshots/Read', read, chunk),
  newest: unary('/mqraft.Snapshots/Newest', ask, offer),
};
