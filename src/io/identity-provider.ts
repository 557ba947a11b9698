/** An OpenID Connect provider, as one of its clients sees it. Every promise here rejects with ProviderError. */

export interface ProviderClient {
  readonly issuer: string;
  readonly clientId: string;
  readonly clientSecret?: string | undefined;
  /** Another client of ours, whose ID tokens count too. */
  readonly otherClientId?: string;
  /** The claim that decides a person's user. It is also requested as a scope, if the provider has one of that name. */
  readonly claim: string;
}

/** What a browser keeps while it visits the provider. */
export interface CodeFlowSecrets {
  readonly state: string;
  readonly nonce: string;
  readonly verifier: string;
}

export interface DeviceCode {
  readonly url: string;
  readonly code: string;
}

export interface VerifiedClaims {
  readonly sub: string;
  readonly [name: string]: unknown;
}

export interface IdentityProvider {
  /** Checks the signature, the issuer, the audience and the age of an ID token. */
  verify(idToken: string, nowMs: number): Promise<VerifiedClaims>;
  beginCodeFlow(redirectUrl: string): Promise<CodeFlowSecrets & { readonly url: string }>;
  /** @param callbackUrl where the provider has sent the browser @returns an ID token */
  endCodeFlow(callbackUrl: string, secrets: CodeFlowSecrets): Promise<string>;
  /** Waits until the person has confirmed the code. @returns an ID token */
  runDeviceFlow(show: (code: DeviceCode) => void, signal: AbortSignal): Promise<string>;
}

/** Reads the provider's metadata. */
export type DiscoverProvider = (client: ProviderClient) => Promise<IdentityProvider>;

/** `message` is a clause. */
export class ProviderError extends Error {
  override readonly name = 'ProviderError';
  /** `unavailable`: the provider gave no usable answer. `refused`: the code or token is not valid. */
  readonly kind: 'unavailable' | 'refused';

  constructor(kind: ProviderError['kind'], message: string, options?: ErrorOptions) {
    super(message, options);
    this.kind = kind;
  }
}
