/** A new broker opens no port to other machines by default (ADR-12). One that has run before keeps starting. */
import { FatalError } from '../../../base/errors.ts';
import { isLocalAddress } from '../../../config/common-settings.ts';
import type { Disk } from '../../../io/disk.ts';
import type { AskedOptions } from '../broker-options.ts';

export type Ports = Pick<AskedOptions, 'grpc' | 'raft' | 'remoting' | 'http'>;

/** The listen addresses that other machines can reach. */
export function openAddresses({ grpc, raft, remoting, http }: Ports): readonly string[] {
  const addresses = [grpc, raft, ...(remoting === null ? [] : [remoting.listen]), http];
  return addresses.filter((address) => !isLocalAddress(address));
}

/** Call it before anything is written and before a join token is used. @throws FatalError badConfiguration */
export async function requireAccessChoice(
  disk: Pick<Disk, 'sizeOf'>,
  options: Ports & Pick<AskedOptions, 'access' | 'directory'>,
): Promise<void> {
  const open = openAddresses(options);
  if (options.access.isModeChosen || open.length === 0) return;
  if ((await disk.sizeOf(`${options.directory}/superblock`)) !== null) return;
  throw new FatalError(
    'badConfiguration',
    `Cannot start a new broker on ${open.join(', ')} until access-mode is chosen. ` +
      'enforce: every caller needs credentials. ' +
      'local-admin: anybody may send and consume, but administration from other machines needs a user. ' +
      'Both need access-key-file. ' +
      'off: only for a network that you trust, because nothing stops a program that poses as a broker. ' +
      'See docs/access.md',
  );
}
