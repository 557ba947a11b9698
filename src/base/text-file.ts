/** Decodes the files that people write: UTF-8, or UTF-16 with a byte order mark, as PowerShell saves it. */
import { createRequire } from 'node:module';
import { TextDecoder } from 'node:util';
import { KIB, MIB } from './sizes.ts';

/** For a configuration, a cluster file, `prove`'s commands, a file of RocketMQ, a secret or a key. */
export const SMALL_FILE_SIZE_BYTES_MAX = 256 * KIB;
/** For every other file that is read whole, such as definitions or the progress of a replay. */
export const TEXT_FILE_SIZE_BYTES_MAX = 16 * MIB;

/** `message` continues a sentence that starts with the name of the file, and never quotes the file. */
export class TextFileError extends Error {
  override readonly name = 'TextFileError';
}

/**
 * Invalid bytes become U+FFFD, so that a comment in another encoding does no harm.
 *
 * @param bytes a reader stops as soon as it has more than `sizeBytesMax`
 * @throws TextFileError
 */
export function decodeText(bytes: Uint8Array, sizeBytesMax: number): string {
  const text = requireText(encoding().legacyHookDecode(bytes));
  if (bytes.length <= sizeBytesMax) return text;
  const limit = sizeBytesMax < MIB ? `${sizeBytesMax / KIB} KiB` : `${sizeBytesMax / MIB} MiB`;
  throw new TextFileError(`is larger than ${limit}`);
}

/** For messages, which may exceed memory and must not change: invalid bytes make it throw a TypeError. */
export function streamDecoder(start: Uint8Array): TextDecoder {
  return new TextDecoder(encoding().getBOMEncoding(start) ?? 'utf-8', { fatal: true });
}

/** @throws TextFileError */
export function requireText(text: string): string {
  if (!text.includes('\0')) return text;
  throw new TextFileError('is not text: it is binary, or UTF-16 without a byte order mark');
}

/** A program that reads no file does not pay for the library. */
function encoding(): typeof import('@exodus/bytes/encoding-lite.js') {
  return createRequire(import.meta.url)('@exodus/bytes/encoding-lite.js');
}
