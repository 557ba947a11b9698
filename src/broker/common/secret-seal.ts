/**
 * Encrypts users' secrets for the log, snapshots and backups, with a key that is in none of them. A hash would not do:
 * verifying a signature needs the secret itself.
 */
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto';

const CIPHER = 'aes-256-gcm';
const NONCE_SIZE_BYTES = 12;
const TAG_SIZE_BYTES = 16;

/** @param user the owner; the secret cannot be opened under another name */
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
    // node:crypto reports a wrong tag only by this message.
    if (!(error instanceof Error && /unable to authenticate/.test(error.message))) throw error;
    return null;
  }
}
