/** The trusted authorities of this process. Their file is polled, so they can be rotated without a restart. */
import type { Clock, Timer } from '../../clock.ts';
import { REREAD_PERIOD_MS, readPem } from './certificate-keeper.ts';
import { CertificateProblem, readAuthorities } from './certificate-pair.ts';
import type { AuthoritySource } from './tls-door.ts';

export interface AuthorityKeeperOptions {
  readonly path: string;
  readonly clock: Clock;
  /** The file has become unusable and the previous authorities stay in use. Called once per problem. */
  readonly onRefused: (why: string) => void;
}

export class AuthorityKeeper implements AuthoritySource {
  readonly #options: AuthorityKeeperOptions;
  readonly #listeners = new Set<() => void>();
  #current: readonly string[];
  #refusedWhy = '';
  #timer: Timer;

  /** @throws CertificateProblem when the file cannot be used */
  constructor(options: AuthorityKeeperOptions) {
    this.#options = options;
    this.#current = readAuthorities(readPem(options.path));
    this.#timer = this.#later();
  }

  get current(): readonly string[] {
    return this.#current;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    this.#timer.cancel();
  }

  refresh(): void {
    try {
      const next = readAuthorities(readPem(this.#options.path));
      this.#refusedWhy = '';
      if (next.join() === this.#current.join()) return;
      this.#current = next;
      for (const listener of this.#listeners) listener();
    } catch (error) {
      if (!(error instanceof CertificateProblem)) throw error;
      if (error.message !== this.#refusedWhy) this.#options.onRefused(error.message);
      this.#refusedWhy = error.message;
    }
  }

  #later(): Timer {
    return this.#options.clock.setTimer(REREAD_PERIOD_MS, () => {
      this.refresh();
      this.#timer = this.#later();
    });
  }
}
