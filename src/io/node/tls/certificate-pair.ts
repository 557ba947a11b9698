/**
 * Reads a certificate and its key from PEM files. Accepts a byte order mark, Windows line endings, a chain in any
 * order, both in one file, and any key type. Errors name the cause.
 */

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import { MIB } from '../../../base/sizes.ts';
import { decodeText, TextFileError } from '../../../base/text-file.ts';
import { chainOf } from '../../certificate-chain.ts';
import type { CertificatePair } from '../../x509.ts';

/** `message` is a sentence that names the file and the cause. */
export class CertificateProblem extends Error {
  override readonly name = 'CertificateProblem';
}

export interface PemFile {
  readonly path: string;
  readonly bytes: Buffer;
}

/** All public authorities together have a quarter of this. */
export const PEM_FILE_SIZE_BYTES_MAX = MIB;
const CERTIFICATE = 'CERTIFICATE';

/** @throws CertificateProblem */
export function readCertificatePair(certFile: PemFile, keyFile: PemFile): CertificatePair {
  const certBlocks = blocksOf(certFile);
  const keyBlocks = blocksOf(keyFile);
  const chain = certBlocks.filter(isCertificate).map((block) => certificateOf(certFile, block));
  const keyBlock = keyBlocks.find(isKey);
  if (chain.length === 0 && certBlocks.some(isKey) && keyBlocks.some(isCertificate)) {
    throw new CertificateProblem(
      `${certFile.path} holds the key and ${keyFile.path} the certificate: they are swapped`,
    );
  }
  if (chain.length === 0) throw lacking(certFile, 'certificate', certBlocks);
  if (keyBlock === undefined) throw lacking(keyFile, 'private key', keyBlocks);
  const key = keyOf(keyFile, keyBlock);
  const own = chain.find((certificate) => certificate.checkPrivateKey(key));
  if (own === undefined) {
    throw new CertificateProblem(
      `The key in ${keyFile.path} does not belong to the certificate in ${certFile.path}`,
    );
  }
  // TLS requires the leaf certificate first, and TLS 1.2 each issuer after its certificate.
  const ordered = [...new Set([...chainOf(own, chain, []).path, ...chain])];
  const pair = {
    cert: ordered.map((certificate) => certificate.toString()).join(''),
    key: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
  requireUsable(pair, certFile);
  return pair;
}

/** Certificates of a file with authorities. @throws CertificateProblem */
export function readAuthorities(file: PemFile): readonly string[] {
  const blocks = blocksOf(file);
  const found = blocks.filter(isCertificate).map((block) => certificateOf(file, block).toString());
  if (found.length === 0) throw lacking(file, 'certificate', blocks);
  return found;
}

interface Block {
  readonly label: string;
  readonly text: string;
}

const isCertificate = ({ label }: Block): boolean =>
  label === CERTIFICATE || label === `X509 ${CERTIFICATE}` || label === `TRUSTED ${CERTIFICATE}`;
const isKey = ({ label }: Block): boolean => label.endsWith('PRIVATE KEY');

function blocksOf(file: PemFile): readonly Block[] {
  const text = textOf(file).replaceAll('\r\n', '\n').replaceAll('\r', '\n');
  // Cut first, or every BEGIN without an END would be followed to the end of the file.
  return text.split(/(?=-----BEGIN )/).flatMap((part) => {
    const [block, label] = /^-----BEGIN ([A-Z0-9 ]+)-----[\s\S]*?-----END \1-----/.exec(part) ?? [];
    return label === undefined ? [] : { label, text: `${block}\n` };
  });
}

function textOf({ path, bytes }: PemFile): string {
  try {
    return decodeText(bytes, PEM_FILE_SIZE_BYTES_MAX);
  } catch (error) {
    if (!(error instanceof TextFileError)) throw error;
    throw new CertificateProblem(`${path} ${error.message}. It must be PEM (-----BEGIN ...)`);
  }
}

function certificateOf({ path }: PemFile, { text }: Block): X509Certificate {
  try {
    return new X509Certificate(text);
  } catch (error) {
    throw unusable(`A certificate in ${path} cannot be read`, error);
  }
}

function keyOf({ path }: PemFile, { label, text }: Block): KeyObject {
  if (label.startsWith('ENCRYPTED') || text.includes('Proc-Type: 4,ENCRYPTED')) {
    throw new CertificateProblem(
      `The key in ${path} is encrypted, and a server cannot ask for a passphrase: write it without one, with ` +
        `\`openssl pkey -in ${path} -out plain.key\`, and let only the user of this process read it`,
    );
  }
  try {
    return createPrivateKey(text);
  } catch (error) {
    throw unusable(`The key in ${path} cannot be read`, error);
  }
}

/** OpenSSL refuses some pairs only when they are to be used, for example those with very short keys. */
function requireUsable(pair: CertificatePair, { path }: PemFile): void {
  try {
    createSecureContext({ ...pair, ca: [] });
  } catch (error) {
    throw unusable(`The certificate in ${path} cannot be used`, error);
  }
}

function unusable(what: string, error: unknown): CertificateProblem {
  if (!(error instanceof Error)) throw error;
  return new CertificateProblem(`${what}: ${error.message}`, { cause: error });
}

function lacking({ path, bytes }: PemFile, what: string, blocks: readonly Block[]) {
  if (bytes.byteLength === 0) return new CertificateProblem(`${path} is empty`);
  const labels = [...new Set(blocks.map(({ label }) => label))].join(', ');
  const found = labels === '' ? 'nothing in PEM (-----BEGIN ...)' : `only ${labels}`;
  return new CertificateProblem(`${path} has no ${what}: there is ${found}`);
}
