/**
 * Reads certificate revocation lists (RFC 5280). Their file is trusted as `tls-ca` is, so signatures are not checked.
 *
 * Given a whole list of 100,000 entries, the library takes 15 s and 1 GiB in one call (ADR-1). So it gets the list
 * without its entries, and then their serial numbers one by one, with pauses for the event loop.
 */
import type { X509Certificate } from 'node:crypto';
import { setImmediate } from 'node:timers/promises';
import type { Name } from '@peculiar/x509';
import { KIB, MIB } from '../../../base/sizes.ts';
import { x509Libraries } from '../../x509.ts';
import { CertificateProblem, type PemFile } from './certificate-pair.ts';
import { childrenOf, type Element, elementsOf, INTEGER, SEQUENCE } from './der.ts';

/** Some 250,000 entries in PEM. */
export const CRL_FILE_SIZE_BYTES_MAX = 16 * MIB;
const SLICE_MS_MAX = 5;
/** Bounds one call of the library: for a name, a signature, or the extensions of a list. */
const BER_OPTIONS = { maxContentLength: 64 * KIB, maxNodes: 1_000, parseEmbedded: false };
/** RFC 5280, 5.1. Of the signed fields, the entries are the third sequence, after the algorithm and the issuer. */
const [SIGNED_FIELDS_MAX, ENTRIES_SEQUENCE_AT] = [7, 2];
const PEM_BEGIN = '-----BEGIN X509 CRL-----';

export interface Crl {
  /** By the {@link nameKey} of the issuer, since a serial number is unique only with it. */
  readonly issuers: ReadonlyMap<string, Revoked>;
  /** When the first of the file's lists should have been replaced. */
  readonly nextUpdateMs: number;
}

interface Revoked {
  readonly issuerName: string;
  /** In hexadecimal, without leading zeros. */
  readonly serials: Set<string>;
}

/** Any number of lists, all in DER or all in PEM. @throws CertificateProblem */
export async function readCrl({ path, bytes }: PemFile): Promise<Crl> {
  const issuers = new Map<string, Revoked>();
  let nextUpdateMs = Number.POSITIVE_INFINITY;
  let pausedAtMs = performance.now();
  const isPauseDue = () => performance.now() - pausedAtMs > SLICE_MS_MAX;
  const pause = async () => {
    await setImmediate();
    pausedAtMs = performance.now();
  };
  try {
    for (const list of listsIn(bytes)) {
      const { issuerName, nextUpdate, entries } = parseList(list);
      const key = nameKey(issuerName);
      const revoked = issuers.get(key) ?? { issuerName: `${issuerName}`, serials: new Set() };
      issuers.set(key, revoked);
      nextUpdateMs = Math.min(nextUpdateMs, nextUpdate?.getTime() ?? nextUpdateMs);
      for (const entry of entries) {
        revoked.serials.add(serialIn(entry));
        if (isPauseDue()) await pause();
      }
      if (isPauseDue()) await pause();
    }
  } catch (error) {
    // The library throws plain errors.
    if (!(error instanceof Error)) throw error;
    const message = `${path} is not a complete revocation list, in PEM or DER`;
    throw new CertificateProblem(message, { cause: error });
  }
  return { issuers, nextUpdateMs };
}

/** A certificate with a listed serial number and an unreadable issuer counts as revoked. */
export function isListed({ issuers }: Crl, certificate: X509Certificate): boolean {
  const serial = certificate.serialNumber.toLowerCase().replace(/^(-?)0+(?=.)/, '$1');
  for (const [issuer, { serials }] of issuers) {
    if (serials.has(serial) && (namesOf(certificate)?.issuer ?? issuer) === issuer) return true;
  }
  return false;
}

/** @returns the {@link nameKey} of both; null if the library cannot read a certificate that OpenSSL has read */
export function namesOf({ raw }: X509Certificate): { subject: string; issuer: string } | null {
  const { x509 } = x509Libraries();
  try {
    const { subjectName, issuerName } = new x509.X509Certificate(new Uint8Array(raw));
    return { subject: nameKey(subjectName), issuer: nameKey(issuerName) };
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    return null;
  }
}

/** Equal for names that differ only in the type of their strings, in case or in spaces (RFC 5280, 7.1). */
function nameKey(name: Name): string {
  const folded = (text: string) => text.normalize('NFKC').toLowerCase().replace(/\s+/g, ' ').trim();
  const partOf = ([type, values]: [string, string[]]) =>
    values.map((value) => `${type}=${folded(value)}`);
  return JSON.stringify(name.toJSON().map((part) => Object.entries(part).flatMap(partOf).sort()));
}

function* listsIn(bytes: Buffer): Generator<Element> {
  for (const der of pemBlocksIn(bytes) ?? [bytes]) {
    if (der.length === 0) throw new Error('It is empty');
    yield* elementsOf(der);
  }
}

/** @returns null if there is none. Decoding a large binary file as text would hold up the event loop. */
function pemBlocksIn(bytes: Buffer): Generator<Buffer> | null {
  // From the first letter on, UTF-16 reads the same in both byte orders.
  for (const encoding of ['latin1', 'utf16le'] as const) {
    const at = bytes.indexOf(Buffer.from(PEM_BEGIN, encoding));
    if (at !== -1) return blocksOf(bytes.toString(encoding, at));
  }
  return null;
}

/** A block without its end counts too, so that a file that is half written is refused. */
function* blocksOf(text: string): Generator<Buffer> {
  for (const [, base64 = ''] of text.matchAll(new RegExp(`${PEM_BEGIN}([^-]*)`, 'g'))) {
    yield Buffer.from(base64, 'base64');
  }
}

function parseList(list: Element) {
  const { asn, AsnParser, Sequence, x509 } = x509Libraries();
  const [signed, algorithm, signature] = childrenOf(list);
  const fields: Element[] = [];
  for (const field of childrenOf(signed)) {
    if (fields.push(field) > SIGNED_FIELDS_MAX) throw new Error('It has too many fields');
  }
  const entries = fields.filter(({ der }) => der[0] === SEQUENCE)[ENTRIES_SEQUENCE_AT];
  const head = new Sequence({ value: fields.filter((each) => each !== entries).map(decoded) });
  const rest = new Sequence({ value: [head, decoded(algorithm), decoded(signature)] });
  const { issuerName, nextUpdate } = new x509.X509Crl(AsnParser.fromASN(rest, asn.CertificateList));
  return { issuerName, nextUpdate, entries: entries === undefined ? [] : childrenOf(entries) };
}

/** Some authorities write a serial number as a negative integer, which OpenSSL then reports so. */
function serialIn(entry: Element): string {
  const [serial] = childrenOf(entry);
  if (serial?.der[0] !== INTEGER || serial.der.length > KIB) throw new Error('No serial number');
  const { contents } = serial;
  return BigInt.asIntN(8 * contents.length, BigInt(`0x${contents.toString('hex')}`)).toString(16);
}

function decoded(element: Element | undefined) {
  const { result } = x509Libraries().fromBER(element?.der ?? Buffer.alloc(0), BER_OPTIONS);
  if (result.error !== '') throw new Error(result.error);
  return result;
}
