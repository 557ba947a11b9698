/** An archive that is open for reading. Whatever it returns has passed its hash and its signature. */
import type { KeyObject } from 'node:crypto';
import type * as z from 'zod';
import { clusterNameOf } from '../../base/cluster-name.ts';
import { crc32 } from '../../base/crc32.ts';
import { CorruptionError } from '../../base/errors.ts';
import { mapBounded } from '../../base/map-bounded.ts';
import { dayText } from '../../base/parse-day.ts';
import type { ObjectStore } from '../../io/object-store.ts';
import {
  ARCHIVE_FORMAT_VERSION,
  archiveIdOf,
  type Data,
  FOLDER,
  HEAD_NAME,
  type Head,
  headRecord,
  keysRecord,
  manifestRecord,
  manifestStemOf,
  type Piece,
  pruneRecord,
  recordLabel,
  streamOfName,
  timeOfName,
} from './format/records.ts';
import {
  ArchiveRefusal,
  decrypted,
  KEY_SIZE_BYTES,
  publicKeyOf,
  publicTextOf,
  sha256Of,
  signedValueOf,
} from './format/seal.ts';
import { blocksIn } from './format/terms.ts';
import { READS_AT_ONCE_MAX } from './limits.ts';

export interface ArchiveKeys {
  /** If null, the archive's own copy of the key is trusted, which detects damage but not forgery. */
  readonly publicKey: KeyObject | null;
  /** The key from the key file. */
  readonly masterKey: Uint8Array | null;
}

/** `isLabelled`: the record names its archive and its place, and both are right. */
export type Read<Record> = Record & { readonly isLabelled: boolean };

export interface Pruned {
  readonly firstDay: number;
  has(manifestName: string): boolean;
}

export class Archive {
  readonly store: ObjectStore;
  readonly head: Head;
  readonly #publicKey: KeyObject;
  readonly #masterKey: Uint8Array | null;
  #dataKeys: Promise<ReadonlyMap<string, Uint8Array>> | null = null;

  #pruned: Promise<Pruned> | null = null;

  private constructor(store: ObjectStore, head: Head, masterKey: Uint8Array | null) {
    this.store = store;
    this.head = head;
    this.#publicKey = publicKeyOf(head.publicKey);
    this.#masterKey = masterKey;
  }

  /** @returns null if the store holds none @throws ArchiveRefusal, CorruptionError, StoreError */
  static async open(
    store: ObjectStore,
    { publicKey, masterKey }: ArchiveKeys,
  ): Promise<Archive | null> {
    const bytes = await store.get(HEAD_NAME);
    if (bytes === null) return null;
    const head = parsed(headRecord, HEAD_NAME, signedValueOf(HEAD_NAME, bytes, null));
    signedValueOf(HEAD_NAME, bytes, publicKeyOf(head.publicKey));
    if (head.formatVersion !== ARCHIVE_FORMAT_VERSION)
      throw new ArchiveRefusal(
        `it has format version ${head.formatVersion}`,
        'use a newer mq-raft',
      );
    if (publicKey !== null && publicTextOf(publicKey) !== head.publicKey)
      throw new ArchiveRefusal(
        `${HEAD_NAME} is signed with another key`,
        "give this archive's key. If this is the right key, the archive is forged",
      );
    if (masterKey !== null && !head.isEncrypted)
      throw new ArchiveRefusal(
        'it is not encrypted',
        'leave --key-file out, or begin a new archive',
      );
    return new Archive(store, head, masterKey);
  }

