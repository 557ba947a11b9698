/**
 * A negative cache in front of the database, for keys that count upwards. A producer's message ids share a prefix and
 * end in a time and a counter, so one range read proves that all its next ids are new.
 */
import { ByteBuilder, commonSizeBytes } from '../../base/byte-builder.ts';
import { prefixEnd } from './key-codec.ts';
import { keyHash } from './key-hash.ts';
import type { KvStore } from './kv-store.ts';

/** In the ids of RocketMQ's clients, only these last bytes change from one second to the next. */
const SUFFIX_SIZE_BYTES = 12;
const NO_HASH = -1;
const SLOT_COUNT = 256;
/** A range read costs about as much as this many point reads. After one in vain, the next waits twice as long. */
const FIRST_PROBE_MISSES = 16;

interface Prefix {
  hash: number;
  missCount: number;
  probeAtMissCount: number;
  /** The store has no key with the same prefix from this one on. Empty: not known. */
  readonly floor: ByteBuilder;
}

export class AbsentKeys {
  readonly #store: Pick<KvStore, 'get' | 'range'>;
  readonly #prefixes = new Map<number, Prefix>();

  constructor(store: Pick<KvStore, 'get' | 'range'>) {
    this.#store = store;
  }

  /** Reads through to the store, unless the key is known to be absent. */
  get(key: ByteBuilder): Uint8Array | null {
    const prefixSizeBytes = Math.max(1, key.length - SUFFIX_SIZE_BYTES);
    const prefix = this.#prefixOf(keyHash(key.view, prefixSizeBytes));
    if (isAtOrAbove(key, prefix.floor, prefixSizeBytes)) return null;
    const text = key.toString();
    const value = this.#store.get(text);
    if (value === null && ++prefix.missCount === prefix.probeAtMissCount) {
      prefix.probeAtMissCount *= 2;
      const [next] = this.#store.range(text, prefixEnd(text.slice(0, prefixSizeBytes)));
      if (next === undefined) prefix.floor.clear().binary(text);
    }
    return value;
  }

  /** Call it when the store has changed. */
  clear(): void {
    for (const prefix of this.#prefixes.values()) prefix.hash = NO_HASH;
  }

  #prefixOf(hash: number): Prefix {
    let prefix = this.#prefixes.get(hash % SLOT_COUNT);
    if (prefix === undefined) {
      prefix = { hash: NO_HASH, missCount: 0, probeAtMissCount: 0, floor: new ByteBuilder() };
      this.#prefixes.set(hash % SLOT_COUNT, prefix);
    }
    if (prefix.hash !== hash) {
      prefix.hash = hash;
      prefix.missCount = 0;
      prefix.probeAtMissCount = FIRST_PROBE_MISSES;
      prefix.floor.clear();
    }
    return prefix;
  }
}

function isAtOrAbove(key: ByteBuilder, floor: ByteBuilder, prefixSizeBytes: number): boolean {
  if (key.length !== floor.length) return false;
  const at = commonSizeBytes(key, floor.view, 0);
  return (
    at === key.length || (at >= prefixSizeBytes && key.view.getUint8(at) > floor.view.getUint8(at))
  );
}
