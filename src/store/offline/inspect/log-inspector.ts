/**
 * Walks a log in any state and continues past damage: it steps over an entry with a bad body, and after bytes
 * that are no entry it searches for the next valid header.
 *
 * Zeros with nothing after them are the end of the log; zeros before an entry are lost entries. So a place
 * without an entry is kept as a gap, and reported once it is known what follows.
 */
import { unreachable } from '../../../base/assert.ts';
import { advance, LogIndex, PhysicalOffset } from '../../../base/units.ts';
import type { EntryHeader } from '../../../protocol/log/entry-codec.ts';
import { decodeMembership } from '../../../protocol/log/membership-codec.ts';
import { ENTRY_HEADER_SIZE_BYTES, SEGMENT_HEADER_SIZE_BYTES } from '../../../raft/entry.ts';
import { encodeSegmentHeader, type SegmentHeader } from '../../log/segments/segment.ts';
import type { FoundEntry } from '../../log/walk/examine-entry.ts';
import { LogWalker, predecessorOf } from '../../log/walk/log-walker.ts';
import { type SegmentSource, tolerantSource } from '../../log/walk/segment-source.ts';
import type { Damage } from './damage.ts';
import { bodyOf, type EntryBody, UNREADABLE_TEXT } from './entry-body.ts';
import { Gap, type GapFinding } from './gap.ts';
import { SegmentSummary } from './segment-summary.ts';
import type { WalkOptions } from './walk-options.ts';
import { isBelow, lowerOf } from './watermark.ts';

const SMALLEST_STEP_BYTES = 8;
const ZEROS: GapFinding = { kind: 'zeros', found: 'zeros' };
const UNREADABLE: GapFinding = { kind: 'unreadable', found: UNREADABLE_TEXT };

export class LogInspector {
  readonly segments: SegmentSummary[] = [];
  /** Progress: bytes of the segments read so far. */
  doneBytes = 0;
  /** One past the last entry that was found. */
  end = PhysicalOffset(0);
  /** Where the walk ended early; null if it read all segments. */
  endedAt: PhysicalOffset | null = null;
  readonly #options: WalkOptions;
  readonly #walker: LogWalker;
  #gap: Gap | null = null;
  #isEnded = false;
  #segmentsDoneBytes = 0;

  constructor(options: WalkOptions) {
    this.#options = options;
    this.#walker = new LogWalker(options.names, options.before);
    this.end = options.segments[0]?.startOffset ?? this.end;
  }

  async run(): Promise<void> {
    const { disk, segments, names } = this.#options;
    let expectedStart = segments[0]?.startOffset ?? 0;
    for (const file of segments) {
      if (file.startOffset !== expectedStart) this.#lose();
      expectedStart = file.startOffset + names.segmentSizeBytes;
      const summary = new SegmentSummary(file);
      this.segments.push(summary);
      const sizeBytes = Math.min(file.sizeBytes, names.segmentSizeBytes);
      const source = tolerantSource(disk, { ...file, sizeBytes });
      if (this.#isEnded) await this.#peek(summary, source);
      else await this.#walkSegment(summary, source);
      this.#segmentsDoneBytes += sizeBytes;
      this.doneBytes = this.#segmentsDoneBytes;
    }
    for (const damage of this.#gap?.atEnd() ?? []) await this.#report(damage);
    this.#markBroken();
  }

  /** Only the last used segment may be partly filled; an earlier one has lost entries. */
  #markBroken(): void {
    const last = this.segments.findLastIndex(({ entryCount }) => entryCount > 0);
    for (const summary of this.segments.slice(0, Math.max(0, last))) {
      if (summary.state === 'current') summary.state = 'broken';
    }
  }

  /** Checks whether a segment after the end of the walk is unused. */
  async #peek(summary: SegmentSummary, source: SegmentSource): Promise<void> {
    const header = await this.#walker.enter(source);
    summary.state = header?.decoded.kind === 'zero' ? 'ready' : 'unread';
  }

