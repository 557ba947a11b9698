/**
 * HMAC-SHA1 (RFC 2104) from two calls of `hash`. Classic clients sign every request, and the native object that
 * `createHmac` makes costs more than hashing a message.
 */
import { hash, type KeyObject } from 'node:crypto';
import { Loan } from '../../base/loan.ts';

const BLOCK_SIZE_BYTES = 64;
const MAC_SIZE_BYTES = 20;
const INNER_PAD = 0x36;
const OUTER_PAD = 0x5c;
const UTF8_BYTES_PER_UNIT = 3;

interface PaddedKey {
  readonly inner: Uint8Array;
  /** Has room for the inner hash behind the key. */
  readonly outer: Buffer;
}

const paddedKeys = new WeakMap<KeyObject, PaddedKey>();

/** Whether `claimed` is the MAC of the text followed by the body. Compares in constant time. */
export function isHmacOf(
  claimed: Uint8Array,
  secret: KeyObject,
  text: string,
  body: Uint8Array,
): boolean {
  const { inner, outer } = paddedKeys.get(secret) ?? pad(secret);
  const input = new Loan(BLOCK_SIZE_BYTES + UTF8_BYTES_PER_UNIT * text.length + body.length);
  const { bytes } = input;
  bytes.set(inner);
  input.extend(BLOCK_SIZE_BYTES + bytes.write(text, BLOCK_SIZE_BYTES));
  bytes.set(body, input.extend(body.length));
  outer.write(hash('sha1', input.used, 'binary'), BLOCK_SIZE_BYTES, 'binary');
  // This also overwrites the key.
  input.end();
  const mac = hash('sha1', outer, 'binary');
  let difference = claimed.length ^ MAC_SIZE_BYTES;
  for (let at = 0; at < MAC_SIZE_BYTES; at++) difference |= mac.charCodeAt(at) ^ (claimed[at] ?? 0);
  return difference === 0;
}

function pad(secret: KeyObject): PaddedKey {
  const bytes = secret.export();
  const key = new Uint8Array(BLOCK_SIZE_BYTES);
  key.set(bytes.length > BLOCK_SIZE_BYTES ? hash('sha1', bytes, 'buffer') : bytes);
  const outer = Buffer.alloc(BLOCK_SIZE_BYTES + MAC_SIZE_BYTES);
  outer.set(key.map((byte) => byte ^ OUTER_PAD));
  const padded = { inner: key.map((byte) => byte ^ INNER_PAD), outer };
  paddedKeys.set(secret, padded);
  return padded;
}
