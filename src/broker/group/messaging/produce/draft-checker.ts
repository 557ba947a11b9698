/**
 * Recognises, on bytes, the drafts of a send that send-validation.ts would accept and that `draftOf` would write again. It
 * refuses nothing: any other send is decoded, so that each refusal has one source.
 */
import { isBinaryAt } from '../../../../base/binary-string.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import {
  BODY_CRC_AT,
  bodyCrcOf,
  type MessageLayout,
  SYS_FLAG,
  SYS_FLAG_AT,
} from '../../../../protocol/message/message-record.ts';
import { topicNameAt } from '../../../../protocol/message/topic-name.ts';
import {
  compressionFlagsOf,
  isDelayed,
  type Timing,
} from '../../../../protocol/message-contents.ts';
import { bodyOf, hasValidHead } from '../../../../protocol/message-draft.ts';
import { IndexTerms, idHashOf } from '../../../../store/state/tables/messages/index-terms.ts';
import type { DraftedSend } from '../../../common/broker-api.ts';
import { MESSAGE_LIMITS as LIMITS } from '../../../common/limits/messages.ts';
import { JOINT_CALLS } from '../../../common/limits/produce.ts';
import { senderOf } from '../../../common/message-identity.ts';
import {
  type PlainProperties,
  propertiesIn,
  type ScannedProperties,
} from '../../../common/plain-properties.ts';
import { isClientText } from '../../../common/send-validation.ts';
import type { Draft } from './pending-send.ts';

const NOT_HELD: Timing = Object.freeze({});
/** A safe integer without leading zeros. */
const TIME = /^(0|[1-9]\d{0,14})$/;
const idTerm = new IndexTerms();

/** Checks the drafts of one request. */
export class DraftChecker {
  readonly #view: DataView;
  readonly #bytes: Buffer;

  constructor(view: DataView) {
    this.#view = view;
    this.#bytes = Buffer.from(view.buffer, view.byteOffset, view.byteLength);
  }

  topicOf({ topicAt, topicSizeBytes }: MessageLayout): string {
    return topicNameAt(this.#bytes, topicAt, topicAt + topicSizeBytes);
  }

  /**
   * @param drafted undefined in the short form, which carries only plain messages
   * @param known the properties of a plain send that this process has written
   * @returns null if the send needs decoding
   */
  validDraftsOf(
    layouts: readonly MessageLayout[],
    drafted: DraftedSend | undefined,
    known?: PlainProperties | null,
  ): readonly Draft[] | null {
    const first = layouts[0]!; // a send has a draft
    if (known && layouts.length === 1) {
      const { from, to, messageGroup, isClassic } = known;
      const id = { from: first.at + from, to: first.at + to, messageGroup, isClassic };
      return [this.#draftOf(first, id, isClassic, NOT_HELD, true)];
    }
    if (layouts.length > LIMITS.messagesPerSendMax) return null;
    const topic = this.topicOf(first);
    const drafts: Draft[] = [];
    let sizeBytes = 0;
    for (const layout of layouts) {
      const draft = this.#validDraftOf(layout, drafted, drafts.length, layouts.length === 1);
      if (draft === null || (layout !== first && this.topicOf(layout) !== topic)) return null;
      drafts.push(draft);
      if (draft.id.messageGroup !== drafts[0]?.id.messageGroup) return null;
      sizeBytes += layout.bodySizeBytes;
    }
    return sizeBytes > LIMITS.sendSizeBytesMax ? null : drafts;
  }

  #validDraftOf(
    layout: MessageLayout,
    drafted: DraftedSend | undefined,
    number: number,
    isAlone: boolean,
  ): Draft | null {
    const view = this.#view;
    const { at, bodySizeBytes, propertiesAt, sizeBytes } = layout;
    const isCompressed = (view.getInt32(at + SYS_FLAG_AT) & SYS_FLAG.bodyCompressed) !== 0;
    const flags = isCompressed ? compressionFlagsOf(bodyOf({ view, layout })) : 0;
    const id = hasValidHead(view, layout, flags)
      ? propertiesIn(view, propertiesAt, at + sizeBytes)
      : null;
    const bodyCrc = view.getUint32(at + BODY_CRC_AT);
    if (id === null || (bodyCrc !== 0 && bodyCrc !== bodyCrcOf(bodyOf({ view, layout }))))
      return null;
    const isSimple = id.special === null && !isCompressed;
    if (isSimple && drafted === undefined)
      return this.#draftOf(layout, id, id.isClassic, NOT_HELD, isAlone);
    if (drafted === undefined) return null;
    if (isSimple && isAlone && bodySizeBytes <= JOINT_CALLS.sendSizeBytesMax)
      return this.#draftOf(layout, id, drafted.isClassic, NOT_HELD, true);
    // When a send crosses into another broker group, its client id may name that and its drafts not (forwarded-sends.ts).
    const sender = drafted.clientId === undefined ? '' : senderOf(drafted.clientId);
    if (!isBinaryAt(this.#bytes, id.senderFrom, id.senderTo, sender)) return null;
    const timing = timingOf(id, drafted.firstChecks[number]?.afterMs);
    return timing && this.#draftOf(layout, id, id.isClassic, timing, false);
  }

  #draftOf(
    layout: MessageLayout,
    id: PlainProperties,
    isClassic: boolean,
    timing: Timing,
    isPlain: boolean,
  ): Draft {
    const view = this.#view;
    const idHash = idHashOf(idTerm.readId(this.#bytes, view, id));
    return { view, layout, id, idHash, isClassic, timing, isPlain };
  }
}

/** @returns null unless the special properties are valid, and written as `propertiesOf` writes them */
function timingOf(
  { messageGroup, special }: ScannedProperties,
  firstCheckAfterMs: number | undefined,
): Timing | null {
  if (special === null) return NOT_HELD;
  const numberOf = (name: string, form: RegExp) => {
    const text = special.get(name);
    if (text === undefined) return undefined;
    return form.test(text) ? Number(text) : Number.NaN;
  };
  const delayLevel = numberOf(MESSAGE_PROPERTY.delayLevel, /^[1-9]\d{0,8}$/);
  const delayMs = numberOf(MESSAGE_PROPERTY.delayMs, TIME);
  const deliverAtMs = numberOf(MESSAGE_PROPERTY.deliverAtMs, TIME);
  const transactional = special.get(MESSAGE_PROPERTY.transactional);
  const isTransactional = transactional === undefined ? undefined : true;
  const timing = { delayLevel, delayMs, deliverAtMs, firstCheckAfterMs, isTransactional };
  const isValid =
    ![delayLevel, delayMs, deliverAtMs].some(Number.isNaN) &&
    (transactional ?? 'true') === 'true' &&
    [messageGroup !== undefined, isDelayed(timing), isTransactional].filter(Boolean).length <= 1 &&
    (firstCheckAfterMs ?? 0) <= LIMITS.firstCheckMsMax &&
    isClientText(special.get(MESSAGE_PROPERTY.producerGroup) ?? '');
  return isValid ? timing : null;
}
