/** The feature level of a group follows the programs of its members. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { FEATURE_POLL_PERIOD_MS, FEATURE_SETTLED_MS } from '../../src/broker/group/admin/limits.ts';
import { FeatureReconciler } from '../../src/broker/group/admin/reconcilers/feature-reconciler.ts';
import type { GroupObserver } from '../../src/broker/group/admin/view/group-observer.ts';
import type { Replica } from '../../src/replica/replica.ts';
import { type ApplyRules, standardApplyRules } from '../../src/store/state/apply-rules.ts';
import { FEATURE_LEVEL_MAX } from '../../src/store/state/features/feature-levels.ts';
import { ManualClock } from '../memory/manual-clock.ts';
import { LATER_LEVEL, LATER_PROGRAM } from '../replica/later-program.ts';
import { messageProposal } from '../replica/replica-group.ts';
import { AdminGroup, n } from './admin-group.ts';

/** Simulated time passes in steps of 10 ms: a long wait is left out where nobody acts meanwhile. */
const LOOKS_MS = 20_000;

async function upgradedGroup(lastProgram: ApplyRules) {
  const programs = new Map([['n3', lastProgram]]);
  const admins = await AdminGroup.started({
    rulesOf: (nodeId) => programs.get(nodeId) ?? LATER_PROGRAM,
  });
  const levels = () =>
    [...admins.group.running.values()].map(({ replica }) => replica.state.featureLevel);
  return { admins, programs, levels };
}

async function sendOne({ group }: AdminGroup): Promise<void> {
  const leader = await group.leader();
  equal((await group.outcomeOf(leader.replica.propose(messageProposal(0)))).kind, 'applied');
}

test('a new group has every feature at once, and the trail says who raised the level', async () => {
  const { admins, levels } = await upgradedGroup(LATER_PROGRAM);
  await admins.group.until('the level has risen', () =>
    levels().every((each) => each === LATER_LEVEL),
  );
  const response = await admins.ask({ kind: 'events', afterSequence: 0, countMax: 10 });
  ok(response.kind === 'events');
  deepEqual(
    response.report.events.map(({ actor, action }) => [actor, action]),
    [['mq-raft', `features finalize ${LATER_LEVEL}`]],
  );
  await admins.stopAll();
});

test('as long as one member is older, or does not answer, the level stays', async () => {
  const { admins, programs, levels } = await upgradedGroup(standardApplyRules);
  await admins.group.pass(LOOKS_MS);
  deepEqual(levels(), [FEATURE_LEVEL_MAX, FEATURE_LEVEL_MAX, FEATURE_LEVEL_MAX]);
  deepEqual(await admins.refused({ kind: 'finalizeFeatures', level: LATER_LEVEL }), [
    'featureLevel',
  ]);
  await admins.stop(n(3));
  await admins.group.pass(LOOKS_MS);
  deepEqual(levels(), [FEATURE_LEVEL_MAX, FEATURE_LEVEL_MAX]);
  programs.set('n3', LATER_PROGRAM);
  await admins.start(n(3));
  await admins.group.until('the level has risen', () =>
    levels().every((each) => each === LATER_LEVEL),
  );
  await admins.stopAll();
});

test('a group with messages waits until the upgrade is unlikely to be taken back', async () => {
  const { admins, programs, levels } = await upgradedGroup(standardApplyRules);
  const today = [FEATURE_LEVEL_MAX, FEATURE_LEVEL_MAX, FEATURE_LEVEL_MAX];
  await sendOne(admins);
  await admins.stop(n(3));
  programs.set('n3', LATER_PROGRAM);
  await admins.start(n(3));
  const { clock } = admins.group;
  const ableSinceMs = clock.monotonicMs();
  await admins.group.until(
    'there was time to look',
    () => clock.monotonicMs() > ableSinceMs + LOOKS_MS,
  );
  deepEqual(levels(), today);
  const { state } = await admins.change({ kind: 'finalizeFeatures', level: LATER_LEVEL });
  equal(state, 'done', 'who does not want to wait says so');
  await admins.group.allApplied();
  deepEqual(levels(), [LATER_LEVEL, LATER_LEVEL, LATER_LEVEL]);
  await admins.stopAll();
});

/** The reconciler of a leader that has just begun, and whose one member can be of any version. */
function aReconciler() {
  const clock = new ManualClock();
  const raised: number[] = [];
  const health = { featureLevelMax: LATER_LEVEL };
  const state = {
    featureLevel: FEATURE_LEVEL_MAX,
    featureLevelMax: LATER_LEVEL,
    storeTimeFrom: () => 1,
  };
  const members = [{ nodeId: n(1) }];
  const replica = {
    state,
    onLeadership: () => {},
    leadership: () => ({ term: 1 }),
    status: () => ({ membership: { membership: { members } } }),
  };
  const reconciler = new FeatureReconciler({
    replica: replica as unknown as Replica,
    observer: { answers: async () => new Map([[n(1), { health }]]) } as unknown as GroupObserver,
    clock,
    finalLevel: LATER_LEVEL,
    raise: async (level) => {
      raised.push(level);
      state.featureLevel = level;
    },
  });
  const pass = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= FEATURE_POLL_PERIOD_MS) {
      clock.advance(FEATURE_POLL_PERIOD_MS);
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  return { clock, raised, health, reconciler, pass };
}

test('the bound of that time counts from when all members are able', async () => {
  const { clock, raised, health, reconciler, pass } = aReconciler();
  await pass(FEATURE_SETTLED_MS / 2);
  health.featureLevelMax = FEATURE_LEVEL_MAX;
  await pass(FEATURE_POLL_PERIOD_MS);
  health.featureLevelMax = LATER_LEVEL;
  await pass(FEATURE_SETTLED_MS - FEATURE_POLL_PERIOD_MS);
  deepEqual(raised, []);
  await pass(3 * FEATURE_POLL_PERIOD_MS);
  deepEqual(raised, [LATER_LEVEL]);
  equal(clock.timerCount, 0, 'nobody is asked any more');
  reconciler.close();
});
