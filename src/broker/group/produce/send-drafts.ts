/** Reads and validates the drafts of a request (protocol/message-draft.ts), without decoding them. */
import { viewOf } from '../../../base/bytes.ts';
import { RepeatedText } from '../../../base/repeated-text.ts';
import type { ByteSpan } from '../../../protocol/message/message-index-fields.ts';
import { type MessageLayout, QUEUE_ID_AT } from '../../../protocol/message/message-record.ts';
import { ANY_QUEUE, hasPlainHead } from '../../../protocol/message-draft.ts';
import { IndexTerms, idHashOf } from '../../../store/state/tables/messages/index-terms.ts';
import { BrokerError, type SendDraftsRequest } from '../../common/broker-api.ts';
import { layoutsOf } from '../../common/drafts.ts';
import { plainIdIn } from '../../common/plain-properties.ts';
import { Attempt, type PendingSend } from './pending-send.ts';
import { refuse } from './proposed-sends.ts';
import { checkPlainTopic } from './send-validation.ts';

interface DraftsToSend extends SendDraftsRequest {
  /** Where the id of each draft lies, if this process wrote and validated the drafts. The codec does not carry it. */
  readonly checkedIds?: readonly ByteSpan[];
}

const topicText = new RepeatedText();
const idTerm = new IndexTerms();

/** One send for each draft; an invalid one is refused already. @throws BrokerError if the bytes are not records */
export function pendingDraftsOf(request: DraftsToSend): readonly PendingSend[] {
  const { drafts, quotaUsers, checkedIds } = request;
  const view = viewOf(drafts);
  const bytes = Buffer.from(drafts.buffer, drafts.byteOffset, drafts.length);
  const topics = new Set(request.topics);
  let run = -1;
  return layoutsOf(view).map((layout, number) => {
    if (quotaUsers[run + 1]?.from === number) run++;
    const topic = topicText.read(view, layout.topicAt, layout.topicAt + layout.topicSizeBytes);
    const chosen = view.getUint32(layout.at + QUEUE_ID_AT);
    const send: PendingSend = {
      topic,
      attempts: NO_ATTEMPTS,
      request: null,
      queueId: chosen === ANY_QUEUE ? undefined : chosen,
      quotaUser: run < 0 ? undefined : quotaUsers[run]?.user,
      note: null,
      mayCreateTopic: false,
      refusal: null,
    };
    try {
      // Access control has judged the topics that the request names.
      if (!topics.has(topic)) throw invalidDraft('is for a topic that the request does not name');
      checkPlainTopic(topic);
      const id = checkedIds?.[number] ?? validIdOf(view, layout);
      const idHash = idHashOf(idTerm.readId(bytes, view, id));
      send.attempts = [new Attempt({ view, layout, idHash })];
    } catch (error) {
      refuse(send, error);
    }
    return send;
  });
}

const NO_ATTEMPTS: readonly Attempt[] = [];

/** @throws BrokerError unless the draft is a plain message */
function validIdOf(view: DataView, layout: MessageLayout): ByteSpan {
  const end = layout.at + layout.sizeBytes;
  const id = hasPlainHead(view, layout) ? plainIdIn(view, layout.propertiesAt, end) : null;
  if (id === null) throw invalidDraft('is not a plain message');
  return id;
}

function invalidDraft(why: string): BrokerError {
  return new BrokerError('messageCorrupted', `The draft ${why}.`);
}
