/**
 * Sends pull consumers back to where a restored or recovered log began to reuse offsets (consumers/restore-points.ts).
 * Clustering groups that pulled the queue in that log are rewound by the restore itself.
 *
 * A consumer that the log does not know may be new, or may have begun in the lost part. Nothing in its pull tells which,
 * so all of them go back until the operator has confirmed that no old consumer is still to come.
 */
import { hasSuffix } from '../../../../base/cluster-name.ts';
import { mapBounded } from '../../../../base/map-bounded.ts';
import { type LocalOffset, QueueOffset, type ShownOffset } from '../../../../base/units.ts';
import type { QueueAdoptRequest } from '../../../../protocol/requests/placement.ts';
import type { FormerQueuesRequest } from '../../../../protocol/requests/pull.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import {
  KEY_OF_LOG,
  keyOfQueue,
  keyOfSeal,
  restorePoints,
} from '../../../../store/state/features/consumers/restore-points.ts';
import { histories, partsOf } from '../../../../store/state/features/placement/histories.ts';
import { ownSpans } from '../../../../store/state/features/placement/own-spans.ts';
import { type AnswerTo, BrokerError, type PullRequest } from '../../../common/broker-api.ts';
import { ORDER_GATE, OTHER_GROUPS } from '../../../common/limits/cluster.ts';
import { TOOLS_GROUP } from '../../../common/names.ts';
import { endsOf } from '../../core/consume/discards.ts';
import { checkClientId } from '../../core/consume/reader-starts.ts';
import type { GroupContext } from '../../core/context.ts';
import type { GroupQueue } from '../../core/messages/queues.ts';
import { groupsConsuming } from '../../core/metadata/group-topics.ts';
import { type Writer, writePosition } from './position-commands.ts';
import { hasOffset, type LocalPull } from './pull-scan.ts';

type Adopter = Writer & Pick<GroupContext, 'brokerGroups' | 'replica'>;

/** Checks a clustering member. If its offset may be from the lost part, a reset is pending afterwards. */
export async function rewindUnknownGroup(
  context: GroupContext,
  queue: GroupQueue,
  at: LocalOffset,
): Promise<void> {
  const { metadata, state } = context;
  const { group, queueId } = queue;
  if (startOfUnknownGroup(context, queue, at) === null) return;
  await metadata.groupForReceive(group);
  const isStillWanted = () =>
    startOfUnknownGroup(context, queue, at) !== null && state.group(group) !== null;
  const intent = {
    kind: 'rewind',
    queueIds: [queueId],
    ifNew: rewindTargetOf(state, queue),
  } as const;
  await writePosition(context, queue, { ...intent, isStillWanted });
}

/**
 * The queue may have moved on since the restore, so that an offset from the lost part is now in another broker group.
 * @returns whether the member has to go back, at least to the start of the span that has its offset
 */
export async function rewindPassedSpans(
  context: GroupContext,
  { beginsAt, group, topic }: FormerQueuesRequest,
): Promise<boolean> {
  const { state } = context;
  if (beginsAt === undefined || !rewindsUnknown(state)) return false;
  const { epoch, queueId } = beginsAt;
  const passed = state.layout(topic)?.queues[queueId]?.own.findLast((span) => span.epoch < epoch);
  if (passed === undefined) return false;
  const queue = { group, topic, queueId };
  const end = QueueOffset(Math.min(passed.localEnd, state.queueRange(topic, queueId).next));
  await rewindUnknownGroup(context, queue, end);
  return !state.pulling.isPulled(queue);
}

/**
 * The next owner of a restored group's queue may give out the rest of the lost offsets. So before it adopts the queue, it
 * sets a reset for each consumer group that it knows. That does not affect a member that comes from the earlier span. It
 * ends when the operator has confirmed that the restored group's consumers are back.
 */
export async function rewindBeforeAdoption(
  context: Adopter,
  { from, handOvers, history = '', isAfterRestore, topic }: QueueAdoptRequest,
): Promise<void> {
  const { state } = context;
  const isOfRestore = (each: string) => hasSuffix(partsOf(each).id);
  const known = [...state.rows(histories).rows()];
  const queues = state.layout(topic)?.queues ?? [];
  const restoredOwnersOf = (queueId: number): readonly string[] => [
    ...(isOfRestore(history) ? [from] : []),
    ...(queues[queueId]?.spans ?? [])
      .map(({ brokerGroup }) => brokerGroup)
      .filter((owner) =>
        known.some((row) => row.brokerGroup === owner && isOfRestore(row.clusterId)),
      ),
  ];
  const owners = [...new Set(handOvers.flatMap(({ queueId }) => restoredOwnersOf(queueId)))];
  const areWhole = await Promise.all(owners.map((owner) => isWhole(context, owner, topic)));
  const reusing = handOvers.filter(({ epoch, queueId }) => {
    if (queues[queueId]?.own.some((span) => span.epoch >= epoch)) return false;
    return (
      isAfterRestore || restoredOwnersOf(queueId).some((owner) => !areWhole[owners.indexOf(owner)])
    );
  });
  if (reusing.length > 0)
    await rewindPulled(
      context,
      topic,
      reusing.map(({ queueId }) => queueId),
    );
}

