/**
 * Sets the offsets of consumer groups at RocketMQ.
 *
 * Invariant: an offset passes only messages that the group has finished, here or there. So it walks the queue at RocketMQ
 * from the group's offset to the first message that is not finished here. That also runs while the group consumes here,
 * so that little is left to walk when it stops.
 *
 * A reset, a replayed dead letter or an imported retry moves a group back here. The position from which the offsets were
 * set is saved to notice that, and the offset goes back when the group has stopped.
 */

import { messagesThere, nameOf } from '../../client/rocketmq/queue-messages.ts';
import { saveOffset } from '../../client/rocketmq/writes.ts';
import type { QueuePart } from '../../client/stored-queues.ts';
import type { World } from './export-context.ts';
import { ImportedPlaces } from './imported-places.ts';
import { keyOf } from './origin.ts';
import { isBefore, offsetOn, positionOf, type Range, type SharedQueue } from './shared-queue.ts';

/** A walk passes this many messages even if the time is over, and reads on over a gap of this many between two groups. */
const PASSED_COUNT_MIN = 256;

/** A consumer group that has no consumers at RocketMQ, in one queue. */
export interface Reader {
  readonly group: string;
  readonly isStopped: boolean;
  /** The group's offset at RocketMQ; null if it has none in the topic. */
  readonly offset: number | null;
}

/** Messages from a group's offset on. They are counted only if the group has stopped. */
interface Given {
  /** Messages that the group has been given here. */
  readonly givenCount: number;
  /** Given messages that the group may not have finished: they are not before its first unfinished message here. */
  readonly unsettledCount: number;
}

export interface Outcome extends Given {
  /** false if the time was over, or RocketMQ has not yet shown all exported messages. */
  readonly isSet: boolean;
}

const NONE_GIVEN: Given = { givenCount: 0, unsettledCount: 0 };

interface Walker {
  readonly reader: Reader;
  readonly sources: Range;
  offset: number;
  isSet: boolean;
}

export function isRewound(part: QueuePart, group: string): boolean {
  return offsetOn('first', part, group) < offsetOn('exportedFirst', part, group);
}

export class Offsets {
  readonly #world: World;
  readonly #places: ImportedPlaces;
  /** The outcome for each queue and group, with all that it depends on. Saves idle groups a read of each queue. */
  #known = new Map<string, { readonly facts: string; readonly outcome: Outcome }>();
  #knownBefore = this.#known;

  constructor(world: World) {
    this.#world = world;
    this.#places = new ImportedPlaces(world);
  }

  /** Forgets the queues and groups that the last pass has not met. */
  beginPass(): void {
    this.#knownBefore = this.#known;
    this.#known = new Map();
  }

