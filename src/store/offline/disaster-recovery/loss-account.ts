/**
 * What is lost with the start of a log: per queue, the unreadable and the given-up messages; per consumer group,
 * how many of them it has not consumed.
 */
import { firstWhere } from '../../../base/first-where.ts';
import { QueueOffset } from '../../../base/units.ts';
import type { DerivedState, QueueProgress } from '../../state/derived-state.ts';
import type { CarriedUnit } from '../../state/tables/messages/carried-messages.ts';
import type { LostOffsets } from '../../state/tables/messages/message-indexer.ts';

export interface LostOffsetsOfTopic extends LostOffsets {
  readonly topic: string;
  /** Tells a recreated topic from its deleted namesake. */
  readonly createdAtMs: number;
}

/** Both ends are inclusive. */
export interface OffsetRange {
  readonly from: QueueOffset;
  readonly to: QueueOffset;
}

export interface QueueLoss {
  readonly topic: string;
  readonly queueId: number;
  /** Offsets of the unreadable messages, ascending. */
  readonly lost: readonly OffsetRange[];
  readonly lostCount: number;
  /** From the first removed offset to the last. Carried messages between them may stay. */
  readonly gone: OffsetRange;
  /** How many of the removed messages are readable. */
  readonly givenUpCount: number;
}

export interface GroupLoss {
  readonly group: string;
  readonly topic: string;
  /** Lost messages that the consumer group has not acknowledged, including those in flight. */
  readonly unconsumedLostCount: number;
  readonly unconsumedGivenUpCount: number;
}

export interface LossAccount {
  /** Only queues that lose something. */
  readonly queues: readonly QueueLoss[];
  /** Only consumer groups with unconsumed removed messages, in topics that they have received from. */
  readonly groups: readonly GroupLoss[];
  readonly lostCount: number;
  readonly givenUpCount: number;
}

type StateView = Pick<
  DerivedState,
  'topics' | 'topic' | 'groups' | 'topicsOf' | 'progress' | 'tables' | 'topicNumber'
>;

interface QueueBefore {
  readonly topic: string;
  readonly queueId: number;
  /** The first message that lies where it was written. */
  readonly min: QueueOffset;
  readonly carried: readonly CarriedUnit[];
  readonly progress: readonly (readonly [string, QueueProgress])[];
}

/**
 * @param cut removes the beginning of the log from the state
 * @param readable the physical offsets of the carried messages whose copies are given up
 */
export function accountOf(
  state: StateView,
  lostOffsets: readonly LostOffsetsOfTopic[],
  cut: () => void,
  readable: ReadonlySet<number>,
): LossAccount {
  const before = queuesOf(state);
  cut();
  const groups = new Map<string, GroupLoss>();
  const queues = before.flatMap((queue) => {
    const { topic, queueId } = queue;
    const createdAtMs = state.topic(topic)?.createdAtMs;
    const removed = removedFrom(state, queue);
    const [first, last] = [removed[0], removed.at(-1)];
    if (first === undefined || last === undefined) return [];
    const lostCopies = queue.carried
      .filter(
        ({ physicalOffset, queueOffset }) =>
          queueOffset < queue.min && !readable.has(physicalOffset),
      )
      .map(({ queueOffset }) => ({ from: queueOffset, to: queueOffset + 1 }));
    const lostOriginals = lostOffsets
      .filter((each) => each.topic === topic && each.queueId === queueId)
      .filter((each) => each.createdAtMs === createdAtMs)
      .map(({ from, to }) => ({ from: Math.max(from, queue.min), to }));
    const lost = [...lostCopies, ...lostOriginals].flatMap(({ from, to }) =>
      within(removed, from, to),
    );
    for (const [group, progress] of queue.progress) {
      const lostCount = unconsumedCount(progress, lost);
      const givenUpCount = unconsumedCount(progress, removed) - lostCount;
      addGroup(groups, { group, topic }, { lostCount, givenUpCount });
    }
    const [lostCount, gone] = [countOf(lost), { from: first.from, to: last.to }];
    return [{ topic, queueId, lost, lostCount, gone, givenUpCount: countOf(removed) - lostCount }];
  });
  return {
    queues,
    groups: [...groups.entries()].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, loss]) => loss),
    lostCount: queues.reduce((sum, { lostCount }) => sum + lostCount, 0),
    givenUpCount: queues.reduce((sum, { givenUpCount }) => sum + givenUpCount, 0),
  };
}

