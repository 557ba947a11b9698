/**
 * The directory of a cluster's certificate authority. A certificate and its key share one file, so that replacing it is
 * atomic and a server never reads half of a new pair.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { domainToASCII } from 'node:url';
import { DAY_MS } from '../../base/durations.ts';
import { type CertificateIdentity, identityInAltNames } from '../../io/certificate-identity.ts';
import { DiskError } from '../../io/disk.ts';
import {
  authorityName,
  type CertificatePair,
  createAuthority,
  issueCertificate,
  type Validity,
} from '../../io/x509.ts';
import { ipOf } from '../../protocol/security/address-range.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import type { CliEnvironment } from '../invocation/environment.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import { printable } from '../output/text.ts';

export const AUTHORITY_VALIDITY_MS = 3_650 * DAY_MS;
export const VALIDITY_MS_DEFAULT = 365 * DAY_MS;
/** Certificates are backdated for machines whose clocks run behind. */
const BACKDATE_MS = 3_600_000;
/** Readers of PEM skip text outside its blocks. */
const ENDED_LINE =
  'Revoked or removed. A rotation of the authority does not wait for this certificate.\n';
export const [SECRET_MODE, PUBLIC_MODE] = [0o600, 0o644];

export interface CertificateFile {
  readonly path: string;
  readonly certificate: X509Certificate;
}

export interface CertificateRequest {
  readonly identity: CertificateIdentity;
  readonly hosts: readonly string[];
  readonly validForMs: number;
}

type World = Pick<CliEnvironment, 'clock' | 'files' | 'stores'>;

export class ClusterAuthority {
  /** Certificates of the trusted authorities: two during a rotation. */
  readonly trustPath: string;
  /** Certificate and key of the authority that signs. */
  readonly keyPath: string;
  readonly #issuedFolder: string;
  readonly #world: World;

  constructor(directory: string, world: World) {
    this.trustPath = join(directory, 'ca.crt');
    this.keyPath = join(directory, 'authority.pem');
    this.#issuedFolder = join(directory, 'issued');
    this.#world = world;
  }

  create(): void {
    const taken = [this.keyPath, this.trustPath].find(
      (path) => this.#world.files.read(path) !== null,
    );
    if (taken !== undefined)
      throw refusal(
        `${taken} already exists`,
        'use another --dir, or replace the authority with `mq-raft cert rotate`',
      );
    this.#createSigner([]);
  }

