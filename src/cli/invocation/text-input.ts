/** Reads a text file or standard input whole, and validates secrets read that way. */
import { decodeText, TextFileError } from '../../base/text-file.ts';
import { CliError } from './cli-error.ts';
import type { UserInput } from './environment.ts';
import { CLI_EXIT, type CliExit } from './exit-codes.ts';

/** @param exit for a file that is too large or no text @throws CliError, UserFileError */
export async function readTextInput(
  input: UserInput,
  path: string | null,
  sizeBytesMax: number,
  exit: CliExit = CLI_EXIT.usage,
): Promise<string> {
  const parts: Uint8Array[] = [];
  let sizeBytes = 0;
  for await (const part of input.open(path)) {
    parts.push(part);
    sizeBytes += part.length;
    if (sizeBytes > sizeBytesMax) break;
  }
  try {
    return decodeText(Buffer.concat(parts), sizeBytesMax);
  } catch (error) {
    if (!(error instanceof TextFileError)) throw error;
    const what = `${path ?? 'standard input'} ${error.message}`;
    throw new CliError({ exit, what, why: null, todo: null });
  }
}

/** Says why no client could sign with a secret as it was read; null if one can. */
export function secretProblem(secret: string): string | null {
  if (secret === '') return 'is missing or empty';
  return /[\0\ufffd]/.test(secret) ? 'is not UTF-8 text' : null;
}
