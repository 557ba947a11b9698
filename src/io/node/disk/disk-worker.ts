/**
 * The thread that writes a log. It takes all queued batches, writes them, calls fdatasync once per file, and reports.
 * The next batches queue up during the sync: group commit without a timer.
 *
 * System calls are synchronous, so that users of Node's shared pool cannot delay them (H32). The thread waits on the
 * shared word, not in its event loop. After the first error it only sleeps until the process ends: after a failed sync
 * the page cache may differ from the disk, and a retry would not reveal it (H2).
 */
import { type MessagePort, parentPort, workerData } from 'node:worker_threads';
import { assert } from '../../../base/assert.ts';
import { MIB } from '../../../base/sizes.ts';
import { codeOf } from '../disk-errors.ts';
import { isTaken, type LockGuard } from '../lock/disk-lock-guard.ts';
import { BlockAppender } from './block-appender.ts';
import {
  BATCH_ALONE,
  BATCH_DESCRIPTORS,
  DATA_AT,
  FILE_ID,
  NO_SYNC,
  OPERATION,
  OPERATION_CODE,
  POSITION,
  PUBLISHED,
  type SharedMemory,
  SIZE_BYTES,
  SYNC_MS,
  slotOf,
  type WorkerReport,
} from './disk-shared.ts';
import { attempt, FailedCall, OpenFile } from './disk-worker-file.ts';

/** An idle thread syncs notes this long after their previous sync... */
const NOTE_SYNC_IDLE_MS = 100;
/** ...and a busy thread after this time, because that sync delays a batch. */
const NOTE_SYNC_BUSY_MS = 1000;
/** If the last ownership check is older than this, the thread also checks before it writes. */
const OWNED_MS_MAX = 1_000;
const ZEROS = new Uint8Array(MIB);
const WRITES: ReadonlySet<number> = new Set([
  OPERATION_CODE.write,
  OPERATION_CODE.appendCached,
  OPERATION_CODE.appendUncached,
]);

/** Neighbouring writes that are one system call: contiguous in the file and in shared memory. */
interface Run {
  readonly operation: number;
  readonly file: OpenFile;
  readonly position: number;
  readonly dataAt: number;
  sizeBytes: number;
}

/** The same clock as `performance.now()`, whose modules take milliseconds to load. */
function monotonicMs(): number {
  return process.uptime() * 1_000;
}

class DiskThread {
  readonly #port: MessagePort;
  readonly #control: Int32Array;
  readonly #descriptors: Float64Array;
  readonly #data: Uint8Array;
  readonly #guards: readonly LockGuard[];
  readonly #files = new Map<number, OpenFile>();
  /** Files with writes that await a sync; usually one. A set would allocate a new table after each deletion. */
  #dirty: readonly OpenFile[] = [];
  readonly #appender = new BlockAppender();
  #consumed = 0;
  #run: Run | null = null;
  /** Descriptor of the last note of the group. */
  #note: number | null = null;
  #notedFile: OpenFile | null = null;
  #notesSyncedAtMs = 0;
  #ownedAtMs = 0;
  #stopping = false;

  constructor(port: MessagePort, memory: SharedMemory) {
    this.#port = port;
    this.#control = new Int32Array(memory.control);
    this.#descriptors = new Float64Array(memory.descriptors);
    this.#data = new Uint8Array(memory.data);
    this.#guards = memory.guards;
  }

