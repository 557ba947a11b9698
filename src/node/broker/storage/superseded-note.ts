/**
 * Marks a directory whose broker group has failed over without it, or was declared lost. If restarted out of reach of the new site, its node
 * could form a majority with other old nodes, so every later start is refused before the log is opened.
 */

import { closeSync, fsyncSync, openSync, writeFileSync } from 'node:fs';
import { FatalError } from '../../../base/errors.ts';
import type { Disk } from '../../../io/disk.ts';
import { LogPaths } from '../../../store/log/segments/log-paths.ts';
import { exitWith } from '../../process/exit.ts';

/**
 * Writes the mark synchronously, so that the node answers nothing meanwhile.
 * @returns the error to exit with; any other error as it is
 */
export function markIfSuperseded(error: Error, directory: string): Error {
  if (!(error instanceof FatalError) || error.reason !== 'superseded') return error;
  try {
    writeFileSync(pathIn(directory), `${error.message}\n`, { flush: true });
    const handle = openSync(directory, 'r');
    fsyncSync(handle);
    closeSync(handle);
    return refusalOf(error.message, directory);
  } catch (cause) {
    const why = `${error.message}. This could not be recorded in its directory: do not start it again`;
    return refusalOf(why, directory, { cause });
  }
}

export function exitSuperseded(why: string, directory: string): never {
  exitWith(markIfSuperseded(new FatalError('superseded', why), directory));
}

/** @throws FatalError superseded when the directory has the mark */
export async function requireNotSuperseded(disk: Disk, directory: string): Promise<void> {
  const path = pathIn(directory);
  const sizeBytes = await disk.sizeOf(path);
  if (sizeBytes === null) return;
  const why = Buffer.from(await disk.read(path, 0, sizeBytes)).toString();
  throw refusalOf(`${why.trim()}, as ${path} records`, directory);
}

function refusalOf(why: string, directory: string, options?: ErrorOptions): FatalError {
  return new FatalError(
    'superseded',
    `${why}. Keep the directory: \`mq-raft site reconcile ${directory}\` lists what the cluster lacks. ` +
      'The machine can return as a new member, with a new id and an empty directory',
    options,
  );
}

function pathIn(directory: string): string {
  return new LogPaths(directory).superseded;
}
