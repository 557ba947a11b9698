/** A reset only marks a retry that waits behind one of another topic. It is lost, not acknowledged, when the offset passes it. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { groupOfRetryTopic } from '../../../../protocol/reserved-topics.ts';
import type { ProgressKey } from '../../tables/consumers/progress-key.ts';
import type { LocalRange } from '../../tables/consumers/progress-state.ts';
import type { Tables } from '../../tables/tables.ts';
import type { Topic } from '../../tables/topics/topic-table.ts';
import { replays } from '../dead-letters/replay-table.ts';
import { SKIPPED_BY_RESET } from '../holds/commands.ts';

/** @returns null if the range has none */
export function skippedRetriesIn(
  tables: Tables,
  { group, queueId, topicNumber }: ProgressKey,
  { config }: Topic,
  passed: LocalRange,
): LocalRange | null {
  if (groupOfRetryTopic(config.topic) !== group || tables.admin.featureLevel < LEVEL_OF.plans)
    return null;
  const queue = { topicNumber, queueId };
  let [from, end, count] = [passed.end, 0, 0];
  for (const { queueOffset, runId } of tables
    .of(replays)
    .rows(queue, { ...queue, queueOffset: passed.from })) {
    if (queueOffset >= passed.end || count >= passed.count) break;
    if (runId === SKIPPED_BY_RESET)
      [from, end, count] = [Math.min(from, queueOffset), queueOffset + 1, count + 1];
  }
  return count === 0 ? null : { from, end, count };
}