  /**
   * Moves a stopped group back to the first message that its offset has passed and that it is owed again.
   *
   * @returns the group's offset
   */
  async rewind(shared: SharedQueue, group: string, offset: number): Promise<number> {
    const { there } = this.#world;
    const now = await shared.sourcesBefore(this.#places, 'first', group);
    const before = await shared.sourcesBefore(this.#places, 'exportedFirst', group);
    let back = now.to < before.to ? Math.min(offset, now.to) : offset;
    const rewound = shared.exported.filter(({ part }) => isRewound(part, group));
    const from = Math.min(back, ...rewound.map(({ progress }) => progress.thereFirst));
    for await (const message of messagesThere(there, shared.queue, from, back)) {
      const place = shared.placeOf(message);
      if (isBefore(place, 'first', group, now)) continue;
      if (!isBefore(place, 'exportedFirst', group, before)) continue;
      back = message.queueOffset;
      break;
    }
    if (back < offset) await this.#save(shared, group, back);
    return back;
  }

  /** Moves the groups forward, with one read of the queue for all. @returns the outcome of each group */
  async advance(
    shared: SharedQueue,
    readers: readonly Reader[],
    untilMs: number,
  ): Promise<ReadonlyMap<string, Outcome>> {
    const outcomes = new Map<string, Outcome>();
    const walkers: Walker[] = [];
    const keyFor = (group: string): string => `${nameOf(shared.queue)} ${group}`;
    for (const reader of readers) {
      const known = this.#knownBefore.get(keyFor(reader.group));
      if (known?.facts === factsOf(shared, reader)) {
        this.#known.set(keyFor(reader.group), known);
        outcomes.set(reader.group, known.outcome);
        continue;
      }
      const sources = await shared.sourcesBefore(this.#places, 'first', reader.group);
      // A group that RocketMQ does not know is not owed what lay there before the import began.
      walkers.push({ reader, sources, offset: reader.offset ?? sources.from, isSet: false });
    }
    await this.#walk(shared, walkers, untilMs);
    for (const walker of walkers) {
      const { reader, offset, isSet } = walker;
      const { group, isStopped } = reader;
      if (offset !== reader.offset) {
        // The queue may have been replaced during the walk.
        const { to } = await shared.sourcesBefore(this.#places, 'first', group);
        if (to < walker.sources.to) {
          outcomes.set(group, { isSet: false, ...NONE_GIVEN });
          continue;
        }
        await this.#save(shared, group, offset);
      }
      const given = isSet && isStopped ? await this.#countGiven(shared, walker) : NONE_GIVEN;
      const outcome = { isSet, ...given };
      const facts = factsOf(shared, { ...reader, offset });
      if (isSet) this.#known.set(keyFor(group), { facts, outcome });
      outcomes.set(group, outcome);
    }
    return outcomes;
  }

  async #walk(shared: SharedQueue, walkers: readonly Walker[], untilMs: number): Promise<void> {
    const { there, clock } = this.#world;
    if (walkers.length === 0) return;
    // RocketMQ adds a message to its queue after it has answered the send.
    const isWhole = (await there.end(shared.queue)) >= shared.exportedEnd;
    let left = walkers;
    while (left.length > 0) {
      const from = Math.min(...left.map(({ offset }) => offset));
      let isAtEnd = true;
      for await (const message of messagesThere(there, shared.queue, from)) {
        const [at, place] = [message.queueOffset, shared.placeOf(message)];
        for (const walker of left) {
          if (walker.offset > at) continue;
          walker.isSet = !isBefore(place, 'first', walker.reader.group, walker.sources);
          walker.offset = walker.isSet ? at : at + 1;
        }
        left = left.filter(({ isSet }) => !isSet);
        if (at >= from + PASSED_COUNT_MIN && clock.monotonicMs() >= untilMs) return;
        // The next group may be far ahead.
        isAtEnd = left.some(({ offset }) => offset <= at + PASSED_COUNT_MIN);
        if (!isAtEnd) break;
      }
      if (!isAtEnd) continue;
      for (const walker of left) walker.isSet = isWhole;
      return;
    }
  }

  /** Reads on until every queue here has shown a message that the group has not been given. */
  async #countGiven(shared: SharedQueue, walker: Walker): Promise<Given> {
    const [{ group }, from] = [walker.reader, walker.offset];
    const given = await shared.sourcesBefore(this.#places, 'next', group);
    const ends = new Map(
      shared.exported.flatMap(({ part, progress }) => {
        return offsetOn('next', part, group) > progress.first ? [[part, progress.thereNext]] : [];
      }),
    );
    const end = (): number => Math.max(given.to > given.from ? given.to : 0, ...ends.values());
    let [givenCount, unsettledCount] = [0, 0];
    for await (const message of messagesThere(this.#world.there, shared.queue, from, end())) {
      const place = shared.placeOf(message);
      if (isBefore(place, 'next', group, given)) {
        givenCount++;
        if (!isBefore(place, 'first', group, walker.sources)) unsettledCount++;
      } else if (place.kind === 'exported') ends.delete(place.part);
      if (message.queueOffset >= end()) break;
    }
    return { givenCount, unsettledCount };
  }

  #save({ queue }: SharedQueue, group: string, offset: number): Promise<void> {
    return saveOffset(this.#world.there.connection(queue.broker), queue, group, offset);
  }
}

/** Messages that are exported beyond the group's position change nothing for it. */
function factsOf(shared: SharedQueue, { group, isStopped, offset }: Reader): string {
  const positions = shared.linked.map((part) => {
    const { first = 0, next = 0 } = positionOf(part, group) ?? {};
    return [keyOf(part), first, next, Math.min(next, part.queue.exported?.next ?? 0)];
  });
  const imports = shared.imported.map(({ row }) => row.sourceNext);
  return JSON.stringify([isStopped, offset, positions, imports]);
}
