/** Resolves a consumer's start position in a lite topic to an offset in the queue that all lite topics share. */
import { unreachable } from '../../../../base/assert.ts';
import { advance, QueueOffset } from '../../../../base/units.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { LITE_QUEUE_ID, liteTopics } from '../../../../store/state/tables/lite/lite-topics.ts';
import type { LitePlace } from '../../../common/broker-api.ts';
import { firstStoredFrom } from '../../core/messages/queues.ts';

export function placeInHome(
  state: DerivedState,
  home: string,
  liteTopic: string,
  { kind, value }: LitePlace,
): QueueOffset {
  const { min, next } = state.queueRange(home, LITE_QUEUE_ID);
  switch (kind) {
    case 'earliest':
      return min;
    case 'latest':
      return next;
    case 'offset':
      return QueueOffset(Math.max(min, Math.min(value, next)));
    case 'time':
      return firstStoredFrom(state, home, LITE_QUEUE_ID, value);
    case 'tail':
      return tailOf(state, home, liteTopic, value);
    default:
      return unreachable(kind);
  }
}

/** Searches back from the end of the queue in ranges that double in size. */
function tailOf(state: DerivedState, home: string, liteTopic: string, count: number): QueueOffset {
  const { min, next } = state.queueRange(home, LITE_QUEUE_ID);
  const topicNumber = state.topicNumber(home);
  const orderKey = state.rows(liteTopics).get({ topicNumber, liteTopic })?.orderKey;
  if (count === 0 || orderKey === undefined) return next;
  let tail: QueueOffset[] = [];
  let from = next;
  for (let length = count; tail.length < count && from > min; length *= 2) {
    const end = from;
    from = QueueOffset(Math.max(min, next - length));
    const found: QueueOffset[] = [];
    for (let at: QueueOffset | null = from; at !== null && at < end;) {
      at = state.nextInOrder(home, LITE_QUEUE_ID, orderKey, at);
      if (at === null || at >= end) break;
      found.push(at);
      at = advance(at, 1);
    }
    tail = [...found, ...tail];
  }
  return tail[Math.max(0, tail.length - count)] ?? next;
}
