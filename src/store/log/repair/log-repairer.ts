/**
 * Restores lost entries of a closed log: says which entries are wanted next, checks what peers offer, writes it,
 * and finally reopens the log. Meanwhile it holds the directory and serves its good entries to peers.
 *
 * A hole with a right side is filled from the right: the right side identifies the last missing entry, and each
 * entry identifies the one before it. So every entry is proven on arrival. Entries are written in batches, each
 * durable before the next. A crash leaves a smaller hole, or several within the last batch, always between correct
 * entries. A hole without a right side is filled from the left, with entries that a peer knows as committed.
 *
 * If a peer has committed a different entry than the right side identifies, the right side is dropped: it was never
 * committed, or is not part of this log (a stale block, bytes inside a damaged message). The watermark stays: the
 * log is whole only when committed entries reach it.
 *
 * Invariants: nothing is overwritten before a copy of it is in quarantine (as far as there is room);
 * nothing counts as filled before it is durable; the log never ends below the watermark.
 */
import { assert } from '../../../base/assert.ts';
import { advance, LogIndex, Term } from '../../../base/units.ts';
import type { DirectoryLock, Disk } from '../../../io/disk.ts';
import type { EntryDesc, EntryId } from '../../../raft/entry.ts';
import type { LoggedMembership } from '../../../raft/membership.ts';
import type { CommitLog, LogBase, StoreIdentity, Tip } from '../commit-log.ts';
import type { EntryLocator } from '../index/entry-locator.ts';
import { REPAIR_READ_SIZE_BYTES_MAX } from '../limits.ts';
import { type BaseRecord, encodeBaseFile, tipOfBase } from '../segments/log-base.ts';
import type { LogPaths } from '../segments/log-paths.ts';
import type { Superblock } from '../segments/superblock.ts';
import { type DurableNote, noteOf } from '../segments/sync-watermark.ts';
import {
  countOfMissing,
  fitsRight,
  type Hole,
  type RightSide,
  sizeOfMissing,
  textOfHoles,
} from '../startup/hole.ts';
import { type HolesFound, holesOf } from '../startup/recovery.ts';
import { follows, type Region, regionOf } from '../startup/region.ts';
import type { ScanFindings } from '../startup/scan.ts';
import { GoodEntries } from './good-entries.ts';
import { KeptSuperblock } from './kept-superblock.ts';
import {
  accepted,
  type CheckedEntries,
  type CheckedEntry,
  checkOffered,
  type OfferOutcome,
} from './offered-entries.ts';
import type { RepairAnswer, RepairRange, RepairSource } from './repair-source.ts';
import { RepairWriter } from './repair-writer.ts';

export interface RepairerParts {
  readonly disk: Disk;
  readonly paths: LogPaths;
  readonly lock: DirectoryLock;
  readonly base: BaseRecord;
  readonly superblock: Superblock;
  readonly note: DurableNote | null;
  readonly findings: ScanFindings;
  /** Holds the table of `findings`, and the index of the older entries. */
  readonly locator: EntryLocator;
  readonly verdict: HolesFound<'repair'> | HolesFound<'ambiguous'>;
  /** Bytes cut by earlier repairs. */
  readonly tornBytes: number;
  /** Opens the log with the lock that is held. */
  readonly reopen: (tornBytes: number) => Promise<CommitLog>;
}

export class LogRepairer implements RepairSource {
  readonly identity: StoreIdentity;
  /** Whether it is unknown if the missing entries were ever durable here. */
  readonly isAmbiguous: boolean;
  /** A description without a final full stop. */
  readonly problem: string;
  readonly #parts: RepairerParts;
  readonly #good: GoodEntries;
  readonly #writer: RepairWriter;
  readonly #superblock: KeptSuperblock;
  #regions: readonly Region[];
  /** null if there is none, or it was dropped. */
  #note: DurableNote | null;
  #watermark: LogIndex;
  #holes: readonly Hole[];
  #tornBytes: number;
  #isNoteVoid = false;
  /** Whether the base has moved. The next start then finds out what is still missing. */
  #hasNewBase = false;
  #isClosed = false;

