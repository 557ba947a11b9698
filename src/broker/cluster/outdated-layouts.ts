/**
 * A node that is behind can take a fixed topic for a spread one, and ask only its own broker group. That has just some spans
 * of a queue, so a consumer would skip the others. The node marks such a call, and a leader that knows better routes it.
 */
import { traitsOf } from '../../protocol/requests/broker-requests.ts';
import { isFixed, type TopicLayout } from '../../protocol/topic-layout.ts';
import type { BrokerRequest } from '../common/broker-api.ts';

interface Layouts {
  layout(topic: string): TopicLayout | null;
}

/** @returns the request's topic, if it is not fixed here and the request would be routed differently if it were */
export function spreadTopicOf(here: Layouts, request: BrokerRequest): string | undefined {
  const { byQueue, fixedView } = traitsOf(request);
  if (byQueue === undefined && fixedView === undefined) return undefined;
  // A poll that misses a span skips nothing.
  if (request.kind === 'receive' || !('topic' in request) || !request.topic) return undefined;
  const isRoutedAlike = byQueue?.(request, () => true) === byQueue?.(request, () => false);
  if (fixedView === undefined && isRoutedAlike) return undefined;
  return isFixed(here.layout(request.topic)) ? undefined : request.topic;
}

export function isMisrouted(
  here: Layouts,
  { spreadTopic }: { readonly spreadTopic?: string | undefined },
): boolean {
  return spreadTopic !== undefined && isFixed(here.layout(spreadTopic));
}
