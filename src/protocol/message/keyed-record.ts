/** Reads and renames the once key of a plain message without decoding it. */
import { writeBinary } from '../../base/binary-string.ts';
import { indexOfByte, KnownText } from '../../base/byte-scan.ts';
import { NAME_END_BYTE, VALUE_END_BYTE } from './message-properties.ts';
import {
  emptyLayout,
  type MessageLayout,
  messageLayoutAt,
  SYS_FLAG,
  SYS_FLAG_AT,
  TOTAL_SIZE_AT,
} from './message-record.ts';
import { ONCE_PROPERTY } from './once-key.ts';

const NAME_END = String.fromCharCode(NAME_END_BYTE);
const KEY = new KnownText(ONCE_PROPERTY.key + NAME_END);
const SINCE = new KnownText(ONCE_PROPERTY.since + NAME_END);
const STORED = new KnownText(ONCE_PROPERTY.stored + NAME_END);
const PROPERTIES_LENGTH_SIZE_BYTES = 2;

/** What a producer has set. */
export interface OnceTexts {
  key: string | undefined;
  since: string | undefined;
}

export function onceTextsIn(bytes: Buffer, view: DataView, draft: MessageLayout): OnceTexts {
  const texts: OnceTexts = { key: undefined, since: undefined };
  const end = draft.at + draft.sizeBytes;
  for (let at = draft.propertiesAt; at < end;) {
    const to = indexOfByte(view, VALUE_END_BYTE, at, end);
    if (KEY.beginsAt(view, at, to)) texts.key = bytes.toString('utf8', at + KEY.length, to);
    else if (SINCE.beginsAt(view, at, to))
      texts.since = bytes.toString('utf8', at + SINCE.length, to);
    at = to + 1;
  }
  return texts;
}

const layout = emptyLayout();

/** Flags the record, renames its key, and drops `ONCE_SINCE` and a forwarded `ONCE_REF`. @returns its new size */
export function makeKeyed(bytes: Uint8Array, view: DataView, recordAt: number): number {
  const { propertiesAt, sizeBytes } = messageLayoutAt(view, recordAt, layout);
  let end = recordAt + sizeBytes;
  for (let at = propertiesAt; at < end;) {
    const next = indexOfByte(view, VALUE_END_BYTE, at, end) + 1;
    if (SINCE.beginsAt(view, at, next) || STORED.beginsAt(view, at, next)) {
      bytes.copyWithin(at, next, end);
      end -= next - at;
      continue;
    }
    // Both names have the same length.
    if (KEY.beginsAt(view, at, next)) writeBinary(bytes, at, ONCE_PROPERTY.stored);
    at = next;
  }
  view.setUint16(propertiesAt - PROPERTIES_LENGTH_SIZE_BYTES, end - propertiesAt);
  view.setUint32(recordAt + TOTAL_SIZE_AT, end - recordAt);
  view.setInt32(recordAt + SYS_FLAG_AT, view.getInt32(recordAt + SYS_FLAG_AT) | SYS_FLAG.keyed);
  return end - recordAt;
}
