/** Collects the spans of fixed queues from their broker groups, and reads a consumer group's offset from them. */
import type { Clock } from '../../io/clock.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import type { SpanState } from '../../protocol/requests/span-order.ts';
import type { QueueLayout, TopicLayout } from '../../protocol/topic-layout.ts';
import {
  type AnswerTo,
  BrokerError,
  type BrokerRequest,
  type CallContext,
} from '../common/broker-api.ts';
import { OTHER_GROUPS } from '../common/limits/cluster.ts';
import type { Gateway } from './gateway.ts';

export interface ChainOptions extends Pick<Gateway, 'listed'> {
  readonly groupId: string;
  readonly clock: Clock;
  ask<R extends BrokerRequest>(group: string, request: R, call: CallContext): Promise<AnswerTo<R>>;
}

export type ChainSpan = SpanState &
  NonNullable<SpanState['pulling']> & { readonly brokerGroup: string };

export interface Chains {
  /** The spans, ordered by epoch. */
  readonly spans: readonly ChainSpan[];
  readonly silent: ReadonlyMap<string, BrokerError>;
}

export interface ChainQuestion {
  readonly group: string;
  readonly queueIds: readonly number[];
  readonly atMs?: number;
  readonly member?: string | undefined;
  readonly connection?: string | undefined;
}

export function isRetired({ listed }: ChainOptions, brokerGroup: string): boolean {
  return (listed(brokerGroup)?.heir ?? '') !== '';
}

/** The broker groups with a span of these queues, as far as this node knows. */
export function groupsOfChains(
  options: ChainOptions,
  queues: readonly QueueLayout[],
): readonly string[] {
  const named = queues.flatMap(({ own, spans }) => [
    ...spans.map(({ brokerGroup }) => brokerGroup),
    ...(own.length > 0 ? [options.groupId] : []),
  ]);
  return [...new Set(named)].filter((each) => !isRetired(options, each));
}

/** Asks each broker group once, and then those that the answers name: this node's copy of the catalogue may be behind. */
export async function followChain(
  options: ChainOptions,
  first: readonly string[],
  visit: (brokerGroup: string) => Promise<readonly string[]>,
): Promise<void> {
  const asked = new Set(['']);
  for (let next = first; next.length > 0;) {
    for (const each of next) asked.add(each);
    const named = new Set((await Promise.all(next.map(visit))).flat());
    next = [...named].filter((each) => !asked.has(each) && !isRetired(options, each));
  }
}

export async function chainsOf(
  options: ChainOptions,
  { placement: { topic, topicId }, queues }: TopicLayout,
  question: ChainQuestion,
  context: CallContext,
): Promise<Chains> {
  const request = { kind: 'spanStates', topic, topicId, ...question, withPulling: true } as const;
  const untilMs = options.clock.monotonicMs() + OTHER_GROUPS.partCallMs;
  const deadlineAtMonotonicMs = Math.min(context.deadlineAtMonotonicMs, untilMs);
  const brief = { signal: context.signal, deadlineAtMonotonicMs };
  const spans: ChainSpan[] = [];
  const silent = new Map<string, BrokerError>();
  const asked = question.queueIds.flatMap((queueId) => queues[queueId] ?? []);
  await followChain(options, groupsOfChains(options, asked), async (brokerGroup) => {
    try {
      const answer = await options.ask(brokerGroup, request, brief);
      const found = answer.spans.flatMap((span) =>
        span.pulling ? { ...span, ...span.pulling, brokerGroup } : [],
      );
      spans.push(...found);
      return found.map(({ to }) => to);
    } catch (error) {
      if (!(error instanceof BrokerError) || error.code === 'illegalGroup') throw error;
      // The error must not be `topicNotFound`: a client would take that for "no offset", and skip to the end.

      silent.set(brokerGroup, brokerError('spanSilent', { brokerGroup, topic, why: error }));
      return [];
    }
  });
  return { spans: spans.sort((a, b) => a.epoch - b.epoch), silent };
}

/** @throws BrokerError timeout if a broker group did not answer */
export function whole({ spans, silent }: Chains): readonly ChainSpan[] {
  for (const error of silent.values()) throw error;
  return spans;
}

/** The span that holds the named offset: the first span whose offset is before its end, else the last span. */
export function firstUnfinished(
  chain: readonly ChainSpan[],
  name: 'min' | 'atTime' | 'consumerOffset',
): ChainSpan | undefined {
  return chain.find((span) => span[name] < span.end) ?? chain.at(-1);
}

/**
 * Whether members have really pulled from the span. An offset at its first message proves nothing: members that begin
 * in an earlier span get one there.
 */
export function hasPulledIn({ consumerOffset, isPulled, min }: ChainSpan): boolean {
  return isPulled && consumerOffset > min;
}

/** The spans in which a disaster may have lost the group's offset, unless it has provably gone on to a later one. */
export function spansLackingOffset(chain: readonly ChainSpan[]): readonly ChainSpan[] {
  return chain.slice(chain.findLastIndex(hasPulledIn) + 1).filter((span) => span.mayLackOffset);
}

/**
 * The consumer offset of the whole chain; null if the group has not started. A span without an offset counts as unread,
 * unless members began after it.
 */
export function consumerOffsetOf(chain: readonly ChainSpan[]): number | null {
  const firstKnownAt = chain.findIndex(({ hasOffset }) => hasOffset);
  if (firstKnownAt < 0) return null;
  const startAt = chain[firstKnownAt]?.isPulled ? firstKnownAt : 0;
  const readAt = chain.findLastIndex(hasPulledIn);
  const begunAt = Math.max(startAt, readAt);
  const lacking = spansLackingOffset(chain);
  const counted = chain.filter(
    (span, at) => span.hasOffset || at >= begunAt || lacking.includes(span),
  );
  const passesMessages = chain.some((span) => span.min < span.end && !counted.includes(span));
  // No member has chosen an inherited offset as its start.
  if (passesMessages && readAt < 0 && chain[startAt]?.isInherited) return null;
  return firstUnfinished(counted, 'consumerOffset')?.consumerOffset ?? null;
}
