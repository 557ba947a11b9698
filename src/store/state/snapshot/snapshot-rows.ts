/**
 * A row in the stream of a snapshot: u16 key length, u32 value length, key, value. A row may
 * cross the end of a chunk.
 */
import { concatBytes, viewOf } from '../../../base/bytes.ts';
import type { KvRow } from '../kv/kv-store.ts';
import { SNAPSHOT_ROW_SIZE_BYTES_MAX } from '../limits.ts';
import { refuseUnless } from './snapshot-format.ts';

const VALUE_SIZE_AT = 2;
const KEY_AT = VALUE_SIZE_AT + 4;

export function encodeRow({ key, value }: KvRow): Uint8Array {
  const bytes = Buffer.allocUnsafeSlow(KEY_AT + key.length + value.length);
  bytes.writeUInt16BE(key.length, 0);
  bytes.writeUInt32BE(value.length, VALUE_SIZE_AT);
  bytes.write(key, KEY_AT, 'latin1');
  bytes.set(value, KEY_AT + key.length);
  return bytes;
}

export interface WholeRows {
  readonly count: number;
  /** Decoding takes ten milliseconds or more for a chunk of small rows, and a verification does not need it. */
  readonly decode: () => readonly KvRow[];
}

/** Takes the stream in parts; gives rows as they become whole. */
export class RowParser {
  #rest: Uint8Array = new Uint8Array(0);

  /** Bytes of a row that is not whole. */
  get restSizeBytes(): number {
    return this.#rest.length;
  }

  /** @throws CorruptionError for what cannot be a row */
  push(part: Uint8Array): WholeRows {
    const bytes = this.#rest.length === 0 ? part : concatBytes([this.#rest, part]);
    const view = viewOf(bytes);
    let count = 0;
    let at = 0;
    while (bytes.length - at >= KEY_AT) {
      const end = endOf(view, at);
      refuseUnless(
        view.getUint16(at) > 0 && end - at <= SNAPSHOT_ROW_SIZE_BYTES_MAX,
        'an invalid row',
      );
      if (end > bytes.length) break;
      count++;
      at = end;
    }
    this.#rest = bytes.slice(at);
    return { count, decode: () => decodeRows(bytes.subarray(0, at)) };
  }
}

function decodeRows(bytes: Uint8Array): readonly KvRow[] {
  const view = viewOf(bytes);
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const rows: KvRow[] = [];
  for (let at = 0; at < bytes.length; at = endOf(view, at)) {
    const keyEnd = at + KEY_AT + view.getUint16(at);
    const key = text.toString('latin1', at + KEY_AT, keyEnd);
    rows.push({ key, value: bytes.slice(keyEnd, endOf(view, at)) });
  }
  return rows;
}

function endOf(view: DataView, at: number): number {
  return at + KEY_AT + view.getUint16(at) + view.getUint32(at + VALUE_SIZE_AT);
}
