/**
 * Sign-in through OpenID Connect. It turns the provider's ID token into one of our tokens, with the person's name on it.
 * No later request needs the provider.
 */
import type { Clock } from '../../../io/clock.ts';
import {
  type CodeFlowSecrets,
  type DiscoverProvider,
  type IdentityProvider,
  type ProviderClient,
  ProviderError,
  type VerifiedClaims,
} from '../../../io/identity-provider.ts';
import type { SettingValues } from '../../../protocol/cluster-settings.ts';
import { brokerError } from '../../../protocol/failures/errors.ts';
import {
  PERSON_LENGTH_MAX,
  TOKEN_VALIDITY_MS_DEFAULT,
} from '../../../protocol/security/access-token.ts';
import {
  NO_CLIENT_SECRET,
  NO_ISSUER,
  parseMappedUsers,
  SAME_CLIENT,
} from '../../../protocol/security/oidc-settings.ts';
import { BrokerError } from '../../common/broker-api.ts';
import type { AccessGate } from './access-gate.ts';
import type { UserPrincipal } from './authenticator.ts';
import { ACCESS_LIMITS as LIMITS } from './limits.ts';

export interface PeopleOptions {
  readonly access: AccessGate;
  readonly settings: () => SettingValues;
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs'>;
  readonly discoverProvider: DiscoverProvider;
}

/** The command line brings an ID token, and a browser the address to which the provider has sent it back. */
export type ProviderProof =
  { readonly idToken: string } | (CodeFlowSecrets & { readonly callbackUrl: string });

export interface SignedIn {
  readonly token: string;
  readonly principal: UserPrincipal & { readonly person: string; readonly expiresAtMs: number };
}

interface Lookup {
  readonly of: string;
  readonly provider: Promise<IdentityProvider>;
  freshUntilMs: number;
}

const SIGN_IN = { kind: 'signIn' };

/** Invariant: the only state is the last lookup at the provider. Sign-ins themselves are kept in the tokens. */
export class People {
  readonly #options: PeopleOptions;
  #lookup: Lookup | null = null;

  constructor(options: PeopleOptions) {
    this.#options = options;
  }

  get hasProvider(): boolean {
    return this.#options.settings()['oidc-issuer'] !== NO_ISSUER;
  }

  /** For the command line. Anybody may ask for it. @throws BrokerError unsupported */
  deviceClient(): ProviderClient {
    const { otherClientId: clientId, ...shared } = this.#client();
    if (clientId === undefined) return shared;
    const clientSecret = this.#options.settings()['oidc-device-client-secret'];
    return { ...shared, clientId, ...(clientSecret !== NO_CLIENT_SECRET && { clientSecret }) };
  }

  #client(): ProviderClient {
    if (!this.hasProvider) throw brokerError('noProvider');
    const settings = this.#options.settings();
    const { 'oidc-issuer': issuer, 'oidc-client-id': clientId, 'oidc-claim': claim } = settings;
    const otherClientId = settings['oidc-device-client-id'];
    return { issuer, clientId, claim, ...(otherClientId !== SAME_CLIENT && { otherClientId }) };
  }

  /** @throws BrokerError unsupported, timeout */
  beginCodeFlow(redirectUrl: string): ReturnType<IdentityProvider['beginCodeFlow']> {
    return this.#asking((provider) => provider.beginCodeFlow(redirectUrl));
  }

  /**
   * Audits the outcome.
   *
   * @param from the caller's IP address
   * @throws BrokerError unauthenticated, forbidden, unsupported, timeout
   */
  async signIn(proof: ProviderProof, from: string): Promise<SignedIn> {
    const { access, clock } = this.#options;
    try {
      const claims = await this.#asking(async (provider) => {
        const idToken =
          'idToken' in proof ? proof.idToken : await provider.endCodeFlow(proof.callbackUrl, proof);
        return provider.verify(idToken, clock.wallMs());
      });
      const signedIn = this.#tokenFor(claims, from);
      // People can change their names at some providers. The subject stays.
      const request = { ...SIGN_IN, subject: claims.sub };
      await access.audit.record(signedIn.principal, request, 'done');
      return signedIn;
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return access.refuse({ kind: 'nobody', from, why: error }, SIGN_IN, error);
    }
  }

  #tokenFor(claims: VerifiedClaims, from: string): SignedIn {
    const { access, clock, settings } = this.#options;
    // All nodes accept the token, so it must not rest on the settings of one that is cut off.
    const { staleness } = access;
    if (staleness !== null) throw staleness;
    const [person, { claim }] = [personOf(claims), this.#client()];
    const values = valuesOf(claims, claim);
    if (values.length === 0) throw brokerError('claimMissing', { person, claim });
    const mapped = parseMappedUsers(settings()['oidc-users']) ?? [];
    const user = mapped.find(({ value }) => values.includes(value))?.user;
    if (user === undefined) throw brokerError('personUnmapped', { person, claim });
    const expiresAtMs = clock.wallMs() + TOKEN_VALIDITY_MS_DEFAULT;
    const issued = access.issueToken({ user, person, expiresAtMs }, from);
    if (issued === null) throw brokerError('personWithoutUser', { person, user });
    return { token: issued.token, principal: { ...issued.principal, person, expiresAtMs } };
  }

  async #asking<T>(ask: (provider: IdentityProvider) => Promise<T>): Promise<T> {
    const client = this.#client();
    try {
      return await ask(await this.#providerOf(client));
    } catch (error) {
      if (!(error instanceof ProviderError)) throw error;
      const [reason, why] = [
        error.kind === 'refused' ? 'signInRefused' : 'providerUnavailable',
        error.message,
      ] as const;
      throw brokerError(reason, { issuer: client.issuer, why }, { cause: error });
    }
  }

  /** Sign-ins are rare, so each reads the provider's current keys. Those that come together share one lookup. */
  #providerOf(client: ProviderClient): Promise<IdentityProvider> {
    const { clock, discoverProvider } = this.#options;
    const [of, last] = [JSON.stringify(client), this.#lookup];
    if (last?.of === of && clock.monotonicMs() < last.freshUntilMs) return last.provider;
    const provider = discoverProvider(client).finally(() => {
      lookup.freshUntilMs = clock.monotonicMs() + LIMITS.providerLookupPauseMs;
    });
    const lookup: Lookup = { of, provider, freshUntilMs: Number.POSITIVE_INFINITY };
    this.#lookup = lookup;
    return provider;
  }
}

/** Control characters would let a name forge lines on a terminal. */
function personOf(claims: VerifiedClaims): string {
  const [name = claims.sub] = [claims['preferred_username'], claims['email']].filter(
    (each): each is string => typeof each === 'string' && each !== '',
  );
  return name.slice(0, PERSON_LENGTH_MAX).replace(/[\p{C}\u2028\u2029]/gu, '\ufffd') || '?';
}

/** Dots lead into objects, as in `realm_access.roles`, unless a claim has the whole name. */
function valuesOf(claims: VerifiedClaims, claim: string): readonly unknown[] {
  // At some providers, anybody can enter any address.
  if (claim === 'email' && claims['email_verified'] !== true) return [];
  const path = Object.hasOwn(claims, claim) ? [claim] : claim.split('.');
  const found = path.reduce<unknown>(
    (parent, name) => new Map(Object.entries(parent ?? {})).get(name),
    claims,
  );
  return [found ?? []].flat();
}
