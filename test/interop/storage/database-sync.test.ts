/** ENOSPC while the database syncs, as thin volumes and copy-on-write file systems report it. strace injects it. */
import { deepEqual } from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';

const store = new URL('../../../src/store/state/kv/lmdb-kv-store.js', import.meta.url).href;
const skip = spawnSync('strace', ['-o', '/dev/null', 'true']).status === 0 ? false : 'needs strace';

/** Three commits and a close. A promise that never settles ends it with exit code 13. */
const script = `
  import { LmdbKvStore } from ${JSON.stringify(store)};
  const store = new LmdbKvStore(process.argv[1]);
  for (let i = 0; i < 3; i++) {
    const commit = store.commit(new Map([['k', new Uint8Array([i])]]));
    console.log(await commit.then(() => 'ok', (error) => error.reason ?? error.code));
  }
  await store.close();`;

/** A commit writes its pages, then a meta page, syncs, and writes the meta record that says so. */
const CASES = [
  ['the sync', 'fdatasync', '2', ['ok', 'diskFailed', 'diskFailed']],
  ['the meta page', 'pwrite64', '4', ['ok', 'diskFailed', 'diskFailed']],
  ['the record of the sync', 'pwrite64', '5', ['ok', 'ok', 'diskFailed']],
  ['the pages, once', 'writev', '1', ['ok', 'ENOSPC', 'ok']],
  ['the pages, until the close', 'writev', '1+', ['ok', 'ENOSPC', 'ENOSPC']],
] as const;

for (const [what, call, when, want] of CASES) {
  test(`no room for ${what}: every commit settles, and so does the close`, { skip }, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), 'mq-raft-sync.'));
    t.after(() => rmSync(directory, { recursive: true }));
    const { stdout } = await promisify(execFile)(
      'strace',
      [
        ...['-f', '--seccomp-bpf', '-o', '/dev/null', '-P', join(directory, 'data.mdb')],
        ...['-e', `trace=${call}`, '-e', `inject=${call}:error=ENOSPC:when=${when}`],
        ...[process.execPath, '--input-type=module', '-e', script, directory],
      ],
      // strace counts the calls of each thread.
      { env: { ...process.env, UV_THREADPOOL_SIZE: '1' }, timeout: 60_000 },
    );
    deepEqual(stdout.trim().split('\n'), want);
  });
}
