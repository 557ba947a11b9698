/** TLS of a server process, for its ports and for its connections to other nodes. */

import { X509Certificate } from 'node:crypto';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { createSecureContext, type SecureContext } from 'node:tls';
import { unreachable } from '../../base/assert.ts';
import { FatalError } from '../../base/errors.ts';
import { hostOf } from '../../config/broker-settings.ts';
import type { TlsValues } from '../../config/common-settings.ts';
import { chainOfPem, fingerprintOf } from '../../io/certificate-chain.ts';
import { identityInAltNames } from '../../io/certificate-identity.ts';
import type { Clock } from '../../io/clock.ts';
import type { ConnectionAcceptor } from '../../io/grpc-server.ts';
import { AuthorityWatcher } from '../../io/node/tls/authority-watcher.ts';
import { CertificateProblem } from '../../io/node/tls/certificate-pair.ts';
import {
  type CertificateEvent,
  type CertificateOrigin,
  CertificateWatcher,
  EXPIRY_WARNING_MS,
} from '../../io/node/tls/certificate-watcher.ts';
import { peerTrust } from '../../io/node/tls/peer-check.ts';
import { Revocations } from '../../io/node/tls/revocations.ts';
import {
  type AuthoritySource,
  type CertificateSource,
  createTlsAcceptor,
} from '../../io/node/tls/tls-acceptor.ts';
import { tlsChannelCredentials } from '../../io/node/tls/tls-channel.ts';
import { setNodeCredentials } from '../../io/node-channel.ts';
import type { CertificateReport } from '../../protocol/broker-api.ts';
import type { Security, SecurityReport } from '../../protocol/requests/security.ts';
import { CertificateRules, widerAuthorities } from './certificate-rules.ts';
import type { Logger } from './logger.ts';

const FOLDER = 'tls';
const REVOKED = 'The certificate is revoked';
const REFUSED = 'The changed tls-cert is not in use';
/** Any client can present a certificate, so the log names only this many. */
const UNTRUSTED_LOGGED_MAX = 100;

export interface TlsOptions {
  readonly mode: TlsValues['tls-mode'];
  /** null: the process creates a self-signed certificate. */
  readonly files: { readonly certPath: string; readonly keyPath: string } | null;
  /** null: the process trusts its own certificate and the public authorities. */
  readonly caPath: string | null;
  readonly crlPath?: string | null;
  readonly clientAuth: TlsValues['tls-client-auth'];
}

export function tlsOptionsOf(values: TlsValues): TlsOptions {
  const { 'tls-mode': mode, 'tls-cert': certPath, 'tls-key': keyPath } = values;
  const files = certPath === null || keyPath === null ? null : { certPath, keyPath };
  const { 'tls-ca': caPath, 'tls-crl': crlPath, 'tls-client-auth': clientAuth } = values;
  return { mode, files, caPath, crlPath, clientAuth };
}

