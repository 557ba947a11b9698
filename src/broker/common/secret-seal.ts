/**
 * Encrypts users' secrets for the log, snapshots and backups, with a key that is in none of them. A hash would not do:
 * verifying a signature needs the secret itself.
 *
 * A sealed secret is the base64 of nonce, tag and ciphertext. Once it is sealed again with another key (feature level 6),
 * `MARK:` comes before that, so that callers who have proved the earlier form keep their identity.
 */
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { crc32 } from 'node:zlib';
import type { User } from './views.ts';

const CIPHER = 'aes-256-gcm';
const NONCE_SIZE_BYTES = 12;
const TAG_SIZE_BYTES = 16;

/** @param user the owner; the secret cannot be opened under another name */
export function sealSecret(
  key: Uint8Array,
  user: string,
  secret: string,
  nonce: Uint8Array = randomBytes(NONCE_SIZE_BYTES),
): string {
  const cipher = createCipheriv(CIPHER, key, nonce).setAAD(Buffer.from(user));
  const sealed = Buffer.concat([cipher.update(secret, 'utf8'), cipher.final()]);
  return Buffer.concat([nonce, cipher.getAuthTag(), sealed]).toString('base64');
}

/**
 * Seals a secret with `key` that one of `formerKeys` opens. Every broker group gets the same result, because the nonce is
 * derived from all that is encrypted.
 *
 * @returns null if none of them opens it
 */
export function resealSecret(
  key: Uint8Array,
  formerKeys: readonly Uint8Array[],
  user: string,
  sealed: string,
): string | null {
  const secret = openSecret(formerKeys, user, sealed);
  if (secret === null) return null;
  const mark = markOfSecret(sealed);
  const contents = JSON.stringify([user, mark, secret]);
  const nonce = hkdfSync('sha256', key, contents, 'mq-raft nonce', NONCE_SIZE_BYTES);
  return `${mark}:${sealSecret(key, user, secret, new Uint8Array(nonce))}`;
}

/** Changes when the user's secret is set, and not when it is sealed again. */
export function markOfSecret(sealed: string): number {
  const colonAt = sealed.indexOf(':');
  return colonAt < 0 ? crc32(sealed) : Number(sealed.slice(0, colonAt));
}

export function isSameSecret(a: string, b: string): boolean {
  return a === b || ((a.includes(':') || b.includes(':')) && markOfSecret(a) === markOfSecret(b));
}

/** The user's secret, and those that rotations have replaced. */
export function sealedSecretsOf({ sealedSecret, oldSecrets = [] }: User): readonly string[] {
  return [sealedSecret, ...oldSecrets.map((old) => old.sealedSecret)];
}

/** null: it was sealed with another key. */
export function openSecret(
  keys: readonly Uint8Array[],
  user: string,
  sealed: string,
): string | null {
  const bytes = Buffer.from(sealed.slice(sealed.indexOf(':') + 1), 'base64');
  for (const key of keys) {
    const secret = openWith(key, user, bytes);
    if (secret !== null) return secret;
  }
  return null;
}

function openWith(key: Uint8Array, user: string, bytes: Buffer): string | null {
  const secretAt = NONCE_SIZE_BYTES + TAG_SIZE_BYTES;
  if (bytes.length <= secretAt) return null;
  const decipher = createDecipheriv(CIPHER, key, bytes.subarray(0, NONCE_SIZE_BYTES))
    .setAAD(Buffer.from(user))
    .setAuthTag(bytes.subarray(NONCE_SIZE_BYTES, secretAt));
  const opened = decipher.update(bytes.subarray(secretAt));
  try {
    return Buffer.concat([opened, decipher.final()]).toString('utf8');
  } catch (error) {
    // node:crypto reports a wrong tag only by this message.
    if (!(error instanceof Error && /unable to authenticate/.test(error.message))) throw error;
    return null;
  }
}
