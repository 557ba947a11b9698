/**
 * Derived state at one index, for others: a view of one commit, exported as often as asked for while
 * entries are applied. The same bytes on every replica at the same index.
 *
 * Bounded: holds one chunk and one page of rows; reads {@link SNAPSHOT_ROWS_PER_TURN} rows per turn of
 * the event loop.
 */
import { assert } from '../../../base/assert.ts';
import type { LogIndex, Term } from '../../../base/units.ts';
import { ApplyDigest } from '../apply-digest.ts';
import { TABLES } from '../features/table-forms.ts';
import { TABLE } from '../kv/key-codec.ts';
import type { KvView } from '../kv/kv-store.ts';
import { SNAPSHOT_ROWS_PER_TURN } from '../limits.ts';
import { decodeMeta, type LogStart } from '../meta-row.ts';
import type { TableSet } from '../tables/define-table.ts';
import { visitRows } from './live-rows.ts';
import { ChunkWriter, encodeSnapshotHeader } from './snapshot-format.ts';
import { encodeRow } from './snapshot-rows.ts';

export interface ExportOptions {
  /** What the log side adds; must be the same on every replica at this index. */
  readonly attachment: Uint8Array;
  /** Yields to the event loop. Awaited after each batch of rows, and between chunks. */
  readonly breathe: () => Promise<void>;
}

export interface StateSnapshot {
  readonly appliedIndex: LogIndex;
  readonly appliedTerm: Term;
  readonly logStart: LogStart;
  readonly digest: string;
  /** Yields one chunk per item. The chunks belong to the caller. */
  chunks(options: ExportOptions): AsyncGenerator<Uint8Array>;
  /** Idempotent. */
  close(): void;
}

export function snapshotOf(view: KvView, tables: TableSet = TABLES): StateSnapshot {
  const row = view.get(TABLE.meta);
  assert(row !== null, 'a snapshot is taken of something');
  const meta = decodeMeta(row);
  assert(!('foreignVersion' in meta), 'a snapshot is taken of our own rows');
  const { appliedIndex, appliedTerm, logStart, digest } = meta;
  return {
    appliedIndex,
    appliedTerm,
    logStart,
    digest: new ApplyDigest(digest.high, digest.low).toString(),
    close: () => view.close(),
    chunks: async function* ({ attachment, breathe }) {
      const writer = new ChunkWriter();
      const header = { appliedIndex, appliedTerm, logStart, digest, attachment };
      yield* writer.write(encodeSnapshotHeader(header));
      let rowCount = 0;
      let visitedCount = 0;
      for (const row of visitRows(view, tables)) {
        if (++visitedCount % SNAPSHOT_ROWS_PER_TURN === 0) await breathe();
        if (row === null) continue;
        rowCount++;
        // Not `yield*`, which costs promises even for the usual empty list.
        for (const chunk of writer.write(encodeRow(row))) yield chunk;
      }
      yield* writer.end(rowCount);
    },
  };
}
