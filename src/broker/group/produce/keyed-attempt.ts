/** A message of a send, in the form in which a topic with a period stores it: flagged, and with its key renamed. */
import { writeBinary } from '../../../base/binary-string.ts';
import { copyShort } from '../../../base/byte-builder.ts';
import { indexOfByte, KnownText } from '../../../base/byte-scan.ts';
import { viewOf } from '../../../base/bytes.ts';
import { brokerError } from '../../../protocol/failures/errors.ts';
import { NAME_END_BYTE, VALUE_END_BYTE } from '../../../protocol/message/message-properties.ts';
import {
  messageLayoutAt,
  SYS_FLAG,
  SYS_FLAG_AT,
  TOTAL_SIZE_AT,
} from '../../../protocol/message/message-record.ts';
import { ONCE_KEY_SIZE_BYTES_MAX, ONCE_PROPERTY } from '../../../protocol/message/once-key.ts';
import type { SentMessage } from '../../common/drafts.ts';
import { quoted } from '../../common/names.ts';
import type { KeyUse } from '../once/key-register.ts';
import { ONCE } from '../once/limits.ts';
import { Attempt, type Draft } from './pending-send.ts';

const KEY = new KnownText(ONCE_PROPERTY.key);
const SINCE = new KnownText(ONCE_PROPERTY.since);
const STORED = new KnownText(ONCE_PROPERTY.stored);
const PROPERTIES_LENGTH_SIZE_BYTES = 2;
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
  constructor(source: SentMessage | Draft, key: string, sinceMs: number | null) {
    super(source);
    const sizeBytesMax = ONCE_KEY_SIZE_BYTES_MAX;
    if (key.trim() === '')
      throw brokerError('onceKeyMissing', { topic: this.message.topic, sizeBytesMax });
    const sizeBytes = Buffer.byteLength(key);
    if (sizeBytes > sizeBytesMax) throw brokerError('onceKeyTooLong', { sizeBytes, sizeBytesMax });
    this.key = key;
    this.sinceMs = sinceMs;
  }
}

export class KeyedAttempts {
  #block = Buffer.alloc(0);
  #view = viewOf(this.#block);
  #usedBytes = 0;

  /** @throws BrokerError */
  of(attempt: Attempt, nowMs: number): KeyedAttempt {
    if (attempt.draft !== null) return this.#ofDraft(attempt.draft, nowMs);
    const {
      [ONCE_PROPERTY.key]: key = '',
      [ONCE_PROPERTY.since]: since,
      ...others
    } = attempt.message.userProperties;
    const userProperties = { ...others, [ONCE_PROPERTY.stored]: key };
    const message = { ...attempt.message, userProperties, isKeyed: true };
    return new KeyedAttempt({ message, sender: attempt.sender }, key, sinceMsOf(since, nowMs));
  }

  /** Writes a copy, because the caller may offer its draft to another leader. */
  #ofDraft(draft: Draft, nowMs: number): KeyedAttempt {
    const { view: source, layout, id } = draft;
    const start = this.#reserve(layout.sizeBytes);
    const [block, view] = [this.#block, this.#view];
    block.set(
      new Uint8Array(source.buffer, source.byteOffset + layout.at, layout.sizeBytes),
      start,
    );
    const shift = start - layout.at;
    const end = layout.at + layout.sizeBytes;
    let [key, idShift, to] = ['', shift, layout.propertiesAt + shift];
    let since: string | undefined;
    for (let at = layout.propertiesAt, next = at; at < end; at = next) {
      const nameEnd = indexOfByte(source, NAME_END_BYTE, at, end);
      next = indexOfByte(source, VALUE_END_BYTE, nameEnd, end) + 1;
      if (to !== at + shift) copyShort(source, at, view, to, next - at);
      const [valueAt, valueEnd] = [to + nameEnd + 1 - at, to + next - 1 - at];
      if (nameEnd + 1 === id.from) idShift = to - at;
      if (KEY.isAt(source, at, nameEnd)) {
        key = block.toString('utf8', valueAt, valueEnd);
        // Both names have the same length.
        writeBinary(block, to, ONCE_PROPERTY.stored);
      }
      if (SINCE.isAt(source, at, nameEnd)) since = block.toString('utf8', valueAt, valueEnd);
      else if (!STORED.isAt(source, at, nameEnd)) to += next - at;
    }
    const propertiesAt = layout.propertiesAt + shift;
    view.setUint16(propertiesAt - PROPERTIES_LENGTH_SIZE_BYTES, to - propertiesAt);
    view.setUint32(start + TOTAL_SIZE_AT, to - start);
    view.setInt32(start + SYS_FLAG_AT, view.getInt32(start + SYS_FLAG_AT) | SYS_FLAG.keyed);
    const movedId = { ...id, from: id.from + idShift, to: id.to + idShift };
    const keyed = { ...draft, view, layout: messageLayoutAt(view, start), id: movedId };
    return new KeyedAttempt(keyed, key, sinceMsOf(since, nowMs));
  }

  #reserve(sizeBytes: number): number {
    if (this.#usedBytes + sizeBytes > this.#block.length) {
      this.#block = Buffer.allocUnsafeSlow(Math.max(sizeBytes, ONCE.blockSizeBytes));
      this.#view = viewOf(this.#block);
      this.#usedBytes = 0;
    }
    this.#usedBytes += sizeBytes;
    return this.#usedBytes - sizeBytes;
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
