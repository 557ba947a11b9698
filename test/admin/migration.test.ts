/** Below the served feature level a node serves nothing. Its group is migrated, or it gives way to an older version. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { NodeId } from '../../src/base/units.ts';
import { HEALTH_ASK_MS_MAX, MIGRATION_POLL_MS } from '../../src/broker/group/admin/limits.ts';
import { SERVED_LEVEL_MIN } from '../../src/protocol/level-of.ts';
import { recoveryNote } from '../../src/store/offline/disaster-recovery/membership-entries.ts';
import { type ApplyRules, standardApplyRules } from '../../src/store/state/apply-rules.ts';
import { COMMANDS } from '../../src/store/state/features/commands.ts';
import { FEATURE_LEVEL_MAX } from '../../src/store/state/features/feature-levels.ts';
import { messageProposal } from '../replica/replica-group.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { AdminGroup, n } from './admin-group.ts';

const LOOKS_MS = 5 * MIGRATION_POLL_MS;
const TODAY = FEATURE_LEVEL_MAX;
const BEFORE = SERVED_LEVEL_MIN;
const OLD = SERVED_LEVEL_MIN - 1;

function programOf(levelMax: number): ApplyRules {
  const commands = withOverrides(COMMANDS, { levelMax });
  return { ...standardApplyRules, commands };
}

/** Three founders, of which none runs yet. A version is named by its highest level; only today's has the gate. */
function aGroup(t: TestContext) {
  const versions = new Map<NodeId, number>();
  const admins = new AdminGroup({
    rulesOf: (nodeId) => programOf(versions.get(nodeId)!),
    servedLevelMinOf: (nodeId) => (versions.get(nodeId) === TODAY ? SERVED_LEVEL_MIN : 1),
  });
  const { group } = admins;
  t.after(() => admins.stopAll());
  const install = (version: number, nodeId: NodeId) => {
    versions.set(nodeId, version);
    admins.facts.set(nodeId, { version: `0.${version}.0` });
  };
  const nodes = () => [...group.running.values()];
  const it = {
    admins,
    group,
    install,
    start: async (version: number, ...nodeIds: readonly NodeId[]) => {
      for (const nodeId of nodeIds) {
        install(version, nodeId);
        await admins.start(nodeId);
      }
    },
    stopAll: async () => {
      for (const { nodeId } of nodes()) await admins.stop(nodeId);
    },
    levels: () => nodes().map(({ replica }) => replica.state.featureLevel),
    untilLevel: (level: number) =>
      group.until(`all are at ${level}`, () => it.levels().every((each) => each === level)),
    follower: async () => {
      const leader = await group.leader();
      return group.nodeIds.find((nodeId) => nodeId !== leader.nodeId)!;
    },
    /** Why the node ends. It is stopped then. */
    exitOf: async (nodeId: NodeId) => {
      const { failures } = group.node(nodeId);
      await group.until(`${nodeId} ends`, () => failures.length > 0);
      await admins.stop(nodeId);
      return failures.map(({ message }) => message).join('\n');
    },
  };
  return it;
}

/** A group that runs an old version at that version's level, and has stored a message. */
async function anOldGroup(t: TestContext) {
  const it = aGroup(t);
  const { group } = it;
  await it.start(OLD, ...group.nodeIds);
  await group.createTopic();
  await it.untilLevel(OLD);
  await group.outcomeOf((await group.leader()).replica.propose(messageProposal(0)));
  await group.pinned();
  return it;
}

test('a new group first leads at its final level, although a founder has not started', async (t) => {
  const { admins, group, start, untilLevel } = aGroup(t);
  await start(TODAY, n(1), n(2));
  const levelsLedAt: number[] = [];
  for (const { replica } of group.running.values()) {
    equal(replica.awaitsMigration(), true);
    replica.onLeadership(
      (leadership) => leadership && levelsLedAt.push(replica.state.featureLevel),
    );
  }
  await untilLevel(TODAY);
  deepEqual(levelsLedAt, [TODAY]);
  const response = await admins.ask({ kind: 'events', afterSequence: 0, countMax: 10 });
  ok(response.kind === 'events');
  deepEqual(
    response.report.events.map(({ action }) => action),
    [`features finalize ${TODAY}`],
  );
});

for (const setting of [1, SERVED_LEVEL_MIN]) {
  test(`with \`feature-level: ${setting}\`, a new group stays at the served level`, async (t) => {
    const { admins, group, levels, start } = aGroup(t);
    admins.featureLevelMax = setting;
    await start(TODAY, ...group.nodeIds);
    await group.leader();
    await group.pass(2 * LOOKS_MS);
    deepEqual(levels(), [BEFORE, BEFORE, BEFORE]);
  });
}

test('a new group takes no level that a running founder lacks', async (t) => {
  const { group, start, untilLevel } = aGroup(t);
  await start(BEFORE, n(1));
  await start(TODAY, n(2), n(3));
  await untilLevel(BEFORE);
  await group.pass(LOOKS_MS);
  await untilLevel(BEFORE);
});

