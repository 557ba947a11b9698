/** A broker opens no port to other machines by default (ADR-12). */
import { FatalError } from '../../../base/errors.ts';
import { ACCESS_CHOICES } from '../../../config/access-settings.ts';
import { isLocalAddress } from '../../../config/common-settings.ts';
import type { Disk } from '../../../io/disk.ts';
import type { AskedOptions } from '../broker-options.ts';
import { notedRequirement } from './requirement-note.ts';

export type Ports = Pick<AskedOptions, 'grpc' | 'raft' | 'remoting' | 'http'>;

/** The listen addresses that other machines can reach. */
export function openAddresses({ grpc, raft, remoting, http }: Ports): readonly string[] {
  const addresses = [grpc, raft, ...(remoting === null ? [] : [remoting.listen]), http];
  return addresses.filter((address) => !isLocalAddress(address));
}

/** Call it before anything is written and before a join token is used. @throws FatalError badConfiguration */
export async function requireAccessChoice(
  disk: Disk,
  options: Ports & Pick<AskedOptions, 'access' | 'directory'>,
): Promise<void> {
  const open = openAddresses(options);
  if (options.access.isModeChosen || open.length === 0) return;
  const required = await notedRequirement(disk, options.directory);
  if (required !== null && required.accessMode !== 'off') return;
  throw new FatalError(
    'badConfiguration',
    `Cannot start on ${open.join(', ')} until access-mode is chosen. ${ACCESS_CHOICES} ` +
      'Before 0.7.0 the default was off: to upgrade, set that on every broker. See docs/access.md',
  );
}
