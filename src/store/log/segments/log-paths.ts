/** Names inside a store's directory. */
import { PhysicalOffset } from '../../../base/units.ts';
import { segmentFileName } from './segment.ts';

const DATA_NAME = /^data(?:-([1-9]\d{0,14}))?$/;

/** Appended to the name of a segment. */
export const INDEX_SUFFIX = '.index';

export class LogPaths {
  readonly directory: string;
  /** Each installed snapshot starts a new generation of the log, in a directory of its own (H8). */
  readonly generation: number;
  constructor(directory: string, generation = 0) {
    this.directory = directory;
    this.generation = generation;
  }

  /** The paths of the same store for another generation. */
  at(generation: number): LogPaths {
    return new LogPaths(this.directory, generation);
  }

  get superblock(): string {
    return `${this.directory}/superblock`;
  }
  get durableRing(): string {
    return `${this.directory}/durable.ring`;
  }
  get base(): string {
    return `${this.directory}/base`;
  }
  /** Exists from a repair's first write until a start finds the log whole (repair/repair-mark.ts). */
  get repairing(): string {
    return `${this.directory}/repairing`;
  }
  /** Exists once the node has learned that its group has failed over without it. */
  get superseded(): string {
    return `${this.directory}/SUPERSEDED`;
  }
  /** Exists once the node has found that its group lacks entries that it knows to be committed. */
  get stranded(): string {
    return `${this.directory}/STRANDED`;
  }
  /** Holds its own inode number and birth time, which a copy does not keep. */
  get inode(): string {
    return `${this.directory}/inode`;
  }
  get data(): string {
    const suffix = this.generation === 0 ? '' : `-${this.generation}`;
    return `${this.directory}/data${suffix}`;
  }
  get quarantine(): string {
    return `${this.directory}/quarantine`;
  }
  segment(startOffset: PhysicalOffset): string {
    return `${this.data}/${segmentFileName(startOffset)}`;
  }
  index(startOffset: PhysicalOffset): string {
    return `${this.segment(startOffset)}${INDEX_SUFFIX}`;
  }
}

export function segmentStartOf(offset: PhysicalOffset, segmentSizeBytes: number): PhysicalOffset {
  return PhysicalOffset(offset - (offset % segmentSizeBytes));
}

/** @returns the generation that a data directory with this name holds; null for any other name */
export function generationOf(name: string): number | null {
  const match = DATA_NAME.exec(name);
  return match === null ? null : Number(match[1] ?? 0);
}
