/** Certificates as a company issues them, made by the `openssl` program: a root, intermediates, and leaves. */
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { CertificatePair } from '../../src/io/x509.ts';

export interface Issued extends CertificatePair {
  readonly path: string;
}

export interface IssueOptions {
  /** Negative: it has expired. */
  readonly days?: number;
  /** Lines of OpenSSL's extension syntax. A later one replaces an earlier one of its name. */
  readonly extensions?: readonly string[];
  /** Of its own key. Default P-256. */
  readonly curve?: string;
}

export class Company {
  readonly directory = mkdtempSync(join(tmpdir(), 'mq-raft-company-'));
  #count = 0;

  /** @param issuer null: a root */
  authority(name: string, issuer: Issued | null, options: IssueOptions = {}): Issued {
    const standard = ['basicConstraints=critical,CA:TRUE', 'keyUsage=critical,keyCertSign,cRLSign'];
    return this.#issue(name, issuer, standard, { days: 1_000, ...options });
  }

  node(name: string, issuer: Issued, options: IssueOptions = {}): Issued {
    const names = `subjectAltName=DNS:localhost,IP:127.0.0.1,URI:mq-raft:node:${name}`;
    return this.#issue(name, issuer, ['extendedKeyUsage=serverAuth,clientAuth', names], options);
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }

  #issue(name: string, issuer: Issued | null, standard: readonly string[], options: IssueOptions) {
    const { curve = 'P-256', days = 365, extensions = [] } = options;
    const path = join(this.directory, `issued-${++this.#count}`);
    const lines = new Map([...standard, ...extensions].map((line) => [line.split('=')[0], line]));
    writeFileSync(`${path}.ext`, [...lines.values()].join('\n'));
    const openssl = (...args: string[]) => execFileSync('openssl', args, { stdio: 'pipe' });
    const newKey = ['-newkey', 'ec', '-pkeyopt', `ec_paramgen_curve:${curve}`, '-nodes'];
    const outputs = ['-keyout', `${path}.key`, '-out', `${path}.csr`];
    openssl('req', '-new', ...newKey, '-subj', `/O=Acme/CN=${name}`, ...outputs);
    const signer =
      issuer === null
        ? ['-signkey', `${path}.key`]
        : ['-CA', `${issuer.path}.crt`, '-CAkey', `${issuer.path}.key`];
    const terms = ['-days', `${days}`, '-set_serial', `${this.#count}`, '-extfile', `${path}.ext`];
    openssl('x509', '-req', '-in', `${path}.csr`, ...signer, ...terms, '-out', `${path}.crt`);
    const read = (suffix: string) => readFileSync(`${path}.${suffix}`, 'utf8');
    return { path, cert: read('crt'), key: read('key') };
  }
}
