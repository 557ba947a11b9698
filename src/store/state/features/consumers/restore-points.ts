/**
 * A restore or a recovery may lose the end of the log, and new messages then get the lost queue offsets. A pull consumer
 * that still has one of them would skip those messages. These rows say from where offsets are reused, and which
 * broadcasting members have gone back there (broker/group/messaging/pull/reused-offsets.ts). All offsets are local.
 */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, flag, text, u32, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { readers } from '../../tables/consumers/reader-tables.ts';
import {
  defineTable,
  flagColumn,
  textColumn,
  u32Column,
  u64Column,
} from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { defineCommand } from '../define-command.ts';
import { OPEN, ownSpans } from '../placement/own-spans.ts';
import { rewindPulls } from './pull-rewinds.ts';

/** The actions of the audit lines that are appended offline. Stored in the log, so they must never change. */
export const OFFLINE_ACTION = { restore: 'restore', recover: 'recover' } as const;

/** The action of the audit line by which an operator lets unknown consumers start anywhere again. Also stored in the log. */
export const END_REWINDS_ACTION = 'end rewinds';

/**
 * In the row of the log, `isBack` says that the operator has ended the rewinds. `offset` is, in the row of
 * - the log: the number of the first message after the restore;
 * - a queue: its first reused offset;
 * - a broadcasting member: the offset from which it was sent back.
 */
export const restorePoints = defineTable({
  prefix: '?',
  name: 'restore points',
  since: LEVEL_OF.restorePoints,
  topicAt: 'first',
  keyColumns: {
    topicNumber: u32Column,
    group: textColumn,
    clientId: textColumn,
    queueId: u32Column,
  },
  valueColumns: { offset: u64Column, isBack: flagColumn },
});

/** No consumer group has an empty name. */
export function keyOfQueue(topicNumber: number, queueId: number) {
  return { topicNumber, group: '', clientId: '', queueId };
}

/** `offset` is the epoch of the last span that had ended before the restore. */
export function keyOfSeal(topicNumber: number, queueId: number) {
  return { ...keyOfQueue(topicNumber, queueId), clientId: 'seal' };
}

/** No topic has this number. */
export const KEY_OF_LOG = keyOfQueue(0, 0);

/** `offset` is the time of the latest subscription that the restored log has. Only version 0.5.0 reads it. */
const KEY_OF_READERS = keyOfQueue(0, 1);

/** Call this for every audit line that is applied. */
export function noteRestore(tables: Tables, action: string): void {
  if (action === END_REWINDS_ACTION) endRewinds(tables);
  if (action !== OFFLINE_ACTION.restore && action !== OFFLINE_ACTION.recover) return;
  if (tables.admin.featureLevel < LEVEL_OF.restorePoints) return;
  const rows = tables.of(restorePoints);
  noteReaders(tables);
  rows.put({ ...KEY_OF_LOG, offset: tables.messageList.next, isBack: false });
  // The digest depends on the order.
  const topics = tables.topics.all().toSorted((a, b) => a.number - b.number);
  for (const { number: topicNumber, config } of topics) {
    const points = Array.from({ length: config.queueCount }, (_, queueId) => {
      const key = keyOfQueue(topicNumber, queueId);
      const { min, next } = tables.queues.range(topicNumber, queueId);
      // A consumer may have been away since an earlier restore.
      const earlier = rows.get(key)?.offset ?? next;
      return { ...key, offset: earlier >= min ? earlier : next, isBack: false };
    });
    rows.clear({ topicNumber });
    for (const point of points) rows.put(point);
    noteSeals(tables, topicNumber);
    rewindPulls(tables, topicNumber);
  }
}

function noteSeals(tables: Tables, topicNumber: number): void {
  if (tables.admin.featureLevel < LEVEL_OF.restoredSeals) return;
  const rows = tables.of(restorePoints);
  for (const { epoch, localEnd, queueId } of [...tables.of(ownSpans).rows({ topicNumber })])
    if (localEnd !== OPEN)
      rows.put({ ...keyOfSeal(topicNumber, queueId), offset: epoch, isBack: false });
}

function noteReaders(tables: Tables): void {
  const rows = tables.of(restorePoints);
  // A consumer may have been away since an earlier restore.
  const hasEarlier = rows.get(KEY_OF_LOG)?.isBack === false && rows.get(KEY_OF_READERS) !== null;
  if (hasEarlier || tables.admin.featureLevel < LEVEL_OF.restoredReaders) return;
  let offset = 0;
  for (const { sinceMs } of tables.of(readers).rows()) offset = Math.max(offset, sinceMs);
  rows.put({ ...KEY_OF_READERS, offset, isBack: false });
}

function endRewinds(tables: Tables): void {
  const row = tables.of(restorePoints).get(KEY_OF_LOG);
  if (row !== null)
    tables.of(restorePoints).put({ ...KEY_OF_LOG, offset: row.offset, isBack: true });
}

const broadcastRewindFormat = commandFormat(
  'broadcastRewind',
  143,
  {
    group: field(1, text),
    topic: field(2, text),
    clientId: field(3, text),
    queueId: field(4, u32),
    offset: field(5, u64),
    /** Whether the member has pulled from an offset that skips nothing. */
    isBack: field(6, flag),
  },
  { since: LEVEL_OF.restorePoints },
);

export const broadcastRewind = defineCommand(broadcastRewindFormat, {
  summary: 'records that a broadcasting member is sent back after a restore, or has arrived',
  apply: (tables, command): { readonly kind: 'broadcastRewind' } => {
    const { clientId, group, isBack, offset, queueId } = command;
    const topicNumber = tables.topics.get(command.topic)?.number;
    if (topicNumber !== undefined && tables.groups.get(group) !== null)
      tables.of(restorePoints).put({ topicNumber, group, clientId, queueId, offset, isBack });
    return { kind: 'broadcastRewind' };
  },
  digest: (words) => words.u32(143),
});
