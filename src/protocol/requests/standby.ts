/** What the leader of a broker group knows about its standbys (docs/operations/standby.md). */
import { verbatim, type Worded, worded } from '../failures/reasons.ts';
import { field, flag, list, nodeId, text, u64, type ValueOf } from '../wire/record-fields.ts';
import { optional } from './call-fields.ts';

const member = {
  nodeId: field(1, nodeId),
  region: field(2, text),
  /** The standby has answered within an election timeout. */
  isConnected: field(3, flag),
  /** Committed messages that the standby is not known to have on disk. Held messages and the broker's own copies count too. */
  lagMessages: field(4, u64),
  /** The age of the oldest such message; 0 if there is none. */
  lagMs: field(5, u64),
  /** false: this leader knows only an older position of the standby, so the lag may be smaller. */
  isExact: field(6, flag),
};

export const standbyReport = {
  /** The list is never empty. */
  members: field(1, list(member)),
  /** Absent: sends are never refused for a standby. */
  lagMaxMessages: field(2, optional(u64)),
};

export type StandbyReport = ValueOf<typeof standbyReport>;
export type StandbyMember = ValueOf<typeof member>;

/** The standby with the least lag. That lag is what a disaster would cost. */
export function bestStandby({ members }: StandbyReport): StandbyMember | null {
  return members.toSorted((a, b) => a.lagMessages - b.lagMessages)[0] ?? null;
}

export function isRefusingSends(report: StandbyReport): boolean {
  return (bestStandby(report)?.lagMessages ?? 0) >= (report.lagMaxMessages ?? Infinity);
}

/** `s1 lacks 12 messages (3.5 s)`. */
export function standbyLagPhrase(member: StandbyMember): Worded {
  const { nodeId: id, isConnected, isExact, lagMessages, lagMs } = member;
  const who = isConnected ? verbatim(id) : worded('silentAnd', { nodeId: id });
  if (lagMessages === 0) return worded('hasEveryMessage', { who });
  const exact = worded(lagMessages === 1 ? 'oneMessage' : 'messages', { count: lagMessages });
  const count = isExact ? exact : worded('atMostAmount', { amount: exact });
  return worded('standbyLacks', { who, amount: count, seconds: (lagMs / 1000).toFixed(1) });
}
