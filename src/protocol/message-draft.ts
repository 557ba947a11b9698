/**
 * A draft is a message record that has no place yet. The node that receives a send writes it once; the leader copies it
 * into a proposal and fills in the checksum, the queue, the store time and the store host.
 */
import { assert } from '../base/assert.ts';
import { writeBinary } from '../base/binary-string.ts';
import { type ByteBuilder, copyShort } from '../base/byte-builder.ts';
import { readU64, tryReadU64, viewOf, writeU64 } from '../base/bytes.ts';
import { PORT_MAX } from '../base/port.ts';
import { PhysicalOffset, QueueOffset } from '../base/units.ts';
import { formatHostAddress, type HostAddress, IPV4_SIZE_BYTES } from './message/host-address.ts';
import { makeKeyed } from './message/keyed-record.ts';
import type { ByteRange } from './message/message-index-fields.ts';
import { parseProperties } from './message/message-properties.ts';
import {
  BODY_CRC_AT,
  BORN_HOST_AT,
  BORN_TIMESTAMP_AT,
  bodyCrcOf,
  emptyLayout,
  encodeMessageRecord,
  FLAG_AT,
  MAGIC_AT,
  MESSAGE_MAGIC_V1,
  type MessageLayout,
  messageLayoutAt,
  QUEUE_ID_AT,
  QUEUE_OFFSET_AT,
  type StoredMessage,
  SYS_FLAG,
  SYS_FLAG_AT,
  TOTAL_SIZE_AT,
  writeHost,
} from './message/message-record.ts';

/** The queue id of a draft whose producer leaves the choice to the broker. */
export const ANY_QUEUE = 0xffff_ffff;

const PORT_SIZE_BYTES = 4;
export const NO_HOST = '0.0.0.0:0';
const BODY_LENGTH_SIZE_BYTES = 4;
/** The length of the topic, and that of the properties. */
const TEXT_LENGTHS_SIZE_BYTES = 1 + 2;
/** Reconsume times and the offset of a prepared transaction. Both are 0. */
const UNUSED_WORDS = 3;

/** The part of a draft before the body, shared by all drafts of one connection. @param bornHost must be valid */
export function draftHeadOf(bornHost: string): Uint8Array {
  const record = encodeMessageRecord({
    topic: '-',
    queueId: 0,
    queueOffset: QueueOffset(0),
    physicalOffset: PhysicalOffset(0),
    flag: 0,
    sysFlag: 0,
    bornTimestampMs: 0,
    bornHost,
    reconsumeTimes: 0,
    storeTimestampMs: 0,
    storeHost: NO_HOST,
    body: new Uint8Array(0),
    properties: new Map(),
  });
  return record.subarray(0, messageLayoutAt(viewOf(record), 0).bodyAt);
}

/** The properties that determine the route of a plain message. The byte range is that of its id. */
export interface PlainProperties extends ByteRange {
  readonly messageGroup: string | undefined;
  /** It has a region, which only the classic port adds. */
  readonly isClassic: boolean;
}

export interface DraftParts {
  readonly head: Uint8Array;
  readonly queueId: number;
  readonly bornTimestampMs: number;
  readonly body: Uint8Array;
  /** 0 leaves it to the leader. That is allowed only in a draft that the leader copies. */
  readonly bodyCrc: number;
  /** ASCII, at most 127 characters. */
  readonly topic: string;
  readonly properties: ByteRange & { readonly view: DataView };
  /** Further properties, which follow those. */
  readonly added: Pick<ByteBuilder, 'view' | 'length'>;
}

export function draftSizeOf({ head, body, topic, properties, added }: DraftParts): number {
  const textsSizeBytes = topic.length + properties.to - properties.from + added.length;
  return head.length + body.length + TEXT_LENGTHS_SIZE_BYTES + textsSizeBytes;
}

/** @returns where the draft ends */
export function writeDraft(
  bytes: Uint8Array,
  view: DataView,
  at: number,
  parts: DraftParts,
): number {
  const { head, body, topic, properties, added } = parts;
  const bodyAt = at + head.length;
  bytes.set(head, at);
  view.setUint32(at + TOTAL_SIZE_AT, draftSizeOf(parts));
  view.setUint32(at + BODY_CRC_AT, parts.bodyCrc);
  view.setUint32(at + QUEUE_ID_AT, parts.queueId);
  writeU64(view, at + BORN_TIMESTAMP_AT, parts.bornTimestampMs);
  view.setUint32(bodyAt - BODY_LENGTH_SIZE_BYTES, body.length);
  bytes.set(body, bodyAt);
  view.setUint8(bodyAt + body.length, topic.length);
  const topicEnd = writeBinary(bytes, bodyAt + body.length + 1, topic);
  const ownSizeBytes = properties.to - properties.from;
  view.setUint16(topicEnd, ownSizeBytes + added.length);
  const addedAt = topicEnd + 2 + ownSizeBytes;
  copyShort(properties.view, properties.from, view, topicEnd + 2, ownSizeBytes);
  copyShort(added.view, 0, view, addedAt, added.length);
  return addedAt + added.length;
}

/** Valid drafts that lie side by side. They are copied in one piece. */
export interface DraftRun {
  readonly view: DataView;
  readonly from: number;
  to: number;
  count: number;
  /** They were admitted by their once keys. */
  readonly isKeyed: boolean;
}

export function bodyOf(view: DataView, layout: MessageLayout): Uint8Array {
  return new Uint8Array(view.buffer, view.byteOffset + layout.bodyAt, layout.bodySizeBytes);
}

