/** The code flow with PKCE, the device flow and the check of ID tokens, by `openid-client` and `jose`. */
import { SECOND_MS } from '../../../base/durations.ts';
import {
  type CodeFlowSecrets,
  type DeviceCode,
  type IdentityProvider,
  type ProviderClient,
  ProviderError,
  type VerifiedClaims,
} from '../../identity-provider.ts';
import { createRemoteJWKSet, joseErrors, joseFetch, jwtVerify, openid } from './oidc-libraries.ts';
import { FETCH_FAILED, providerFetch } from './provider-fetch.ts';

const PROVIDER_REQUEST_MS_MAX = 4_000;
/** An ID token is exchanged as soon as it is issued. This limits the use of one that leaks. */
const ID_TOKEN_AGE_MS_MAX = 120_000;
/** Entra ID dates `iat` back by this much. Its tokens name a tenant in `tid`. */
const ENTRA_BACKDATING_MS = 300_000;
/** How far the provider's clock may differ from ours. */
const PROVIDER_SKEW_MS_MAX = 30_000;
/** Providers do not choose how long our messages are. */
const PROVIDER_TEXT_LENGTH_MAX = 300;

export async function discover(client: ProviderClient): Promise<IdentityProvider> {
  const issuer = new URL(client.issuer);
  const options = {
    timeout: PROVIDER_REQUEST_MS_MAX / SECOND_MS,
    // The setting allows http only on loopback.
    execute: issuer.protocol === 'http:' ? [openid.allowInsecureRequests] : [],
    [openid.customFetch]: providerFetch,
  };
  const { clientId, clientSecret } = client;
  const proof = clientSecret === undefined ? openid.None() : openid.ClientSecretPost(clientSecret);
  const config = await asking('unavailable', () =>
    openid.discovery(issuer, clientId, undefined, proof, options),
  );
  return new OidcClient(client, config);
}

class OidcClient implements IdentityProvider {
  readonly #clientIds: string[];
  readonly #hasSecret: boolean;
  readonly #config: openid.Configuration;
  readonly #scope: string;
  readonly #keys: ReturnType<typeof createRemoteJWKSet>;

