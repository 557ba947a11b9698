/**
 * Bearer tokens: `mqr1.USER.EXPIRY.MAC`, with `.PERSON` at the end after a sign-in. Nodes store nothing about them. The MAC
 * covers the user's secret, so rotating the secret revokes them, and it is keyed with the cluster key, so a token is no help
 * in guessing the secret.
 */
import { createHmac, type KeyObject, timingSafeEqual } from 'node:crypto';

export const TOKEN_VALIDITY_MS_MAX = 366 * 24 * 3_600_000;
/** One working day. */
export const TOKEN_VALIDITY_MS_DEFAULT = 8 * 3_600_000;
/** With the name of a user, it fits the 128 characters of an actor. */
export const PERSON_LENGTH_MAX = 60;

export interface Claims {
  readonly user: string;
  readonly expiresAtMs: number;
  /** The name of a person who signed in through the identity provider. Any text without control characters. */
  readonly person?: string;
}

/** A token that is parsed, but not verified. */
export interface AccessToken extends Claims {
  readonly mac: string;
}

export function createToken(claims: Claims, key: Uint8Array, secret: KeyObject): string {
  const encoded = (text: string) => Buffer.from(text).toString('base64url');
  const person = claims.person === undefined ? '' : `.${encoded(claims.person)}`;
  return `mqr1.${encoded(claims.user)}.${claims.expiresAtMs}.${macOf(claims, key, secret)}${person}`;
}

export function parseToken(text: string): AccessToken | null {
  const [, user, expiry, mac, person] =
    /^mqr1\.([\w-]{1,86})\.([1-9]\d{0,14})\.([\w-]{43})(?:\.([\w-]{2,240}))?$/.exec(text) ?? [];
  if (user === undefined || mac === undefined) return null;
  const decoded = (part: string) => Buffer.from(part, 'base64url').toString();
  const named = person !== undefined && { person: decoded(person) };
  return { user: decoded(user), expiresAtMs: Number(expiry), mac, ...named };
}

export function tokenOfHeader(authorization = ''): AccessToken | null {
  return /^Bearer /i.test(authorization)
    ? parseToken(authorization.slice('Bearer '.length).trim())
    : null;
}

/** Does not check the expiry. */
export function isGenuine(token: AccessToken, key: Uint8Array, secret: KeyObject): boolean {
  return timingSafeEqual(Buffer.from(token.mac), Buffer.from(macOf(token, key, secret)));
}

function macOf({ user, expiresAtMs, person }: Claims, key: Uint8Array, secret: KeyObject): string {
  return createHmac('sha256', key)
    .update(
      JSON.stringify(person === undefined ? [user, expiresAtMs] : [user, expiresAtMs, person]),
    )
    .update(secret.export())
    .digest('base64url');
}