export interface NodeTlsOptions {
  readonly tls: TlsOptions;
  /** Data directory of a broker; null for a name server. */
  readonly directory: string | null;
  /** `host:port` under which others reach this process; peers use the first. */
  readonly addresses: readonly string[];
  /** Whether other brokers connect to this process. */
  readonly hasPeers?: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

export interface NodeTls {
  /** The acceptor for the ports; null if TLS is off. */
  readonly acceptor: ConnectionAcceptor | null;
  /** Returns null if the process has no certificate. */
  certificate(): CertificateReport | null;
  /** Call it once the data directory exists, to save a self-signed certificate there. */
  keep(): void;
  means(): Pick<SecurityReport, 'hasCertificate' | 'isNodeCertificate' | 'plainTo' | 'certificate'>;
  /** Overrides the settings for new connections. */
  require(modes: TlsModes): void;
  /** Refuses these certificates from now on, and ends their connections. */
  revoke(fingerprints: readonly string[]): void;
  /** Ends the connections in plain text that would no longer be admitted. */
  endPlainText(): void;
  close(): void;
}

type TlsModes = Pick<Security, 'tlsMode' | 'tlsClientAuth'>;

/** What changes while the process runs. */
interface Live {
  modes: TlsModes;
  /** Why the last handshake failed, by address. */
  readonly plainTo: Map<string, string>;
  /** Why peers refuse the certificate in use. */
  problem: string | undefined;
  readonly revocations: Revocations;
}

const NO_TLS: NodeTls = {
  acceptor: null,
  certificate: () => null,
  keep: () => {},
  means: () => ({ hasCertificate: false, isNodeCertificate: false, plainTo: [] }),
  require: () => {},
  revoke: () => {},
  endPlainText: () => {},
  close: () => {},
};

/** @throws FatalError when a file cannot be used, or peers would refuse the certificate */
export async function openNodeTls(options: NodeTlsOptions): Promise<NodeTls> {
  if (options.tls.mode === 'off') return NO_TLS;
  try {
    return await open(options);
  } catch (error) {
    if (!(error instanceof CertificateProblem)) throw error;
    throw new FatalError('badConfiguration', `Cannot serve TLS: ${error.message}`, {
      cause: error,
    });
  }
}

async function open(options: NodeTlsOptions): Promise<NodeTls> {
  const { tls, clock, logger } = options;
  const live: Live = {
    modes: { tlsMode: tls.mode, tlsClientAuth: tls.clientAuth },
    plainTo: new Map(),
    problem: undefined,
    revocations: await openRevocations(options),
  };
  const authorities = openAuthorities(options);
  const certificate = await openCertificate(options, authorities, live).catch((error: unknown) => {
    authorities?.close();
    live.revocations.close();
    throw error;
  });
  if ((tls.crlPath ?? null) !== null) matchLists(certificate, authorities, live);
  if (tls.files !== null) speakTls(options, certificate, authorities, live);
  const clientAuthorities = tls.clientAuth === 'off' ? null : authorities;
  const acceptor = openClientAcceptor(certificate, clientAuthorities, live, logger);
  const report = (): CertificateReport => {
    const { expiry } = certificate;
    const isEnding = expiry.expiresAtMs - clock.wallMs() < EXPIRY_WARNING_MS;
    const own = new X509Certificate(certificate.current.cert);
    const ofRevocation = live.revocations.has([own]) ? REVOKED : live.revocations.problem;
    const problem =
      certificate.refusal === null
        ? (live.problem ?? ofRevocation)
        : `${REFUSED}: ${certificate.refusal}`;
    const fingerprint = fingerprintOf(own);
    return { ...expiry, isEnding, fingerprint, ...(problem !== null && { problem }) };
  };
  return {
    acceptor,
    certificate: report,
    keep: () => certificate.keep(),
    means: () => ({
      hasCertificate: tls.files !== null,
      isNodeCertificate: tls.files !== null && namesNode(certificate),
      plainTo: [...live.plainTo.keys()],
      ...(tls.files !== null && { certificate: report() }),
    }),
    require: (modes) => {
      live.modes = modes;
    },
    revoke: (fingerprints) => live.revocations.add(fingerprints),
    endPlainText: acceptor.endPlainText,
    close: () => {
      live.revocations.close();
      certificate.close();
      authorities?.close();
    },
  };
}

/** Verifies the certificate now, and whenever it or the authorities change. @throws CertificateProblem */
async function openCertificate(
  options: NodeTlsOptions,
  authorities: AuthorityWatcher | null,
  live: Live,
): Promise<CertificateWatcher> {
  const { tls, clock, logger, hasPeers = false } = options;
  const [origin, isBroker] = [originOf(options), options.directory !== null];
  const onEvent = (event: CertificateEvent) => logCertificateEvent(logger, event);
  if (origin.kind !== 'files') return new CertificateWatcher({ origin, clock, onEvent });
  const rules = new CertificateRules({
    authorities: () => authorities?.current ?? null,
    modes: () => live.modes,
    hosts: hostsOf(options),
    isBroker,
    hasPeers,
    clock,
  });
  const certificate = new CertificateWatcher({
    origin,
    clock,
    onEvent,
    authorities,
    objectionTo: (next, current) => {
      // Both files may have been replaced together.
      authorities?.refresh();
      if (live.revocations.has([new X509Certificate(next.cert)])) return Promise.resolve(REVOKED);
      return rules.objectionTo(next, current);
    },
  });
  const verify = async (isStart: boolean): Promise<void> => {
    const [pair, trusted] = [certificate.current, authorities?.current];
    const verdict = await rules.verdictOn(pair);
    if (pair !== certificate.current || trusted !== authorities?.current) return;
    if (isStart && verdict?.isFatal === true)
      throw new CertificateProblem(`${origin.certPath}: ${verdict.why}`);
    live.problem = verdict?.why;
    if (verdict === null) return;
    const fields = { event: 'tls.certificate_untrusted', path: origin.certPath, why: verdict.why };
    logger.error(fields, 'Other nodes will refuse the certificate');
  };
  try {
    if (tls.clientAuth === 'nodes' && isBroker) requireNodeIdentity(certificate);
    await verify(true);
  } catch (error) {
    certificate.close();
    throw error;
  }
  // After the start, `verify` rejects only on a bug, which ends the process.
  for (const source of [certificate, authorities]) source?.onChange(() => void verify(false));
  return certificate;
}

function openClientAcceptor(
  certificate: CertificateSource,
  clientAuthorities: AuthoritySource | null,
  live: Live,
  logger: Logger,
): ConnectionAcceptor & Pick<NodeTls, 'endPlainText'> {
  const plainConnections = new Set<Socket>();
  const untrusted = new Set<string>();
  const acceptor = createTlsAcceptor({
    certificate,
    clientAuthorities,
    revocations: live.revocations,
    get takesPlainText() {
      return live.modes.tlsMode !== 'required';
    },
    onPlainText: (connection) => {
      plainConnections.add(connection);
      connection.once('close', () => plainConnections.delete(connection));
    },
    onUntrustedClient: (from, why) => {
      if (untrusted.has(why) || untrusted.size >= UNTRUSTED_LOGGED_MAX) return;
      untrusted.add(why);
      logger.warn(
        { event: 'tls.client_untrusted', from, why },
        "A client's certificate is ignored",
      );
    },
    onRefusedHandshake: (from, why) =>
      logger.debug({ event: 'tls.handshake_failed', from, why }, 'A TLS handshake failed'),
  });
  const endPlainText = (): void => {
    if (live.modes.tlsMode !== 'required') return;
    for (const connection of plainConnections) connection.destroy();
  };
  return { ...acceptor, endPlainText };
}

function hostsOf({ addresses }: NodeTlsOptions): readonly string[] {
  return addresses.map((address) => hostOf(address).replace(/^\[(.*)\]$/, '$1'));
}

function originOf(options: NodeTlsOptions): CertificateOrigin {
  const { tls, directory } = options;
  if (tls.files !== null) return { kind: 'files', ...tls.files };
  const folder = directory === null ? null : join(directory, FOLDER);
  return { kind: 'selfMade', folder, hosts: hostsOf(options) };
}

function namesNode({ current }: CertificateWatcher): boolean {
  return identityInAltNames(new X509Certificate(current.cert).subjectAltName)?.role === 'node';
}

/** Fails at the start, because otherwise every peer would refuse this node. */
function requireNodeIdentity(certificate: CertificateWatcher): void {
  if (namesNode(certificate)) return;
  throw new CertificateProblem(
    'tls-client-auth is nodes, but tls-cert is not a node certificate (no URI name mq-raft:node:NAME). Create one with: mq-raft cert issue NAME --host HOST',
  );
}

function openRevocations({ tls, clock, logger }: NodeTlsOptions): Promise<Revocations> {
  return Revocations.open({
    crlPath: tls.crlPath ?? null,
    clock,
    onChange: (count) =>
      logger.info({ event: 'tls.revocations_changed', count }, 'Refuses revoked certificates'),
    onUnmatched: (why) =>
      logger.warn({ event: 'tls.crl_unmatched', why }, 'A list in tls-crl may revoke nothing'),
    onRefused: (why) =>
      logger.error(
        { event: 'tls.crl_refused', why },
        'Cannot use the changed tls-crl: the previous list stays in use',
      ),
  });
}

/** Tells the revocations whose lists to expect, now and after each change. */
function matchLists(
  certificate: CertificateWatcher,
  authorities: AuthorityWatcher | null,
  { revocations }: Live,
): void {
  const trust = (): void =>
    revocations.trust([
      ...chainOfPem(certificate.current.cert, []).path,
      ...(authorities?.current ?? []).map((pem) => new X509Certificate(pem)),
    ]);
  trust();
  for (const source of [certificate, authorities]) source?.onChange(trust);
}

function openAuthorities({ tls, clock, logger }: NodeTlsOptions): AuthorityWatcher | null {
  if (tls.caPath === null) return null;
  const onRefused = (why: string): void =>
    logger.error(
      { event: 'tls.authorities_refused', why },
      'Cannot use the changed tls-ca: the previous authorities stay trusted',
    );
  const watcher = new AuthorityWatcher({ path: tls.caPath, clock, onRefused });
  const warnOfWider = (): void => {
    const authorities = widerAuthorities(watcher.current);
    if (authorities.length === 0 || tls.clientAuth === 'off') return;
    logger.warn(
      { event: 'tls.authorities_wide', authorities },
      'tls-ca has an intermediate and its issuer, so it also trusts all other authorities of that issuer. List only the intermediate',
    );
  };
  warnOfWider();
  watcher.onChange(() => {
    warnOfWider();
    const authorities = watcher.current.map((pem) => new X509Certificate(pem).subject);
    logger.info({ event: 'tls.authorities_changed', authorities }, 'Reloaded tls-ca');
  });
  return watcher;
}

/** Sets up TLS for outgoing connections. During a migration they fall back to plain text for nodes that have no TLS yet. */
function speakTls(
  { logger }: NodeTlsOptions,
  certificate: CertificateWatcher,
  authorities: AuthorityWatcher | null,
  live: Live,
): void {
  const plain = live.plainTo;
  const onPlainText = (address: string, why: string): void => {
    if (plain.get(address) === why) return;
    plain.set(address, why);
    logger.warn({ event: 'tls.plain_text', address, why }, 'Connected to a node without TLS');
  };
  let cached: SecureContext | null = null;
  for (const source of [certificate, authorities]) {
    source?.onChange(() => {
      cached = null;
    });
  }
  const context = (): SecureContext => {
    // The peer may already use a certificate from an authority added since the last poll.
    authorities?.refresh();
    const { cert, key } = certificate.current;
    cached ??= createSecureContext({ cert, key, ...peerTrust(cert, authorities?.current ?? null) });
    return cached;
  };
  setNodeCredentials(
    tlsChannelCredentials({
      context,
      revocations: live.revocations,
      onSecured: (address) => plain.delete(address),
      get onPlainText() {
        const { tlsMode, tlsClientAuth } = live.modes;
        return tlsMode === 'required' || tlsClientAuth === 'nodes' ? null : onPlainText;
      },
    }),
  );
}

function logCertificateEvent(logger: Logger, event: CertificateEvent): void {
  switch (event.kind) {
    case 'made': {
      const { folder, hosts } = event;
      logger.info(
        { event: 'tls.certificate_made', folder, hosts },
        'Created a self-signed TLS certificate',
      );
      return;
    }
    case 'notKept': {
      const { folder, why } = event;
      const fields = { event: 'tls.certificate_not_kept', folder, why };
      logger.warn(
        fields,
        'Cannot save the self-signed certificate: the next start creates a new one',
      );
      return;
    }
    case 'changed': {
      const expiresAt = new Date(event.expiresAtMs);
      logger.info({ event: 'tls.certificate_changed', expiresAt }, 'Uses another certificate');
      return;
    }
    case 'refused': {
      const fields = { event: 'tls.certificate_refused', why: event.why };
      logger.error(fields, 'The changed certificate cannot be used: the old one stays in use');
      return;
    }
    case 'expiring': {
      const [expiresAt, { authority }] = [new Date(event.expiresAtMs), event];
      const fields = { event: 'tls.certificate_expiring', expiresAt, authority };
      logger.warn(fields, 'The certificate expires soon');
      return;
    }
    default:
      unreachable(event);
  }
}
