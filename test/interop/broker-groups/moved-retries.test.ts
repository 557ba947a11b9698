/** Only separate processes show whether broker groups recognise each other's messages: each has its own hash secret. */
import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { aWorkingDirectory, mqRaft } from '../helpers/dev-process.ts';
import { owning } from '../helpers/owner.ts';
import { rawClient, sendRaw } from '../helpers/raw-calls.ts';
import { TestCluster, waitFor } from '../helpers/test-cluster.ts';

test('a retry after a move gets its first offset from the process of the former owner', () =>
  owning(async (owner) => {
    const a = await TestCluster.start({ nodeCount: 1 });
    owner.after(() => a.close());
    const cwd = aWorkingDirectory(owner);
    const succeed = (...words: readonly string[]) =>
      waitFor(words.join(' '), async () => {
        const { code } = await mqRaft(owner, cwd, ...words, '--namesrv', a.nameServer);
        return code === 0 || null;
      });
    await succeed('topic', 'create', 'orders', '--fixed', '--queues', '1');
    const b = await TestCluster.start({ nodeCount: 1, groupId: 'b', nameServer: a.nameServer });
    owner.after(() => b.close());
    const payer = rawClient(owner, a.nodes[0]!.grpc, 'payer');
    equal(await sendRaw(payer, 'orders', 'first'), 0);

    await succeed('topic', 'move', 'orders', '--to', 'b', '--yes');
    equal(await sendRaw(payer, 'orders', 'first'), 0);
    equal(await sendRaw(payer, 'orders', 'second'), 1);

    await succeed('topic', 'move', 'orders', '--to', 'broker-a', '--yes');
    equal(await sendRaw(payer, 'orders', 'second'), 1);
    equal(await sendRaw(payer, 'orders', 'third'), 2);
  }));
