/**
 * RocketMQ stores the name of its cluster with every message. Here it is added on the way out, so it takes no room in the log
 * and older messages have it too. Every pull comes by here: records are patched, not decoded.
 */
import { viewOf } from '../../base/bytes.ts';
import { formatProperties, MESSAGE_PROPERTY } from '../../protocol/message-properties.ts';
import {
  MESSAGE_RECORD_LIMITS,
  type MessageLayout,
  messageLayoutAt,
  TOTAL_SIZE_AT,
} from '../../protocol/message-record.ts';

/** With the byte that ends a name. */
const NAME_SIZE_BYTES = MESSAGE_PROPERTY.cluster.length + 1;
/** Before the properties, as u16. */
const LENGTH_SIZE_BYTES = 2;

/** A record that names a cluster keeps it, and one without room for the name stays as it is. */
export function withCluster(records: Uint8Array, clusterName: string): Uint8Array {
  if (records.length === 0) return records;
  const added = Buffer.from(formatProperties(new Map([[MESSAGE_PROPERTY.cluster, clusterName]])));
  const view = viewOf(records);
  const lacking: MessageLayout[] = [];
  for (let at = 0; at < records.length; ) {
    const layout = messageLayoutAt(view, at);
    const roomBytes = MESSAGE_RECORD_LIMITS.propertiesSizeBytesMax - layout.propertiesSizeBytes;
    if (roomBytes >= added.length && !hasNameOf(added, records, layout)) lacking.push(layout);
    at += layout.sizeBytes;
  }
  // One copy to the end of the new memory; then each piece moves forward to its place.
  const grownBytes = lacking.length * added.length;
  const out = Buffer.allocUnsafe(records.length + grownBytes);
  out.set(records, grownBytes);
  let [from, shift] = [0, 0];
  for (const { at, propertiesAt, propertiesSizeBytes, sizeBytes } of lacking) {
    out.copyWithin(from + shift, grownBytes + from, grownBytes + propertiesAt);
    out.writeUInt32BE(sizeBytes + added.length, at + shift + TOTAL_SIZE_AT);
    out.writeUInt16BE(propertiesSizeBytes + added.length, propertiesAt + shift - LENGTH_SIZE_BYTES);
    out.set(added, propertiesAt + shift);
    from = propertiesAt;
    shift += added.length;
  }
  return out;
}

/** @param property one property as records have it */
function hasNameOf(property: Uint8Array, records: Uint8Array, layout: MessageLayout): boolean {
  const valueEnd = property[property.length - 1];
  const { propertiesAt, propertiesSizeBytes } = layout;
  const last = propertiesAt + propertiesSizeBytes - NAME_SIZE_BYTES;
  for (let at = propertiesAt; at <= last; at++) {
    if (at > propertiesAt && records[at - 1] !== valueEnd) continue;
    let sameCount = 0;
    while (sameCount < NAME_SIZE_BYTES && records[at + sameCount] === property[sameCount]) {
      sameCount++;
    }
    if (sameCount === NAME_SIZE_BYTES) return true;
  }
  return false;
}