  /** Reads a record, whose name ends with its hash. @throws CorruptionError */
  async record<Form extends z.ZodObject>(form: Form, name: string): Promise<Read<z.infer<Form>>> {
    const bytes = await this.store.get(name);
    if (bytes === null) throw new CorruptionError(`${name} is missing`);
    const ending = `-${sha256Of(bytes)}.json`;
    if (!name.endsWith(ending)) throw new CorruptionError(`${name} was modified`);
    const value = signedValueOf(name, bytes, this.#publicKey);
    const { archive, place } = parsed(recordLabel, name, value);
    if (archive !== undefined && archive !== archiveIdOf(this.head))
      throw new CorruptionError(`${name} is out of place: it belongs to the archive ${archive}`);
    if (place !== undefined && name !== place + ending)
      throw new CorruptionError(`${name} is out of place: it belongs at ${place}`);
    return { ...parsed(form, name, value), isLabelled: archive !== undefined };
  }

  /** @throws CorruptionError */
  async piece(name: string): Promise<Read<Piece>> {
    const manifest = await this.record(manifestRecord, name);
    const cluster = clusterNameOf(manifest.clusterId);
    if (!manifest.isLabelled && cluster !== clusterNameOf(this.head.cluster))
      throw new CorruptionError(`${name} is out of place: it belongs to the cluster ${cluster}`);
    if (!name.startsWith(`${manifestStemOf(manifest)}-`))
      throw new CorruptionError(`${name} is out of place`);
    return { ...manifest, name };
  }

  async namesIn(folder: string): Promise<readonly string[]> {
    return (await this.store.list(folder)).map((name) => `${folder}/${name}`);
  }

  async streams(): Promise<readonly string[]> {
    const streams: string[] = [];
    for (const group of await this.store.list(FOLDER.manifests))
      for (const history of await this.store.list(`${FOLDER.manifests}/${group}`))
        streams.push(`${group}/${history}`);
    return streams;
  }

  /** What all prunings together have removed. */
  pruned(): Promise<Pruned> {
    this.#pruned ??= this.#readPruned();
    return this.#pruned;
  }

  async #readPruned(): Promise<Pruned> {
    const firstNames = new Map<string, string>();
    let firstDay = 0;
    for (const name of await this.namesIn(FOLDER.prunes)) {
      // A damaged prune record is skipped, so the objects that it removed count as missing.
      const prune = await orDamage(name, this.record(pruneRecord, name));
      if ('error' in prune) continue;
      firstDay = Math.max(firstDay, prune.firstDay);
      for (const [stream, first] of Object.entries(prune.firstNames))
        if (first > (firstNames.get(stream) ?? '')) firstNames.set(stream, first);
    }
    return { firstDay, has: (name) => name < (firstNames.get(streamOfName(name)) ?? '') };
  }

  /** The names of manifests, oldest first. */
  async *namesFrom(stream: string, fromMs: number): AsyncGenerator<string> {
    const [folder, pruned] = [`${FOLDER.manifests}/${stream}`, await this.pruned()];
    for (const day of await this.store.list(folder)) {
      if (day < dayText(fromMs)) continue;
      for (const name of await this.namesIn(`${folder}/${day}`))
        if (timeOfName(name) >= fromMs && !pruned.has(name)) yield name;
    }
  }

  /** The names of manifests up to `last`, or all of them; newest first. */
  async *namesBack(stream: string, last = '~'): AsyncGenerator<string> {
    const pruned = await this.pruned();
    for (const day of (await this.namesIn(`${FOLDER.manifests}/${stream}`)).toReversed()) {
      if (day > last) continue;
      for (const name of (await this.namesIn(day)).toReversed())
        if (name <= last && timeOfName(name) >= 0 && !pruned.has(name)) yield name;
    }
  }

  /** Reads ahead. A damaged piece may be the remains of an interrupted write, so the caller decides whether it is needed. */
  async *pieces(
    names: AsyncIterable<string> | Iterable<string>,
  ): AsyncGenerator<Read<Piece> | Damage> {
    const read = (name: string) => orDamage(name, this.piece(name));
    let batch: string[] = [];
    let batchCount = 1;
    for await (const name of names) {
      if (batch.push(name) < batchCount) continue;
      yield* await mapBounded(batch, READS_AT_ONCE_MAX, read);
      [batch, batchCount] = [[], Math.min(2 * batchCount, 4 * READS_AT_ONCE_MAX)];
    }
    yield* await mapBounded(batch, READS_AT_ONCE_MAX, read);
  }

