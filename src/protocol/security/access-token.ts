/**
 * Bearer tokens: `mqr1.USER.EXPIRY.MAC`. Nodes store nothing about them. The MAC covers the user's secret, so rotating
 * the secret revokes them, and it is keyed with the cluster key, so a token is no help in guessing the secret.
 */
import { createHmac, type KeyObject, timingSafeEqual } from 'node:crypto';

export const TOKEN_VALIDITY_MS_MAX = 366 * 24 * 3_600_000;

interface Claims {
  readonly user: string;
  readonly expiresAtMs: number;
}

/** A token that is parsed, but not verified. */
export interface AccessToken extends Claims {
  readonly mac: string;
}

export function createToken(claims: Claims, key: Uint8Array, secret: KeyObject): string {
  const user = Buffer.from(claims.user).toString('base64url');
  return `mqr1.${user}.${claims.expiresAtMs}.${macOf(claims, key, secret)}`;
}

export function parseToken(text: string): AccessToken | null {
  const [, user, expiry, mac] =
    /^mqr1\.([\w-]{1,86})\.([1-9]\d{0,14})\.([\w-]{43})$/.exec(text) ?? [];
  if (user === undefined || mac === undefined) return null;
  return { user: Buffer.from(user, 'base64url').toString(), expiresAtMs: Number(expiry), mac };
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

function macOf({ user, expiresAtMs }: Claims, key: Uint8Array, secret: KeyObject): string {
  return createHmac('sha256', key)
    .update(JSON.stringify([user, expiresAtMs]))
    .update(secret.export())
    .digest('base64url');
}
