/**
 * The first start of this build on the data of a release is killed at each of its steps, and the next start finds
 * everything. A step is a call that changes a file. Each thread counts its own, so the steps do not depend on timing.
 * The database of derived state commits whole transactions between them.
 */
import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { fixture } from '../compat/fixtures.ts';
import { RELEASES, type Release } from '../compat/releases.ts';
import { owning } from '../interop/helpers/owner.ts';
import { waitFor } from '../interop/helpers/test-cluster.ts';
import { type ClusterFixture, HTTP_OF_A } from './frozen-cluster.ts';
import { THIS_BUILD } from './released-program.ts';
import { openStage } from './scenes/all-scenes.ts';
import { BACKLOG, finishBacklog } from './scenes/backlog.ts';

type Thread = 'main' | 'log';
/** A new term is a file that is written and renamed. The log gets at least a no-op, which is written and synced. */
const STEP_COUNT_MIN = { main: 2, log: 2 } as const;

/** A module that kills the process before that step of that thread. */
function killerOf(thread: Thread, step: number): string {
  const watch = `import fs from 'node:fs'; import { syncBuiltinESMExports } from 'node:module';
    let count = 0;
    const watch = (owner, ...names) => {
      for (const name of names) {
        const real = owner[name];
        owner[name] = function (...given) {
          if (++count === ${step}) process.kill(process.pid, 'SIGKILL');
          return real.apply(this, given);
        };
      }
      syncBuiltinESMExports();
    };`;
  if (thread === 'main')
    return `${watch}
      const file = await fs.promises.open(process.execPath);
      await file.close();
      watch(Object.getPrototypeOf(file), 'write', 'writeFile', 'truncate');
      watch(fs.promises, 'rename', 'rm', 'unlink');`;
  const inThread = encodeURIComponent(`${watch} watch(fs, 'writeSync', 'fdatasyncSync');`);
  return `import threads from 'node:worker_threads';
    threads.Worker = class extends threads.Worker {
      constructor(url, options) {
        const execArgv = /disk-worker/.test(url) ? ['--import', "data:text/javascript,${inThread}"] : [];
        super(url, { ...options, execArgv });
      }
    };
    module.syncBuiltinESMExports();`;
}

/** A node that gets ready before that step is killed then. @returns whether it has reached the step */
async function survivesKill(release: Release, thread: Thread, step: number): Promise<boolean> {
  let isReached = false;
  await owning(async (owner) => {
    const stage = await openStage(owner, BACKLOG, release, THIS_BUILD);
    const { cluster } = stage;
    cluster.thaw(fixture<ClusterFixture>(release, BACKLOG.fixtureName));
    const broker = cluster.beginBroker('broker-a', killerOf(thread, step));
    await waitFor('the step', async () => !broker.isRunning || (await isReady()) || null);
    isReached = !broker.isRunning;
    broker.kill('SIGKILL');
    const { code, stderr } = await broker.end();
    equal(code, null, stderr);
    cluster.beginBroker('broker-a');
    await waitFor('the next start', async () => (await isReady()) || null);
    await finishBacklog(stage);
  });
  return isReached;
}

async function isReady(): Promise<boolean> {
  const [answer] = await Promise.allSettled([fetch(`http://${HTTP_OF_A}/readyz`)]);
  return answer.status === 'fulfilled' && answer.value.ok;
}

for (const release of RELEASES) {
  for (const thread of ['main', 'log'] as const) {
    test(`the data of ${release.version} survives a kill at each step of the ${thread} thread`, async (t) => {
      let count = 0;
      while (await survivesKill(release, thread, count + 1)) count++;
      t.diagnostic(`${count} steps`);
      ok(count >= STEP_COUNT_MIN[thread], 'the steps are seen');
    });
  }
}
