/**
 * Preloaded into a broker, with its directory as the query of the URL. Large reads of segments wait for SIGUSR2: for
 * the first signal until `derived/` exists, and then for the second. That holds the scan and then the replay.
 */
import { existsSync, promises } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { isMainThread } from 'node:worker_threads';

/** A segment header is read in less. */
const HELD_SIZE_BYTES_MIN = 8_192;

const derived = join(decodeURIComponent(new URL(import.meta.url).search.slice(1)), 'derived');
const releases: (() => void)[] = [];
const holds = [0, 1].map(() => new Promise<void>((resolve) => releases.push(resolve)));

if (isMainThread) {
  process.on('SIGUSR2', () => releases.shift()?.());
  const { open } = promises;
  promises.open = async (...words) => {
    const handle = await open(...words);
    if (!String(words[0]).endsWith('.seg')) return handle;
    const { read } = handle;
    const held = async (bytes: Uint8Array, ...rest: readonly unknown[]): Promise<unknown> => {
      if (bytes.length >= HELD_SIZE_BYTES_MIN) await holds[existsSync(derived) ? 1 : 0];
      return Reflect.apply(read, handle, [bytes, ...rest]);
    };
    return Object.assign(handle, { read: held });
  };
  syncBuiltinESMExports();
}
