/** Translates a position here into the offset at RocketMQ before which all imported messages precede that position. */

import { messagesThere } from '../../client/rocketmq/queue-messages.ts';
import type { SourceQueue } from '../../client/rocketmq/source-cluster.ts';
import { evenEndOf, importedFrom, type QueuePart } from '../../client/stored-queues.ts';
import type { ImportProgress } from '../../protocol/broker-api.ts';
import { messageIdOf, type StoredMessage } from '../../protocol/message/message-record.ts';
import { keyOf } from './origin.ts';
import type { World } from './world.ts';

/** The most answers to cache; at this bound the cache is cleared. */
const KNOWN_MAX = 100_000;

/** A queue of RocketMQ, and where it was imported to. */
export interface Imported {
  readonly from: SourceQueue;
  readonly part: QueuePart;
  readonly row: ImportProgress;
}

/** No imported message lies in [from, at) here. The message at `at` has `sourceOffset` at RocketMQ. */
interface Known {
  readonly from: number;
  readonly at: number;
  readonly sourceOffset: number;
}

export class ImportedPlaces {
  readonly #world: World;
  readonly #known = new Map<string, Known>();

  constructor(world: World) {
    this.#world = world;
  }

  /** @param reader the owner of the position; a reader's positions mostly rise, so its last answer often holds again */
  async sourceOffsetAt(imported: Imported, position: number, reader: string): Promise<number> {
    const { part, row } = imported;
    const from = Math.max(position, row.first);
    if (from >= row.next) return row.sourceNext;
    if (from < evenEndOf(row)) return row.sourceFirst + from - row.first;
    const key = [keyOf(part), row.source, row.sourceQueueId, reader].join(' ');
    const known = this.#known.get(key);
    if (known !== undefined && known.from <= from && from <= known.at) return known.sourceOffset;
    const found = await this.#search(imported, from);
    if (found === null) return row.sourceNext;
    if (this.#known.size === KNOWN_MAX) this.#known.clear();
    this.#known.set(key, found);
    return found.sourceOffset;
  }

  async #search(imported: Imported, from: number): Promise<Known | null> {
    const { part, row } = imported;
    for (let at = from; at < row.next; ) {
      const page = await this.#world.here.read(part, at, row.next);
      for (const message of page.messages) {
        const place = importedFrom(part, message);
        if (place?.source !== row.source || place.sourceQueueId !== row.sourceQueueId) continue;
        const isSame = await this.#isStillThere(imported.from, place.sourceOffset, message);
        const sourceOffset = isSame ? place.sourceOffset : row.sourceFirst;
        return { from, at: message.queueOffset, sourceOffset };
      }
      at = page.next;
    }
    return null;
  }

  /** If RocketMQ has lost the message, its offset says nothing about those that are there now. */
  async #isStillThere(queue: SourceQueue, offset: number, copy: StoredMessage): Promise<boolean> {
    const { there } = this.#world;
    for await (const message of messagesThere(there, queue, offset, offset + 1))
      return messageIdOf(message) === messageIdOf(copy);
    return (await there.first(queue)) > offset;
  }
}
