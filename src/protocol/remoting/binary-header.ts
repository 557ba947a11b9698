/**
 * The header in RocketMQ's own binary form:
 *
 *     i16 code │ u8 language │ i16 version │ i32 opaque │ i32 flag │ i32 size, remark │ i32 size, fields
 *     a field:   i16 size, name │ i32 size, value
 *
 * An empty value counts as absent.
 */
import { CorruptionError } from '../../base/errors.ts';
import type { FrameHeader } from './header-flags.ts';
import { flagOf, isOneway, isResponse, LANGUAGES, languageOf } from './header-flags.ts';

const LANGUAGE_AT = 2;
const VERSION_AT = 3;
const OPAQUE_AT = 5;
const FLAG_AT = 9;
const REMARK_AT = 13;
const NAME_SIZE_SIZE_BYTES = 2;
const SIZE_SIZE_BYTES = 4;

export function encodeBinaryHeader(header: FrameHeader): Uint8Array {
  const fixed = Buffer.alloc(REMARK_AT);
  // Codes above 32,767 lose their upper half, as in RocketMQ.
  fixed.writeUInt16BE(header.code & 0xffff, 0);
  fixed.writeUInt8(LANGUAGES.indexOf(header.language), LANGUAGE_AT);
  fixed.writeInt16BE(header.version, VERSION_AT);
  fixed.writeInt32BE(header.opaque, OPAQUE_AT);
  fixed.writeInt32BE(flagOf(header), FLAG_AT);
  const fields = [...header.fields].filter(([, value]) => value !== '');
  const encoded = fields.flatMap(([name, value]) => {
    const bytes = Buffer.from(name);
    const size = Buffer.alloc(NAME_SIZE_SIZE_BYTES);
    size.writeUInt16BE(bytes.length);
    return [size, bytes, ...sized(Buffer.from(value))];
  });
  return Buffer.concat([
    fixed,
    ...sized(Buffer.from(header.remark ?? '')),
    ...sized(Buffer.concat(encoded)),
  ]);
}

/** @throws CorruptionError */
export function decodeBinaryHeader(bytes: Buffer): FrameHeader {
  try {
    const remark = sizedAt(bytes, REMARK_AT);
    const flag = bytes.readInt32BE(FLAG_AT);
    const block = sizedAt(bytes, REMARK_AT + SIZE_SIZE_BYTES + remark.length);
    return {
      code: bytes.readUInt16BE(0),
      opaque: bytes.readInt32BE(OPAQUE_AT),
      isResponse: isResponse(flag),
      isOneway: isOneway(flag),
      language: languageOf(bytes.readUInt8(LANGUAGE_AT)),
      version: bytes.readInt16BE(VERSION_AT),
      remark: remark.length === 0 ? null : remark.toString(),
      fields: fieldsIn(block),
    };
  } catch (error) {
    // DataView throws RangeError for a read beyond the end.
    if (!(error instanceof RangeError)) throw error;
    throw new CorruptionError('The header of a frame ends too early', { cause: error });
  }
}

function fieldsIn(block: Buffer): ReadonlyMap<string, string> {
  const fields = new Map<string, string>();
  let at = 0;
  while (at < block.length) {
    const nameAt = at + NAME_SIZE_SIZE_BYTES;
    const valueSizeAt = nameAt + block.readUInt16BE(at);
    const value = sizedAt(block, valueSizeAt);
    if (value.length > 0) fields.set(block.toString('utf8', nameAt, valueSizeAt), value.toString());
    at = valueSizeAt + SIZE_SIZE_BYTES + value.length;
  }
  return fields;
}

function sized(bytes: Buffer): readonly Buffer[] {
  const size = Buffer.alloc(SIZE_SIZE_BYTES);
  size.writeUInt32BE(bytes.length);
  return [size, bytes];
}

function sizedAt(bytes: Buffer, at: number): Buffer {
  const start = at + SIZE_SIZE_BYTES;
  const end = start + bytes.readUInt32BE(at);
  if (end <= bytes.length) return bytes.subarray(start, end);
  throw new CorruptionError('The header of a frame ends too early');
}
