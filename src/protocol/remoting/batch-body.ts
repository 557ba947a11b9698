/**
 * Several messages in the body of one send, which all have its topic:
 *
 *     u32 size │ u32 0 │ u32 0 │ i32 flag │ u32 size, body │ u16 size, properties
 */
import { viewOf } from '../../base/bytes.ts';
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

/** Where a message lies. Its properties end with it. */
export interface BatchedPlace {
  readonly flag: number;
  readonly bodyAt: number;
  readonly bodySizeBytes: number;
  readonly propertiesAt: number;
  readonly end: number;
}

/** @throws CorruptionError */
export function decodeBatchBody(bytes: Uint8Array, countMax: number): readonly BatchedMessage[] {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const view = viewOf(bytes);
  const messages: BatchedMessage[] = [];
  for (let at = 0; at < bytes.length;) {
    if (messages.length === countMax) {
      throw new CorruptionError(`The batch has more than ${countMax} messages`);
    }
    const place = batchedPlaceAt(view, at, bytes.length);
    if (place === null) throw new CorruptionError('The sizes in the batch are inconsistent');
    const { flag, bodyAt, bodySizeBytes, propertiesAt, end } = place;
    const body = buffer.subarray(bodyAt, bodyAt + bodySizeBytes);
    messages.push({ flag, body, properties: buffer.toString('utf8', propertiesAt, end) });
    at = end;
  }
  return messages;
}

/** @param to the end of the batch @returns null if the sizes are inconsistent */
export function batchedPlaceAt(view: DataView, at: number, to: number): BatchedPlace | null {
  if (to - at < BODY_AT + PROPERTIES_SIZE_SIZE_BYTES) return null;
  const end = at + view.getUint32(at);
  const bodyAt = at + BODY_AT;
  const bodySizeBytes = view.getUint32(at + BODY_SIZE_AT);
  const propertiesAt = bodyAt + bodySizeBytes + PROPERTIES_SIZE_SIZE_BYTES;
  if (propertiesAt > end || end > to) return null;
  if (propertiesAt + view.getUint16(bodyAt + bodySizeBytes) !== end) return null;
  return { flag: view.getInt32(at + FLAG_AT), bodyAt, bodySizeBytes, propertiesAt, end };
}
