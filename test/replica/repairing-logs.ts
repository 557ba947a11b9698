/** Three open logs with the same entries, on disks in memory, each with a repair that asks the other two. */
import assert from 'node:assert/strict';
import { MIB } from '../../src/base/sizes.ts';
import { LogIndex, NodeId, Term } from '../../src/base/units.ts';
import { type Disk, DiskError } from '../../src/io/disk.ts';
import { LiveRepair, type LiveRepairEvent } from '../../src/replica/repair/live-repair.ts';
import type { CommitLog, StoredEntry } from '../../src/store/log/commit-log.ts';
import { DISK_PAGE_SIZE_BYTES as PAGE } from '../../src/store/log/limits.ts';
import {
  type RepairAnswer,
  type RepairRange,
  sourceOf,
} from '../../src/store/log/repair/repair-source.ts';
import type { StoreRules } from '../../src/store/log/store-rules.ts';
import { ManualClock, settled } from '../memory/manual-clock.ts';
import { MemoryDisk, type MemoryDiskOptions } from '../memory/memory-disk.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import {
  chainOfSegments,
  openTestLog,
  persisted,
  segmentPathAt,
  TEST_IDENTITY,
  TINY_INDEX_SIZES,
  term,
} from '../store/log-fixture.ts';
import { memoryRepairClient } from './memory-repair-client.ts';

/** Several entries between two marks. */
const INDEX_SIZES = {
  ...TINY_INDEX_SIZES,
  strideSizeBytes: 3_000,
  pageSpanSizeBytes: 6_000,
  saveStepSizeBytes: MIB,
};

type Answering = (range: RepairRange) => Promise<RepairAnswer | null>;

export interface RepairingLog {
  readonly disk: MemoryDisk;
  readonly log: CommitLog;
  readonly repair: LiveRepair;
  readonly events: LiveRepairEvent[];
  readonly failures: Error[];
  /** As `path@position`. They fail with EIO until they are written whole. */
  readonly lostPages: Set<string>;
  /** What the others get from this one. */
  answer: Answering;
}

export interface RepairingOptions {
  readonly segmentSizeBytes?: number;
  readonly segmentCount?: number;
  /** Further entries, without a payload. */
  readonly smallCount?: number;
  /** Most entries are known only by the marks of the sparse index. Default: true. */
  readonly hasOldEntries?: boolean;
  readonly memberCount?: number;
  /** For the first log, as is the next. */
  readonly rules?: StoreRules;
  readonly disk?: MemoryDiskOptions;
  readonly commitIndex?: number;
}

export class RepairingLogs {
  readonly clock = new ManualClock();
  readonly segmentSizeBytes: number;
  readonly chain;
  readonly all: RepairingLog[] = [];

  private constructor({
    segmentSizeBytes = 16_384,
    segmentCount = 4,
    smallCount = 0,
  }: RepairingOptions) {
    this.segmentSizeBytes = segmentSizeBytes;
    this.chain = chainOfSegments(segmentSizeBytes, segmentCount);
    const small = { payload: new Uint8Array(0), term: Term(1), type: 'noop' } as const;
    for (let i = 0; i < smallCount; i++) this.chain.append(small);
  }

