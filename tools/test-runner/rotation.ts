/** Which long tests a landing runs: some always, and one of four shares of the others. */
import { crc32 } from 'node:zlib';
import type { TestFile } from './test-files.ts';

export const SHARE_COUNT = 4;

/** Each must match a file: a renamed test must not leave the gate unnoticed. */
const ALWAYS: readonly string[] = [
  'dist/test/interop/deployment/install.long.',
  'dist/test/upgrade/',
  'dist/test/interop/storage/power-cut.long.',
  'dist/test/interop/messages/odd-values.long.',
  'dist/test/jepsen-like/smoke.long.',
];

export interface Rotation {
  readonly always: readonly TestFile[];
  /** From 0 to `SHARE_COUNT` - 1. */
  readonly shareIndex: number;
  readonly share: readonly TestFile[];
}

export function rotationOf(longTests: readonly TestFile[], commitCount: number): Rotation {
  const always = ALWAYS.flatMap((prefix) => {
    const files = longTests.filter(({ path }) => path.startsWith(prefix));
    if (files.length === 0) throw new Error(`No long test starts with ${prefix}`);
    return files;
  });
  const shareIndex = commitCount % SHARE_COUNT;
  // By name, not by position: a new file moves no other file to another share.
  const share = longTests.filter(
    (file) => !always.includes(file) && crc32(file.path) % SHARE_COUNT === shareIndex,
  );
  return { always, shareIndex, share };
}
