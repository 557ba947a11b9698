/**
 * Writes X.509 certificates with P-256 keys: self-signed ones, cluster authorities, and the ones they issue. The library
 * encodes them and Node signs them, because the library's own generator is asynchronous.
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
import { createRequire } from 'node:module';
import type { Extension, JsonGeneralName } from '@peculiar/x509';
import { type CertificateIdentity, identityUri } from './certificate-identity.ts';
import type * as Libraries from './x509-libraries.ts';

/** RFC 5280, upper bounds. */
const COMMON_NAME_LENGTH_MAX = 64;
const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2';
/** A user's certificate cannot be used to impersonate a server. */
const PURPOSES = {
  node: ['serverAuth', 'clientAuth'],
  namesrv: ['serverAuth'],
  user: ['clientAuth'],
} as const;
const CRITICAL = true;

let libraries: typeof Libraries | null = null;

/** Loaded at the first use: it costs 30 ms and 6 MiB, and most runs neither write a certificate nor read a list. */
export function x509Libraries(): typeof Libraries {
  libraries ??= createRequire(import.meta.url)('./x509-libraries.js') as typeof Libraries;
  return libraries;
}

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
  const extensions = leafExtensions('node', options.hosts.map(generalName));
  return signed({ ...options, subject, issuer: subject, publicKey, extensions }, signer);
}

export function createAuthority(validity: Validity): CertificatePair {
  return withNewKey((publicKey, privateKey) => {
    const subject = authorityName(publicKey);
    const { BasicConstraintsExtension, KeyUsageFlags, KeyUsagesExtension } = x509Libraries().x509;
    const extensions = [
      // Path length 0: this authority cannot issue further authorities.
      new BasicConstraintsExtension(true, 0, CRITICAL),
      new KeyUsagesExtension(KeyUsageFlags.keyCertSign | KeyUsageFlags.cRLSign, CRITICAL),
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
  const names = [{ type: 'url', value: identityUri(identity) } as const, ...hosts.map(generalName)];
  const extensions = leafExtensions(identity.role, names);
  // With a space in it, the common name can never be matched as a host name.
  const subject = `${identity.role} ${identity.name}`;
  return withNewKey((publicKey) =>
    signed({ ...options, subject, issuer, publicKey, extensions }, signer),
  );
}

/** Derived from the key, so that the two authorities trusted during a rotation have different names. */
export function authorityName(publicKey: KeyObject): string {
  return `mq-raft authority ${keyId(publicKey).slice(0, 8)}`;
}

function withNewKey(
  certify: (publicKey: KeyObject, privateKey: KeyObject) => string,
): CertificatePair {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  return { cert: certify(publicKey, privateKey), key };
}

function leafExtensions(
  role: CertificateIdentity['role'],
  names: JsonGeneralName[],
): readonly Extension[] {
  const { x509 } = x509Libraries();
  return [
    new x509.BasicConstraintsExtension(false, undefined, CRITICAL),
    new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, CRITICAL),
    new x509.ExtendedKeyUsageExtension(PURPOSES[role].map((each) => x509.ExtendedKeyUsage[each])),
    new x509.SubjectAlternativeNameExtension(names),
  ];
}

interface Content extends Validity {
  readonly subject: string;
  readonly issuer: string;
  readonly publicKey: KeyObject;
  readonly extensions: readonly Extension[];
}

/** Encodes and signs a certificate (RFC 5280, 4.1). */
function signed(content: Content, signer: KeyObject): string {
  const { asn, AsnConvert, x509 } = x509Libraries();
  const extensions = [
    ...content.extensions,
    // Key ids distinguish an old and a new certificate with the same name while both are trusted.
    new x509.SubjectKeyIdentifierExtension(keyId(content.publicKey)),
    new x509.AuthorityKeyIdentifierExtension(keyId(createPublicKey(signer))),
  ];
  const algorithm = new asn.AlgorithmIdentifier({ algorithm: ECDSA_WITH_SHA256 });
  const tbsCertificate = new asn.TBSCertificate({
    version: asn.Version.v3,
    // The first byte keeps the serial number positive and non-zero.
    serialNumber: Uint8Array.of(0x01, ...randomBytes(15)).buffer,
    signature: algorithm,
    issuer: distinguishedName(content.issuer),
    validity: new asn.Validity({
      notBefore: wholeSecond(content.validFromMs),
      notAfter: wholeSecond(content.validToMs),
    }),
    subject: distinguishedName(content.subject),
    subjectPublicKeyInfo: AsnConvert.parse(spkiOf(content.publicKey), asn.SubjectPublicKeyInfo),
    extensions: new asn.Extensions(
      extensions.map(({ rawData }) => AsnConvert.parse(rawData, asn.Extension)),
    ),
  });
  const signature = sign('sha256', Buffer.from(AsnConvert.serialize(tbsCertificate)), signer);
  const certificate = new asn.Certificate({
    tbsCertificate,
    signatureAlgorithm: algorithm,
    signatureValue: new Uint8Array(signature).buffer,
  });
  return `${new x509.X509Certificate(certificate).toString('pem')}\n`;
}

/** Always a UTF8String: some clients compare an issuer with its authority's subject byte by byte. */
function distinguishedName(commonName: string) {
  const { asn, AsnConvert, x509 } = x509Libraries();
  const name = new x509.Name([
    { CN: [{ utf8String: commonName.slice(0, COMMON_NAME_LENGTH_MAX) }] },
  ]);
  return AsnConvert.parse(name.toArrayBuffer(), asn.Name);
}

function spkiOf(publicKey: KeyObject): Buffer {
  return publicKey.export({ type: 'spki', format: 'der' });
}

/** Existing authorities have this id, and their names derive from it. The library would hash the bare key. */
function keyId(publicKey: KeyObject): string {
  return createHash('sha1').update(spkiOf(publicKey)).digest('hex');
}

/** RFC 5280 forbids fractions. */
function wholeSecond(ms: number): Date {
  return new Date(Math.floor(ms / 1_000) * 1_000);
}

function generalName(host: string): JsonGeneralName {
  if (/^\d+(\.\d+){3}$/.test(host)) return { type: 'ip', value: host };
  if (!host.includes(':')) return { type: 'dns', value: host };
  // The parser of URLs writes every address in groups of hex digits, also one that ends as IPv4.
  return { type: 'ip', value: new URL(`http://[${host}]`).hostname.slice(1, -1) };
}
