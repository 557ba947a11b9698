/**
 * The commit log over segments: places entries in files, makes them durable in order, and cuts conflicts.
 * The contract is commit-log.ts.
 *
 * A cut (Raft 5.3: a follower drops entries that conflict with the leader's) is three steps, each durable
 * before the next: a note in the durable ring that lowers the watermark to the new end; zeros over
 * everything cut, segment headers included; the new entries. After a crash in between, recovery finds
 * either the old entries, whole or with a hole above the watermark, or zeros, or the new entries; never
 * old entries behind new ones: those are zeroed and synced before, and even if they were not they would
 * not chain, as the chain CRC of an old successor covers the header of its old predecessor.
 *
 * Not here: start-up (open-commit-log.ts), what a crash leaves (startup/recovery.ts), compaction and snapshots
 * (log-compaction.ts), reads (log-reads.ts).
 */
import { assert } from '../../base/assert.ts';
import { FatalError } from '../../base/errors.ts';
import { LogIndex, type NodeId, type PhysicalOffset, type Term } from '../../base/units.ts';
import type { Clock } from '../../io/clock.ts';
import {
  type DirectoryLock,
  type Disk,
  DiskError,
  type DiskWrite,
  type LogWriter,
  type WriterFile,
} from '../../io/disk.ts';
import type { HardState } from '../../raft/effects.ts';
import {
  type EntryId,
  SEGMENT_HEADER_SIZE_BYTES,
  type SnapshotDesc,
  skipSegmentHeader,
} from '../../raft/entry.ts';
import type {
  CommitLog,
  DiskStats,
  DurableClaim,
  LogBase,
  LogWrite,
  SegmentStart,
  StoredEntry,
  StoreIdentity,
} from './commit-log.ts';
import { type DiskTimes, diskStatsOf } from './disk-times.ts';
import type { EntryLocator } from './index/entry-locator.ts';
import { locatedChain } from './index/located-chain.ts';
import { LogCompaction } from './log-compaction.ts';
import type { LogOnDisk } from './log-on-disk.ts';
import { LogReads } from './log-reads.ts';
import { PeerLedger } from './peer-ledger.ts';
import type { RememberedPeer } from './remembered-peer.ts';
import { RepairInPlace } from './repair/repair-in-place.ts';
import { SegmentedLogOnDisk } from './scrub/segmented-log-on-disk.ts';
import { checkAppended } from './segments/check-appended.ts';
import type { EntryTable } from './segments/entry-table.ts';
import { type BaseRecord, tipOfBase } from './segments/log-base.ts';
import { rangesOfCut } from './segments/log-cut.ts';
import type { LogLane } from './segments/log-lane.ts';
import { type LogPaths, segmentStartOf } from './segments/log-paths.ts';
import { encodeSegmentHeader, segmentHeaderAfter } from './segments/segment.ts';
import type { SegmentSet } from './segments/segment-set.ts';
import type { SuperblockWriter } from './segments/superblock-writer.ts';
import { type DurableNote, encodeNote, noteOf, notePosition } from './segments/sync-watermark.ts';
import { TailCache } from './segments/tail-cache.ts';
import { planBatches } from './segments/write-plan.ts';
import type { RecoveredOnce } from './startup/recovered-log.ts';
import type { StoreRules } from './store-rules.ts';

export interface SegmentedLogParts {
  readonly identity: StoreIdentity;
  readonly recovered: RecoveredOnce;
  readonly disk: Disk;
  readonly clock: Clock;
  readonly paths: LogPaths;
  readonly lock: DirectoryLock;
  readonly writer: LogWriter;
  readonly lane: LogLane;
  readonly base: BaseRecord;
  readonly segments: SegmentSet;
  readonly newSegments: (paths: LogPaths, start: PhysicalOffset) => SegmentSet;
  readonly superblocks: SuperblockWriter;
  readonly locator: EntryLocator;
  readonly ringFile: WriterFile;
  /** The newest durable note. */
  readonly note: DurableNote;
  readonly tailCacheSizeBytes: number;
  readonly rules: StoreRules;
  readonly times: DiskTimes;
  readonly onFatal: (error: FatalError) => void;
}

interface PendingWrite {
  /** Monotonic time at which the write was handed over. */
  readonly sinceMs: number;
  /** The last entry that is durable once this write is; a cut lowers it. */
  lastIndex: LogIndex;
  /** The last entry at the time of the write; not lowered by a later cut. */
  last: EntryId;
}

