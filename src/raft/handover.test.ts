import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Bench } from '../../test/raft-bench/bench.ts';
import {
  aCore,
  aMembership,
  anId,
  effectsOf,
  heartbeat,
  N1,
  N2,
  N3,
  N4,
  N5,
  receive,
  sent,
  thePersist,
  ticks,
  voteRequest,
  waiting,
} from '../../test/raft-bench/builders.ts';
import {
  aFreshLeader,
  aHarness,
  aSettledLeader,
  type Harness,
} from '../../test/raft-bench/harness.ts';
import { type NodeId, Term } from '../base/units.ts';
import type { Effect } from './effects.ts';

/** Of `benchConfig`. */
const ABORT_TICKS = 20;
const PREFERENCE_TICKS = 100;

function results(effects: readonly Effect[]): (readonly [tag: number, result: string])[] {
  return effectsOf(effects, 'transferResult').map((result) => [
    result.tag,
    result.result === 'refused' ? result.why : result.result,
  ]);
}

function askedToCampaign(effects: readonly Effect[]): NodeId[] {
  return sent(effects, 'campaignNow').map(({ to }) => to);
}

function verdicts(effects: readonly Effect[]): string[] {
  return effectsOf(effects, 'proposeResult').map((result) =>
    result.result === 'rejected' ? result.why : result.result,
  );
}

// Refusals.

test('only a leader hands over', () => {
  const harness = aHarness();
  deepEqual(results(harness.transfer(N2, 7)), [[7, 'notLeader']]);
  harness.tick(30);
  deepEqual(results(harness.transfer(N2, 8)), [[8, 'notLeader']]);
});

test('leadership goes to another voter, and to nobody else', () => {
  const membership = aMembership({ voters: [N1, N2, N3], learners: [N4] });
  const harness = aSettledLeader({ membership });
  deepEqual(results(harness.transfer(N1)), [[1, 'isSelf']]);
  deepEqual(results(harness.transfer(N4)), [[1, 'notVoter']]);
  deepEqual(results(harness.transfer(N5)), [[1, 'notVoter']]);
  equal(harness.status.transferTo, null);
});

test('a voter that is leaving is not made leader', () => {
  const harness = aSettledLeader();
  harness.change({ kind: 'remove', nodeId: N3 });
  deepEqual(results(harness.transfer(N3)), [[1, 'notVoter']]);
});

test('one transfer at a time', () => {
  const harness = aSettledLeader();
  deepEqual(results(harness.transfer(N2, 1)), []);
  deepEqual(results(harness.transfer(N3, 2)), [[2, 'inProgress']]);
  deepEqual(results(harness.transfer(N2, 3)), [[3, 'inProgress']]);
  equal(harness.status.transferTo, N2);
});

test('a silent voter is refused', () => {
  const harness = aSettledLeader();
  harness.pass(21, [N2]);
  deepEqual(results(harness.transfer(N3)), [[1, 'silent']]);
  deepEqual(results(harness.transfer(N2)), []);
});

test('a voter with a stalled disk is refused, until it says that it is well', () => {
  const harness = aSettledLeader();
  harness.answer(N3, { isDiskStalled: true });
  deepEqual(results(harness.transfer(N3)), [[1, 'diskStalled']]);
  harness.answer(N3, { isDiskStalled: false });
  deepEqual(results(harness.transfer(N3)), []);
});

test('a voter that lags more than the bound is refused, one at the bound is not', () => {
  const harness = aSettledLeader({ config: { handoverLagBytesMax: 144 } });
  for (let i = 0; i < 2; i++) harness.propose();
  equal(harness.peer(N3).lagBytes, 144);
  harness.accept(N2);
  harness.propose();
  harness.accept(N2);
  deepEqual(results(harness.transfer(N3)), [[1, 'behind']]);
  harness.accept(N3, 2);
  deepEqual(results(harness.transfer(N3)), []);
});

// A transfer that goes well.

test('the target is asked to campaign at once when it has everything', () => {
  const harness = aSettledLeader();
  const effects = harness.transfer(N2);
  deepEqual(askedToCampaign(effects), [N2]);
  deepEqual(sent(effects, 'campaignNow')[0]?.message, { kind: 'campaignNow', term: Term(2) });
});

