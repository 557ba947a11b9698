/** The built broker, a bundle, reserves its segments (ADR-19). */
import { doesNotMatch } from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { test } from 'node:test';
import { ClassicSender } from '../../../bench/classic-sender.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

const skip = process.platform !== 'linux' && 'it needs Linux';

test('a busy broker reserves its segments and goes on storing', { skip }, async (t) => {
  const cluster = await TestCluster.start();
  t.after(() => cluster.close());
  const leader = await cluster.leader();
  const sender = await ClassicSender.open([cluster.node(leader).remoting], 'busy', 1024);
  t.after(() => sender.close());
  await sender.untilStored();
  const segmentCount = () =>
    readdirSync(cluster.node(leader).directory, { encoding: 'utf8', recursive: true }).filter(
      (name) => name.endsWith('.seg'),
    ).length;
  const before = segmentCount();
  await waitFor(
    'two more segments',
    async () => {
      await sender.run(256, 0.5);
      return segmentCount() >= before + 2 || null;
    },
    120_000,
  );
  await sender.run(256, 1);
  doesNotMatch(cluster.logOf(leader), /log\.fills_segments/);
});
