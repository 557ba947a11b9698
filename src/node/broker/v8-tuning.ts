/** The V8 settings of a broker. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { MIB } from '../../base/sizes.ts';
import type { Replica } from '../../replica/replica.ts';

/** More than the cache of committed entries, so that a cached entry survives at most one collection and stays young. */
const SCAVENGE_AFTER_SIZE_BYTES = 3 * MIB;

/** Until then a broker counts as idle. Optimising the code of its timers would cost it memory for nothing. */
export const BUSY_ENTRY_COUNT = 256;
/** A quarter of the default of V8 11, in bytes of executed bytecode. */
const INTERRUPT_BUDGET = 16_000;

type Collect = (options: { readonly type: 'minor' }) => void;

/**
 * Call it after the start. Once a flag has changed, V8 rejects every code cache, including the one for Node's own
 * modules that each worker thread starts from.
 */
export function tuneV8(replica: Pick<Replica, 'onApplied'>): void {
  // The heap is small, and V8 counts the buffers of messages against it. With its own growth factor it then collects the
  // whole heap about once a second under load, which takes a tenth of the processor time. A larger factor keeps more dead buffers.
  setFlagsFromString('--heap-growing-percent=150');
  scavengeByLogGrowth(replica);
  if (hasV8OfNode20()) optimizeSoonerWhenBusy(replica);
}

/** Later versions have other compilers and other flags, and print an error for a flag that they do not know. */
export function hasV8OfNode20(): boolean {
  return process.versions.v8.startsWith('11.3.');
}

/** Code that runs once per log entry would stay unoptimised for the first minute of a load. */
function optimizeSoonerWhenBusy(replica: Pick<Replica, 'onApplied'>): void {
  let entryCount = 0;
  replica.onApplied(() => {
    if (++entryCount === BUSY_ENTRY_COUNT)
      setFlagsFromString(`--interrupt-budget=${INTERRUPT_BUDGET}`);
  });
}

/**
 * Sends leave dead buffers, but too few objects to fill the young generation. Left alone, V8 keeps those buffers until they
 * reach 64 MiB, and then collects the whole heap.
 */
function scavengeByLogGrowth(replica: Pick<Replica, 'onApplied'>): void {
  let collect: Collect | null = null;
  let sizeBytes = 0;
  replica.onApplied(({ payload }) => {
    sizeBytes += payload.length;
    if (sizeBytes < SCAVENGE_AFTER_SIZE_BYTES) return;
    sizeBytes = 0;
    // The answers of this entry leave first.
    setImmediate(() => {
      collect ??= exposedCollector();
      collect({ type: 'minor' });
    });
  });
}

/** The flag adds `gc` to new contexts only. One costs memory, so an idle broker does without. */
function exposedCollector(): Collect {
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc');
}
