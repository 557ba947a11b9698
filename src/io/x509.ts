/**
 * Writes X.509 certificates with P-256 keys: self-signed ones, cluster authorities, and the ones they issue. Node can
 * sign and parse certificates but not create them, so this file encodes the DER of RFC 5280.
 */
import {
  createHash,
  createPrivateKey,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
} from 'node:crypto';
import { type CertificateIdentity, identityUri } from './certificate-identity.ts';

export interface Validity {
  readonly validFromMs: number;
  readonly validToMs: number;
}

export interface SelfSignedOptions extends Validity {
  /** DNS names and IP addresses of the server; the first is also its common name. */
  readonly hosts: readonly string[];
}

export interface IssueOptions extends Validity {
  readonly identity: CertificateIdentity;
  /** DNS names and IP addresses; empty for a user. */
  readonly hosts: readonly string[];
}

/** A certificate and its key as PEM; the key is PKCS#8. */
export interface CertificatePair {
  readonly cert: string;
  readonly key: string;
}

export function createSelfSigned(options: SelfSignedOptions): CertificatePair {
  return withNewKey((publicKey, privateKey) => createCertificate(options, publicKey, privateKey));
}

/** A server certificate that names itself as its issuer. @param signer a P-256 key */
export function createCertificate(
  options: SelfSignedOptions,
  publicKey: KeyObject,
  signer: KeyObject,
): string {
  const subject = options.hosts[0] ?? 'mq-raft';
  const extensions = leafExtensions(PURPOSES.node, options.hosts.map(generalName));
  return signed({ ...options, subject, issuer: subject, publicKey, extensions }, signer);
}

export function createAuthority(validity: Validity): CertificatePair {
  return withNewKey((publicKey, privateKey) => {
    const subject = authorityName(publicKey);
    const extensions = [
      // Path length 0: this authority cannot issue further authorities.
      critical(BASIC_CONSTRAINTS, sequence(TRUE, tagged(TAG.integer, Buffer.of(0)))),
      // keyCertSign and cRLSign.
      critical(KEY_USAGE, tagged(TAG.bitString, Buffer.of(1, 0x06))),
    ];
    return signed({ ...validity, subject, issuer: subject, publicKey, extensions }, privateKey);
  });
}

/** @param authority from {@link createAuthority} */
export function issueCertificate(
  authority: CertificatePair,
  options: IssueOptions,
): CertificatePair {
  const { identity, hosts } = options;
  const signer = createPrivateKey(authority.key);
  const issuer = authorityName(createPublicKey(signer));
  const names = [tagged(TAG.uri, text(identityUri(identity))), ...hosts.map(generalName)];
  const extensions = leafExtensions(PURPOSES[identity.role], names);
  // With a space in it, the common name can never be matched as a host name.
  const subject = `${identity.role} ${identity.name}`;
  return withNewKey((publicKey) =>
    signed({ ...options, subject, issuer, publicKey, extensions }, signer),
  );
}

/** Derived from the key, so that the two authorities trusted during a rotation have different names. */
export function authorityName(publicKey: KeyObject): string {
  return `mq-raft authority ${keyId(publicKey).toString('hex', 0, 4)}`;
}

function withNewKey(
  certify: (publicKey: KeyObject, privateKey: KeyObject) => string,
): CertificatePair {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  return { cert: certify(publicKey, privateKey), key };
}

function leafExtensions(purposes: readonly Buffer[], names: readonly Buffer[]): readonly Buffer[] {
  return [
    critical(BASIC_CONSTRAINTS, sequence()),
    // digitalSignature: the highest of the eight bits.
    critical(KEY_USAGE, tagged(TAG.bitString, Buffer.of(7, 0x80))),
    extension(EXTENDED_KEY_USAGE, sequence(...purposes)),
    extension(SUBJECT_ALT_NAME, sequence(...names)),
  ];
}

interface Content extends Validity {
  readonly subject: string;
  readonly issuer: string;
  readonly publicKey: KeyObject;
  readonly extensions: readonly Buffer[];
}

/** Encodes and signs a certificate (RFC 5280, 4.1). */
function signed(content: Content, signer: KeyObject): string {
  const { publicKey } = content;
  // The first byte keeps the serial number positive and non-zero.
  const serialNumber = Buffer.concat([Buffer.of(0x01), randomBytes(15)]);
  const extensions = sequence(
    ...content.extensions,
    // Key ids distinguish an old and a new certificate with the same name while both are trusted.
    extension(SUBJECT_KEY_ID, tagged(TAG.octetString, keyId(publicKey))),
    extension(AUTHORITY_KEY_ID, sequence(tagged(TAG.keyId, keyId(createPublicKey(signer))))),
  );
  const body = sequence(
    tagged(TAG.version, tagged(TAG.integer, Buffer.of(VERSION_3))),
    tagged(TAG.integer, serialNumber),
    ECDSA_WITH_SHA256,
    distinguishedName(content.issuer),
    sequence(time(content.validFromMs), time(content.validToMs)),
    distinguishedName(content.subject),
    publicKey.export({ type: 'spki', format: 'der' }),
    tagged(TAG.extensions, extensions),
  );
  const signature = bitString(sign('sha256', body, signer));
  return pem('CERTIFICATE', sequence(body, ECDSA_WITH_SHA256, signature));
}

