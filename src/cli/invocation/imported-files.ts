/** Writes what `config import` or `import --users` has made. */
import { CliError } from './cli-error.ts';
import type { CliEnvironment } from './environment.ts';
import { CLI_EXIT } from './exit-codes.ts';

const FILE_MODE = 0o644;
const SECRET_FILE_MODE = 0o600;

export interface ImportTarget {
  readonly out?: string;
  readonly dryRun?: true;
  readonly overwrite?: true;
}

interface ImportedFile {
  readonly path: string;
  readonly text: string;
  readonly isSecret: boolean;
}

/** Writes nothing if any of the files exists. @returns false for a dry run */
export function writeImported(
  { files }: CliEnvironment,
  imported: readonly ImportedFile[],
  { dryRun, overwrite }: ImportTarget,
): boolean {
  if (dryRun) return false;
  const taken = overwrite ? undefined : imported.findLast(({ path }) => files.exists(path));
  if (taken !== undefined) {
    const todo = 'give another --out, or --overwrite';
    const what = 'import: refused, nothing was written';
    throw new CliError({
      exit: CLI_EXIT.refused,
      what,
      why: `${taken.path} already exists`,
      todo,
    });
  }
  for (const { path, text, isSecret } of imported)
    files.write(path, text, isSecret ? SECRET_FILE_MODE : FILE_MODE);
  return true;
}
