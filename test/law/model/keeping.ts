import type { Interval, Send } from './facts.ts';
import type { Ledger } from './ledger.ts';

/**
 * Whether the message's topic kept what is unconsumed for all the time in which the message could expire. A new topic of
 * that name does not, and the deletion of a consumer group gives up what no other group has asked for.
 *
 * @param isAskedFor the reader was known when the message was sent
 */
export function isKept(
  ledger: Ledger,
  send: Send,
  { fromMs, untilMs }: Interval,
  isAskedFor: boolean,
): boolean {
  const isEnded = ledger.decisions.some(
    (each) =>
      each.fromMs <= untilMs &&
      ((['groupDeletion', 'unsubscription'].includes(each.kind) && !isAskedFor) ||
        (each.kind === 'topicDeletion' && each.topic === send.topic)),
  );
  return !isEnded && (ledger.keptFromMs.get(send.topic) ?? Infinity) < fromMs;
}
