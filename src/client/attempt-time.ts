/** How long one node gets for a request before the next is tried. */
import type { BrokerRequest } from '../protocol/broker-api.ts';
import { ATTEMPT_TIMEOUT_MS, LONG_POLL_SLACK_MS } from './limits.ts';

/** Their work grows with the number of topics or consumer groups, so a repeat with the same time would fail again. */
const WHOLE_LISTS: readonly BrokerRequest['kind'][] = [
  'topicList',
  'groupList',
  'groupLags',
  'retentionOutlook',
  'groupUsages',
  'activity',
];

/** @param leftMs the rest of the caller's time */
export function attemptMsOf(request: BrokerRequest, leftMs: number): number {
  if ((request.kind === 'receive' || request.kind === 'pull') && request.waitMs > 0)
    return request.waitMs + LONG_POLL_SLACK_MS;
  // The other half is for another node.
  return Math.max(ATTEMPT_TIMEOUT_MS, WHOLE_LISTS.includes(request.kind) ? leftMs / 2 : 0);
}
