/** A failover in memory: another broker gets a part of the log, and leads a later incarnation. */
import { Term } from '../../src/base/units.ts';
import { firstTermOf } from '../../src/raft/incarnation.ts';
import type { Fixture } from './broker-fixture.ts';

/** @param standby has written nothing since it was opened @param lastIndex the last entry that it has of the other's log */
export function failOver(old: Fixture, standby: Fixture, lastIndex: number, incarnation: number) {
  const { replica } = standby;
  replica.loseLeadership(null);
  for (const entry of old.replica.applied.slice(replica.state.appliedIndex, lastIndex)) {
    replica.follow(entry);
  }
  replica.lead(Term(firstTermOf(incarnation) + 1));
}
