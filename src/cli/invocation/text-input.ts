/** Reads a text file or standard input whole, in UTF-8 or UTF-16, and validates secrets read that way. */
import { MIB } from '../../base/sizes.ts';
import { encodingOf } from '../../base/text-encoding.ts';
import { usageError } from './cli-error.ts';
import type { UserInput } from './environment.ts';

/** @throws CliError, UserFileError */
export async function readTextInput(
  input: UserInput,
  path: string | null,
  mibMax: number,
): Promise<string> {
  const name = path ?? 'standard input';
  const parts: Uint8Array[] = [];
  let sizeBytes = 0;
  for await (const part of input.open(path)) {
    parts.push(part);
    sizeBytes += part.length;
    if (sizeBytes > mibMax * MIB)
      throw usageError(`${name} is larger than ${mibMax} MiB`, 'split or shorten it');
  }
  const bytes = Buffer.concat(parts);
  const text = new TextDecoder(encodingOf(bytes)).decode(bytes);
  if (text.includes('\0'))
    throw usageError(`${name} is not text`, 'unpack it, or save it as UTF-8');
  return text;
}

/** Says why no client could sign with a secret as it was read; null if one can. */
export function secretProblem(secret: string): string | null {
  if (secret === '') return 'is missing or empty';
  return /[\0\ufffd]/.test(secret) ? 'is not UTF-8 text' : null;
}
