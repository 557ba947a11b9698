/**
 * A held message that was passed on after its receiver's backup is in no queue once that is restored. The sender's ended
 * hold still leads to the message, which is then passed on again.
 */
import { viewOf } from '../../../../base/bytes.ts';
import {
  decodeMessageRecord,
  messageLayoutAt,
  verifyBody,
} from '../../../../protocol/message/message-record.ts';
import {
  type HoldCursor,
  OUTBOUND_REPEAT_HOLDS_MAX,
  type TopicSpans,
} from '../../../../protocol/requests/rejoin.ts';
import { EntriesGone } from '../../../../store/log/commit-log.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import {
  inboundProgress,
  isPassedOn,
  passerOf,
} from '../../../../store/state/features/holds/outbound.ts';
import { HOLD_KIND, type Hold } from '../../../../store/state/tables/holds/hold-table.ts';
import type { GroupContext } from '../../core/context.ts';
import { outboundJobOf } from '../../core/leader/outbound-job.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { shownPhysicalOf } from '../../core/messages/shown-message.ts';
import { askOther } from './required-groups.ts';

/** How far each receiver has taken the messages of a topic, by broker group. */
type Receivers = ReadonlyMap<string, Pick<TopicSpans, 'inbound'>>;

interface Page {
  readonly count: number;
  readonly next?: HoldCursor | undefined;
}

/**
 * A restored broker group passes on again what the others lack, and has them do the same for it.
 *
 * @param others what each other broker group that has not retired has of the topic
 * @returns how many messages are passed on again
 */
export async function passAgain(
  context: GroupContext,
  topic: string,
  others: ReadonlyMap<string, TopicSpans>,
): Promise<number> {
  const { groupId: receiver, replica, state } = context;
  // What was passed on since the restore has arrived, perhaps after `others` was read.
  const skipped = replica.status().clusterId;
  let count = await countOf((after) => passPageAgain(context, topic, others, { after, skipped }));
  const inbound = inboundOf(state, topic);
  for (const [sender, { mayRepeat, topicId }] of others) {
    if (mayRepeat !== true) continue;
    const request = { kind: 'outboundRepeat', topic, topicId, receiver, inbound } as const;
    count += await countOf((after) =>
      askOther(context, sender, { ...request, ...(after && { after }) }),
    );
  }
  return count;
}

async function countOf(pageAfter: (after: HoldCursor | null) => Promise<Page>): Promise<number> {
  let total = 0;
  let after: HoldCursor | null = null;
  do {
    const page: Page = await pageAfter(after);
    total += page.count;
    after = page.next ?? null;
  } while (after !== null);
  return total;
}

export function inboundOf(state: DerivedState, topic: string) {
  const rows = state.rows(inboundProgress).rows({ topicNumber: state.topicNumber(topic) });
  return [...rows].map(({ topicNumber: _, ...row }) => row);
}

export function endedHoldsOf({ holds }: DerivedState, topic: string, after: HoldCursor | null) {
  return holds.due(
    topic,
    HOLD_KIND.ended,
    Number.MAX_SAFE_INTEGER,
    OUTBOUND_REPEAT_HOLDS_MAX,
    after,
  );
}

/**
 * Each hold is replaced by a new outbound one in a single entry, so a repetition passes nothing twice.
 * @param skipped a cluster id whose stream is left out
 */
export function passPageAgain(
  context: GroupContext,
  topic: string,
  receivers: Receivers,
  { after, skipped = '' }: { readonly after: HoldCursor | null; readonly skipped?: string },
): Promise<Page> {
  return context.locks.withLock(`passed holds of ${topic}`, async () => {
    const page = endedHoldsOf(context.state, topic, after);
    let count = 0;
    for (const hold of page) {
      if (!isPassedOn(hold.outcome) || passerOf(hold) === skipped) continue;
      if (await passIfMissing(context, { ...hold, topic }, receivers, skipped)) count++;
    }
    const last = page[OUTBOUND_REPEAT_HOLDS_MAX - 1];
    return { count, ...(last && { next: { dueMs: last.dueMs, holdId: last.holdId } }) };
  });
}

async function passIfMissing(
  context: GroupContext,
  hold: Hold & { readonly topic: string },
  receivers: Receivers,
  skipped: string,
): Promise<boolean> {
  const { appender, groupId, proposer, replica, state, time } = context;
  const { holdId, physicalOffset, rounds: epoch, sizeBytes, topic } = hold;
  if (physicalOffset < state.logStart.offset) return false;
  const term = proposer.requireTerm();
  const record = await replica.log.readRecord(physicalOffset, sizeBytes).catch(unlessGone);
  if (record === null) return false;
  verifyBody(record, viewOf(record), messageLayoutAt(viewOf(record), 0));
  const { queueId } = decodeMessageRecord(record, 0);
  const queue = state.layout(topic)?.queues[queueId];
  const brokerGroup =
    queue?.own.find((span) => span.epoch === epoch - 1)?.to ??
    queue?.spans.find((span) => span.epoch === epoch)?.brokerGroup;
  const theirs = receivers.get(brokerGroup ?? '');
  if (brokerGroup === undefined || theirs === undefined) return false;
  // Each restore begins a new stream that reuses hold ids. If the hold names no stream, it counts as received only if
  // every stream has passed it.
  const taken = (theirs.inbound ?? []).filter((row) => {
    const [from, history] = row.stream.split(' ');
    const isIts = history !== skipped && history === (passerOf(hold) ?? history);
    return row.queueId === queueId && from === groupId && isIts;
  });
  const shownId = shownPhysicalOf(state, holdId);
  if (taken.length > 0 && taken.every(({ lastHoldId }) => shownId <= lastHoldId)) return false;
  // The topic may have been deleted and created again during the read.
  if (state.holds.get(topic, holdId) === null) return false;
  const holds = [{ holdId }];
  const forget = commandRecord({ kind: 'holdEnd', topic, holds, outcome: '', knownUntilMs: 0 });
  const job = { messages: [record], commands: [forget], sizeBytes };
  const outbound = outboundJobOf(job, topic, { brokerGroup, epoch, queueId }, time.nowMs());
  await appender.append(topic, queueId, { term, messages: [], ...outbound, whenMoved: 'ignore' });
  return true;
}

/** Retention may have removed the record, because it keeps running in a sender that was not restored. */
function unlessGone(error: unknown): null {
  if (!(error instanceof EntriesGone)) throw error;
  return null;
}
