/**
 * Translates between the local offsets of a queue, which are dense, and those that clients see. They differ after the
 * queue has moved (own-spans.ts), and after a failover (protocol/fork-offsets.ts). Pure.
 *
 * Invariants: a message keeps its shown offset for ever, and no other message has had it in any history of the queue. A
 * shown offset that names no message leads to a local one before every message that was stored later.
 */
import {
  type Local,
  type LocalOffset,
  QueueOffset,
  type Shown,
  type ShownOffset,
} from '../../../../base/units.ts';
import {
  incarnationOfOffset,
  QUEUE_OFFSETS_PER_INCARNATION as STEP,
  withoutJumps,
} from '../../../../protocol/fork-offsets.ts';
import type { OwnSpan } from '../../../../protocol/topic-layout.ts';
import { OPEN } from '../placement/own-spans.ts';
import type { Runs } from './runs.ts';

type SpanOffsets = Pick<OwnSpan, 'first' | 'localFirst' | 'localEnd'>;

/** The only span of a queue of a spread topic. */
export const WHOLE_QUEUE: SpanOffsets = { first: 0, localFirst: 0, localEnd: OPEN };

/** Valid until the next entry is applied. */
export class ShownQueue {
  readonly #spans: readonly SpanOffsets[];
  readonly #runs: Runs;
  readonly #next: number;

  /** @param own the spans, ordered by epoch @param next the local offset that the next message gets */
  constructor(own: readonly SpanOffsets[], runs: Runs, next: number) {
    this.#spans = own;
    this.#runs = runs;
    this.#next = next;
  }

  shown(local: Local): ShownOffset {
    let span = WHOLE_QUEUE;
    for (const each of this.#spans) if (each.localFirst <= local) span = each;
    return this.shownIn(span, local);
  }

  /** The local offset of the first own message at or after the shown one. */
  local(shown: Shown): LocalOffset {
    return this.localBefore(shown, 0);
  }

  /** The local offset `count` places before the shown one, but within the same span. */
  localBefore(shown: Shown, count: number): LocalOffset {
    const span =
      this.#spans.findLast(({ first }) => first <= shown) ?? this.#spans[0] ?? WHOLE_QUEUE;
    return QueueOffset(Math.max(span.localFirst, this.localIn(span, shown) - count));
  }

  /**
   * An offset outside the span counts as its nearest end. The end follows the last message without a jump: the next
   * span, in another broker group, may begin there.
   */
  shownIn(span: SpanOffsets, local: Local): ShownOffset {
    const { first, localFirst, localEnd } = span;
    const at = Math.max(localFirst, Math.min(local, localEnd));
    const last = Math.min(at, localEnd - 1, this.#next - 1);
    const incarnation = last < localFirst ? 0 : this.#runs.incarnationAt(last);
    return shownOf(first, at - localFirst, incarnation);
  }

  /** In an open span the result may lie beyond the end of the queue. */
  localIn({ first, localFirst, localEnd }: SpanOffsets, shown: Shown): LocalOffset {
    const { current } = this.#runs;
    let local = localFirst + shown - first;
    if (shown >= first && current > incarnationOfOffset(first)) {
      const incarnation = incarnationOfOffset(shown);
      const beyond = Math.max(0, incarnation - current) * STEP;
      const dense = localFirst + withoutJumps(shown) - withoutJumps(first) + beyond;
      local = Math.min(dense, this.#runs.endOf(incarnation));
    }
    return QueueOffset(Math.max(localFirst, Math.min(local, localEnd)));
  }

  /** Where the span after a sealed span begins: above every offset that a failover may have cut off the sealed one. */
  firstAfter({ first, localFirst, localEnd }: SpanOffsets): ShownOffset {
    return shownOf(first, localEnd - localFirst, this.#runs.current);
  }
}

/** A span keeps the jumps of the spans before it. A failover takes a number above those of all broker groups. */
function shownOf(first: number, count: number, incarnation: number): ShownOffset {
  return QueueOffset(first + count + STEP * Math.max(0, incarnation - incarnationOfOffset(first)));
}
