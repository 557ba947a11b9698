/**
 * Changes the start of the log: by compaction, or by installing a snapshot in its place.
 *
 * Compaction: the base is swapped first, then segments go, front to back (H8). A crash in between leaves
 * segments that the base does not name, and the next start removes them. Writes go on meanwhile.
 *
 * Installation (H18): the new log gets an empty directory of its own, the base is swapped to name it, and then the
 * old directory is removed. Earlier writes are durable before the swap; later writes start after it. So old
 * segments can never be taken for new ones (C25), and a crash leaves one log or the other.
 *
 * If the disk has no room for the base (two pages), both wait and retry: compaction is what frees space.
 */
import { assert } from '../../base/assert.ts';
import type { FatalError } from '../../base/errors.ts';
import { advance, type PhysicalOffset } from '../../base/units.ts';
import type { Clock, Timer } from '../../io/clock.ts';
import { type Disk, DiskError, isOutOfSpace } from '../../io/disk.ts';
import type { SnapshotDesc } from '../../raft/entry.ts';
import type { LogBase, SegmentStart, Tip } from './commit-log.ts';
import type { EntryLocator } from './index/entry-locator.ts';
import { PREPARE_RETRY_MS } from './limits.ts';
import { type BaseRecord, encodeBaseFile, tipOfBase } from './segments/log-base.ts';
import type { LogLane } from './segments/log-lane.ts';
import type { LogPaths } from './segments/log-paths.ts';
import type { SegmentSet } from './segments/segment-set.ts';
import type { TailCache } from './segments/tail-cache.ts';
import type { StoreRules } from './store-rules.ts';

export interface LogCompactionParts {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly lane: LogLane;
  readonly locator: EntryLocator;
  readonly cache: TailCache;
  readonly segmentSizeBytes: number;
  /** The durable base. */
  readonly base: BaseRecord;
  readonly segments: SegmentSet;
  /** Creates the empty segment set for a directory that does not exist yet. */
  readonly newSegments: (paths: LogPaths, start: PhysicalOffset) => SegmentSet;
  readonly rules: StoreRules;
  readonly onFail: (error: DiskError) => void;
}

interface Waiting {
  readonly resolve: () => void;
  readonly reject: (error: FatalError) => void;
}

/** @returns whether to continue */
type FrontStep = () => Promise<boolean>;

export class LogCompaction {
  readonly #parts: LogCompactionParts;
  /** The base on the disk. */
  #durable: BaseRecord;
  /** The base handed over last. */
  #base: LogBase;
  #generation: number;
  #segments: SegmentSet;
  /** The segment sets in use, including those of logs that are being replaced. */
  readonly #liveSets: Set<SegmentSet>;
  /** Compactions and installations, one after the other. */
  #work: Promise<void> = Promise.resolve();
  readonly #waiting = new Set<Waiting>();
  #failure: FatalError | null = null;
  #isStopped = false;
  #isOutOfSpace = false;
  #retry: Timer | null = null;
  #onRetry: () => void = () => {};
  #onFailed: () => void = () => {};

  constructor(parts: LogCompactionParts) {
    this.#parts = parts;
    this.#durable = parts.base;
    this.#base = parts.base.base;
    this.#generation = parts.base.generation;
    this.#segments = parts.segments;
    this.#liveSets = new Set([parts.segments]);
  }

  get base(): LogBase {
    return this.#base;
  }

  /** The segments that receive new writes. */
  get segments(): SegmentSet {
    return this.#segments;
  }

  /** Whether an operation is waiting for free space. */
  get isOutOfSpace(): boolean {
    return this.#isOutOfSpace || [...this.#liveSets].some((set) => set.isOutOfSpace);
  }

  segmentStarts(): readonly SegmentStart[] {
    const bases = this.#parts.locator.segmentBases();
    return bases.map(({ index, end, headerCrc }) => ({
      firstIndex: advance(index, 1),
      physicalOffset: end,
      prevHeaderCrc: headerCrc,
    }));
  }

