import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import {
  aLeader,
  heartbeatReply,
  N2,
  N3,
  propose,
  receive,
  sent,
  thePersist,
} from '../../test/raft-bench/builders.ts';
import type { Effect } from './effects.ts';
import { ELECTION_TIMEOUT_TICKS_MAX, HEARTBEAT_TICKS, IDLE_HEARTBEAT_TICKS } from './limits.ts';
import type { RaftCore } from './raft-core.ts';

function replicate(core: RaftCore, effects: readonly Effect[]): void {
  core.step({ kind: 'persisted', token: thePersist(effects).token });
  const { term, lastIndex: matchIndex } = core;
  for (const peer of [N2, N3]) receive(core, peer, { kind: 'appendAccepted', term, matchIndex });
}

/** @returns the ticks until the next heartbeat, which these peers answer */
function beat(core: RaftCore, answering = [N2, N3]): number {
  let tickCount = 1;
  while (sent(core.step({ kind: 'tick' }), 'heartbeat').length === 0) tickCount++;
  const { term, lastIndex: last } = core;
  for (const peer of answering) receive(core, peer, heartbeatReply(term, { last, durable: last }));
  return tickCount;
}

function anIdleLeader(): RaftCore {
  const { core, effects } = aLeader();
  replicate(core, effects);
  for (let tickCount = 0; tickCount < ELECTION_TIMEOUT_TICKS_MAX; tickCount += HEARTBEAT_TICKS)
    equal(beat(core), HEARTBEAT_TICKS);
  equal(beat(core), IDLE_HEARTBEAT_TICKS);
  return core;
}

test('an idle leader repeats an unanswered heartbeat at the usual rate, and survives three losses', () => {
  const core = anIdleLeader();
  deepEqual(
    [beat(core, []), beat(core, []), beat(core, []), beat(core, [N2]), beat(core), beat(core)],
    [IDLE_HEARTBEAT_TICKS, ...Array(4).fill(HEARTBEAT_TICKS), IDLE_HEARTBEAT_TICKS],
  );
});

const EVENTS: Record<string, (core: RaftCore) => unknown> = {
  'an entry that is committed between two ticks': (core) => replicate(core, propose(core, 1)),
  'a broken stream': (core) => core.step({ kind: 'peerUnreachable', peer: N2 }),
  'a stream that a follower has opened again': (core) => core.step({ kind: 'allConnected' }),
  'a pause of the process': (core) => core.step({ kind: 'resumed' }),
};

for (const [what, happen] of Object.entries(EVENTS)) {
  test(`after ${what}, an idle leader sends heartbeats at the usual rate`, () => {
    const core = anIdleLeader();
    happen(core);
    deepEqual([beat(core), beat(core)], [HEARTBEAT_TICKS, HEARTBEAT_TICKS]);
  });
}
