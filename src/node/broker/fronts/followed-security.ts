/** A front's copy of what its node enforces, and of the certificate that the node shows. */
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../../io/clock.ts';
import type { ConnectionAcceptor } from '../../../io/grpc-server.ts';
import type { Logger } from '../../process/logger.ts';
import { type ClientAcceptor, openClientAcceptor } from '../../process/node-tls.ts';
import { PLAIN_TEXT_GRACE_MS } from '../security/open-security.ts';
import type { FrontSecurity } from './messages.ts';

export class FollowedSecurity {
  #current: FrontSecurity;
  readonly #clock: Clock;
  readonly #tls: { readonly acceptor: ClientAcceptor; take(security: FrontSecurity): void } | null;

  constructor(first: FrontSecurity, clock: Clock, logger: Logger) {
    this.#current = first;
    this.#clock = clock;
    if (first.tls === null) {
      this.#tls = null;
      return;
    }
    const certificate = new Followed(first.tls.pair);
    const authorities = first.tls.authorities && new Followed(first.tls.authorities);
    this.#tls = {
      acceptor: openClientAcceptor(certificate, authorities, () => this.inForce, logger),
      take: ({ tls }) => {
        if (tls !== null) certificate.take(tls.pair);
        if (tls?.authorities != null) authorities?.take(tls.authorities);
      },
    };
  }

  get inForce(): FrontSecurity['inForce'] {
    return this.#current.inForce;
  }

  get refusal(): string | null {
    return this.#current.refusal;
  }

  /** null: TLS is off. */
  get acceptor(): ConnectionAcceptor | null {
    return this.#tls?.acceptor ?? null;
  }

  take(security: FrontSecurity): void {
    this.#current = security;
    this.#tls?.take(security);
    this.#clock.setTimer(PLAIN_TEXT_GRACE_MS, () => this.#tls?.acceptor.endPlainText());
  }
}

class Followed<Value> {
  current: Value;
  readonly #listeners = new Set<(value: Value) => void>();

  constructor(first: Value) {
    this.current = first;
  }

  onChange(listener: (value: Value) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  take(value: Value): void {
    if (isDeepStrictEqual(value, this.current)) return;
    this.current = value;
    for (const listener of this.#listeners) listener(value);
  }
}
