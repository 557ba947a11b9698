/**
 * The memory that a log writer and its worker thread share: one ring of bytes, one ring of
 * descriptors that say where those bytes go, and one word that counts published descriptors.
 *
 * The main thread owns both rings. Descriptors become visible by whole batches: all are
 * written, then the word is stored and the worker notified. The worker reports how many it has consumed
 * in a message, after the sync; only then is their space used again. So nothing here needs a lock,
 * and the size of the byte ring bounds what can be unsynced.
 */
import { UNSYNCED_SIZE_BYTES_MAX } from '../../disk.ts';
import type { LockGuard } from '../lock/disk-lock-guard.ts';

export const DATA_SIZE_BYTES = UNSYNCED_SIZE_BYTES_MAX;
export const DESCRIPTOR_COUNT = 4096;

/** The fields of one descriptor. They are doubles, because positions exceed 32 bits. */
export const OPERATION = 0;
export const FILE_ID = 1; // open, close, write, zero, note
export const POSITION = 2; // write, zero, note
export const SIZE_BYTES = 3; // open (of the path), write, zero, note
export const DATA_AT = 4; // open (the path), write, note
/** The only number that the worker writes: in the last descriptor of a group, before it reports the group. */
export const SYNC_MS = 5;
export const NO_SYNC = -1;
const DESCRIPTOR_FIELDS = 6;
/** `begin` reuses these fields. */
export const BATCH_DESCRIPTORS = 1; // those that follow it
export const BATCH_ALONE = 2; // 1: sync mode `alone`

export const OPERATION_CODE = {
  begin: 1,
  open: 2,
  close: 3,
  write: 4,
  zero: 5,
  note: 6,
  stop: 7,
  // The two appends use the fields of `write`.
  appendCached: 8,
  appendUncached: 9,
} as const;

/** The only control word: descriptors published so far, modulo 2^32. */
export const PUBLISHED = 0;

/** Where the numbers of a descriptor begin. */
export function slotOf(descriptor: number): number {
  return (descriptor % DESCRIPTOR_COUNT) * DESCRIPTOR_FIELDS;
}

export interface SharedMemory {
  readonly control: SharedArrayBuffer;
  readonly descriptors: SharedArrayBuffer;
  readonly data: SharedArrayBuffer;
  /** Counts the worker's system calls for the watchdog; null without a watchdog. */
  readonly watch: SharedArrayBuffer | null;
  /** Nothing is reported as durable once one of these directories has another owner. */
  readonly guards: readonly LockGuard[];
}

export function createSharedMemory(
  watch: SharedArrayBuffer | null,
  guards: readonly LockGuard[],
): SharedMemory {
  return {
    control: new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT),
    descriptors: new SharedArrayBuffer(
      DESCRIPTOR_COUNT * DESCRIPTOR_FIELDS * Float64Array.BYTES_PER_ELEMENT,
    ),
    data: new SharedArrayBuffer(DATA_SIZE_BYTES),
    watch,
    guards,
  };
}

/**
 * A message from the worker. A number completes and frees all descriptors before it; it passes between threads faster
 * than an object.
 */
export type WorkerReport =
  | number
  | {
      readonly kind: 'failed';
      readonly operation: string;
      readonly path: string;
      readonly code: string;
    }
  | { readonly kind: 'lost'; readonly directory: string }
  | { readonly kind: 'stopped' };
