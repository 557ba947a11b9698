/** Records of the log as clients of RocketMQ 4 read them: the same bytes, but for bodies that are gzip. */
import { viewOf } from '../../base/bytes.ts';
import {
  decodeMessageRecord,
  encodePlacedRecord,
  messageLayoutAt,
  SYS_FLAG,
  SYS_FLAG_AT,
} from '../../protocol/message-record.ts';
import { compressionOf, expanded } from '../body-compression.ts';

export function readableRecords(records: Uint8Array): Uint8Array {
  const view = viewOf(records);
  const parts: Uint8Array[] = [];
  let unchangedAt = 0;
  for (let at = 0; at < records.length; ) {
    const { bodyAt, sizeBytes } = messageLayoutAt(view, at);
    const isCompressed = (view.getInt32(at + SYS_FLAG_AT) & SYS_FLAG.bodyCompressed) !== 0;
    const isGzip = isCompressed && compressionOf(records.subarray(bodyAt)) === 'gzip';
    const plain = isGzip ? gunzipped(records.subarray(at, at + sizeBytes)) : null;
    if (plain !== null) {
      parts.push(records.subarray(unchangedAt, at), plain);
      unchangedAt = at + sizeBytes;
    }
    at += sizeBytes;
  }
  return parts.length === 0 ? records : Buffer.concat([...parts, records.subarray(unchangedAt)]);
}

function gunzipped(record: Uint8Array): Uint8Array | null {
  const message = decodeMessageRecord(record);
  const body = expanded('gzip', message.body);
  if (body === null) return null;
  const sysFlag = message.sysFlag & ~SYS_FLAG.bodyCompressed;
  return encodePlacedRecord({ ...message, body, sysFlag });
}
