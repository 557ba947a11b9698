/**
 * Advances a consumer group to the offsets that it had reached in RocketMQ.
 *
 * Invariant: the group skips no message that it has not consumed there. It starts at the first such message of each queue,
 * so it gets some messages again where those of other producers or source queues lie between the imported ones.
 */

import { QueueOffset } from '../../../../base/units.ts';
import { addresseeOf } from '../../../../protocol/message/addressee.ts';
import { type SourcePlace, sourcePlaceOf } from '../../../../protocol/message/migration-marks.ts';
import type { WithIds } from '../../../../protocol/requests/item-ids.ts';
import type { AnswerTo, ImportOffsetsRequest, ImportProgress } from '../../../common/broker-api.ts';
import { checkGroupName } from '../../../common/names.ts';
import type { GroupContext } from '../../core/context.ts';
import { readMessages } from '../../core/messages/message-reader.ts';
import type { GroupQueue } from '../../core/messages/queues.ts';
import { progressOf } from '../../core/metadata/import-progress.ts';
import { requireSameItems } from '../../core/metadata/item-ids.ts';
import { groupNotFound } from '../../core/metadata/metadata.ts';
import { writePosition } from '../../messaging/pull/position-commands.ts';
import { savedOffsetOf } from '../../messaging/pull/pull-scan.ts';

/** Bytes that one request reads, in total and per step, to find a consumer group's place among mixed sources. */
const WALK = { sizeBytesMax: 64 * 1024 * 1024, stepSizeBytes: 256 * 1024 } as const;

type MovedQueue = AnswerTo<ImportOffsetsRequest>['queues'][number];

/** A source queue, with the next offset that the consumer group would consume in it. */
type Source = ImportProgress & Pick<SourcePlace, 'sourceOffset'>;

/** Where the messages that the group has consumed at RocketMQ end. */
interface Stop {
  readonly at: number;
  /** The source of the message at that offset, if it is known. */
  readonly source: Source | null;
  /** The request has reached its read limit; the next request continues. */
  readonly isCutShort: boolean;
}

export async function importOffsets(
  context: GroupContext,
  { group, topic, queues, ids }: ImportOffsetsRequest,
): Promise<readonly MovedQueue[]> {
  const { state } = context;
  checkGroupName(group);
  if (state.group(group) === null) throw groupNotFound(group);
  requireSameItems(context, { topic, ids });
  const progress = new Map(progressOf(state, topic).map((row) => [keyOf(row), row]));
  const byQueue = new Map<number, Source[]>();
  for (const each of queues) {
    const row = progress.get(keyOf(each));
    if (row === undefined) continue;
    byQueue.set(row.queueId, [...(byQueue.get(row.queueId) ?? []), { ...row, ...each }]);
  }
  const budget = { sizeBytes: WALK.sizeBytesMax };
  const moved: MovedQueue[] = [];
  for (const [queueId, sources] of byQueue)
    moved.push(...(await move(context, { group, topic, queueId, ids }, sources, budget)));
  return moved;
}

