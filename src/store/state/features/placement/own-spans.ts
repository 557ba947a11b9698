/**
 * The spans of fixed queues that this broker group stores. They lie one after the other in the local queue with the same
 * id, whose offsets stay dense when the queue moves away and back. So only what clients see needs translating
 * (shown-queue.ts).
 *
 * Invariant: a queue has at most one open span in the cluster. A span with epoch n + 1 begins only with the hand-over
 * that the seal of epoch n produced.
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { optional } from '../../../../protocol/requests/call-fields.ts';
import { handOver, type Span } from '../../../../protocol/requests/placement.ts';
import type { OwnSpan } from '../../../../protocol/topic-layout.ts';
import { field, list, text, u32, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { defineCommand } from '../define-command.ts';
import { isReplaced } from './histories.ts';

/** The `localEnd` of an open span. */
export const OPEN = Number.MAX_SAFE_INTEGER;

export const ownSpans = defineTable({
  prefix: '3',
  name: 'own spans',
  since: LEVEL_OF.placement,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, queueId: u32Column, epoch: u32Column },
  valueColumns: {
    first: u64Column,
    localFirst: u64Column,
    localEnd: u64Column,
    from: textColumn,
    to: textColumn,
    adoptedAtMs: u64Column,
  },
});

/** The queue's spans, ordered by epoch. */
export function ownSpansOf(tables: Tables, topic: string, queueId: number): readonly OwnSpan[] {
  const topicNumber = tables.topics.get(topic)?.number ?? 0;
  return [...tables.of(ownSpans).rows({ topicNumber, queueId })];
}

/**
 * A first span takes over what its local queue has, so a topic becomes fixed without a change of offsets. If the queue
 * has moved on already, this log was restored to an earlier time, and the span is sealed at once.
 */
export function beginFirstSpans(
  tables: Tables,
  topicNumber: number,
  spans: readonly Span[],
  here: string,
): void {
  const rows = tables.of(ownSpans);
  for (const [at, { queueId, epoch, brokerGroup }] of spans.entries()) {
    if (epoch > 0 || brokerGroup !== here) continue;
    if ([...rows.rows({ topicNumber, queueId })].length > 0) continue;
    const next = spans[at + 1]?.queueId === queueId ? spans[at + 1] : undefined;
    const localEnd = next === undefined ? OPEN : tables.queues.range(topicNumber, queueId).next;
    const span = { first: 0, localFirst: 0, localEnd, from: '', to: next?.brokerGroup ?? '' };
    rows.put({ topicNumber, queueId, epoch, ...span, adoptedAtMs: 0 });
  }
}

/** Forgets the spans that the placement has dropped and that have no message. Each queue keeps its last one. */
export function dropExpiredSpans(
  tables: Tables,
  topicNumber: number,
  spans: readonly Span[],
): void {
  const rows = tables.of(ownSpans);
  for (const [at, { queueId, epoch: firstEpoch }] of spans.entries()) {
    if (firstEpoch === 0 || spans[at - 1]?.queueId === queueId) continue;
    const { min } = tables.queues.range(topicNumber, queueId);
    for (const { epoch, localEnd } of [...rows.rows({ topicNumber, queueId })].slice(0, -1)) {
      if (epoch < firstEpoch && localEnd <= min) rows.delete({ topicNumber, queueId, epoch });
    }
  }
}

/** The command does nothing to a topic that was deleted and created again after it was decided. */
function topicNumberField(number: number) {
  return field(number, optional(u32));
}

const queueSealFormat = commandFormat(
  'queueSeal',
  181,
  {
    topic: field(1, text),
    queues: field(2, list({ queueId: field(1, u32), epoch: field(2, u32) })),
    to: field(3, text),
    topicNumber: topicNumberField(4),
  },
  { since: LEVEL_OF.placement },
);

export interface QueuesSealedResult {
  readonly kind: 'queuesSealed';
}

export const queueSeal = defineCommand(queueSealFormat, {
  summary: 'ends the open spans of fixed queues at their current offsets',
  apply: (tables, { topic, queues, to, topicNumber: meant }): QueuesSealedResult => {
    const topicNumber = tables.topics.get(topic)?.number ?? 0;
    if (topicNumber !== (meant ?? topicNumber)) return { kind: 'queuesSealed' };
    const rows = tables.of(ownSpans);
    for (const { queueId, epoch } of queues) {
      const key = { topicNumber, queueId, epoch };
      const span = rows.get(key);
      if (span?.localEnd !== OPEN) continue;
      rows.put({ ...key, ...span, localEnd: tables.queues.range(topicNumber, queueId).next, to });
      tables.changes.push({ kind: 'topic', name: topic });
    }
    return { kind: 'queuesSealed' };
  },
  digest: (words) => words.u32(181),
});

const queueAdoptFormat = commandFormat(
  'queueAdopt',
  182,
  {
    topic: field(1, text),
    handOvers: field(2, list(handOver)),
    from: field(3, text),
    atMs: field(4, optional(u64)),
    topicNumber: topicNumberField(5),
    /** The history of `from` that sealed the spans. A successor of that history may consider them open. */
    history: field(6, optional(text)),
  },
  { since: LEVEL_OF.placement },
);

export interface QueuesAdoptedResult {
  readonly kind: 'queuesAdopted';
}

export const queueAdopt = defineCommand(queueAdoptFormat, {
  summary: 'begins spans of fixed queues, unless this broker group has that epoch or a later one',
  apply: (
    tables,
    { topic, handOvers, from, atMs = 0, topicNumber: meant, history },
  ): QueuesAdoptedResult => {
    const topicNumber = tables.topics.get(topic)?.number;
    if (topicNumber === undefined || topicNumber !== (meant ?? topicNumber))
      return { kind: 'queuesAdopted' };
    if (history !== undefined && isReplaced(tables, from, history))
      return { kind: 'queuesAdopted' };
    for (const { queueId, epoch, first } of handOvers) {
      const last = ownSpansOf(tables, topic, queueId).at(-1);
      if (last !== undefined && (last.epoch >= epoch || last.localEnd === OPEN)) continue;
      const localFirst = tables.queues.range(topicNumber, queueId).next;
      const span = { first, localFirst, localEnd: OPEN, from, to: '', adoptedAtMs: atMs };
      tables.of(ownSpans).put({ topicNumber, queueId, epoch, ...span });
      tables.changes.push({ kind: 'topic', name: topic });
    }
    return { kind: 'queuesAdopted' };
  },
  digest: (words) => words.u32(182),
});
