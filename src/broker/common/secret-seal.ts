/**
 * Secrets of users as they lie in the log, in snapshots and in backups: encrypted with a key that is in none of them.
 * A signature can be checked only by whoever has the secret itself, so nobody can store less than that.
 */
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';

const CIPHER = 'aes-256-gcm';
const NONCE_SIZE_BYTES = 12;
const TAG_SIZE_BYTES = 16;

/** @param user to whom it belongs: for another one it does not open */
export function sealSecret(key: Uint8Array, user: string, secret: string): string {
  const nonce = randomBytes(NONCE_SIZE_BYTES);
  const cipher = createCipheriv(CIPHER, key, nonce).setAAD(Buffer.from(user));
  const sealed = Buffer.concat([cipher.update(secret, 'utf8'), cipher.final()]);
  return Buffer.concat([nonce, cipher.getAuthTag(), sealed]).toString('base64');
}

/** null: it was sealed with another key. */
export function openSecret(key: Uint8Array, user: string, sealed: string): string | null {
  const bytes = Buffer.from(sealed, 'base64');
  const secretAt = NONCE_SIZE_BYTES + TAG_SIZE_BYTES;
  if (bytes.length <= secretAt) return null;
  const decipher = createDecipheriv(CIPHER, key, bytes.subarray(0, NONCE_SIZE_BYTES))
    .setAAD(Buffer.from(user))
    .setAuthTag(bytes.subarray(NONCE_SIZE_BYTES, secretAt));
  const opened = decipher.update(bytes.subarray(secretAt));
  try {
    return Buffer.concat([opened, decipher.final()]).toString('utf8');
  } catch (error) {
    // All that node:crypto says of a wrong tag.
    if (!(error instanceof Error && /unable to authenticate/.test(error.message))) throw error;
    return null;
  }
}
