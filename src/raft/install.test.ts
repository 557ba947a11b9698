import { deepEqual, equal, ok, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { Bench, benchMembership } from '../../test/raft-bench/bench.ts';
import {
  aMembership,
  anAppend,
  anId,
  aSnapshot,
  ENTRY_SIZE_BYTES,
  effectsOf,
  heartbeat,
  logged,
  N1,
  N2,
  N3,
  N4,
  preVoteReply,
  sent,
  termsOf,
  thePersist,
  voteRequest,
  waiting,
} from '../../test/raft-bench/builders.ts';
import { aHarness, aSettledLeader, type Harness } from '../../test/raft-bench/harness.ts';
import { InvariantError } from '../base/assert.ts';
import { LogIndex, Term } from '../base/units.ts';
import type { Effect } from './effects.ts';
import type { SnapshotDesc } from './entry.ts';
import { standardRules } from './rules.ts';

function install(harness: Harness, snapshot: SnapshotDesc, term = 3): readonly Effect[] {
  return harness.receive(N2, { kind: 'installSnapshot', term: Term(term), snapshot });
}

function matchesOf(effects: readonly Effect[]): number[] {
  return sent(effects, 'appendAccepted').map(({ message }) => message.matchIndex);
}

function placesOf({ status }: Harness): readonly number[] {
  const { baseIndex, lastIndex, durableIndex, commitIndex, appliedIndex } = status;
  return [baseIndex, lastIndex, durableIndex, commitIndex, appliedIndex];
}

function applies(effects: readonly Effect[]): (readonly [from: number, to: number])[] {
  return effectsOf(effects, 'apply').map(({ from, to }) => [from, to]);
}

// The follower.

test('a snapshot takes the place of a log that ends before it, and counts when it is durable', () => {
  const harness = aHarness({ log: [1, 1], term: 1, appliedIndex: 1 });
  const effects = install(harness, aSnapshot(2, 5));
  const write = thePersist(effects);
  deepEqual(write.snapshot, aSnapshot(2, 5));
  equal(write.truncateFrom, null, 'the whole log is void: nothing is left to cut');
  deepEqual(write.entries, []);
  deepEqual(write.hardState, { term: 3, votedFor: null }, 'one unit with the term it came in');
  deepEqual(matchesOf(effects), [], 'the reply waits for the disk');
  deepEqual(
    placesOf(harness),
    [5, 5, 1, 5, 1],
    'durable is what was committed before, and no more',
  );
  deepEqual(matchesOf(harness.persist()), [5]);
  deepEqual(placesOf(harness), [5, 5, 5, 5, 5]);
});

test('nothing is applied for what a snapshot stands for', () => {
  const harness = aHarness({ log: [1, 1], appliedIndex: 1 });
  const effects = [...install(harness, aSnapshot(2, 5)), ...harness.persist()];
  deepEqual(applies(effects), []);
});

for (const [what, index] of [
  ['ends where the commit index is', 3],
  ['ends before it', 2],
] as const) {
  test(`a snapshot that ${what} is acknowledged and changes nothing`, () => {
    const harness = aHarness({ log: [1, 1, 1, 1], appliedIndex: 3 });
    const effects = install(harness, aSnapshot(1, index), 1);
    deepEqual(effectsOf(effects, 'persist'), []);
    deepEqual(matchesOf(effects), [index]);
    deepEqual(placesOf(harness), [0, 4, 4, 3, 3]);
  });
}

test('a log that holds the last entry of a snapshot is kept, and committed up to there', () => {
  const harness = aHarness({ log: [1, 1, 2, 2], appliedIndex: 1 });
  const effects = install(harness, aSnapshot(2, 3), 2);
  deepEqual(effectsOf(effects, 'persist'), []);
  deepEqual(applies(effects), [[2, 3]]);
  deepEqual(matchesOf(effects), [3]);
  deepEqual(placesOf(harness), [0, 4, 4, 3, 1]);
});

test('a log that has another entry there is replaced, with all that follows', () => {
  const harness = aHarness({ log: [1, 1, 1, 1, 1], appliedIndex: 1 });
  const write = thePersist(install(harness, aSnapshot(2, 3)));
  deepEqual(write.snapshot?.last, anId(2, 3));
  deepEqual(placesOf(harness), [3, 3, 1, 3, 1]);
  equal(harness.core.entryAt(LogIndex(4)), null);
  equal(harness.core.termAt(LogIndex(3)), 2);
  equal(harness.core.termAt(LogIndex(2)), 'compacted');
});

test('the log goes on where the snapshot ends, byte for byte', () => {
  const harness = aHarness();
  install(harness, aSnapshot(2, 5));
  equal(harness.status.endOffset, aSnapshot(2, 5).endOffset);
  const log = [2, 2, 2, 2, 2, 3, 3];
  const effects = harness.receive(N2, anAppend({ term: 3, log, prevIndex: 5 }));
  deepEqual(
    thePersist(effects).entries.map(({ index }) => index),
    [6, 7],
  );
  equal(harness.status.endOffset, aSnapshot(2, 5).endOffset + 2 * ENTRY_SIZE_BYTES);
});

test('entries after a snapshot are acknowledged and applied behind it, not before', () => {
  const harness = aHarness();
  install(harness, aSnapshot(2, 5));
  const log = [2, 2, 2, 2, 2, 3];
  const append = harness.receive(N2, anAppend({ term: 3, log, prevIndex: 5, commitIndex: 6 }));
  deepEqual([matchesOf(append), applies(append)], [[], []]);
  deepEqual(harness.status.commitIndex, 6);
  const first = harness.persistOne();
  deepEqual([matchesOf(first), applies(first)], [[5], []], 'entry 6 is not durable yet');
  equal(harness.status.appliedIndex, 5);
  const second = harness.persistOne();
  deepEqual([matchesOf(second), applies(second)], [[6], [[6, 6]]]);
});

test('an append from before the snapshot matches below it, and brings what is beyond it', () => {
  const harness = aHarness();
  install(harness, aSnapshot(2, 5));
  const log = [1, 1, 2, 2, 2, 2, 3];
  const old = harness.receive(N2, anAppend({ term: 3, log: log.slice(0, 4), prevIndex: 2 }));
  deepEqual(effectsOf(old, 'alarm'), []);
  deepEqual(sent(old, 'appendRejected'), []);
  equal(harness.status.lastIndex, 5, 'an old message cuts nothing');
  harness.receive(N2, anAppend({ term: 3, log, prevIndex: 3 }));
  equal(harness.status.lastIndex, 7);
  deepEqual(matchesOf(harness.persist()).toSorted(), [4, 5, 7]);
});

test('an append that races an install is not acknowledged before the snapshot is durable', () => {
  const harness = aHarness({ log: [1, 1], appliedIndex: 0, term: 3 });
  install(harness, aSnapshot(2, 5));
  const log = [1, 1, 2, 2, 2];
  deepEqual(matchesOf(harness.receive(N2, anAppend({ term: 3, log, prevIndex: 1 }))), []);
  deepEqual(matchesOf(harness.persist()), [5, 5]);
});

test('an append that lies behind the snapshot is rejected, and the snapshot named', () => {
  const harness = aHarness();
  install(harness, aSnapshot(2, 5));
  const log = [1, 1, 2, 2, 2, 2, 3, 3];
  const [reply] = sent(
    harness.receive(N2, anAppend({ term: 3, log, prevIndex: 7 })),
    'appendRejected',
  );
  deepEqual(reply?.message.hint, anId(2, 5));
});

test('a snapshot that comes while older entries are being applied lets them finish', () => {
  const harness = aHarness({ log: [1, 1, 1] });
  deepEqual(applies(harness.receive(N2, heartbeat(1, 3))), [[1, 3]]);
  install(harness, aSnapshot(2, 5));
  harness.step({ kind: 'applied', index: LogIndex(2) });
  equal(harness.status.appliedIndex, 2);
  harness.persist();
  equal(harness.status.appliedIndex, 5);
  deepEqual(harness.step({ kind: 'applied', index: LogIndex(3) }), [], 'void: it was overtaken');
  equal(harness.status.appliedIndex, 5);
});

test('entries that become durable while a snapshot waits behind them are not applied any more', () => {
  const harness = aHarness({ term: 3 });
  harness.receive(N2, anAppend({ term: 3, log: [1, 1], prevIndex: 0, commitIndex: 2 }));
  equal(harness.status.commitIndex, 2);
  install(harness, aSnapshot(2, 5));
  deepEqual(applies(harness.persistOne()), [], 'they are gone from the log, the snapshot has them');
  equal(harness.status.durableIndex, 2);
  deepEqual(applies(harness.persistOne()), []);
  equal(harness.status.appliedIndex, 5);
});

test('of two snapshots that follow each other the second one counts in the end', () => {
  const harness = aHarness({ log: [1], appliedIndex: 1 });
  install(harness, aSnapshot(2, 5));
  const second = install(harness, aSnapshot(3, 8));
  deepEqual(thePersist(second).snapshot?.last, anId(3, 8));
  const first = harness.persistOne();
  deepEqual(matchesOf(first), [5]);
  equal(harness.status.durableIndex, 5, 'the first is in');
  equal(harness.status.appliedIndex, 1, 'and overtaken');
  deepEqual(matchesOf(harness.persistOne()), [8]);
  deepEqual(placesOf(harness), [8, 8, 8, 8, 8]);
});

test('of two snapshots in the wrong order the older one is acknowledged behind the newer', () => {
  const harness = aHarness();
  install(harness, aSnapshot(3, 8));
  const older = install(harness, aSnapshot(2, 5));
  deepEqual(
    effectsOf(older, 'persist').map(({ snapshot }) => snapshot),
    [null],
    'only a reply that waits',
  );
  deepEqual(matchesOf(harness.persist()), [8, 5]);
});

test('the membership of a snapshot is in force at once', () => {
  const harness = aHarness();
  const membership = logged(aMembership({ voters: [N1, N2], learners: [N4] }), 4);
  const effects = install(harness, aSnapshot(2, 5, membership));
  deepEqual(effectsOf(effects, 'membership'), [{ kind: 'membership', current: membership }]);
  deepEqual(harness.status.membership, membership);
});

/** `n4` as a learner is in force by entry 2, whose fate is not known here. */
function aFollowerInAChange(): Harness {
  const harness = aHarness({ log: [1] });
  harness.receive(N3, {
    ...anAppend({ term: 1, log: [1], prevIndex: 1 }),
    entries: [aConfigEntry(harness, 2)],
    memberships: [logged(aMembership({ voters: [N1, N2, N3], learners: [N4] }), 2)],
  });
  equal(harness.status.membership.index, 2);
  return harness;
}

for (const [what, index, isLost] of [
  ['another membership at the same index', 2, true],
  ['the membership before', 0, true],
  ['a later membership, which may have followed ours', 4, false],
] as const) {
  test(`a snapshot with ${what} is told${isLost ? ', with an alarm: ours is lost' : ''}`, () => {
    const harness = aFollowerInAChange();
    const other = logged(aMembership({ voters: [N1, N2, N3] }), index);
    const effects = install(harness, aSnapshot(2, 5, other));
    deepEqual(effectsOf(effects, 'membership'), [{ kind: 'membership', current: other }]);
    deepEqual(
      effectsOf(effects, 'alarm').map(({ id }) => id),
      isLost ? ['membershipRolledBack'] : [],
    );
  });
}

test('a snapshot with the very membership that is in force changes nothing about it', () => {
  const harness = aFollowerInAChange();
  const effects = install(harness, aSnapshot(2, 5, harness.status.membership));
  deepEqual(effectsOf(effects, 'membership'), []);
  deepEqual(effectsOf(effects, 'alarm'), []);
});

function aConfigEntry(harness: Harness, index: number) {
  return {
    index: LogIndex(index),
    term: Term(1),
    type: 'config',
    physicalOffset: harness.status.endOffset,
    sizeBytes: ENTRY_SIZE_BYTES,
    payloadSizeBytes: 8,
    payloadCrc: 4,
  } as const;
}

test('a snapshot from the leader of an older term is answered with ours, and not installed', () => {
  const harness = aHarness({ term: 4 });
  const effects = install(harness, aSnapshot(2, 5), 3);
  deepEqual(effectsOf(effects, 'persist'), []);
  equal(sent(effects, 'heartbeatReply')[0]?.message.term, 4);
  equal(harness.status.lastIndex, 0);
});

test('a candidate that is brought a snapshot in its term follows', () => {
  const harness = aHarness({ term: 2 });
  while (harness.status.role !== 'preCandidate') harness.tick();
  harness.receive(N3, preVoteReply(3, true));
  equal(harness.status.role, 'candidate');
  install(harness, aSnapshot(2, 5), 3);
  equal(harness.status.role, 'follower');
  equal(harness.status.leader, N2);
  deepEqual(matchesOf(harness.persist()), [5]);
});

test('until a snapshot is durable the node says so to the leader', () => {
  const harness = aHarness({ log: [1, 1, 1], appliedIndex: 2, term: 3 });
  install(harness, aSnapshot(2, 5));
  const [reply] = sent(harness.receive(N2, heartbeat(3, 0, 4)), 'heartbeatReply');
  deepEqual([reply?.message.lastIndex, reply?.message.durableIndex], [5, 2]);
});

test('a heartbeat commits nothing beyond what is durable while a snapshot is written', () => {
  const harness = aHarness({ log: [1], term: 3 });
  install(harness, aSnapshot(2, 5));
  harness.receive(N2, anAppend({ term: 3, log: [1, 1, 1, 2, 2, 3], prevIndex: 5 }));
  harness.receive(N2, heartbeat(3, 6));
  equal(harness.status.commitIndex, 5);
});

test('a proposal whose place a snapshot covers has an unknown outcome, and is told nothing', () => {
  const harness = aSettledLeader();
  harness.propose();
  harness.persist();
  const effects = [
    ...install(harness, aSnapshot(3, 5), 3),
    ...harness.persist(),
    ...harness.receive(
      N2,
      anAppend({ term: 3, log: [1, 1, 1, 1, 3, 3], prevIndex: 5, commitIndex: 6 }),
    ),
  ];
  deepEqual(effectsOf(effects, 'proposeResult'), []);
});

test('a vote is given by the end of the snapshot, also before it is durable', () => {
  const harness = aHarness({ term: 3 });
  install(harness, aSnapshot(2, 5));
  harness.tick(20);
  harness.receive(N3, voteRequest(4, anId(2, 4)));
  equal(harness.status.votedFor, null, 'the log of n3 is behind');
  const effects = harness.receive(N3, voteRequest(5, anId(2, 5)));
  equal(harness.status.votedFor, N3);
  equal(waiting(effects, 'voteReply').length, 1);
});

test('the planted bug of an old snapshot over a newer log ends the process', () => {
  const rules = { ...standardRules, snapshotReplacesLog: () => true };
  const harness = aHarness({ base: aSnapshot(1, 3), log: [1, 1], rules, term: 1 });
  throws(() => install(harness, aSnapshot(1, 2), 1), InvariantError);
});

// Crashes.

/** `n3` was away, the others have forgotten what it lacks. */
function aGroupWithOneFarBehind(): Bench {
  const bench = new Bench({ nodeCount: 3 });
  bench.elect(N1);
  bench.isolate(N3);
  for (let i = 0; i < 4; i++) bench.propose(N1);
  bench.settle();
  bench.compact(N1);
  bench.heal();
  bench.loses = ({ to, message }) => to === N3 && message.kind === 'appendRequest';
  return bench;
}

function untilInstallIsQueued(bench: Bench): void {
  for (let i = 0; i < 50; i++) {
    bench.tick(N1);
    for (let left = bench.wire.length; left > 0; left--) bench.deliver();
    bench.bringSnapshot(N1);
    if (bench.node(N3).queue.some(({ snapshot }) => snapshot !== null)) return;
  }
  throw new Error('no snapshot came');
}

test('a power cut before the end of an install leaves the old log', () => {
  const bench = aGroupWithOneFarBehind();
  bench.loses = () => false;
  untilInstallIsQueued(bench);
  equal(bench.status(N3).baseIndex, 5);
  bench.crash(N3);
  bench.restart(N3);
  deepEqual([bench.status(N3).baseIndex, bench.status(N3).lastIndex], [0, 1]);
  bench.run(300);
  equal(bench.status(N3).appliedIndex, bench.status(N1).lastIndex, 'and it is brought another one');
});

test('a power cut after it finds the snapshot and nothing else', () => {
  const bench = aGroupWithOneFarBehind();
  bench.loses = () => false;
  untilInstallIsQueued(bench);
  while (bench.persistOne(N3)) {}
  bench.crash(N3);
  bench.restart(N3);
  const { baseIndex, lastIndex, lastTerm, commitIndex, appliedIndex } = bench.status(N3);
  deepEqual([baseIndex, lastIndex, lastTerm, commitIndex, appliedIndex], [5, 5, 1, 5, 5]);
  bench.propose(N1);
  bench.run(10);
  equal(bench.status(N3).appliedIndex, 6);
});

test('a node that stands on a snapshot alone can lead', () => {
  const harness = aHarness({ base: aSnapshot(4, 9), term: 4 });
  while (harness.status.role !== 'preCandidate') harness.tick();
  const effects = harness.receive(N2, preVoteReply(5, true));
  deepEqual(waiting(effects, 'voteRequest')[0]?.message.last, anId(4, 9));
  harness.persist();
  const lead = harness.receive(N2, { kind: 'voteReply', term: Term(5), granted: true });
  deepEqual(sent(lead, 'appendRequest')[0]?.message.prev, anId(4, 9));
  equal(harness.status.lastIndex, 10);
});

// Forgetting.

test('entries that are applied may be forgotten, others may not', () => {
  const harness = aHarness({ log: [1, 1, 2, 2], appliedIndex: 3 });
  const compacted = (through: number) =>
    harness.step({ kind: 'compacted', through: LogIndex(through) });
  deepEqual(compacted(3), []);
  equal(harness.status.baseIndex, 3);
  deepEqual(termsOf(harness.core).slice(3), [2]);
  deepEqual(compacted(2), [], 'they are gone already');
  equal(harness.status.baseIndex, 3);
  throws(() => compacted(4), InvariantError);
});

test('a group that stands on snapshots works as one that does not', () => {
  const bench = new Bench({ nodeCount: 3 });
  bench.elect(N1);
  for (let i = 0; i < 5; i++) bench.propose(N1);
  bench.run(4);
  for (const id of [N1, N2, N3]) bench.compact(id);
  equal(bench.status(N1).baseIndex, 6);
  bench.propose(N1);
  bench.run(4);
  bench.crash(N1);
  bench.run(80);
  const leader = bench.leader();
  ok(leader === N2 || leader === N3);
  equal(bench.status(leader).commitIndex, 8);
});

// The leader.

/** `n1` leads; `n3` has not acknowledged anything after `match`, and the log begins after 5. */
function aLeaderWithOneFarBehind(match = 1): Harness {
  const harness = aSettledLeader();
  for (let i = 0; i < 5; i++) harness.propose();
  harness.persist();
  harness.accept(N2);
  harness.accept(N3, match);
  harness.apply();
  harness.step({ kind: 'compacted', through: LogIndex(5) });
  return harness;
}

function wantsSnapshot(effects: readonly Effect[]): string[] {
  return effectsOf(effects, 'sendSnapshot').map(({ to }) => to);
}

test('a peer that needs an entry that is gone is brought a snapshot, once, and sent nothing else', () => {
  const harness = aLeaderWithOneFarBehind();
  deepEqual(harness.step({ kind: 'peerUnreachable', peer: N3 }), []);
  const effects = harness.answer(N3, { last: 1 });
  deepEqual(wantsSnapshot(effects), [N3]);
  equal(harness.peer(N3).state, 'snapshot');
  const later = [
    ...harness.propose(),
    ...harness.answer(N3, { last: 1 }),
    ...harness.pass(30, [N2, N3]),
  ];
  deepEqual(wantsSnapshot(later), []);
  deepEqual(
    sent(later, 'appendRequest').filter(({ to }) => to === N3),
    [],
  );
  ok(sent(later, 'heartbeat').some(({ to }) => to === N3));
});

test('what is on its way to a peer when the log is forgotten still counts', () => {
  const harness = aLeaderWithOneFarBehind();
  equal(harness.peer(N3).state, 'replicating');
  deepEqual(wantsSnapshot(harness.accept(N3, 6)), []);
  equal(harness.peer(N3).matchIndex, 6);
});

test('a peer that has everything up to the base needs no snapshot', () => {
  const harness = aLeaderWithOneFarBehind(5);
  harness.step({ kind: 'peerUnreachable', peer: N3 });
  const effects = harness.answer(N3, { last: 5 });
  deepEqual(wantsSnapshot(effects), []);
  deepEqual(sent(effects, 'appendRequest')[0]?.message.prev, anId(2, 5));
});

/** `n3` waits for its snapshot. */
function aLeaderThatBringsASnapshot(): Harness {
  const harness = aLeaderWithOneFarBehind();
  harness.step({ kind: 'peerUnreachable', peer: N3 });
  harness.answer(N3, { last: 1 });
  equal(harness.peer(N3).state, 'snapshot');
  return harness;
}

test('when a snapshot is accepted the entries after it follow', () => {
  const harness = aLeaderThatBringsASnapshot();
  harness.step({ kind: 'snapshotSent', peer: N3, index: LogIndex(5) });
  const effects = harness.accept(N3, 5);
  equal(harness.peer(N3).state, 'replicating');
  deepEqual(
    sent(effects, 'appendRequest').map(({ to, message }) => [
      to,
      message.prev.index,
      message.entries.map(({ index }) => index),
    ]),
    [[N3, 5, [6]]],
  );
});

test('a snapshot counts for commit like any acknowledgement', () => {
  const harness = aLeaderThatBringsASnapshot();
  harness.propose();
  harness.persist();
  harness.step({ kind: 'snapshotSent', peer: N3, index: LogIndex(5) });
  harness.accept(N3, 5);
  equal(harness.status.commitIndex, 6);
  harness.accept(N3, 7);
  equal(harness.status.commitIndex, 7);
});

test('after a failure the next one is brought when the peer has been heard', () => {
  const harness = aLeaderThatBringsASnapshot();
  deepEqual(wantsSnapshot(harness.step({ kind: 'snapshotFailed', peer: N3 })), []);
  deepEqual(wantsSnapshot(harness.propose()), []);
  deepEqual(wantsSnapshot(harness.answer(N3, { last: 1 })), [N3]);
});

test('a leader whose log went on being forgotten brings another snapshot after the first', () => {
  const harness = aLeaderThatBringsASnapshot();
  harness.step({ kind: 'snapshotSent', peer: N3, index: LogIndex(5) });
  harness.propose();
  harness.persist();
  harness.accept(N2);
  harness.apply();
  harness.step({ kind: 'compacted', through: LogIndex(7) });
  deepEqual(wantsSnapshot(harness.accept(N3, 5)), [N3]);
});

test('word about a snapshot is void for strangers, and for who does not lead', () => {
  const harness = aLeaderThatBringsASnapshot();
  deepEqual(harness.step({ kind: 'snapshotSent', peer: N4, index: LogIndex(5) }), []);
  harness.receive(N2, heartbeat(9));
  deepEqual(harness.step({ kind: 'snapshotSent', peer: N3, index: LogIndex(5) }), []);
  deepEqual(harness.step({ kind: 'snapshotFailed', peer: N3 }), []);
});

test('a new member of a group that stands on a snapshot begins with one', () => {
  const bench = new Bench({ nodeCount: 3, spareCount: 1 });
  bench.elect(N1);
  for (let i = 0; i < 5; i++) bench.propose(N1);
  bench.settle();
  bench.compact(N1);
  bench.change(N1, {
    kind: 'addLearner',
    member: { nodeId: N4, storeUuid: null, raftAddress: 'n4:1', priority: 0 },
  });
  bench.run(10);
  equal(bench.effectsOf(N4, 'persist').filter(({ snapshot }) => snapshot !== null).length, 1);
  equal(bench.status(N4).lastIndex, 7);
  deepEqual(bench.status(N4).membership.membership.learners, [N4]);
  deepEqual(benchMembership([N1, N2, N3]).voters, bench.status(N4).membership.membership.voters);
});
