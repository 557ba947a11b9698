/**
 * Polls are served in the order of their arrival. But a push consumer polls every node, and acknowledges where it has received.
 * So its poll at the leader goes before its own forwarded ones, which saves the hop twice. The client keeps the same places
 * among the others.
 */
import type { Poll } from './poll.ts';

/** @param bootId of this node. @returns `polls` itself, or a set that replaces it */
export function withPoll(polls: Set<Poll>, poll: Poll, bootId: string): Set<Poll> {
  const { autoRenew, clientId, relay } = poll.request;
  if (!autoRenew || relay !== bootId) return polls.add(poll);
  const ordered = new Set<Poll>();
  let displaced = poll;
  for (const each of polls) {
    const yields = each.request.clientId === clientId && each.request.relay !== bootId;
    ordered.add(yields ? displaced : each);
    if (yields) displaced = each;
  }
  return ordered.add(displaced);
}
