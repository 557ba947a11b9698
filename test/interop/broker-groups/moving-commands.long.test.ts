/** The commands of docs/operations/moving.md, on two broker groups of one node with access enforced. */
import { deepEqual, equal, match, rejects } from 'node:assert/strict';
import { test } from 'node:test';
import { AccessScene, OPERATOR_HEADERS } from '../helpers/access-scene.ts';
import { owning } from '../helpers/owner.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

test('a fixed topic is moved and rebalanced, and a group retires', () =>
  owning(async (owner) => {
    const scene = await AccessScene.start(1, []);
    owner.after(() => scene.close());
    const { nameServer, brokerArgs } = scene.cluster;
    const options = { nameServer, brokerArgs, httpHeaders: OPERATOR_HEADERS };
    const b = await TestCluster.start({ ...options, nodeCount: 1, groupId: 'broker-b' });
    owner.after(() => b.close());
    const run = (line: string) => scene.mqRaft(...line.split(' '));
    const json = async (line: string) =>
      JSON.parse((await run(`${line} -o json`)).trim().split('\n').at(-1)!);
    const owners = async () => {
      const { queues } = (await json('topic describe payments')).topic;
      return queues.map(({ brokerGroup }: { brokerGroup: string }) => brokerGroup).sort();
    };
    await waitFor('the copy', async () => /follows/.test(await run('catalogue show')) || null);
    match(await run('catalogue rejoin broker-b').catch(String), /broker-b/);

    await run('topic create payments --fixed --queues 2');
    deepEqual(await owners(), ['broker-a', 'broker-b']);
    await run('send payments first');
    equal((await json('topic move payments --to broker-b --dry-run')).kind, 'movePlan');
    match(await run('topic move payments --to broker-b'), /payments is at broker-b/);
    deepEqual(await owners(), ['broker-b', 'broker-b']);
    await run('send payments second');
    equal((await json('cluster rebalance --dry-run')).kind, 'movePlan');
    const consumed = await run('consume payments --group billing --max 2');
    for (const body of [/first/, /second/]) match(consumed, body);

    await rejects(run('cluster retire broker-a --yes'), /catalogue/);
    const { state, heir } = await json('cluster retire broker-b --allow-duplicates --yes');
    deepEqual([state, heir], ['done', 'broker-a']);
    await b.close();
    // As in any cluster of one group, queues are shown without it.
    deepEqual(await owners(), [undefined, undefined]);
    await run('send payments third');
    match(await run('consume payments --group billing --max 1'), /third/);
  }));
