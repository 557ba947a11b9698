/** The certificates that this process refuses: those that the cluster has revoked, and those in the file of `tls-crl`. */
import type { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { fingerprintOf } from '../../certificate-chain.ts';
import type { Clock } from '../../clock.ts';
import { PeriodicTask } from '../../periodic-task.ts';
import { CertificateProblem } from './certificate-pair.ts';
import { REREAD_PERIOD_MS, readPem } from './certificate-watcher.ts';
import { CRL_FILE_SIZE_BYTES_MAX, type Crl, isListed, namesOf, readCrl } from './crl.ts';
import { fingerprintsOf } from './signature-forms.ts';
import type { RevocationCheck } from './tls-acceptor.ts';

export interface RevocationsOptions {
  readonly crlPath: string | null;
  readonly clock: Clock;
  /** The file has become unusable, and its previous list stays in use. Called once per problem. */
  readonly onRefused: (why: string) => void;
  /** A list has an issuer that this process does not know, so it may revoke nothing. Called once per problem. */
  readonly onUnmatched: (why: string) => void;
  /** Certificates were added or removed. @param count how many are revoked now */
  readonly onChange: (count: number) => void;
}

export class Revocations implements RevocationCheck {
  readonly #options: RevocationsOptions;
  /** Open connections in both directions, with the chain of the other end. */
  readonly #open = new Map<Socket, readonly X509Certificate[]>();
  readonly #rereads: PeriodicTask;
  #fingerprints: ReadonlySet<string> = new Set();
  #crl: Crl = { issuers: new Map(), nextUpdateMs: Number.POSITIVE_INFINITY };
  #crlBytes: Uint8Array | null = null;
  #reading: Promise<void> | null = null;
  #refusedWhy: string | null = null;
  /** The names of the authorities that this process trusts or has met; null before {@link trust}. */
  #authorities: Set<string> | null = null;
  #unmatchedWhy: string | null = null;

  private constructor(options: RevocationsOptions) {
    this.#options = options;
    this.#rereads = new PeriodicTask(options.clock, () => {
      // `refresh` rejects only on a bug, which ends the process.
      void this.refresh();
      return REREAD_PERIOD_MS;
    });
  }

  /** @throws CertificateProblem when the file cannot be used */
  static async open(options: RevocationsOptions): Promise<Revocations> {
    const revocations = new Revocations(options);
    if (options.crlPath === null) return revocations;
    await revocations.#read(options.crlPath);
    revocations.#rereads.start(REREAD_PERIOD_MS);
    return revocations;
  }

  /** Why the CRL file needs attention; null if it does not. An outdated list stays in use, since refusing everybody would stop the cluster. */
  get problem(): string | null {
    const { nextUpdateMs } = this.#crl;
    if (this.#refusedWhy !== null) return `The changed tls-crl is not in use: ${this.#refusedWhy}`;
    if (!(nextUpdateMs <= this.#options.clock.wallMs())) return this.#unmatchedWhy;
    return `The list in tls-crl was due for renewal at ${new Date(nextUpdateMs).toISOString()}`;
  }

  has(chain: readonly X509Certificate[]): boolean {
    const revoked = this.#fingerprints;
    return chain.some(
      (each) =>
        isListed(this.#crl, each) ||
        (revoked.size > 0 && fingerprintsOf(each).some((form) => revoked.has(form))),
    );
  }

  admit(connection: Socket, chain: readonly X509Certificate[]): boolean {
    // An intermediate may be known only from the chain of the other end.
    if (this.#unmatchedWhy !== null) this.#meet(chain);
    if (this.has(chain)) return false;
    this.#open.set(connection, chain);
    connection.once('close', () => this.#open.delete(connection));
    return true;
  }

  /** @param certificates the authorities in `tls-ca`, and this process's own chain. Lists are expected from them and from their issuers. */
  trust(certificates: readonly X509Certificate[]): void {
    this.#authorities = new Set();
    this.#meet(certificates);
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

  /** Reads the file now, unless that is under way. */
  refresh(): Promise<void> {
    this.#reading ??= this.#reread().finally(() => {
      this.#reading = null;
    });
    return this.#reading;
  }

  async #reread(): Promise<void> {
    const { crlPath, onRefused } = this.#options;
    try {
      if (crlPath !== null) await this.#read(crlPath);
      this.#refusedWhy = null;
    } catch (error) {
      if (!(error instanceof CertificateProblem)) throw error;
      if (error.message !== this.#refusedWhy) onRefused(error.message);
      this.#refusedWhy = error.message;
    }
  }

  async #read(path: string): Promise<void> {
    const file = readPem(path, CRL_FILE_SIZE_BYTES_MAX);
    if (this.#crlBytes !== null && Buffer.compare(file.bytes, this.#crlBytes) === 0) return;
    this.#crl = await readCrl(file);
    this.#crlBytes = file.bytes;
    this.#meet([]);
    this.#changed();
  }

  /** Notes the authorities that these certificates name, and reports the first list that is from none. */
  #meet(certificates: readonly X509Certificate[]): void {
    const authorities = this.#authorities;
    if (authorities === null) return;
    for (const certificate of certificates) {
      const names = namesOf(certificate);
      if (names !== null) authorities.add(names.issuer);
      if (names !== null && certificate.ca) authorities.add(names.subject);
    }
    const [, list] = [...this.#crl.issuers].find(([issuer]) => !authorities.has(issuer)) ?? [];
    const why =
      list === undefined
        ? null
        : `The list of "${list.issuerName}" in tls-crl matches no authority in tls-ca or tls-cert`;
    if (why !== null && why !== this.#unmatchedWhy) this.#options.onUnmatched(why);
    this.#unmatchedWhy = why;
  }

  #changed(): void {
    // Thousands of connections may share a chain.
    const verdicts = new Map<string, boolean>();
    for (const [connection, chain] of this.#open) {
      const key = chain.map(fingerprintOf).join();
      if (!verdicts.has(key)) verdicts.set(key, this.has(chain));
      if (verdicts.get(key)) connection.destroy();
    }
    let count = this.#fingerprints.size;
    for (const { serials } of this.#crl.issuers.values()) count += serials.size;
    this.#options.onChange(count);
  }
}
