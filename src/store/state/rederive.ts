/**
 * Derives the state again from the log, into a database beside, and compares the two row by row: rot in the
 * database, a write of LMDB that was lost, a bug that depends on when a replica commits. Writing goes on
 * meanwhile: a slice of the live rows is copied, the second derivation follows to the index of that moment, and the
 * slice is compared. So the live database has a reader only while one slice is copied.
 */

import { assert } from '../../base/assert.ts';
import { advance, LogIndex } from '../../base/units.ts';
import { ENTRY_HEADER_SIZE_BYTES } from '../../raft/entry.ts';
import type { CommitLog, StoredEntry } from '../log/commit-log.ts';
import { compareRows, type RowComparison } from './compare-rows.ts';
import type { DerivedState } from './derived-state.ts';
import { END_KEY, FIRST_KEY, TABLE } from './kv/key-codec.ts';
import type { KvStore, KvView } from './kv/kv-store.ts';
import {
  COMPARED_ROWS_PER_TURN,
  COMPARED_SLICE,
  DIFFERENCES_TOLD_MAX,
  REDERIVE_READ_SIZE_BYTES,
  WIDENING_GAPS_MAX,
} from './limits.ts';
import { liveFilterOf } from './live-filter.ts';
import { appliedIndexOf } from './meta-row.ts';
import { openDerivedState } from './open-derived-state.ts';
import { RowSlice, type SliceLimits } from './row-slice.ts';
import { type InstallSource, installSnapshot } from './snapshot/install-snapshot.ts';
import { tableRows } from './snapshot/live-rows.ts';
import { hashRuns, liveEntriesSum } from './tables/messages/hash-runs.ts';
import { decodeMessageListMeta } from './tables/messages/message-list.ts';
import type { CommittedEntry } from './tables/values.ts';

/** A log that does not begin at its first entry is derived from such a snapshot on. */
export interface RederiveFrom {
  readonly appliedIndex: LogIndex;
  readonly chunks: () => AsyncIterable<Uint8Array>;
}

export interface RederiveOptions {
  readonly log: Pick<CommitLog, 'readEntries'>;
  /** null derives the state from the first entry. */
  readonly from: RederiveFrom | null;
  readonly live: Pick<DerivedState, 'appliedIndex' | 'takeView'>;
  /** An empty store; the caller closes and removes it. */
  readonly scratch: KvStore;
  readonly onProgress: (progress: RederiveProgress) => void;
  /** Paces the work by the log bytes just read, which may be 0. @throws to cancel */
  readonly breathe: (sizeBytes: number) => Promise<void>;
  /** For tests. */
  readonly slice?: SliceLimits;
}

export interface RederiveProgress {
  readonly phase: 'derived' | 'rows';
  /** The number of entries or rows done. */
  readonly done: number;
  readonly total: number | null;
}

export interface Rederived extends RowComparison {
  /** The last rows were compared after this entry. */
  readonly index: LogIndex;
}

/** The second derivation falls further and further behind the first. */
export class RederiveOutrun extends Error {
  override readonly name = 'RederiveOutrun';
  constructor() {
    super('the broker group writes faster than this node can derive its state a second time');
  }
}

export async function rederive(options: RederiveOptions): Promise<Rederived> {
  const { live, scratch, from } = options;
  if (from !== null) {
    await installSnapshot(scratch, { chunks: from.chunks, entries: entriesIn(options) });
  }
  const state = await openDerivedState({
    kv: scratch,
    durableIndexMax: from?.appliedIndex ?? LogIndex(0),
    onEvent: () => assert(false, 'an empty database is usable'),
  });
  // The derivation follows at the caller's pace for as long as that closes the gap.
  for (let before = Number.POSITIVE_INFINITY; ;) {
    const gap = live.appliedIndex - state.appliedIndex;
    if (gap <= 0 || gap > before / 2) break;
    before = gap;
    await follow(options, state, live.appliedIndex);
  }
  return new Comparison(options, state).run();
}

/** Compares slice by slice, each at the index at which it was copied. */
class Comparison {
  readonly #options: RederiveOptions;
  readonly #state: DerivedState;
  readonly #breathe: () => Promise<void>;
  readonly #differences: string[] = [];
  #rowCount = 0;
  #differenceCount = 0;
  /** The checksum of the live hash index, less that of the second one. */
  #hashSumDifference = 0;
  #lastGap = 0;
  #wideningCount = 0;

  constructor(options: RederiveOptions, state: DerivedState) {
    this.#options = options;
    this.#state = state;
    this.#breathe = () => options.breathe(0);
  }