test('a target that lags is brought the rest first, and asked once', () => {
  const harness = aSettledLeader();
  for (let i = 0; i < 3; i++) harness.propose();
  deepEqual(askedToCampaign(harness.transfer(N2)), []);
  deepEqual(askedToCampaign(harness.accept(N2, 3)), []);
  deepEqual(askedToCampaign(harness.accept(N3)), [], 'what others have does not matter');
  deepEqual(askedToCampaign(harness.accept(N2, 4)), [N2]);
  deepEqual(askedToCampaign(harness.accept(N2, 4)), []);
  deepEqual(askedToCampaign(harness.answer(N2)), []);
});

test('proposals are refused while leadership moves, and nothing of them is appended', () => {
  const harness = aSettledLeader();
  harness.transfer(N2);
  const { lastIndex } = harness.status;
  deepEqual(verdicts(harness.propose()), ['transferring']);
  equal(harness.status.lastIndex, lastIndex);
});

test('a change of membership is refused while leadership moves', () => {
  const harness = aSettledLeader();
  harness.transfer(N2);
  const [result] = effectsOf(harness.change({ kind: 'remove', nodeId: N3 }), 'changeResult');
  deepEqual(result, {
    kind: 'changeResult',
    tag: 1,
    result: 'refused',
    problems: [{ kind: 'transferInProgress', to: N2 }],
  });
});

test('a transfer has succeeded when the term of the leader is over', () => {
  const harness = aSettledLeader();
  harness.transfer(N2, 9);
  deepEqual(results(harness.receive(N2, voteRequest(3, anId(2, 1), true))), [[9, 'handedOver']]);
  equal(harness.status.role, 'follower');
});

test('a whole transfer takes no tick: the target leads, the old leader follows', () => {
  const bench = new Bench({ nodeCount: 3 });
  bench.elect(N1);
  bench.propose(N1);
  const tag = bench.transfer(N1, N3);
  bench.settle();
  equal(bench.leader(), N3);
  equal(bench.status(N1).role, 'follower');
  equal(bench.status(N3).term, 2);
  const [result] = bench.effectsOf(N1, 'transferResult');
  deepEqual(result, { kind: 'transferResult', tag, result: 'handedOver' });
});

// The target.

test('a target campaigns without a pre-vote, and says who sent it', () => {
  const core = aCore();
  receive(core, N2, heartbeat(1));
  const effects = receive(core, N2, { kind: 'campaignNow', term: Term(1) });
  equal(core.status().role, 'candidate');
  equal(sent(effects, 'preVoteRequest').length, 0);
  deepEqual(
    waiting(effects, 'voteRequest').map(({ to, message }) => [
      to,
      message.term,
      message.isTransfer,
    ]),
    [
      [N2, 2, true],
      [N3, 2, true],
    ],
  );
  equal(thePersist(effects).hardState?.votedFor, N1, 'its own vote comes first here as well');
});

test('an ordinary campaign does not pretend to be a transfer', () => {
  const core = aCore({ voters: [N1, N2] });
  ticks(core, 30);
  const effects = receive(core, N2, {
    kind: 'preVoteReply',
    term: Term(2),
    granted: true,
    last: anId(0, 0),
    hasTornTail: false,
  });
  deepEqual(
    waiting(effects, 'voteRequest').map(({ message }) => message.isTransfer),
    [false],
  );
});

const declines: readonly (readonly [string, (harness: Harness) => void])[] = [
  ['a learner', () => {}],
  [
    'a node with a stalled disk',
    (harness) => harness.step({ kind: 'diskHealth', isStalled: true }),
  ],
];
for (const [what, prepare] of declines) {
  test(`${what} does not campaign, although it is asked to`, () => {
    const isLearner = what === 'a learner';
    const membership = aMembership({
      voters: isLearner ? [N2, N3] : [N1, N2, N3],
      learners: isLearner ? [N1] : [],
    });
    const harness = aHarness({ membership });
    harness.receive(N2, heartbeat(1));
    prepare(harness);
    harness.receive(N2, { kind: 'campaignNow', term: Term(1) });
    equal(harness.status.role, 'follower');
    equal(harness.status.term, 1);
  });
}