  constructor(client: ProviderClient, config: openid.Configuration) {
    const { claim, clientId, issuer, otherClientId = clientId } = client;
    const { jwks_uri: keysUrl = '', scopes_supported: scopes = [] } = config.serverMetadata();
    const protocol = URL.canParse(keysUrl) ? new URL(keysUrl).protocol : '';
    if (protocol !== 'https:' && protocol !== new URL(issuer).protocol)
      throw new ProviderError('unavailable', 'its metadata has no https jwks_uri');
    this.#clientIds = [clientId, otherClientId];
    this.#hasSecret = client.clientSecret !== undefined;
    this.#config = config;
    const deviceUrl = config.serverMetadata().device_authorization_endpoint;
    config[openid.customFetch] = async (url, asked) => {
      const answer = await providerFetch(url, asked);
      return url === deviceUrl && answer.ok ? withVerificationUri(answer) : answer;
    };
    const further = scopes.includes(claim) ? [claim] : [];
    this.#scope = [...new Set(['openid', 'profile', 'email', ...further])].join(' ');
    this.#keys = createRemoteJWKSet(new URL(keysUrl), {
      timeoutDuration: PROVIDER_REQUEST_MS_MAX,
      [joseFetch]: providerFetch,
    });
  }

  async verify(idToken: string, nowMs: number): Promise<VerifiedClaims> {
    if (!this.#keys.fresh) await asking('unavailable', () => this.#keys.reload());
    const { payload } = await asking('refused', () =>
      jwtVerify(idToken, this.#keys, {
        issuer: this.#config.serverMetadata().issuer,
        audience: this.#clientIds,
        requiredClaims: ['sub', 'exp'],
        currentDate: new Date(nowMs),
        maxTokenAge: (ID_TOKEN_AGE_MS_MAX + ENTRA_BACKDATING_MS) / SECOND_MS,
        clockTolerance: PROVIDER_SKEW_MS_MAX / SECOND_MS,
      }),
    );
    const ageMs = nowMs - Number(payload.iat) * SECOND_MS;
    if (payload['tid'] === undefined && ageMs > ID_TOKEN_AGE_MS_MAX + PROVIDER_SKEW_MS_MAX)
      throw new ProviderError('refused', 'the token is too old ("iat" claim)');
    // Another application's token can list us among its audiences.
    if (!this.#clientIds.some((each) => each === (payload['azp'] ?? each)))
      throw new ProviderError('refused', 'the token was issued to another client ("azp" claim)');
    // Keycloak (`typ`), Entra ID and Okta (`scp`) sign access tokens in the same way, and they are passed to other services.
    if (payload['typ'] === 'Bearer' || payload['scp'] !== undefined)
      throw new ProviderError('refused', 'it is an access token, not an ID token');
    return { ...payload, sub: String(payload.sub) };
  }

  beginCodeFlow(redirectUrl: string): Promise<CodeFlowSecrets & { readonly url: string }> {
    return asking('unavailable', async () => {
      const [state, nonce] = [openid.randomState(), openid.randomNonce()];
      const { verifier, challenge } = await newPkce();
      const asked = { redirect_uri: redirectUrl, scope: this.#scope, state, nonce, ...challenge };
      return {
        state,
        nonce,
        verifier,
        url: openid.buildAuthorizationUrl(this.#config, asked).href,
      };
    });
  }

  async endCodeFlow(callbackUrl: string, secrets: CodeFlowSecrets): Promise<string> {
    const tokens = await asking('refused', () =>
      openid.authorizationCodeGrant(this.#config, new URL(callbackUrl), {
        pkceCodeVerifier: secrets.verifier,
        expectedState: secrets.state,
        expectedNonce: secrets.nonce,
      }),
    );
    return idTokenOf(tokens);
  }

  async runDeviceFlow(show: (code: DeviceCode) => void, signal: AbortSignal): Promise<string> {
    const config = this.#config;
    if (config.serverMetadata().device_authorization_endpoint === undefined)
      throw new ProviderError('refused', 'it does not offer the device flow');
    // Keycloak demands PKCE here too, of a client that needs it for the code flow. Google takes a secret instead.
    const pkce = this.#hasSecret ? null : await newPkce();
    const begun = await asking('refused', () =>
      openid.initiateDeviceAuthorization(config, { scope: this.#scope, ...pkce?.challenge }),
    );
    show({ url: begun.verification_uri_complete ?? begun.verification_uri, code: begun.user_code });
    const until = AbortSignal.any([signal, AbortSignal.timeout(begun.expires_in * SECOND_MS)]);
    const poll = () =>
      openid.pollDeviceAuthorizationGrant(
        config,
        begun,
        pkce === null ? {} : { code_verifier: pkce.verifier },
        { signal: until },
      );
    try {
      return idTokenOf(await asking('refused', poll));
    } catch (error) {
      signal.throwIfAborted();
      if (!until.aborted) throw error;
      throw new ProviderError('refused', 'the code was not confirmed in time', { cause: error });
    }
  }
}

/** Google names the field `verification_url`, as a draft of RFC 8628 did. */
async function withVerificationUri(answer: Response): Promise<Response> {
  const fields: Record<string, unknown> = Object(await answer.json());
  return Response.json({ verification_uri: fields['verification_url'], ...fields });
}

async function newPkce() {
  const verifier = openid.randomPKCECodeVerifier();
  const hash = await openid.calculatePKCECodeChallenge(verifier);
  return { verifier, challenge: { code_challenge: hash, code_challenge_method: 'S256' } };
}

function idTokenOf({ id_token: idToken }: openid.TokenEndpointResponse): string {
  if (idToken === undefined) throw new ProviderError('refused', 'its answer has no ID token');
  return idToken;
}

/**
 * The libraries report odd input and odd answers with errors of many classes, among them TypeError.
 *
 * @param kind what a failure means, unless the provider was not reached
 */
async function asking<T>(kind: ProviderError['kind'], ask: () => Promise<T>): Promise<T> {
  try {
    return await ask();
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const why = clauseOf(error).replace(/\p{C}/gu, ' ').slice(0, PROVIDER_TEXT_LENGTH_MAX);
    throw new ProviderError(isUnreached(error) ? 'unavailable' : kind, why, { cause: error });
  }
}

function isUnreached(error: Error): boolean {
  if (error instanceof joseErrors.JWKSTimeout || error.message === FETCH_FAILED) return true;
  return error instanceof openid.ClientError && error.code === 'OAUTH_TIMEOUT';
}

function clauseOf(error: Error): string {
  if (
    error instanceof openid.ResponseBodyError ||
    error instanceof openid.AuthorizationResponseError
  )
    return [error.error, error.error_description].filter(Boolean).join(': ');
  const { cause, message } = error;
  if (cause instanceof Response) return `${message}: ${cause.status}`;
  return cause instanceof Error && cause.message !== '' ? `${message}: ${cause.message}` : message;
}