  static async opened(options: RepairingOptions = {}): Promise<RepairingLogs> {
    const logs = new RepairingLogs(options);
    const ids = ['n1', 'n2', 'n3'].slice(0, options.memberCount).map(NodeId);
    const shared = { hasOldEntries: options.hasOldEntries ?? true };
    for (const id of ids) logs.all.push(await logs.#open(id, ids, id === 'n1' ? options : shared));
    return logs;
  }

  at(place: number): RepairingLog {
    return this.all[place] ?? assert.fail(`no log ${place}`);
  }

  pathAt(offset: number): string {
    return segmentPathAt('whole', offset, this.segmentSizeBytes);
  }

  flip({ disk }: RepairingLog, offset: number): void {
    const [path, position] = [this.pathAt(offset), offset % this.segmentSizeBytes];
    const [byte = 0] = disk.fileAt(path).read(position, 1);
    disk.rot(path, position, Uint8Array.of(byte ^ (1 << (offset % 8))));
  }

  /** One pass of a scrubber, and the repairs that need no time. */
  async scrub({ log, repair }: Pick<RepairingLog, 'log' | 'repair'>): Promise<number> {
    let count = 0;
    for (const { firstIndex, lastIndex } of log.onDisk.segments()) {
      for (let next = firstIndex; next <= lastIndex;) {
        const outcome = await log.onDisk.check(next, lastIndex, 512 * 1024);
        if (outcome.kind === 'gone') break;
        for (const damage of outcome.kind === 'damaged' ? outcome.damages : []) {
          repair.report(damage);
          count += 1;
        }
        next = LogIndex(outcome.lastIndex + 1);
      }
    }
    await settled();
    return count;
  }

  async readAll({ log }: Pick<RepairingLog, 'log'>): Promise<readonly StoredEntry[]> {
    const entries: StoredEntry[] = [];
    while (entries.length < this.chain.lastIndex) {
      const from = LogIndex(entries.length + 1);
      entries.push(...(await log.readEntries(from, this.chain.lastIndex, 1e6)));
    }
    return entries;
  }

  /** The segments that hold entries, joined. */
  bytesOf({ disk }: Pick<RepairingLog, 'disk'>): Buffer {
    const count = Math.ceil(this.chain.end / this.segmentSizeBytes);
    const paths = Array.from({ length: count }, (_, i) => this.pathAt(i * this.segmentSizeBytes));
    return Buffer.concat(paths.map((path) => disk.contentOf(path))).subarray(0, this.chain.end);
  }

  async #open(nodeId: NodeId, ids: readonly NodeId[], options: RepairingOptions) {
    const { clock, chain, segmentSizeBytes } = this;
    const disk = new MemoryDisk(options.disk);
    const lostPages = new Set<string>();
    const [events, failures]: [LiveRepairEvent[], Error[]] = [[], []];
    const onFatal = (error: Error) => void failures.push(error);
    const log = await openTestLog(losing(disk, lostPages), {
      identity: { ...TEST_IDENTITY, nodeId, segmentSizeBytes },
      tailCacheSizeBytes: 1,
      ...(options.hasOldEntries !== false && { indexSizes: INDEX_SIZES }),
      onFatal,
      ...(options.rules && { rules: options.rules }),
    });
    const commitIndex = LogIndex(options.commitIndex ?? chain.lastIndex);
    await persisted(log, { hardState: term(1), entries: chain.entries });
    log.noteCommitIndex(commitIndex);
    const repair = new LiveRepair({
      log,
      clock,
      onFatal,
      members: ids.map((id) => ({ nodeId: id, raftAddress: id })),
      client: memoryRepairClient((id, range) => this.at(ids.indexOf(NodeId(id))).answer(range)),
      onEvent: (event) => events.push(event),
    });
    const answer = sourceOf(log, () => commitIndex).read;
    return { disk, log, repair, events, failures, lostPages, answer };
  }
}

/** As on Linux, writing a part of a lost page fails too. */
function losing(disk: MemoryDisk, lostPages: Set<string>): Disk {
  const touched = (path: string, position: number, sizeBytes: number): number[] => {
    const pages = [...lostPages].filter((key) => key.startsWith(`${path}@`));
    const positions = pages.map((key) => Number(key.slice(path.length + 1)));
    return positions.filter((page) => page < position + sizeBytes && position < page + PAGE);
  };
  const requireReadable = (path: string, position: number, sizeBytes: number): void => {
    if (touched(path, position, sizeBytes).length > 0) throw new DiskError('read', path, 'EIO');
  };
  return withOverrides<Disk>(disk, {
    read: async (...range) => {
      requireReadable(...range);
      return disk.read(...range);
    },
    readPastCache: async (path, position, sizeBytes) => {
      requireReadable(path, position, sizeBytes);
      return disk.readPastCache(path, position, sizeBytes);
    },
    openLogWriter: (events) => {
      const writer = disk.openLogWriter(events);
      return withOverrides(writer, {
        submit: (batch) => {
          for (const write of batch.writes) {
            const { file, position } = write;
            const sizeBytes = 'bytes' in write ? write.bytes.length : write.zeroSizeBytes;
            for (const page of touched(file.path, position, sizeBytes)) {
              assert.ok(position <= page && page + PAGE <= position + sizeBytes, 'a whole page');
              lostPages.delete(`${file.path}@${page}`);
            }
          }
          writer.submit(batch);
        },
      });
    },
  });
}
