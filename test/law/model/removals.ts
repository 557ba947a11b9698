/** Nothing leaves a queue without a decision that covers it, whether or not somebody still wants it. */
import { queuedCopiesOf, removalOf, removalsOf } from './copies.ts';
import type { Excuse } from './excuses.ts';
import {
  ANSWER_MS_MAX,
  type Copy,
  type CopyEvent,
  type Decision,
  type Send,
  SKEW_MS_MAX,
} from './facts.ts';
import type { Ledger } from './ledger.ts';

export function judgeRemovals(ledger: Ledger): void {
  for (const send of ledger.sends) {
    for (const copy of queuedCopiesOf(send)) {
      const lasting = removalOf(copy);
      for (const removal of removalsOf(copy)) {
        if (removal !== lasting && removal.undoneMs === undefined) continue;
        const isDecided = ledger.decisions.some((each) =>
          covers(ledger, each, send, copy, removal),
        );
        const excuse = isDecided ? null : excuseOf(ledger, send, copy, removal);
        if (!ledger.judges('a removal was decided', excuse) || isDecided) continue;
        const what = `${send.name} went by ${removal.kind} at ${removal.atMs} ms; found`;
        ledger.violate('removed', what, send, null);
      }
    }
  }
}

/** At the moment at which a log recalls the message. Its producer may ask for that later, which would hide a wrong handle. */
export function judgeRecall(ledger: Ledger, send: Send): void {
  if (ledger.judges('a recall was asked for', null) && send.recall === null)
    ledger.violate('removed', `${send.name} was recalled unasked`, send, null);
}

/** A deletion may act after its command has ended, but only on what was stored before that. */
function excuseOf(ledger: Ledger, send: Send, copy: Copy, removal: CopyEvent): Excuse | null {
  if (removal.kind === 'siteLoss') return 'lostWithSite';
  if (removal.kind !== 'topicDeletion') return null;
  const deletions = ledger.decisions.filter(
    (each) =>
      each.kind === 'topicDeletion' &&
      each.topic === send.topic &&
      copy.storedMs <= each.untilMs &&
      each.untilMs < removal.atMs,
  );
  const isUndone = ledger.siteLosses.some(
    ({ brokerGroups, fromMs, untilMs }) =>
      brokerGroups.includes(copy.brokerGroup) &&
      untilMs <= removal.atMs &&
      deletions.some((each) => each.untilMs >= fromMs && each.fromMs <= untilMs),
  );
  if (isUndone) return 'deletionLate';
  const isRetired = ledger.decisions.some(
    (each) =>
      each.kind === 'leftBehind' &&
      each.topic === null &&
      each.brokerGroups.includes(copy.brokerGroup) &&
      deletions.some(({ untilMs }) => each.fromMs <= untilMs),
  );
  return isRetired ? 'deletionLate' : null;
}

/** When the leader may have appended what committed then. A group that has lost its majority commits it much later. */
function appendedFromMs({ faults }: Ledger, committedMs: number): number {
  let sinceMs = committedMs;
  // One stall may begin before another has ended.
  for (const { fromMs, host, untilMs } of faults.toSorted((a, b) => b.fromMs - a.fromMs))
    if (host === null && fromMs <= sinceMs && sinceMs <= untilMs) sinceMs = fromMs;
  return Math.min(committedMs - ANSWER_MS_MAX, sinceMs);
}

function covers(
  ledger: Ledger,
  decision: Decision,
  send: Send,
  copy: Copy,
  { atMs, kind }: CopyEvent,
): boolean {
  if (decision.kind !== kind || decision.fromMs > atMs) return false;
  if ('topic' in decision && (decision.topic ?? send.topic) !== send.topic) return false;
  switch (decision.kind) {
    case 'expiry': {
      // The leader takes the store time before the entry commits.
      const fromMs = Math.max(
        send.triedMs.get(copy.bornMs)!,
        appendedFromMs(ledger, copy.storedMs),
      );
      return (
        fromMs + decision.ageMs - SKEW_MS_MAX <= atMs &&
        appendedFromMs(ledger, atMs) <= decision.untilMs
      );
    }
    case 'purge':
      return copy.storedMs <= decision.untilMs;
    default:
      return atMs <= decision.untilMs;
  }
}
