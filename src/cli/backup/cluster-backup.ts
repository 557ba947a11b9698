/** A backup of several broker groups: an ordinary backup for each in a directory of its name, and a list of them. */
import { BROKER_GROUP_NAME } from '../../base/broker-group-name.ts';
import { CorruptionError } from '../../base/errors.ts';
import type { Disk } from '../../io/disk.ts';
import type { BackupDisk } from '../../store/offline/backup/verify-backup.ts';
import { PASSED_KNOWN_MS } from '../../store/state/limits.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import { manifestIn } from './backup-directory.ts';

const CLUSTER_FILE = 'CLUSTER.json';
const SIZE_BYTES_MAX = 1_000_000;

/** @returns null if the directory is not a backup of a cluster @throws CorruptionError */
export async function groupsOfBackup(
  disk: Pick<Disk, 'sizeOf' | 'read'>,
  directory: string,
): Promise<readonly string[] | null> {
  const path = `${directory}/${CLUSTER_FILE}`;
  const sizeBytes = await disk.sizeOf(path);
  if (sizeBytes === null) return null;
  const bytes = await disk.read(path, 0, Math.min(sizeBytes, SIZE_BYTES_MAX));
  const names = namesIn(new TextDecoder().decode(bytes));
  if (Array.isArray(names) && names.length > 0 && names.every(isGroupName)) return names;
  throw new CorruptionError(`${CLUSTER_FILE} is not a list of broker groups`);
}

function namesIn(text: string): unknown {
  try {
    return JSON.parse(text)?.brokerGroups;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    return null;
  }
}

/** The names become paths. */
function isGroupName(name: unknown): name is string {
  return typeof name === 'string' && BROKER_GROUP_NAME.test(name);
}

/** The list is written first, so that a backup that lacks a group is known to be incomplete. @throws CorruptionError */
export async function beginClusterBackup(
  disk: Pick<Disk, 'makeDirectory' | 'writeFile'>,
  directory: string,
  brokerGroups: readonly string[],
): Promise<void> {
  if (!brokerGroups.every(isGroupName)) {
    throw new CorruptionError('A name server lists a broker group with an invalid name');
  }
  await disk.makeDirectory(directory);
  const text = `${JSON.stringify({ brokerGroups }, null, 2)}\n`;
  await disk.writeFile(`${directory}/${CLUSTER_FILE}`, new TextEncoder().encode(text));
}

const LOSS =
  'a delayed or transactional message that moved between broker groups meanwhile can be missing from both';

/** When the backup of each broker group ended. Missing ones are left out, and so are damaged ones, which are never restored. */
async function endsOf(disk: BackupDisk, directory: string, brokerGroups: readonly string[]) {
  const ends: { readonly name: string; readonly atMs: number }[] = [];
  for (const name of brokerGroups) {
    try {
      const { takenAt } = await manifestIn(disk, `${directory}/${name}`);
      ends.push({ name, atMs: Date.parse(takenAt) });
    } catch (error) {
      if (!(error instanceof CliError || error instanceof CorruptionError)) throw error;
    }
  }
  return ends;
}

/**
 * A broker group remembers for a day which held messages it has passed on. If its backup is over a day later than
 * the receiver's, such a message is in neither backup.
 *
 * @param nowMs the time at which a further part is about to be taken
 * @throws CliError
 */
export async function requireOneDay(
  disk: BackupDisk,
  directory: string,
  brokerGroups: readonly string[],
  nowMs?: number,
): Promise<void> {
  const timesMs = (await endsOf(disk, directory, brokerGroups)).map(({ atMs }) => atMs);
  if (nowMs !== undefined) timesMs.push(nowMs);
  if (Math.max(...timesMs) - Math.min(...timesMs) < PASSED_KNOWN_MS) return;
  throw new CliError({
    exit: nowMs === undefined ? CLI_EXIT.unhealthy : CLI_EXIT.refused,
    what: `${directory}: the backups of its broker groups ${nowMs === undefined ? 'are' : 'would be'} more than a day apart`,
    why: LOSS,
    todo: 'take a new backup into an empty directory',
  });
}

/** Like `requireOneDay`, for one part that is about to be restored. @throws CliError */
export async function requireWithinDay(disk: BackupDisk, directory: string, brokerGroup: string) {
  const ends = await endsOf(disk, directory, (await groupsOfBackup(disk, directory)) ?? []);
  const own = ends.find(({ name }) => name === brokerGroup);
  const far = ends.filter(({ atMs }) => Math.abs(atMs - (own?.atMs ?? atMs)) >= PASSED_KNOWN_MS);
  if (far.length === 0) return;
  throw new CliError({
    exit: CLI_EXIT.refused,
    what: `restore: the backup of ${brokerGroup} is more than a day apart from that of ${far.map(({ name }) => name).join(', ')}; nothing was created`,
    why: LOSS,
    todo: 'use another backup, or confirm that loss with --accept-gap',
  });
}
