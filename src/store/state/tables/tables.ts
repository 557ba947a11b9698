/** Opens all tables over one overlay. */

import { assert } from '../../../base/assert.ts';
import type { Overlay } from '../kv/overlay.ts';
import type { RowWriter } from '../kv/row-codec.ts';
import type { LogStart, Meta } from '../meta-row.ts';
import { AccessTable } from './access/access-table.ts';
import { Calendar } from './account/calendar.ts';
import { GroupAccountTable } from './account/group-accounts.ts';
import { LossTable } from './account/loss-table.ts';
import { TopicAccountTable } from './account/topic-accounts.ts';
import { AdminTable } from './admin/admin-table.ts';
import { CheckpointTable } from './checkpoints/checkpoint-table.ts';
import { ConsumerOffsetTable } from './consumers/consumer-offset-table.ts';
import { QueueFloors } from './consumers/queue-floors.ts';
import { SubscriberTable } from './consumers/subscriber-table.ts';
import type { Columns, RowForm, TableSet } from './define-table.ts';
import { GroupTable } from './groups/group-table.ts';
import { HoldTable } from './holds/hold-table.ts';
import { LiteTopicTable } from './lite/lite-topics.ts';
import { CarriedMessages } from './messages/carried-messages.ts';
import { ConsumeQueues } from './messages/consume-queues.ts';
import { DedupWindow, type DedupWindowBounds } from './messages/dedup-window.ts';
import { HashIndex } from './messages/hash-index.ts';
import { KeyIndex } from './messages/key-index.ts';
import { MessageList } from './messages/message-list.ts';
import { MessageOrder } from './messages/message-order.ts';
import { OnceKeys } from './messages/once-keys.ts';
import { Queues } from './messages/queues.ts';
import { RecentIds } from './messages/recent-ids.ts';
import { RowTrim } from './messages/row-trim.ts';
import { QuotaTable } from './quotas/quota-table.ts';
import { RowTable } from './row-table.ts';
import { Purge } from './topic-purge.ts';
import { TopicTable } from './topics/topic-table.ts';
import type { Change } from './values.ts';

export interface Tables {
  readonly topics: TopicTable;
  readonly groups: GroupTable;
  readonly queues: Queues;
  readonly order: MessageOrder;
  readonly keys: KeyIndex;
  readonly hashes: HashIndex;
  readonly onceKeys: OnceKeys;
  readonly recentIds: RecentIds;
  readonly window: DedupWindow;
  readonly consumerOffsets: ConsumerOffsetTable;
  readonly floors: QueueFloors;
  readonly subscribers: SubscriberTable;
  readonly holds: HoldTable;
  readonly lite: LiteTopicTable;
  readonly purge: Purge;
  readonly messageList: MessageList;
  readonly trim: RowTrim;
  readonly admin: AdminTable;
  readonly access: AccessTable;
  readonly quotas: QuotaTable;
  readonly checkpoints: CheckpointTable;
  readonly calendar: Calendar;
  readonly topicAccounts: TopicAccountTable;
  readonly groupAccounts: GroupAccountTable;
  readonly losses: LossTable;
  /** What the current entry has changed. The state machine empties it. */
  readonly changes: Change[];
  logStart: LogStart;
  /** The rows of a table that was declared by its columns. */
  of<Key extends Columns, Value extends Columns>(form: RowForm<Key, Value>): RowTable<Key, Value>;
}

export function openTables(
  overlay: Overlay,
  rows: RowWriter,
  meta: Meta,
  windowBounds: DedupWindowBounds,
  forms: TableSet,
): Tables {
  const messageList = new MessageList(overlay, rows);
  const window = new DedupWindow(overlay, rows, messageList, windowBounds);
  const hashes = new HashIndex(overlay, rows, messageList);
  const keys = new KeyIndex(overlay, rows, messageList, hashes);
  const changes: Change[] = [];
  const topics = new TopicTable(overlay, rows, meta.nextTopicNumber, changes);
  const carried = new CarriedMessages(overlay, rows, (number) => topics.byNumber(number) !== null);
  const queues = new Queues(new ConsumeQueues(overlay, rows), carried);
  const order = new MessageOrder(overlay, queues);
  const admin = new AdminTable(overlay, rows);
  const floors = new QueueFloors(overlay, rows);
  const consumerOffsets: ConsumerOffsetTable = new ConsumerOffsetTable(overlay, rows, order, {
    floors,
    featureLevel: () => admin.featureLevel,
    onBegin: (key) => accounts.groupAccounts.open(key),
    onRewind: ({ group, topicNumber }) => {
      const topic = topics.byNumber(topicNumber)?.config.topic;
      if (topic !== undefined) changes.push({ kind: 'rewind', group, topic });
    },
  });
  const holds = new HoldTable(overlay, rows, topics);
  const accounts = openAccounts(overlay, rows, { topics, queues, holds, consumerOffsets });
  const rowTables = new Map<object, unknown>();
  return {
    changes,
    topics,
    groups: new GroupTable(overlay, rows, changes),
    checkpoints: new CheckpointTable(overlay, rows),
    queues,
    order,
    keys,
    hashes,
    onceKeys: new OnceKeys(overlay, messageList, hashes),
    recentIds: new RecentIds(messageList, window),
    messageList,
    window,
    trim: new RowTrim(overlay, rows, { messageList, window, keys, queues: queues.dense }),
    consumerOffsets,
    floors,
    subscribers: new SubscriberTable(overlay, rows),
    holds,
    ...accounts,
    lite: new LiteTopicTable(overlay, rows),
    purge: new Purge(overlay, consumerOffsets, forms),
    admin,
    access: new AccessTable(overlay, rows, changes),
    quotas: new QuotaTable(overlay, rows, changes),
    logStart: meta.logStart,
    of: <Key extends Columns, Value extends Columns>(form: RowForm<Key, Value>) => {
      if (!rowTables.has(form)) {
        assert(forms.has(form), 'a table is among those of the state', () => ({ name: form.name }));
        rowTables.set(form, new RowTable(form, overlay, rows));
      }
      return rowTables.get(form) as RowTable<Key, Value>; // made from this form
    },
  };
}

function openAccounts(
  overlay: Overlay,
  rows: RowWriter,
  {
    consumerOffsets: offsets,
    ...others
  }: Pick<Tables, 'topics' | 'queues' | 'holds' | 'consumerOffsets'>,
) {
  const calendar = new Calendar(overlay, rows);
  const topicAccounts = new TopicAccountTable(overlay, rows, { ...others, calendar });
  const groupAccounts = new GroupAccountTable(overlay, rows, {
    ...others,
    calendar,
    topicAccounts,
    offsets,
  });
  return { calendar, topicAccounts, groupAccounts, losses: new LossTable(overlay, rows, calendar) };
}
