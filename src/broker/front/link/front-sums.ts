/** What the front processes of a node report, as if one endpoint had all their clients. */
import type { Departure } from '../../../protocol/admin/admin-report.ts';
import type { EndpointCounts } from '../grpc/counters.ts';

export const NO_COUNTS: EndpointCounts = {
  rejectedByCode: new Map(),
  backgroundFailures: 0,
  unexpectedErrors: 0,
};

export function sumOfCounts(a: EndpointCounts, b: EndpointCounts): EndpointCounts {
  const rejectedByCode = new Map(a.rejectedByCode);
  for (const [code, count] of b.rejectedByCode)
    rejectedByCode.set(code, (rejectedByCode.get(code) ?? 0) + count);
  return {
    rejectedByCode,
    backgroundFailures: a.backgroundFailures + b.backgroundFailures,
    unexpectedErrors: a.unexpectedErrors + b.unexpectedErrors,
  };
}

/**
 * Reports lag behind the node. A front that has not reported on this departure yet counts as used, or a stopping node
 * would not wait for its clients.
 */
export function wholeDeparture(reported: readonly Departure[], isLeaving: boolean): Departure {
  if (!isLeaving) return { state: 'serving', userCount: 0 };
  const counts = reported.map(({ state, userCount }) => (state === 'serving' ? 1 : userCount));
  const userCount = counts.reduce((sum, count) => sum + count, 0);
  if (reported.some(({ state }) => state === 'serving')) return { state: 'serving', userCount };
  return { state: reported.every(({ state }) => state === 'left') ? 'left' : 'leaving', userCount };
}
