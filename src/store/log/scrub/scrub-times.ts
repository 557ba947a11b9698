/**
 * When each segment was last checked, so that a pass after a restart starts with what has waited longest.
 *
 * The file `scrubbed` is advisory: it decides only the order of a pass, and every pass reads the whole log. If it is
 * lost or damaged, the order is from the oldest segment to the newest. docs/format/commit-log.md has its bytes.
 */
import { tryReadU64, viewOf, writeU64 } from '../../../base/bytes.ts';
import { crc32 } from '../../../base/crc32.ts';
import { advance, LogIndex } from '../../../base/units.ts';
import { type Disk, DiskError } from '../../../io/disk.ts';
import type { SegmentExtent } from '../log-on-disk.ts';
import { SCRUB_TIMES_SIZE_BYTES_MAX } from './limits.ts';

const NUMBER_SIZE_BYTES = 8;
const CRC_SIZE_BYTES = 4;

/** Entries of one segment that a pass reads in one go. */
export interface ScrubStep {
  readonly extent: SegmentExtent;
  readonly from: LogIndex;
  readonly to: LogIndex;
}

export class ScrubTimes {
  readonly #disk: Pick<Disk, 'sizeOf' | 'read' | 'writeFile'>;
  readonly #path: string;
  /** Wall-clock time of each segment's last check, by start offset; 0 if never checked. */
  #checkedAtMs = new Map<number, number>();
  /** The next entry of a segment that is partly checked; 0 if there is none. */
  #resumeIndex = 0;

  constructor(disk: Pick<Disk, 'sizeOf' | 'read' | 'writeFile'>, directory: string) {
    this.#disk = disk;
    this.#path = `${directory}/scrubbed`;
  }

  /** A file that cannot be read counts as empty; the next `save` replaces it. */
  async load(): Promise<void> {
    const [resumeIndex = 0, ...pairs] = decode(await this.#read());
    this.#resumeIndex = resumeIndex;
    for (let at = 0; at + 1 < pairs.length; at += 2) {
      this.#checkedAtMs.set(pairs[at]!, pairs[at + 1]!); // both are below the length
    }
  }

  /** @throws DiskError */
  save(): Promise<void> {
    return this.#disk.writeFile(
      this.#path,
      encode([this.#resumeIndex, ...[...this.#checkedAtMs].flat()]),
    );
  }

  /** The order of a pass over these segments. Segments that are not among them are forgotten. */
  plan(extents: readonly SegmentExtent[], nowMs: number): readonly ScrubStep[] {
    // A time in the future comes from a wrong clock, and would keep its segment at the end.
    const known = new Map([...this.#checkedAtMs].map(([at, ms]) => [at, ms > nowMs ? 0 : ms]));
    // A new segment was written after the latest check. Otherwise new segments could starve the old ones.
    const latestMs = [...known.values()].reduce((latest, ms) => Math.max(latest, ms), 0);
    const timeOf = ({ startOffset }: SegmentExtent): number => known.get(startOffset) ?? latestMs;
    this.#checkedAtMs = new Map(extents.map((extent) => [extent.startOffset, timeOf(extent)]));
    const steps = extents
      .toSorted((a, b) => timeOf(a) - timeOf(b))
      .map((extent) => ({ extent, from: extent.firstIndex, to: extent.lastIndex }));
    const from = LogIndex(this.#resumeIndex);
    const begun = steps.find((step) => step.from < from && from <= step.to);
    if (begun === undefined) return steps;
    const others = steps.filter((step) => step !== begun);
    return [{ ...begun, from }, ...others, { ...begun, to: advance(from, -1) }];
  }

  /** Notes that a step has come as far as the entry `lastIndex`. */
  note({ extent, to }: ScrubStep, lastIndex: LogIndex, nowMs: number): void {
    this.#resumeIndex = lastIndex < to ? lastIndex + 1 : 0;
    if (lastIndex >= extent.lastIndex) this.#checkedAtMs.set(extent.startOffset, Math.floor(nowMs));
  }

  async #read(): Promise<Uint8Array> {
    try {
      const sizeBytes = (await this.#disk.sizeOf(this.#path)) ?? 0;
      const isUsable = sizeBytes > 0 && sizeBytes <= SCRUB_TIMES_SIZE_BYTES_MAX;
      return isUsable ? await this.#disk.read(this.#path, 0, sizeBytes) : new Uint8Array(0);
    } catch (error) {
      if (!(error instanceof DiskError)) throw error;
      return new Uint8Array(0);
    }
  }
}

function encode(numbers: readonly number[]): Uint8Array {
  const crcAt = numbers.length * NUMBER_SIZE_BYTES;
  const bytes = new Uint8Array(crcAt + CRC_SIZE_BYTES);
  const view = viewOf(bytes);
  for (const [i, number] of numbers.entries()) writeU64(view, i * NUMBER_SIZE_BYTES, number);
  view.setUint32(crcAt, crc32(bytes.subarray(0, crcAt)));
  return bytes;
}

/** @returns nothing if the bytes are damaged */
function decode(bytes: Uint8Array): readonly number[] {
  const crcAt = bytes.length - CRC_SIZE_BYTES;
  const view = viewOf(bytes);
  if (crcAt < 0 || view.getUint32(crcAt) !== crc32(bytes.subarray(0, crcAt))) return [];
  const length = Math.floor(crcAt / NUMBER_SIZE_BYTES);
  return Array.from({ length }, (_, i) => tryReadU64(view, i * NUMBER_SIZE_BYTES) ?? 0);
}
