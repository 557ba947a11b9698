/** The user's small files for src/cli. */

import { createReadStream, existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname } from 'node:path';
import { TEXT_FILE_SIZE_BYTES_MAX, TextFileError } from '../../base/text-file.ts';
import { UserFileError, type UserFiles, type UserInput } from '../../cli/invocation/environment.ts';
import { readText } from '../../io/node/read-text.ts';

export const userFiles: UserFiles = {
  read: (path, sizeBytesMax = TEXT_FILE_SIZE_BYTES_MAX) => {
    try {
      return readText(path, sizeBytesMax);
    } catch (error) {
      if (error instanceof TextFileError)
        throw new UserFileError(`${path} ${error.message}`, { cause: error });
      const code = codeOf(error);
      if (code === 'ENOENT') return null;
      throw new UserFileError(`Cannot read ${path}: ${code}`, { cause: error });
    }
  },
  exists: existsSync,
  write: (path, text, mode) => {
    const temporary = `${path}.${process.pid}.tmp`;
    try {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(temporary, text, { mode });
      renameSync(temporary, path);
    } catch (error) {
      throw new UserFileError(`Cannot write ${path}: ${codeOf(error)}`, { cause: error });
    }
  },
};

export const userInput: UserInput = {
  open: async function* (path) {
    try {
      yield* path === null ? process.stdin : createReadStream(expanded(path));
    } catch (error) {
      const name = path ?? 'standard input';
      throw new UserFileError(`Cannot read ${name}: ${codeOf(error)}`, { cause: error });
    }
  },
};

/** No shell expands the tilde in `@~/order.xml`. */
function expanded(path: string): string {
  return path.startsWith('~/') ? homedir() + path.slice(1) : path;
}

function codeOf(error: unknown): string {
  if (error instanceof Error && 'code' in error) return String(error.code);
  throw error;
}