function distinguishedName(commonName: string): Buffer {
  const value = tagged(TAG.utf8String, text(commonName.slice(0, COMMON_NAME_LENGTH_MAX)));
  return sequence(tagged(TAG.set, sequence(COMMON_NAME, value)));
}

const VERSION_3 = 2;
/** RFC 5280, upper bounds. */
const COMMON_NAME_LENGTH_MAX = 64;

const TAG = {
  boolean: 0x01,
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  objectId: 0x06,
  utf8String: 0x0c,
  generalizedTime: 0x18,
  utcTime: 0x17,
  sequence: 0x30,
  set: 0x31,
  version: 0xa0,
  extensions: 0xa3,
  keyId: 0x80,
  dnsName: 0x82,
  uri: 0x86,
  ipAddress: 0x87,
} as const;

/** 1.2.840.10045.4.3.2 */
const ECDSA_WITH_SHA256 = sequence(objectId('2a8648ce3d040302'));
/** 2.5.4.3 */
const COMMON_NAME = objectId('550403');
/** 2.5.29.14, .15, .17, .19, .35 and .37 */
const SUBJECT_KEY_ID = objectId('551d0e');
const KEY_USAGE = objectId('551d0f');
const SUBJECT_ALT_NAME = objectId('551d11');
const BASIC_CONSTRAINTS = objectId('551d13');
const AUTHORITY_KEY_ID = objectId('551d23');
const EXTENDED_KEY_USAGE = objectId('551d25');
/** 1.3.6.1.5.5.7.3.1 and .2 */
const SERVER_AUTH = objectId('2b06010505070301');
const CLIENT_AUTH = objectId('2b06010505070302');
/** A user's certificate cannot be used to impersonate a server. */
const PURPOSES = {
  node: [SERVER_AUTH, CLIENT_AUTH],
  namesrv: [SERVER_AUTH],
  user: [CLIENT_AUTH],
} as const;
const TRUE = tagged(TAG.boolean, Buffer.of(0xff));

function tagged(tag: number, ...parts: readonly Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  return Buffer.concat([Buffer.of(tag), lengthOf(content.byteLength), content]);
}

/** A DER length is one byte below 128. Otherwise the first byte has its highest bit set, and counts the bytes that follow. */
function lengthOf(sizeBytes: number): Buffer {
  if (sizeBytes < 0x80) return Buffer.of(sizeBytes);
  const digits = Buffer.alloc(4);
  digits.writeUInt32BE(sizeBytes);
  const first = digits.findIndex((byte) => byte !== 0);
  return Buffer.concat([Buffer.of(0x80 | (4 - first)), digits.subarray(first)]);
}

function sequence(...parts: readonly Buffer[]): Buffer {
  return tagged(TAG.sequence, ...parts);
}

function objectId(hex: string): Buffer {
  return tagged(TAG.objectId, Buffer.from(hex, 'hex'));
}

function bitString(bytes: Buffer): Buffer {
  return tagged(TAG.bitString, Buffer.of(0), bytes);
}

function keyId(publicKey: KeyObject): Buffer {
  return createHash('sha1')
    .update(publicKey.export({ type: 'spki', format: 'der' }))
    .digest();
}

function extension(id: Buffer, value: Buffer): Buffer {
  return sequence(id, tagged(TAG.octetString, value));
}

function critical(id: Buffer, value: Buffer): Buffer {
  return sequence(id, TRUE, tagged(TAG.octetString, value));
}

/** The year has two digits until 2049, and four from then on. */
function time(ms: number): Buffer {
  const digits = `${new Date(ms).toISOString().slice(0, 19).replaceAll(/[-:T]/g, '')}Z`;
  const isShort = Number(digits.slice(0, 4)) < 2050;
  return isShort
    ? tagged(TAG.utcTime, text(digits.slice(2)))
    : tagged(TAG.generalizedTime, text(digits));
}

function generalName(host: string): Buffer {
  if (/^\d+(\.\d+){3}$/.test(host))
    return tagged(TAG.ipAddress, Buffer.from(host.split('.').map(Number)));
  if (host.includes(':')) return tagged(TAG.ipAddress, ipv6Bytes(host));
  return tagged(TAG.dnsName, text(host));
}

function ipv6Bytes(host: string): Buffer {
  // The parser of URLs writes every address in one form: groups of hex digits, one gap at most.
  const canonical = new URL(`http://[${host}]`).hostname.slice(1, -1);
  const [head = '', tail] = canonical.split('::');
  const groups = (part: string): number[] =>
    part === '' ? [] : part.split(':').map((group) => Number.parseInt(group, 16));
  const [left, right] = [groups(head), groups(tail ?? '')];
  const gap = new Array<number>(8 - left.length - right.length).fill(0);
  return Buffer.from([...left, ...gap, ...right].flatMap((group) => [group >> 8, group & 0xff]));
}

function text(value: string): Buffer {
  return Buffer.from(value, 'utf8');
}

function pem(label: string, der: Buffer): string {
  const lines = der.toString('base64').match(/.{1,64}/g) ?? [];
  return `-----BEGIN ${label}-----\n${lines.join('\n')}\n-----END ${label}-----\n`;
}
