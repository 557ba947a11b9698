/**
 * Memory that is used again. A new buffer costs microseconds of `malloc` and page faults, and brings the next collection nearer.
 *
 * Danger: only the borrower may end a loan, and only when nobody else can still read a view of it. Ending overwrites the bytes,
 * so a view that outlives its loan fails a checksum, and does not show another message. A loan that is never ended is garbage.
 */
import { assert } from './assert.ts';
import { viewOf } from './bytes.ts';
import { KIB, MIB } from './sizes.ts';

/** Sizes are powers of two between these. A larger loan is new memory, and is not kept. */
const SIZE_BYTES_MIN = KIB / 2;
const SIZE_BYTES_MAX = 4 * MIB;
/** Spare memory of each size is kept up to both bounds. */
const SPARE_COUNT_MAX = 64;
const SPARE_BYTES_MAX = 8 * MIB;
const ENDED_BYTE = 0xdd;

interface Memory {
  readonly bytes: Buffer;
  readonly view: DataView;
}

/** By the leading zeros of the size. A full collection takes them all, unless they were in use while it ran. */
let spares: WeakRef<Memory[][]> | null = null;

/** Bytes that are appended to. They are not cleared. */
export class Loan {
  /** The bytes up to here are in use. */
  length = 0;
  #memory: Memory | null;

  /** @param sizeBytes the expected size; too low an estimate costs a copy */
  constructor(sizeBytes: number) {
    this.#memory = memoryFor(sizeBytes);
  }

  /** All of the memory, as is `view`. Both are replaced by `extend`. */
  get bytes(): Buffer {
    return this.#open.bytes;
  }

  get view(): DataView {
    return this.#open.view;
  }

  /** A view of the bytes in use. It is not a `Buffer`, whose `slice` does not copy. */
  get used(): Uint8Array {
    return new Uint8Array(this.bytes.buffer, 0, this.length);
  }

  /** Adds bytes that the caller fills. @returns where they begin */
  extend(sizeBytes: number): number {
    const at = this.length;
    if (at + sizeBytes > this.bytes.length) {
      const larger = memoryFor(Math.max(at + sizeBytes, 2 * at));
      larger.bytes.set(this.used);
      this.end();
      this.#memory = larger;
    }
    this.length = at + sizeBytes;
    return at;
  }

  end(): void {
    const memory = this.#open;
    const sizeBytes = memory.bytes.length;
    this.#memory = null;
    memory.bytes.fill(ENDED_BYTE, 0, this.length);
    if (sizeBytes > SIZE_BYTES_MAX) return;
    const spare = sparesOf(sizeBytes);
    if (spare.length < Math.min(SPARE_COUNT_MAX, SPARE_BYTES_MAX / sizeBytes)) spare.push(memory);
  }

  get #open(): Memory {
    assert(this.#memory !== null, 'a loan is not used after its end');
    return this.#memory;
  }
}

function sparesOf(sizeBytes: number): Memory[] {
  let all = spares?.deref();
  if (all === undefined) {
    all = Array.from({ length: 32 }, () => []);
    spares = new WeakRef(all);
  }
  return all[Math.clz32(sizeBytes)]!; // the size is not 0
}

function memoryFor(neededBytes: number): Memory {
  if (neededBytes > SIZE_BYTES_MAX) return newMemory(neededBytes);
  const sizeBytes = 2 << (31 - Math.clz32(Math.max(neededBytes, SIZE_BYTES_MIN) - 1));
  return sparesOf(sizeBytes).pop() ?? newMemory(sizeBytes);
}

function newMemory(sizeBytes: number): Memory {
  const bytes = Buffer.allocUnsafeSlow(sizeBytes);
  return { bytes, view: viewOf(bytes) };
}
