/** Reads the file of the setting access-key-file. */
import { FatalError } from '../../base/errors.ts';
import { readText } from '../../io/node/read-text.ts';
import {
  CLUSTER_KEY_LENGTH_MIN,
  type ClusterKeys,
  clusterKeysOf,
} from '../../protocol/security/signature.ts';

/** @throws FatalError when the key cannot be used */
export function readClusterKeys(path: string): ClusterKeys {
  const text = readKey(path).trim();
  if (text.length >= CLUSTER_KEY_LENGTH_MIN) return clusterKeysOf(text);
  const sentence = `The cluster key in ${path} has ${text.length} characters, at least ${CLUSTER_KEY_LENGTH_MIN} are needed. Make one with: openssl rand -hex 32`;
  throw new FatalError('badConfiguration', sentence);
}

function readKey(path: string): string {
  try {
    return readText(path);
  } catch (error) {
    if (!(error instanceof Error && 'code' in error)) throw error;
    const sentence = `Cannot read the cluster key: ${error.message}`;
    throw new FatalError('badConfiguration', sentence, { cause: error });
  }
}
