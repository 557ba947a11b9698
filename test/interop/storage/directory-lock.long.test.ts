/**
 * Two containers on one volume whose kernel keeps no locks, as on some network file systems: the owner is known
 * by its signs of life alone, and a newcomer watches for half a minute before it takes over.
 */
import { equal, match, notEqual } from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { suite, test } from 'node:test';
import { CONTAINER, whyNoContainers } from '../helpers/containers.ts';
import { Locker, WITHOUT_FLOCK } from '../helpers/locker.ts';
import { owning } from '../helpers/owner.ts';

/** Twice as long as a newcomer watches. */
const TAKEOVER_MS_MAX = 80_000;
const launcher = ['unshare', ...CONTAINER, ...WITHOUT_FLOCK];

suite('a directory without the lock of the kernel', {
  timeout: 290_000,
  skip: whyNoContainers() ?? false,
}, () => {
  test('a live owner keeps it, a killed one is followed, and a stopped one ends when it goes on', async () => {
    await owning(async (owner) => {
      const directory = mkdtempSync(join(tmpdir(), 'mq-raft-lock-'));
      owner.after(async () => rmSync(directory, { recursive: true }));
      const [first, second, third] = [
        await Locker.start(owner, { launcher }),
        await Locker.start(owner, { launcher }),
        await Locker.start(owner, { launcher }),
      ];
      equal(await first.lock(directory), 'locked');
      match(await second.lock(directory), /in pid namespace .* is using it$/);
      await first.kill();
      equal(await second.lock(directory, TAKEOVER_MS_MAX), 'locked');

      second.signal('SIGSTOP');
      equal(await third.lock(directory, TAKEOVER_MS_MAX), 'locked');
      second.signal('SIGCONT');
      notEqual(await second.ended(), 0);
      equal(await third.release(), 'released');
    }, 270_000);
  });
});
