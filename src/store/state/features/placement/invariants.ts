/**
 * What holds for the spans of a fixed queue (ADR-23). The leader asserts it around its own proposals and not in `apply`,
 * so that a fault ends one process before it answers, and leaves no entry that stops every replica.
 */
import { assert } from '../../../../base/assert.ts';
import type { Span, TopicPlacement } from '../../../../protocol/requests/placement.ts';
import type { OwnSpan } from '../../../../protocol/topic-layout.ts';
import { OPEN } from './own-spans.ts';

/** Asserts that a catalogue change keeps a fixed topic's identity, and takes no queue back to an earlier epoch. */
export function assertEpochsRise(before: TopicPlacement | null, after: TopicPlacement): void {
  if (before === null || before.fixedCount === 0) return;
  const details = () => ({ before, after });
  assert(after.topicId === before.topicId, 'a fixed topic stays the same topic', details);
  const epochs = new Map(after.spans.map(({ queueId, epoch }) => [queueId, epoch]));
  const isKept = before.spans.every(({ queueId, epoch }) => epoch <= (epochs.get(queueId) ?? -1));
  assert(isKept, 'the epoch of a queue never falls', details);
}

/** A step of a move may drop the oldest spans of a queue, and may add the next one. */
export function assertPlacementStep(before: TopicPlacement | null, after: TopicPlacement): void {
  const { topic } = after;
  const now = byQueue(after.spans);
  if (before === null || before.fixedCount === 0) {
    const isWhole = now.size === after.fixedCount && after.spans.length === after.fixedCount;
    assert(isWhole, 'each queue of a new fixed topic has one owner', () => after);
    assert(
      after.spans.every(({ epoch }) => epoch === 0),
      'a queue begins in epoch 0',
      () => after,
    );
    return;
  }
  assertEpochsRise(before, after);
  for (const [queueId, old] of byQueue(before.spans)) {
    const spans = now.get(queueId) ?? [];
    const details = () => ({ topic, old, spans });
    const lastEpoch = old.at(-1)?.epoch ?? 0;
    const kept = spans.filter(({ epoch }) => epoch <= lastEpoch);
    const added = spans.slice(kept.length);
    const isTail = kept.every((span, at) => isSame(span, old[old.length - kept.length + at]));
    assert(isTail, 'a span keeps its owner, and only the oldest spans go', details);
    const isNext = added.every(({ epoch }) => epoch === lastEpoch + 1);
    assert(added.length <= 1, 'the next span has one owner', details);
    assert(isNext, 'the next span has the next epoch', details);
  }
}

/** @param own the spans of one queue in this broker group, by epoch */
export function assertOwnSpans(topic: string, own: readonly OwnSpan[]): void {
  const details = () => ({ topic, own });
  for (const [at, span] of own.entries()) {
    assert(span.localFirst <= span.localEnd, 'a span does not end before it begins', details);
    assert((span.localEnd === OPEN) === (span.to === ''), 'a sealed span has a successor', details);
    const next = own[at + 1];
    if (next === undefined) continue;
    assert(span.epoch < next.epoch, 'epochs rise', details);
    assert(
      span.localEnd <= next.localFirst,
      'only the last span is open, and none overlap',
      details,
    );
  }
}

function byQueue(spans: readonly Span[]): ReadonlyMap<number, readonly Span[]> {
  const queues = new Map<number, Span[]>();
  for (const span of spans) {
    const queue = queues.get(span.queueId) ?? [];
    queue.push(span);
    queues.set(span.queueId, queue);
  }
  return queues;
}

function isSame(span: Span, other: Span | undefined): boolean {
  return (
    span.epoch === other?.epoch &&
    span.brokerGroup === other.brokerGroup &&
    span.first === other.first
  );
}