  trusted(): readonly CertificateFile[] {
    return readCertificates(this.trustPath, this.#world);
  }

  async issued(): Promise<readonly CertificateFile[]> {
    const names = await this.#world.stores.disk.list(this.#issuedFolder).catch((error: unknown) => {
      if (!(error instanceof DiskError)) throw error;
      throw usageError(`Cannot list ${this.#issuedFolder}: ${error.message}`);
    });
    return names
      .filter((name) => name.endsWith('.pem'))
      .sort()
      .flatMap((name) => readCertificates(join(this.#issuedFolder, name), this.#world).slice(0, 1));
  }

  issuedPath(name: string): string {
    return join(this.#issuedFolder, `${name}.pem`);
  }

  issue(request: CertificateRequest): CertificateFile {
    const { name } = request.identity;
    const path = this.issuedPath(name);
    if (this.#world.files.read(path) === null) return this.#write(path, request);
    throw refusal(
      `${path} already exists`,
      `run \`mq-raft cert renew ${name}\`, or delete the file to change its hosts`,
    );
  }

  /** A new key with the same identity and hosts, and by default the same lifetime. */
  renew({ path, certificate }: CertificateFile, validForMs?: number): CertificateFile {
    const identity = identityInAltNames(certificate.subjectAltName);
    if (identity === null) throw usageError(`${path} was not issued by \`mq-raft cert\``);
    const previousMs =
      Date.parse(certificate.validTo) - Date.parse(certificate.validFrom) - BACKDATE_MS;
    return this.#write(path, {
      identity,
      hosts: hostsOf(certificate),
      validForMs: validForMs ?? previousMs,
    });
  }

  /** The file stays, so that its name is not issued again by mistake. */
  markEnded({ path }: CertificateFile): void {
    const text = readPemText(path, this.#world);
    if (!text.includes(ENDED_LINE)) this.#world.files.write(path, text + ENDED_LINE, SECRET_MODE);
  }

  beginRotation(): void {
    this.#signer();
    const trusted = this.trusted();
    if (trusted.length > 1)
      throw refusal(
        'A rotation is already in progress',
        'complete it with `mq-raft cert renew --all` and `mq-raft cert rotate --finish`',
      );
    this.#createSigner(trusted);
  }

  async finishRotation(): Promise<void> {
    const { cert } = this.#signer();
    const { publicKey } = new X509Certificate(cert);
    const stale = (await this.issued()).filter(
      ({ certificate, path }) =>
        !certificate.verify(publicKey) && !readPemText(path, this.#world).includes(ENDED_LINE),
    );
    if (stale.length > 0) {
      throw refusal(
        `Still signed by the old authority: ${stale.map(({ path }) => path).join(', ')}`,
        'renew and deploy them first; to revoke one, delete its file',
      );
    }
    this.#world.files.write(this.trustPath, cert, PUBLIC_MODE);
  }

  #createSigner(stillTrusted: readonly CertificateFile[]): void {
    const { files } = this.#world;
    const { cert, key } = createAuthority(this.#validity(AUTHORITY_VALIDITY_MS));
    const previous = stillTrusted.map(({ certificate }) => certificate.toString()).join('');
    // The trust file is written first, so an interruption never leaves a signer that is not trusted.
    files.write(this.trustPath, cert + previous, PUBLIC_MODE);
    files.write(this.keyPath, cert + key, SECRET_MODE);
  }

  #write(path: string, { identity, hosts, validForMs }: CertificateRequest): CertificateFile {
    const signer = this.#signer();
    const validity = this.#validity(validForMs);
    const signerEnd = new Date(new X509Certificate(signer.cert).validTo);
    if (validity.validToMs > signerEnd.getTime()) {
      throw refusal(
        `The certificate would outlive its authority, which expires at ${signerEnd.toISOString()}`,
        'use a shorter --valid-for, or run `mq-raft cert rotate`',
      );
    }
    const { cert, key } = issueCertificate(signer, { identity, hosts, ...validity });
    this.#world.files.write(path, cert + key, SECRET_MODE);
    return { path, certificate: new X509Certificate(cert) };
  }

  #signer(): CertificatePair {
    const text = readPemText(this.keyPath, this.#world);
    const certificate = parsed(this.keyPath, () => new X509Certificate(text));
    const key = parsed(this.keyPath, () => createPrivateKey(text));
    if (
      certificate.subject !== `CN=${authorityName(certificate.publicKey)}` ||
      !certificate.checkPrivateKey(key)
    ) {
      throw usageError(
        `${this.keyPath} was not created by \`mq-raft cert init\``,
        'to use another authority, see docs/tls.md',
      );
    }
    return { cert: certificate.toString(), key: text };
  }

  #validity(validForMs: number): Validity {
    const nowMs = this.#world.clock.wallMs();
    return { validFromMs: nowMs - BACKDATE_MS, validToMs: nowMs + validForMs };
  }
}

/** @throws CliError unless the file has at least one certificate */
export function readCertificates(path: string, world: World): readonly CertificateFile[] {
  const blocks = readPemText(path, world).match(
    /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g,
  );
  if (blocks === null)
    throw usageError(
      `${path} contains no PEM certificate`,
      'convert DER with `openssl x509 -inform der -in FILE`',
    );
  return blocks.map((block) => ({
    path,
    certificate: parsed(path, () => new X509Certificate(block)),
  }));
}

/** Accepts an address copied from a configuration, with its port. */
export function parseHost(option: string, text: string): string {
  const host = /^\[(.+)\](:\d+)?$/.exec(text)?.[1] ?? text.replace(/^([^:]+):\d+$/, '$1');
  const ip = ipOf(host);
  if (ip?.some((byte) => byte !== 0)) return host;
  const name = /^[\d.]+$|[/:]/.test(host) ? '' : domainToASCII(host).replace(/\.$/, '');
  if (/^(\*\.)?[\w-]+(\.[\w-]+)*$/.test(name)) return name;
  throw usageError(
    `${option} '${printable(text)}' is not a name or address that clients can connect to`,
    'for example mq1.example.com or 10.0.0.1',
  );
}

export function hostsOf({ subjectAltName = '' }: X509Certificate): readonly string[] {
  return subjectAltName
    .split(', ')
    .flatMap((name) => /^(?:DNS|IP Address):(.+)/.exec(name)?.[1] ?? []);
}

function readPemText(path: string, { files }: World): string {
  const text = files.read(path);
  if (text !== null) return text;
  throw new CliError({
    exit: CLI_EXIT.notFound,
    what: `${path} does not exist`,
    why: null,
    todo: 'check the path and --dir; `mq-raft cert init` creates an authority',
  });
}

function parsed<T>(path: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
    throw usageError(`${path} is damaged or incomplete: ${error.message}`);
  }
}

export function refusal(what: string, todo: string): CliError {
  return new CliError({ exit: CLI_EXIT.refused, what, why: null, todo });
}
