import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Bench } from '../../test/raft-bench/bench.ts';
import { aMembership, effectsOf, N1, N2, N3, N4, sent } from '../../test/raft-bench/builders.ts';
import { aFreshLeader, aSettledLeader, type Harness } from '../../test/raft-bench/harness.ts';

/** Of `benchConfig`. */
const ACTIVE_TICKS = 20;
const PROGRESS_TICKS = 60;

// Silence.

test('a leader that hears nobody leads for an election timeout and no longer', () => {
  const harness = aSettledLeader();
  harness.tick(ACTIVE_TICKS);
  equal(harness.status.role, 'leader');
  deepEqual(harness.tick(), [{ kind: 'role', role: 'follower', term: 2, leader: null }]);
});

test('silence is counted in ticks that were processed, whatever the clocks say', () => {
  const harness = aSettledLeader();
  // A process that was stopped gets one tick for all that time.
  harness.tick(ACTIVE_TICKS);
  harness.step({ kind: 'resumed' });
  equal(harness.status.role, 'leader');
  harness.answer(N2);
  harness.tick(ACTIVE_TICKS);
  equal(harness.status.role, 'leader');
});

test('any answer in the own term counts: to heartbeats, to appends, refusals too', () => {
  const answers: readonly ((harness: Harness) => unknown)[] = [
    (harness) => harness.answer(N2),
    (harness) => harness.accept(N2),
    (harness) => {
      const { term, lastIndex } = harness.status;
      const id = { term, index: lastIndex };
      harness.receive(N2, { kind: 'appendRejected', term, rejected: id, hint: id });
    },
  ];
  for (const answer of answers) {
    const harness = aSettledLeader();
    harness.tick(ACTIVE_TICKS);
    answer(harness);
    harness.tick(ACTIVE_TICKS);
    equal(harness.status.role, 'leader');
  }
});

test('what learners and strangers say keeps nobody in office', () => {
  const membership = aMembership({ voters: [N1, N2, N3], learners: [N4] });
  const harness = aSettledLeader({ membership });
  harness.pass(ACTIVE_TICKS + 1, [N4]);
  equal(harness.status.role, 'follower');
});

test('a new leader is given an election timeout to hear from its peers', () => {
  const harness = aFreshLeader();
  harness.tick(ACTIVE_TICKS);
  equal(harness.status.role, 'leader');
  harness.tick();
  equal(harness.status.role, 'follower');
});

test('a group of one never loses its leader to silence', () => {
  const harness = aSettledLeader({ voters: [N1] });
  harness.pass(500, []);
  equal(harness.status.role, 'leader');
});

test('a leader that steps down takes back nothing: its entries may still be committed', () => {
  const harness = aSettledLeader();
  const accepted = harness.propose();
  equal(effectsOf(accepted, 'proposeResult')[0]?.result, 'accepted');
  deepEqual(effectsOf(harness.tick(ACTIVE_TICKS + 1), 'proposeResult'), []);
  equal(harness.status.lastIndex, 2);
});

// No progress (L8).

test('a leader that is heard, but whose entries nobody takes over, steps down', () => {
  const harness = aSettledLeader();
  harness.propose();
  harness.persist();
  const answer = { last: 1, durable: 1 };
  harness.pass(PROGRESS_TICKS - 1, [N2, N3], answer);
  equal(harness.status.role, 'leader');
  const effects = harness.pass(2, [N2, N3], answer);
  equal(effectsOf(effects, 'role')[0]?.role, 'follower');
});

test('entries that arrive and never become durable are no progress', () => {
  const harness = aSettledLeader();
  harness.propose();
  harness.persist();
  harness.pass(PROGRESS_TICKS + 1, [N2, N3], { last: 2, durable: 1 });
  equal(harness.status.role, 'follower');
});

test('with nothing open a leader leads for ever', () => {
  const harness = aSettledLeader();
  harness.pass(10 * PROGRESS_TICKS, [N2, N3]);
  equal(harness.status.role, 'leader');
});

test('a long calm before an entry does not count against the leader', () => {
  const harness = aSettledLeader();
  harness.pass(5 * PROGRESS_TICKS, [N2, N3]);
  harness.propose();
  harness.pass(PROGRESS_TICKS - 1, [N2, N3], { last: 1, durable: 1 });
  equal(harness.status.role, 'leader');
});

test('one peer that takes over what it is sent is enough', () => {
  const harness = aSettledLeader();
  for (let i = 0; i < 3 * PROGRESS_TICKS; i++) {
    if (i % 10 === 0) harness.propose();
    harness.persist();
    harness.pass(1, [N2, N3], { last: 1, durable: 1 });
    harness.accept(N2);
  }
  equal(harness.status.role, 'leader');
  equal(harness.peer(N3).matchIndex, 1);
});

test('slow progress is progress', () => {
  const harness = aSettledLeader();
  for (let i = 0; i < 10; i++) harness.propose();
  harness.persist();
  for (let match = 2; match <= 8; match++) {
    harness.pass(PROGRESS_TICKS - 5, [N2, N3], { last: match, durable: match - 1 });
    harness.accept(N2, match);
  }
  equal(harness.status.role, 'leader');
});

test('a leader whose own disk hangs leads as long as its peers commit without it', () => {
  const harness = aSettledLeader();
  for (let i = 0; i < 3 * PROGRESS_TICKS; i++) {
    if (i % 10 === 0) harness.propose();
    harness.tick();
    for (const peer of [N2, N3]) harness.accept(peer);
  }
  equal(harness.status.role, 'leader');
  equal(harness.status.commitIndex, harness.status.lastIndex);
});

test('a leader whose own disk and one peer hang commits nothing, and steps down', () => {
  const harness = aSettledLeader();
  harness.propose();
  harness.accept(N2);
  equal(harness.status.commitIndex, 1);
  for (let i = 0; i <= PROGRESS_TICKS; i++) {
    harness.tick();
    harness.answer(N2);
    harness.answer(N3, { last: 2, durable: 1 });
  }
  equal(harness.status.role, 'follower');
});

test('a peer that is brought a snapshot is on its way', () => {
  const harness = aSettledLeader();
  for (let i = 0; i < 3; i++) harness.propose();
  harness.persist();
  harness.accept(N2);
  harness.apply();
  harness.step({ kind: 'compacted', through: harness.status.appliedIndex });
  harness.step({ kind: 'peerUnreachable', peer: N3 });
  harness.answer(N3, { last: 1 });
  equal(harness.peer(N3).state, 'snapshot');
  for (let i = 0; i < 2 * PROGRESS_TICKS; i++) harness.pass(1, [N3], { last: 1 });
  equal(harness.status.role, 'leader');
});

test('a group whose leader can send heartbeats but no entries gets another leader', () => {
  const bench = new Bench({ nodeCount: 3 });
  bench.elect(N1);
  bench.loses = ({ from, message }) => from === N1 && message.kind === 'appendRequest';
  bench.propose(N1);
  bench.run(PROGRESS_TICKS + 60);
  const leader = bench.leader();
  ok(leader === N2 || leader === N3);
  bench.propose(leader);
  bench.run(5);
  equal(bench.status(leader).commitIndex, bench.status(leader).lastIndex);
});

test('heartbeats come in their interval, and none after the end', () => {
  const harness = aSettledLeader();
  const beats = Array.from({ length: 30 }, () => sent(harness.tick(), 'heartbeat').length / 2);
  deepEqual(
    beats.map((beat, i) => (beat === 1 ? i + 1 : 0)).filter((tick) => tick > 0),
    [3, 6, 9, 12, 15, 18],
  );
});
