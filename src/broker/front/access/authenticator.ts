/** Establishes who a caller is, from a signature, a token or a client certificate. Permissions are in permissions.ts. */
import { createSecretKey, type KeyObject } from 'node:crypto';
import type { CertificateIdentity } from '../../../io/certificate-identity.ts';
import type { Clock } from '../../../io/clock.ts';
import { type Worded, worded } from '../../../protocol/failures/reasons.ts';
import type { OldSecretUse } from '../../../protocol/requests/access.ts';
import {
  type AccessToken,
  type Claims,
  createToken,
  isGenuine,
} from '../../../protocol/security/access-token.ts';
import type { KeyRing } from '../../../protocol/security/key-ring.ts';
import { KEY_USER, NODE_USER, type Signature } from '../../../protocol/security/signature.ts';
import { quoted } from '../../common/names.ts';
import { isSameSecret, openSecret } from '../../common/secret-seal.ts';
import { type User, type UsersView, validOldSecrets } from '../../common/views.ts';
import { ACCESS_LIMITS as LIMITS } from './limits.ts';

/**
 * Tracks recent sign-ins at this node that used a secret replaced by a rotation.
 *
 * Invariant: at most `oldSecretUsesMax` entries, least recent first.
 */
class OldSecretUses {
  /** Uses by user and address, oldest first. */
  readonly #uses = new Map<string, OldSecretUse & { readonly sealedSecret: string }>();

  add(user: string, from: string, sealedSecret: string, lastAtMs: number): void {
    const key = `${user} ${from}`;
    this.#uses.delete(key);
    this.#uses.set(key, { user, from, lastAtMs, sealedSecret });
    for (const oldest of this.#uses.keys()) {
      if (this.#uses.size <= LIMITS.oldSecretUsesMax) break;
      this.#uses.delete(oldest);
    }
  }

  /** Returns the uses newest first, without those of secrets that are no longer valid. */
  all(isValid: (user: string, sealedSecret: string) => boolean): readonly OldSecretUse[] {
    return [...this.#uses.values()]
      .filter(({ user, sealedSecret }) => isValid(user, sealedSecret))
      .map(({ user, from, lastAtMs }) => ({ user, from, lastAtMs }))
      .reverse();
  }
}

interface Origin {
  /** IP address without a port. */
  readonly from: string;
  /**
   * Whether the port accepts this administration from beyond the admin networks. Omitted: it does, unless `local-admin` or
   * a network is configured.
   */
  readonly isPortOpen?: boolean;
}

interface Keyed {
  /** The cluster key that the caller has proved, or that has signed its token. The identity ends when that key goes. */
  readonly keyId?: string;
}

export interface UserPrincipal extends Origin, Keyed {
  readonly kind: 'user';
  readonly name: string;
  /** The secret that was proved. Streams and sessions lose their identity when it is no longer valid. */
  readonly sealedSecret?: string;
  /** Set when the user presented a token. */
  readonly expiresAtMs?: number;
  /** The person's name in a token from the identity provider. It gives no right. */
  readonly person?: string;
}

/** The caller of a request. `nobody` has no credentials, or invalid ones. */
export type Principal = Unidentified | UserPrincipal | NodePrincipal;

interface NodePrincipal extends Keyed {
  readonly kind: 'node';
  /** Set on the raft port. */
  readonly isPeer?: true;
}

interface Unidentified extends Origin {
  readonly kind: 'nobody';
  readonly why: Worded;
  /** Present if the caller claims to be a user, who may exist in a newer copy of the users. */
  readonly identifyAgain?: () => Unidentified | UserPrincipal;
}

export type Client = Exclude<Principal, { kind: 'node' }>;

export type Proof = Signature | AccessToken;

export interface AuthenticatorOptions {
  readonly state: { readonly access: UsersView };
  readonly clock: Pick<Clock, 'wallMs'>;
  /** null: the node has no cluster key. */
  readonly keys: KeyRing | null;
  /** Mutual TLS: the cluster key alone does not identify a node. */
  readonly requiresNodeCertificate?: boolean;
}

const UNSIGNED = worded('unsigned');
/** Unknown users are checked against this key, so that they take as long as known ones. */
const NO_SECRET = keyOf('nobody has this secret');
const NODE: Principal = { kind: 'node' };

/** Invariant: a change of the cluster keys replaces `#clusterSecrets` and drops every decrypted secret. */
export class Authenticator {
  readonly #options: AuthenticatorOptions;
  #clusterSecrets: readonly { user: string; keyId: string; secret: KeyObject }[] = [];
  /** A changed user is a new object, so stale entries are never found. */
  #secrets = new WeakMap<User, Map<string, KeyObject | null>>();
  readonly #uses = new OldSecretUses();

  constructor(options: AuthenticatorOptions) {
    this.#options = options;
    this.#takeKeys();
    options.keys?.onChange(() => this.#takeKeys());
  }

  #takeKeys(): void {
    this.#secrets = new WeakMap();
    this.#clusterSecrets = (this.#options.keys?.all ?? []).flatMap(({ id, node, operator }) =>
      [node, operator].map(({ user, secret }) => ({ user, keyId: id, secret: keyOf(secret) })),
    );
  }

  /** Whether the caller's identity rests on a cluster key that a rotation has removed since. */
  hasLostKey({ keyId }: Keyed): boolean {
    return keyId !== undefined && this.#options.keys?.has(keyId) !== true;
  }

  /** A signature or token takes precedence over a user certificate. @param peer `ip:port` */
  identify(proof: Proof | null, peer: string, certificate: CertificateIdentity | null): Principal {
    if (certificate?.role === 'node') return NODE;
    const from = ipOfPeer(peer);
    if (proof === null) {
      if (certificate?.role === 'user') return { kind: 'user', name: certificate.name, from };
      return { kind: 'nobody', from, why: UNSIGNED };
    }
    if ('mac' in proof) return this.#byToken(proof, from);
    const { user: name } = proof;
    if (name === NODE_USER || name === KEY_USER) return this.#byClusterKey(proof, from);
    return this.#bySignature(proof, from);
  }

  /** Whether this is the user's current secret, or a rotated one that has not expired. */
  isValid(user: User, sealedSecret: string): boolean {
    if (isSameSecret(sealedSecret, user.sealedSecret)) return true;
    const valid = validOldSecrets(user, this.#options.clock.wallMs());
    return valid.some((old) => isSameSecret(old.sealedSecret, sealedSecret));
  }

  /** null: the user is unknown or disabled, or this node cannot decrypt its secret. */
  issueToken(claims: Claims, from: string): { token: string; principal: UserPrincipal } | null {
    const { keys, state } = this.#options;
    const user = state.access.user(claims.user);
    if (keys === null || user === null || !user.isEnabled) return null;
    const { sealedSecret } = user;
    const secret = this.#secretOf(user, sealedSecret);
    if (secret === null) return null;
    const { id: keyId, token: key } = keys.inUse;
    const principal = { kind: 'user', name: user.user, from, sealedSecret, keyId } as const;
    return { token: createToken(claims, key, secret), principal };
  }

  oldSecretUses(): readonly OldSecretUse[] {
    return this.#uses.all((name, sealedSecret) => {
      const user = this.#options.state.access.user(name);
      return user !== null && this.isValid(user, sealedSecret);
    });
  }

