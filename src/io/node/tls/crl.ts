/** Reads certificate revocation lists (RFC 5280). Their file is trusted as `tls-ca` is, so signatures are not checked. */
import type { X509Certificate } from 'node:crypto';
import { CertificateProblem, type PemFile } from './certificate-pair.ts';

export interface Crl {
  /** The `serialOf` of each revoked certificate. */
  readonly serials: ReadonlySet<string>;
  /** When the first of the file's lists should have been replaced. */
  readonly nextUpdateMs: number;
}

interface Element {
  readonly tag: number;
  readonly contents: Buffer;
}

const TAG = { integer: 0x02, utcTime: 0x17, generalizedTime: 0x18, sequence: 0x30 } as const;
const LONG_LENGTH = 0x80;
const LENGTH_BYTES_MAX = 4;

/** One list in DER, or several in PEM. @throws CertificateProblem */
export function readCrl({ path, bytes }: PemFile): Crl {
  const data = Buffer.from(bytes);
  const [, ...blocks] = data
    .toString('latin1')
    .replaceAll('\0', '')
    .split('-----BEGIN X509 CRL-----');
  const lists = blocks.map((block) => Buffer.from(block.split('-----')[0] ?? '', 'base64'));
  const serials = new Set<string>();
  let nextUpdateMs = Number.POSITIVE_INFINITY;
  for (const list of lists.length === 0 ? [data] : lists) {
    const fields = signedFieldsOf(list).filter(({ tag }) => tag !== TAG.integer);
    const [, issuer, thisUpdate, ...optional] = fields;
    if (issuer === undefined || !isTime(thisUpdate))
      throw new CertificateProblem(`${path} is not a complete revocation list, in PEM or DER`);
    nextUpdateMs = Math.min(nextUpdateMs, ...optional.filter(isTime).map(timeMsOf));
    for (const entry of elementsOf(optional.find(({ tag }) => tag === TAG.sequence)?.contents)) {
      serials.add(keyOf(issuer, elementsOf(entry.contents)[0]));
    }
  }
  return { serials, nextUpdateMs };
}

/** A serial number is unique only with its issuer. */
export function serialOf({ raw }: X509Certificate): string {
  const fields = signedFieldsOf(raw);
  const [serial, , issuer] = fields.slice(fields.findIndex(({ tag }) => tag === TAG.integer));
  return keyOf(issuer, serial);
}

function keyOf(issuer: Element | undefined, serial: Element | undefined): string {
  return `${issuer?.contents.toString('base64')} ${serial?.contents.toString('hex')}`;
}

/** Certificates and lists are both a sequence that begins with the sequence of their signed fields. */
function signedFieldsOf(der: Buffer): readonly Element[] {
  return elementsOf(elementsOf(elementsOf(der)[0]?.contents)[0]?.contents);
}

/** Ends before the first element that is incomplete. */
function elementsOf(bytes: Buffer = Buffer.alloc(0)): readonly Element[] {
  const elements: Element[] = [];
  for (let at = 0; at + 2 <= bytes.length; ) {
    const first = bytes.readUInt8(at + 1);
    const lengthBytes = first > LONG_LENGTH ? first - LONG_LENGTH : 0;
    const start = at + 2 + lengthBytes;
    if (lengthBytes > LENGTH_BYTES_MAX || start > bytes.length) break;
    const end = start + (lengthBytes === 0 ? first : bytes.readUIntBE(at + 2, lengthBytes));
    if (end > bytes.length) break;
    elements.push({ tag: bytes.readUInt8(at), contents: bytes.subarray(start, end) });
    at = end;
  }
  return elements;
}

function isTime(element: Element | undefined): boolean {
  return element?.tag === TAG.utcTime || element?.tag === TAG.generalizedTime;
}

/** `YYMMDDhhmmssZ` until 2049, and with the century from then on. */
function timeMsOf({ tag, contents }: Element): number {
  const text = `${tag === TAG.utcTime ? '20' : ''}${contents.toString('latin1')}`;
  return Date.parse(text.replace(/^(.{4})(..)(..)(..)(..)(..)/, '$1-$2-$3T$4:$5:$6'));
}
