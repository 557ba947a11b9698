/** Only a fault or the deletion of its topic makes a try fail. A move, a new broker group and a retirement do not. */
import type { Fault, Send } from './facts.ts';
import type { Ledger } from './ledger.ts';

/** Clients have new routes by then, and a frozen connection is free again. */
const RECOVERY_MS = 16_000;

export function judgeRefusals(ledger: Ledger): void {
  for (const send of ledger.sends.filter(({ mayBeRefused }) => !mayBeRefused)) {
    for (const { brokerGroup, fromMs, host, untilMs, why } of send.failures) {
      const sinceMs = fromMs - RECOVERY_MS;
      const isHit = ledger.faults
        .filter(({ spares }) => !isSpared(send, brokerGroup, spares))
        .some(
          (each) =>
            (each.host ?? host) === host && each.untilMs >= sinceMs && each.fromMs <= untilMs,
        );
      if (isHit || ledger.isDeleted(send.topic, sinceMs - RECOVERY_MS, untilMs)) continue;
      ledger.violate('refused', `${send.name} failed at ${fromMs} ms at ${why}; found`, send, null);
    }
  }
}

/** The ordered messages of a spread topic are all in one broker group. */
function isSpared({ isLite, key, topic }: Send, asked: string, spares: Fault['spares']): boolean {
  if (spares === undefined || isLite || key?.by === 'messageGroup') return false;
  return spares.topics.includes(topic) && asked !== spares.outside;
}
