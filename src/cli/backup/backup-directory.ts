/** Reads a backup directory, and explains why a directory is not a usable backup. */
import { unreachable } from '../../base/assert.ts';
import { CorruptionError, FatalError } from '../../base/errors.ts';
import { DiskError, isOutOfSpace } from '../../io/disk.ts';
import type { Manifest } from '../../store/offline/backup/manifest.ts';
import { type BackupDisk, readManifest } from '../../store/offline/backup/verify-backup.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';

/** Strips trailing slashes. */
export function plainDirectory(name: string): string {
  return name.replace(/(?<=.)\/+$/, '');
}

/** @throws CliError if the directory holds no backup, CorruptionError if the backup is damaged */
export async function manifestIn(disk: BackupDisk, directory: string): Promise<Manifest> {
  const found = await readManifest(disk, directory);
  switch (found.kind) {
    case 'manifest':
      return found.manifest;
    case 'unfinished':
      throw new CliError({
        exit: CLI_EXIT.unhealthy,
        what: `${directory} is an incomplete backup`,
        why: 'it was interrupted: there is no MANIFEST.json',
        todo: `resume it: mq-raft backup ${directory}`,
      });
    case 'none':
      throw new CliError({
        exit: CLI_EXIT.notFound,
        what: `${directory} holds no backup`,
        why: 'there is no MANIFEST.json in it',
        todo: null,
      });
    default:
      return unreachable(found);
  }
}

/** @returns the error to throw; unexpected errors are returned unchanged */
export function explainBackupError(error: unknown, directory: string): unknown {
  const options = { cause: error };
  if (error instanceof CorruptionError) {
    const what = `${directory} is damaged: do not rely on this backup`;
    const todo = 'use another copy of it, or take a new one';
    return new CliError({ exit: CLI_EXIT.unhealthy, what, why: error.message, todo }, options);
  }
  if (error instanceof DiskError) {
    const todo = isOutOfSpace(error)
      ? 'free disk space, then rerun the command to resume'
      : 'rerun the command';
    const what = `${directory}: ${error.message}`;
    return new CliError({ exit: CLI_EXIT.failure, what, why: null, todo }, options);
  }
  if (error instanceof FatalError) {
    return new CliError(
      { exit: CLI_EXIT.refused, what: error.message, why: null, todo: null },
      options,
    );
  }
  return error;
}
