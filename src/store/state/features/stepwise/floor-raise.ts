/**
 * Before messages leave a topic with many consumer groups, this command counts them as lost for some groups at a time. The
 * purge or deletion that follows then visits no group (ADR-30).
 */

import { assert } from '../../../../base/assert.ts';
import { QueueOffset } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { COMMAND_CAUSES } from '../../../../protocol/requests/account.ts';
import { word } from '../../../../protocol/requests/call-fields.ts';
import { field, physicalOffset, text, u32, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import type { QueueFloor } from '../../tables/consumers/queue-floors.ts';
import type { Tables } from '../../tables/tables.ts';
import type { Topic } from '../../tables/topics/topic-table.ts';
import { actorField } from '../account/reason.ts';
import { countMoved, type Occasion, occasionOf } from '../account/unconsumed-removals.ts';
import { defineCommand } from '../define-command.ts';
import { Needs } from '../keeping/needs.ts';

/** LOG. Units of work, each about one row that is read or written. */
export const WORK = { queue: 8, group: 2, loss: 8, delivery: 2 } as const;

const floorRaiseFormat = commandFormat(
  'floorRaise',
  146,
  {
    topic: field(1, text),
    beforeOffset: field(2, physicalOffset),
    /** The range of queues has the same meaning as in `topicPurge`. */
    fromQueueId: field(3, u32),
    toQueueId: field(4, u32),
    /** The command ends with the first group at which it has done this much work. */
    workMax: field(5, u32),
    cause: field(6, word(COMMAND_CAUSES)),
    atMs: field(7, u64),
    actor: actorField(8),
  },
  { since: LEVEL_OF.stepwiseRemoval },
);

export interface FloorRaisedResult {
  readonly kind: 'floorRaised';
  /** The queue with which the next command continues; `toQueueId` if none is left. */
  readonly nextQueueId: number;
  /** Whether the command stopped at a group that still needs a message which the topic keeps. */
  readonly isKept: boolean;
  /** Unacknowledged deliveries that are gone. */
  readonly deliveryCount: number;
}

export const floorRaise = defineCommand(floorRaiseFormat, {
  summary: 'takes the messages before a physical offset from the next consumer groups of a topic',
  apply: (tables, command, place): FloorRaisedResult => {
    const { toQueueId, beforeOffset, cause } = command;
    const topic = tables.topics.get(command.topic);
    if (topic === null)
      return { kind: 'floorRaised', nextQueueId: toQueueId, isKept: false, deliveryCount: 0 };
    const isOrdered = cause === 'purge' || cause === 'topicDeleted';
    const needs = isOrdered ? null : new Needs(tables, cause);
    const raise = new Raise(tables, topic, occasionOf(tables, command, cause, place), {
      workLeft: command.workMax,
      keptNeeds: needs?.keeps(command.topic) === true ? needs : null,
    });
    const endId = Math.min(toQueueId, topic.config.queueCount);
    let queueId = command.fromQueueId;
    while (queueId < endId && raise.workLeft > 0 && raise.inQueue(queueId, beforeOffset)) queueId++;
    const { isKept, deliveryCount } = raise;
    const nextQueueId = queueId < endId ? queueId : toQueueId;
    return { kind: 'floorRaised', nextQueueId, isKept, deliveryCount };
  },
  digest: (words, { nextQueueId, isKept, deliveryCount }) => {
    words.u32(146);
    words.u32(2 * nextQueueId + (isKept ? 1 : 0));
    words.u64(deliveryCount);
  },
});

class Raise {
  workLeft: number;
  isKept = false;
  deliveryCount = 0;
  readonly #tables: Tables;
  readonly #topic: Topic;
  readonly #occasion: Occasion;
  /** null: unconsumed messages may go. */
  readonly #keptNeeds: Needs | null;

  constructor(
    tables: Tables,
    topic: Topic,
    occasion: Occasion,
    { workLeft, keptNeeds }: { readonly workLeft: number; readonly keptNeeds: Needs | null },
  ) {
    this.#tables = tables;
    this.#topic = topic;
    this.#occasion = occasion;
    this.workLeft = workLeft;
    this.#keptNeeds = keptNeeds;
  }

  /** @returns whether nothing is left to do in the queue */
  inQueue(queueId: number, beforeOffset: number): boolean {
    const { floors, queues } = this.#tables;
    const { number: topicNumber } = this.#topic;
    const { min } = queues.range(topicNumber, queueId);
    const end = queues.firstFrom(topicNumber, queueId, beforeOffset);
    const earlier = floors.get(topicNumber, queueId);
    this.workLeft -= WORK.queue;
    const isCarried = queues.carried.of(topicNumber, queueId) !== null;
    // The retention of the log takes no prefix of such a queue.
    if (isCarried && ['age', 'size'].includes(this.#occasion.cause)) return true;
    // A row has room for two floors. After an abandoned removal of more, the purge counts this queue by itself.
    if (end === min || end < (earlier?.end ?? 0)) return true;
    if (earlier !== null && earlier.floor < earlier.end && !this.#visitGroups(earlier, min))
      return false;
    if (end === earlier?.end) return true;
    const floor = earlier?.end ?? min;
    return this.#visitGroups({ topicNumber, queueId, floor, end, nextGroup: '' }, min);
  }

  /** @returns whether all groups have the floor `row.end` now */
  #visitGroups(row: QueueFloor, min: QueueOffset): boolean {
    const { floors, groupAccounts } = this.#tables;
    const countMax = Math.max(1, Math.ceil(this.workLeft / WORK.group));
    // One extra group is read, so that the loop visits the last one only if no other follows.
    const groups = groupAccounts.groupsOf(row.topicNumber, row.nextGroup, countMax + 1);
    for (const [at, group] of groups.entries()) {
      if (at > 0 && (this.workLeft <= 0 || at === countMax)) return this.#stopAt(row, group);
      if (!this.#visit(row, group, min)) return this.#stopAt(row, group);
    }
    floors.put({ ...row, floor: row.end, nextGroup: '' });
    return true;
  }

  #stopAt(row: QueueFloor, nextGroup: string): false {
    this.#tables.floors.put({ ...row, nextGroup });
    return false;
  }

  /** @returns false: the group keeps its messages */
  #visit({ topicNumber, queueId, end }: QueueFloor, group: string, min: QueueOffset): boolean {
    const tables = this.#tables;
    const { calendar, consumerOffsets, groupAccounts } = tables;
    const key = { topicNumber, group, queueId };
    const passed = consumerOffsets.unfinished(key, min, QueueOffset(end));
    this.workLeft -= WORK.group;
    if (passed.count === 0) return true;
    this.isKept = this.#keptNeeds?.isReader(group, this.#topic) === true;
    if (this.isKept) return false;
    // The first change of an account on a day reads all queues.
    const isOfToday = groupAccounts.get(key)?.period === calendar.present.period;
    const account = groupAccounts.rollOver(key);
    assert(account !== null, 'a listed group has a book');
    countMoved(tables, key, account, { passed, rewoundCount: 0 }, this.#occasion);
    const droppedCount = consumerOffsets.dropBefore(key, QueueOffset(end));
    this.deliveryCount += droppedCount;
    this.workLeft -= WORK.loss + WORK.delivery * droppedCount;
    if (!isOfToday) this.workLeft -= this.#topic.config.queueCount;
    return true;
  }
}
