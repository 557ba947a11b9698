/** The trusted authorities of this process. Their file is polled, so they can be rotated without a restart. */

import type { Clock } from '../../clock.ts';
import { PeriodicTask } from '../../periodic-task.ts';
import { CertificateProblem, readAuthorities } from './certificate-pair.ts';
import { REREAD_PERIOD_MS, readPem } from './certificate-watcher.ts';
import type { AuthoritySource } from './tls-acceptor.ts';

export interface AuthorityWatcherOptions {
  readonly path: string;
  readonly clock: Clock;
  /** The file has become unusable and the previous authorities stay in use. Called once per problem. */
  readonly onRefused: (why: string) => void;
}

export class AuthorityWatcher implements AuthoritySource {
  readonly #options: AuthorityWatcherOptions;
  readonly #listeners = new Set<() => void>();
  #current: readonly string[];
  #refusedWhy = '';
  readonly #rereads: PeriodicTask;

  /** @throws CertificateProblem when the file cannot be used */
  constructor(options: AuthorityWatcherOptions) {
    this.#options = options;
    this.#current = readAuthorities(readPem(options.path));
    this.#rereads = new PeriodicTask(options.clock, () => {
      this.refresh();
      return REREAD_PERIOD_MS;
    });
    this.#rereads.start(REREAD_PERIOD_MS);
  }

  get current(): readonly string[] {
    return this.#current;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  close(): void {
    this.#rereads.stop();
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
}
