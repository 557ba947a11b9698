/**
 * A classic consumer names a queue by broker name and id. When a spread topic becomes fixed, only the home's name stays.
 * When a home retires, its name leads to its successor, for all topics. Until a member refreshes its route, it still uses
 * the queues and offsets of the former names. Applied to another queue, those offsets would repeat or skip messages.
 */
import { ownerRelayName, RELAY_SUFFIX } from '../../base/broker-group-name.ts';
import { isFixed, type TopicLayout } from '../../protocol/topic-layout.ts';
import { BrokerError } from './broker-api.ts';
import type { Numbering } from './group-numbers.ts';
import { PULL_LIMITS } from './limits/pull.ts';

interface NamedQueue {
  /** Absent: the request does not come straight from a classic client. Empty: the client does not say. */
  readonly brokerName?: string | undefined;
}

/** The broker group that answers to the name of the topic's home. */
export function holderOf({ listed }: Numbering, { placement }: TopicLayout): string {
  const seen = new Set<string>();
  let name = placement.home;
  for (; !seen.has(name); name = listed(name)?.heir || name) seen.add(name);
  return name;
}

/** Whether the client may mean another queue than the one that this broker group would serve. */
export function hasFormerName(
  here: Numbering,
  layout: TopicLayout | null,
  queue: NamedQueue,
  nowMs: number,
): boolean {
  if (queue.brokerName === undefined) return false;
  const home = isFixed(layout) ? layout.placement.home : here.groupId;
  if (isFixed(layout) && queue.brokerName === ownerRelayName(home, here.groupId)) return false;
  const brokerName = withoutRelay(here, queue.brokerName);
  if (brokerName !== '' && brokerName !== home && here.listed(brokerName) !== null) return true;
  if (!isFixed(layout) || here.groupId === home) return false;
  if (here.groupId !== holderOf(here, layout)) return true;
  if (brokerName !== '') return false;
  // A successor answers to its own name too. Old clients do not tell the two apart, so they wait until all routes are new.
  const { stopped } = layout.placement;
  const fixedAtMs = stopped.find(({ brokerGroup }) => brokerGroup === home)?.atMs;
  return fixedAtMs !== undefined && nowMs < fixedAtMs + PULL_LIMITS.formerRouteMs;
}

/** A send result can name the relay, and applications pull from that queue. A broker group's own name may have the same suffix. */
function withoutRelay({ listed }: Numbering, brokerName: string): string {
  const isRelay = brokerName.endsWith(RELAY_SUFFIX) && listed(brokerName) === null;
  return isRelay ? brokerName.slice(0, -RELAY_SUFFIX.length) : brokerName;
}

/** Clients pause after `busy`, and keep their offsets. */
export function formerNameRefusal({ topic }: { readonly topic: string }): BrokerError {
  return new BrokerError(
    'busy',
    `The queues of topic "${topic}" have changed, and this one may be from a former route. The consumer resumes after it refreshes its route.`,
  );
}
