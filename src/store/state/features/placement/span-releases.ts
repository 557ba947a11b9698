/**
 * What this broker group has learned about a consumer group's progress in the earlier spans of a fixed queue. It is in
 * the log, so that a released span no longer depends on the earlier owners.
 */

import { QueueOffset } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { field, list, text, u32, u64 } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { defineCommand } from '../define-command.ts';

export const spanReleases = defineTable({
  prefix: '+',
  name: 'span releases',
  since: LEVEL_OF.placement,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, group: textColumn, queueId: u32Column },
  valueColumns: {
    releasedEpoch: u32Column,
    resetId: u64Column,
    resetEpoch: u32Column,
    resetTo: u64Column,
  },
});

export interface SpanRelease {
  /** The consumer group has finished all spans before this epoch. */
  readonly releasedEpoch: number;
  /** The last offset reset that was applied here; 0: none. Later resets have higher ids. */
  readonly resetId: number;
  /** That reset covers the spans up to this epoch. */
  readonly resetEpoch: number;
  /** The reset's target, a cluster offset. */
  readonly resetTo: number;
}

const NO_RELEASE: SpanRelease = { releasedEpoch: 0, resetId: 0, resetEpoch: 0, resetTo: 0 };

export function spanReleaseOf(
  tables: Tables,
  group: string,
  topic: string,
  queueId: number,
): SpanRelease {
  const topicNumber = tables.topics.get(topic)?.number ?? 0;
  return tables.of(spanReleases).get({ topicNumber, group, queueId }) ?? NO_RELEASE;
}

const spanReleaseFormat = commandFormat(
  'spanRelease',
  196,
  {
    group: field(1, text),
    topic: field(2, text),
    queues: field(
      3,
      list({ queueId: field(1, u32), releasedEpoch: field(2, u32), resetId: field(3, u64) }),
    ),
  },
  { since: LEVEL_OF.placement },
);

export const spanRelease = defineCommand(spanReleaseFormat, {
  summary:
    'records that a consumer group has finished the earlier spans of fixed queues, unless it was reset meanwhile',
  apply: (tables, { group, topic, queues }): { readonly kind: 'spanRelease' } => {
    for (const { queueId, releasedEpoch, resetId } of queues) {
      const before = spanReleaseOf(tables, group, topic, queueId);
      if (before.resetId !== resetId || before.releasedEpoch >= releasedEpoch) continue;
      put(tables, { group, topic, queueId }, { ...before, releasedEpoch });
    }
    return { kind: 'spanRelease' };
  },
  digest: (words) => words.u32(196),
});

const spanResetFormat = commandFormat(
  'spanReset',
  197,
  {
    group: field(1, text),
    topic: field(2, text),
    queues: field(
      3,
      list({
        queueId: field(1, u32),
        resetId: field(2, u64),
        resetEpoch: field(3, u32),
        resetTo: field(4, u64),
      }),
    ),
  },
  { since: LEVEL_OF.placement },
);

export const spanReset = defineCommand(spanResetFormat, {
  summary: 'records an offset reset in fixed queues, and withdraws the release of their spans',
  apply: (tables, { group, topic, queues }): { readonly kind: 'spanReset' } => {
    for (const { queueId, ...reset } of queues) {
      put(tables, { group, topic, queueId }, { ...reset, releasedEpoch: 0 });
    }
    return { kind: 'spanReset' };
  },
  digest: (words) => words.u32(197),
});

function put(
  tables: Tables,
  { group, topic, queueId }: Readonly<{ group: string; topic: string; queueId: number }>,
  release: SpanRelease,
): void {
  const known = tables.topics.get(topic);
  if (known === null || queueId >= known.config.queueCount) return;
  if (tables.groups.get(group) === null) return;
  const key = { topicNumber: known.number, group, queueId };
  tables.of(spanReleases).put({ ...key, ...release });
  // The deletion of a consumer group finds its rows by the topics in which it has an offset.
  if (tables.consumerOffsets.topicNumbersOf(group).includes(known.number)) return;
  tables.consumerOffsets.reset(key, QueueOffset(0), tables.queues.range(known.number, queueId));
}
