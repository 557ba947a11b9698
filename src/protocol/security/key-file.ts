/**
 * The text of an `access-key-file`: a bare key, or the list that `mq-raft key rotate` writes.
 *
 *     {"clusterKeys": [{"generation": 2, "madeAt": "2027-01-03T10:00:00.000Z", "key": "..."}, {"generation": 1, "key": "..."}]}
 */
import type { ClusterKey, SomeKeys } from './key-ring.ts';
import { CLUSTER_KEY_LENGTH_MIN, clusterKeysOf } from './signature.ts';

/** The key in use, and its successor or predecessor. */
export const KEYS_PER_FILE_MAX = 2;
export const KEY_GENERATION_MAX = 1_000_000;
/** How often a process reads its key file again. */
export const KEY_REREAD_MS = 2_000;

export interface FileKey extends ClusterKey {
  readonly generation: number;
  readonly text: string;
}

export type KeyFile = { readonly keys: SomeKeys<FileKey> } | { readonly problem: string };

export function isKeyList(text: string): boolean {
  return /^\s*\{\s*"clusterKeys"/.test(text);
}

export function fileKeyOf(text: string, generation: number, madeAtMs?: number): FileKey {
  return { ...clusterKeysOf(text), text, generation, ...(madeAtMs !== undefined && { madeAtMs }) };
}

/** A problem continues the sentence "The cluster key in PATH", and never quotes the file. */
export function parseKeyFile(text: string): KeyFile {
  const entries = isKeyList(text) ? entriesOf(text) : [{ generation: 1, key: text.trim() }];
  const keys = entries.length > KEYS_PER_FILE_MAX ? [] : entries.map(keyOfEntry);
  const [first, ...others] = keys.filter((key) => key !== null);
  if (first === undefined || keys.includes(null) || others[0]?.generation === first.generation)
    return { problem: 'is not the whole list that `mq-raft key rotate` wrote. Copy it again' };
  const short = [first, ...others].find((key) => key.text.length < CLUSTER_KEY_LENGTH_MIN);
  if (short === undefined) return { keys: [first, ...others] };
  return {
    problem: `has ${short.text.length} characters, at least ${CLUSTER_KEY_LENGTH_MIN} are needed. Make one with: openssl rand -hex 32`,
  };
}

export function keyFileText(keys: readonly FileKey[], more: object = {}): string {
  const clusterKeys = keys.map(({ generation, madeAtMs, text }) => ({
    generation,
    ...(madeAtMs !== undefined && { madeAt: new Date(madeAtMs).toISOString() }),
    key: text,
  }));
  return `${JSON.stringify({ clusterKeys, ...more }, null, 2)}\n`;
}

function entriesOf(text: string): readonly unknown[] {
  try {
    const { clusterKeys }: { clusterKeys: unknown } = JSON.parse(text);
    return Array.isArray(clusterKeys) ? clusterKeys : [];
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return [];
  }
}

function keyOfEntry(entry: unknown): FileKey | null {
  const { generation, madeAt, key }: Record<string, unknown> = Object(entry);
  if (typeof key !== 'string' || typeof generation !== 'number') return null;
  if (!Number.isInteger(generation) || generation < 1 || generation > KEY_GENERATION_MAX)
    return null;
  if (madeAt === undefined) return fileKeyOf(key, generation);
  const madeAtMs = typeof madeAt === 'string' ? Date.parse(madeAt) : Number.NaN;
  return madeAtMs >= 0 ? fileKeyOf(key, generation, madeAtMs) : null;
}
