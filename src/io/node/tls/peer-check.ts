/**
 * Verifies this process's own certificate as its peers will: by a TLS handshake with itself, in memory. So every rule
 * of OpenSSL applies, including name constraints, path lengths and key usages.
 */
import { isIP } from 'node:net';
import { Duplex } from 'node:stream';
import { connect, createServer, rootCertificates, type TLSSocket } from 'node:tls';
import {
  type Chain,
  chainOfPem,
  endMsOf,
  labelOf,
  nameOf,
  trustIn,
} from '../../certificate-chain.ts';
import { identityInAltNames } from '../../certificate-identity.ts';
import type { CertificatePair } from '../../x509.ts';

/** A use of a certificate: to serve, to connect, to identify a node, to serve under one name or address. */
export type CertificateUse = 'server' | 'client' | 'node' | `host ${string}`;

/** Why peers would refuse the certificate, for each use that fails. */
export type CertificateFaults = ReadonlyMap<CertificateUse, string>;

export interface PeerView {
  /** null: there is no `tls-ca`. */
  readonly authorities: readonly string[] | null;
  readonly hosts: readonly string[];
  readonly nowMs: number;
}

/** Without authorities, a process trusts its own chain and the public roots. */
export function peerTrust(cert: string, authorities: readonly string[] | null) {
  return authorities === null ? { ca: [cert, ...rootCertificates] } : trustIn(authorities);
}

export async function faultsOf(pair: CertificatePair, view: PeerView): Promise<CertificateFaults> {
  const chain = chainOfPem(pair.cert, view.authorities ?? []);
  const [leaf] = chain.path;
  const faults = new Map<CertificateUse, string>();
  const add = (use: CertificateUse, cause: string) =>
    faults.set(use, `The certificate ${labelOf(leaf)} ${cause}`);
  const errors = await handshake(pair, view.authorities);
  for (const use of ['server', 'client'] as const) {
    const error = errors[use];
    if (error !== null) add(use, `${causeOf(chain, use, error, view.nowMs)} (${error})`);
  }
  if (identityInAltNames(leaf.subjectAltName)?.role !== 'node')
    add('node', 'names no node (no URI name mq-raft:node:NAME)');
  for (const host of view.hosts) {
    const covered = isIP(host) === 0 ? leaf.checkHost(host) : leaf.checkIP(host);
    if (covered === undefined) add(`host ${host}`, `does not cover the advertised host ${host}`);
  }
  return faults;
}

function causeOf(chain: Chain, use: 'server' | 'client', error: string, nowMs: number): string {
  for (const [at, each] of chain.path.entries()) {
    const who = at === 0 ? '' : `depends on the authority "${nameOf(each.subject)}", which `;
    const [fromMs, toMs] = [Date.parse(each.validFrom), endMsOf(each)];
    if (toMs <= nowMs) return `${who}expired at ${new Date(toMs).toISOString()}`;
    if (fromMs > nowMs) return `${who}is not valid before ${new Date(fromMs).toISOString()}`;
  }
  if (error === 'INVALID_PURPOSE')
    return `is not allowed for ${use} authentication by the key usages in its chain`;
  if (chain.isAnchored) return 'breaks a constraint of its chain';
  const issuer = nameOf(chain.path.at(-1)?.issuer);
  return `leads to no trusted authority: its chain ends at "${issuer}", which is not in tls-ca. If that is an intermediate, append it to tls-cert`;
}

/** @returns OpenSSL's error code for each end's certificate; null if the other end accepted it */
async function handshake(pair: CertificatePair, authorities: readonly string[] | null) {
  const { cert, key } = pair;
  const options = { cert, key, ...peerTrust(cert, authorities), rejectUnauthorized: false };
  const [near, far] = wire();
  const server = createServer({ ...options, requestCert: true });
  const client = connect({ ...options, socket: near, checkServerIdentity: () => undefined });
  const errorOf = (end: TLSSocket) => (end.authorized ? null : String(end.authorizationError));
  try {
    return await new Promise<Record<'server' | 'client', string | null>>((resolve) => {
      const fail = ({ message }: Error) => resolve({ server: message, client: message });
      client.on('error', fail);
      server.on('tlsClientError', fail);
      const secured = new Promise((done) => client.once('secureConnect', done));
      server.once('secureConnection', (accepted) => {
        accepted.on('error', fail);
        resolve(secured.then(() => ({ server: errorOf(client), client: errorOf(accepted) })));
      });
      server.emit('connection', far);
    });
  } finally {
    for (const end of [client, near, far]) end.destroy();
  }
}

/** Two streams, each of which reads what the other writes. */
function wire(): readonly [Duplex, Duplex] {
  const endTo = (other: () => Duplex): Duplex =>
    new Duplex({
      read: () => {},
      write: (chunk, _encoding, done) => {
        // OpenSSL must not be entered again from its own write.
        queueMicrotask(() => other().push(chunk));
        done();
      },
    });
  const near: Duplex = endTo(() => far);
  const far: Duplex = endTo(() => near);
  return [near, far];
}
