/**
 * Recognises, on bytes, the drafts of a send that send-validation.ts would accept and that `draftOf` would write again. It
 * refuses nothing: any other send is decoded, so that each refusal has one source.
 */
import { isBinaryAt } from '../../../../base/binary-string.ts';
import type { PhysicalOffset } from '../../../../base/units.ts';
import type { ByteRange } from '../../../../protocol/message/message-index-fields.ts';
import { MESSAGE_PROPERTY } from '../../../../protocol/message/message-properties.ts';
import {
  BODY_CRC_AT,
  bodyCrcOf,
  emptyLayout,
  messageLayoutAt,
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
import { Attempt, type SentDrafts } from './pending-send.ts';

const NOT_HELD: Timing = Object.freeze({});
/** A safe integer without leading zeros. */
const TIME = /^(0|[1-9]\d{0,14})$/;
const idTerm = new IndexTerms();

/** Describes the draft that is being checked. */
const layout = emptyLayout();

/** Checks the drafts of one request, which must be records. */
export class DraftChecker {
  readonly #view: DataView;
  readonly #bytes: Buffer;

  constructor(view: DataView) {
    this.#view = view;
    this.#bytes = Buffer.from(view.buffer, view.byteOffset, view.byteLength);
  }

  topicAt(at: number): string {
    const { topicAt, topicSizeBytes } = messageLayoutAt(this.#view, at, layout);
    return topicNameAt(this.#bytes, topicAt, topicAt + topicSizeBytes);
  }

  /**
   * @param from where the drafts of one send begin
   * @param drafted undefined in the short form, which carries only plain messages
   * @param known the properties of a plain send that this process has written
   * @returns null if the send needs decoding
   */
  attemptsOf(
    from: number,
    count: number,
    drafted: DraftedSend | undefined,
    known?: PlainProperties | null,
  ): readonly Attempt[] | null {
    const view = this.#view;
    const topic = this.topicAt(from);
    if (known && count === 1) {
      const { messageGroup, isClassic } = known;
      const id = { from: from + known.from, to: from + known.to };
      return [
        this.#attemptOf({ view, messageGroup, isClassic, isPlain: true }, id, NOT_HELD, null),
      ];
    }
    if (count > LIMITS.messagesPerSendMax) return null;
    const taken = count > 1 ? new Set<PhysicalOffset>() : null;
    const attempts: Attempt[] = [];
    let drafts: SentDrafts | null = null;
    let sizeBytes = 0;
    for (let at = from; attempts.length < count; at += layout.sizeBytes) {
      const id = this.topicAt(at) === topic ? this.#validProperties() : null;
      if (id === null) return null;
      const isSimple = id.special === null && !isCompressedAt(view, at);
      const isSmall = drafted === undefined || layout.bodySizeBytes <= JOINT_CALLS.sendSizeBytesMax;
      const isPlain = isSimple && isSmall && count === 1;
      const timing =
        isPlain || (isSimple && drafted === undefined)
          ? NOT_HELD
          : this.#timingOf(id, drafted, attempts.length);
      const { messageGroup } = id;
      const { isClassic } = isPlain ? (drafted ?? id) : id;
      drafts ??= { view, messageGroup, isClassic, isPlain };
      if (timing === null || messageGroup !== drafts.messageGroup || isClassic !== drafts.isClassic)
        return null;
      attempts.push(this.#attemptOf(drafts, id, timing, taken));
      sizeBytes += layout.bodySizeBytes;
    }
    return sizeBytes > LIMITS.sendSizeBytesMax ? null : attempts;
  }

  /** @returns null unless the head, the body and the properties are valid */
  #validProperties(): ScannedProperties | null {
    const view = this.#view;
    const { at, propertiesAt, sizeBytes } = layout;
    const flags = isCompressedAt(view, at) ? compressionFlagsOf(bodyOf(view, layout)) : 0;
    const bodyCrc = view.getUint32(at + BODY_CRC_AT);
    if (!hasValidHead(view, layout, flags)) return null;
    if (bodyCrc !== 0 && bodyCrc !== bodyCrcOf(bodyOf(view, layout))) return null;
    return propertiesIn(view, propertiesAt, at + sizeBytes);
  }

  #timingOf(
    id: ScannedProperties,
    drafted: DraftedSend | undefined,
    number: number,
  ): Timing | null {
    if (drafted === undefined) return null;
    // For a send that was forwarded from another broker group, the client id may name that group while the drafts do
    // not (forwarded-sends.ts).
    const sender = drafted.clientId === undefined ? '' : senderOf(drafted.clientId);
    if (!isBinaryAt(this.#bytes, id.senderFrom, id.senderTo, sender)) return null;
    if (id.special === null) return NOT_HELD;
    return timingOf(id.special, id.messageGroup, drafted.firstChecks[number]?.afterMs);
  }

  #attemptOf(drafts: SentDrafts, id: ByteRange, timing: Timing, taken: Attempt['taken']): Attempt {
    const { at, bodySizeBytes } = layout;
    const idHash = idHashOf(idTerm.readId(this.#bytes, this.#view, id));
    const draft = { drafts, at, idFrom: id.from, idTo: id.to, idHash, bodySizeBytes, timing };
    return new Attempt(draft, taken);
  }
}

function isCompressedAt(view: DataView, at: number): boolean {
  return (view.getInt32(at + SYS_FLAG_AT) & SYS_FLAG.bodyCompressed) !== 0;
}

/** @returns null unless the special properties are valid, and written as `propertiesOf` writes them */
function timingOf(
  special: ReadonlyMap<string, string>,
  messageGroup: string | undefined,
  firstCheckAfterMs: number | undefined,
): Timing | null {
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