test('who is asked by the leader of an older term does not campaign', () => {
  const core = aCore({ term: 3 });
  receive(core, N2, { kind: 'campaignNow', term: Term(2) });
  equal(core.status().role, 'follower');
  equal(core.status().term, 3);
});

test('a vote for a transfer is given although a leader is heard; any other is not', () => {
  for (const isTransfer of [true, false]) {
    const harness = aHarness();
    harness.receive(N2, heartbeat(1));
    harness.receive(N3, voteRequest(2, anId(0, 0), isTransfer));
    equal(harness.status.votedFor, isTransfer ? N3 : null);
    equal(harness.status.term, isTransfer ? 2 : 1);
  }
});

test('a transfer overrides no other rule: the log must be up to date, the vote free', () => {
  const behind = aHarness({ log: [1, 1] });
  behind.receive(N2, heartbeat(1));
  behind.receive(N3, voteRequest(2, anId(1, 1), true));
  equal(behind.status.votedFor, null);
  const taken = aHarness({ term: 2, votedFor: N2 });
  const effects = [...taken.receive(N3, voteRequest(2, anId(0, 0), true)), ...taken.persist()];
  deepEqual(
    sent(effects, 'voteReply').map(({ message }) => message.granted),
    [false],
  );
});

// One that does not.

test('after an election timeout a transfer is given up, and the leader leads on', () => {
  const harness = aSettledLeader();
  harness.transfer(N2, 5);
  deepEqual(results(harness.pass(ABORT_TICKS - 1, [N2, N3])), []);
  deepEqual(verdicts(harness.propose()), ['transferring']);
  deepEqual(results(harness.pass(1, [N2, N3])), [[5, 'aborted']]);
  equal(harness.status.role, 'leader');
  equal(harness.status.transferTo, null);
  deepEqual(verdicts(harness.propose()), ['accepted']);
  deepEqual(results(harness.transfer(N3, 6)), [], 'another one may begin');
});

test('a target that dies while it catches up is not asked, and is given up', () => {
  const harness = aSettledLeader();
  harness.propose();
  harness.accept(N3);
  const effects = [...harness.transfer(N2, 5), ...harness.pass(ABORT_TICKS, [N3])];
  deepEqual(askedToCampaign(effects), []);
  deepEqual(results(effects), [[5, 'aborted']]);
});

test('a group in which the question to the target is lost has its leader back', () => {
  const bench = new Bench({ nodeCount: 3 });
  bench.elect(N1);
  bench.loses = ({ message }) => message.kind === 'campaignNow';
  bench.transfer(N1, N3);
  bench.run(ABORT_TICKS + 1);
  equal(bench.leader(), N1);
  equal(bench.status(N1).term, 1);
  bench.propose(N1);
  bench.settle();
  equal(bench.status(N1).commitIndex, 2);
});

// Preferences.

function aPreferringLeader(priorities: Readonly<Record<string, number>>): Harness {
  return aSettledLeader({ membership: aMembership({ voters: [N1, N2, N3], priorities }) });
}

test('after a time of calm the leader hands over to a voter of higher priority', () => {
  const harness = aPreferringLeader({ n1: 1, n3: 2 });
  deepEqual(askedToCampaign(harness.pass(PREFERENCE_TICKS - 1, [N2, N3])), []);
  const effects = harness.pass(2, [N2, N3]);
  deepEqual(askedToCampaign(effects), [N3]);
  deepEqual(results(effects), [], 'nobody asked, nobody is answered');
  equal(harness.status.transferTo, N3);
});

test('the highest of all priorities wins', () => {
  const harness = aPreferringLeader({ n1: 1, n2: 5, n3: 2 });
  deepEqual(askedToCampaign(harness.pass(PREFERENCE_TICKS + 1, [N2, N3])), [N2]);
});

test('equal or lower priority moves nothing', () => {
  const harness = aPreferringLeader({ n1: 2, n2: 2, n3: 1 });
  deepEqual(askedToCampaign(harness.pass(3 * PREFERENCE_TICKS, [N2, N3])), []);
});