/** Checks every field before the body that the leader does not overwrite. */
export function hasValidHead(view: DataView, layout: MessageLayout, compressionFlags = 0): boolean {
  const { at, bodySizeBytes, storeTimestampAt } = layout;
  return (
    view.getUint32(at + MAGIC_AT) === MESSAGE_MAGIC_V1 &&
    (view.getInt32(at + SYS_FLAG_AT) & ~SYS_FLAG.bornHostIpv6) === compressionFlags &&
    tryReadU64(view, at + BORN_TIMESTAMP_AT) !== null &&
    view.getUint32(storeTimestampAt - PORT_SIZE_BYTES) <= PORT_MAX &&
    bodySizeBytes > 0
  );
}

/** Decodes a valid draft. The fields that the leader overwrites are 0. */
export function storedMessageOfDraft(view: DataView, layout: MessageLayout): StoredMessage {
  const { at, bodyAt, topicAt, propertiesAt } = layout;
  const bytes = Buffer.from(view.buffer, view.byteOffset, view.byteLength);
  const portAt = layout.storeTimestampAt - PORT_SIZE_BYTES;
  const ip = bytes.subarray(at + BORN_HOST_AT, portAt);
  const properties = parseProperties(bytes.toString('utf8', propertiesAt, at + layout.sizeBytes));
  assert(properties !== null, 'a valid draft has valid properties');
  return {
    topic: bytes.toString('latin1', topicAt, topicAt + layout.topicSizeBytes),
    queueId: 0,
    queueOffset: QueueOffset(0),
    physicalOffset: PhysicalOffset(0),
    flag: view.getInt32(at + FLAG_AT),
    sysFlag: view.getInt32(at + SYS_FLAG_AT),
    bornTimestampMs: readU64(view, at + BORN_TIMESTAMP_AT),
    bornHost: formatHostAddress({ ip, port: view.getUint32(portAt) }),
    storeTimestampMs: 0,
    storeHost: NO_HOST,
    reconsumeTimes: 0,
    body: bytes.subarray(bodyAt, bodyAt + layout.bodySizeBytes),
    properties,
  };
}

export interface DraftPlace extends Pick<StoredMessage, 'queueId' | 'storeTimestampMs'> {
  readonly queueOffset: number;
  readonly storeHost: HostAddress;
}

/** The records of the run take at most this much. */
export function placedSizeOf({ from, to, count }: DraftRun, storeHost: HostAddress): number {
  return to - from + count * (storeHost.ip.length - IPV4_SIZE_BYTES);
}

const placedLayout = emptyLayout();

/**
 * Writes the records of drafts whose store host is an IPv4 address. The first gets the queue offset of `place`.
 * @param recordsAt receives where each record begins
 * @returns where the last one ends
 */
export function writePlacedRun(
  { bytes, view }: { readonly bytes: Uint8Array; readonly view: DataView },
  from: number,
  run: DraftRun,
  place: DraftPlace,
  recordsAt: number[],
): number {
  const { buffer, byteOffset } = run.view;
  const { storeHost } = place;
  const growthBytes = storeHost.ip.length - IPV4_SIZE_BYTES;
  // With a longer store host, the copy leaves room in front, and each record then moves into it.
  let draftAt = from + run.count * growthBytes;
  bytes.set(new Uint8Array(buffer, byteOffset + run.from, run.to - run.from), draftAt);
  let at = from;
  for (let number = 0; number < run.count; number++) {
    const draft = messageLayoutAt(view, draftAt, placedLayout);
    if (view.getUint32(draftAt + BODY_CRC_AT) === 0)
      view.setUint32(draftAt + BODY_CRC_AT, bodyCrcOf(bodyOf(view, draft)));
    const shift = at - draftAt;
    const { reconsumeTimesAt, sizeBytes } = draft;
    if (shift !== 0) {
      bytes.copyWithin(at, draftAt, draft.storeTimestampAt);
      bytes.copyWithin(
        reconsumeTimesAt + shift + growthBytes,
        reconsumeTimesAt,
        draftAt + sizeBytes,
      );
    }
    view.setUint32(at + TOTAL_SIZE_AT, sizeBytes + growthBytes);
    view.setUint32(at + QUEUE_ID_AT, place.queueId);
    writeU64(view, at + QUEUE_OFFSET_AT, place.queueOffset + number);
    if (growthBytes > 0)
      view.setInt32(at + SYS_FLAG_AT, view.getInt32(at + SYS_FLAG_AT) | SYS_FLAG.storeHostIpv6);
    writeU64(view, draft.storeTimestampAt + shift, place.storeTimestampMs);
    const unusedAt = writeHost(view, draft.storeHostAt + shift, storeHost);
    for (let word = 0; word < UNUSED_WORDS; word++) view.setUint32(unusedAt + 4 * word, 0);
    recordsAt.push(at);
    at += run.isKeyed ? makeKeyed(bytes, view, at) : sizeBytes + growthBytes;
    draftAt += sizeBytes;
  }
  return at;
}

/** The answer to drafts has one receipt for each draft: queue id u32, queue offset u64, physical offset u64. */
export const DRAFT_RECEIPT = { queueOffsetAt: 4, physicalOffsetAt: 12, sizeBytes: 20 } as const;
/** This value in place of the queue id means that the draft was not stored. */
export const DECLINED = 0xffff_ffff;

/** Receipts that decline all drafts. */
export function declinedReceipts(count: number): Uint8Array {
  return new Uint8Array(count * DRAFT_RECEIPT.sizeBytes).fill(0xff);
}

/** The receipts of an answer in which every send has an outcome. */
export const NO_RECEIPTS = declinedReceipts(0);
