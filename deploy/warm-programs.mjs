// Starts each program once, so that it writes its code cache for this version of Node (docs/adr/0013).
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { startCluster } from '../dist/src/bin/testing.js';
import { WRITE_CACHE_VARIABLE } from '../dist/src/node/process/code-cache.js';

// The caches are for the flags with which the programs are launched.
delete process.env.NODE_OPTIONS;
try {
  const env = { [WRITE_CACHE_VARIABLE]: '1' };
  const program = fileURLToPath(new URL('../dist/src/bin/mq-raft.js', import.meta.url));
  execFileSync(process.execPath, [program, '--help'], { env });
  await (await startCluster({ nodes: 3 })).stop();
} catch (error) {
  // A build sandbox may forbid listening on loopback.
  console.warn(`No code cache was written, so programs will start more slowly: ${error.message}`);
}
