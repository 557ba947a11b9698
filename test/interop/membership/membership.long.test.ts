/** As in membership-changes.long.test.ts: the other changes, whoever asks for them, and what must change nothing. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { suite, test } from 'node:test';
import { EXIT_CODE } from '../../../src/base/errors.ts';
import { NodeId } from '../../../src/base/units.ts';
import { ALLOW_ALL, hasGone, remove, underLoad } from '../helpers/membership-scene.ts';
import { sentMore } from '../helpers/official-client.ts';
import { Operator } from '../helpers/operator.ts';

suite('membership under load, continued', { timeout: 290_000 }, () => {
  test('the leader is removed: it hands over first', async (t) => {
    await underLoad(t, 'leader', 'firstFollower', async ({ cluster, operator, leader }) => {
      await operator.change(remove(leader), { allow: ALLOW_ALL });
      await hasGone(cluster, leader);
    });
  });

  test('two operators at once: one changes the group, the other one is told who', async (t) => {
    await underLoad(t, 'two', 'leader', async ({ cluster, operator, followers }) => {
      const bob = new Operator(cluster, 'bob');
      const { raft } = await cluster.addNode('n4');
      const wish = {
        kind: 'replace',
        oldNodeId: NodeId(followers[0]!),
        newNodeId: NodeId('n4'),
        raftAddress: raft,
      } as const;
      const options = { allow: ['planned'] } as const;
      const both = await Promise.all([operator.ask(wish, options), bob.ask(wish, options)]);
      deepEqual(both.map(({ kind }) => kind).sort(), ['changed', 'refused']);
      const [won, lost] = both[0].kind === 'changed' ? [operator, bob] : [bob, operator];
      deepEqual(await lost.refused(wish, options), ['operatorLock']);
      const begun = both.find(({ kind }) => kind === 'changed');
      ok(begun?.kind === 'changed' && begun.ticket !== null);
      await won.join(begun.ticket);
      await won.change(wish, options);
      await hasGone(cluster, followers[0]!);
    });
  });

  test('wrong commands change nothing', async (t) => {
    await underLoad(
      t,
      'wrong',
      'leader',
      async ({ cluster, operator, load, leader, followers }) => {
        const [dead, healthy] = followers;
        const before = await operator.members();
        // A directory that was wiped, under its old id.
        await cluster.kill(dead!);
        const { directory, raft } = cluster.node(dead!);
        rmSync(directory, { recursive: true });
        const wiped = { kind: 'add', nodeId: NodeId(dead!), raftAddress: raft } as const;
        equal((await operator.change(wiped)).state, 'alreadySo', 'it is a member, and stays one');
        const empty = ['--join', cluster.node(leader).raft, '--token', 'guessed'];
        await cluster.startNodeWith(dead!, empty).catch(() => undefined);
        equal(await cluster.exitOf(dead!), EXIT_CODE.joinRefused);
        match(cluster.logOf(dead!), /lost its votes and entries/);
        await sentMore(load, 50);
        // The healthy one, in the outage.
        const failed = await operator.refused(remove(healthy!), { allow: ALLOW_ALL });
        deepEqual(failed, ['quorumAfter', 'quorumDuring']);
        equal((await operator.members()).configIndex, before.configIndex);
        // A name that was used before.
        await operator.replace(dead!, 'n4', false);
        deepEqual(await operator.refused(wiped), ['nodeIdUnused']);
        cluster.dropNode(dead!);
      },
    );
  });
});
