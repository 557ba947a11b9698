/**
 * The id and the keys under which one message is indexed, one after the other as `indexedKey` (key-codec.ts) encodes
 * them. One object is reused for all messages.
 */

import { isBinaryAt } from '../../../../base/binary-string.ts';
import { ByteBuilder, commonSizeBytes } from '../../../../base/byte-builder.ts';
import { indexOfByte } from '../../../../base/byte-scan.ts';
import { NO_ORDER } from '../../../../protocol/message/message-group.ts';
import type {
  ByteRange,
  MessageIndexFields,
} from '../../../../protocol/message/message-index-fields.ts';
import { splitKeys } from '../../../../protocol/message/message-properties.ts';
import { ONCE_KEY_SIZE_BYTES_MAX, ONCE_TERM_MARK } from '../../../../protocol/message/once-key.ts';
import { binaryOf, indexedKey } from '../../kv/key-codec.ts';
import { keyHash } from '../../kv/key-hash.ts';
import { HASHED_KEYS_MAX, INDEX_KEY_SIZE_BYTES_MAX } from '../../limits.ts';
import { ORDER_MARK_BYTE, writeOrderKey } from './message-order.ts';

const BLANK = 0x20;
/** A term is its kind, its length, and that many bytes. */
const EXACT_KIND = 0;
const LENGTH_AT = 1;
const HEADER_SIZE_BYTES = 2;

export function termSizeBytesAt(view: DataView, at: number): number {
  return HEADER_SIZE_BYTES + view.getUint8(at + LENGTH_AT);
}

/** The extra key of a released message. No word of KEYS has this byte, because it ends the name of a property. */
export function keyOfHoldId(holdId: number): string {
  return `\x01${holdId}`;
}

export class IndexTerms {
  readonly encoded = new ByteBuilder();
  /** Size of the id's term; 0 without an id. The keys follow the id. */
  idSizeBytes = 0;
  keyCount = 0;
  /** Where `read` has put the term of the once key; -1 without one. */
  onceAt = -1;

  /** @param bytes the buffer that holds the message's record */
  read(bytes: Buffer, view: DataView, message: MessageIndexFields): this {
    const { id, keys, orderKey } = message;
    this.encoded.clear();
    this.keyCount = 0;
    if (id !== null) this.#add(bytes, view, id);
    this.idSizeBytes = this.encoded.length;
    if (keys !== null && keys.to > keys.from) this.#addKeys(bytes, view, keys);
    if (message.holdId !== 0) this.#addEncodedKey(indexedKey(keyOfHoldId(message.holdId)));
    this.onceAt = -1;
    if (message.onceKey !== null) this.#addOnceKey(view, message.onceKey);
    if (orderKey !== NO_ORDER) {
      writeOrderKey(this.encoded, message);
      this.keyCount++;
    }
    return this;
  }

  /** Takes one id, to look it up. */
  readId(bytes: Buffer, view: DataView, id: ByteRange): this {
    this.encoded.clear();
    this.keyCount = 0;
    this.#add(bytes, view, id);
    this.idSizeBytes = this.encoded.length;
    return this;
  }

  /** Whether the hash index takes the term. Order keys need sorted rows, and many keys would overfill a block. */
  isHashed(at: number): boolean {
    if (at < this.idSizeBytes) return true;
    const isOrderKey = this.encoded.bytes[at + HEADER_SIZE_BYTES] === ORDER_MARK_BYTE;
    return (this.keyCount <= HASHED_KEYS_MAX && !isOrderKey) || this.#isOnceKey(at);
  }

  has(term: ByteBuilder): boolean {
    const { view, length } = this.encoded;
    for (let at = 0; at < length; at += termSizeBytesAt(view, at)) {
      const isAsLong = termSizeBytesAt(view, at) === term.length;
      if (isAsLong && commonSizeBytes(term, view, at) === term.length) return true;
    }
    return false;
  }

  /** Takes terms that are encoded already. */
  load(view: DataView, from: number, hasId: boolean, keyCount: number): void {
    this.idSizeBytes = hasId ? termSizeBytesAt(view, from) : 0;
    this.keyCount = keyCount;
    let to = from + this.idSizeBytes;
    for (let i = 0; i < keyCount; i++) to += termSizeBytesAt(view, to);
    this.encoded.clear().copy(view, from, to - from);
  }

  #isOnceKey(at: number): boolean {
    const { bytes, view } = this.encoded;
    const from = at + HEADER_SIZE_BYTES;
    const to = Math.min(from + ONCE_TERM_MARK.length, at + termSizeBytesAt(view, at));
    return bytes[at] === EXACT_KIND && isBinaryAt(bytes, from, to, ONCE_TERM_MARK);
  }

  #addOnceKey(view: DataView, { from, to }: ByteRange): void {
    // An operator's request can hold a record that no leader has admitted.
    if (to - from > ONCE_KEY_SIZE_BYTES_MAX) return;
    this.onceAt = this.encoded.length;
    beginOnceTerm(this.encoded, to - from).copy(view, from, to - from);
    this.keyCount++;
  }

  #addKeys(bytes: Buffer, view: DataView, keys: ByteRange): void {
    const { from, to } = keys;
    if (indexOfByte(view, BLANK, from, to) === to) {
      this.#add(bytes, view, keys);
      this.keyCount++;
      return;
    }
    for (const key of splitKeys(bytes.toString('latin1', from, to)))
      this.#addEncodedKey(indexedKey(key));
  }

  #addEncodedKey(key: string): void {
    this.encoded.binary(key);
    this.keyCount++;
  }

  #add(bytes: Buffer, view: DataView, { from, to }: ByteRange): void {
    const sizeBytes = to - from;
    if (sizeBytes <= INDEX_KEY_SIZE_BYTES_MAX)
      this.encoded.u8(EXACT_KIND).u8(sizeBytes).copy(view, from, sizeBytes);
    else this.encoded.binary(indexedKey(bytes.toString('latin1', from, to)));
  }
}

/** The hash differs from process to process, so it is only for tables in memory. */
export function idHashOf({ encoded, idSizeBytes }: IndexTerms): number {
  return keyHash(encoded.view, idSizeBytes);
}

const lookedUp = new IndexTerms();

/** The term under which an id is looked up. Valid until the next call. */
export function idTermOf(messageId: string): IndexTerms {
  lookedUp.idSizeBytes = lookedUp.encoded.clear().binary(indexedKey(binaryOf(messageId))).length;
  return lookedUp;
}

const onceTerm = new ByteBuilder();

/** The term under which a once key is looked up. Valid until the next call. */
export function onceTermOf(key: string): ByteBuilder {
  const binary = binaryOf(key);
  return beginOnceTerm(onceTerm.clear(), binary.length).binary(binary);
}

function beginOnceTerm(target: ByteBuilder, keySizeBytes: number): ByteBuilder {
  return target
    .u8(EXACT_KIND)
    .u8(ONCE_TERM_MARK.length + keySizeBytes)
    .binary(ONCE_TERM_MARK);
}
