/** `mq-raft/testing`, as the tests of an application use it. */
import { equal, notEqual, ok, rejects } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { suite, test } from 'node:test';
import { startCluster } from '../../../src/bin/testing.ts';
import { FEATURE_LEVEL_MAX } from '../../../src/store/state/features/feature-levels.ts';
import { startExample } from '../helpers/example.ts';
import { owning } from '../helpers/owner.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const EXAMPLE = 'docs/examples/node/in-your-tests.mjs';
suite('a cluster in the tests of an application', { timeout: 280_000 }, () => {
  test('the test that the page shows passes, and ends', async () => {
    const text = readFileSync(EXAMPLE, 'utf8');
    ok(readFileSync('docs/in-your-tests.md', 'utf8').includes(text), 'the page shows it');
    await owning(async (owner) => {
      const { code, stdout } = await startExample(owner, text).end();
      equal(code, 0, stdout);
    });
  });

  test('a program that forgets its cluster ends, and leaves nothing', async () => {
    const text = `import { startCluster } from 'mq-raft/testing';
const { nodes } = await startCluster();
console.log(nodes[0].url);`;
    await owning(async (owner) => {
      const { code, stdout } = await startExample(owner, text).end();
      equal(code, 0);
      await waitFor('the end of the node', () =>
        fetch(`${stdout.trim()}/livez`).then(
          () => null,
          () => true,
        ),
      );
    });
  });

  test('a new cluster has every feature at once', async () => {
    await owning(async (owner) => {
      const cluster = await startCluster();
      owner.after(() => cluster.stop());
      const metrics = await (await fetch(`${cluster.nodes[0]!.url}/metrics`)).text();
      equal(/^mqraft_feature_level (\d+)$/m.exec(metrics)?.[1], String(FEATURE_LEVEL_MAX));
    });
  });

  test('a node is killed and comes back', async () => {
    await owning(async (owner) => {
      const cluster = await startCluster({ nodes: 3 });
      owner.after(() => cluster.stop());
      const leader = await cluster.leader();
      ok(leader !== null);
      await cluster.kill(leader);
      await waitFor('another leader', async () => {
        const next = await cluster.leader();
        return next === leader ? null : next;
      });
      await rejects(cluster.kill('n9'), /No node n9; there is n1, n2, n3/);
      await cluster.restart(leader);
      notEqual(await cluster.leader(), leader);
      await rejects(cluster.restart(leader), /runs: kill it first/);
    });
  });

  test('what cannot be is refused at once', async () => {
    await rejects(startCluster({ nodes: 2 as never }), /nodes is 2; it can be 1, 3, 5/);
  });
});
