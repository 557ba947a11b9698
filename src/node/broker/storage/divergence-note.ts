/**
 * Marks a directory whose log differs from its group's although its checksums are valid. A restart cannot repair that,
 * so every later start is refused with the recorded reason.
 */
import { FatalError } from '../../../base/errors.ts';
import type { Disk } from '../../../io/disk.ts';

const FILE_NAME = 'DIVERGED';

export async function noteDivergence(disk: Disk, directory: string, what: string): Promise<void> {
  await disk.writeFile(pathIn(directory), Buffer.from(`${what}\n`));
}

/** @throws FatalError logDamaged when the directory carries such a note */
export async function requireNoDivergence(disk: Disk, directory: string): Promise<void> {
  const path = pathIn(directory);
  const sizeBytes = await disk.sizeOf(path);
  if (sizeBytes === null) return;
  const what = Buffer.from(await disk.read(path, 0, sizeBytes))
    .toString()
    .trim();
  throw new FatalError(
    'logDamaged',
    `${what}. A restart cannot repair that: keep ${directory} for analysis, and replace this node ` +
      `with one that has a new id and an empty directory. (This was noted in ${path}.)`,
  );
}

function pathIn(directory: string): string {
  return `${directory}/${FILE_NAME}`;
}
