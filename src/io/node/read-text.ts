/** Reads a small text file in UTF-8 or UTF-16. */
import { readFileSync } from 'node:fs';
import { TextDecoder } from 'node:util';
import { encodingOf } from '../../base/text-encoding.ts';

/** Throws the system's error. */
export function readText(path: string): string {
  const bytes = readFileSync(path);
  return new TextDecoder(encodingOf(bytes)).decode(bytes);
}
