/** The chain from a certificate to a trusted authority. It explains and reports; OpenSSL decides who is trusted. */
import { X509Certificate } from 'node:crypto';

export interface Chain {
  /** The certificate, its issuer, and so on, as far as they are known. */
  readonly path: readonly [X509Certificate, ...X509Certificate[]];
  /** Whether the last certificate of the path is a trusted authority. */
  readonly isAnchored: boolean;
}

export interface Expiry {
  readonly expiresAtMs: number;
  /** The name of the authority that expires before the certificate itself; absent if none does. */
  readonly authority?: string;
}

/** What `getPeerCertificate(true)` returns. */
interface Presented {
  readonly raw?: Buffer;
  readonly issuerCertificate?: Presented;
}

/** As in OpenSSL, an issuer is looked for among the authorities first, and the chain ends at the first of them. */
export function chainOf(
  leaf: X509Certificate,
  intermediates: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): Chain {
  const path: [X509Certificate, ...X509Certificate[]] = [leaf];
  for (let last = leaf; !authorities.some((each) => each.raw.equals(last.raw));) {
    const unused = intermediates.filter((each) => !path.some(({ raw }) => raw.equals(each.raw)));
    const issuer = issuerOf(last, authorities) ?? issuerOf(last, unused);
    if (issuer === undefined) return { path, isAnchored: false };
    path.push(issuer);
    last = issuer;
  }
  return { path, isAnchored: true };
}

/** Empty if the other end presented nothing. A root is its own issuer. */
export function presentedChain(leaf: Presented | null): readonly X509Certificate[] {
  const chain = new Set<Buffer>();
  for (let each = leaf; each?.raw !== undefined && !chain.has(each.raw);) {
    chain.add(each.raw);
    each = each.issuerCertificate ?? null;
  }
  return [...chain].map((raw) => new X509Certificate(raw));
}

/** @param cert PEM, the leaf first */
export function chainOfPem(cert: string, authorities: readonly string[]): Chain {
  const parse = (pem: string) => new X509Certificate(pem);
  const blocks = cert.match(/-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g) ?? [];
  return chainOf(parse(cert), blocks.slice(1).map(parse), authorities.map(parse));
}

export function hasIssued(issuer: X509Certificate, certificate: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** A renewed authority may keep its name and key, so several can fit. */
function issuerOf(certificate: X509Certificate, candidates: readonly X509Certificate[]) {
  const issuers = candidates.filter((each) => hasIssued(each, certificate));
  return issuers.sort((a, b) => endMsOf(b) - endMsOf(a))[0];
}

/** A chain is valid until the first of its certificates expires. */
export function expiryOf({ path }: Chain): Expiry {
  const first = path.reduce((a, b) => (endMsOf(b) < endMsOf(a) ? b : a));
  const expiresAtMs = endMsOf(first);
  return first === path[0] ? { expiresAtMs } : { expiresAtMs, authority: nameOf(first.subject) };
}

/** SHA-256, in lower-case hexadecimal. */
export function fingerprintOf({ fingerprint256 }: X509Certificate): string {
  return fingerprint256.replaceAll(':', '').toLowerCase();
}

export function endMsOf({ validTo }: X509Certificate): number {
  return Date.parse(validTo);
}

/** The common name in a subject or an issuer, or else all of it. Node gives undefined for an empty one. */
export function nameOf(distinguishedName = ''): string {
  return /^CN=(.*)/m.exec(distinguishedName)?.[1] ?? distinguishedName.replaceAll('\n', ', ');
}

/** `"n1" (issued by "Acme CA")` */
export function labelOf({ subject, issuer }: X509Certificate): string {
  return `"${nameOf(subject)}" (issued by "${nameOf(issuer)}")`;
}

/** DER of OpenSSL's trust settings: a sequence with the purposes serverAuth and clientAuth. */
const TRUSTED_FOR_TLS = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex');

/**
 * The options of `node:tls` with which a chain may end at any of these authorities. By default it must end at a root,
 * and trusting a company's root admits the certificates of all its other authorities too.
 *
 * A TLS server ignores `allowPartialTrustChain`, so an intermediate is also marked as `openssl x509 -addtrust` does.
 * A server then does not check when the intermediate expires: its owner must.
 */
export function trustIn(authorities: readonly string[]) {
  const ca = authorities.map((pem) => {
    const authority = new X509Certificate(pem);
    if (authority.subject === authority.issuer) return pem;
    const base64 = Buffer.concat([authority.raw, TRUSTED_FOR_TLS]).toString('base64');
    const lines = base64.replace(/.{1,64}/g, '$&\n');
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`;
  });
  return { ca, allowPartialTrustChain: true };
}
