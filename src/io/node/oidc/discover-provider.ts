import type { DiscoverProvider } from '../../identity-provider.ts';

/** Loads the libraries at the first sign-in, so that a cluster without a provider never does. */
export const discoverProvider: DiscoverProvider = async (client) =>
  (await import('./oidc-client.ts')).discover(client);
