/**
 * Holds the current certificate of this process. Its files are polled, so it can be renewed without a restart. A
 * self-signed one is saved in a folder and reused at the next start.
 */

import { mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { DAY_MS } from '../../../base/durations.ts';
import { MIB } from '../../../base/sizes.ts';
import { chainOfPem, type Expiry, expiryOf } from '../../certificate-chain.ts';
import type { Clock, Timer } from '../../clock.ts';
import { type CertificatePair, createSelfSigned } from '../../x509.ts';
import {
  CertificateProblem,
  PEM_FILE_SIZE_BYTES_MAX,
  type PemFile,
  readCertificatePair,
} from './certificate-pair.ts';
import type { AuthoritySource, CertificateSource } from './tls-acceptor.ts';

export const REREAD_PERIOD_MS = 10_000;
export const EXPIRY_WARNING_MS = 30 * DAY_MS;
const SELF_MADE_VALIDITY_MS = 730 * DAY_MS;
/** The clock of a client may be behind ours. */
const CLOCK_SKEW_MS = DAY_MS;
const CERT_FILE = 'cert.pem';
const KEY_FILE = 'key.pem';
const [FOLDER_MODE, KEY_MODE] = [0o700, 0o600];

export type CertificateOrigin =
  | { readonly kind: 'files'; readonly certPath: string; readonly keyPath: string }
  | {
      readonly kind: 'selfMade';
      /** null: the certificate is not saved. */
      readonly folder: string | null;
      /** Hosts to include besides those of this machine. */
      readonly hosts: readonly string[];
    };

export type CertificateEvent =
  | { readonly kind: 'made'; readonly folder: string | null; readonly hosts: readonly string[] }
  | { readonly kind: 'notKept'; readonly folder: string; readonly why: string }
  | ({ readonly kind: 'changed' } & Expiry)
  /** The changed files are unusable, so the old certificate stays in use. */
  | { readonly kind: 'refused'; readonly why: string }
  | ({ readonly kind: 'expiring' } & Expiry);

export interface CertificateWatcherOptions {
  readonly origin: CertificateOrigin;
  readonly clock: Clock;
  readonly onEvent: (event: CertificateEvent) => void;
  /** The chain ends at one of these authorities, whose expiry counts too. */
  readonly authorities?: Pick<AuthoritySource, 'current'> | null;
  /** Called before changed files are used. @returns the reason to refuse them; null to accept them */
  readonly objectionTo?: (
    next: CertificatePair,
    current: CertificatePair,
  ) => Promise<string | null>;
}

export class CertificateWatcher implements CertificateSource {
  readonly #options: CertificateWatcherOptions;
  readonly #listeners = new Set<(pair: CertificatePair) => void>();
  #current: CertificatePair;
  /** The certificate is self-signed and not saved yet. */
  #isUnsaved = false;
  #mayWrite = false;
  #refusedWhy = '';
  #warnedAtMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | null = null;
  #isVerifying = false;
  /** The files as last parsed. Parsing tries the pair in a TLS context, which is too dear for every look. */
  #parsed: { readonly text: string; readonly pair: CertificatePair } | null = null;
  /** The cached expiry. Every status report needs it, and computing it takes a signature check for each link. */
  #expiry: { readonly of: readonly unknown[]; readonly value: Expiry } | null = null;

  /** @throws CertificateProblem when the files cannot be used */
  constructor(options: CertificateWatcherOptions) {
    this.#options = options;
    this.#current = this.#read();
    this.#warn();
    this.#timer = this.#later();
  }

  get current(): CertificatePair {
    return this.#current;
  }

  /** Why the files are not in use; null if they are. */
  get refusal(): string | null {
    return this.#refusedWhy === '' ? null : this.#refusedWhy;
  }

  /** When the first certificate of the chain expires. */
  get expiry(): Expiry {
    const authorities = this.#options.authorities?.current;
    const of = [this.#current, authorities];
    if (this.#expiry === null || this.#expiry.of.some((each, at) => each !== of[at]))
      this.#expiry = { of, value: expiryOf(chainOfPem(this.#current.cert, authorities ?? [])) };
    return this.#expiry.value;
  }

  onChange(listener: (pair: CertificatePair) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /** Allows saving a self-signed certificate. Call it once the store has durably created the data directory. */
  keep(): void {
    this.#mayWrite = true;
    const { origin, onEvent } = this.#options;
    if (!this.#isUnsaved || origin.kind === 'files' || origin.folder === null) return;
    const { folder } = origin;
    const why = writePair(folder, this.#current);
    if (why !== null) onEvent({ kind: 'notKept', folder, why });
    this.#isUnsaved = false;
  }

  /** Reads the files now. */
  async refresh(): Promise<void> {
    if (this.#isVerifying) return;
    try {
      const next = this.#read();
      if (next.cert !== this.#current.cert || next.key !== this.#current.key) {
        if (this.#options.objectionTo !== undefined) await this.#verify(next);
        this.#change(next);
      }
      this.#refusedWhy = '';
      if (this.#mayWrite) this.keep();
    } catch (error) {
      if (!(error instanceof CertificateProblem)) throw error;
      // Each problem is reported once, not every ten seconds.
      if (error.message !== this.#refusedWhy) {
        this.#options.onEvent({ kind: 'refused', why: error.message });
      }
      this.#refusedWhy = error.message;
    }
    this.#warn();
  }

  close(): void {
    this.#timer?.cancel();
  }

  #later(): Timer {
    return this.#options.clock.setTimer(REREAD_PERIOD_MS, () => {
      // `refresh` rejects only on a bug, which ends the process.
      void this.refresh();
      this.#timer = this.#later();
    });
  }

  /** @throws CertificateProblem */
  async #verify(next: CertificatePair): Promise<void> {
    this.#isVerifying = true;
    const why = await this.#options.objectionTo?.(next, this.#current);
    this.#isVerifying = false;
    if (why != null) throw new CertificateProblem(why);
  }

  #change(next: CertificatePair): void {
    this.#current = next;
    for (const listener of this.#listeners) listener(next);
    this.#options.onEvent({ kind: 'changed', ...this.expiry });
  }

  #warn(): void {
    const nowMs = this.#options.clock.wallMs();
    const { expiresAtMs } = this.expiry;
    if (expiresAtMs - nowMs > EXPIRY_WARNING_MS || nowMs - this.#warnedAtMs < DAY_MS) return;
    this.#warnedAtMs = nowMs;
    this.#options.onEvent({ kind: 'expiring', ...this.expiry });
  }

  #read(): CertificatePair {
    const { origin, clock } = this.#options;
    if (origin.kind === 'files') {
      const [cert, key] = [readPem(origin.certPath), readPem(origin.keyPath)];
      const text = [cert, key].map(({ bytes }) => bytes.toString('base64')).join();
      if (this.#parsed?.text !== text)
        this.#parsed = { text, pair: readCertificatePair(cert, key) };
      return this.#parsed.pair;
    }
    const nowMs = clock.wallMs();
    const kept = this.#timer === null ? keptIn(origin.folder) : this.#current;
    if (kept === null) return this.#make(origin, nowMs);
    const { expiresAtMs } = expiryOf(chainOfPem(kept.cert, []));
    return expiresAtMs - nowMs > EXPIRY_WARNING_MS ? kept : this.#make(origin, nowMs);
  }

  #make(
    { folder, hosts: others }: Extract<CertificateOrigin, { kind: 'selfMade' }>,
    nowMs: number,
  ): CertificatePair {
    const hosts = [...new Set(['localhost', hostname(), ...others, '127.0.0.1', '::1'])];
    const expiresAtMs = nowMs + SELF_MADE_VALIDITY_MS;
    const pair = createSelfSigned({
      hosts,
      validFromMs: nowMs - CLOCK_SKEW_MS,
      validToMs: expiresAtMs,
    });
    this.#isUnsaved = true;
    this.#options.onEvent({ kind: 'made', folder, hosts });
    return pair;
  }
}

/** @throws CertificateProblem */
export function readPem(path: string, sizeBytesMax = PEM_FILE_SIZE_BYTES_MAX): PemFile {
  let why: string;
  try {
    const stats = statSync(path);
    // A pipe would block the process, and a device may never end.
    if (stats.isFile() && stats.size <= sizeBytesMax) return { path, bytes: readFileSync(path) };
    why = stats.isFile()
      ? `it is larger than ${sizeBytesMax / MIB} MiB`
      : 'it is not a regular file';
  } catch (error) {
    why = systemError(error).message;
  }
  throw new CertificateProblem(`${path} cannot be read: ${why}`);
}

/** null if the pair is missing or incomplete. */
function keptIn(folder: string | null): CertificatePair | null {
  if (folder === null) return null;
  try {
    return readCertificatePair(readPem(join(folder, CERT_FILE)), readPem(join(folder, KEY_FILE)));
  } catch (error) {
    if (!(error instanceof CertificateProblem)) throw error;
    return null;
  }
}

/** @returns the reason for a failure, or null */
function writePair(folder: string, { cert, key }: CertificatePair): string | null {
  try {
    mkdirSync(folder, { recursive: true, mode: FOLDER_MODE });
    for (const [name, text] of [
      [KEY_FILE, key],
      [CERT_FILE, cert],
    ] as const) {
      const path = join(folder, name);
      writeFileSync(`${path}.new`, text, { mode: KEY_MODE });
      renameSync(`${path}.new`, path);
    }
    return null;
  } catch (error) {
    return systemError(error).message;
  }
}

function systemError(error: unknown): Error {
  if (error instanceof Error && 'code' in error) return error;
  throw error;
}
