/** The certificates that this process refuses: those that the cluster has revoked, and those in the file of `tls-crl`. */
import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { fingerprintOf } from '../../certificate-chain.ts';
import type { Clock } from '../../clock.ts';
import { PeriodicTask } from '../../periodic-task.ts';
import { CertificateProblem } from './certificate-pair.ts';
import { REREAD_PERIOD_MS, readPem } from './certificate-watcher.ts';
import { type Crl, readCrl, serialOf } from './crl.ts';
import type { RevocationCheck } from './tls-acceptor.ts';

export interface RevocationsOptions {
  readonly crlPath: string | null;
  readonly clock: Clock;
  /** The file has become unusable, and its previous list stays in use. Called once per problem. */
  readonly onRefused: (why: string) => void;
  /** Certificates were added or removed. @param count how many are revoked now */
  readonly onChange: (count: number) => void;
}

export class Revocations implements RevocationCheck {
  readonly #options: RevocationsOptions;
  /** Open connections in both directions, with the chain of the other end. */
  readonly #open = new Map<Socket, readonly X509Certificate[]>();
  readonly #rereads: PeriodicTask;
  #fingerprints: ReadonlySet<string> = new Set();
  #crl: Crl = { serials: new Set(), nextUpdateMs: Number.POSITIVE_INFINITY };
  #crlBytes: Uint8Array | null = null;
  #refusedWhy: string | null = null;

  /** @throws CertificateProblem when the file cannot be used */
  constructor(options: RevocationsOptions) {
    this.#options = options;
    this.#rereads = new PeriodicTask(options.clock, () => {
      this.#refresh();
      return REREAD_PERIOD_MS;
    });
    if (options.crlPath === null) return;
    this.#read(options.crlPath);
    this.#rereads.start(REREAD_PERIOD_MS);
  }

  /** Why the CRL file needs attention; null if it does not. An outdated list stays in use, since refusing everybody would stop the cluster. */
  get problem(): string | null {
    const { nextUpdateMs } = this.#crl;
    if (this.#refusedWhy !== null) return `The changed tls-crl is not in use: ${this.#refusedWhy}`;
    if (!(nextUpdateMs <= this.#options.clock.wallMs())) return null;
    return `The list in tls-crl was due for renewal at ${new Date(nextUpdateMs).toISOString()}`;
  }

  has(chain: readonly X509Certificate[]): boolean {
    const { serials } = this.#crl;
    return chain.some(
      (each) =>
        this.#fingerprints.has(fingerprintOf(each)) ||
        (serials.size > 0 && serials.has(serialOf(each))),
    );
  }

  admit(connection: Socket, chain: readonly X509Certificate[]): boolean {
    if (this.has(chain)) return false;
    this.#open.set(connection, chain);
    connection.once('close', () => this.#open.delete(connection));
    return true;
  }

  /** Never forgets one, so a node whose state is being rebuilt keeps what it knew. */
  add(fingerprints: readonly string[]): void {
    if (fingerprints.every((each) => this.#fingerprints.has(each))) return;
    this.#fingerprints = new Set([...this.#fingerprints, ...fingerprints]);
    this.#changed();
  }

  close(): void {
    this.#rereads.stop();
  }

  #refresh(): void {
    const { crlPath, onRefused } = this.#options;
    try {
      if (crlPath !== null) this.#read(crlPath);
      this.#refusedWhy = null;
    } catch (error) {
      if (!(error instanceof CertificateProblem)) throw error;
      if (error.message !== this.#refusedWhy) onRefused(error.message);
      this.#refusedWhy = error.message;
    }
  }

  #read(path: string): void {
    const file = readPem(path);
    if (this.#crlBytes !== null && Buffer.compare(file.bytes, this.#crlBytes) === 0) return;
    this.#crl = readCrl(file);
    this.#crlBytes = file.bytes;
    this.#changed();
  }

  #changed(): void {
    for (const [connection, chain] of this.#open) if (this.has(chain)) connection.destroy();
    this.#options.onChange(this.#fingerprints.size + this.#crl.serials.size);
  }
}