  /** Returns on a stop request. After an error it never returns. */
  serve(): void {
    try {
      while (!this.#stopping) {
        const published = Atomics.load(this.#control, PUBLISHED);
        if (published !== (this.#consumed | 0)) this.#performGroup(published);
        else this.#sleep(published);
      }
      for (const file of this.#files.values()) file.close();
      this.#report({ kind: 'stopped' });
    } catch (error) {
      if (!(error instanceof FailedCall)) throw error;
      const { operation, path } = error;
      this.#report({ kind: 'failed', operation, path, code: codeOf(error.cause) });
      this.#sleepForEver();
    }
  }

  /**
   * The main thread ends the process as soon as it learns of a failure. A worker that exited at the same time crashed
   * one in ten processes with a segmentation fault, losing the exit code. So it sleeps until it is terminated.
   */
  #sleepForEver(): never {
    const never = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    for (;;) Atomics.wait(never, 0, 0);
  }

  #sleep(published: number): void {
    if (this.#notedFile === null) {
      Atomics.wait(this.#control, PUBLISHED, published);
      return;
    }
    const dueInMs = this.#notesSyncedAtMs + NOTE_SYNC_IDLE_MS - monotonicMs();
    if (dueInMs <= 0) this.#syncNotes();
    else Atomics.wait(this.#control, PUBLISHED, published, dueInMs);
  }

  /** Performs the batches up to `published`, or a single batch with the sync mode `alone`. */
  #performGroup(published: number): void {
    if (monotonicMs() - this.#ownedAtMs > OWNED_MS_MAX) this.#requireOwner();
    let batchCount = 0;
    while ((this.#consumed | 0) !== published) {
      assert(this.#field(this.#consumed, OPERATION) === OPERATION_CODE.begin, 'a batch begins');
      const isAlone = this.#field(this.#consumed, BATCH_ALONE) === 1;
      if (isAlone && batchCount > 0) break;
      const descriptorCount = this.#field(this.#consumed, BATCH_DESCRIPTORS);
      for (let i = 1; i <= descriptorCount; i++) this.#perform(this.#consumed + i);
      this.#consumed += 1 + descriptorCount;
      batchCount += 1;
      if (isAlone) break;
    }
    this.#finishRun();
    this.#syncGroup();
  }

  #perform(descriptor: number): void {
    const operation = this.#field(descriptor, OPERATION);
    const fileId = this.#field(descriptor, FILE_ID);
    if (WRITES.has(operation)) {
      this.#addToRun(operation, descriptor);
      return;
    }
    if (operation === OPERATION_CODE.note) {
      this.#note = descriptor;
      return;
    }
    this.#finishRun();
    if (operation === OPERATION_CODE.zero) this.#writeZeros(descriptor);
    else if (operation === OPERATION_CODE.open) this.#open(fileId, this.#bytesOf(descriptor));
    else if (operation === OPERATION_CODE.close) this.#close(fileId, this.#fileOf(descriptor));
    else {
      assert(operation === OPERATION_CODE.stop, 'a known operation', () => ({ operation }));
      this.#stopping = true;
    }
  }

  #open(fileId: number, pathBytes: Uint8Array): void {
    this.#files.set(fileId, new OpenFile(Buffer.from(pathBytes).toString()));
  }

  #close(fileId: number, file: OpenFile): void {
    this.#syncFile(file);
    if (this.#notedFile === file) this.#syncNotes();
    file.close();
    this.#files.delete(fileId);
  }

  #addToRun(operation: number, descriptor: number): void {
    const file = this.#fileOf(descriptor);
    const position = this.#field(descriptor, POSITION);
    const dataAt = this.#field(descriptor, DATA_AT);
    const sizeBytes = this.#field(descriptor, SIZE_BYTES);
    const run = this.#run;
    const continues =
      run !== null &&
      run.operation === operation &&
      run.file === file &&
      run.position + run.sizeBytes === position &&
      run.dataAt + run.sizeBytes === dataAt;
    if (continues) {
      run.sizeBytes += sizeBytes;
      return;
    }
    this.#finishRun();
    this.#run = { operation, file, position, dataAt, sizeBytes };
  }

  #finishRun(): void {
    const run = this.#run;
    if (run === null) return;
    this.#run = null;
    const { operation, file, position } = run;
    const bytes = this.#data.subarray(run.dataAt, run.dataAt + run.sizeBytes);
    if (operation === OPERATION_CODE.write) {
      this.#write(file, position, bytes);
      return;
    }
    const isCached = operation === OPERATION_CODE.appendCached;
    this.#appender.append(file, { position, bytes, isCached });
    this.#markDirty(file);
  }

  #writeZeros(descriptor: number): void {
    const file = this.#fileOf(descriptor);
    let position = this.#field(descriptor, POSITION);
    const end = position + this.#field(descriptor, SIZE_BYTES);
    while (position < end) {
      const sizeBytes = Math.min(ZEROS.length, end - position);
      this.#write(file, position, ZEROS.subarray(0, sizeBytes));
      position += sizeBytes;
    }
  }

  #write(file: OpenFile, position: number, bytes: Uint8Array): void {
    this.#appender.forget(file);
    file.write(position, bytes);
    this.#markDirty(file);
  }