  constructor(parts: RepairerParts) {
    this.#parts = parts;
    const { disk, paths, superblock, findings, verdict } = parts;
    this.identity = superblock.identity;
    this.isAmbiguous = verdict.kind === 'ambiguous';
    this.problem = verdict.problem;
    const { segmentSizeBytes } = superblock.identity;
    this.#good = new GoodEntries({ disk, paths, segmentSizeBytes, locator: parts.locator });
    const label = `boot-${superblock.bootCount + 1}-repair`;
    this.#writer = new RepairWriter({ disk, paths, segmentSizeBytes, label });
    this.#regions = findings.remains?.regions ?? [];
    this.#note = parts.note;
    this.#watermark = verdict.watermark;
    this.#superblock = new KeptSuperblock(superblock, (next) => this.#writer.writeSuperblock(next));
    this.#tornBytes = parts.tornBytes;
    this.#holes = verdict.holes;
  }

  /** The missing entries in words: `entries 4 to 9, entry 12`. */
  get missing(): string {
    return textOfHoles(this.#holes);
  }

  get missingCount(): number {
    return countOfMissing(this.#holes);
  }

  /** Approximate size of the holes, including segment headers; null if the end of a hole is unknown. */
  get missingBytes(): number | null {
    return sizeOfMissing(this.#holes);
  }

  /** The newest readable membership, which names the peers to ask. */
  get membership(): LoggedMembership | null {
    const { memberships, remains } = this.#parts.findings;
    return remains?.membership ?? memberships.at(-1) ?? null;
  }

  /** What to ask a peer for; null: nothing is missing any more, the log can be opened. */
  wanted(): RepairRange | null {
    const hole = this.#holes[0];
    if (hole === undefined || this.#hasNewBase) return null;
    // The entries before this hole were just restored; the next start reads them as part of the prefix.
    if (hole.right === null && hole.left.index > this.#prefix.index) return null;
    const sizeBytesMax = REPAIR_READ_SIZE_BYTES_MAX;
    const from = this.#firstWanted(hole);
    if (hole.right !== null) return { from, to: hole.lastIndex, anchor: 'last', sizeBytesMax };
    const next = advance(this.#prefix.index, 1);
    return { from: next, to: hole.lastIndex, anchor: 'first', sizeBytesMax };
  }

  /** Takes a peer's answer to `wanted()`. If part of it is bad, the good part is used. */
  async offer({ entries, committed }: RepairAnswer): Promise<OfferOutcome> {
    const hole = this.#holes[0];
    assert(hole !== undefined, 'something is wanted');
    const { segmentSizeBytes } = this.identity;
    const anchor = hole.right === null ? 'first' : 'last';
    const checked = checkOffered(entries, anchor, segmentSizeBytes);
    return hole.right === null
      ? this.#offerCommitted(hole, checked, committed.index)
      : this.#offerNamed({ ...hole, right: hole.right }, checked, committed.index);
  }

  /**
   * A peer's committed entry alone can settle a hole: no log has an entry of an earlier term after a committed one,
   * so a right side that implies such an entry is void.
   *
   * @returns whether something else is wanted now
   */
  async hear(committed: EntryId): Promise<boolean> {
    const hole = this.#holes[0];
    if (hole === undefined) return false;
    const { right } = hole;
    const [index, term] =
      right === null
        ? [this.#watermark, this.#parts.superblock.hardState.term]
        : right.kind === 'note'
          ? [right.note.index, right.note.term]
          : [right.region.firstIndex, right.region.firstTerm];
    if (committed.index >= index || committed.term <= term) return false;
    if (right?.kind === 'region') this.#dropRegion(right.region, committed.index);
    else if (committed.index < this.#superblock.current.commitHint) return false;
    else this.#voidEnd(committed.index);
    await this.#settle();
    return true;
  }

  /**
   * Settles an ambiguous hole once all other members have said that they lack the wanted entries. These are then lost
   * for good, and what follows them here is left over from torn writes.
   *
   * @param commitIndex the highest commit index that any of them knows
   */
  async nobodyHasIt(commitIndex: LogIndex): Promise<void> {
    assert(this.isAmbiguous, 'what was surely durable is never given up');
    const lastIndex = this.#holes[0]?.lastIndex ?? 0;
    this.#regions = [];
    this.#raise(LogIndex(Math.min(commitIndex, Math.max(0, lastIndex - 1))));
    await this.#settle();
  }

  /**
   * Adopts a peer's base, when the missing entries were committed and have since been compacted everywhere. Good
   * entries after the base stay. Derived state then needs a snapshot, unless it is already further.
   *
   * @returns false if entries would still be missing
   */
  async standOn(base: LogBase): Promise<boolean> {
    const hole = this.#holes[0];
    const { desc } = base;
    if (hole === undefined || desc === null) return false;
    const isBehind =
      desc.last.index > Math.max(hole.left.index, tipOfBase(this.#parts.base.base).index);
    if (!isBehind || desc.endOffset % this.identity.segmentSizeBytes !== 0) return false;
    await this.#superblock.learnTerm(desc.last.term);
    // The clean end may now lie before the base.
    await this.#superblock.forgetCleanEnd();
    const { disk, paths } = this.#parts;
    await disk.writeFile(paths.base, encodeBaseFile({ ...this.#parts.base, base }));
    this.#hasNewBase = true;
    return true;
  }

  read(range: RepairRange): Promise<RepairAnswer> {
    return this.#good.answer(this.#parts.findings.provenCommitIndex, this.#regions, range);
  }

  /** @throws LogNeedsRepair with another repairer when something is still missing. */
  async reopen(): Promise<CommitLog> {
    assert(this.wanted() === null, 'nothing is missing');
    assert(!this.#isClosed, 'a log is reopened once');
    this.#isClosed = true;
    try {
      await this.#writer.close();
    } catch (error) {
      await this.#parts.lock.release();
      throw error;
    }
    return this.#parts.reopen(this.#tornBytes);
  }

  /** Releases the directory. Idempotent; does nothing after `reopen`. */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#writer.close();
    await this.#parts.lock.release();
  }

  /**
   * The first index to ask for in a hole with a right side. Where the hole overlaps entries that look good, they
   * are replaced one at a time. With several, a power cut could leave an old entry after a new one; it would
   * identify a predecessor that never existed, and only a peer's committed entry could refute that.
   */
  #firstWanted({ left, lastIndex }: Hole): LogIndex {
    const { firstIndex } = this.#parts.findings.table;
    return LogIndex(Math.max(firstIndex, Math.min(left.index + 1, lastIndex)));
  }

  get #prefix(): Tip {
    const { table } = this.#parts.findings;
    return table.tipAt(table.lastIndex);
  }

  async #offerNamed(
    hole: Hole & { readonly right: RightSide },
    { entries, problem }: CheckedEntries,
    commitIndex: LogIndex,
  ): Promise<OfferOutcome> {
    const last = entries.at(-1)?.tip;
    if (last?.index !== hole.lastIndex) {
      const without = `its reply lacks the requested entry ${hole.lastIndex}`;
      return { kind: 'unusable', problem: problem ?? without };
    }
    if (!fitsRight(hole.right, last, this.identity.segmentSizeBytes)) {
      const other = `its entry ${last.index} differs from the one that was stored here`;
      if (commitIndex < last.index) return { kind: 'unusable', problem: other };
      return this.#contradicted(hole.right, last.index, other);
    }
    const used = this.#upToJoin(entries, this.#firstWanted(hole));
    // Entries are written right to left, so that what survives a crash connects to the right side.
    await this.#writer.put(used, 'right');
    this.#regions = grownRegions(this.#regions, hole.right, used);
    this.#forgetUnder(used[0]!.desc); // at least one
    await this.#settle();
    return accepted(used);
  }

  /** Forgets the entries that looked good but are overwritten by this one. */
  #forgetUnder({ index, physicalOffset }: EntryDesc): void {
    const { table } = this.#parts.findings;
    while (table.has(table.lastIndex) && (table.lastIndex >= index || table.end > physicalOffset)) {
      table.truncateFrom(table.lastIndex);
    }
  }

  /** Drops the entries to the left of the hole. */
  #upToJoin(entries: readonly CheckedEntry[], firstIndex: LogIndex): readonly CheckedEntry[] {
    const ends = new Map(this.#regions.toReversed().map(({ tip }) => [tip.index, tip]));
    let first = entries.length;
    for (let isClosed = false; first > 0 && !isClosed;) {
      const entry = entries[first - 1]!; // within bounds
      if (entry.desc.index < firstIndex) break;
      first -= 1;
      isClosed = this.#isJoined(entry, ends);
    }
    return entries.slice(first);
  }

  /** Whether the entry follows the good entry before it. */
  #isJoined({ header, bytes }: CheckedEntry, ends: ReadonlyMap<LogIndex, Tip>): boolean {
    const { table } = this.#parts.findings;
    const before = LogIndex(header.desc.index - 1);
    const tip = table.knows(before) ? table.tipAt(before) : ends.get(before);
    return tip !== undefined && follows(tip, header, bytes, this.identity.segmentSizeBytes);
  }

  #contradicted(right: RightSide, index: LogIndex, problem: string): OfferOutcome {
    if (right.kind === 'region') this.#dropRegion(right.region, index);
    else if (index <= this.#superblock.current.commitHint) return { kind: 'unusable', problem };
    else this.#voidEnd(index);
    this.#holes = this.#findHoles();
    return { kind: 'contradicted' };
  }

  /**
   * Drops a region that is not part of the log. Committed entries before it may have been here, so they stay
   * required.
   */
  #dropRegion(region: Region, committedIndex: LogIndex): void {
    this.#regions = this.#regions.filter((each) => each !== region);
    this.#raise(LogIndex(Math.min(committedIndex, region.firstIndex - 1)));
  }

  /** Nothing stored here after this committed entry can be committed, so the log may end there. */
  #voidEnd(committedIndex: LogIndex): void {
    this.#isNoteVoid = true;
    this.#note = null;
    this.#regions = this.#regions.filter(({ tip }) => tip.index <= committedIndex);
    this.#watermark = LogIndex(Math.max(committedIndex, this.#superblock.current.commitHint));
  }

  async #offerCommitted(
    hole: Hole,
    { entries, problem }: CheckedEntries,
    commitIndex: LogIndex,
  ): Promise<OfferOutcome> {
    const { table, provenCommitIndex } = this.#parts.findings;
    const first = entries[0];
    const next = this.#prefix.index + 1;
    if (first?.desc.index !== next) {
      const without = `its reply lacks the requested entry ${next}`;
      return { kind: 'unusable', problem: problem ?? without };
    }
    if (commitIndex < next) {
      return { kind: 'unusable', problem: `its commit index has not reached entry ${next} yet` };
    }
    if (!this.#isJoined(first, new Map())) {
      // The committed entry does not follow our last entry, so ours is not committed.
      if (table.lastIndex <= provenCommitIndex) {
        return { kind: 'unusable', problem: `its entry ${next} does not continue the local log` };
      }
      table.truncateFrom(table.lastIndex);
      this.#holes = this.#findHoles();
      return { kind: 'contradicted' };
    }
    // The regions that follow are unproven, so they are not part of the log.
    this.#regions = [];
    const used = entries.filter(
      ({ desc }) => desc.index <= commitIndex && desc.index <= hole.lastIndex,
    );
    await this.#superblock.learnTerm(used.at(-1)?.desc.term ?? Term(0));
    await this.#writer.put(used, 'left');
    for (const { desc, header } of used) table.append(desc, header.headerCrc);
    await this.#settle();
    return accepted(used);
  }

  #raise(index: LogIndex): void {
    if (index > this.#watermark) this.#watermark = index;
  }

  #findHoles(): readonly Hole[] {
    const { table } = this.#parts.findings;
    const evidence = { superblock: this.#superblock.current, note: this.#note };
    const holes = holesOf({ table, regions: this.#regions }, evidence, this.#watermark);
    // Above the watermark, the next start decides from what it finds.
    if (this.isAmbiguous && this.#watermark <= table.lastIndex) return holes.slice(0, 1);
    return holes.filter(
      ({ left, lastIndex }) => Math.min(left.index + 1, lastIndex) <= this.#watermark,
    );
  }

  /** Called after each change to the set of good entries. */
  async #settle(): Promise<void> {
    this.#holes = this.#findHoles();
    if (this.#holes.length > 0) return;
    const { table, remains } = this.#parts.findings;
    if (this.#isNoteVoid) {
      const sequence = (this.#parts.note?.sequence ?? 0) + 1;
      await this.#writer.writeNote(noteOf(sequence, table));
      await this.#superblock.forgetCleanEnd();
    }
    if (this.#regions.length > 0 || remains === null) return;
    // Nothing good follows the end any more.
    this.#tornBytes += await this.#writer.cutBehind(table.end, remains.ranges);
  }
}

/**
 * Updates the runs of good entries after a hole once repair has written entries in front of them.
 * The right side of the hole moves to the first of those entries.
 */
function grownRegions(
  regions: readonly Region[],
  right: RightSide,
  entries: readonly CheckedEntry[],
): readonly Region[] {
  const first = entries[0];
  const last = entries.at(-1);
  assert(first !== undefined, 'something is adopted');
  assert(last !== undefined, 'an adoption has a last entry');
  const start = regionOf(first.header, first.bytes);
  const named = right.kind === 'region' ? right.region : null;
  const tip = named?.tip ?? last.tip;
  const grown: Region = { ...start, tip, marks: [...start.marks, ...(named?.marks ?? [])] };
  // Regions that the new entries overwrite were damaged or stale.
  const others = regions.filter(
    (region) =>
      region !== named && !(region.tip.index >= first.desc.index && region.from < tip.end),
  );
  return [...others, grown].sort((a, b) => a.from - b.from);
}
