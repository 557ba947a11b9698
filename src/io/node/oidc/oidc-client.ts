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
import { createRemoteJWKSet, joseErrors, jwtVerify, openid } from './oidc-libraries.ts';

const PROVIDER_REQUEST_MS_MAX = 4_000;
/** An ID token is exchanged as soon as it is issued. This limits the use of one that leaks. */
const ID_TOKEN_AGE_MS_MAX = 120_000;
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
  };
  const config = await asking('unavailable', () =>
    openid.discovery(issuer, client.clientId, undefined, openid.None(), options),
  );
  return new OidcClient(client, config);
}

class OidcClient implements IdentityProvider {
  readonly #clientId: string;
  readonly #config: openid.Configuration;
  readonly #scope: string;
  readonly #keys: ReturnType<typeof createRemoteJWKSet>;

  constructor({ claim, clientId, issuer }: ProviderClient, config: openid.Configuration) {
    const { jwks_uri: keysUrl = '', scopes_supported: scopes = [] } = config.serverMetadata();
    const protocol = URL.canParse(keysUrl) ? new URL(keysUrl).protocol : '';
    if (protocol !== 'https:' && protocol !== new URL(issuer).protocol)
      throw new ProviderError('unavailable', 'its metadata has no https jwks_uri');
    this.#clientId = clientId;
    this.#config = config;
    const further = scopes.includes(claim) ? [claim] : [];
    this.#scope = [...new Set(['openid', 'profile', 'email', ...further])].join(' ');
    this.#keys = createRemoteJWKSet(new URL(keysUrl), { timeoutDuration: PROVIDER_REQUEST_MS_MAX });
  }

  async verify(idToken: string, nowMs: number): Promise<VerifiedClaims> {
    if (!this.#keys.fresh) await asking('unavailable', () => this.#keys.reload());
    const { payload } = await asking('refused', () =>
      jwtVerify(idToken, this.#keys, {
        issuer: this.#config.serverMetadata().issuer,
        audience: this.#clientId,
        requiredClaims: ['sub', 'exp'],
        currentDate: new Date(nowMs),
        maxTokenAge: ID_TOKEN_AGE_MS_MAX / SECOND_MS,
        clockTolerance: PROVIDER_SKEW_MS_MAX / SECOND_MS,
      }),
    );
    // Another application's token can list us among its audiences.
    if ((payload['azp'] ?? this.#clientId) !== this.#clientId)
      throw new ProviderError('refused', 'the token was issued to another client ("azp" claim)');
    // Keycloak signs access tokens in the same way, and they are passed to other services.
    if (payload['typ'] === 'Bearer')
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
    // Keycloak demands PKCE here too, of a client that needs it for the code flow. Others ignore it.
    const { verifier, challenge } = await newPkce();
    const begun = await asking('refused', () =>
      openid.initiateDeviceAuthorization(config, { scope: this.#scope, ...challenge }),
    );
    show({ url: begun.verification_uri_complete ?? begun.verification_uri, code: begun.user_code });
    const until = AbortSignal.any([signal, AbortSignal.timeout(begun.expires_in * SECOND_MS)]);
    const poll = () =>
      openid.pollDeviceAuthorizationGrant(
        config,
        begun,
        { code_verifier: verifier },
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
  if (error instanceof joseErrors.JWKSTimeout || error.message === 'fetch failed') return true;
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