  /** The blocks as they are stored, from one request. @throws CorruptionError */
  async storedBlocks(
    data: Data,
    from = 0,
    to = data.blocks.length,
  ): Promise<readonly Uint8Array[]> {
    const sizeOf = (blocks: Data['blocks']) =>
      blocks.reduce((sum, [sizeBytes]) => sum + sizeBytes, 0);
    const wanted = data.blocks.slice(from, to);
    const range = { position: sizeOf(data.blocks.slice(0, from)), sizeBytes: sizeOf(wanted) };
    if (range.sizeBytes === 0) return wanted.map(() => new Uint8Array(0));
    const bytes = await this.store.get(
      data.name,
      wanted.length === data.blocks.length ? undefined : range,
    );
    if (bytes === null) throw new CorruptionError(`${data.name} is missing`);
    if (bytes.length !== range.sizeBytes)
      throw new CorruptionError(`${data.name} was modified: its size differs`);
    let at = 0;
    return wanted.map(([sizeBytes, sha256]) => {
      const block = bytes.subarray(at, at + sizeBytes);
      at += sizeBytes;
      if (sha256Of(block) !== sha256) throw new CorruptionError(`${data.name} was modified`);
      return block;
    });
  }

  /** @throws CorruptionError, ArchiveRefusal */
  async blocks(data: Data, from = 0, to = data.blocks.length): Promise<readonly Uint8Array[]> {
    const stored = await this.storedBlocks(data, from, to);
    if (data.keyId === null) return stored;
    const key = (await this.dataKeys()).get(data.keyId);
    if (key === undefined)
      throw new ArchiveRefusal(
        `${data.name} was written after the key was rotated`,
        'give the new --key-file',
      );
    return stored.map((block) => {
      const plain = decrypted(key, block);
      if (plain === null)
        throw new CorruptionError(`${data.name} cannot be decrypted with its key`);
      return plain;
    });
  }

  /** The numbers of the blocks of entries that may have one of the terms, ascending. */
  async blocksWith({ entries }: Piece, terms: Iterable<string>): Promise<readonly number[]> {
    const first = entries?.lastIndexes.length ?? 0;
    const shardCount = (entries?.blocks.length ?? 0) - first;
    if (entries === null || shardCount === 0) return [];
    const hashes = new Set([...terms].map((term) => crc32(term)));
    const numbers = new Set([...hashes].map((hash) => first + (hash % shardCount)));
    const shards = await Promise.all(
      [...numbers].map((number) => this.blocks(entries, number, number + 1)),
    );
    return [...new Set(shards.flat().flatMap((shard) => blocksIn(shard, hashes)))].sort(
      (a, b) => a - b,
    );
  }

  /** The data keys by id, newest last. Empty if the archive is not encrypted. @throws ArchiveRefusal */
  dataKeys(): Promise<ReadonlyMap<string, Uint8Array>> {
    this.#dataKeys ??= this.#readKeys();
    return this.#dataKeys;
  }

  async #readKeys(): Promise<ReadonlyMap<string, Uint8Array>> {
    const keys = new Map<string, Uint8Array>();
    if (!this.head.isEncrypted) return keys;
    if (this.#masterKey === null)
      throw new ArchiveRefusal('it is encrypted', 'give its --key-file');
    let damage: CorruptionError | null = null;
    for (const name of await this.namesIn(FOLDER.keys)) {
      const ring = await orDamage(name, this.record(keysRecord, name));
      if ('error' in ring) {
        damage = ring.error;
        continue;
      }
      const plain = decrypted(this.#masterKey, Buffer.from(ring.sealed, 'base64'));
      if (plain === null) continue;
      for (const [at, id] of ring.ids.entries())
        keys.set(id, plain.subarray(at * KEY_SIZE_BYTES, (at + 1) * KEY_SIZE_BYTES));
    }
    if (keys.size > 0) return keys;
    throw (
      damage ??
      new ArchiveRefusal(
        'the key file does not open it',
        'give the key file from the latest rotation',
      )
    );
  }
}

export interface Damage {
  readonly name: string;
  readonly error: CorruptionError;
}

export function orDamage<T>(name: string, reading: Promise<T>): Promise<T | Damage> {
  return reading.catch((error: unknown) => {
    if (!(error instanceof CorruptionError)) throw error;
    return { name, error };
  });
}

function parsed<Form extends z.ZodType>(form: Form, name: string, value: unknown): z.infer<Form> {
  const { data, error } = form.safeParse(value);
  if (error === undefined) return data;
  throw new CorruptionError(`${name} is out of place: it is not the record that belongs there`, {
    cause: error,
  });
}
