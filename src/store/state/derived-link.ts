/**
 * Derived state on a disk of its own. Its databases are in a folder with a random name under `derived-dir`, and only the
 * file `derived-link` in the data directory names that folder. So a log never opens another log's database, and a disk
 * that is not mounted is noticed.
 */
import { FatalError } from '../../base/errors.ts';
import type { Disk } from '../../io/disk.ts';

interface DerivedLink {
  /** A recovery changes the log's history, and with it the cluster id. */
  readonly clusterId: string;
  readonly storeUuid: string;
  readonly parent: string;
  readonly name: string;
}

export interface LinkRequest {
  readonly directory: string;
  /** The absolute path of `derived-dir`; null if it is not set. */
  readonly parent: string | null;
  readonly identity: Pick<DerivedLink, 'clusterId' | 'storeUuid'> & { readonly nodeId: string };
  readonly mintUuid: () => string;
}

type ReadDisk = Pick<Disk, 'sizeOf' | 'read'>;

const pathOfLink = (directory: string): string => `${directory}/derived-link`;

async function readLink(
  disk: ReadDisk,
  directory: string,
): Promise<DerivedLink | 'none' | 'damaged'> {
  const sizeBytes = await disk.sizeOf(pathOfLink(directory));
  if (sizeBytes === null) return 'none';
  const text = Buffer.from(await disk.read(pathOfLink(directory), 0, sizeBytes)).toString();
  const [, clusterId, storeUuid, name, parent] = /^(.+)\n(.+)\n(.+)\n([\s\S]+)\n$/.exec(text) ?? [];
  return clusterId && storeUuid && name && parent
    ? { clusterId, storeUuid, name, parent }
    : 'damaged';
}

/** The directory that contained `derived/` at the last start. */
export async function linkedDirectory(disk: ReadDisk, directory: string): Promise<string> {
  const link = await readLink(disk, directory);
  return typeof link === 'string' ? directory : `${link.parent}/${link.name}`;
}

/**
 * Requires the lock of the data directory.
 * @returns the directory that contains `derived/`
 * @throws FatalError badConfiguration if the linked folder is not where the settings say
 */
export async function linkDerived(disk: Disk, request: LinkRequest): Promise<string> {
  const { directory, identity, mintUuid, parent } = request;
  const found = await readLink(disk, directory);
  const rebuild = `To rebuild the derived state from the log, delete ${pathOfLink(directory)}`;
  if (found === 'damaged') throw refusal(`derived-link is damaged. ${rebuild}`);
  const { clusterId, nodeId, storeUuid } = identity;
  const link =
    found !== 'none' && found.clusterId === clusterId && found.storeUuid === storeUuid
      ? found
      : null;
  if (parent === null) {
    if (link !== null)
      throw refusal(
        `the derived state is in ${link.parent}. Set derived-dir to that path. ${rebuild}`,
      );
    if (found !== 'none') await disk.remove(pathOfLink(directory));
    return directory;
  }
  if ((await disk.sizeOf(parent)) === null)
    throw refusal(`derived-dir ${parent} does not exist. Mount its disk, or create the directory`);
  const name = link?.name ?? `${nodeId}-${mintUuid()}`;
  const folder = `${parent}/${name}`;
  if (link === null) await disk.makeDirectory(folder);
  else if ((await disk.sizeOf(folder)) === null)
    throw refusal(`${folder} does not exist. Check that the right disk is mounted. ${rebuild}`);
  if (link?.parent !== parent) {
    const text = `${[clusterId, storeUuid, name, parent].join('\n')}\n`;
    await disk.writeFile(pathOfLink(directory), Buffer.from(text));
  }
  return folder;
}

function refusal(why: string): FatalError {
  return new FatalError('badConfiguration', `Cannot start: ${why}`);
}
