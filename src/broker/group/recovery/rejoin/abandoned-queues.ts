/**
 * A conversion leaves this broker group's queues behind once every consumer group has finished them. A failover or a restore can
 * lose the entries that finished them, with their dead letters. No poll reaches those queues any more, so their unfinished
 * messages are stored again in the fixed queues.
 */
import { QueueOffset } from '../../../../base/units.ts';
import { encodeMessageRecord } from '../../../../protocol/message/message-record.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import type { Addressee } from '../../../../store/state/features/holds/outbound.ts';
import { HOLDS } from '../../../common/limits/produce.ts';
import type { GroupContext } from '../../core/context.ts';
import { outboundJobOf } from '../../core/leader/outbound-job.ts';
import { readMessages } from '../../core/messages/message-reader.ts';
import { beganAfterFixing, groupsConsuming } from '../../core/metadata/group-topics.ts';
import { writePosition } from '../../messaging/pull/position-commands.ts';
import { askOther } from './required-groups.ts';

/**
 * A repetition after a failure may store the messages of one queue twice.
 * @returns how many messages are stored again
 */
export async function passLeftBehind(
  context: GroupContext,
  topic: string,
  others: readonly string[],
): Promise<number> {
  const { groupId, state } = context;
  const layout = state.layout(topic);
  if (layout === null) return 0;
  let owed: readonly string[] | undefined;
  let count = 0;
  for (const [queueId, { epoch, own, owner, spans }] of layout.queues.entries()) {
    const { min, next } = state.queueRange(topic, queueId);
    // If this log has messages of the fixed queue, it has lost nothing from before the conversion.
    if (min === next || (own[0]?.localFirst ?? next) < next) continue;
    owed ??= await owedGroupsOf(context, topic, others);
    const groups = owed.filter((group) => state.consumerOffset(group, topic, queueId) < next);
    // Address an earlier owner, which forwards the messages, possibly back to this broker group.
    const span = spans.findLast(({ brokerGroup }) => brokerGroup !== groupId);
    const to = { queueId, brokerGroup: span?.brokerGroup ?? owner, epoch: span?.epoch ?? epoch };
    count += await passUnfinished(context, topic, groups, to);
    const intent = { kind: 'pass', queueId, at: next } as const;
    await Promise.all(groups.map((group) => writePosition(context, { group, topic }, intent)));
  }
  return count;
}

export function earlyGroupsOf(state: DerivedState, topic: string): readonly string[] {
  return groupsConsuming(state, topic).filter((group) => !beganAfterFixing(state, group, topic));
}

/** This log may have lost a subscription too, so the other broker groups are asked. */
async function owedGroupsOf(
  context: GroupContext,
  topic: string,
  others: readonly string[],
): Promise<readonly string[]> {
  const { metadata, state } = context;
  const owed = new Set(earlyGroupsOf(state, topic));
  const request = { kind: 'spanList', topics: [topic], withEarlyGroups: true } as const;
  for (const brokerGroup of others) {
    const { topics } = await askOther(context, brokerGroup, request);
    for (const group of topics[0]?.earlyGroups ?? []) {
      if (state.tables.subscribers.isBroadcasting(group, topic)) continue;
      if (state.group(group) === null) await metadata.groupForReceive(group);
      owed.add(group);
    }
  }
  return [...owed];
}

async function passUnfinished(
  { appender, proposer, replica, state, time }: GroupContext,
  topic: string,
  groups: readonly string[],
  to: Addressee,
): Promise<number> {
  const [term, { queueId }] = [proposer.requireTerm(), to];
  const { min, next } = state.queueRange(topic, queueId);
  const firsts = groups.map((group) => state.consumerOffset(group, topic, queueId));
  const progress = groups.map((group) => state.inFlightOf(group, topic, queueId));
  let count = 0;
  for (let at = Math.max(min, Math.min(next, ...firsts)); at < next;) {
    const units = [];
    for (
      let sizeBytes = 0;
      at < next && sizeBytes < HOLDS.batchSizeBytesMax && units.length < HOLDS.batchCountMax;
      at = state.messageFrom(topic, queueId, at + 1)
    ) {
      const queueOffset = QueueOffset(at);
      const unit = state.queueUnit(topic, queueId, queueOffset);
      if (unit === null) continue;
      const isUnfinished = progress.some(
        ({ deliveries, nextOffset, order }) =>
          queueOffset >= (order.waiting(unit.orderKey)?.firstOffset ?? nextOffset) ||
          deliveries.at(queueOffset) !== null,
      );
      if (!isUnfinished) continue;
      units.push(unit);
      sizeBytes += unit.sizeBytes;
    }
    const messages = (await readMessages(replica, units)).filter((each) => each !== null);
    await Promise.all(
      messages.map((message) => {
        const job = { messages: [encodeMessageRecord(message)], commands: [], sizeBytes: 0 };
        const outbound = outboundJobOf(job, topic, to, time.nowMs());
        return appender.append(topic, queueId, {
          term,
          messages: [],
          ...outbound,
          whenMoved: 'ignore',
        });
      }),
    );
    count += messages.length;
  }
  return count;
}
