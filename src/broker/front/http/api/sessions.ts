/** Browser sessions. They live in the memory of one node, so a restart signs everybody out. */
import { createHash, randomBytes } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import type { Clock } from '../../../../io/clock.ts';
import type { UserPrincipal } from '../../access/authenticator.ts';
import { isEncrypted } from '../http-access.ts';
import { SESSION_LIMITS as LIMITS } from '../limits.ts';

const SECRET_SIZE_BYTES = 32;

export interface BrowserSession {
  readonly user: UserPrincipal;
  /** The token is sent in a header with each change; another site can neither read nor set it. */
  readonly csrfToken: string;
  readonly openedAtMonotonicMs: number;
  usedAtMonotonicMs: number;
}

/** Invariant: only hashes of cookies are kept. Opening a session ends the oldest ones beyond the limits of its user. */
export class Sessions {
  readonly #clock: Clock;
  readonly #cookieName: string;
  /** Sessions, oldest first. The key is a hash of the cookie, so lookup time reveals nothing about the cookie. */
  readonly #open = new Map<string, BrowserSession>();

  /** @param nodeName part of the cookie name, because nodes on one host share their cookies */
  constructor(clock: Clock, nodeName: string) {
    this.#clock = clock;
    this.#cookieName = `mq-raft.${nodeName}`;
  }

  /** @returns the Set-Cookie header */
  open(request: IncomingMessage, user: UserPrincipal): string {
    this.close(request);
    for (const [key, session] of this.#open) if (this.#isExpired(session)) this.#open.delete(key);
    const own = [...this.#open].filter(([, session]) => session.user.name === user.name);
    const personal = own.filter(([, session]) => session.user.person === user.person);
    const ended = [
      ...personal.slice(0, 1 - LIMITS.perUserMax),
      ...own.slice(0, 1 - LIMITS.ofAllPeopleMax),
    ];
    for (const [key] of ended) this.#open.delete(key);
    const [id, nowMs] = [newSecret(), this.#clock.monotonicMs()];
    this.#open.set(hashOf(id), {
      user,
      csrfToken: newSecret(),
      openedAtMonotonicMs: nowMs,
      usedAtMonotonicMs: nowMs,
    });
    return this.#cookie(request, id);
  }

  /** Counts as activity. null: no session, or an expired one. */
  use(request: IncomingMessage): BrowserSession | null {
    const session = this.#open.get(this.#keyOf(request));
    if (session === undefined || this.#isExpired(session)) return null;
    session.usedAtMonotonicMs = this.#clock.monotonicMs();
    return session;
  }

  /** @returns the Set-Cookie header */
  close(request: IncomingMessage): string {
    this.#open.delete(this.#keyOf(request));
    return `${this.#cookie(request, '')}; Max-Age=0`;
  }

  endUnless(isKept: (user: UserPrincipal) => boolean): void {
    for (const [key, { user }] of this.#open) if (!isKept(user)) this.#open.delete(key);
  }

  #isExpired({ openedAtMonotonicMs, usedAtMonotonicMs }: BrowserSession): boolean {
    const nowMs = this.#clock.monotonicMs();
    return (
      nowMs - openedAtMonotonicMs >= LIMITS.ageMsMax ||
      nowMs - usedAtMonotonicMs >= LIMITS.idleMsMax
    );
  }

  #keyOf(request: IncomingMessage): string {
    const prefix = `${this.#nameFor(request)}=`;
    const cookie = request.headers.cookie?.split(/; */).find((each) => each.startsWith(prefix));
    return hashOf(cookie?.slice(prefix.length) ?? '');
  }

  #cookie(request: IncomingMessage, value: string): string {
    const secure = isHttps(request) ? '; Secure' : '';
    return `${this.#nameFor(request)}=${value}; Path=/api/; HttpOnly; SameSite=Strict${secure}`;
  }

  /** Browsers do not let plain HTTP replace a secure cookie of the same name. */
  #nameFor(request: IncomingMessage): string {
    return isHttps(request) ? `__Secure-${this.#cookieName}` : this.#cookieName;
  }
}

function isHttps(request: IncomingMessage): boolean {
  return isEncrypted(request) || request.headers['x-forwarded-proto'] === 'https';
}

function newSecret(): string {
  return randomBytes(SECRET_SIZE_BYTES).toString('base64url');
}

function hashOf(id: string): string {
  return createHash('sha256').update(id).digest('base64');
}
