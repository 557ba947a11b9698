/** Three broker groups of real replicas on the machines n1, n2 and n3. At first one machine leads them all. */
import { deepEqual, equal, notEqual } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import type { BrokerGroups } from '../../src/broker/common/broker-groups.ts';
import { SPREADING } from '../../src/broker/group/admin/limits.ts';
import {
  leaderStandingOf,
  standingOf,
} from '../../src/broker/group/admin/spread/leader-standing.ts';
import { viewOf } from '../../src/broker/group/admin/view/build-view.ts';
import { AdminGroup, n } from './admin-group.ts';

const STEP_MS = 1_000;
const POLL_MS = SPREADING.pollPeriodMs + 2 * STEP_MS;

async function onOneMachine(t: TestContext, names: readonly string[]) {
  const groups = new Map<string, AdminGroup>();
  const scene = { groups, off: new Set<string>(), silent: new Set<string>(), askCount: 0 };
  /** Every group has the id `g`, so it knows the others by names that sort before and after that. */
  const seenFrom = (own: string): BrokerGroups => ({
    groups: names.map((name) => (name === own ? 'g' : `${name < own ? 'a' : 'z'} ${name}`)),
    ask: (async (asked: string) => {
      scene.askCount++;
      const name = asked.split(' ')[1] ?? own;
      const group = groups.get(name)?.group;
      if (group?.serving == null || scene.silent.has(name)) throw new BrokerError('timeout', name);
      const isOn = !scene.off.has(name);
      const standing = leaderStandingOf(group.serving.replica, group.clock.wallMs(), isOn);
      return { kind: 'leaderStanding', ...standing };
    }) as BrokerGroups['ask'],
  });
  for (const name of names) {
    const admins = await AdminGroup.started({}, (each) => {
      each.brokerGroups = seenFrom(name);
    });
    t.after(() => admins.stopAll());
    const { group } = admins;
    const leader = await group.leader();
    if (leader.nodeId !== n(1)) await group.outcomeOf(leader.replica.transferLeadership(n(1)));
    await group.until('n1 leads', () => group.serving?.nodeId === n(1));
    groups.set(name, admins);
  }
  const leaders = () => [...groups.values()].map(({ group }) => group.serving?.nodeId);
  const pass = async (ms: number): Promise<void> => {
    for (let passedMs = 0; passedMs < ms; passedMs += STEP_MS)
      for (const { group } of groups.values()) await group.pass(STEP_MS);
  };
  return Object.assign(scene, { leaders, pass });
}

test('leaders spread one at a time, and then stay', async (t) => {
  const { groups, leaders, pass } = await onOneMachine(t, ['a', 'b', 'c']);
  await pass(POLL_MS);
  equal(leaders().filter((leader) => leader === n(1)).length, 2);
  await pass(3 * POLL_MS);
  deepEqual(leaders().toSorted(), [n(1), n(2), n(3)]);
  const lines = [...groups.values()].flatMap(({ group }) =>
    group.serving!.replica.state.admin.eventsAfter(0, 100),
  );
  const transfers = lines.filter(({ action }) => action.startsWith('transfer'));
  deepEqual(
    transfers.map(({ actor }) => actor),
    ['mq-raft', 'mq-raft'],
  );
});

test('nothing moves while a group is silent; a group with spreading off stays', async (t) => {
  const { leaders, off, pass, silent } = await onOneMachine(t, ['a', 'b']);
  silent.add('a');
  off.add('a');
  await pass(POLL_MS);
  deepEqual(leaders(), [n(1), n(1)]);
  silent.clear();
  await pass(POLL_MS);
  deepEqual(leaders(), [n(1), n(2)]);
});

test('a lone group asks nobody', async (t) => {
  const scene = await onOneMachine(t, ['a']);
  await scene.pass(POLL_MS);
  deepEqual([scene.askCount, scene.leaders()], [0, [n(1)]]);
});

test('a group stays for a drain, a change, a priority, a lost member and a recent transfer', async (t) => {
  const admins = (await onOneMachine(t, ['a'])).groups.get('a')!;
  const { group } = admins;
  const view = viewOf(group.serving!.replica, new Map(), new Map());
  const successors = (more: Partial<typeof view>) =>
    standingOf({ ...view, ...more }, [], 0).successors.map(({ nodeId }) => nodeId);
  const withPriorities = (...priorities: number[]) => {
    const members = view.membership.members.map((m, at) => ({ ...m, priority: priorities[at]! }));
    return successors({ membership: { ...view.membership, members } });
  };
  deepEqual(successors({}), [n(2), n(3)]);
  deepEqual(successors({ drained: [n(3)] }), []);
  deepEqual(successors({ lock: { operationId: 'o', owner: '', action: '', takenAtMs: 0 } }), []);
  deepEqual(successors({ members: view.members.map((m) => ({ ...m, isActive: m.isSelf })) }), []);
  deepEqual(
    [withPriorities(1, 0, 1), withPriorities(1, 0, 0), withPriorities(0, 1, 0)],
    [[n(3)], [], []],
  );

  await admins.change({ kind: 'transfer', to: n(2) });
  const { replica } = await group.leader();
  const after = (ms: number) => leaderStandingOf(replica, group.clock.wallMs() + ms, true);
  await group.pass(STEP_MS);
  deepEqual([after(0).isMoving, after(SPREADING.settleMs).isMoving], [true, false]);
  deepEqual(after(SPREADING.heldMs).successors, []);
  notEqual(after(SPREADING.heldAfterTransferMs).successors.length, 0);
});