  #byClusterKey(signature: Signature, from: string): Principal {
    const keyId = this.#clusterSecrets.find(
      ({ user, secret }) => user === signature.user && signature.isMadeWith(secret),
    )?.keyId;
    if (keyId === undefined) return { kind: 'nobody', from, why: worded('otherClusterKey') };
    if (signature.user === KEY_USER) return { kind: 'user', name: KEY_USER, from, keyId };
    return this.#options.requiresNodeCertificate === true
      ? { kind: 'nobody', from, why: worded('noNodeCertificate') }
      : { kind: 'node', keyId };
  }

  #bySignature(signature: Signature, from: string): Unidentified | UserPrincipal {
    const proved = this.#prove(signature.user, from, (secret) => signature.isMadeWith(secret));
    if (proved !== null) return proved;
    const why = worded('wrongSecret', { user: quoted(signature.user) });
    return { kind: 'nobody', from, why, identifyAgain: () => this.#bySignature(signature, from) };
  }

  #byToken(token: AccessToken, from: string): Unidentified | UserPrincipal {
    const { expiresAtMs, person } = token;
    const named = person !== undefined && { person };
    for (const { id: keyId, token: key } of this.#options.keys?.all ?? []) {
      const proved = this.#prove(token.user, from, (secret) => isGenuine(token, key, secret));
      if (proved !== null) return { ...proved, keyId, expiresAtMs, ...named };
    }
    const why = worded('tokenInvalid');
    return { kind: 'nobody', from, why, identifyAgain: () => this.#byToken(token, from) };
  }

  /** null: there is no such user, or none of the valid secrets fits. */
  #prove(name: string, from: string, fits: (secret: KeyObject) => boolean): UserPrincipal | null {
    const { clock, state } = this.#options;
    const user = state.access.user(name);
    const secret = user === null ? null : this.#secretOf(user, user.sealedSecret);
    if (fits(secret ?? NO_SECRET) && secret !== null && user !== null) {
      return { kind: 'user', name, from, sealedSecret: user.sealedSecret };
    }
    if (user === null) return null;
    const nowMs = clock.wallMs();
    for (const { sealedSecret } of validOldSecrets(user, nowMs)) {
      const old = this.#secretOf(user, sealedSecret);
      if (old === null || !fits(old)) continue;
      this.#uses.add(name, from, sealedSecret, nowMs);
      return { kind: 'user', name, from, sealedSecret };
    }
    return null;
  }

  /** null: the secret was sealed with another key. */
  #secretOf(user: User, sealedSecret: string): KeyObject | null {
    const { keys } = this.#options;
    if (keys === null) return null;
    const opened = this.#secrets.get(user) ?? new Map<string, KeyObject | null>();
    const known = opened.get(sealedSecret);
    if (known !== undefined) return known;
    const secret = openSecret(keys.sealKeys, user.user, sealedSecret);
    const key = secret === null ? null : keyOf(secret);
    this.#secrets.set(user, opened.set(sealedSecret, key));
    return key;
  }
}

/** A dual-stack listener reports IPv4 clients as `::ffff:10.0.0.7`, which must still match IPv4 rules. */
export function ipOfPeer(peer: string): string {
  const host = peer.slice(0, peer.lastIndexOf(':'));
  return host.includes(':') ? host.replace(/[[\]]/g, '').replace(/^::ffff:(?=\d+\.)/, '') : host;
}

function keyOf(secret: string): KeyObject {
  return createSecretKey(Buffer.from(secret, 'utf8'));
}