async function move(
  context: GroupContext,
  { ids, ...queue }: GroupQueue & WithIds,
  sources: readonly Source[],
  budget: { sizeBytes: number },
): Promise<readonly MovedQueue[]> {
  const { state } = context;
  const { group, topic, queueId } = queue;
  const { min, next } = state.queueRange(topic, queueId);
  const counted = Math.max(...sources.map(countedPlaceOf));
  const saved = savedOffsetOf(state, queue);
  // The message before the group's offset shows whether an import or a consumer set that offset.
  const from = Math.max(min, counted, (saved ?? 0) - 1);
  const walked = await walk(context, queue, sources, from, budget);
  requireSameItems(context, { topic, ids });
  const stop = walked.at > from ? walked : { ...walked, at: counted };
  const nextNow = () => state.inFlightOf(group, topic, queueId).nextOffset;
  const isAhead = nextNow() > Math.max(min, stop.at) && !stop.isCutShort;
  const queueOffset = QueueOffset(stop.at);
  // The walk has not looked at the messages that a reset has brought back since.
  const isRewound = () => (savedOffsetOf(state, queue) ?? 0) < (saved ?? 0);
  if (queueOffset > nextNow()) {
    const isStillWanted = () => queueOffset > nextNow() && !isRewound();
    const intent = { kind: 'save', queueId, at: queueOffset, isStillWanted } as const;
    await writePosition(context, queue, { ...intent, reason: { cause: 'import' } });
    if (isRewound()) return move(context, { ...queue, ids }, sources, budget);
  } else if (savedOffsetOf(state, queue) === null && !isAhead) {
    // Without an offset, members would treat the consumer group as new, and might start at the end.
    await writePosition(context, queue, { kind: 'pass', queueId, from: nextNow(), at: nextNow() });
  }
  return sources.map((each, i) => {
    const { source, sourceQueueId, sourceOffset, sourceNext } = each;
    const unwalkedCount = stop.isCutShort && i === 0 ? next - stop.at : 0;
    const missingCount = Math.max(0, sourceOffset - sourceNext) + unwalkedCount;
    const repeatedCount = each === stop.source ? 0 : repeatedCountMax(each, stop.at);
    return { source, sourceQueueId, queueId, queueOffset, repeatedCount, missingCount, isAhead };
  });
}

/** Reads the marks of the messages from `from` on, until one was not consumed at RocketMQ. */
async function walk(
  { state, replica }: GroupContext,
  { group, topic, queueId }: GroupQueue,
  sources: readonly Source[],
  from: number,
  budget: { sizeBytes: number },
): Promise<Stop> {
  const counting = sources.find((each) => from >= each.first && from < evenEndOf(each));
  if (counting !== undefined) return { at: from, source: counting, isCutShort: false };
  const end = Math.max(...sources.map(({ next }) => next));
  const byKey = new Map(sources.map((each) => [keyOf(each), each]));
  let at = from;
  // Most walks end at their first message.
  for (let sizeBytesMax = 1; at < end; sizeBytesMax = WALK.stepSizeBytes) {
    if (budget.sizeBytes <= 0 && at > from + 1) return { at, source: null, isCutShort: true };
    const units = [];
    for (let sizeBytes = 0; sizeBytes < sizeBytesMax && at + units.length < end;) {
      const unit = state.queueUnit(topic, queueId, QueueOffset(at + units.length));
      if (unit === null) break;
      units.push(unit);
      sizeBytes += unit.sizeBytes;
      budget.sizeBytes -= unit.sizeBytes;
    }
    if (units.length === 0) break;
    for (const message of await readMessages(replica, units)) {
      const place = message && sourcePlaceOf(message);
      const source = (place && byKey.get(keyOf(place))) ?? null;
      const isConsumed =
        place !== null && source !== null && place.sourceOffset < source.sourceOffset;
      const isForAnother = message !== null && (addresseeOf(message) ?? group) !== group;
      if (!isConsumed && !isForAnother) return { at, source, isCutShort: false };
      at++;
    }
  }
  return { at, source: null, isCutShort: false };
}

const keyOf = ({ source, sourceQueueId }: Omit<SourcePlace, 'sourceOffset'>): string =>
  `${sourceQueueId} ${source}`;

const evenEndOf = ({ next, unevenFrom = next }: ImportProgress): number =>
  Math.min(unevenFrom, next);

const consumedCountOf = ({ sourceOffset, sourceFirst, sourceNext }: Source): number =>
  Math.max(0, Math.min(sourceOffset, sourceNext) - sourceFirst);

/** The group's place, found by counting. This works as far as the messages of the source lie without gaps. */
function countedPlaceOf(source: Source): number {
  return Math.min(source.first + consumedCountOf(source), evenEndOf(source));
}

function repeatedCountMax(source: Source, place: number): number {
  const passedCount = Math.max(0, countedPlaceOf(source) - source.first);
  return Math.max(0, Math.min(consumedCountOf(source) - passedCount, source.next - place));
}
