/**
 * Appends to the log of a stopped replica as its leader would have, through the commit log itself, so that every byte is
 * what production writes. Only consensus is left out: all entries count as committed.
 */
import { randomUUID } from 'node:crypto';
import { crc32OfRange } from '../../src/base/crc32.ts';
import { MIB } from '../../src/base/sizes.ts';
import { advance, LogIndex, NodeId, PhysicalOffset, Term } from '../../src/base/units.ts';
import { BlockReserver } from '../../src/io/node/disk/block-reserver.ts';
import { NodeDisk } from '../../src/io/node/disk/node-disk.ts';
import { NodeClock } from '../../src/io/node/node-clock.ts';
import { headerCrcOf, writeEntryHeader } from '../../src/protocol/log/entry-codec.ts';
import {
  ENTRY_HEADER_SIZE_BYTES,
  type EntryType,
  placeEntry,
  skipSegmentHeader,
} from '../../src/raft/entry.ts';
import type { CommitLog, StoredEntry } from '../../src/store/log/commit-log.ts';
import { openCommitLog } from '../../src/store/log/open-commit-log.ts';
import {
  COMMANDS,
  type Command,
  encodeCommandRecord,
} from '../../src/store/state/features/commands.ts';

/** Entries are cut from buffers of this size, because a buffer for each would cost more than the rest. */
const BLOCK_SIZE_BYTES = 4 * MIB;

/** Writes a payload at `at`, which lies at `physicalOffset` in the log. */
export type PayloadWriter = (bytes: Buffer, at: number, physicalOffset: PhysicalOffset) => void;

export class LogAppender {
  readonly disk: NodeDisk;
  readonly log: CommitLog;
  end: PhysicalOffset;
  lastIndex: LogIndex;
  readonly #term: Term;
  #prevHeaderCrc: number;
  #unwritten: StoredEntry[] = [];
  #block = Buffer.alloc(0);
  #usedBytes = 0;

  private constructor(disk: NodeDisk, log: CommitLog, end: PhysicalOffset) {
    this.disk = disk;
    this.log = log;
    this.end = end;
    this.lastIndex = log.durable.last.index;
    this.#term = Term(Math.max(1, log.durable.last.term));
    this.#prevHeaderCrc = log.lastHeaderCrc;
  }

  /** Continues the log in the directory, or begins one. */
  static async open(directory: string, nodeId: string, segmentSizeBytes: number) {
    const disk = new NodeDisk({ keepsFilesOpen: true, reserver: new BlockReserver(console.error) });
    const log = await openCommitLog(disk, {
      directory,
      identity: {
        clusterId: 'test',
        groupId: 'broker-a',
        nodeId: NodeId(nodeId),
        segmentSizeBytes,
      },
      mintUuid: randomUUID,
      mintBootId: () => randomUUID().replaceAll('-', '').slice(0, 16),
      clock: new NodeClock(),
      onFatal: (error) => {
        throw error;
      },
    });
    const { index } = log.durable.last;
    const [last] = index === 0 ? [] : await log.readEntries(index, index, 1);
    const end = last === undefined ? 0 : last.desc.physicalOffset + last.desc.sizeBytes;
    return new LogAppender(disk, log, PhysicalOffset(end));
  }

  /** The first entries of a new group: a no-op, and the rise to the newest feature level. */
  found(atMs: number): void {
    this.#add('noop', 0, () => {});
    const line = { atMs, actor: 'bench', action: 'features', phase: 'done', planHash: '' };
    this.addCommand({
      kind: 'admin',
      deed: { kind: 'setFeatureLevel', level: COMMANDS.levelMax },
      line: { ...line, details: '', configIndex: LogIndex(0) },
    });
  }

  addTopic(topic: string, queueCount: number, atMs: number): void {
    this.addCommand({
      kind: 'topicPut',
      topic,
      queueCount,
      permission: 6,
      messageTypes: [1],
      atMs,
    });
  }

  addCommand(command: Command): void {
    const record = encodeCommandRecord(command);
    this.addData(record.length, (bytes, at) => bytes.set(record, at));
  }

  addData(payloadSizeBytes: number, write: PayloadWriter): void {
    this.#add('data', payloadSizeBytes, write);
  }

  /** @returns the entries added since the last call, once they are durable */
  persist(): Promise<readonly StoredEntry[]> {
    const entries = this.#unwritten;
    this.#unwritten = [];
    const hardState = entries[0]?.desc.index === 1 ? { term: this.#term, votedFor: null } : null;
    return new Promise((resolve) => {
      const onDurable = () => resolve(entries);
      this.log.persist({ hardState, base: null, truncateFrom: null, entries, onDurable });
    });
  }

  async close(): Promise<void> {
    await this.log.close();
    await this.disk.close();
  }

  #add(type: EntryType, payloadSizeBytes: number, write: PayloadWriter): void {
    const { segmentSizeBytes } = this.log.identity;
    const placement = placeEntry(this.end, payloadSizeBytes, segmentSizeBytes);
    const { physicalOffset, sizeBytes, fillerSizeBytes } = placement;
    if (fillerSizeBytes > 0) {
      const fillerAt = skipSegmentHeader(this.end, segmentSizeBytes);
      this.#seal('filler', this.#take(ENTRY_HEADER_SIZE_BYTES), fillerAt, fillerSizeBytes, 0);
    }
    const bytes = this.#take(sizeBytes);
    const payloadAt = this.#usedBytes - sizeBytes + ENTRY_HEADER_SIZE_BYTES;
    write(this.#block, payloadAt, advance(physicalOffset, ENTRY_HEADER_SIZE_BYTES));
    this.#seal(type, bytes, physicalOffset, sizeBytes, payloadSizeBytes);
  }

  #take(sizeBytes: number): Uint8Array {
    if (this.#usedBytes + sizeBytes > this.#block.length) {
      this.#block = Buffer.alloc(Math.max(BLOCK_SIZE_BYTES, sizeBytes));
      this.#usedBytes = 0;
    }
    this.#usedBytes += sizeBytes;
    return new Uint8Array(this.#block.buffer, this.#usedBytes - sizeBytes, sizeBytes);
  }

  #seal(
    type: EntryType,
    bytes: Uint8Array,
    physicalOffset: PhysicalOffset,
    sizeBytes: number,
    payloadSizeBytes: number,
  ): void {
    const payloadEnd = ENTRY_HEADER_SIZE_BYTES + payloadSizeBytes;
    const desc = {
      index: advance(this.lastIndex, 1),
      term: this.#term,
      type,
      physicalOffset,
      sizeBytes,
      payloadSizeBytes,
      payloadCrc: crc32OfRange(bytes, ENTRY_HEADER_SIZE_BYTES, payloadEnd),
      leaderCommit: this.lastIndex,
      prevHeaderCrc: this.#prevHeaderCrc,
    };
    writeEntryHeader(bytes, desc);
    this.#prevHeaderCrc = headerCrcOf(bytes);
    this.lastIndex = desc.index;
    this.end = advance(physicalOffset, sizeBytes);
    this.#unwritten.push({ desc, bytes });
  }
}
