/**
 * The topics, all in memory. A topic gets a number when it is created, never used again: its rows carry
 * the number instead of the name, so that a topic that is deleted and created again starts empty at
 * once, while the rows of the old number are removed bit by bit (topic-purge.ts).
 *
 * A topic knows where in the log it was created, and a deleted one is remembered as long as the log may
 * have messages of it: so the number that a message belongs to can be told from its place.
 */

import { assert } from '../../../../base/assert.ts';
import type { PhysicalOffset } from '../../../../base/units.ts';
import { prefixEnd, readU32Key, TABLE, textKey, u32Key } from '../../kv/key-codec.ts';
import type { Overlay } from '../../kv/overlay.ts';
import { RowReader, type RowWriter } from '../../kv/row-codec.ts';
import { defineTable, u32Column } from '../define-table.ts';
import { RowTable } from '../row-table.ts';
import { compareNames, SortedList } from '../sorted-list.ts';
import type { Change, PriorityQueue, TopicConfig } from '../values.ts';
import type { TopicPutCommand, TopicRetentionPutCommand, TopicTypesPutCommand } from './formats.ts';

/** The message types that a topic accepts. Without a row it accepts every type. */
export const topicTypes = defineTable({
  prefix: 'V',
  name: 'topic types',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, messageType: u32Column },
  valueColumns: {},
});

/**
 * A pseudo-type, stored beside a topic's types from feature level 3 on: the types then do not bind classic producers. In
 * RocketMQ only the proxy checks a type.
 */
export const CLASSIC_EXEMPTION = 0xffff_ffff;

export const priorityQueues = defineTable({
  prefix: 'h',
  name: 'priority queues',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, queueId: u32Column },
  valueColumns: { priority: u32Column },
});

export interface Topic {
  readonly number: number;
  readonly config: TopicConfig;
  /** Physical offset of the command that created the topic. */
  readonly createdOffset: number;
  /** The types in `topicPut`: stored in the row, but never used. */
  readonly firstTypes: readonly number[];
}

/** A deleted topic. Messages with its name in [createdOffset, deletedOffset) belong to it. */
export interface DeletedTopic {
  readonly number: number;
  readonly topic: string;
  readonly createdOffset: number;
  readonly deletedOffset: number;
}

const FIXED_SIZE_BYTES = 4 + 4 + 4 + 8 + 8 + 8 + 1;
const DELETED_FIXED_SIZE_BYTES = 8 + 8;
const MESSAGE_TYPES_MAX = 0xff;

export class TopicTable {
  readonly #overlay: Overlay;
  readonly #rows: RowWriter;
  readonly #types: RowTable<typeof topicTypes.keyColumns, typeof topicTypes.valueColumns>;
  readonly #priorities: RowTable<
    typeof priorityQueues.keyColumns,
    typeof priorityQueues.valueColumns
  >;
  readonly #byName = new Map<string, Topic>();
  readonly #names = new SortedList(compareNames);
  readonly #byNumber = new Map<number, Topic>();
  readonly #changes: Change[];
  #nextNumber: number;

  constructor(overlay: Overlay, rows: RowWriter, nextNumber: number, changes: Change[]) {
    this.#changes = changes;
    this.#overlay = overlay;
    this.#rows = rows;
    this.#types = new RowTable(topicTypes, overlay, rows);
    this.#priorities = new RowTable(priorityQueues, overlay, rows);
    this.#nextNumber = nextNumber;
    for (const { value } of overlay.range(TABLE.topic, prefixEnd(TABLE.topic))) {
      const topic = decodeTopic(value);
      const messageTypes = this.#typesOf(topic.number);
      const priorityQueues = this.#prioritiesOf(topic.number);
      this.#remember({ ...topic, config: { ...topic.config, messageTypes, priorityQueues } });
    }
  }

  /** Kept in the meta row (state-machine.ts). */
  get nextNumber(): number {
    return this.#nextNumber;
  }

  get count(): number {
    return this.#byName.size;
  }

  get(name: string): Topic | null {
    return this.#byName.get(name) ?? null;
  }

  /** null when the topic was deleted. */
  byNumber(number: number): Topic | null {
    return this.#byNumber.get(number) ?? null;
  }

  /** The topics, sorted by name. */
  all(): readonly Topic[] {
    return this.#names.map((name) => this.#byName.get(name)!); // both have the same names
  }

  /** Creates or replaces. A smaller queue count is ignored: queues never disappear. */
  put(command: TopicPutCommand, placedAt: PhysicalOffset): { readonly created: boolean } {
    assert(command.messageTypes.length <= MESSAGE_TYPES_MAX, 'message types fit their count');
    const before = this.get(command.topic);
    const topic: Topic = {
      number: before?.number ?? this.#nextNumber++,
      config: {
        topic: command.topic,
        queueCount: Math.max(command.queueCount, before?.config.queueCount ?? 0),
        permission: command.permission,
        messageTypes: before?.config.messageTypes ?? [],
        createdAtMs: before?.config.createdAtMs ?? command.atMs,
        minRetentionMs: before?.config.minRetentionMs ?? 0,
        priorityQueues: before?.config.priorityQueues ?? [],
      },
      createdOffset: before?.createdOffset ?? placedAt,
      firstTypes: command.messageTypes,
    };
    this.#store(topic);
    return { created: before === null };
  }

