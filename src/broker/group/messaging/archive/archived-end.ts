/** How much of this log the cluster's archive holds, according to the last recorded archive mark. */

import { LogIndex, PhysicalOffset } from '../../../../base/units.ts';
import { NO_ARCHIVE } from '../../../../protocol/archive-url.ts';
import {
  archiveKeyFile,
  archiveMark,
} from '../../../../store/state/features/archive/archive-mark.ts';
import type { GroupContext } from '../../core/context.ts';

type Context = Pick<GroupContext, 'replica' | 'settings' | 'state' | 'time'>;

export function markOf({ replica, settings, state }: Context) {
  const mark = state.rows(archiveMark).get({});
  return mark?.url === settings.get('archive') && mark.clusterId === replica.status().clusterId
    ? mark
    : null;
}

/** The archive from which a purge that begins now can be undone. */
export function archiveForUndo(context: Context) {
  const { settings, state, time } = context;
  const url = settings.get('archive');
  if (url === NO_ARCHIVE) return {};
  const keyFile = (markOf(context) && state.rows(archiveKeyFile).get({})?.path) ?? '';
  return { archive: { url, keyFile, atMs: time.nowMs() } };
}

/** The first entry that the archive lacks. The log must not begin later than this. */
export function firstUnarchivedOf(context: Context): LogIndex {
  if (context.settings.get('archive') === NO_ARCHIVE) return LogIndex(Number.MAX_SAFE_INTEGER);
  return LogIndex((markOf(context)?.index ?? 0) + 1);
}

/** Counts the entries that the archive lacks, except the one that recorded the mark. */
export function unarchivedCountOf(context: Context): number {
  const { appliedIndex, logStart } = context.state;
  const mark = markOf(context);
  return mark === null ? appliedIndex - logStart.index + 1 : appliedIndex - mark.index - 1;
}

/** The age of the oldest message that the archive lacks; 0 if it has all. */
export function unarchivedMsOf(context: Context): number {
  const { messageList } = context.state.tables;
  const number = messageList.numberAt(PhysicalOffset(markOf(context)?.endOffset ?? 0));
  return number < messageList.next
    ? Math.max(1, context.time.nowMs() - messageList.storeTimestampMs(number))
    : 0;
}

/** A broker group retires only when the archive has its whole log. */
export function awaitsArchive(context: Context): boolean {
  return context.settings.get('archive') !== NO_ARCHIVE && unarchivedCountOf(context) > 0;
}
