/** Converts log records for RocketMQ 4 clients: a body that they can decompress, and the properties of a delivery. */
import { concatBytes, viewOf } from '../../../base/bytes.ts';
import type { QueueOffset } from '../../../base/units.ts';
import {
  decodeMessageRecords,
  encodePlacedRecord,
  isBodyCompressed,
  messageLayoutAt,
  type StoredMessage,
  SYS_FLAG_AT,
} from '../../../protocol/message/message-record.ts';
import { unmarked } from '../../common/readable-bodies.ts';
import { asDelivered } from './delivered-properties.ts';
import type { Environment } from './environment.ts';

type Tools = Pick<Environment, 'bodies' | 'clusterName'>;

export interface PulledRecords {
  readonly records: Uint8Array;
  /** Offset of the first record that did not fit in the answer; null if all did. */
  readonly restOffset: QueueOffset | null;
}

/** @param storeHost shown instead of the node that stored the records */
export async function pulledRecords(
  records: Uint8Array,
  tools: Tools,
  storeHost?: string,
): Promise<PulledRecords> {
  const { bodies } = tools;
  if (storeHost === undefined && !hasCompressedBody(records)) {
    return { records: asDelivered(records, tools.clusterName), restOffset: null };
  }
  const messages = decodeMessageRecords(records);
  const fitting = await verified(await bodies.fit(messages, 'classic'), tools);
  const shown = storeHost === undefined ? fitting : fitting.map((each) => ({ ...each, storeHost }));
  return {
    records: asDelivered(concatBytes(shown.map(encodePlacedRecord)), tools.clusterName),
    restOffset: messages[fitting.length]?.queueOffset ?? null,
  };
}

/**
 * The Java client stops decoding at a damaged body, and saves an offset past the whole answer. So the answer ends with such
 * a body, unmarked, or with one that is too large to verify.
 */
async function verified(messages: readonly StoredMessage[], { bodies }: Tools) {
  const compressed = messages.filter(isBodyCompressed);
  if (compressed.length === 0) return messages;
  const { plain, isNextDamaged } = await bodies.verify(compressed.map(({ body }) => body));
  const next = compressed[plain.length];
  if (next === undefined) return messages;
  const before = messages.slice(0, messages.indexOf(next));
  if (isNextDamaged) return [...before, unmarked(next)];
  // The bodies before it have used up room or time, so the next pull tries again.
  return plain.length > 0 ? before : [...before, next];
}

/** Runs on every pull, so it does not decode the records. */
function hasCompressedBody(records: Uint8Array): boolean {
  const view = viewOf(records);
  for (let at = 0; at < records.length; at += messageLayoutAt(view, at).sizeBytes) {
    if (isBodyCompressed({ sysFlag: view.getInt32(at + SYS_FLAG_AT) })) return true;
  }
  return false;
}
