/** Hands leadership over when this broker group is the next to even out the leaders of the cluster (ADR-25). */
import { mapBounded } from '../../../../base/map-bounded.ts';
import type { NodeId } from '../../../../base/units.ts';
import type { Clock } from '../../../../io/clock.ts';
import type { Replica } from '../../../../replica/replica.ts';
import type { BrokerGroups } from '../../../common/broker-groups.ts';
import { SPREADING } from '../limits.ts';
import { nextHandOver } from '../spread/next-hand-over.ts';
import { LeaderTimer } from './leader-timer.ts';

export interface SpreadReconcilerOptions {
  readonly replica: Replica;
  readonly clock: Clock;
  readonly brokerGroups: BrokerGroups;
  /** Leaves a line in the audit trail whatever its outcome, so that another group goes next. */
  readonly transfer: (to: NodeId) => Promise<void>;
}

export function keepLeadersSpread(options: SpreadReconcilerOptions): LeaderTimer {
  const { replica, clock } = options;
  return new LeaderTimer(replica, clock, {
    delayMs: () => SPREADING.pollPeriodMs,
    run: () => look(options),
  });
}

/** @throws BrokerError if any group is silent: its leader could be anywhere, or about to move */
async function look({ replica, brokerGroups, transfer }: SpreadReconcilerOptions): Promise<void> {
  const { groupId } = replica.status();
  const others = brokerGroups.groups.filter((name) => name !== groupId);
  if (others.length === 0) return;
  const ask = async (name: string) =>
    [name, await brokerGroups.ask(name, { kind: 'leaderStanding' }, SPREADING.askMs)] as const;
  const [, first] = await ask(groupId);
  if (first.successors.length === 0) return;
  const standings = await mapBounded(others, SPREADING.asksAtOnceCount, ask);
  // This group is asked again, because an operator may have acted meanwhile.
  const next = nextHandOver(new Map([...standings, await ask(groupId)]));
  if (next?.brokerGroup === groupId) await transfer(next.to);
}
