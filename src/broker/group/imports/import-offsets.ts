/**
 * Advances a consumer group to the offsets that it had reached in RocketMQ.
 *
 * Invariant: it skips no message that it has not consumed there. If messages of other producers lie between the
 * imported ones, it starts at the first of those and gets some messages again.
 */

import { QueueOffset } from '../../../base/units.ts';
import type { AnswerTo, ImportOffsetsRequest, ImportProgress } from '../../common/broker-api.ts';
import { checkGroupName } from '../../common/names.ts';
import type { GroupContext } from '../context.ts';
import { accountTime } from '../leader/reasons.ts';
import { groupNotFound } from '../metadata/metadata.ts';
import type { GroupOffsets } from '../pull/group-offsets.ts';
import { progressOf } from './import-messages.ts';

type MovedQueue = AnswerTo<ImportOffsetsRequest>['queues'][number];

export async function importOffsets(
  { state, proposer, time }: GroupContext,
  offsets: GroupOffsets,
  { group, topic, queues }: ImportOffsetsRequest,
): Promise<readonly MovedQueue[]> {
  checkGroupName(group);
  if (state.group(group) === null) throw groupNotFound(group);
  const moved: MovedQueue[] = [];
  const isNew = !state.topicsOf(group).includes(topic);
  for (const { source, sourceQueueId, sourceOffset } of queues) {
    const known = progressOf(state, topic).find(
      (each) => each.source === source && each.sourceQueueId === sourceQueueId,
    );
    if (known === undefined) continue;
    const { queueId } = known;
    const place = placeOf(known, sourceOffset);
    const queue = { group, topic, queueId };
    const before = state.inFlightOf(group, topic, queueId).nextOffset;
    const isAhead = before > place.queueOffset;
    if (isNew && place.queueOffset === before) {
      // Without an offset, its members would treat it as a new consumer group, which may start at the end.
      const command = {
        kind: 'offsetSave',
        ...queue,
        queueOffset: before,
        ...accountTime({ state, time }),
      } as const;
      await proposer.proposeCommand(proposer.requireTerm(), command);
    } else if (!isAhead && before !== place.queueOffset) {
      await offsets.put(
        { kind: 'offsetPut', ...queue, queueOffset: place.queueOffset },
        { cause: 'import' },
      );
    }
    moved.push({ source, sourceQueueId, queueId, ...place, isAhead });
  }
  return moved;
}

/** @param sourceOffset the next offset that the consumer group would consume in RocketMQ */
export function placeOf(
  { sourceFirst, sourceNext, first, next, unevenFrom = next }: ImportProgress,
  sourceOffset: number,
): Pick<MovedQueue, 'queueOffset' | 'repeatedCount' | 'missingCount'> {
  const consumed = Math.max(0, Math.min(sourceOffset, sourceNext) - sourceFirst);
  const queueOffset = QueueOffset(Math.min(first + consumed, unevenFrom, next));
  return {
    queueOffset,
    repeatedCount: Math.max(0, consumed - Math.max(0, queueOffset - first)),
    missingCount: Math.max(0, sourceOffset - sourceNext),
  };
}