/**
 * A restored log may show a topic as spread although it has since become fixed. A member with an old route has then
 * been rewound in the spread queue with this id, but still has its lost offset in the fixed queue.
 */
export async function rewindBeforeLostSpan(context: Adopter, topic: string, queueId: number) {
  const { proposer, state } = context;
  await rewindPulled(context, topic, [queueId]);
  const rows = [...state.rows(restorePoints).rows({ topicNumber: state.topicNumber(topic) })];
  const arrived = rows.filter((row) => row.isBack && row.queueId === queueId);
  await mapBounded(arrived, ORDER_GATE.subscriptionsAtOnce, ({ clientId, group, offset }) => {
    const member = { group, topic, clientId, queueId };
    const command = { kind: 'broadcastRewind', ...member, offset, isBack: false } as const;
    return proposer.proposeCommand(proposer.requireTerm(), command);
  });
}

/**
 * After a rolled-back disk, a member may have come with an offset from the lost part, and so skipped the messages that got
 * those offsets again. Its saves look like any others, so each queue goes back to its first message after the fork.
 */
export async function rewindAfterFork(context: Writer, forkOffset: number): Promise<void> {
  const { state } = context;
  for (const { topic } of state.topics()) {
    const ends = endsOf(state, topic, ({ physicalOffset }) => physicalOffset >= forkOffset);
    for (const [queueId, end] of ends.entries()) {
      if (end < state.queueRange(topic, queueId).next)
        await rewindPulled(context, topic, [queueId], { atMost: end });
    }
  }
}

async function rewindPulled(
  context: Writer,
  topic: string,
  wanted: readonly number[],
  bound: { readonly atMost?: LocalOffset } = {},
) {
  const { state } = context;
  await mapBounded(groupsConsuming(state, topic), ORDER_GATE.subscriptionsAtOnce, async (group) => {
    const pulled = state.pulling.queues(group, topic);
    const queueIds = wanted.filter((queueId) => pulled.has(queueId));
    await writePosition(context, { group, topic }, { kind: 'rewind', queueIds, ...bound });
  });
}

/** Whether the owner is free of lost consumer positions. False if it does not answer. */
async function isWhole(context: Adopter, owner: string, topic: string): Promise<boolean> {
  if (owner === context.replica.status().groupId) return !mayHaveLostPositions(context);
  const request = { kind: 'formerQueues', group: TOOLS_GROUP, topic, topicId: '' } as const;
  try {
    return (
      (await context.brokerGroups().ask(owner, request, OTHER_GROUPS.partCallMs)).isWhole === true
    );
  } catch (error) {
    if (!(error instanceof BrokerError)) throw error;
    return false;
  }
}

/** The first local offset that may have belonged to a lost message; infinite if the log was never restored. */
export function firstAmbiguous({ replica, state }: GroupContext, queue: GroupQueue): number {
  const isRestored =
    hasSuffix(replica.status().clusterId) || state.rows(restorePoints).get(KEY_OF_LOG) !== null;
  return isRestored ? firstReused(state, queue) : Number.POSITIVE_INFINITY;
}

/** Whether a consumer may still come with a position from the lost part of a restored log. */
export function mayHaveLostPositions({ replica, state }: Adopter): boolean {
  const row = state.rows(restorePoints).get(KEY_OF_LOG);
  return row === null ? hasSuffix(replica.status().clusterId) : !row.isBack;
}

interface Rewind<Offset> {
  readonly outcome: 'moved' | 'passed';
  readonly to: Offset;
}

/**
 * The offset in a member's file may be higher than the one that it pulls. After `moved`, it comes back with the file's offset,
 * which older Java clients have not changed (consumers/stale-files.ts). Only `passed` makes those go on at the given one.
 * @returns where a broadcasting member must go; null if it may read at its own offset
 */
