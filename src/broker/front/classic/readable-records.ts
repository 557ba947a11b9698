/** Converts log records for RocketMQ 4 clients: a body that they can decompress, and the properties of a delivery. */
import { concatBytes, readU64, viewOf } from '../../../base/bytes.ts';
import { QueueOffset } from '../../../base/units.ts';
import { verifyZlib } from '../../../protocol/compression/compressed-body.ts';
import {
  decodeMessageRecord,
  decodeMessageRecords,
  emptyLayout,
  encodePlacedRecord,
  isBodyCompressed,
  messageLayoutAt,
  QUEUE_OFFSET_AT,
  type StoredMessage,
  SYS_FLAG_AT,
} from '../../../protocol/message/message-record.ts';
import { type AnswerTo, ask, type CallContext, type PullRequest } from '../../common/broker-api.ts';
import { deadLetterTopicOf, TOOLS_GROUP } from '../../common/names.ts';
import { isForeign, unmarked } from '../../common/readable-bodies.ts';
import { asDelivered } from './delivered-properties.ts';
import type { Environment } from './environment.ts';

type Pulled = AnswerTo<PullRequest>;

/** @returns the answer with as many records as fit. A message that the client could not read becomes a dead letter */
export async function readablePull(
  pulled: Pulled,
  group: string,
  environment: Environment,
  context: CallContext,
): Promise<Pulled> {
  const { clusterName, gateway } = environment;
  const readable = await converted(pulled.records, group, environment);
  let records = await verified(readable, environment);
  if (records.length === 0 && readable.length > 0) {
    const { physicalOffset, topic } = decodeMessageRecord(readable);
    if (becomesDeadLetter(group, topic, environment)) {
      const place = { physicalOffset, groupNumber: pulled.groupNumber };
      await ask(gateway, { ...GIVE_UP, group, ...place }, context);
      return { ...pulled, outcome: 'passed', records, nextOffset: offsetAfter(pulled, 1) };
    }
    records = unmarkedAt(readable, 0);
  }
  const nextOffset =
    records === pulled.records ? pulled.nextOffset : offsetAfter(pulled, startsOf(records).length);
  return { ...pulled, records: asDelivered(records, clusterName), nextOffset };
}

/** @returns the same bytes if no record has to change; else the first records, as many as fit */
async function converted(records: Uint8Array, group: string, { bodies, storeHost }: Environment) {
  if (group !== TOOLS_GROUP && !compressedIn(records).some(isForeignBody)) return records;
  const fitting = await bodies.fit(decodeMessageRecords(records), 'classic');
  // Tools call a message consumed only if its store host is the master, from which they pull.
  const shown = group === TOOLS_GROUP ? fitting.map((each) => ({ ...each, storeHost })) : fitting;
  return concatBytes(shown.map(encodePlacedRecord));
}

const GIVE_UP = {
  kind: 'sendBack',
  copy: null,
  reconsumeTimes: 0,
  delayLevel: 0,
  isGivenUp: true,
} as const;

/**
 * Decides about a body that is too large to expand. Tools only browse, and a group that reads its own dead letters
 * would copy the message for ever, so neither makes a dead letter.
 */
export function becomesDeadLetter(
  group: string,
  topic: string,
  { gateway, logger }: Environment,
): boolean {
  const letters = deadLetterTopicOf(gateway.local.group(group) ?? { group, deadLetterTopic: null });
  if (group === TOOLS_GROUP || topic === letters) return false;
  const fields = { event: 'remoting.message_too_large', group, topic };
  logger.warn(fields, 'A body is too large to expand for the consumer, so it is a dead letter');
  return true;
}

/**
 * The Java client stops decoding at a damaged body, and saves an offset past the whole answer. So the answer ends with such
 * a body, unmarked. One that is too large to expand comes alone.
 *
 * @returns none if the first is too large, and cannot be verified
 */
async function verified(records: Uint8Array, { bodies }: Environment): Promise<Uint8Array> {
  const compressed = compressedIn(records);
  if (compressed.length === 0) return records;
  // `fit` has failed to expand it. Go, C++ and older Java clients read only zlib.
  if (compressed.some(isForeignBody)) return new Uint8Array(0);
  const { validCount, isNextDamaged } = await bodies.check(compressed.map(({ body }) => body));
  const next = compressed[validCount];
  if (next === undefined) return records;
  const before = records.subarray(0, next.at);
  if (isNextDamaged) return concatBytes([before, unmarkedAt(records, next.at)]);
  // The bodies before it may have used up room or time, so the next pull tries again.
  if (before.length > 0) return before;
  const verdict = await verifyZlib(next.body);
  if (verdict === 'damaged') return unmarkedAt(records, 0);
  return records.subarray(0, verdict === 'valid' ? next.sizeBytes : 0);
}

interface Compressed extends Pick<StoredMessage, 'body' | 'sysFlag'> {
  /** The place and size of its record. */
  readonly at: number;
  readonly sizeBytes: number;
}

/** Runs on every pull, so it does not decode the records. */
function compressedIn(records: Uint8Array): readonly Compressed[] {
  const view = viewOf(records);
  const compressed: Compressed[] = [];
  for (const at of startsOf(records)) {
    const sysFlag = view.getInt32(at + SYS_FLAG_AT);
    if (!isBodyCompressed({ sysFlag })) continue;
    const { bodyAt, bodySizeBytes, sizeBytes } = messageLayoutAt(view, at);
    const body = records.subarray(bodyAt, bodyAt + bodySizeBytes);
    compressed.push({ at, sizeBytes, body, sysFlag });
  }
  return compressed;
}

function isForeignBody(compressed: Compressed): boolean {
  return isForeign(compressed, 'classic');
}

const layout = emptyLayout();

function startsOf(records: Uint8Array): readonly number[] {
  const view = viewOf(records);
  const starts: number[] = [];
  for (let at = 0; at < records.length; at += messageLayoutAt(view, at, layout).sizeBytes)
    starts.push(at);
  return starts;
}

/** Where the next pull begins if the client gets only this many records. */
function offsetAfter({ nextOffset, records }: Pulled, count: number): QueueOffset {
  const at = startsOf(records)[count];
  return at === undefined
    ? nextOffset
    : QueueOffset(readU64(viewOf(records), at + QUEUE_OFFSET_AT));
}

function unmarkedAt(records: Uint8Array, at: number): Uint8Array {
  return encodePlacedRecord(unmarked(decodeMessageRecord(records, at)));
}
