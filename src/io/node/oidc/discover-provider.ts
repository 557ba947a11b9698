import { SMALL_FILE_SIZE_BYTES_MAX, TextFileError } from '../../../base/text-file.ts';
import { type DiscoverProvider, ProviderError } from '../../identity-provider.ts';
import { codeOf } from '../disk-errors.ts';
import { readText } from '../read-text.ts';

/** Loads the libraries at the first sign-in, so that a cluster without a provider never does. */
export const discoverProvider: DiscoverProvider = async (client) =>
  (await import('./oidc-client.ts')).discover(client);

/** @param path of `oidc-secret-file`. It is read for each lookup, because providers let secrets expire */
export function discoverWithSecret(path: string | null): DiscoverProvider {
  if (path === null) return discoverProvider;
  return async (client) => discoverProvider({ ...client, clientSecret: secretIn(path) });
}

/** Anybody may begin a sign-in, so the error has no path. */
function secretIn(path: string): string {
  let secret: string;
  try {
    secret = readText(path, SMALL_FILE_SIZE_BYTES_MAX).trim();
  } catch (error) {
    const why = error instanceof TextFileError ? error.message : `cannot be read: ${codeOf(error)}`;
    throw new ProviderError('unavailable', `the oidc-secret-file ${why}`, { cause: error });
  }
  if (secret === '') throw new ProviderError('unavailable', 'the oidc-secret-file is empty');
  return secret;
}
