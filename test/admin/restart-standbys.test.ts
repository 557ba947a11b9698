/** `mq-raft rolling-restart` on real replicas with standbys. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { NodeId } from '../../src/base/units.ts';
import { CLI_EXIT } from '../../src/cli/invocation/exit-codes.ts';
import { StandbyGroups } from '../cli/standby-groups.ts';
import { n } from './admin-group.ts';
import { MAIN, WEST } from './standby-scene.ts';

const HOUR_MS = 3_600_000;

async function open(t: TestContext) {
  const groups = await StandbyGroups.open(t, WEST);
  const { admins, group } = groups.scenes[0]!;
  for (const nodeId of group.running.keys()) admins.facts.set(nodeId, { uptimeMs: HOUR_MS });
  const restarted: NodeId[] = [];
  groups.onCommand = async ([, name = '']) => {
    const nodeId = NodeId(name);
    const { peers } = (await group.leader()).replica.status();
    for (const peer of peers.filter((each) => restarted.includes(each.nodeId))) {
      ok(peer.isActive, `${peer.nodeId} is back before ${nodeId} stops`);
    }
    await admins.stop(nodeId);
    await group.pass(1_500);
    admins.facts.set(nodeId, { uptimeMs: 0 });
    await admins.start(nodeId);
    restarted.push(nodeId);
  };
  const restart = () => groups.run('rolling-restart', '--command', 'restart {node}');
  return { groups, admins, group, restarted, restart };
}

test('the standbys restart first and one at a time, and a dead one is named and left out', async (t) => {
  const { admins, group, restarted, restart } = await open(t);
  const { nodeId: leader } = await group.leader();
  await admins.kill(n(5));
  await group.pass(2_000);
  const { exit, text } = await restart();
  equal(exit, CLI_EXIT.ok, text);
  deepEqual(restarted.slice(0, 2), [n(4), n(6)]);
  deepEqual([restarted.slice(2).sort(), restarted.at(-1)], [MAIN, leader]);
  match(text, /n5: this standby does not answer/);
});

test('the only standby that answers is not restarted while the loss is bounded', async (t) => {
  const { groups, admins, group, restarted, restart } = await open(t);
  equal((await groups.run('site', 'set', '--standby-lag-max', '50', '--yes')).exit, CLI_EXIT.ok);
  for (const nodeId of [n(5), n(6)]) await admins.kill(nodeId);
  await group.pass(2_000);
  const refused = await restart();
  deepEqual([refused.exit, restarted], [CLI_EXIT.refused, []]);
  match(refused.text, /lastStandby.*--standby-lag-max off/);

  // One that dies during the run does not leave a voter drained.
  await admins.start(n(5));
  await admins.caughtUp(n(5));
  const { onCommand } = groups;
  groups.onCommand = async (words) => {
    await onCommand(words);
    if (restarted.length < 3) return;
    groups.onCommand = onCommand;
    await admins.kill(restarted.shift()!);
  };
  const { exit, text } = await restart();
  equal(exit, CLI_EXIT.ok, text);
  deepEqual(restarted.toSorted(), [...MAIN, n(5)]);
});