test('leadership is never moved to a node with a stalled disk, however long', () => {
  const harness = aPreferringLeader({ n3: 9 });
  const effects: Effect[] = [];
  for (let i = 0; i < 3 * PREFERENCE_TICKS; i++) {
    effects.push(...harness.pass(1, [N2]));
    effects.push(...harness.answer(N3, { isDiskStalled: true }));
  }
  equal(harness.status.role, 'leader');
  deepEqual(askedToCampaign(effects), []);
  deepEqual(verdicts(effects), []);
  equal(harness.status.transferTo, null);
});

test('leadership is never moved to a node that lags, and proposals are never refused for it', () => {
  const membership = aMembership({ voters: [N1, N2, N3], priorities: { n3: 9 } });
  const harness = aSettledLeader({ membership, config: { handoverLagBytesMax: 64 } });
  harness.propose();
  harness.propose();
  const effects: Effect[] = [];
  for (let i = 0; i < 3 * PREFERENCE_TICKS; i++) {
    effects.push(...harness.pass(1, [N2]), ...harness.accept(N2));
    // It takes over some, always too little.
    effects.push(...harness.answer(N3, { last: 1, durable: 1 }));
  }
  equal(harness.status.role, 'leader');
  deepEqual(askedToCampaign(effects), []);
  equal(harness.status.transferTo, null);
  deepEqual(verdicts(harness.propose()), ['accepted']);
});

test('calm is counted anew after a member was silent', () => {
  const harness = aPreferringLeader({ n3: 2 });
  harness.pass(PREFERENCE_TICKS - 10, [N2, N3]);
  harness.pass(25, [N3]);
  deepEqual(askedToCampaign(harness.pass(PREFERENCE_TICKS - 5, [N2, N3])), []);
  deepEqual(askedToCampaign(harness.pass(10, [N2, N3])), [N3]);
});

test('nothing is moved while some disk in the group is stalled', () => {
  const harness = aPreferringLeader({ n3: 2 });
  const effects: Effect[] = [];
  for (let i = 0; i < 2 * PREFERENCE_TICKS; i++) {
    effects.push(...harness.pass(1, [N3]), ...harness.answer(N2, { isDiskStalled: true }));
  }
  deepEqual(askedToCampaign(effects), []);
  deepEqual(askedToCampaign(harness.pass(PREFERENCE_TICKS + 1, [N2, N3])), [N3]);
});

test('a preferred learner is not made leader', () => {
  const membership = aMembership({ voters: [N1, N2], learners: [N3], priorities: { n3: 2 } });
  const harness = aSettledLeader({ membership });
  deepEqual(askedToCampaign(harness.pass(2 * PREFERENCE_TICKS, [N2, N3])), []);
});

test('when a preferred node does not take over, it is not tried again at once', () => {
  const harness = aPreferringLeader({ n3: 2 });
  const asked = harness.pass(PREFERENCE_TICKS + 1 + ABORT_TICKS, [N2, N3]);
  deepEqual(askedToCampaign(asked), [N3]);
  equal(harness.status.transferTo, null, 'given up');
  deepEqual(verdicts(harness.propose()), ['accepted']);
  for (const peer of [N2, N3]) harness.accept(peer);
  deepEqual(askedToCampaign(harness.pass(PREFERENCE_TICKS - 2, [N2, N3])), []);
  deepEqual(askedToCampaign(harness.pass(4, [N2, N3])), [N3]);
});

test('a group ends up with its preferred leader, and stays with it', () => {
  const bench = new Bench({ nodeCount: 3 });
  bench.elect(N1);
  const { membership } = bench.status(N1).membership;
  const member = membership.members.find(({ nodeId }) => nodeId === N2);
  ok(member !== undefined);
  bench.change(N1, { kind: 'describe', member: { ...member, priority: 1 } });
  bench.run(PREFERENCE_TICKS + 5);
  equal(bench.leader(), N2);
  const { term } = bench.status(N2);
  bench.run(3 * PREFERENCE_TICKS);
  equal(bench.leader(), N2);
  equal(bench.status(N2).term, term);
});

test('a new leader hands over to nobody whom it has not heard yet', () => {
  const harness = aFreshLeader();
  deepEqual(results(harness.transfer(N2)), [[1, 'silent']]);
  harness.persist();
  harness.accept(N2);
  deepEqual(askedToCampaign(harness.transfer(N2)), [N2]);
});
