/**
 * Queued messages that retention has copied forward in the log (ADR-35). Such a message keeps its queue offset, and its
 * first physical offset stays its name; only its bytes are read from the copy.
 *
 * All rows are in memory, because every read of their queues asks for them. The leader bounds their number.
 */
import { createHash } from 'node:crypto';
import { firstWhere } from '../../../../base/first-where.ts';
import { type PhysicalOffset, QueueOffset } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { binaryOf, indexedKey, numberedTable } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import type { RowWriter } from '../../kv/row-codec.ts';
import {
  defineTable,
  physicalOffsetColumn,
  textColumn,
  u32Column,
  u64Column,
} from '../define-table.ts';
import { RowTable } from '../row-table.ts';
import type { QueueUnit } from '../values.ts';

export const carriedMessages = defineTable({
  prefix: numberedTable(35),
  name: 'carried messages',
  since: LEVEL_OF.keepOwed,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, queueId: u32Column, queueOffset: u64Column },
  valueColumns: {
    physicalOffset: physicalOffsetColumn,
    sizeBytes: u32Column,
    tagsCode: u32Column,
    storeTimestampMs: u64Column,
    orderKey: u32Column,
    copyOffset: physicalOffsetColumn,
    termHashes: textColumn,
  },
});

export interface CarriedUnit extends QueueUnit {
  readonly queueOffset: QueueOffset;
  readonly copyOffset: PhysicalOffset;
  /** The joined hashes of its id and keys. The key index ends with the log. */
  readonly termHashes: string;
}

/** LOG. Ends the hashes of a message that has more keys than its row has room for. */
export const MORE_KEYS = '*';

/**
 * LOG. 64 bits make a false match unlikely enough that no reader confirms one.
 * @param term as `indexedKey` makes it
 */
export function carriedTermHash(term: string): string {
  return createHash('sha256').update(term, 'latin1').digest().subarray(0, 8).toString('base64');
}

/** The carried messages of one queue; never empty. */
export class CarriedQueue {
  /** By ascending queue offset. */
  readonly units: readonly CarriedUnit[];
  #byOrderKey: Map<number, CarriedUnit[]> | null = null;

  constructor(units: readonly CarriedUnit[]) {
    this.units = units;
  }

  /** How many lie before the queue offset. */
  countBefore(at: number): number {
    return countBefore(this.units, at);
  }

  at(queueOffset: number): CarriedUnit | null {
    const unit = this.units[this.countBefore(queueOffset)];
    return unit?.queueOffset === queueOffset ? unit : null;
  }

  /** The offsets in [from, to) of a message group's messages. */
  *inOrder(orderKey: number, from: number, to: number): Generator<QueueOffset> {
    if (this.#byOrderKey === null) {
      this.#byOrderKey = new Map();
      for (const unit of this.units) {
        const units = this.#byOrderKey.get(unit.orderKey) ?? [];
        if (units.push(unit) === 1) this.#byOrderKey.set(unit.orderKey, units);
      }
    }
    const units = this.#byOrderKey.get(orderKey) ?? [];
    for (let at = countBefore(units, from); ; at++) {
      const unit = units[at];
      if (unit === undefined || unit.queueOffset >= to) return;
      yield unit.queueOffset;
    }
  }
}

export function countBefore(units: readonly CarriedUnit[], queueOffset: number): number {
  return firstWhere(0, units.length, (at) => units[at]!.queueOffset >= queueOffset); // below the length
}

export class CarriedMessages {
  readonly #rows: RowTable<typeof carriedMessages.keyColumns, typeof carriedMessages.valueColumns>;
  /** By topic number and queue id. */
  readonly #topics = new Map<number, Map<number, CarriedQueue>>();
  readonly #byName = new Map<PhysicalOffset, CarriedUnit>();
  #sizeBytes = 0;

  /** @param exists whether the topic with this number does */
  constructor(overlay: Overlay, rows: RowWriter, exists: (topicNumber: number) => boolean) {
    this.#rows = new RowTable(carriedMessages, overlay, rows);
    let units: CarriedUnit[] = [];
    for (const { topicNumber, queueId, ...row } of this.#rows.rows()) {
      if (!exists(topicNumber)) continue;
      const unit = {
        ...row,
        queueOffset: QueueOffset(row.queueOffset),
        tagsCode: row.tagsCode | 0,
      };
      if (this.of(topicNumber, queueId) === null) {
        units = [];
        this.#set(topicNumber, queueId, new CarriedQueue(units));
      }
      units.push(unit);
      this.#remember(unit);
    }
  }

