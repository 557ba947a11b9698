import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { n } from '../../../test/admin/admin-group.ts';
import { MAIN, WEST } from '../../../test/admin/standby-scene.ts';
import { StandbyGroups } from '../../../test/cli/standby-groups.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';

async function ends(groups: StandbyGroups, exit: number, line: string): Promise<string> {
  const end = await groups.run('site', ...line.split(' '));
  equal(end.exit, exit, end.text);
  return end.text;
}

function membershipsOf({ scenes }: StandbyGroups) {
  return Promise.all(scenes.map(({ membership }) => membership()));
}

test('site set asks once for all broker groups, and a refusal in one does not hold up the others', async (t) => {
  const groups = await StandbyGroups.open(t, [n(4)], [], [n(4)]);
  const bounds = async () =>
    (await membershipsOf(groups)).map(({ policy }) => policy?.standbyLagMaxMessages ?? null);
  await ends(groups, CLI_EXIT.usage, 'set --standby-lag-max 50');
  groups.answers = ['no', 'set', 'set'];
  match(await ends(groups, CLI_EXIT.declined, 'set --standby-lag-max 50'), /== b0.*== b1.*== b2/);
  deepEqual(await bounds(), [null, null, null]);

  const text = await ends(groups, CLI_EXIT.refused, 'set --standby-lag-max 50');
  match(text, /incomplete, without broker group b1/);
  deepEqual([await bounds(), groups.answers], [[50, null, 50], ['set']]);
  await ends(groups, CLI_EXIT.ok, 'set --standby-lag-max 70 --yes --group b2');
  deepEqual(await bounds(), [50, null, 70]);

  const [first, , last] = groups.scenes;
  for (const nodeId of [...MAIN, n(4)]) await first!.admins.kill(nodeId);
  const without = await ends(
    groups,
    CLI_EXIT.unknown,
    'set --standby-lag-max off --yes --timeout 1s',
  );
  match(without, /incomplete, without broker group b0/);
  equal((await last!.membership()).policy, undefined);
});

test('a switch-over moves all broker groups or none, goes on where one has moved, and returns', async (t) => {
  const groups = await StandbyGroups.open(t, WEST, WEST);
  const voters = async () => (await membershipsOf(groups)).map((each) => each.voters);
  const { admins, group } = groups.scenes[1]!;
  await ends(groups, CLI_EXIT.ok, 'set --standby-lag-max 50 --survives node --yes');
  await admins.kill(n(5));
  await group.pass(2_000);
  match(await ends(groups, CLI_EXIT.refused, 'switch-over --to west --yes'), /b1: targetLive/);
  for (const nodeId of [...group.running.keys()]) await admins.kill(nodeId);
  const silent = await ends(
    groups,
    CLI_EXIT.unavailable,
    'switch-over --to west --yes --timeout 1s',
  );
  match(silent, /nothing was changed.*b1/);
  for (const nodeId of [...MAIN, ...WEST]) await admins.start(nodeId);
  for (const nodeId of WEST) await admins.caughtUp(nodeId);
  await ends(groups, CLI_EXIT.ok, 'switch-over --to west --dry-run');
  deepEqual(await voters(), [MAIN, MAIN]);

  await ends(groups, CLI_EXIT.ok, 'switch-over --to west --yes --group b0');
  deepEqual(await voters(), [WEST, MAIN]);
  groups.answers = ['west'];
  match(await ends(groups, CLI_EXIT.ok, 'switch-over --to west'), /b0 nothing to do.*b1 done/);
  deepEqual(await voters(), [WEST, WEST]);
  await ends(groups, CLI_EXIT.ok, 'switch-over --to main --yes');
  deepEqual(await voters(), [MAIN, MAIN]);
  for (const { policy } of await membershipsOf(groups)) {
    deepEqual(policy, { survives: 'node', standbyLagMaxMessages: 50 });
  }
});
