/** Names the consumer groups for which a move needs the operator's confirmation (accepted-skips.ts). Pure. */
import { brokerError } from '../../../../protocol/failures/errors.ts';
import type { Move } from '../../../../protocol/requests/moves.ts';
import { MOVES } from './limits.ts';
import { homeOf } from './plan-move.ts';
import type { TopicFacts } from './survey.ts';

export function remedyFor(group: string): string {
  return `end those processes until this is done, and confirm that with --accept-skips ${group}`;
}

export function conversionWarnings(facts: TopicFacts, moves: readonly Move[]): readonly string[] {
  if (!moves.some(({ becomesFixed }) => becomesFixed)) return [];
  const home = homeOf(facts);
  const groups = [...facts.held].flatMap(([brokerGroup, { isUsed, knownGrpcPullers = [] }]) =>
    brokerGroup !== home && isUsed ? knownGrpcPullers : [],
  );
  return [...new Set(groups)]
    .slice(0, MOVES.waitsMax)
    .map(
      (group) =>
        `programs of ${group} have read ${facts.topic} with PullMessage. One that only pauses, and continues with the offset in its memory, can skip messages: ${remedyFor(group)}`,
    );
}

/** These need no confirmation: an import that cannot continue loses nothing, and says so. */
export function importWarnings(facts: TopicFacts, moves: readonly Move[]): readonly string[] {
  const { held, topic } = facts;
  const closes = (group: string, { becomesFixed, from, to }: Move) =>
    (from.includes(group) && !to.includes(group)) || (becomesFixed && homeOf(facts) !== group);
  return [...held]
    .filter(([group, { isImported }]) => isImported && moves.some((move) => closes(group, move)))
    .map(
      ([group]) =>
        `mq-raft import has copied ${topic} into ${group}, and can continue only there. Finish the migration first`,
    );
}

/** Needs no confirmation either: a refused send loses nothing. */
export function periodWarnings(
  { onceMs, topic }: TopicFacts,
  moves: readonly Move[],
): readonly string[] {
  const owners = new Set(onceMs ? moves.flatMap(({ from }) => from) : []);
  return [...owners].map(
    (owner) =>
      `${owner} keeps the ONCE_KEY values of ${topic} for one more idempotency window. Until then, sends are refused while ${owner} is down`,
  );
}

/** @throws BrokerError if there is a warning */
export function refuseHarm(warnings: readonly string[]): void {
  if (warnings.length > 0) throw brokerError('skipsUnconfirmed', { harm: warnings.join('; ') });
}

export function namelessWarning(group: string, leaving: string): string {
  return `consumers of ${group} have pulled from ${leaving} with a client that does not send the broker name. One that only pauses, and then saves the offset in its memory, can make its consumer group skip messages: ${remedyFor(group)}`;
}