  get count(): number {
    return this.#byName.size;
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** null if the queue has no carried message. */
  of(topicNumber: number, queueId: number): CarriedQueue | null {
    return this.#topics.size === 0 ? null : (this.#topics.get(topicNumber)?.get(queueId) ?? null);
  }

  /** The queues of the topic that have carried messages, ascending. */
  queueIdsOf(topicNumber: number): readonly number[] {
    return [...(this.#topics.get(topicNumber)?.keys() ?? [])].sort((a, b) => a - b);
  }

  /** Where the bytes of the message with this first physical offset are; null if it was not carried. */
  copyOf(physicalOffset: PhysicalOffset): PhysicalOffset | null {
    return this.#byName.get(physicalOffset)?.copyOffset ?? null;
  }

  withId(topicNumber: number, messageId: string): readonly CarriedUnit[] {
    return this.#search(topicNumber, messageId, (hashes, hash) => hashes.startsWith(hash));
  }

  /** The topic's messages that have the id or key among their hashes. */
  withTerm(topicNumber: number, term: string): readonly CarriedUnit[] {
    return this.#search(topicNumber, term, (hashes, hash) => hashes.includes(hash));
  }

  /** The topic's messages that may have any key: only their records say. */
  withMoreKeys(topicNumber: number): readonly CarriedUnit[] {
    return this.#search(topicNumber, '', (hashes) => hashes.endsWith(MORE_KEYS));
  }

  #search(topicNumber: number, term: string, has: (hashes: string, hash: string) => boolean) {
    const queues = [...(this.#topics.get(topicNumber)?.values() ?? [])];
    const hash = queues.length === 0 ? '' : carriedTermHash(indexedKey(binaryOf(term)));
    return queues.flatMap(({ units }) => units.filter(({ termHashes }) => has(termHashes, hash)));
  }

  /** Adds messages, or records their newer copies. */
  put(topicNumber: number, queueId: number, added: readonly CarriedUnit[]): void {
    if (added.length === 0) return;
    for (const unit of added) {
      this.#rows.put({ topicNumber, queueId, ...unit, tagsCode: unit.tagsCode >>> 0 });
      this.#remember(unit);
    }
    const units = [...(this.of(topicNumber, queueId)?.units ?? []), ...added]
      .filter((unit) => this.#byName.get(unit.physicalOffset) === unit)
      .sort((a, b) => a.queueOffset - b.queueOffset);
    this.#set(topicNumber, queueId, new CarriedQueue(units));
  }

  /** Removes the queue's messages except those that stay. */
  retain(topicNumber: number, queueId: number, stays: (unit: CarriedUnit) => boolean): void {
    const units = this.of(topicNumber, queueId)?.units ?? [];
    for (const unit of units.filter((each) => !stays(each))) {
      this.#rows.delete({ topicNumber, queueId, queueOffset: unit.queueOffset });
      this.#forget(unit);
    }
    const left = units.filter(stays);
    if (left.length === units.length) return;
    this.#set(topicNumber, queueId, left.length === 0 ? null : new CarriedQueue(left));
  }

  /** Called when the topic is deleted. Its rows are purged like all others. */
  drop(topicNumber: number): void {
    for (const { units } of this.#topics.get(topicNumber)?.values() ?? [])
      for (const unit of units) this.#forget(unit);
    this.#topics.delete(topicNumber);
  }

  #set(topicNumber: number, queueId: number, queue: CarriedQueue | null): void {
    const queues = this.#topics.get(topicNumber) ?? new Map<number, CarriedQueue>();
    if (queue === null) queues.delete(queueId);
    else queues.set(queueId, queue);
    if (queues.size === 0) this.#topics.delete(topicNumber);
    else this.#topics.set(topicNumber, queues);
  }

  #remember(unit: CarriedUnit): void {
    if (!this.#byName.has(unit.physicalOffset)) this.#sizeBytes += unit.sizeBytes;
    this.#byName.set(unit.physicalOffset, unit);
  }

  #forget({ physicalOffset, sizeBytes }: CarriedUnit): void {
    this.#byName.delete(physicalOffset);
    this.#sizeBytes -= sizeBytes;
  }
}