  /** @returns whether the topic is there */
  putRetention({ topic: name, minRetentionMs }: TopicRetentionPutCommand): boolean {
    const topic = this.get(name);
    if (topic === null) return false;
    this.#store({ ...topic, config: { ...topic.config, minRetentionMs } });
    return true;
  }

  /** @returns whether the topic is there */
  putTypes({ topic: name, messageTypes, isClassicExempt }: TopicTypesPutCommand): boolean {
    const topic = this.get(name);
    if (topic === null) return false;
    const { number: topicNumber } = topic;
    for (const { messageType } of [...this.#types.rows({ topicNumber })]) {
      this.#types.delete({ topicNumber, messageType });
    }
    if (isClassicExempt === true) this.#types.put({ topicNumber, messageType: CLASSIC_EXEMPTION });
    for (const messageType of messageTypes) this.#types.put({ topicNumber, messageType });
    const config = { ...topic.config, messageTypes: this.#typesOf(topicNumber) };
    this.#remember({ ...topic, config });
    return true;
  }

  /** The priority's queue; a new priority adds one. @returns null if the topic does not exist */
  queueOfPriority(name: string, priority: number): number | null {
    const topic = this.get(name);
    if (topic === null) return null;
    const { number: topicNumber, config } = topic;
    const known = config.priorityQueues.find((queue) => queue.priority === priority);
    if (known !== undefined) return known.queueId;
    const queueId = config.queueCount;
    this.#priorities.put({ topicNumber, queueId, priority });
    const priorityQueues = this.#prioritiesOf(topicNumber);
    this.#store({ ...topic, config: { ...config, queueCount: queueId + 1, priorityQueues } });
    return queueId;
  }

  delete({ number, config, createdOffset }: Topic, placedAt: PhysicalOffset): void {
    this.#byName.delete(config.topic);
    this.#names.remove(config.topic);
    this.#byNumber.delete(number);
    this.#changes.push({ kind: 'topic', name: config.topic });
    this.#overlay.delete(TABLE.topic + textKey(config.topic));
    const row = this.#rows
      .begin(DELETED_FIXED_SIZE_BYTES, config.topic)
      .text(config.topic)
      .u64(createdOffset)
      .u64(placedAt)
      .finish();
    this.#overlay.put(TABLE.deletedTopic + u32Key(number), row);
  }

  /** Forgets deleted topics whose last message has left the log. */
  forgetDeleted(logStart: PhysicalOffset): void {
    const rows = this.#overlay.range(TABLE.deletedTopic, prefixEnd(TABLE.deletedTopic));
    for (const { key, value } of [...rows]) {
      if (decodeDeletedTopic(key, value).deletedOffset < logStart) this.#overlay.delete(key);
    }
  }

  #store(topic: Topic): void {
    this.#remember(topic);
    this.#overlay.put(TABLE.topic + textKey(topic.config.topic), this.#encode(topic));
  }

  /** The topic's types, ascending and distinct. */
  #typesOf(topicNumber: number): readonly number[] {
    const types = [...this.#types.rows({ topicNumber })].map(({ messageType }) => messageType);
    return types.filter((type) => type !== CLASSIC_EXEMPTION);
  }

  #prioritiesOf(topicNumber: number): readonly PriorityQueue[] {
    return [...this.#priorities.rows({ topicNumber })].map(({ queueId, priority }) => {
      return { queueId, priority };
    });
  }

  #remember(topic: Topic): void {
    if (!this.#byName.has(topic.config.topic)) this.#names.add(topic.config.topic);
    this.#byName.set(topic.config.topic, topic);
    this.#byNumber.set(topic.number, topic);
    this.#changes.push({ kind: 'topic', name: topic.config.topic });
  }

  #encode({ number, config, createdOffset, firstTypes }: Topic): Uint8Array {
    const rows = this.#rows
      .begin(FIXED_SIZE_BYTES + 4 * firstTypes.length, config.topic)
      .u32(number)
      .text(config.topic)
      .u32(config.queueCount)
      .u32(config.permission)
      .u64(config.createdAtMs)
      .u64(config.minRetentionMs)
      .u64(createdOffset)
      .u8(firstTypes.length);
    for (const type of firstTypes) rows.u32(type);
    return rows.finish();
  }
}

/** The topic as its row holds it. Types that were chosen later, and queues of priorities, have rows of their own. */
export function decodeTopic(value: Uint8Array): Topic {
  const row = new RowReader(value);
  const number = row.u32();
  const topic = row.text();
  const queueCount = row.u32();
  const permission = row.u32();
  const createdAtMs = row.u64();
  const minRetentionMs = row.u64();
  const createdOffset = row.u64();
  const firstTypes = Array.from({ length: row.u8() }, () => row.u32());
  row.end();
  return {
    number,
    config: {
      topic,
      queueCount,
      permission,
      createdAtMs,
      minRetentionMs,
      messageTypes: [],
      priorityQueues: [],
    },
    createdOffset,
    firstTypes,
  };
}

export function decodeDeletedTopic(key: string, value: Uint8Array): DeletedTopic {
  const row = new RowReader(value);
  const deleted = {
    number: readU32Key(key, TABLE.deletedTopic.length),
    topic: row.text(),
    createdOffset: row.u64(),
    deletedOffset: row.u64(),
  };
  row.end();
  return deleted;
}
