/** Reads the drafts of a request (protocol/message-draft.ts). */
import { CorruptionError } from '../../base/errors.ts';
import { MESSAGE_PROPERTY } from '../../protocol/message/message-properties.ts';
import { type MessageLayout, messageLayoutAt } from '../../protocol/message/message-record.ts';
import { storedMessageOfDraft } from '../../protocol/message-draft.ts';
import { BrokerError, type OutgoingMessage } from './broker-api.ts';
import { JOINT_CALLS as LIMITS } from './limits.ts';
import { contentsOf, REGION_PROPERTY } from './message-contents.ts';

export interface SentMessage {
  readonly message: OutgoingMessage;
  /** null if the request does not say who sends. */
  readonly sender: string | null;
}

/** @throws BrokerError when the bytes are not a bounded number of records */
export function layoutsOf(drafts: DataView): readonly MessageLayout[] {
  if (drafts.byteLength > LIMITS.sizeBytesMax) {
    const why = `The drafts have ${drafts.byteLength} bytes, the most is ${LIMITS.sizeBytesMax}.`;
    throw new BrokerError('badRequest', why);
  }
  const layouts: MessageLayout[] = [];
  try {
    for (let at = 0; at < drafts.byteLength; ) {
      const layout = messageLayoutAt(drafts, at);
      layouts.push(layout);
      at += layout.sizeBytes;
    }
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    throw new BrokerError('messageCorrupted', error.message, { cause: error });
  }
  return layouts;
}

/** The message that a `send` request would carry for this valid draft. */
export function decodeDraft(drafts: DataView, layout: MessageLayout): SentMessage {
  const stored = storedMessageOfDraft(drafts, layout);
  const { properties } = stored;
  return {
    message: Object.assign(contentsOf(stored), { isTraced: properties.has(REGION_PROPERTY) }),
    sender: properties.get(MESSAGE_PROPERTY.sender) ?? null,
  };
}
