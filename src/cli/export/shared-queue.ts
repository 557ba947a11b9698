/**
 * One queue of RocketMQ and its relation to the queues here. It mixes messages that were imported from it, messages that
 * were exported to it, and messages that are only there, in another order than any queue here.
 */
import type { SourceQueue } from '../../client/rocketmq/source-cluster.ts';
import type { GroupSurvey, QueuePart } from '../../client/stored-queues.ts';
import type { StoredMessage } from '../../protocol/message/message-record.ts';
import type { GroupPosition } from '../../protocol/requests/exports.ts';
import type { PlannedQueue } from '../import/plan.ts';
import type { World } from './export-context.ts';
import type { Imported, ImportedPlaces } from './imported-places.ts';
import { isGivenUp, offsetIn, originOf } from './origin.ts';
import { progressOf, type QueueProgress } from './progress.ts';

/** A line through the queues here: one offset of a consumer group in each queue. */
export type Line = 'first' | 'next' | 'exportedFirst';

/** Where a message of RocketMQ is here. `source`: the message was first stored at RocketMQ, and may have been imported. */
export type Place =
  | { readonly kind: 'exported'; readonly part: QueuePart; readonly offset: number }
  | { readonly kind: 'source'; readonly offset: number; readonly isReused: boolean }
  | { readonly kind: 'givenUp' | 'lost' };

export function positionOf({ queue }: QueuePart, group: string): GroupPosition | null {
  return queue.groups.find((each) => each.group === group) ?? null;
}

/** Until a group's offsets were set, the messages that it has been given here count as passed at RocketMQ. */
export function offsetOn(line: Line, part: QueuePart, group: string): number {
  const position = positionOf(part, group);
  return position === null ? 0 : (position[line] ?? position.next);
}

export class SharedQueue {
  readonly queue: SourceQueue;
  readonly imported: readonly Imported[];
  readonly exported: readonly { readonly part: QueuePart; readonly progress: QueueProgress }[];
  readonly #world: World;
  readonly #surveys: readonly GroupSurvey[];
  readonly #parts: readonly QueuePart[];

  /** @param parts the queue parts of the queue's topic */
  constructor(
    world: World,
    surveys: readonly GroupSurvey[],
    parts: readonly QueuePart[],
    queue: PlannedQueue,
  ) {
    this.queue = queue;
    this.#world = world;
    this.#surveys = surveys;
    this.#parts = parts;
    const firsts = parts.filter((part) => part.queue.queueId === 0);
    this.imported = firsts.flatMap(({ at, topic }) => {
      const row = topic.imports.find(
        (each) => each.source === queue.source && each.sourceQueueId === queue.queueId,
      );
      const here = row && topic.queues[row.queueId];
      return row && here ? [{ from: queue, part: { at, topic, queue: here }, row }] : [];
    });
    this.exported = parts.flatMap((part) => {
      const progress = part.topic.topic === queue.topic ? progressOf(part) : null;
      const isIt = progress?.to.broker === queue.broker && progress.to.queueId === queue.queueId;
      return isIt ? [{ part, progress }] : [];
    });
  }

  /** The queues here that share messages with this RocketMQ queue. */
  get linked(): readonly QueuePart[] {
    return [...this.imported, ...this.exported].map(({ part }) => part);
  }

  /** One past the last exported message. */
  get exportedEnd(): number {
    return Math.max(0, ...this.exported.map(({ progress }) => progress.thereNext));
  }

  placeOf(message: StoredMessage): Place {
    const { run } = this.#world;
    const origin = originOf(run.exportId, message);
    if (origin === null) {
      const offset = message.queueOffset;
      const isReused = this.exported.some(({ progress: { reused } }) => {
        return reused !== undefined && offset >= reused.from && offset < reused.to;
      });
      return { kind: 'source', offset, isReused };
    }
    const isOfIt = (part: QueuePart): boolean => offsetIn(part, origin) !== null;
    const part = this.exported.find((each) => isOfIt(each.part))?.part ?? this.#parts.find(isOfIt);
    if (part !== undefined) return { kind: 'exported', part, offset: origin.offset };
    return { kind: isGivenUp(origin, this.#surveys) ? 'givenUp' : 'lost' };
  }

  /** The offsets of RocketMQ's own messages that lie before the line here. */
  async sourcesBefore(places: ImportedPlaces, line: Line, group: string): Promise<Range> {
    let [from, to] = [0, this.imported.length === 0 ? 0 : Number.POSITIVE_INFINITY];
    for (const each of this.imported) {
      const position = offsetOn(line, each.part, group);
      from = Math.max(from, each.row.sourceFirst);
      const end = await places.sourceOffsetAt(each, position, `${line} ${group}`);
      if (end === null) return { from: 0, to: 0 };
      to = Math.min(to, end);
    }
    return { from, to };
  }
}

export interface Range {
  readonly from: number;
  readonly to: number;
}

/** @param sources the result of `sourcesBefore` for the same line */
export function isBefore(place: Place, line: Line, group: string, sources: Range): boolean {
  // The import may never have seen the message, so it is not known to be finished.
  if (place.kind === 'source' && place.isReused && line === 'first') return false;
  if (place.kind === 'source') return place.offset >= sources.from && place.offset < sources.to;
  if (place.kind === 'exported') return place.offset < offsetOn(line, place.part, group);
  return place.kind === 'givenUp';
}
