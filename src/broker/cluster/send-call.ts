/** One call of send-batcher.ts: the request for its sends, and the result of each. */
import { readU64, viewOf } from '../../base/bytes.ts';
import { PhysicalOffset, QueueOffset } from '../../base/units.ts';
import { brokerError } from '../../protocol/failures/errors.ts';
import { DECLINED, DRAFT_RECEIPT } from '../../protocol/message-draft.ts';
import { refusalIn } from '../../protocol/requests/produce.ts';
import type {
  AnswerTo,
  BrokerRequest,
  CallContext,
  EncodedSend,
  SendDraftsRequest,
  SendOutcome,
  SendReceipt,
  SendResult,
} from '../common/broker-api.ts';
import { joinedDrafts } from '../common/drafts.ts';
import type { QueuedSend } from './send-lanes.ts';

/** Passes calls to this node's own broker group on at once, in their order. @throws BrokerError */
export type AskGroup = <R extends BrokerRequest>(
  brokerGroup: string,
  request: R,
  context: CallContext,
) => Promise<AnswerTo<R>>;

/**
 * @param isShort use the short form, in which a leader does not say where else a send belongs
 * @returns one for each send; null: it was declined
 * @throws BrokerError for all of them
 */
export async function callWith(
  queued: readonly QueuedSend[],
  isShort: boolean,
  ask: (request: SendDraftsRequest) => Promise<AnswerTo<SendDraftsRequest>>,
): Promise<readonly (SendResult | null)[]> {
  const answer = await ask(requestOf(queued, isShort));
  return isShort ? shortResultsOf(answer, queued) : resultsOf(answer.outcomes, queued.length);
}

function requestOf(queued: readonly QueuedSend[], isShort: boolean): SendDraftsRequest {
  const sends = queued.map(({ send }) => send);
  const topics = new Set<string>();
  const quotaUsers: SendDraftsRequest['quotaUsers'][number][] = [];
  // The leader must tell the users of a mixed call apart, to refuse only those who have lost their rights.
  const firstUser = authorizedUserIn(sends[0]!); // a call is made for a send
  const isMixed = sends.some((send) => authorizedUserIn(send) !== firstUser);
  sends.forEach((send, from) => {
    const { topic, quotaUser: user = isMixed ? authorizedUserIn(send) : undefined } = send;
    if (topic !== sends[from - 1]?.topic) topics.add(topic);
    if (user !== quotaUsers.at(-1)?.user) quotaUsers.push({ from, user });
  });
  const drafts = joinedDrafts(sends.map((send) => send.drafts));
  if (isShort) {
    const hasBatch = sends.some(({ drafted }) => drafted.count > 1);
    const short = {
      kind: 'sendDrafts',
      topics: [...topics],
      drafts,
      quotaUsers,
      sends: [],
      counts: hasBatch ? sends.map(({ drafted }) => drafted.count) : undefined,
      checkedIds: sends.map(({ plainId }) => plainId),
    } as const;
    return short;
  }
  const drafted = queued.map(({ send, fixedId }) =>
    fixedId === undefined ? send.drafted : { ...send.drafted, fixedId },
  );
  return { kind: 'sendDrafts', topics: [...topics], drafts, quotaUsers, sends: drafted };
}

function authorizedUserIn({ context }: EncodedSend): string | undefined {
  return context.authorizedUsers?.[0]?.user;
}

function resultOf(outcome: SendOutcome): SendResult {
  return refusalIn(outcome) ?? outcome.receipts;
}

function resultsOf(outcomes: readonly SendOutcome[], count: number): readonly SendResult[] {
  if (outcomes.length === count) return outcomes.map(resultOf);
  throw brokerError('outcomeCount', { count: outcomes.length, sendCount: count });
}

function shortResultsOf(
  { receipts, outcomes }: AnswerTo<SendDraftsRequest>,
  queued: readonly QueuedSend[],
): readonly (SendResult | null)[] {
  const view = viewOf(receipts);
  let end = 0;
  const results = queued.map(({ send }): SendResult | null => {
    const from = end;
    end += send.drafted.count * DRAFT_RECEIPT.sizeBytes;
    if (view.getUint32(from) === DECLINED) return null;
    const own = [receiptAt(view, from)];
    for (let at = from + DRAFT_RECEIPT.sizeBytes; at < end; at += DRAFT_RECEIPT.sizeBytes)
      own.push(receiptAt(view, at));
    return own;
  });
  for (const outcome of outcomes) results[outcome.number] = resultOf(outcome);
  return results;
}

function receiptAt(view: DataView, at: number): SendReceipt {
  return {
    messageId: '',
    queueId: view.getUint32(at),
    queueOffset: QueueOffset(readU64(view, at + DRAFT_RECEIPT.queueOffsetAt)),
    physicalOffset: PhysicalOffset(readU64(view, at + DRAFT_RECEIPT.physicalOffsetAt)),
    duplicate: false,
  };
}
