/**
 * A conversion or retirement closes a topic in a broker group, and leaves it when it has once found nothing unconsumed.
 * A message that is stored there later is lost only if it comes within the moment after that look. This check does not
 * wait for that moment. After a plain move, consumers go on reading the closed broker group.
 */
import { brokerGroups } from '../../../src/store/state/features/placement/broker-groups.ts';
import type { Stage } from '../features/feature.ts';
import type { Copy, Send } from '../model/facts.ts';
import type { Ledger } from '../model/ledger.ts';

export function watchClosedTopics({ cluster, ledger, topics }: Stage): void {
  const closedFromMs = new WeakMap<object, number>();
  const judged = new Set<Copy>();
  cluster.onCommit.add(({ options: { log, name } }) => {
    const layout = log.state.layout(topics[0]!);
    const isClosed = layout?.queues.length === 0 && layout.placement.closed.includes(name);
    const isLeft =
      layout?.placement.home !== '' ||
      log.state.rows(brokerGroups).get({ brokerGroup: name })?.isLeaving === true;
    if (!isClosed || !isLeft) return void closedFromMs.delete(log);
    const fromMs = closedFromMs.get(log) ?? ledger.nowMs();
    closedFromMs.set(log, fromMs);
    for (const send of ledger.sends.filter(({ topic }) => topic === topics[0])) {
      const copy = send.copies.at(-1);
      if (copy?.brokerGroup !== name || judged.has(copy) || !isNewSince(ledger, send, copy, fromMs))
        continue;
      judged.add(copy);
      ledger.violate(
        'misplaced',
        `${name} has stored ${send.name}, closed since ${fromMs} ms,`,
        send,
        null,
      );
    }
  });
}

/** Keys, lite topics and held messages stay where they have begun, and a try that was under way may still arrive. */
function isNewSince(ledger: Ledger, send: Send, copy: Copy, fromMs: number): boolean {
  const isPlain =
    send.key === null &&
    !send.isLite &&
    !send.copies.some(({ isHeld, role }) => isHeld && role === 'original');
  const replay = ledger
    .accountOf(ledger.readers[0]!, send)
    .replays.find((each) => each.fromMs <= copy.storedMs && copy.storedMs <= each.untilMs);
  return isPlain && copy.role === 'original' && (replay?.fromMs ?? send.firstTryMs) > fromMs;
}
