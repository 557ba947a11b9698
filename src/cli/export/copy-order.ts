/** The order in which the parts of one queue are copied, when it has moved between broker groups. Pure. */
import type { QueuePart } from '../../client/stored-queues.ts';

/** The messages of a part up to `end`. */
export interface Stretch {
  readonly part: QueuePart;
  readonly end: number;
  /** Lower ranks were stored earlier. The rank of a fixed queue's span is its epoch. */
  readonly rank: number;
  /** The stretch may get more messages than the survey shows, and the later ranks must wait for those. */
  readonly isOpen: boolean;
}

/** A closed broker group has the older messages of a key, as does a group that the topic left when it became fixed. */
const CLOSED = -1;

/** @param parts the parts of one topic that have the same queue id */
export function stretchesOf(parts: readonly QueuePart[]): readonly Stretch[] {
  const stretches = parts.flatMap((part): readonly Stretch[] => {
    const { topic, queue } = part;
    if (queue.spans.length === 0) {
      const rank = topic.isFixed || topic.isClosed ? CLOSED : 0;
      return [{ part, end: queue.next, rank, isOpen: false }];
    }
    return queue.spans.map(({ epoch, end }) => {
      return { part, end: end ?? queue.next, rank: epoch, isOpen: end === null };
    });
  });
  return stretches.sort((a, b) => a.rank - b.rank);
}

/**
 * The broker groups are asked at different moments, so a survey can show a span and miss the one before it. It does
 * show all spans that precede a span of an earlier survey.
 *
 * @param rankMax the highest rank in a survey before the last one that all broker groups have answered
 */
export function copyable(stretches: readonly Stretch[], rankMax: number): readonly Stretch[] {
  const open = stretches.find(({ isOpen }) => isOpen)?.rank ?? rankMax;
  return stretches.filter(({ rank }) => rank <= Math.min(open, rankMax));
}
