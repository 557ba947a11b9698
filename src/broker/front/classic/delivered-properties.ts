/**
 * The properties of a record as delivered to classic consumers. They are changed on delivery, so the log is untouched and
 * older messages are treated alike. This runs on every pull, so records are patched without decoding.
 */

import { viewOf } from '../../../base/bytes.ts';
import {
  formatProperties,
  MESSAGE_PROPERTY,
  NAME_END_BYTE,
  VALUE_END_BYTE,
} from '../../../protocol/message/message-properties.ts';
import {
  MESSAGE_RECORD_LIMITS,
  type MessageLayout,
  messageLayoutAt,
  SYS_FLAG,
  SYS_FLAG_AT,
  TOTAL_SIZE_AT,
} from '../../../protocol/message/message-record.ts';

/** The u16 length that precedes the properties. */
const LENGTH_SIZE_BYTES = 2;

const nameBytes = (name: string): Uint8Array => Buffer.from([...Buffer.from(name), NAME_END_BYTE]);

/** RocketMQ stores the name of its cluster with every message. */
const CLUSTER = nameBytes(MESSAGE_PROPERTY.cluster);
/** This property would delay a received message again when a client sends it on. RocketMQ keeps it, but then ignores it. */
const RELATIVE_DELAY = nameBytes(MESSAGE_PROPERTY.delayMs);
/**
 * Clients read the transaction id only from a message that has `TRAN_MSG`, and flag that message as a half message when
 * they send it on. A real half message names its producer group, so a committed one is delivered without the group
 * (incoming-message.ts).
 */
const PRODUCER_GROUP = nameBytes(MESSAGE_PROPERTY.producerGroup);
const REMOVED = [RELATIVE_DELAY, PRODUCER_GROUP];

/** Adds the cluster name where it is missing and fits, and removes what would hold the message back if it is sent on. */
export function asDelivered(records: Uint8Array, clusterName: string): Uint8Array {
  if (records.length === 0) return records;
  const added = Buffer.from(formatProperties(new Map([[MESSAGE_PROPERTY.cluster, clusterName]])));
  const view = viewOf(records);
  const layouts = layoutsOf(view);
  // The records are copied once to the end of the new memory; then each piece moves forward to its place.
  const slackBytes = layouts.length * added.length;
  const out = Buffer.allocUnsafe(records.length + slackBytes);
  out.set(records, slackBytes);
  let [from, to] = [0, 0];
  const keepUntil = (end: number): void => {
    out.copyWithin(to, slackBytes + from, slackBytes + end);
    to += end - from;
    from = end;
  };
  for (const layout of layouts) {
    const { hasCluster, marks } = scan(records, layout);
    const stillWaits = (view.getInt32(layout.at + SYS_FLAG_AT) & SYS_FLAG.held) !== 0;
    const roomBytes = MESSAGE_RECORD_LIMITS.propertiesSizeBytesMax - layout.propertiesSizeBytes;
    const recordAt = to;
    keepUntil(layout.propertiesAt);
    const propertiesAt = to;
    if (!hasCluster && roomBytes >= added.length) {
      out.set(added, to);
      to += added.length;
    }
    for (const { start, end } of stillWaits ? [] : marks) {
      keepUntil(start);
      from = end;
    }
    keepUntil(layout.at + layout.sizeBytes);
    out.writeUInt32BE(to - recordAt, recordAt + TOTAL_SIZE_AT);
    out.writeUInt16BE(to - propertiesAt, propertiesAt - LENGTH_SIZE_BYTES);
  }
  return out.subarray(0, to);
}

function layoutsOf(view: DataView): readonly MessageLayout[] {
  const layouts: MessageLayout[] = [];
  for (let at = 0; at < view.byteLength;) {
    const layout = messageLayoutAt(view, at);
    layouts.push(layout);
    at += layout.sizeBytes;
  }
  return layouts;
}

function scan(records: Uint8Array, { propertiesAt, propertiesSizeBytes }: MessageLayout) {
  const propertiesEnd = propertiesAt + propertiesSizeBytes;
  const marks: { readonly start: number; readonly end: number }[] = [];
  let hasCluster = false;
  for (let start = propertiesAt, end = start; start < propertiesEnd; start = end) {
    // The last value may lack its terminator.
    while (end < propertiesEnd && records[end++] !== VALUE_END_BYTE);
    if (beginsWith(records, start, end, CLUSTER)) hasCluster = true;
    for (const name of REMOVED) {
      if (beginsWith(records, start, end, name)) marks.push({ start, end });
    }
  }
  return { hasCluster, marks };
}

function beginsWith(records: Uint8Array, start: number, end: number, name: Uint8Array): boolean {
  if (end - start < name.length) return false;
  for (let at = 0; at < name.length; at++) if (records[start + at] !== name[at]) return false;
  return true;
}
