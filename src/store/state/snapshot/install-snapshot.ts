/**
 * Makes derived state at an index out of a snapshot and the entries that the log still has: the rows of
 * the snapshot as they are, and consume queues, keys and message list from the messages of the entries, whose
 * commands are not applied again. The rows are those of a replica that has applied everything.
 *
 * The meta row comes last: a store without it is never used.
 */
import { assert } from '../../../base/assert.ts';
import { advance, type LogIndex, type PhysicalOffset } from '../../../base/units.ts';
import { NewerRecord } from '../../../protocol/wire/newer-record.ts';
import { TABLES } from '../features/table-forms.ts';
import { END_KEY, FIRST_KEY, TABLE } from '../kv/key-codec.ts';
import type { KvStore } from '../kv/kv-store.ts';
import { Overlay } from '../kv/overlay.ts';
import { INSTALL_COMMIT_ROWS } from '../limits.ts';
import { decodeMeta } from '../meta-row.ts';
import type { TableSet } from '../tables/define-table.ts';
import {
  type LostMessages,
  type LostOffsets,
  MessageIndexer,
} from '../tables/messages/message-indexer.ts';
import type { CommittedEntry } from '../tables/values.ts';
import { readSnapshot } from './read-snapshot.ts';
import { refuseUnless, type SnapshotHeader } from './snapshot-format.ts';

export interface InstallSource {
  /** Yields one chunk per item. */
  chunks(): AsyncIterable<Uint8Array>;
  /** The entries from `from` to `to`, both included, in order. */
  entries(from: LogIndex, to: LogIndex): AsyncIterable<CommittedEntry>;
}

/**
 * @param store empty, and to be thrown away if this fails
 * @throws CorruptionError when snapshot or entries are not what they say, or not of one log
 */
export async function installSnapshot(
  store: KvStore,
  source: InstallSource,
  tables: TableSet = TABLES,
): Promise<SnapshotHeader> {
  const installer = await SnapshotInstaller.begin(store, source.chunks(), null, tables);
  const { logStart, appliedIndex } = installer.header;
  for await (const entry of source.entries(logStart.index, appliedIndex)) {
    installer.add(entry);
    if (installer.isFull) await installer.commit();
  }
  await installer.finish();
  return installer.header;
}

/** `installSnapshot` for a caller that pushes the entries, from the start of the log to the snapshot's index. */
export class SnapshotInstaller {
  readonly header: SnapshotHeader;
  readonly #store: KvStore;
  readonly #overlay: Overlay;
  readonly #meta: Uint8Array;
  readonly #indexer: MessageIndexer;
  #next: LogIndex;

  private constructor(
    store: KvStore,
    overlay: Overlay,
    { header, meta }: LoadedRows,
    lost: LostMessages | null,
  ) {
    this.#store = store;
    this.#overlay = overlay;
    this.#meta = meta;
    this.header = header;
    this.#indexer = new MessageIndexer(overlay, header.logStart.offset, lost);
    this.#next = header.logStart.index;
  }

  /** @param lost null: no entry is lost */
  static async begin(
    store: KvStore,
    chunks: AsyncIterable<Uint8Array>,
    lost: LostMessages | null,
    tables: TableSet = TABLES,
  ): Promise<SnapshotInstaller> {
    assertEmpty(store);
    const overlay = new Overlay(store);
    const loaded = await loadRows(overlay, store, chunks, tables);
    return new SnapshotInstaller(store, overlay, loaded, lost);
  }

  add(entry: CommittedEntry): void {
    const { index, payloadOffset } = entry;
    refuseUnless(index === this.#next, `found entry ${index} instead of ${this.#next}`);
    refuseUnless(
      payloadOffset >= this.header.logStart.offset,
      `entry ${index} is before the start of the log`,
    );
    this.#indexer.add(entry);
    this.#next = advance(index, 1);
  }

  /** Added rows stay in memory until they are committed. */
  get isFull(): boolean {
    return this.#overlay.changeCount >= INSTALL_COMMIT_ROWS;
  }

  async commit(): Promise<void> {
    this.#indexer.writeDirty();
    await commit(this.#overlay, this.#store);
  }

  /** Marks the entries up to `to` as lost. Requires that `begin` was given `lost`. */
  lose(to: LogIndex): void {
    this.#indexer.lose();
    this.#next = advance(to, 1);
  }

  /**
   * @param next where the payload of the next entry lies, or would; needed when the last entries are lost
   * @returns which offsets are those of lost messages
   */
  async finish(next: PhysicalOffset | null = null): Promise<readonly LostOffsets[]> {
    const isWhole = this.#next === this.header.appliedIndex + 1;
    refuseUnless(isWhole, `entries from ${this.#next} on are missing`);
    const lost = this.#indexer.finish(next);
    await commit(this.#overlay, this.#store);
    this.#overlay.put(TABLE.meta, this.#meta);
    await commit(this.#overlay, this.#store);
    return lost;
  }
}

interface LoadedRows {
  readonly header: SnapshotHeader;
  readonly meta: Uint8Array;
}

async function loadRows(
  overlay: Overlay,
  store: KvStore,
  chunks: AsyncIterable<Uint8Array>,
  tables: TableSet,
): Promise<LoadedRows> {
  let header: SnapshotHeader | null = null;
  let meta: Uint8Array | null = null;
  for await (const part of readSnapshot(chunks)) {
    if (part.kind === 'header') {
      header = part.header;
      continue;
    }
    for (const { key, value } of part.rows.decode()) {
      const form = tables.of(key);
      // The chunk is intact, so the unknown table comes from a newer program.
      if (form === null) throw new NewerRecord(null, 'a table in a snapshot');
      refuseUnless(
        form.snapshot !== 'derived',
        'a row of a table that does not belong in a snapshot',
      );
      if (key === TABLE.meta) meta = value;
      else overlay.put(key, value);
    }
    if (overlay.changeCount >= INSTALL_COMMIT_ROWS) await commit(overlay, store);
  }
  refuseUnless(header !== null && meta !== null, 'no header, or no meta row');
  refuseUnless(describes(meta, header), 'the rows do not match the header');
  await commit(overlay, store);
  return { header, meta };
}

function describes(metaRow: Uint8Array, header: SnapshotHeader): boolean {
  const meta = decodeMeta(metaRow);
  return (
    !('foreignVersion' in meta) &&
    meta.appliedIndex === header.appliedIndex &&
    meta.appliedTerm === header.appliedTerm &&
    meta.logStart.index === header.logStart.index &&
    meta.logStart.offset === header.logStart.offset &&
    meta.digest.high === header.digest.high &&
    meta.digest.low === header.digest.low
  );
}

async function commit(overlay: Overlay, store: KvStore): Promise<void> {
  await store.commit(overlay.freeze());
  overlay.thaw();
}

function assertEmpty(store: KvStore): void {
  for (const _row of store.range(FIRST_KEY, END_KEY)) {
    assert(false, 'a snapshot is installed into an empty store');
  }
}
