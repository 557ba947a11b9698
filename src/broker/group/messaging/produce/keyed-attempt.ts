/**
 * A message of a send, in the form in which a topic with an idempotency window stores it: flagged, and with its key
 * property renamed.
 */
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { type OnceTexts, onceTextsIn } from '../../../../protocol/message/keyed-record.ts';
import { emptyLayout, messageLayoutAt } from '../../../../protocol/message/message-record.ts';
import { ONCE_KEY_SIZE_BYTES_MAX, ONCE_PROPERTY } from '../../../../protocol/message/once-key.ts';
import type { OutgoingMessage } from '../../../common/broker-api.ts';
import type { SentMessage } from '../../../common/drafts.ts';
import { quoted } from '../../../common/names.ts';
import type { KeyUse } from '../once/key-register.ts';
import { ONCE } from '../once/limits.ts';
import { Attempt, type Draft } from './pending-send.ts';

const ISO_TIME = /^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$/;

export class KeyedAttempt extends Attempt implements KeyUse {
  readonly key: string;
  readonly sinceMs: number | null;
  search: KeyUse['search'] = null;
  finding: KeyUse['finding'] = null;
  /** An earlier message of the same send that has the same key, and the comparison with it while that runs. */
  twin: KeyedAttempt | null = null;
  comparison: Promise<void> | null = null;

  /** @throws BrokerError */
  constructor(source: SentMessage | Draft, { key = '', since }: OnceTexts, nowMs: number) {
    super(source);
    const sizeBytesMax = ONCE_KEY_SIZE_BYTES_MAX;
    if (key.trim() === '')
      throw brokerError('onceKeyMissing', { topic: this.message.topic, sizeBytesMax });
    const sizeBytes = Buffer.byteLength(key);
    if (sizeBytes > sizeBytesMax) throw brokerError('onceKeyTooLong', { sizeBytes, sizeBytesMax });
    this.key = key;
    this.sinceMs = sinceMsOf(since, nowMs);
  }

  override get isKeyed(): boolean {
    return true;
  }

  override get message(): OutgoingMessage & { readonly isKeyed: true } {
    const sent = super.message;
    const {
      [ONCE_PROPERTY.key]: key = '',
      [ONCE_PROPERTY.since]: _,
      ...others
    } = sent.userProperties;
    return { ...sent, userProperties: { ...others, [ONCE_PROPERTY.stored]: key }, isKeyed: true };
  }
}

export class KeyedAttempts {
  /** The drafts of a request share one view, and so one buffer. */
  #view: DataView | null = null;
  #bytes: Buffer = Buffer.alloc(0);
  readonly #layout = emptyLayout();

  /** @throws BrokerError */
  of(attempt: Attempt, nowMs: number): KeyedAttempt {
    // The key stays in its place in a plain send, and follows the producer's other properties in any other.
    if (!attempt.isDraft() || !attempt.drafts.isPlain) {
      const { message, sender } = attempt;
      const { [ONCE_PROPERTY.key]: key, [ONCE_PROPERTY.since]: since } = message.userProperties;
      return new KeyedAttempt({ message, sender }, { key, since }, nowMs);
    }
    const { view } = attempt.drafts;
    if (view !== this.#view)
      this.#bytes = Buffer.from(view.buffer, view.byteOffset, view.byteLength);
    this.#view = view;
    // Only the copy in the proposal changes, because the caller may offer its draft to another leader.
    const texts = onceTextsIn(this.#bytes, view, messageLayoutAt(view, attempt.at, this.#layout));
    return new KeyedAttempt(attempt, texts, nowMs);
  }
}

/** @throws BrokerError */
function sinceMsOf(text: string | undefined, nowMs: number): number | null {
  if (text === undefined) return null;
  const sinceMs = /^\d+$/.test(text)
    ? Number(text)
    : ISO_TIME.test(text)
      ? Date.parse(text)
      : Number.NaN;
  if (sinceMs <= nowMs + ONCE.sinceAheadMsMax) return sinceMs;
  throw brokerError('onceSinceInvalid', { text: quoted(text) });
}
