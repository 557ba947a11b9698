/**
 * The backups of a cluster end at different moments. A held message that was passed on in between has left this broker group's
 * log, and may not be in that of its receiver. The ended hold still leads to the message, which is then passed on again.
 */
import { viewOf } from '../../../base/bytes.ts';
import {
  decodeMessageRecord,
  messageLayoutAt,
  verifyBody,
} from '../../../protocol/message/message-record.ts';
import type { TopicSpans } from '../../../protocol/requests/rejoin.ts';
import { isPassedOn, passerOf } from '../../../store/state/features/holds/outbound.ts';
import { HOLD_KIND, type Hold } from '../../../store/state/tables/holds/hold-table.ts';
import { HOLDS } from '../../common/limits.ts';
import type { GroupContext } from '../context.ts';
import { outboundJobOf } from '../leader/outbound-job.ts';
import { commandRecord } from '../leader/proposer.ts';
import { shownPhysicalOf } from '../messages/shown-message.ts';

/**
 * Each hold is replaced by a new outbound one in a single entry, so a repetition passes nothing twice.
 *
 * @param others what each other broker group that has not retired has of the topic
 * @returns how many messages are passed on again
 */
export async function passAgain(
  context: GroupContext,
  topic: string,
  others: ReadonlyMap<string, TopicSpans>,
): Promise<number> {
  const { holds } = context.state;
  const after = (hold: Hold | null) =>
    holds.due(topic, HOLD_KIND.ended, Number.MAX_SAFE_INTEGER, HOLDS.batchCountMax, hold);
  let count = 0;
  for (let page = after(null); page.length > 0; page = after(page.at(-1) ?? null)) {
    for (const hold of page) {
      if (isPassedOn(hold.outcome) && (await passIfMissing(context, topic, hold, others))) count++;
    }
  }
  return count;
}

async function passIfMissing(
  context: GroupContext,
  topic: string,
  hold: Hold,
  others: ReadonlyMap<string, TopicSpans>,
): Promise<boolean> {
  const { appender, proposer, replica, state, time } = context;
  const { holdId, physicalOffset, rounds: epoch, sizeBytes } = hold;
  const passer = passerOf(hold);
  // It has arrived since the restore, perhaps after `others` was read.
  if (passer === replica.status().clusterId) return false;
  if (physicalOffset < state.logStart.offset) return false;
  const term = proposer.requireTerm();
  const record = await replica.log.readRecord(physicalOffset, sizeBytes);
  verifyBody(record, viewOf(record), messageLayoutAt(viewOf(record), 0));
  const { queueId } = decodeMessageRecord(record, 0);
  const queue = state.layout(topic)?.queues[queueId];
  const brokerGroup =
    queue?.own.find((span) => span.epoch === epoch - 1)?.to ??
    queue?.spans.find((span) => span.epoch === epoch)?.brokerGroup;
  const theirs = others.get(brokerGroup ?? '');
  if (brokerGroup === undefined || theirs === undefined) return false;
  if (shownPhysicalOf(state, holdId) <= lastTakenOf(context, theirs, queueId, passer)) return false;
  const holds = [{ holdId }];
  const forget = commandRecord({ kind: 'holdEnd', topic, holds, outcome: '', knownUntilMs: 0 });
  const job = { messages: [record], commands: [forget], sizeBytes };
  const outbound = outboundJobOf(job, topic, { brokerGroup, epoch, queueId }, time.nowMs());
  await appender.append(topic, queueId, { term, messages: [], ...outbound, whenMoved: 'ignore' });
  return true;
}

/**
 * Each restore of this group begins a stream that reuses hold ids.
 * @param passer the cluster id of the hold's stream. Without it, the lowest id of all earlier streams counts.
 */
function lastTakenOf(
  { groupId, replica }: GroupContext,
  { inbound = [] }: TopicSpans,
  queueId: number,
  passer: string | null,
): number {
  const { clusterId } = replica.status();
  const ids = inbound.flatMap((row) => {
    const [from, history] = row.stream.split(' ');
    const isIts = passer === null ? history !== clusterId : history === passer;
    return row.queueId === queueId && from === groupId && isIts ? row.lastHoldId : [];
  });
  return ids.length === 0 ? -1 : Math.min(...ids);
}
