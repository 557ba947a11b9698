/** Real processes that want one directory: starting together, killed, and in containers of their own. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { CONTAINER, whyNoContainers } from '../helpers/containers.ts';
import { Locker } from '../helpers/locker.ts';
import { type Owner, owning } from '../helpers/owner.ts';

const STARTS = 50;

function newDirectory(owner: Owner): string {
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft-lock-'));
  owner.after(async () => rmSync(directory, { recursive: true }));
  return directory;
}

/** Both at once, again and again, each time with what the last owner has left. */
async function race(first: Locker, second: Locker, directory: string): Promise<void> {
  const said = await Promise.all([first.lock(directory), second.lock(directory)]);
  const [winner, loser] = said[0] === 'locked' ? [first, said[1]] : [second, said[0]];
  deepEqual(said.filter((each) => each === 'locked').length, 1, said.join('; '));
  match(loser, /^directoryLocked: Cannot lock .* is using it$/);
  await winner.release();
}

suite('one directory, two processes', { timeout: 170_000 }, () => {
  const inContainer = ['unshare', ...CONTAINER];
  const noContainers = whyNoContainers() ?? false;
  for (const { name, launcher, skip } of [
    { name: 'on one machine', launcher: [], skip: false },
    { name: 'in two containers', launcher: inContainer, skip: noContainers },
  ]) {
    test(`${name}: of two that start together exactly one wins, ${STARTS} times`, {
      skip,
    }, async () => {
      await owning(async (owner) => {
        const directory = newDirectory(owner);
        const first = await Locker.start(owner, { launcher });
        const second = await Locker.start(owner, { launcher });
        for (let count = 0; count < STARTS; count++) await race(first, second, directory);
        deepEqual(readdirSync(directory), []);
      });
    });
  }

  test('a stopped owner keeps its directory, and a killed one leaves it at once', async () => {
    await owning(async (owner) => {
      const directory = newDirectory(owner);
      const first = await Locker.start(owner);
      const second = await Locker.start(owner);
      equal(await first.lock(directory), 'locked');
      first.signal('SIGSTOP');
      match(await second.lock(directory), /is using it$/);
      await first.kill();
      equal(await second.lock(directory), 'locked');
    });
  });
});
