/** Answers what other broker groups ask about retries (earlier-stores.ts, front/classic/repeated-sends.ts). */

import type {
  FirstReceiptsRequest,
  IdsKnownRequest,
} from '../../../../protocol/requests/moved-sends.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { idHashOf, idTermOf } from '../../../../store/state/tables/messages/index-terms.ts';
import { type AnswerTo, BrokerError } from '../../../common/broker-api.ts';
import type { ReceiptHeard } from '../../../common/front-requests.ts';
import { MESSAGE_LIMITS } from '../../../common/limits/messages.ts';
import { METADATA_LIMITS } from '../../../common/limits/metadata.ts';
import { CLASSIC_REPEATS, MOVED_SENDS } from '../../../common/limits/produce.ts';
import { checkSend } from '../../../common/send-validation.ts';
import type { GroupContext } from '../../core/context.ts';
import { formerOwnersOf } from './earlier-stores.ts';
import { type Attempt, attemptsOf } from './pending-send.ts';
import type { SendMessage } from './send-message.ts';

const IDS_MAX = MOVED_SENDS.askedIdsMax + MESSAGE_LIMITS.messagesPerSendMax;

export function idsKnown(
  { state, time }: GroupContext,
  request: IdsKnownRequest,
): AnswerTo<IdsKnownRequest> {
  const { topic, queueIds, ids } = request;
  if (ids.length > IDS_MAX || queueIds.length > METADATA_LIMITS.queueCountMax) {
    throw new BrokerError('badRequest', 'The request names too many ids or queues.');
  }
  const answer = { kind: 'idsKnown', hasReadIds: true } as const;
  if (!hasTopic(state, request)) return { ...answer, known: [], earlier: [] };
  const [layout, nowMs] = [state.layout(topic), time.nowMs()];
  const earlier = layout && queueIds.flatMap((queueId) => formerOwnersOf(layout, queueId, nowMs));
  const known = state.maybeKnownIds(
    ids.map(() => topic),
    ids.map((id) => idHashOf(idTermOf(id))),
  );
  return { ...answer, known, earlier: [...new Set(earlier)] };
}

/** @returns one attempt for each message; `first` is set if this broker group has stored the message */
export async function firstAttempts(
  { state }: GroupContext,
  service: SendMessage,
  request: FirstReceiptsRequest,
): Promise<readonly Attempt[]> {
  const { topic, messages, sender = null } = request;
  if (checkSend({ messages }) !== topic || !hasTopic(state, request)) return [];
  const attempts = attemptsOf(messages.map((message) => ({ message, sender })));
  await service.lookUp(topic, attempts);
  return attempts;
}

/** Forwards a claim to its broker group. The front of the asked node has the answer. */
export async function receiptFate(
  { askFront, brokerGroups, groupId }: GroupContext,
  request: ReceiptHeard,
): Promise<AnswerTo<ReceiptHeard>> {
  const { claimedFrom = groupId } = request;
  if (claimedFrom === groupId) return askFront(request);
  return brokerGroups().ask(claimedFrom, request, CLASSIC_REPEATS.claimMs);
}

/** The receipt of an earlier topic with the same name promises nothing. A spread topic may have no id. */
export function hasTopic(
  state: DerivedState,
  { topic, topicId }: Readonly<Record<'topic' | 'topicId', string>>,
): boolean {
  const ownId = state.layout(topic)?.placement.topicId ?? '';
  return state.topic(topic) !== null && (ownId === '' || topicId === '' || ownId === topicId);
}
