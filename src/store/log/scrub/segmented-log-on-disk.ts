/**
 * Compares the log on the device with the known chain: every byte of every durable entry, segment headers, and the
 * zeros of fillers. The chain holds header CRCs, so a stale entry with valid checksums is found too (H5). Reads
 * bypass the tail cache and, where the platform allows it, the page cache.
 *
 * Entries may be truncated meanwhile, which is not damage. So a stretch is judged only if the log still holds its
 * last entry after the read.
 */
import { advance, LogIndex } from '../../../base/units.ts';
import { type Disk, DiskError } from '../../../io/disk.ts';
import type { CheckOutcome, LogDamage, LogOnDisk, SegmentExtent } from '../log-on-disk.ts';
import { SCRUB_READ_ENTRIES_MAX } from './limits.ts';
import {
  type Assessment,
  assess,
  rangeOf,
  type Stretch,
  type StretchParts,
  stretchOf,
} from './stretch.ts';

export interface LogOnDiskParts extends StretchParts {
  readonly disk: Pick<Disk, 'read' | 'readPastCache'>;
}

interface Look extends Assessment {
  readonly isFromDevice: boolean;
}

export class SegmentedLogOnDisk implements LogOnDisk {
  readonly #parts: LogOnDiskParts;

  constructor(parts: LogOnDiskParts) {
    this.#parts = parts;
  }

  segments(): readonly SegmentExtent[] {
    return this.#parts.chain.segments();
  }

  async check(
    from: LogIndex,
    to: LogIndex,
    sizeBytesMax: number,
    reused?: Uint8Array,
  ): Promise<CheckOutcome> {
    const { chain } = this.#parts;
    const end = LogIndex(Math.min(to, from + SCRUB_READ_ENTRIES_MAX - 1));
    const stretch = await stretchOf(this.#parts, from, end, sizeBytesMax);
    if (stretch === null) return { kind: 'gone' };
    const { path, before, last, sizeBytes } = stretch;
    const read = { lastIndex: LogIndex(Math.min(last.index, to)), sizeBytes };
    const good = ({ isFromDevice, entries }: Look, wasFlaky: boolean): CheckOutcome => {
      const asked = entries.slice(from - before.index - 1, read.lastIndex - before.index);
      return { kind: 'good', ...read, isFromDevice, wasFlaky, entries: asked };
    };
    const first = await this.#poll(stretch, 'device', reused);
    if (!chain.holds(last)) return { kind: 'gone' };
    if (first.problems.length === 0) return good(first, false);
    const second = await this.#poll(stretch, 'device');
    const remembered = await this.#poll(stretch, 'system');
    if (!chain.holds(last)) return { kind: 'gone' };
    if (second.problems.length === 0) return good(second, true);
    const damages = second.problems.map((problem): LogDamage => {
      const isCached = !remembered.problems.some(({ position }) => position === problem.position);
      return {
        extent: isCached ? 'device' : 'everywhere',
        path,
        ...problem,
        range: rangeOf(stretch),
      };
    });
    return { kind: 'damaged', ...read, damages };
  }

  async #poll(stretch: Stretch, way: 'device' | 'system', reused?: Uint8Array): Promise<Look> {
    const { disk } = this.#parts;
    const { path, position, sizeBytes } = stretch;
    try {
      const { bytes, isFromDevice } =
        way === 'device'
          ? await disk.readPastCache(path, position, sizeBytes, reused)
          : { bytes: await disk.read(path, position, sizeBytes), isFromDevice: false };
      return { ...(await assess(stretch, bytes)), isFromDevice };
    } catch (error) {
      if (!isLoss(error)) throw error;
      const found = `nothing: the disk cannot read it (${error.code})`;
      const problems = [{ position, index: advance(stretch.before.index, 1), found }];
      return { problems, entries: [], isFromDevice: way === 'device' };
    }
  }
}

/** A lost sector or a lost file. */
function isLoss(error: unknown): error is DiskError {
  return error instanceof DiskError && (error.code === 'EIO' || error.code === 'ENOENT');
}
