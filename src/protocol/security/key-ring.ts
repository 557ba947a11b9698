/**
 * The cluster keys that a process has now: one, or two during a rotation. The first signs and encrypts, and all are accepted.
 *
 * Keys come only from the process's own file. The thief of a key can read the log and send any request, so a new key
 * must be in neither (docs/access.md#rotate-the-cluster-key).
 */
import type { ClusterKeys } from './signature.ts';

export interface ClusterKey extends ClusterKeys {
  /** Rises with each rotation. Absent: the key was never rotated, which is generation 1. */
  readonly generation?: number;
  /** Absent: the file does not say. */
  readonly madeAtMs?: number;
}

export type SomeKeys<Key = ClusterKey> = readonly [Key, ...Key[]];

/** A name server only verifies, so none of its keys is the one in use. */
export type KeyRole = 'signs' | 'verifies';

export class KeyRing {
  readonly #role: KeyRole;
  readonly #listeners = new Set<() => void>();
  #all: SomeKeys;

  constructor(all: SomeKeys, role: KeyRole = 'signs') {
    this.#role = role;
    this.#all = all;
  }

  /** A new array after each change. */
  get all(): SomeKeys {
    return this.#all;
  }

  get inUse(): ClusterKey {
    return this.#all[0];
  }

  get sealKeys(): readonly Uint8Array[] {
    return this.#all.map(({ seal }) => seal);
  }

  has(keyId: string): boolean {
    return this.#all.some(({ id }) => id === keyId);
  }

  /** @returns false, and changes nothing, if the key in use is not among them: peers and secrets may still need it */
  replace(all: SomeKeys): boolean {
    const used = this.#role === 'signs' ? [this.inUse] : this.#all;
    if (!all.some((key) => used.some(({ fingerprint }) => fingerprint === key.fingerprint)))
      return false;
    this.#all = all;
    for (const listener of [...this.#listeners]) listener();
    return true;
  }

  /** @returns a function that removes the listener */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}
