/**
 * Offset resets for pulling consumers. They track their own offsets and would overwrite a reset, so the broker keeps it here
 * until a consumer pulls from the new offset.
 */

import { localOffset } from '../../../../protocol/wire/offset-fields.ts';
import { field, flag, list, text, u32 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import { endLetterRun } from '../dead-letters/letter-runs.ts';
import { defineCommand } from '../define-command.ts';
import { formerQueues } from './former-queues.ts';
import { pullEpochOf, raisePullEpoch } from './pull-epochs.ts';
import { endRewind } from './pull-rewinds.ts';

export const queueResets = defineTable({
  prefix: 'r',
  name: 'queue resets',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, group: textColumn, queueId: u32Column },
  valueColumns: { queueOffset: u64Column },
});

const queueResetFormat = commandFormat(
  'queueReset',
  62,
  {
    group: field(1, text),
    topic: field(2, text),
    queues: field(3, list({ queueId: field(1, u32), queueOffset: field(2, localOffset) })),
    /** Whether a member has pulled from the new offset. */
    isDone: field(4, flag),
  },
  { since: 2 },
);

export interface QueueResetResult {
  readonly kind: 'queueReset';
}

export const queueReset = defineCommand(queueResetFormat, {
  summary: 'moves pulling members to another queue offset, or records that they reached it',
  apply: (tables, { group, isDone, queues, topic: name }): QueueResetResult => {
    const topic = tables.topics.get(name);
    const rows = tables.of(queueResets);
    const formerRows = tables.of(formerQueues);
    for (const { queueId, queueOffset } of queues) {
      if (topic === null || queueId >= topic.config.queueCount) continue;
      const key = { topicNumber: topic.number, group, queueId };
      if (!isDone) rows.put({ ...key, queueOffset });
      else if (rows.get(key)?.queueOffset === queueOffset) rows.delete(key);
      if (isDone) endRewind(tables, key);
      const former = { group, topic: name, queueId };
      const endsFormer = isDone && formerRows.get(former) !== null;
      if (endsFormer) formerRows.delete(former);
      // The row of a former queue was a part of the epoch, which must not fall.
      if (!isDone || endsFormer) raisePullEpoch(tables, key);
      // A reset from below feature level 5 has raised nothing yet.
      if (pullEpochOf(tables, key, name).epoch === 0) raisePullEpoch(tables, key);
    }
    // Until a member has reached the new offset, it may still send back what it got before.
    endLetterRun(tables, group);
    return { kind: 'queueReset' };
  },
  digest: (words) => words.u32(62),
});
