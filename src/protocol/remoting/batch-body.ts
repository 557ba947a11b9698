/**
 * Several messages in the body of one send, which all have its topic:
 *
 *     u32 size │ u32 0 │ u32 0 │ i32 flag │ u32 size, body │ u16 size, properties
 */
import { CorruptionError } from '../../base/errors.ts';

const FLAG_AT = 12;
const BODY_SIZE_AT = 16;
const BODY_AT = 20;
const PROPERTIES_SIZE_SIZE_BYTES = 2;

export interface BatchedMessage {
  readonly flag: number;
  readonly body: Uint8Array;
  readonly properties: string;
}

/** @throws CorruptionError */
export function decodeBatchBody(bytes: Uint8Array, countMax: number): readonly BatchedMessage[] {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const messages: BatchedMessage[] = [];
  let at = 0;
  while (at < buffer.length) {
    if (messages.length === countMax) {
      throw new CorruptionError(`The batch has more than ${countMax} messages`);
    }
    const message = messageAt(buffer, at);
    messages.push(message);
    at += buffer.readUInt32BE(at);
  }
  return messages;
}

function messageAt(buffer: Buffer, at: number): BatchedMessage {
  const leftBytes = buffer.length - at;
  refuseUnless(leftBytes >= BODY_AT + PROPERTIES_SIZE_SIZE_BYTES);
  const end = at + buffer.readUInt32BE(at);
  const bodyEnd = at + BODY_AT + buffer.readUInt32BE(at + BODY_SIZE_AT);
  const propertiesAt = bodyEnd + PROPERTIES_SIZE_SIZE_BYTES;
  refuseUnless(propertiesAt <= end && end <= buffer.length);
  refuseUnless(propertiesAt + buffer.readUInt16BE(bodyEnd) === end);
  return {
    flag: buffer.readInt32BE(at + FLAG_AT),
    body: buffer.subarray(at + BODY_AT, bodyEnd),
    properties: buffer.toString('utf8', propertiesAt, end),
  };
}

function refuseUnless(isWhole: boolean): asserts isWhole {
  if (!isWhole) throw new CorruptionError('The sizes in the batch are inconsistent');
}
