/** An object store in memory, which can lose, delay and truncate writes. */
import { type ByteRange, type ObjectStore, StoreError } from '../../src/io/object-store.ts';

export type WriteFault = 'lose' | 'truncate' | 'delay' | 'refuse' | 'storeAndFail';

export class MemoryObjectStore implements ObjectStore {
  readonly objects = new Map<string, Uint8Array>();
  faultOf: (name: string) => WriteFault | null = () => null;
  readBytes = 0;
  readonly #delayed: (readonly [string, Uint8Array])[] = [];

  async put(name: string, bytes: Uint8Array): Promise<void> {
    const fault = this.faultOf(name);
    if (fault === 'delay') this.#delayed.push([name, bytes]);
    if (fault === 'truncate') this.objects.set(name, bytes.slice(0, bytes.length >> 1));
    if (fault === null || fault === 'storeAndFail') this.objects.set(name, Uint8Array.from(bytes));
    if (fault === 'delay' || fault === 'refuse' || fault === 'storeAndFail')
      throw new StoreError(`${name}: ${fault}`);
  }

  /** Writes that had timed out take effect. */
  land(): void {
    for (const [name, bytes] of this.#delayed.splice(0)) this.objects.set(name, bytes);
  }

  async get(name: string, range?: ByteRange): Promise<Uint8Array | null> {
    const from = range?.position ?? 0;
    const bytes = this.objects.get(name)?.slice(from, range && from + range.sizeBytes) ?? null;
    this.readBytes += bytes?.length ?? 0;
    return bytes;
  }

  async list(folder: string): Promise<readonly string[]> {
    const prefix = folder === '' ? '' : `${folder}/`;
    const within = [...this.objects.keys()].filter((name) => name.startsWith(prefix));
    return [...new Set(within.map((name) => name.slice(prefix.length).split('/')[0]!))].sort();
  }

  async remove(name: string): Promise<void> {
    this.objects.delete(name);
  }

  async removeFolder(): Promise<void> {}

  async *coldKeys(): AsyncIterable<readonly string[]> {}

  async eraseVersions(): Promise<readonly string[]> {
    return [];
  }
}
