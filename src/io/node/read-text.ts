/** Reads a text file whole, also from a pipe or a device, whose size is not known before. */
import { closeSync, openSync, readSync } from 'node:fs';
import { decodeText } from '../../base/text-file.ts';

/** @throws TextFileError, or the system's error */
export function readText(path: string, sizeBytesMax: number): string {
  const descriptor = openSync(path, 'r');
  try {
    // Only the pages that are read into take memory.
    const bytes = Buffer.allocUnsafe(sizeBytesMax + 1);
    let sizeBytes = 0;
    while (sizeBytes < bytes.length) {
      const readBytes = readSync(descriptor, bytes, sizeBytes, bytes.length - sizeBytes, null);
      if (readBytes === 0) break;
      sizeBytes += readBytes;
    }
    return decodeText(bytes.subarray(0, sizeBytes), sizeBytesMax);
  } finally {
    closeSync(descriptor);
  }
}
