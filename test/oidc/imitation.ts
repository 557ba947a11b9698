/**
 * Imitations of four providers on loopback, each with what sets it apart from test/oidc/provider.ts. The person signs in
 * at once, and confirms a device code after the first poll.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { TestContext } from 'node:test';
import { exportJWK, generateKeyPair, SignJWT } from 'jose';
import type { CertificatePair } from '../../src/io/x509.ts';

interface Client {
  readonly id: string;
  readonly secret?: string;
}

export interface Dialect {
  /** Of the issuer. */
  readonly path: string;
  /** A request for another scope is refused. */
  readonly scopes: readonly string[];
  readonly page: Client;
  readonly device: Client;
  readonly addressField: 'verification_uri' | 'verification_url';
  readonly pendingStatus: number;
  /** `unknown`: its documents do not have the parameters, so the imitation refuses them. */
  readonly devicePkce: 'required' | 'ignored' | 'unknown';
  claims(nowSeconds: number, clientId: string, scopes: readonly string[]): object;
}

const TENANT = '11111111-2222-3333-4444-555555555555';
const STANDARD = {
  scopes: ['openid', 'profile', 'email'],
  page: { id: 'mq-raft' },
  device: { id: 'mq-raft' },
  addressField: 'verification_uri',
  pendingStatus: 400,
  devicePkce: 'ignored',
} as const;

export const DIALECTS = {
  // Microsoft, "ID token claims reference". A redirect of the platform Web needs the secret (AADSTS7000218).
  'Entra ID': {
    ...STANDARD,
    path: `/${TENANT}/v2.0`,
    page: { id: 'mq-raft', secret: 'of~the.page' },
    claims: (now) => ({
      iat: now - 300,
      nbf: now - 300,
      tid: TENANT,
      ver: '2.0',
      preferred_username: 'alice',
      roles: ['mq-admins'],
    }),
  },
  // Google, "OpenID Connect" and "OAuth 2.0 for TV and Limited-Input Device Applications". Each flow has its type of client.
  Google: {
    ...STANDARD,
    path: '',
    page: { id: 'web.apps.example', secret: 'of-the-page' },
    device: { id: 'tv.apps.example', secret: 'of-the-device' },
    addressField: 'verification_url',
    pendingStatus: 428,
    devicePkce: 'unknown',
    claims: (_, azp) => ({ azp, email: 'alice', email_verified: true, hd: 'mq-admins' }),
  },
  // Okta, "Customize tokens returned from Okta with a groups claim": the claim needs the scope.
  Okta: {
    ...STANDARD,
    path: '',
    scopes: [...STANDARD.scopes, 'groups'],
    claims: (_, __, scopes) => ({
      ver: 1,
      preferred_username: 'alice',
      ...(scopes.includes('groups') && { groups: ['Everyone', 'mq-admins'] }),
    }),
  },
  // Keycloak, issue 9710: a client that must use PKCE must do so in both flows. It has no scope `groups`.
  Keycloak: {
    ...STANDARD,
    path: '/realms/staff',
    devicePkce: 'required',
    claims: (_, azp) => ({ azp, typ: 'ID', preferred_username: 'alice', groups: ['/mq-admins'] }),
  },
} as const satisfies Record<string, Dialect>;

type Answer = readonly [status: number, body: object];
const refusal = (error: string, status = 400): Answer => [status, { error }];
let signingKeys: ReturnType<typeof generateKeyPair> | null = null;

/** @returns the issuer */
export async function imitate(t: TestContext, dialect: Dialect, tls?: CertificatePair) {
  signingKeys ??= generateKeyPair('RS256');
  const { privateKey, publicKey } = await signingKeys;
  let begun = new URLSearchParams();
  let isConfirmed = false;

  const begin = (form: URLSearchParams, client: Client, answer: object): Answer => {
    if (form.get('client_id') !== client.id) return refusal('invalid_client', 401);
    const scopes = form.get('scope')?.split(' ') ?? [];
    if (!scopes.every((each) => dialect.scopes.includes(each))) return refusal('invalid_scope');
    [begun, isConfirmed] = [form, false];
    return [200, answer];
  };
  const token = async (form: URLSearchParams): Promise<Answer> => {
    const isDevice = form.has('device_code');
    const { id, secret = null } = isDevice ? dialect.device : dialect.page;
    if (form.get('client_id') !== id || form.get('client_secret') !== secret)
      return refusal('invalid_client', 401);
    const pkce = isDevice ? dialect.devicePkce : 'required';
    const hash = createHash('sha256').update(form.get('code_verifier') ?? '');
    if (pkce === 'required' && hash.digest('base64url') !== begun.get('code_challenge'))
      return refusal('invalid_grant');
    if (pkce === 'unknown' && form.has('code_verifier')) return refusal('invalid_grant');
    if (isDevice && !isConfirmed) {
      isConfirmed = true;
      return refusal('authorization_pending', dialect.pendingStatus);
    }
    const iat = Math.floor(Date.now() / 1_000);
    const idToken = await new SignJWT({
      iss: issuer,
      aud: id,
      sub: 'id-1',
      iat,
      exp: iat + 3_600,
      ...(begun.has('nonce') && { nonce: begun.get('nonce') }),
      ...dialect.claims(iat, id, begun.get('scope')?.split(' ') ?? []),
    })
      .setProtectedHeader({ alg: 'RS256', kid: 'one' })
      .sign(privateKey);
    return [200, { access_token: 'opaque', token_type: 'Bearer', id_token: idToken }];
  };
  const answerTo = async (request: IncomingMessage): Promise<Answer> => {
    const { pathname, searchParams } = new URL(request.url ?? '', origin);
    const form = new URLSearchParams(await text(request));
    if (pathname === '/token') return token(form);
    if (pathname === '/keys')
      return [200, { keys: [{ ...(await exportJWK(publicKey)), kid: 'one' }] }];
    if (pathname === '/authorize') {
      const back = `${searchParams.get('redirect_uri')}?code=c&state=${searchParams.get('state')}`;
      return begin(searchParams, dialect.page, { back });
    }
    if (pathname === '/device') {
      const code = { device_code: 'd', user_code: 'ABCD', expires_in: 60, interval: 0.001 };
      return begin(form, dialect.device, { ...code, [dialect.addressField]: `${origin}/confirm` });
    }
    if (pathname !== `${dialect.path}/.well-known/openid-configuration`) return [404, {}];
    const metadata = {
      issuer,
      authorization_endpoint: `${origin}/authorize`,
      device_authorization_endpoint: `${origin}/device`,
      token_endpoint: `${origin}/token`,
      jwks_uri: `${origin}/keys`,
      scopes_supported: dialect.scopes,
    };
    return [200, metadata];
  };
  const serve = async (request: IncomingMessage, response: ServerResponse) => {
    const [status, body] = await answerTo(request);
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  };
  const server = tls === undefined ? createServer(serve) : createHttpsServer(tls, serve);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const origin = `http${tls ? 's' : ''}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const issuer = origin + dialect.path;
  return issuer;
}