export async function rewindBroadcaster(
  context: GroupContext,
  request: LocalPull,
  clientId: string,
): Promise<Rewind<LocalOffset> | null> {
  const { proposer, state } = context;
  const { group, topic, queueId, queueOffset: at } = request;
  const rows = state.rows(restorePoints);
  if (rows.get(KEY_OF_LOG) === null || group === TOOLS_GROUP) return null;
  checkClientId(clientId);
  const topicNumber = state.topicNumber(topic);
  const known = rows.get({ topicNumber, group, clientId, queueId });
  const span = state
    .layout(topic)
    ?.queues[queueId]?.own.find(({ epoch }) => epoch === request.epoch);
  const to = QueueOffset(Math.max(firstReused(state, request), span?.localFirst ?? 0));
  if (known?.isBack === true) {
    const mayBeFromFile = request.topicNumber === undefined;
    return mayBeFromFile && at > to && at <= known.offset ? { outcome: 'passed', to } : null;
  }
  const isWary = rewindsUnknown(state);
  if (known === null && !isWary && rows.get(keyOfQueue(topicNumber, queueId)) === null) return null;
  const isNew = known === null && request.isFirst === true && !isWary;
  const { hasShownFile } = request;
  const needsFile = hasShownFile !== undefined && (known === null || !hasShownFile);
  const isBack = isNew || (at <= to && !needsFile);
  const offset = Math.max(known?.offset ?? 0, isNew || at <= to ? 0 : at);
  const member = { group, topic, clientId, queueId };
  const command = { kind: 'broadcastRewind', ...member, offset, isBack } as const;
  await proposer.proposeCommand(proposer.requireTerm(), command);
  if (isBack) return null;
  return { outcome: needsFile ? 'moved' : 'passed', to: QueueOffset(Math.min(at, to)) };
}

/**
 * After `moved`, a member drops what it has pulled and not yet consumed, and newer clients write the new offset to
 * their file. No broker knows what a broadcasting member has finished, so only the first offset is safe.
 */
export function keepingUnfinished(
  { state }: GroupContext,
  request: PullRequest,
  pulled: AnswerTo<PullRequest>,
): AnswerTo<PullRequest> {
  if (pulled.outcome !== 'moved' || request.broadcaster === undefined) return pulled;
  return state.pulling.reset(request) === null ? { ...pulled, nextOffset: QueueOffset(0) } : pulled;
}

/** Like {@link rewindBroadcaster}, for a pull beyond the end of its span. Both offsets are shown ones. */
export async function rewindPassingBroadcaster(
  context: GroupContext,
  request: PullRequest,
): Promise<Rewind<ShownOffset> | null> {
  const { metadata, state } = context;
  const { broadcaster, epoch, group, queueId, topic } = request;
  if (broadcaster === undefined || state.rows(restorePoints).get(KEY_OF_LOG) === null) return null;
  const span = state.layout(topic)?.queues[queueId]?.own.find((each) => each.epoch === epoch);
  if (span === undefined || request.queueOffset < span.first) return null;
  const seal = state.rows(restorePoints).get(keyOfSeal(state.topicNumber(topic), queueId));
  // Reuse may have begun only in the next span, unless this one had ended before the restore.
  const lastReusable = span.localEnd - (span.epoch > (seal?.offset ?? -1) ? 0 : 1);
  if (firstReused(state, request) > lastReusable) return null;
  if (group !== TOOLS_GROUP) await metadata.groupForReceive(group);
  const queueOffset = QueueOffset(span.localFirst + request.queueOffset - span.first);
  const back = await rewindBroadcaster(context, { ...request, queueOffset }, broadcaster);
  return back && { ...back, to: state.shownQueue(topic, queueId).shownIn(span, back.to) };
}

function startOfUnknownGroup(
  context: GroupContext,
  queue: GroupQueue,
  at: LocalOffset,
): LocalOffset | null {
  const { state } = context;
  const { group, topic, queueId } = queue;
  if (group === TOOLS_GROUP || state.pulling.isPulled(queue)) return null;
  if (!rewindsUnknown(state) || state.pulling.reset(queue) !== null) return null;
  if (queueId >= (state.topic(topic)?.queueCount ?? 0)) return null;
  const to = hasOffset(state, queue)
    ? state.consumerOffset(group, topic, queueId)
    : rewindTargetOf(state, queue);
  return at > to ? to : null;
}

/**
 * Rewinds to the oldest message. A member may have passed a restored message by sending it back, and that retry copy
 * may be lost. Its start offset is lost too, and may have been before its subscription.
 */
function rewindTargetOf(state: DerivedState, { queueId, topic }: GroupQueue): LocalOffset {
  return state.queueRange(topic, queueId).min;
}

/**
 * The first offset that may have been reused. For a queue created after the restore that is any offset, because the
 * lost part may have had a queue of the same name.
 */
function firstReused(state: DerivedState, { queueId, topic }: GroupQueue): LocalOffset {
  const point = state.rows(restorePoints).get(keyOfQueue(state.topicNumber(topic), queueId));
  return QueueOffset(Math.max(point?.offset ?? 0, state.queueRange(topic, queueId).min));
}

/** Whether a consumer may still come with an offset of a fixed queue that only this broker group knows to be lost. */
export function awaitsConsumers(state: DerivedState): boolean {
  if (!rewindsUnknown(state)) return false;
  const [span] = state.rows(ownSpans).rows();
  return span !== undefined;
}

export function rewindsUnknown(state: DerivedState): boolean {
  return state.rows(restorePoints).get(KEY_OF_LOG)?.isBack === false;
}
