/** Signatures and encryption (docs/format/archive.md). */
import {
  createCipheriv,
  createDecipheriv,
  createHash,
  createPublicKey,
  type KeyObject,
  randomBytes,
  sign,
  verify,
} from 'node:crypto';
import { CorruptionError } from '../../../base/errors.ts';

export const KEY_SIZE_BYTES = 32;
const NONCE_SIZE_BYTES = 12;
const TAG_SIZE_BYTES = 16;
const CIPHER = 'aes-256-gcm';
/** Node.js gives this error no code. */
const WRONG_TAG = /unable to authenticate data/;

/** The archive cannot be used in this way. Nothing is damaged. */
export class ArchiveRefusal extends Error {
  override readonly name = 'ArchiveRefusal';
  readonly todo: string | null;
  constructor(message: string, todo: string | null = null) {
    super(message);
    this.todo = todo;
  }
}

export function sha256Of(bytes: Uint8Array | string): string {
  return createHash('sha256').update(bytes).digest('hex');
}

/** @param key Ed25519, private or public */
export function publicTextOf(key: KeyObject): string {
  return (key.type === 'private' ? createPublicKey(key) : key).export({ format: 'jwk' }).x ?? '';
}

export function publicKeyOf(x: string): KeyObject {
  return createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x } });
}

/** A line of JSON, and a line with its signature. */
export function signedBytesOf(record: object, privateKey: KeyObject): Uint8Array {
  const body = Buffer.from(JSON.stringify(record));
  return Buffer.concat([
    body,
    Buffer.from(`\n${sign(null, body, privateKey).toString('base64')}\n`),
  ]);
}

/** @param publicKey null: the signature is not checked @throws CorruptionError */
export function signedValueOf(
  name: string,
  bytes: Uint8Array,
  publicKey: KeyObject | null,
): unknown {
  const [, body, signature = ''] =
    /^(\{[^\n]*\})\n([\w+/]{86}==)\n$/.exec(Buffer.from(bytes).toString()) ?? [];
  if (body === undefined)
    throw new CorruptionError(`${name} was modified: it is not a signed record`);
  if (
    publicKey !== null &&
    !verify(null, Buffer.from(body), publicKey, Buffer.from(signature, 'base64'))
  )
    throw new CorruptionError(`${name} was modified: its signature is wrong`);
  try {
    return JSON.parse(body);
  } catch (error) {
    throw new CorruptionError(`${name} was modified: it is not JSON`, { cause: error });
  }
}

/** Nonce, ciphertext and tag. A random nonce is safe for 2^32 blocks under one key. */
export function encrypted(key: Uint8Array, plain: Uint8Array): readonly Uint8Array[] {
  const nonce = randomBytes(NONCE_SIZE_BYTES);
  const cipher = createCipheriv(CIPHER, key, nonce);
  return [nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()];
}

/** @returns null if the key is wrong, or the bytes were changed */
export function decrypted(key: Uint8Array, sealed: Uint8Array): Buffer | null {
  if (sealed.length < NONCE_SIZE_BYTES + TAG_SIZE_BYTES) return null;
  const decipher = createDecipheriv(CIPHER, key, sealed.subarray(0, NONCE_SIZE_BYTES));
  decipher.setAuthTag(sealed.subarray(-TAG_SIZE_BYTES));
  const plain = decipher.update(sealed.subarray(NONCE_SIZE_BYTES, -TAG_SIZE_BYTES));
  try {
    decipher.final();
    return plain;
  } catch (error) {
    if (error instanceof Error && WRONG_TAG.test(error.message)) return null;
    throw error;
  }
}
