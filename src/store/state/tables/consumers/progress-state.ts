/** One consumer group's progress in one queue, as it is kept in memory and made from rows. */
import { assert } from '../../../../base/assert.ts';
import { QueueOffset } from '../../../../base/units.ts';
import { prefixEnd, readU64Key, TABLE } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import { RowReader } from '../../kv/row-codec.ts';
import type { MessageOrder } from '../messages/message-order.ts';
import type { RowTableView } from '../row-table.ts';
import type { QueueProgress } from '../values.ts';
import { Deliveries } from './deliveries.ts';
import { decodeInFlight } from './in-flight-row.ts';
import { keyOf, type ProgressKey } from './progress-key.ts';
import { QueueOrder } from './queue-order.ts';
import type { WaitingMessages, waitingMessages } from './waiting-messages.ts';

export interface State {
  /** Key without the table letter: topic number, group, queue id. */
  readonly suffix: string;
  /** False before the group's first command for the queue. */
  stored: boolean;
  nextOffset: QueueOffset;
  readonly inFlight: Deliveries;
  readonly order: QueueOrder;
  /** The copy that readers get; rebuilt after a change. */
  published: QueueProgress | null;
}

export interface Position {
  readonly nextOffset: QueueOffset;
  readonly inFlightCount: number;
  /** Messages before the next offset that wait for their message group. */
  readonly waitingCount: number;
}

/** `count` of the messages in [from, end). */
export interface LocalRange {
  readonly from: number;
  readonly end: number;
  readonly count: number;
}

export interface Delivered {
  /** For each delivery, whether it took effect. */
  readonly accepted: readonly boolean[];
  /** Messages that the filter left out. Negative where a move has ended the wait of messages that the decision lets wait. */
  readonly passedCount: number;
}

/** What a move of a consumer group did. */
export interface Moved {
  /** Unfinished messages that the group will not get. */
  readonly passed: LocalRange;
  /** Finished messages that the group will get again. */
  readonly rewoundCount: number;
}

export interface StateRows {
  readonly overlay: Overlay;
  readonly messages: MessageOrder;
  readonly waiting: RowTableView<
    typeof waitingMessages.keyColumns,
    typeof waitingMessages.valueColumns
  >;
}

/** null before the group's first command for the queue. */
export function storedNextOffset(overlay: Overlay, suffix: string): QueueOffset | null {
  const row = overlay.get(TABLE.progress + suffix);
  if (row === null) return null;
  const reader = new RowReader(row);
  const nextOffset = QueueOffset(reader.u64());
  reader.end();
  return nextOffset;
}

/** @param isOpen whether messages are in flight or wait */
export function loadState(
  { overlay, messages, waiting }: StateRows,
  suffix: string,
  isOpen: boolean,
): State {
  const stored = storedNextOffset(overlay, suffix);
  const [inFlight, order, nextOffset] = [
    new Deliveries(),
    new QueueOrder(),
    stored ?? QueueOffset(0),
  ];
  const state = { suffix, stored: stored !== null, nextOffset, inFlight, order, published: null };
  // The two ranges cost several times as much as the row, and a scan of lag loads every queue.
  if (stored === null || !isOpen) return state;
  const prefix = TABLE.inFlight + suffix;
  const key = keyOf(suffix);
  for (const row of overlay.range(prefix, prefixEnd(prefix))) {
    const queueOffset = QueueOffset(readU64Key(row.key, prefix.length));
    assert(queueOffset < nextOffset, 'in flight is below next');
    const run = decodeInFlight(row.value, queueOffset);
    inFlight.add(run);
    for (const at of run.offsets) order.begin(at, messages.keyAt(key, at));
  }
  for (const { orderKey, firstOffset, messageCount } of waiting.rows(key)) {
    order.setWaiting({ orderKey, firstOffset: QueueOffset(firstOffset), messageCount });
  }
  return state;
}

export function nextIn(state: State, queueMin: QueueOffset): QueueOffset {
  return state.nextOffset < queueMin ? queueMin : state.nextOffset;
}

export function finishedCount(state: State, queueMin: QueueOffset): number {
  return nextIn(state, queueMin) - state.inFlight.length - state.order.waitingCount;
}

/** The first message that the group has not finished. */
export function firstUnfinished(state: State, queueMin: QueueOffset): QueueOffset {
  const nextOffset = nextIn(state, queueMin);
  return QueueOffset(
    Math.min(nextOffset, state.inFlight.first ?? nextOffset, state.order.first ?? nextOffset),
  );
}

export function published(state: State, queueMin: QueueOffset): QueueProgress {
  const nextOffset = nextIn(state, queueMin);
  if (state.published?.nextOffset !== nextOffset) state.published = null;
  state.published ??= {
    nextOffset,
    inFlight: [...state.inFlight],
    waitingCount: state.order.waitingCount,
    consumerOffset: firstUnfinished(state, queueMin),
  };
  return state.published;
}

/** The waiting messages between two offsets, and the spared ones before them. It reads each one, so use it only on rare paths. */
export function waitingIn(
  messages: MessageOrder,
  key: ProgressKey,
  { orderKey, firstOffset }: WaitingMessages,
  [from, to]: readonly [QueueOffset, QueueOffset],
  spared?: ReadonlySet<QueueOffset>,
): WaitingMessages {
  const start = firstOffset < from && !spared?.size ? from : firstOffset;
  const left = [...messages.offsets(key, orderKey, start, to)].filter(
    (at) => at >= from || spared?.has(at),
  );
  return { orderKey, firstOffset: left[0] ?? start, messageCount: left.length };
}

/** Messages in flight or waiting before the offset. Those messages may have left the queue already. */
export function openCountBefore(messages: MessageOrder, state: State, end: QueueOffset): number {
  let count = state.inFlight.between(QueueOffset(0), end).length;
  for (const waiting of state.order.before(end)) {
    const left = waitingIn(messages, keyOf(state.suffix), waiting, [end, state.nextOffset]);
    count += waiting.messageCount - left.messageCount;
  }
  return count;
}

/**
 * The effect of moving a message group that had `inFlight` and `before` open, and now has all from `end` on waiting.
 * @param inFlight ascending
 */
export function movedOrder(
  inFlight: readonly QueueOffset[],
  before: WaitingMessages | null,
  after: WaitingMessages,
  end: number,
): Moved {
  const waitedCount = before?.messageCount ?? 0;
  const keptCount =
    inFlight.filter((queueOffset) => queueOffset >= end).length +
    Math.min(waitedCount, after.messageCount);
  const from = Math.min(inFlight[0] ?? end, before?.firstOffset ?? end);
  return {
    passed: { from, end, count: inFlight.length + waitedCount - keptCount },
    rewoundCount: after.messageCount - keptCount,
  };
}
