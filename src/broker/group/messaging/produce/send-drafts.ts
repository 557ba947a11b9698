/** Reads and validates the drafts of a request (protocol/message-draft.ts). Only unusual and invalid ones are decoded. */
import { viewOf } from '../../../../base/bytes.ts';
import { QUEUE_ID_AT } from '../../../../protocol/message/message-record.ts';
import { ANY_QUEUE } from '../../../../protocol/message-draft.ts';
import { BrokerError, type SendDraftsRequest } from '../../../common/broker-api.ts';
import { decodeSend, draftCountOf, draftsEnd } from '../../../common/drafts.ts';
import { JOINT_CALLS as LIMITS } from '../../../common/limits/produce.ts';
import type { PlainProperties } from '../../../common/plain-properties.ts';
import { checkPlainTopic } from '../../../common/send-validation.ts';
import { DraftChecker } from './draft-checker.ts';
import { type Attempt, type PendingSend, pendingSendOf } from './pending-send.ts';
import { refuse } from './proposed-sends.ts';

interface DraftsToSend extends SendDraftsRequest {
  /** Where the id lies in the draft of each single message that this process wrote and validated. The codec does not carry it. */
  readonly checkedIds?: readonly (PlainProperties | null)[];
  /** Refusals by user, from this leader's own check of principals (cluster/rule-versions.ts). The codec does not carry them. */
  readonly refusals?: ReadonlyMap<string, BrokerError>;
}

/** Invalid sends are returned with their refusal set. @throws BrokerError if the bytes are not the records of these sends */
export function pendingDraftsOf(request: DraftsToSend): readonly PendingSend[] {
  const { drafts, quotaUsers, checkedIds, refusals, sends } = request;
  if (sends.length !== 1 && drafts.length > LIMITS.sizeBytesMax) {
    const why = `The drafts have ${drafts.length} bytes; the limit is ${LIMITS.sizeBytesMax}.`;
    throw new BrokerError('badRequest', why);
  }
  const view = viewOf(drafts);
  const checker = new DraftChecker(view);
  const counts = countsOf(request, draftCountOf(view));
  const topics = new Set(request.topics);
  const pending: PendingSend[] = [];
  for (let run = -1, end = 0; end < drafts.length;) {
    const number = pending.length;
    const drafted = sends[number];
    const count = counts?.[number] ?? 1;
    const from = end;
    end = draftsEnd(view, from, count);
    if (quotaUsers[run + 1]?.from === number) run++;
    const quotaUser = run < 0 ? undefined : quotaUsers[run]?.user;
    const topic = checker.topicAt(from);
    const chosen = drafted === undefined ? view.getUint32(from + QUEUE_ID_AT) : drafted.queueId;
    let send: PendingSend = {
      topic,
      attempts: NO_ATTEMPTS,
      request: null,
      queueId: chosen === ANY_QUEUE ? undefined : chosen,
      quotaUser,
      mayCreateTopic: drafted !== undefined,
      fixedId: undefined,
      askedInEpoch: null,
      elsewhere: null,
      refusal: null,
    };
    try {
      // Access control has authorized the topics that the request names. Validation refuses a send with several topics.
      if (!topics.has(topic)) throw invalidDraft('is for a topic that the request does not name');
      const valid = checker.attemptsOf(from, count, drafted, checkedIds?.[number]);
      if (valid !== null) {
        checkPlainTopic(topic);
        send.attempts = valid;
      } else if (drafted === undefined) throw invalidDraft('is not a plain message');
      else send = pendingSendOf({ ...decodeSend(drafts.subarray(from, end), drafted), quotaUser });
    } catch (error) {
      refuse(send, error);
    }
    if (quotaUser !== undefined) send.refusal ??= refusals?.get(quotaUser) ?? null;
    send.fixedId = drafted?.fixedId;
    pending.push(send);
  }
  return pending;
}

/** @returns how many drafts each send has; null: one. @throws BrokerError */
function countsOf({ counts, sends }: DraftsToSend, draftCount: number): readonly number[] | null {
  const given = sends.length > 0 ? sends.map(({ count }) => count) : counts;
  if (given === undefined) return null;
  if (given.reduce((sum, count) => sum + count, 0) === draftCount && !given.includes(0))
    return given;
  throw new BrokerError('messageCorrupted', 'The drafts do not match the sends of the request.');
}

const NO_ATTEMPTS: readonly Attempt[] = [];

function invalidDraft(why: string): BrokerError {
  return new BrokerError('messageCorrupted', `The draft ${why}.`);
}