  compact(desc: SnapshotDesc): Promise<void> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    if (this.#isStopped || desc.last.index <= this.#parts.locator.base.index) return this.#work;
    const tip = this.#tipOf(desc);
    return new Promise((resolve, reject) => {
      const waiting = { resolve, reject };
      this.#waiting.add(waiting);
      const settle = (): void => {
        if (this.#waiting.delete(waiting)) resolve();
      };
      // The compaction waits for earlier writes, so that the removed entries are durable and any earlier installation is over.
      const onDone = (): void => this.#begin(() => this.#compactNow(desc, tip).then(settle));
      this.#parts.lane.submit({ writes: [], sync: 'group', note: null, onDone });
    });
  }

  /** @param firstNote notes with a lower sequence belong to the old log */
  install(base: LogBase, firstNote: number): void {
    const { locator, cache, lane, rules, newSegments, segmentSizeBytes } = this.#parts;
    const tip = tipOfBase(base);
    assert(base.desc !== null, 'a log that takes the place of another one does not begin at 1');
    assert(tip.end % segmentSizeBytes === 0, 'a log begins with a segment', () => tip);
    const old = this.#segments;
    this.#generation = rules.generationAfter(this.#generation);
    const paths = old.paths.at(this.#generation);
    const next = newSegments(paths, tip.end);
    this.#liveSets.add(next);
    this.#segments = next;
    this.#base = base;
    locator.resetTo(tip, paths);
    cache.resetTo(advance(tip.index, 1));
    const { storeUuid } = this.#durable;
    const record = { storeUuid, generation: paths.generation, firstNote, base };
    lane.submitWork((over) => this.#begin(() => this.#installNow({ record, old, next, over })));
  }

  /** Runs work between compactions and installations. @returns null if the log stops first, or fails */
  holdingFiles<T>(work: () => Promise<T>): Promise<T | null> {
    if (this.#isStopped) return Promise.resolve(null);
    const result = this.#work.then(() => {
      if (this.#isStopped) return null;
      // A write never completes after a failure of the disk.
      return Promise.race([
        work(),
        new Promise<null>((resolve) => {
          this.#onFailed = () => resolve(null);
        }),
      ]);
    });
    // The caller gets the error.
    this.#work = result.then(
      () => {},
      () => {},
    );
    return result;
  }

  /** Rejects the pending compactions. */
  fail(error: FatalError): void {
    this.#failure = error;
    this.#onFailed();
    this.#stopWaiting();
    for (const { reject } of this.#waiting) reject(error);
    this.#waiting.clear();
  }

  /** Finishes running work, unless it waits for free space. */
  async stop(): Promise<void> {
    this.#stopWaiting();
    await Promise.all([...this.#liveSets].map((set) => set.stop()));
    await this.#work;
    for (const { resolve } of this.#waiting) resolve();
    this.#waiting.clear();
  }

  #stopWaiting(): void {
    this.#isStopped = true;
    this.#retry?.cancel();
    this.#onRetry();
  }

  #begin(work: () => Promise<void>): void {
    this.#work = this.#work.then(work);
  }

  #tipOf({ last, endOffset }: SnapshotDesc): Tip {
    const { locator, segmentSizeBytes } = this.#parts;
    const { table } = locator;
    assert(endOffset % segmentSizeBytes === 0, 'a log is cut where a segment ends', () => last);
    assert(last.index <= table.lastIndex, 'a log is cut behind one of its entries', () => last);
    const tip = table.knows(last.index)
      ? table.tipAt(last.index)
      : locator.index.segmentAt({ index: last.index }).last;
    const endsThere = tip.index === last.index && tip.end === endOffset;
    assert(endsThere, 'the entry ends where the cut is', () => last);
    assert(tip.term === last.term, 'the entry is the one that is meant', () => last);
    return tip;
  }

  async #compactNow(desc: SnapshotDesc, tip: Tip): Promise<void> {
    const { locator, cache, rules, segmentSizeBytes } = this.#parts;
    const { index } = desc.last;
    // Another compaction, or an installation that has been handed over since, reaches further.
    if (index <= locator.base.index) return;
    const segments = this.#segments;
    const from = locator.base.end;
    const base = { desc, headerCrc: tip.headerCrc };
    const swapsBase = async (): Promise<boolean> => {
      if (!(await this.#keep({ ...this.#durable, base }, segments.paths))) return false;
      if (this.#segments !== segments) return true;
      this.#base = base;
      cache.forgetThrough(index);
      return this.#attempt(() => locator.compactTo(tip));
    };
    const unlinks: FrontStep[] = [];
    for (let start = from; start < desc.endOffset; start = advance(start, segmentSizeBytes)) {
      unlinks.push(() => this.#unlink(segments, start));
    }
    for (const step of rules.orderOfCompaction<FrontStep>(swapsBase, unlinks)) {
      if (!(await step())) return;
    }
  }

  #unlink(segments: SegmentSet, start: PhysicalOffset): Promise<boolean> {
    const { disk, segmentSizeBytes } = this.#parts;
    segments.forgetBefore(advance(start, segmentSizeBytes));
    return this.#attempt(() => disk.remove(segments.paths.segment(start), { freesInSteps: true }));
  }

  async #installNow(installation: Installation): Promise<void> {
    const { record, old, next, over } = installation;
    const { disk } = this.#parts;
    old.closeFiles();
    await old.stop();
    this.#liveSets.delete(old);
    if (!(await this.#keep(record, next.paths))) return;
    next.begin();
    over();
    if (old.paths.generation === next.paths.generation) return;
    await this.#parts.locator.index.idle();
    await this.#attempt(() => disk.removeDirectory(old.paths.data));
  }

  /** Makes the base durable once there is room. @returns false if the log stopped or failed first */
  async #keep(record: BaseRecord, paths: LogPaths): Promise<boolean> {
    const { disk, onFail } = this.#parts;
    const bytes = encodeBaseFile(record);
    while (!this.#isStopped) {
      try {
        await disk.makeDirectory(paths.data);
        await disk.writeFile(paths.base, bytes);
        this.#durable = record;
        this.#isOutOfSpace = false;
        return true;
      } catch (error) {
        if (!(error instanceof DiskError)) throw error;
        if (!isOutOfSpace(error)) {
          onFail(error);
          return false;
        }
        this.#isOutOfSpace = true;
        await this.#pause();
      }
    }
    return false;
  }

  async #attempt(work: () => Promise<void>): Promise<boolean> {
    try {
      await work();
      return true;
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      this.#parts.onFail(error);
      return false;
    }
  }

  #pause(): Promise<void> {
    return new Promise((resolve) => {
      this.#onRetry = resolve;
      this.#retry = this.#parts.clock.setTimer(PREPARE_RETRY_MS, resolve);
      if (this.#isStopped) this.#stopWaiting();
    });
  }
}

interface Installation {
  readonly record: BaseRecord;
  readonly old: SegmentSet;
  readonly next: SegmentSet;
  readonly over: () => void;
}
