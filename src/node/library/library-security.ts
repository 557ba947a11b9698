/** The identity and the TLS settings that an application gives to `connect`. */

import { createSecureContext } from 'node:tls';
import { type ChannelCredentials, credentials } from '@grpc/grpc-js';
import { nonAsciiIn } from '../../base/odd-characters.ts';
import { chainOfPem, expiryOf, trustIn } from '../../io/certificate-chain.ts';
import type { Clock } from '../../io/clock.ts';
import {
  CertificateProblem,
  type PemFile,
  readAuthorities,
  readCertificatePair,
} from '../../io/node/tls/certificate-pair.ts';
import { tlsChannelCredentials } from '../../io/node/tls/tls-channel.ts';
import type { Signer } from '../../io/node-channel.ts';
import { parseToken } from '../../protocol/security/access-token.ts';
import { AUTHORIZATION_HEADER, signedHeaders } from '../../protocol/security/signature.ts';

/** Keys from `mq-raft user add`, or a token from `mq-raft user token`. */
export type ClientCredentials =
  { readonly accessKey: string; readonly secretKey: string } | { readonly token: string };

export interface SecurityOptions {
  /** Default: anonymous, or the user of `cert`. */
  readonly credentials?: ClientCredentials;
  /** PEM of the authority that signed the certificates of the nodes. Turns TLS on. */
  readonly ca?: Buffer | string;
  /** PEM of a client certificate, from `mq-raft cert issue NAME --role user`. Turns TLS on. */
  readonly cert?: Buffer | string;
  /** PEM of the certificate's private key. Default: it is in `cert`. */
  readonly key?: Buffer | string;
  /** Turns TLS on without `ca`, for nodes with certificates of a public authority. */
  readonly tls?: boolean;
}

/** @throws TypeError @internal */
export function signerOf({ credentials: given }: SecurityOptions, clock: Clock): Signer {
  if (given == null) return () => ({});
  const textOf = (name: string): string => {
    const value: unknown = Reflect.get(Object(given), name);
    return typeof value === 'string' ? value : '';
  };
  const [user, secret, token] = [textOf('accessKey'), textOf('secretKey'), textOf('token').trim()];
  if (token !== '' && user === '' && secret === '') {
    if (parseToken(token) === null) throw new TypeError('connect: the token is not complete');
    return () => ({ [AUTHORIZATION_HEADER]: `Bearer ${token}` });
  }
  if (user === '' || secret === '' || token !== '') {
    const forms = 'either { accessKey, secretKey } or { token }, and none of them empty';
    throw new TypeError(`connect: credentials must be ${forms}`);
  }
  const odd = nonAsciiIn(user);
  if (odd !== null) throw new TypeError(`connect: accessKey has ${odd}`);
  return () => signedHeaders({ user, secret }, clock.wallMs());
}

/** The TLS credentials of grpc-js cannot reach a node by its IP address on Node 26. @throws TypeError @internal */
export function channelCredentialsOf(options: SecurityOptions, clock: Clock): ChannelCredentials {
  const { ca, tls } = options;
  const cert = options.cert ?? undefined;
  const key = options.key ?? cert;
  if (cert === undefined && key !== undefined) throw new TypeError('connect: key needs cert');
  if (ca === undefined && cert === undefined && !tls) return credentials.createInsecure();
  try {
    const pair =
      cert === undefined ? null : readCertificatePair(pemOf('cert', cert), pemOf('key', key));
    const authorities = ca ? readAuthorities(pemOf('ca', ca)) : null;
    const expiry = pair === null ? null : expiryOf(chainOfPem(pair.cert, authorities ?? []));
    if (expiry !== null && expiry.expiresAtMs < clock.wallMs()) {
      const whose = expiry.authority === undefined ? '' : `the authority "${expiry.authority}" of `;
      throw new TypeError(`connect: ${whose}cert has expired`);
    }
    const context = createSecureContext({ ...pair, ...(authorities && trustIn(authorities)) });
    return tlsChannelCredentials({ context: () => context, onPlainText: null });
  } catch (error) {
    if (!(error instanceof CertificateProblem)) throw error;
    throw new TypeError(`connect: ${error.message}`, { cause: error });
  }
}

/** Also accepts a list, as `node:tls` does. */
function pemOf(name: string, contents: Buffer | string | undefined): PemFile {
  const parts = [contents ?? []].flat().flatMap((part) => [Buffer.from(part), Buffer.from('\n')]);
  if (typeof contents === 'string' && !contents.includes('-----BEGIN '))
    throw new TypeError(`connect: ${name} must be the contents of a PEM file, not its path`);
  return { path: `the option ${name}`, bytes: Buffer.concat(parts) };
}
