/** The operator's copy of the cluster key. It is all that a rotation remembers, together with the file of the retired key. */

import { randomBytes } from 'node:crypto';
import { SMALL_FILE_SIZE_BYTES_MAX } from '../../base/text-file.ts';
import {
  type FileKey,
  fileKeyOf,
  keyFileText,
  parseKeyFile,
} from '../../protocol/security/key-file.ts';
import type { SomeKeys } from '../../protocol/security/key-ring.ts';
import { KEY_SIZE_BYTES } from '../../protocol/security/signature.ts';
import { SECRET_MODE } from '../cert/cluster-authority.ts';
import { usageError } from '../invocation/cli-error.ts';
import type { UserFiles } from '../invocation/environment.ts';

/** `accept`: servers learn the new key. `use`: they sign and encrypt with it. `drop`: they forget the old one. */
export const STEPS = ['accept', 'use', 'drop'] as const;

export interface Rotation {
  readonly step: (typeof STEPS)[number];
  readonly old: FileKey;
  readonly next: FileKey;
}

/** The member of a retired key's file that says that its rotation has ended. */
const RETIRED_AT = 'retiredAt';

/** @throws CliError unless the file has a cluster key */
export function readKeys(files: UserFiles, path: string): SomeKeys<FileKey> {
  const text = files.read(path, SMALL_FILE_SIZE_BYTES_MAX);
  if (text === null) throw usageError(`${path} does not exist`);
  const file = parseKeyFile(text);
  if ('keys' in file) return file.keys;
  throw usageError(`The cluster key in ${path} ${file.problem}`);
}

export class KeyFiles {
  readonly path: string;
  readonly #files: UserFiles;

  constructor(path: string, files: UserFiles) {
    this.path = path;
    this.#files = files;
  }

  get inUse(): FileKey {
    return readKeys(this.#files, this.path)[0];
  }

  /** null: none is under way. */
  get rotation(): Rotation | null {
    const [first, second] = readKeys(this.#files, this.path);
    if (second !== undefined) {
      return first.generation < second.generation
        ? { step: 'accept', old: first, next: second }
        : { step: 'use', old: second, next: first };
    }
    const retiredPath = this.retiredPathFor(first);
    const text = this.#files.read(retiredPath);
    if (text === null || text.includes(`"${RETIRED_AT}"`)) return null;
    return { step: 'drop', old: readKeys(this.#files, retiredPath)[0], next: first };
  }

  /** Whether a rotation must begin or go on, for a key of at least this generation. */
  isShortOf(generation: number): boolean {
    return this.rotation !== null || this.inUse.generation < generation;
  }

  /** Where the predecessor of this key is kept, for old backups. */
  retiredPathFor({ generation }: Pick<FileKey, 'generation'>): string {
    return `${this.path}.before-${generation}`;
  }

  begin(generation: number, nowMs: number): Rotation {
    const next = fileKeyOf(randomBytes(KEY_SIZE_BYTES).toString('hex'), generation, nowMs);
    const old = this.inUse;
    this.#write(this.path, [old, next]);
    return { step: 'accept', old, next };
  }

  /** Call it when every server has done the step. @returns null at the end */
  advance({ step, old, next }: Rotation, nowMs: number): Rotation | null {
    if (step === 'accept') {
      this.#write(this.path, [next, old]);
      return { step: 'use', old, next };
    }
    if (step === 'use') {
      // In this order, the old key is in a file at every moment.
      this.#write(this.retiredPathFor(next), [old]);
      this.#write(this.path, [next]);
      return { step: 'drop', old, next };
    }
    this.#write(this.retiredPathFor(next), [old], { [RETIRED_AT]: new Date(nowMs).toISOString() });
    return null;
  }

  #write(path: string, keys: readonly FileKey[], more: object = {}): void {
    this.#files.write(path, keyFileText(keys, more), SECRET_MODE);
  }
}
