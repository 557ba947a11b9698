/** A node that joined by token reads the file `founding` at every start. It once left that file to the collector. */
import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { Operator } from '../helpers/operator.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster } from '../helpers/test-cluster.ts';

test('a node that joined by token restarts, catches up and stops in order', () =>
  owning(async (owner) => {
    const cluster = await TestCluster.start({ nodeCount: 1 });
    owner.after(() => cluster.close());
    await new Operator(cluster).addNode('n2');
    await cluster.converged();
    await cluster.kill('n2');

    await cluster.startNodeWith('n2', []);
    await cluster.converged();
    await cluster.kill('n2', 'SIGTERM');
    equal(await cluster.exitOf('n2'), 0, cluster.logOf('n2'));
  }));
