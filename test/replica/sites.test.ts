import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NodeId } from '../../src/base/units.ts';
import { firstTermOf, successorOf } from '../../src/raft/incarnation.ts';
import type { MembershipStep } from '../../src/raft/membership.ts';
import { demoting, LIFT, promoting } from '../sim/site-operator.ts';
import { raiseToLevel3 } from './group-views.ts';
import { messageProposal, ReplicaGroup, type RunningNode } from './replica-group.ts';

const RULE: MembershipStep = { kind: 'setPolicy', policy: { commitsInTwo: 'zone' } };
/** Far below the shortest election timeout. */
const HANDOVER_MS_MAX = 300;

async function groupAtLevel3(): Promise<ReplicaGroup> {
  const group = await ReplicaGroup.started();
  await raiseToLevel3(group);
  return group;
}

function membersOf({ replica }: RunningNode) {
  return replica.status().membership.membership.members;
}

/** The leader and one follower are near, under the two-site rule. @returns the far node */
async function splitInTwo(group: ReplicaGroup): Promise<NodeId> {
  const leader = await group.leader();
  const far = group.nodeIds.find((id) => id !== leader.nodeId)!; // there are three
  const located = membersOf(leader).map((member): MembershipStep => {
    return {
      kind: 'describe',
      member: { ...member, zone: member.nodeId === far ? 'far' : 'near' },
    };
  });
  await group.change(...located, RULE);
  return far;
}

function lift(group: ReplicaGroup, { replica }: RunningNode) {
  return group.outcomeOf(replica.changeMembership([LIFT], replica.status().membership.index));
}

test('without its second site a leader refuses sends, and the lifting commits those that were open', async () => {
  const group = await groupAtLevel3();
  await group.kill(await splitInTwo(group));
  const leader = await group.leader();
  const { replica } = leader;
  const { term, commitIndex } = replica.status();
  const open = replica.propose(messageProposal(0));
  await group.until('the site is missed', () => replica.status().isSecondSiteMissing);
  assert.deepEqual(await replica.propose(messageProposal(1)), { kind: 'rejected', why: 'busy' });
  await group.pass(5_000);
  assert.deepEqual([replica.leadership(), replica.status().commitIndex], [{ term }, commitIndex]);
  assert.equal((await group.outcomeOf(replica.readBarrier())).kind, 'ok');

  assert.equal((await lift(group, leader)).kind, 'accepted');
  assert.equal((await group.outcomeOf(open)).kind, 'applied');
  assert.equal((await group.outcomeOf(replica.propose(messageProposal(1)))).kind, 'applied');
  await group.stopAll();
});

test('a leader that could never serve lifts the rule while another change hangs', async () => {
  const group = await groupAtLevel3();
  const far = await splitInTwo(group);
  const first = await group.leader();
  await group.kill(far);
  const member = { nodeId: NodeId('n4'), storeUuid: null, raftAddress: 'n4:1', priority: 0 };
  const { index } = first.replica.status().membership;
  const adding = first.replica.changeMembership([{ kind: 'addLearner', member }], index);
  assert.equal((await group.outcomeOf(adding)).kind, 'accepted');
  await group.pass(100);
  await group.kill(first.nodeId);
  await group.start(first.nodeId);
  const stuck = () =>
    [...group.running.values()].find(({ replica }) => replica.status().isSecondSiteMissing);
  await group.until('a new leader misses the site', () => stuck() !== undefined);
  const leader = stuck()!; // just seen
  assert.equal(leader.replica.leadership(), null);
  assert.equal((await lift(group, leader)).kind, 'accepted');
  assert.equal(await group.leader(), leader);
  assert.deepEqual(leader.replica.status().membership.membership.learners, ['n4']);
  await group.stopAll();
});

test('a leader that demotes itself hands over at once, and its open sends are applied', async () => {
  const group = await groupAtLevel3();
  const old = await group.leader();
  await group.change(
    ...membersOf(old)
      .filter(({ nodeId }) => nodeId !== old.nodeId)
      .flatMap(demoting),
  );
  const steps = membersOf(old).flatMap((one) => (one.isStandby ? promoting(one) : demoting(one)));
  const startMs = group.clock.monotonicMs();
  const changing = old.replica.changeMembership(steps, old.replica.status().membership.index);
  const open = old.replica.propose(messageProposal(0));
  await group.until('another node serves', () => (group.serving ?? old) !== old);
  assert.ok(group.clock.monotonicMs() - startMs < HANDOVER_MS_MAX);
  assert.deepEqual([(await changing).kind, (await open).kind], ['accepted', 'applied']);
  await group.allApplied();
  assert.deepEqual(old.replica.status().membership.membership.learners, [old.nodeId]);
  await group.stopAll();
});

test('a lone voter of the second site goes on with all that was acknowledged, in terms beyond 32 bits', async () => {
  const group = await groupAtLevel3();
  const far = await splitInTwo(group);
  const sent = await group.outcomeOf((await group.leader()).replica.propose(messageProposal(0)));
  assert.equal(sent.kind, 'applied');
  for (const id of group.nodeIds) if (id !== far) await group.kill(id);

  const fenced = await group.outcomeOf(group.node(far).replica.fence(7));
  assert.equal(fenced.kind, 'fenced');
  const survivors = [fenced.survivor];
  assert.equal(successorOf(survivors)?.nodeId, far);
  await group.kill(far);
  const { replica } = await group.start(far);
  const force = { number: 7, id: 'x', survivors };
  assert.deepEqual(await group.outcomeOf(replica.force({ ...force, id: 'no word' })), {
    kind: 'refused',
    why: 'invalid',
  });
  assert.equal((await group.outcomeOf(replica.force(force))).kind, 'forced');
  await group.leader();
  assert.equal(replica.term(), firstTermOf(7) + 1);
  assert.equal(replica.state.queueRange('t', 0).next, 1);
  await group.stopAll();
  assert.deepEqual(await replica.fence(8), { kind: 'refused', why: 'closed' });
});