  async #walkSegment(summary: SegmentSummary, source: SegmentSource): Promise<void> {
    const walker = this.#walker;
    const isUsed = await this.#enter(summary, source);
    let hasMore = isUsed || (!this.#isEnded && (await this.#search(summary, walker.position)));
    while (hasMore && !walker.isAtSegmentEnd && !this.#isEnded) {
      this.#advanceTo(walker.position);
      hasMore = await this.#step(summary);
    }
    if (isUsed && summary.state === 'ready') {
      summary.state = hasMore && walker.isAtSegmentEnd ? 'full' : 'current';
    }
  }

  #advanceTo(position: number): void {
    this.#options.signal.throwIfAborted();
    this.doneBytes = this.#segmentsDoneBytes + position;
  }

  /** @returns false if the segment header is zeros, which marks an unused segment */
  async #enter(summary: SegmentSummary, source: SegmentSource): Promise<boolean> {
    const { path, startOffset } = source;
    const header = await this.#walker.enter(source);
    if (header === null) {
      this.#options.accepted.refuse('diskFailed', `Cannot read ${path}`);
      await this.#reportHeader(summary, 'a segment header', UNREADABLE.found);
      return true;
    }
    const { bytes, decoded, contradiction } = header;
    if (decoded.kind === 'zero') {
      await this.#openGap(summary, 0, ZEROS);
      return false;
    }
    if (decoded.kind === 'damaged') {
      if (await this.#endsHere(startOffset)) return true;
      this.#stopAt(path, 0, startOffset, 'a damaged header');
      await this.#reportHeader(summary, 'a segment header, twice', 'no good copy of one');
      return true;
    }
    if (contradiction !== null) {
      this.#stopAt(path, 0, startOffset, `another header: ${contradiction.found}`);
      await this.#reportHeader(summary, contradiction.expected, contradiction.found);
      return true;
    }
    if (decoded.damagedCopies > 0)
      await this.#reportCopy(summary, damagedCopy(bytes, decoded.header));
    await this.#closeGap(decoded.header.startIndex, path, 0);
    // After lost entries, the header tells what the first entry of the segment must follow.
    const { before, position } = this.#walker;
    const named = predecessorOf(decoded.header);
    if (before.headerCrc === null && named.index >= before.index)
      this.#walker.moveTo(position, named);
    return true;
  }

  /** @returns false if the segment has no further entry, or the walk has ended here */
  async #step(summary: SegmentSummary): Promise<boolean> {
    const finding = await this.#walker.look();
    switch (finding.kind) {
      case 'unreadable':
        this.#options.accepted.refuse('diskFailed', `Cannot read ${summary.file.path}`);
        return this.#searchBehind(summary, UNREADABLE);
      case 'noEntry':
        if (finding.isZero) return this.#searchBehind(summary, ZEROS);
        return this.#searchBehind(
          summary,
          noEntry(`bytes that are not an entry (${finding.problem})`),
        );
      case 'misplaced':
        return this.#searchBehind(summary, noEntry(finding.found));
      case 'entry':
        break;
      default:
        return unreachable(finding);
    }
    const { header, misfit, damage } = finding;
    const { desc } = header;
    const body = bodyOf(finding);
    const isBad = misfit !== null || damage !== null;
    if (isBad && (await this.#endsHere(desc.physicalOffset))) return false;
    const { path } = summary.file;
    const { position } = this.#walker;
    if (this.#gap !== null) await this.#closeGap(desc.index, path, position);
    if (isBad) await this.#reportBadEntry(summary, finding, body);
    if (desc.type === 'config') await this.#checkMembership(summary, header, body);

    this.#options.accepted.accept(header);
    summary.add(
      desc,
      position + (desc.type === 'filler' ? ENTRY_HEADER_SIZE_BYTES : desc.sizeBytes),
    );
    this.#walker.pass(finding);
    this.end = advance(desc.physicalOffset, desc.sizeBytes);
    const step = this.#options.sink.onEntry({ path, position, header, body });
    if (step !== 'goOn' && (await step) === 'stop') this.#isEnded = true;
    return true;
  }

  async #reportBadEntry(
    summary: SegmentSummary,
    { header, misfit }: FoundEntry,
    body: EntryBody,
  ): Promise<void> {
    const { physicalOffset } = header.desc;
    const { path } = summary.file;
    const { position } = this.#walker;
    if (misfit !== null) {
      this.#stopAt(path, position, physicalOffset, misfit.found);
      if (misfit.kind === 'order') this.#options.sink.onLoss();
      const place = { path, position, sizeBytes: ENTRY_HEADER_SIZE_BYTES };
      await this.#reportEntry(header, { ...misfit, ...place }, summary);
    }
    if (body.kind === 'bad') {
      const { problem } = body;
      if (problem.kind === 'unreadable') {
        this.#options.accepted.refuse('diskFailed', `Cannot read ${path}`);
      }
      this.#stopAt(
        path,
        position,
        physicalOffset,
        `the entry with a damaged body (${problem.word})`,
      );
      await this.#reportEntry(header, { ...problem, path }, summary);
    }
  }

  async #checkMembership(
    summary: SegmentSummary,
    header: EntryHeader,
    body: EntryBody,
  ): Promise<void> {
    const { path } = summary.file;
    const { position } = this.#walker;
    const { desc } = header;
    if (body.kind !== 'good') return;
    const decoded = decodeMembership(body.payload);
    if (decoded.kind === 'membership') return;
    const place = `${path} at byte ${position}`;
    this.#options.accepted.refuse(
      'logDamaged',
      `Cannot read the log, ${place}: ${decoded.problem}`,
    );
    const payloadAt = position + ENTRY_HEADER_SIZE_BYTES;
    const stretch = { path, position: payloadAt, sizeBytes: desc.payloadSizeBytes };
    const words = { expected: 'a valid membership', found: decoded.problem };
    await this.#reportEntry(header, { kind: 'membership', ...stretch, ...words }, summary);
  }

  async #searchBehind(summary: SegmentSummary, finding: GapFinding): Promise<boolean> {
    const { position } = this.#walker;
    await this.#openGap(summary, position, finding);
    if (this.#isEnded) return false;
    return this.#search(
      summary,
      finding.kind === 'zeros' ? position : position + SMALLEST_STEP_BYTES,
    );
  }

  /** @returns whether an entry was found */
  async #search({ file }: SegmentSummary, from: number): Promise<boolean> {
    const { at, nonZero } = await this.#walker.search(from, (position) =>
      this.#advanceTo(position),
    );
    if (nonZero !== null) {
      const physicalOffset = advance(file.startOffset, nonZero.from);
      this.#gap?.add({ path: file.path, ...nonZero, physicalOffset });
    }
    return at !== null;
  }

  /** Opens a gap, unless the walk ends here. */
  async #openGap({ file }: SegmentSummary, position: number, finding: GapFinding): Promise<void> {
    const { path, startOffset } = file;
    const physicalOffset = advance(startOffset, position);
    if (this.#gap === null) this.#stopAt(path, position, physicalOffset, finding.found);
    const isEnd = finding.kind === 'zeros' && this.#isKnownEnd(physicalOffset);
    if (isEnd || (await this.#endsHere(physicalOffset))) {
      this.#isEnded = true;
      this.endedAt = physicalOffset;
      return;
    }
    const index = advance(this.#walker.before.index, 1);
    this.#gap ??= new Gap({ path, position, physicalOffset, index }, finding);
    this.#walker.breakChain();
  }

  async #closeGap(next: LogIndex, path: string, position: number): Promise<void> {
    if (this.#gap === null) return;
    const gap = this.#gap;
    this.#gap = null;
    this.#options.sink.onLoss();
    await this.#report(gap.closedBy(next, { path, position }));
  }

  #lose(): void {
    this.#walker.breakChain();
    this.#options.sink.onLoss();
  }

  #isKnownEnd(place: PhysicalOffset): boolean {
    const { tail, cleanEnd, watermark } = this.#options;
    if (tail === 'known') return place === cleanEnd;
    if (tail !== 'unread') return false;
    return !isBelow(watermark, place, advance(this.#walker.before.index, 1));
  }

  /** In a log that is being written, anything odd above the watermark may be a write in progress. */
  async #endsHere(place: PhysicalOffset): Promise<boolean> {
    const { tail, watermark, currentWatermark } = this.#options;
    if (tail !== 'moving') return false;
    const index = advance(this.#walker.before.index, 1);
    const isEnd =
      !isBelow(watermark, place, index) ||
      !isBelow(lowerOf(watermark, await currentWatermark()), place, index);
    if (!isEnd) return false;
    this.#isEnded = true;
    this.endedAt = place;
    return true;
  }

  #stopAt(path: string, position: number, physicalOffset: PhysicalOffset, found: string): void {
    const expected =
      position === 0 ? 'a segment header' : `entry ${advance(this.#walker.before.index, 1)}`;
    const stop = { path, position, physicalOffset, expected, found };
    this.#options.accepted.stopAt(stop, found === ZEROS.found ? 'zeros' : 'other');
  }

  async #reportHeader(summary: SegmentSummary, expected: string, found: string) {
    const { path, startOffset: start } = summary.file;
    const index = advance(this.#walker.before.index, 1);
    const stretch = { path, position: 0, sizeBytes: SEGMENT_HEADER_SIZE_BYTES };
    const damage = { kind: 'segmentHeader', ...stretch, physicalOffset: start, index } as const;
    summary.state = 'broken';
    await this.#report({ ...damage, expected, found });
  }

  async #reportCopy(
    { file }: SegmentSummary,
    { position, sizeBytes }: { readonly position: number; readonly sizeBytes: number },
  ): Promise<void> {
    this.#options.accepted.acceptDamagedHeader();
    const physicalOffset = advance(file.startOffset, position);
    const index = advance(this.#walker.before.index, 1);
    const stretch = { path: file.path, position, sizeBytes, physicalOffset, index };
    const words = { expected: 'what the other copy of the header says', found: 'other bytes' };
    await this.#report({ kind: 'segmentHeaderCopy', ...stretch, ...words });
  }

  async #reportEntry(
    { desc }: EntryHeader,
    what: Pick<Damage, 'kind' | 'path' | 'expected' | 'found'> & {
      readonly position: number;
      readonly sizeBytes: number;
    },
    summary: SegmentSummary,
  ): Promise<void> {
    const { index, physicalOffset } = desc;
    const position = what.position;
    const at = advance(summary.file.startOffset, position);
    const { kind, path, sizeBytes, expected, found } = what;
    const damage = { kind, path, position, sizeBytes, physicalOffset: at, index, expected, found };
    const belowWatermark = isBelow(this.#options.watermark, physicalOffset, index);
    summary.damageCount += 1;
    await this.#options.sink.onDamage({ ...damage, belowWatermark });
  }

  async #report(damage: Omit<Damage, 'belowWatermark'>): Promise<void> {
    const { watermark, sink } = this.#options;
    const { physicalOffset, index } = damage;
    const summary = this.segments.find(({ file }) => file.path === damage.path);
    if (summary !== undefined) summary.damageCount += 1;
    const isRot =
      physicalOffset !== null && isBelow(watermark, physicalOffset, index ?? LogIndex(0));
    await sink.onDamage({ ...damage, belowWatermark: isRot });
  }
}

/** Where the damaged header copy differs from the correct header. */
function damagedCopy(
  bytes: Uint8Array,
  header: SegmentHeader,
): { readonly position: number; readonly sizeBytes: number } {
  const wanted = encodeSegmentHeader(header);
  let first = 0;
  while (first < SEGMENT_HEADER_SIZE_BYTES - 1 && bytes[first] === wanted[first]) first++;
  let end = SEGMENT_HEADER_SIZE_BYTES;
  while (end > first + 1 && bytes[end - 1] === wanted[end - 1]) end--;
  return { position: first, sizeBytes: end - first };
}

function noEntry(found: string): GapFinding {
  return { kind: 'noEntry', found };
}
