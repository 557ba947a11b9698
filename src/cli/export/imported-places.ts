/** Translates a position here into the offset at RocketMQ before which all imported messages precede that position. */

import { messagesThere } from '../../client/rocketmq/queue-messages.ts';
import type { SourceQueue } from '../../client/rocketmq/source-cluster.ts';
import { evenEndOf, importedFrom, type QueuePart } from '../../client/stored-queues.ts';
import type { ImportProgress } from '../../protocol/broker-api.ts';
import { messageIdOf } from '../../protocol/message/message-record.ts';
import { isExportedBy } from '../../protocol/message/migration-marks.ts';
import type { World } from './export-context.ts';
import { keyOf } from './origin.ts';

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

  /**
   * @param reader the owner of the position; a reader's positions mostly rise, so its last answer often holds again
   * @returns null if RocketMQ has given those offsets to other messages
   */
  async sourceOffsetAt(
    imported: Imported,
    position: number,
    reader: string,
  ): Promise<number | null> {
    const { row } = imported;
    const from = Math.max(position, row.first);
    const isEven = from < evenEndOf(row);
    const found = isEven || from >= row.next ? null : await this.#next(imported, from, reader);
    const witness = isEven ? from - 1 : (found?.at ?? row.next - 1);
    if (!(await this.#isStillThere(imported, Math.max(row.first, witness)))) return null;
    return isEven ? row.sourceFirst + from - row.first : (found?.sourceOffset ?? row.sourceNext);
  }

  async #next(imported: Imported, from: number, reader: string): Promise<Known | null> {
    const { part, row } = imported;
    const key = [keyOf(part), row.source, row.sourceQueueId, reader].join(' ');
    const known = this.#known.get(key);
    if (known !== undefined && known.from <= from && from <= known.at) return known;
    const found = await this.#search(imported, from);
    if (found === null) return null;
    if (this.#known.size === KNOWN_MAX) this.#known.clear();
    this.#known.set(key, found);
    return found;
  }

  async #search(imported: Imported, from: number): Promise<Known | null> {
    const { part, row } = imported;
    for (let at = from; at < row.next;) {
      const page = await this.#world.here.read(part, at, row.next);
      for (const message of page.messages) {
        const place = importedFrom(part, message);
        if (place?.source !== row.source || place.sourceQueueId !== row.sourceQueueId) continue;
        return { from, at: message.queueOffset, sourceOffset: place.sourceOffset };
      }
      at = page.next;
    }
    return null;
  }

  /**
   * If RocketMQ has lost the original of a copy, its offset says nothing about the messages that are there now.
   *
   * @param witness the offset of a copy here
   */
  async #isStillThere({ from: queue, part, row }: Imported, witness: number): Promise<boolean> {
    const { here, there, run } = this.#world;
    const at = Math.max(witness, part.queue.min);
    const [message] = at < part.queue.next ? (await here.read(part, at, at + 1)).messages : [];
    if (message === undefined) return true;
    const place = importedFrom(part, message);
    if (place?.source === row.source && place.sourceQueueId === row.sourceQueueId) {
      const offset = place.sourceOffset;
      for await (const original of messagesThere(there, queue, offset, offset + 1))
        return messageIdOf(original) === messageIdOf(message);
      return (await there.end(queue)) > offset;
    }
    if (at < row.next) return true;
    // No copy is left. What the import has passed was at RocketMQ before this message came here.
    const from = Math.max(0, row.sourceFirst - 1);
    for await (const first of messagesThere(there, queue, from, row.sourceNext))
      return (
        isExportedBy(run.exportId, first) || first.storeTimestampMs <= message.storeTimestampMs
      );
    return true;
  }
}
