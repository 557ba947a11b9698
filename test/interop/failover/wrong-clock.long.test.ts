/** A real broker whose clock is an hour ahead, in a group that requires credentials of its members too. */
import { equal, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { AccessScene } from '../helpers/access-scene.ts';
import { owning } from '../helpers/owner.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const HOUR_MS = 3_600_000;

test('a node whose clock is an hour ahead leads by the time of the others', {
  timeout: 400_000,
}, async () => {
  await owning(async (owner) => {
    const scene = await AccessScene.start(3, []);
    owner.after(() => scene.close());
    const { cluster } = scene;
    await scene.mqRaft('send', 'reminders', 'later', '--deliver', '30m');
    const wrong = 'n1';
    await cluster.kill(wrong);
    const { NODE_OPTIONS: options = '' } = process.env;
    const preload = new URL(`../helpers/shifted-clock.js?${HOUR_MS}`, import.meta.url);
    process.env['NODE_OPTIONS'] = `${options} --import ${preload}`;
    try {
      await cluster.startNode(wrong);
    } finally {
      process.env['NODE_OPTIONS'] = options;
    }
    await cluster.said(wrong, 'clock.distrusted');
    await cluster.converged();
    await scene.mqRaft('member', 'transfer', wrong);
    await rejects(scene.mqRaft('check'), {
      code: 8,
      stdout: /ignores\s+its\s+own\s+clock/,
    });
    await scene.mqRaft('send', 'reminders', 'soon', '--deliver', '2s');
    const waitingCount = await waitFor('the second message to be delivered', async () => {
      const count = (await cluster.metrics(wrong))?.get('mqraft_delayed_messages') ?? 2;
      return count < 2 ? count : null;
    });
    equal(waitingCount, 1);
  });
});
