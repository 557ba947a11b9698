/** Anyone can try a disaster with `mq-raft dev --standby 3`, and the cluster starts again afterwards. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { LONG_BODY_TIMEOUT_MS, owning } from '../helpers/owner.ts';
import { waitFor } from '../helpers/test-cluster.ts';
import { TwoRegions } from '../helpers/two-regions.ts';

test('dev starts again after a failover, without its old site', () =>
  owning(async (owner) => {
    const cluster = await TwoRegions.start(owner);
    const run = async (...args: readonly string[]): Promise<string> => {
      const { code, stdout, stderr } = await cluster.run(...args);
      equal(code, 0, stdout + stderr);
      return stdout;
    };
    await run('topic', 'create', 'orders', '--queues', '1');
    await run('send', 'orders', 'before');
    await cluster.kill(cluster.nodesIn('main'));
    await waitFor('the standbys to notice', async () => {
      const plan = await cluster.run('site', 'fail-over', '--to', 'standby', '--dry-run');
      return plan.code === 0 || null;
    });
    match(await run('site', 'fail-over', '--to', 'standby', '--confirm', 'fenced'), /serves/);
    match(await run('site', 'reconcile', '.mq-raft/n1', '.mq-raft/n2', '--resend'), /is complete/);

    // The old nodes learn of it at the first start, and remember it at the second.
    for (const body of ['first', 'second']) {
      await cluster.restart();
      const isShutOut = (id: string) => existsSync(join(cluster.cwd, '.mq-raft', id, 'SUPERSEDED'));
      await waitFor(
        'the old nodes to stop',
        async () => ['n1', 'n2', 'n3'].every(isShutOut) || null,
      );
      await run('send', 'orders', body);
    }
    const stored = await run('message', 'peek', 'orders', '-o', 'json');
    deepEqual(stored.match(/(?<="body":")\w+/g), ['before', 'first', 'second']);
  }, LONG_BODY_TIMEOUT_MS));
