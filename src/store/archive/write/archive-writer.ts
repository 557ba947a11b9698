/** Adds objects to an archive. A write has succeeded only when it has been read back. */
import { createHash, type KeyObject, randomBytes } from 'node:crypto';
import { CorruptionError } from '../../../base/errors.ts';
import { type ObjectStore, StoreError } from '../../../io/object-store.ts';
import { Archive } from '../archive.ts';
import {
  ARCHIVE_FORMAT_VERSION,
  archiveIdOf,
  type Data,
  FOLDER,
  HEAD_NAME,
  type Head,
} from '../format/records.ts';
import {
  ArchiveRefusal,
  encrypted,
  KEY_SIZE_BYTES,
  publicTextOf,
  sha256Of,
  signedBytesOf,
} from '../format/seal.ts';
import { WRITE_ATTEMPTS_MAX } from '../limits.ts';

export interface WritingKeys {
  readonly signingKey: KeyObject;
  readonly masterKey: Uint8Array | null;
}

const KEY_ID_SIZE_BYTES = 8;
const URL_HASH_LENGTH = 16;

type Target = Pick<Archive, 'head' | 'store'>;

export class ArchiveWriter {
  readonly archive: Archive;
  readonly #signingKey: KeyObject;

  constructor(archive: Archive, signingKey: KeyObject) {
    if (publicTextOf(signingKey) !== archive.head.publicKey)
      throw new ArchiveRefusal('it is signed with another key', 'give its --signing-key');
    this.archive = archive;
    this.#signingKey = signingKey;
  }

  /**
   * Opens the archive of a cluster, or begins it in an empty store.
   *
   * @param url goes into the id of a new archive, which keeps that id when it is moved
   * @throws ArchiveRefusal, CorruptionError, StoreError
   */
  static async open(
    store: ObjectStore,
    cluster: string,
    { signingKey, masterKey }: WritingKeys,
    url = '',
  ): Promise<ArchiveWriter> {
    const others = (await store.list('')).filter(
      (name) => name !== HEAD_NAME && name !== FOLDER.keys,
    );
    const open = () => Archive.open(store, { publicKey: null, masterKey });
    // If the store holds nothing else, a damaged head is left over from an interrupted creation.
    let archive = await open().catch((error: unknown) =>
      error instanceof CorruptionError && others.length === 0 ? null : Promise.reject(error),
    );
    if (archive === null && others.length > 0)
      throw new ArchiveRefusal(
        `it is not empty, and has no ${HEAD_NAME}`,
        'give an empty location',
      );
    if (archive === null) {
      // Two archivers that begin at once write the same bytes.
      const head: Head = {
        kind: 'archive',
        formatVersion: ARCHIVE_FORMAT_VERSION,
        cluster,
        publicKey: publicTextOf(signingKey),
        isEncrypted: masterKey !== null,
        id: `${cluster}-${sha256Of(url).slice(0, URL_HASH_LENGTH)}`,
      };
      if (masterKey !== null) await putKeys({ store, head }, signingKey, masterKey, new Map());
      await putChecked(store, HEAD_NAME, signedBytesOf(head, signingKey));
      archive = await open();
    }
    if (archive === null) throw new StoreError(`The store has lost ${HEAD_NAME}`);
    if (archive.head.cluster !== cluster)
      throw new ArchiveRefusal(
        `it is the archive of cluster ${archive.head.cluster}, not of ${cluster}`,
        'give each cluster its own archive',
      );
    await archive.dataKeys();
    return new ArchiveWriter(archive, signingKey);
  }

  /** @returns the record's name */
  putRecord(stem: string, record: object): Promise<string> {
    return putRecord(this.archive, this.#signingKey, stem, record);
  }

  async putData(stem: string, plainBlocks: readonly Uint8Array[]): Promise<Data> {
    const [keyId = null, key] = [...(await this.archive.dataKeys())].at(-1) ?? [];
    const stored = plainBlocks.map((block) =>
      key === undefined ? [block] : encrypted(key, block),
    );
    const blocks = stored.map((parts): Data['blocks'][number] => [
      parts.reduce((sum, { length }) => sum + length, 0),
      parts.reduce((hash, part) => hash.update(part), createHash('sha256')).digest('hex'),
    ]);
    const name = `${stem}-${sha256Of(blocks.map(([, sha256]) => sha256).join(''))}.bin`;
    await putChecked(this.archive.store, name, Buffer.concat(stored.flat()));
    return { name, keyId, blocks };
  }

  /**
   * From now on only the new key opens the archive. No data is rewritten.
   *
   * @returns why the store may still have versions of the records that earlier keys open
   */
  async rotate(masterKey: Uint8Array): Promise<readonly string[]> {
    const { archive } = this;
    const before = await archive.namesIn(FOLDER.keys);
    await putKeys(archive, this.#signingKey, masterKey, await archive.dataKeys());
    for (const name of before) await archive.store.remove(name);
    return archive.store.eraseVersions(FOLDER.keys);
  }
}

/** Adds a data key, so that an old key file with its record cannot open what comes later. */
async function putKeys(
  target: Target,
  signingKey: KeyObject,
  masterKey: Uint8Array,
  kept: ReadonlyMap<string, Uint8Array>,
): Promise<void> {
  const keys = new Map(kept).set(
    randomBytes(KEY_ID_SIZE_BYTES).toString('hex'),
    randomBytes(KEY_SIZE_BYTES),
  );
  const sealed = Buffer.concat(encrypted(masterKey, Buffer.concat([...keys.values()]))).toString(
    'base64',
  );
  const stem = `${FOLDER.keys}/${String(keys.size).padStart(6, '0')}`;
  await putRecord(target, signingKey, stem, { kind: 'keys', ids: [...keys.keys()], sealed });
}

async function putRecord(
  { head, store }: Target,
  signingKey: KeyObject,
  stem: string,
  record: object,
): Promise<string> {
  const bytes = signedBytesOf({ ...record, archive: archiveIdOf(head), place: stem }, signingKey);
  const name = `${stem}-${sha256Of(bytes)}.json`;
  await putChecked(store, name, bytes);
  return name;
}

async function putChecked(store: ObjectStore, name: string, bytes: Uint8Array): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    await store.put(name, bytes);
    const back = await store.get(name);
    if (back !== null && Buffer.compare(back, bytes) === 0) return;
    if (attempt === WRITE_ATTEMPTS_MAX)
      throw new StoreError(
        `The store accepts ${name}, but then has ${back === null ? 'no such object' : 'other bytes'}`,
      );
  }
}
