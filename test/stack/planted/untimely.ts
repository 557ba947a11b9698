/** Leaders to whom time, or what they did, means little. */
import type { Gateway } from '../../../src/broker/cluster/gateway.ts';
import type { Replica } from '../../../src/replica/replica.ts';
import type { HoldsView } from '../../../src/store/state/features/holds/holds-view.ts';
import type { Hold } from '../../../src/store/state/tables/holds/hold-table.ts';
import { withOverrides } from './with-overrides.ts';

/** More than clocks differ. */
const EARLY_MS = 2_000;

export function deliversEarly(replica: Replica): Replica {
  return withHolds(replica, (holds) => ({
    earliestMs: (kind) => {
      const dueMs = holds.earliestMs(kind);
      return dueMs === null ? null : dueMs - EARLY_MS;
    },
    topicsDue: (kind, atMs) => holds.topicsDue(kind, atMs + EARLY_MS),
    due: (topic, kind, atMs, countMax) => holds.due(topic, kind, atMs + EARLY_MS, countMax),
  }));
}

/** What was due before is delivered once more with what is due now. */
export function deliversTwice(replica: Replica): Replica {
  let last: readonly Hold[] = [];
  return withHolds(replica, (holds) => ({
    due: (...args) => {
      const due = holds.due(...args);
      const again = last.filter((hold) => due.every(({ holdId }) => holdId !== hold.holdId));
      last = due;
      return [...due, ...again];
    },
  }));
}

/** Whoever recalls a message hears OK before the log has decided. */
export function recallsAtOnce(gateway: Gateway): Gateway {
  return withOverrides(gateway, {
    call: async (request, context) => {
      const answer = gateway.call(request, context);
      if (request.kind !== 'recall') return answer;
      answer.catch(() => undefined); // Nobody hears how it ended.
      return { kind: 'recalled', messageId: '' };
    },
  });
}

function withHolds(replica: Replica, change: (holds: HoldsView) => Partial<HoldsView>): Replica {
  const { state } = replica;
  const holds = withOverrides(state.holds, change(state.holds));
  return withOverrides(replica, { state: withOverrides(state, { holds }) });
}