  #markDirty(file: OpenFile): void {
    if (!this.#dirty.includes(file)) this.#dirty = [...this.#dirty, file];
  }

  #syncGroup(): void {
    let syncMs = NO_SYNC;
    if (this.#dirty.length > 0) {
      const startedAtMs = monotonicMs();
      for (const file of this.#dirty) this.#syncFile(file);
      syncMs = monotonicMs() - startedAtMs;
    }
    this.#requireOwner();
    // The note is read before the report: afterwards its bytes may be overwritten.
    const noteBytes = this.#note === null ? null : this.#bytesOf(this.#note).slice();
    const noteDescriptor = this.#note;
    this.#note = null;
    const noteFile = noteDescriptor === null ? null : this.#fileOf(noteDescriptor);
    const notePosition = noteDescriptor === null ? 0 : this.#field(noteDescriptor, POSITION);
    this.#descriptors[slotOf(this.#consumed - 1) + SYNC_MS] = syncMs;
    this.#report(this.#consumed);

    if (noteBytes === null || noteFile === null) return;
    this.#appender.forget(noteFile);
    noteFile.write(notePosition, noteBytes);
    this.#notedFile = noteFile;
    const isOverdue = monotonicMs() - this.#notesSyncedAtMs > NOTE_SYNC_BUSY_MS;
    if (isOverdue) this.#syncNotes();
  }

  /** Returns only while the directories are ours: see disk-lock-guard.ts. */
  #requireOwner(): void {
    for (const guard of this.#guards) {
      if (!attempt('look at', guard.path, () => isTaken(guard))) continue;
      this.#report({ kind: 'lost', directory: guard.directory });
      this.#sleepForEver();
    }
    this.#ownedAtMs = monotonicMs();
  }

  #syncFile(file: OpenFile): void {
    if (!this.#dirty.includes(file)) return;
    this.#dirty = this.#dirty.filter((each) => each !== file);
    file.sync();
    if (this.#notedFile === file) this.#notedFile = null;
  }

  #syncNotes(): void {
    const file = this.#notedFile;
    assert(file !== null, 'there are notes to sync');
    file.sync();
    this.#notedFile = null;
    this.#notesSyncedAtMs = monotonicMs();
  }

  #fileOf(descriptor: number): OpenFile {
    const file = this.#files.get(this.#field(descriptor, FILE_ID));
    assert(file !== undefined, 'the file is open');
    return file;
  }

  #bytesOf(descriptor: number): Uint8Array {
    const dataAt = this.#field(descriptor, DATA_AT);
    return this.#data.subarray(dataAt, dataAt + this.#field(descriptor, SIZE_BYTES));
  }

  #field(descriptor: number, field: number): number {
    return this.#descriptors[slotOf(descriptor) + field]!; // by modulo
  }

  #report(report: WorkerReport): void {
    this.#port.postMessage(report);
  }
}

assert(parentPort !== null, 'this is the main file of a worker thread');
new DiskThread(parentPort, workerData as SharedMemory).serve();