test('a new group waits for the version of a founder that is connected but slow', async (t) => {
  const { admins, group, levels, start, untilLevel } = aGroup(t);
  admins.hung.add(n(3));
  await start(TODAY, n(1), n(2));
  admins.areCallsLost = true;
  await group.until('one is elected', () => group.node(n(1)).replica.leader() !== null);
  await start(BEFORE, n(3));
  await group.pass(LOOKS_MS);
  admins.areCallsLost = false;
  await group.pass(LOOKS_MS);
  deepEqual(levels(), [1, 1, 1]);
  admins.hung.clear();
  await untilLevel(BEFORE);
});

test('stopped nodes start the new version one by one, and a majority migrates to the served level', async (t) => {
  const { group, levels, start, stopAll, untilLevel } = await anOldGroup(t);
  await stopAll();
  await start(TODAY, n(1));
  await group.pass(LOOKS_MS);
  deepEqual([levels(), group.node(n(1)).replica.awaitsMigration()], [[OLD], true]);
  await start(TODAY, n(2));
  equal((await group.leader()).replica.state.featureLevel, BEFORE);
  await start(BEFORE, n(3));
  await untilLevel(BEFORE);
});

test('a leader that hears of no majority in favour leaves the level, and does not serve', async (t) => {
  const { admins, group, levels, start, stopAll, untilLevel } = await anOldGroup(t);
  await stopAll();
  admins.areCallsLost = true;
  await start(TODAY, ...group.nodeIds);
  await group.until('one is elected', () => group.node(n(1)).replica.leader() !== null);
  await group.pass(LOOKS_MS);
  deepEqual([levels(), group.serving], [[OLD, OLD, OLD], null]);
  const reply = await admins.call({ kind: 'drain', nodeId: n(1) }, {}, { remainingMs: 500 });
  equal(reply.kind === 'failure' && reply.code, 'timeout');
  equal((await admins.ask({ kind: 'health' })).kind, 'health');
  admins.areCallsLost = false;
  await untilLevel(BEFORE);
});

test('a member that hangs does not hold the migration up for the time of a call', async (t) => {
  const { admins, group, start, stopAll } = await anOldGroup(t);
  await stopAll();
  await start(TODAY, ...group.nodeIds);
  const { replica } = group.node(n(1));
  const others = () => group.nodeIds.filter((nodeId) => nodeId !== replica.leader());
  while (replica.leader() === null) await group.turn();
  admins.hung.add(others()[0]!);
  await group.pass(HEALTH_ASK_MS_MAX / 2);
  ok(group.serving !== null);
  admins.hung.clear();
  await group.pass(HEALTH_ASK_MS_MAX);
});

test('a dead standby of an old version keeps nobody waiting, and ends nobody else when it returns', async (t) => {
  const { admins, group, install, start, stopAll, untilLevel } = await anOldGroup(t);
  const place = { raftAddress: 'n4:10912', storeUuid: null, priority: 0, region: 'west' };
  await group.change({ kind: 'addLearner', member: { ...place, nodeId: n(4), isStandby: true } });
  install(OLD, n(4));
  await admins.startJoiner(n(4));
  await group.allApplied();
  await stopAll();
  await start(TODAY, ...group.nodeIds);
  await untilLevel(BEFORE);
  await start(OLD, n(4));
  await group.pass(LOOKS_MS);
  await admins.kill(n(4));
  ok(group.serving !== null);
});

for (const [version, name] of [
  [OLD, 'is older than the release before'],
  [BEFORE, 'is the release before, below its highest level'],
] as const) {
  test(`a node ends with both ways to upgrade if its running group ${name}`, async (t) => {
    const { admins, exitOf, follower, group, levels, start, stopAll } = await anOldGroup(t);
    await stopAll();
    await start(version, ...group.nodeIds);
    const rolled = await follower();
    await admins.stop(rolled);
    await start(TODAY, rolled);
    const why = await exitOf(rolled);
    match(
      why,
      new RegExp(`^Member n\\d runs version 0.${version}.0, .* at feature level ${OLD}\\.`),
    );
    match(why, /stop all nodes .* run 0\.6\.0 on all .* --finalize 6`, .* node by node/);
    await start(version, rolled);
    await group.allApplied();
    deepEqual(levels(), [OLD, OLD, OLD]);
  });
}

test('a node that is only behind the served level of a running release before stays', async (t) => {
  const { admins, follower, group, start, stopAll, untilLevel } = await anOldGroup(t);
  await stopAll();
  await start(BEFORE, ...group.nodeIds);
  const behind = await follower();
  await admins.stop(behind);
  const { replica: leader } = await group.leader();
  await group.outcomeOf(leader.propose({ records: recoveryNote(0).payload, messageRecordAt: [] }));
  await start(TODAY, behind);
  const { log, replica } = group.node(behind);
  log.holding = true;
  await group.pass(3 * MIGRATION_POLL_MS);
  equal(replica.awaitsMigration(), true);
  log.release();
  await untilLevel(BEFORE);
  equal(replica.awaitsMigration(), false);
});
