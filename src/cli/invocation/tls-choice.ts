/** Decides whether a command uses TLS, from flags, variables and the context. */

import { resolve } from 'node:path';
import { parseSwitch } from '../../base/quantities.ts';
import { usageError } from './cli-error.ts';
import type { CliEnvironment, TlsChoice } from './environment.ts';

export interface TlsFlags {
  readonly tls?: true;
  readonly ca?: string;
}

/** @returns null if no TLS flag is given */
export function tlsOfFlags({ tls, ca }: TlsFlags): TlsChoice | null {
  if (ca !== undefined) return { caPath: resolve(ca) };
  return tls === true ? { caPath: null } : null;
}

export function chosenTls(
  flags: TlsFlags,
  variables: CliEnvironment['variables'],
  ofContext: TlsChoice | null,
): TlsChoice | null {
  const { MQ_RAFT_CA: ca = '', MQ_RAFT_TLS: tls = '' } = variables;
  const chosen = tlsOfFlags(flags) ?? tlsOfFlags(ca === '' ? {} : { ca });
  if (chosen !== null) return chosen;
  const isOn = tls.trim() !== '' && parseSwitch(tls);
  if (tls === 'true' || tls === '1') return { caPath: null };
  // Other spellings leave the context's authority in force.
  if (ofContext !== null || isOn === false) return ofContext;
  if (isOn) return { caPath: null };
  // Plain text would expose the credentials.
  throw usageError(`MQ_RAFT_TLS is '${tls}'`, 'set it to true or false');
}
