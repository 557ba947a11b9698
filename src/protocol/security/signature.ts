/**
 * Request signatures as RocketMQ 5 clients put them in the metadata of each call: the user name, and the HMAC-SHA1 of the
 * date header with the user's secret. The date is not checked, because clients write their local time.
 *
 * Nodes sign in the same way, with a secret derived from the cluster key.
 */
import { createHash, createHmac, hkdfSync, type KeyObject, timingSafeEqual } from 'node:crypto';
import { isHmacOf } from './hmac.ts';

export const AUTHORIZATION_HEADER = 'authorization';
export const DATE_HEADER = 'x-mq-date-time';
const SCHEME = 'MQv2-HMAC-SHA1';

export interface Credentials {
  readonly user: string;
  readonly secret: string;
}

/** The identity that a request claims, not yet verified. */
export interface Signature {
  readonly user: string;
  isMadeWith(secret: KeyObject): boolean;
}

/** User names cannot contain `%`. */
export const NODE_USER = '%node';
/** An operator who uses the cluster key as credentials. Unlike a node's, these requests are audited. */
export const KEY_USER = '%cluster-key';

export const KEY_SIZE_BYTES = 32;
/** Enough to tell keys apart. */
const KEY_ID_DIGITS = 8;
/** The shortest text of a cluster key; 32 random bytes are longer in any notation. */
export const CLUSTER_KEY_LENGTH_MIN = 32;

export interface ClusterKeys {
  /** A hash that names the key, and opens nothing. */
  readonly fingerprint: string;
  /** The first digits of the fingerprint. */
  readonly id: string;
  /** Encrypts the secrets of users in the log. */
  readonly seal: Uint8Array;
  readonly node: Credentials;
  readonly operator: Credentials;
  /** Signs operator tokens. */
  readonly token: Uint8Array;
  /** Signs registrations with name servers. */
  readonly registration: Uint8Array;
}

export function clusterKeysOf(text: string): ClusterKeys {
  const derive = (purpose: string) =>
    Buffer.from(hkdfSync('sha256', text.trim(), '', `mq-raft ${purpose}`, KEY_SIZE_BYTES));
  const registration = derive('registrations');
  const fingerprint = createHash('sha256').update('key id').update(registration).digest('hex');
  return {
    fingerprint,
    id: fingerprint.slice(0, KEY_ID_DIGITS),
    seal: derive('secrets of users'),
    node: { user: NODE_USER, secret: derive('nodes of the cluster').toString('hex') },
    operator: { user: KEY_USER, secret: derive('operators').toString('hex') },
    token: derive('tokens'),
    registration,
  };
}

/** Headers of a call. */
export function signedHeaders(
  { user, secret }: Credentials,
  nowMs: number,
): Readonly<Record<string, string>> {
  const date = new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, '');
  const signature = createHmac('sha1', secret).update(date).digest('hex');
  const parts = `Credential=${user}, SignedHeaders=${DATE_HEADER}, Signature=${signature}`;
  return { [DATE_HEADER]: date, [AUTHORIZATION_HEADER]: `${SCHEME} ${parts}` };
}

/** null for an anonymous caller. The Python client then signs with an empty name. */
export function signatureOfHeaders(authorization: string, date: string): Signature | null {
  const user = /\bCredential=([^,/\s]+)/.exec(authorization)?.[1];
  const signature = /\bSignature=([0-9a-fA-F]{40})\b/.exec(authorization)?.[1];
  if (user === undefined) return null;
  const claimed = Buffer.from(signature ?? '', 'hex');
  // The Go client signs again at each retry of a send. Node joins the dates, and keeps the first authorization.
  const firstDate = /^\d{8}T\d{6}Z(?=, )/.exec(date)?.[0] ?? date;
  return { user, isMadeWith: (secret) => isSameMac(claimed, macOfDate(secret, firstDate)) };
}

/** All calls of a user within a second sign the same date. */
const lastMacs = new WeakMap<KeyObject, { readonly date: string; readonly mac: Buffer }>();

function macOfDate(secret: KeyObject, date: string): Buffer {
  const last = lastMacs.get(secret);
  if (last?.date === date) return last.mac;
  const mac = createHmac('sha1', secret).update(date).digest();
  lastMacs.set(secret, { date, mac });
  return mac;
}

/** Reads HTTP Basic authentication, which carries the secret itself. @returns null for an anonymous caller */
export function signatureOfBasic(header: string | undefined): Signature | null {
  const encoded = /^Basic ([A-Za-z0-9+/=]+)$/i.exec(header ?? '')?.[1];
  const text = Buffer.from(encoded ?? '', 'base64').toString('utf8');
  const colonAt = text.indexOf(':');
  if (colonAt <= 0) return null;
  return signatureOfSecret({ user: text.slice(0, colonAt), secret: text.slice(colonAt + 1) });
}

/** The signature of a caller that sends the secret itself. */
export function signatureOfSecret({ user, secret: given }: Credentials): Signature {
  const proof = createHmac('sha1', given).update(user).digest();
  return { user, isMadeWith: (secret) => isHmacOf(proof, secret, user, new Uint8Array(0)) };
}

/** Compares in constant time. */
function isSameMac(claimed: Uint8Array, right: Uint8Array): boolean {
  return claimed.length === right.length && timingSafeEqual(claimed, right);
}