/** Reads the consumer offsets, which are known only before the cut; what the cut removes is known only after it. */
function queuesOf(state: StateView): readonly QueueBefore[] {
  const readers = new Map<string, string[]>();
  for (const { group } of state.groups()) {
    for (const topic of state.topicsOf(group)) {
      readers.set(topic, [...(readers.get(topic) ?? []), group]);
    }
  }
  return state.topics().flatMap(({ topic, queueCount }) =>
    Array.from({ length: queueCount }, (_, queueId) => ({
      topic,
      queueId,
      ...partsOf(state, topic, queueId),
      progress: (readers.get(topic) ?? []).map(
        (group) => [group, state.progress(group, topic, queueId)] as const,
      ),
    })),
  );
}

function partsOf(state: StateView, topic: string, queueId: number) {
  const [{ carried, dense }, number] = [state.tables.queues, state.topicNumber(topic)];
  return {
    min: dense.range(number, queueId).min,
    carried: carried.of(number, queueId)?.units ?? [],
  };
}

/** Ascending. */
function removedFrom(state: StateView, before: QueueBefore): readonly OffsetRange[] {
  const after = partsOf(state, before.topic, before.queueId);
  const staying = new Set(after.carried.map(({ queueOffset }) => queueOffset));
  const removed = before.carried
    .filter(({ queueOffset }) => queueOffset < before.min && !staying.has(queueOffset))
    .map(({ queueOffset }) => ({ from: queueOffset, to: queueOffset }));
  let from = before.min;
  for (const end of [...[...staying].filter((at) => at >= from && at < after.min), after.min]) {
    if (from < end) removed.push({ from, to: QueueOffset(end - 1) });
    from = QueueOffset(end + 1);
  }
  return removed;
}

function unconsumedCount(
  { nextOffset, inFlight }: QueueProgress,
  ranges: readonly OffsetRange[],
): number {
  const received = inFlight.flatMap(({ queueOffset }) =>
    within(ranges, queueOffset, queueOffset + 1),
  );
  return received.length + countOf(within(ranges, nextOffset, Number.POSITIVE_INFINITY));
}

function addGroup(
  groups: Map<string, GroupLoss>,
  name: Pick<GroupLoss, 'group' | 'topic'>,
  { lostCount, givenUpCount }: { readonly lostCount: number; readonly givenUpCount: number },
): void {
  if (lostCount + givenUpCount === 0) return;
  const key = `${name.group}\0${name.topic}`;
  const found = groups.get(key);
  groups.set(key, {
    ...name,
    unconsumedLostCount: (found?.unconsumedLostCount ?? 0) + lostCount,
    unconsumedGivenUpCount: (found?.unconsumedGivenUpCount ?? 0) + givenUpCount,
  });
}

/** The parts of the ascending ranges that lie in [min, end). */
function within(ranges: readonly OffsetRange[], min: number, end: number): readonly OffsetRange[] {
  const indexOf = (is: (range: OffsetRange) => boolean) =>
    firstWhere(0, ranges.length, (at) => is(ranges[at]!)); // below the length
  return ranges
    .slice(
      indexOf(({ to }) => to >= min),
      min < end ? indexOf(({ from }) => from >= end) : 0,
    )
    .map(({ from, to }) => ({
      from: QueueOffset(Math.max(from, min)),
      to: QueueOffset(Math.min(to, end - 1)),
    }));
}

function countOf(ranges: readonly OffsetRange[]): number {
  return ranges.reduce((sum, { from, to }) => sum + (to - from + 1), 0);
}