  async run(): Promise<Rederived> {
    const { slice: limits = COMPARED_SLICE } = this.#options;
    for (let from = FIRST_KEY; from !== END_KEY;) {
      const [index, slice] = await this.#looking(
        async (view) =>
          [appliedIndexOf(view), await RowSlice.read(view, from, limits, this.#breathe)] as const,
      );
      await this.#expecting(index, (expected) => this.#compare(slice, expected));
      from = slice.to;
    }
    // Sound replicas can keep an entry in different rows, which may have fallen into different slices.
    if (this.#hashSumDifference !== 0 && (await this.#hashIndexDiffers())) {
      this.#differenceCount++;
      this.#differences.push(`table ${hashRuns.prefix}: the rows have different entries`);
    }
    const [rowCount, differenceCount] = [this.#rowCount, this.#differenceCount];
    return {
      index: this.#state.appliedIndex,
      rowCount,
      differenceCount,
      differences: this.#differences,
    };
  }

  async #compare(slice: RowSlice, expected: KvView): Promise<void> {
    const { onProgress } = this.#options;
    const part = slice.partOf(expected);
    const { rowCount, differenceCount, differences } = await compareRows({
      found: slice,
      expected: part,
      isLive: liveFilterOf(expected),
      onProgress: (done) => onProgress({ phase: 'rows', done: this.#rowCount + done, total: null }),
      breathe: this.#breathe,
    });
    this.#rowCount += rowCount;
    this.#differenceCount += differenceCount;
    this.#differences.push(
      ...differences.slice(0, DIFFERENCES_TOLD_MAX - this.#differences.length),
    );
    const difference = await this.#hashSumsApart(slice, part, expected);
    this.#hashSumDifference = (this.#hashSumDifference + difference) | 0;
  }

  #hashIndexDiffers(): Promise<boolean> {
    return this.#looking((view) =>
      this.#expecting(
        appliedIndexOf(view),
        async (expected) => (await this.#hashSumsApart(view, expected, expected)) !== 0,
      ),
    );
  }

  /** @param trusted says which messages are live */
  async #hashSumsApart(found: Rows, expected: Rows, trusted: KvView): Promise<number> {
    const messageList = trusted.get(TABLE.messageListMeta);
    const first = messageList === null ? 0 : decodeMessageListMeta(messageList).first;
    let [sum, rowCount] = [0, 0];
    for (const [rows, sign] of [
      [found, 1],
      [expected, -1],
    ] as const) {
      for (const row of tableRows(rows, hashRuns.prefix)) {
        sum = (sum + sign * liveEntriesSum(row, first)) | 0;
        if (++rowCount % COMPARED_ROWS_PER_TURN === 0) await this.#breathe();
      }
    }
    return sum;
  }

  async #looking<T>(look: (view: KvView) => Promise<T>): Promise<T> {
    const view = await this.#options.live.takeView();
    try {
      return await look(view);
    } finally {
      view.close();
    }
  }

  /** Catches up without the caller's pace, which may be below that of the writers. @throws RederiveOutrun */
  async #expecting<T>(index: LogIndex, look: (expected: KvView) => Promise<T>): Promise<T> {
    const { log, scratch } = this.#options;
    const gap = index - this.#state.appliedIndex;
    this.#wideningCount = gap > this.#lastGap ? this.#wideningCount + 1 : 0;
    this.#lastGap = gap;
    if (this.#wideningCount > WIDENING_GAPS_MAX) throw new RederiveOutrun();
    await follow({ log, onProgress: () => {}, breathe: this.#breathe }, this.#state, index);
    this.#state.flush();
    await this.#state.flushed();
    const expected = scratch.view();
    try {
      return await look(expected);
    } finally {
      expected.close();
    }
  }
}

type Rows = Pick<KvView, 'range'>;

/** Supplies the entries for installing the snapshot. */
function entriesIn({ log, onProgress, breathe }: RederiveOptions): InstallSource['entries'] {
  return async function* (from, to) {
    for (let next = from; next <= to;) {
      const entries = await log.readEntries(next, to, REDERIVE_READ_SIZE_BYTES);
      let sizeBytes = 0;
      for (const entry of entries) {
        yield committedEntryOf(entry);
        sizeBytes += entry.bytes.length;
        next = advance(entry.desc.index, 1);
      }
      onProgress({ phase: 'derived', done: next - 1, total: to });
      await breathe(sizeBytes);
    }
  };
}

async function follow(
  { log, onProgress, breathe }: Pick<RederiveOptions, 'log' | 'onProgress' | 'breathe'>,
  state: DerivedState,
  target: LogIndex,
): Promise<void> {
  while (state.appliedIndex < target) {
    const from = advance(state.appliedIndex, 1);
    const entries = await log.readEntries(from, target, REDERIVE_READ_SIZE_BYTES);
    let sizeBytes = 0;
    for (const entry of entries) {
      state.apply(committedEntryOf(entry));
      sizeBytes += entry.bytes.length;
    }
    onProgress({ phase: 'derived', done: state.appliedIndex, total: target });
    // Applied changes stay in memory until they are committed.
    await state.flushed();
    await breathe(sizeBytes);
  }
}

function committedEntryOf({ desc, bytes }: StoredEntry): CommittedEntry {
  const payloadEnd = ENTRY_HEADER_SIZE_BYTES + desc.payloadSizeBytes;
  return {
    index: desc.index,
    term: desc.term,
    type: desc.type,
    payloadOffset: advance(desc.physicalOffset, ENTRY_HEADER_SIZE_BYTES),
    payload: bytes.subarray(ENTRY_HEADER_SIZE_BYTES, payloadEnd),
  };
}