export class SegmentedCommitLog implements CommitLog {
  readonly identity: StoreIdentity;
  readonly recovered: RecoveredOnce;
  readonly diskStats: DiskStats;
  readonly onDisk: LogOnDisk;
  readonly repairs: RepairInPlace;
  readonly #parts: SegmentedLogParts;
  readonly #locator: EntryLocator;
  /** The locator's table of recent entries. */
  readonly #table: EntryTable;
  readonly #cache: TailCache;
  readonly #front: LogCompaction;
  readonly #ledger: PeerLedger;
  readonly #reads: LogReads;
  readonly #pending: PendingWrite[] = [];
  #completedAtMs = 0;
  #noteSequence: number;
  #commitIndex: LogIndex;
  #durableIndex: LogIndex;
  #durableTerm: Term;
  /** The last durable entry. It lags during a cut, so that peers are never told more than the disk holds. */
  #durableLast: EntryId;
  #writtenBytes = 0;
  #failure: FatalError | null = null;
  #closing: Promise<void> | null = null;
  #onIdle: () => void = () => {};

  constructor(parts: SegmentedLogParts) {
    this.#parts = parts;
    this.identity = parts.identity;
    this.recovered = parts.recovered;
    this.#locator = parts.locator;
    this.#table = parts.locator.table;
    this.#cache = new TailCache(parts.tailCacheSizeBytes, LogIndex(this.#table.lastIndex + 1));
    const { segmentSizeBytes } = parts.identity;
    const [cache, onFail] = [this.#cache, (error: DiskError) => this.fail(error)];
    this.#front = new LogCompaction({ ...parts, cache, segmentSizeBytes, onFail });
    this.#ledger = new PeerLedger(parts.superblocks, () => this.#commitHint());
    const durableIndex = () => this.#durableIndex;
    const paths = () => this.#front.segments.paths;
    const chain = locatedChain(parts.locator, segmentSizeBytes, durableIndex);
    this.onDisk = new SegmentedLogOnDisk({ ...parts, paths, chain });
    this.repairs = new RepairInPlace({
      ...parts,
      paths,
      chain,
      baseIndex: () => parts.locator.base.index,
      commitIndex: () => this.#commitIndex,
      holdingFiles: (work) => this.#front.holdingFiles(work),
      onRestored: () => this.#reads.reopen(paths()),
    });
    const [{ repairs }, fixedIndex] = [this, () => this.#fixedIndex];
    this.#reads = new LogReads({ ...parts, cache, repairs, durableIndex, fixedIndex });
    this.#durableTerm = parts.recovered.hardState.term;
    this.#durableLast = this.#lastEntry();
    this.#noteSequence = parts.note.sequence;
    this.#commitIndex = parts.recovered.provenCommitIndex;
    this.#durableIndex = this.#table.lastIndex;
    this.diskStats = diskStatsOf(parts.times, {
      writtenBytes: () => this.#writtenBytes,
      oldestPendingMs: () => this.#pendingMs(0),
      withoutProgressMs: () =>
        this.#pendingMs(Math.max(this.#completedAtMs, this.#front.segments.awaitedStepAtMs)),
      waitsForRoom: () => this.#front.isOutOfSpace && parts.lane.isHolding,
    });
  }

  #pendingMs(notBeforeMs: number): number {
    const oldest = this.#pending[0];
    if (oldest === undefined) return 0;
    const sinceMs = this.#front.segments.waitingSinceMs(oldest.sinceMs);
    return this.#parts.clock.monotonicMs() - Math.max(sinceMs, notBeforeMs);
  }

  releaseRecovered(): void {
    this.recovered.release();
  }

  persist(write: LogWrite): void {
    assert(this.#closing === null, 'the commit log is open');
    if (this.#failure !== null) return;
    const sinceMs = this.#parts.clock.monotonicMs();
    if (write.hardState !== null) this.#writeHardState(write.hardState);
    if (write.base !== null) this.#install(write.base);
    else if (write.truncateFrom !== null) this.#cut(write.truncateFrom);
    for (const entry of write.entries) this.#accept(entry);
    const last = this.#lastEntry();
    this.#pending.push({ sinceMs, lastIndex: last.index, last });
    this.#write(write, () => this.#complete(write.onDurable));
  }

  get pendingWrites(): number {
    return this.#pending.length;
  }

  get base(): LogBase {
    return this.#front.base;
  }

  segmentStarts(): readonly SegmentStart[] {
    return this.#front.segmentStarts();
  }

  compact(desc: SnapshotDesc): Promise<void> {
    const { last } = desc;
    assert(last.index <= this.#commitIndex, 'only what is committed is forgotten', () => ({
      last,
      commitIndex: this.#commitIndex,
    }));
    return this.#front.compact(desc);
  }

  get lastHeaderCrc(): number {
    return this.#table.headerCrcOf(this.#table.lastIndex);
  }

  get lastIndex(): LogIndex {
    return this.#table.lastIndex;
  }

  recentHeaderCrcAt(index: LogIndex): number | null {
    return this.#reads.recentHeaderCrcAt(index);
  }

  readHeaderCrc(index: LogIndex): Promise<number | null> {
    return this.#reads.readHeaderCrc(index);
  }

  cachedEntries(from: LogIndex, to: LogIndex): readonly StoredEntry[] | null {
    return this.#cache.range(from, to);
  }

  readEntries(...range: Parameters<CommitLog['readEntries']>): Promise<readonly StoredEntry[]> {
    return this.#reads.readEntries(...range);
  }

  readEntryAt(offset: PhysicalOffset): Promise<StoredEntry | null> {
    return this.#reads.readEntryAt(offset);
  }

  readRecord(physicalOffset: PhysicalOffset, sizeBytes: number): Promise<Uint8Array> {
    return this.#reads.readRecord(physicalOffset, sizeBytes);
  }

  distrustIndex(physicalOffset: PhysicalOffset): Promise<void> {
    const { index } = this.#locator;
    index.distrust(segmentStartOf(physicalOffset, this.identity.segmentSizeBytes));
    return this.#failOnDiskError(index.removeDistrusted());
  }

  get durable(): DurableClaim {
    return { term: this.#durableTerm, last: this.#durableLast };
  }

  get peers(): ReadonlyMap<NodeId, RememberedPeer> {
    return this.#ledger.peers;
  }

  rememberPeer(nodeId: NodeId, peer: RememberedPeer): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    // The call comes from a handshake that began before the close; its result is no longer awaited.
    if (this.#closing !== null) return new Promise(() => {});
    return this.#ledger.remember(nodeId, peer);
  }

  notePeer(nodeId: NodeId, peer: RememberedPeer): void {
    this.#ledger.note(nodeId, peer);
  }

  forgetPeer(nodeId: NodeId): void {
    this.#ledger.forget(nodeId);
  }

  noteCommitIndex(index: LogIndex): void {
    if (index <= this.#commitIndex) return;
    this.#commitIndex = index;
    this.#age();
  }

  saveCommitIndex(): void {
    const isSaved = this.#commitHint() <= this.#parts.superblocks.current.commitHint;
    if (!isSaved && this.#failure === null) this.#ledger.updateSuperblock({});
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  /** The owner of the log writer reports its failure here. */
  fail(error: DiskError): void {
    if (this.#failure !== null) return;
    const message = `${error.message}; the latest writes may not be on the disk`;
    this.#failure = new FatalError('diskFailed', message, { cause: error });
    this.#parts.lane.stop();
    this.#ledger.fail(this.#failure);
    this.#front.fail(this.#failure);
    this.#onIdle();
    this.#parts.onFatal(this.#failure);
  }

  async #close(): Promise<void> {
    const { writer, lane, lock } = this.#parts;
    // Writes that wait for disk space may never finish, so they are not awaited.
    if (this.#failure === null && this.pendingWrites > 0 && !this.#front.isOutOfSpace) {
      await new Promise<void>((resolve) => {
        this.#onIdle = resolve;
      });
    }
    await this.#front.stop();
    const { index } = this.#locator;
    if (this.#failure === null) {
      await this.#failOnDiskError(index.save().then(() => index.removeDistrusted()));
    }
    await index.idle();
    if (this.pendingWrites > 0) lane.stop();
    if (this.#failure === null && this.pendingWrites === 0) {
      const cleanEnd = { index: this.#table.lastIndex, physicalOffset: this.#table.end };
      this.#ledger.updateSuperblock({ cleanEnd });
    }
    await writer.close();
    await lock.release();
  }

  /** Entries up to here are committed and durable, so they never change. */
  get #fixedIndex(): LogIndex {
    return LogIndex(Math.min(this.#commitIndex, this.#durableIndex));
  }

  #age(): void {
    if (!this.#locator.age(this.#fixedIndex)) return;
    if (this.#closing !== null || this.#failure !== null) return;
    // `close` waits for the save. The promise rejects only for a bug, which ends the process as an unhandled rejection.
    void this.#failOnDiskError(this.#locator.index.save());
  }

  async #failOnDiskError(work: Promise<void>): Promise<void> {
    try {
      await work;
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.fail(error);
    }
  }

  #writeHardState(hardState: HardState): void {
    this.#ledger.updateSuperblock({ hardState }, () => {
      this.#durableTerm = hardState.term;
    });
  }

  #lastEntry(): EntryId {
    const index = this.#table.lastIndex;
    return { term: this.#table.termOf(index), index };
  }

  /**
   * Entries handed over before a superblock update are durable before it, so the hint never names an entry that a
   * crash could lose.
   */
  #commitHint(): LogIndex {
    return LogIndex(Math.min(this.#commitIndex, this.#table.lastIndex));
  }

  #write({ entries, isUncached }: LogWrite, onDone: () => void): void {
    const { lane } = this.#parts;
    const { segments } = this.#front;
    const note = entries.length === 0 ? null : this.#nextNote();
    const batches = planBatches(entries, this.identity.segmentSizeBytes, (start, first) =>
      this.#segmentHeader(start, first),
    );
    if (entries.length > 0) segments.prepareFor(this.#table.end);
    if (batches.length === 0) {
      lane.submit({ writes: [], sync: 'group', note: null, onDone });
      return;
    }
    for (const [place, batch] of batches.entries()) {
      const isLast = place === batches.length - 1;
      lane.submitTo(segments, batch.segment, (file) => ({
        writes: batch.writes.map(({ position, bytes }) => ({ file, position, bytes })),
        append: isUncached === true ? 'uncached' : 'cached',
        sync: 'group',
        note: isLast && note !== null ? this.#noteWrite(note) : null,
        onDone: isLast ? onDone : () => {},
      }));
    }
  }

  #accept(entry: StoredEntry): void {
    const { desc, bytes } = entry;
    const place = skipSegmentHeader(this.#table.end, this.identity.segmentSizeBytes);
    const header = checkAppended(entry, place, this.lastHeaderCrc);
    this.#locator.append(desc, header.headerCrc, bytes);
    this.#cache.append(entry);
    this.#writtenBytes += bytes.length;
  }

  #complete(onDurable: () => void): void {
    const done = this.#pending.shift();
    assert(done !== undefined, 'a write completes once');
    this.#completedAtMs = this.#parts.clock.monotonicMs();
    this.#durableIndex = done.lastIndex;
    this.#durableLast = done.last;
    this.#cache.shrink(this.#durableIndex, this.#commitIndex);
    this.#age();
    if (this.#pending.length === 0) this.#onIdle();
    onDurable();
  }

  /** Replaces the log. Reads use the new one from now on. */
  #install(base: LogBase): void {
    const last = tipOfBase(base);
    assert(last.index > this.#commitIndex, 'a snapshot is newer than what is committed', () => ({
      last,
      commitIndex: this.#commitIndex,
    }));
    this.#noteSequence += 1;
    this.#front.install(base, this.#noteSequence);
    this.#commitIndex = last.index;
    this.#durableIndex = last.index;
    for (const pending of this.#pending) pending.lastIndex = last.index;
    this.#reads.reopen(this.#front.segments.paths);
  }

  #cut(from: LogIndex): void {
    assert(from > this.#commitIndex, 'nothing committed is cut', () => ({
      from,
      commitIndex: this.#commitIndex,
    }));
    if (!this.#table.has(from)) return;
    const ranges = rangesOfCut(this.#table, from, this.identity.segmentSizeBytes);
    this.#locator.truncateFrom(from);
    this.#cache.truncateFrom(from);
    const last = this.#table.lastIndex;
    if (this.#durableIndex > last) this.#durableIndex = last;
    for (const pending of this.#pending) if (pending.lastIndex > last) pending.lastIndex = last;
    const { lane, rules } = this.#parts;
    const { segments } = this.#front;
    const alone = { sync: 'alone', note: null, onDone: () => {} } as const;
    const lowered = this.#noteWrite(this.#nextNote());
    const lowersWatermark = () => lane.submit({ writes: [lowered], ...alone });
    const zeros = ranges.map(({ segment, position, zeroSizeBytes }) => {
      const writes = (file: WriterFile) => [{ file, position, zeroSizeBytes }];
      return () => lane.submitTo(segments, segment, (file) => ({ writes: writes(file), ...alone }));
    });
    for (const step of rules.orderOfCut<() => void>(lowersWatermark, zeros)) step();
  }

  #nextNote(): DurableNote {
    this.#noteSequence += 1;
    return noteOf(this.#noteSequence, this.#table);
  }

  #noteWrite(note: DurableNote): DiskWrite {
    const file = this.#parts.ringFile;
    return { file, position: notePosition(note), bytes: encodeNote(note) };
  }

  #segmentHeader(startOffset: PhysicalOffset, startIndex: LogIndex): Uint8Array {
    const { segmentSizeBytes } = this.identity;
    assert(startOffset === segmentStartOf(startOffset, segmentSizeBytes), 'a segment starts here');
    assert(
      this.#table.offsetOf(startIndex) === startOffset + SEGMENT_HEADER_SIZE_BYTES,
      'the entry is the first of its segment',
    );
    const before = this.#table.tipAt(LogIndex(startIndex - 1));
    return encodeSegmentHeader(segmentHeaderAfter(before, this.identity, startOffset));
  }
}
