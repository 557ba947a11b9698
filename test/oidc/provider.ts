/** A real OpenID Connect provider on loopback, whose signing key the test holds. Any password signs a person in. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { createRequire } from 'node:module';
import type { AddressInfo } from 'node:net';
import { type CryptoKey, exportJWK, generateKeyPair, SignJWT } from 'jose';

export const CLIENT_ID = 'mq-raft';
export const MARKUP = '<img src=x onerror=alert(1)>';

const PEOPLE: Readonly<Record<string, object>> = {
  alice: { preferred_username: 'alice', groups: ['staff', 'mq-admins'] },
  mallory: { preferred_username: MARKUP, groups: ['mq-admins'] },
  visitor: { preferred_username: 'visitor', groups: ['staff'] },
};

export interface SigningKey {
  readonly kid: string;
  readonly privateKey: CryptoKey;
}

export async function newSigningKey(): Promise<SigningKey> {
  const { privateKey } = await generateKeyPair('ES256', { extractable: true });
  return { kid: randomUUID(), privateKey };
}

export class TestProvider {
  issuer = '';
  key!: SigningKey;
  requestCount = 0;
  readonly #redirectUrls: readonly string[];
  readonly #server = createServer((request, response) => {
    this.requestCount++;
    this.#answer?.(request, response);
  });
  #answer: RequestListener | null = null;

  private constructor(redirectUrls: readonly string[]) {
    this.#redirectUrls = redirectUrls;
  }

  static async start(redirectUrls = ['http://127.0.0.1/']): Promise<TestProvider> {
    const provider = new TestProvider(redirectUrls);
    await once(provider.#server.listen(0, '127.0.0.1'), 'listening');
    // For a browser this is another site than the brokers' 127.0.0.1, as in production.
    provider.issuer = `http://localhost:${(provider.#server.address() as AddressInfo).port}`;
    await provider.rotateKey();
    return provider;
  }

  /** The old key is withdrawn at once. */
  async rotateKey(): Promise<void> {
    this.key = await newSigningKey();
    // The package has no types.
    const { Provider } = await import(createRequire(import.meta.url).resolve('oidc-provider'));
    const client = {
      client_id: CLIENT_ID,
      token_endpoint_auth_method: 'none',
      id_token_signed_response_alg: 'ES256',
      grant_types: ['authorization_code', 'urn:ietf:params:oauth:grant-type:device_code'],
      redirect_uris: this.#redirectUrls,
    };
    const lifetimes = ['AccessToken', 'DeviceCode', 'Grant', 'IdToken', 'Interaction', 'Session'];
    this.#answer = new Provider(this.issuer, {
      clients: [client],
      jwks: { keys: [{ ...(await exportJWK(this.key.privateKey)), kid: this.key.kid }] },
      cookies: { keys: ['of this test'] },
      claims: { openid: ['sub'], profile: ['preferred_username'], groups: ['groups'] },
      conformIdTokenClaims: false,
      features: { deviceFlow: { enabled: true } },
      ttl: Object.fromEntries(lifetimes.map((name) => [name, 600])),
      findAccount: (_context: unknown, sub: string) => ({
        accountId: sub,
        claims: () => ({ sub, ...PEOPLE[sub] }),
      }),
    }).callback();
  }

  /** An ID token of alice that is valid at this time, unless the claims say otherwise. */
  idToken(nowMs: number, claims: object = {}, { kid, privateKey } = this.key): Promise<string> {
    const iat = Math.floor(nowMs / 1_000);
    const standard = { iss: this.issuer, aud: CLIENT_ID, sub: 'id-1', iat, exp: iat + 600 };
    return new SignJWT({ ...standard, ...PEOPLE['alice'], ...claims })
      .setProtectedHeader({ alg: 'ES256', kid })
      .sign(privateKey);
  }

  async close(): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeAllConnections();
    await closed;
  }
}
