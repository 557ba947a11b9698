/**
 * Frames between replicas: docs/format/peer-protocol.md, schema in proto/mqraft/peer.proto.
 *
 * Entries travel as the bytes that are on every disk and are never encoded again; their descriptors are read from
 * their own headers. Decoding returns a valid frame or a description of the problem; no input throws.
 */
import { unreachable } from '../../base/assert.ts';
import { adjacentRuns, totalSizeBytes } from '../../base/bytes.ts';
import { crc32OfRange, crc32OfU32 } from '../../base/crc32.ts';
import { CorruptionError } from '../../base/errors.ts';
import { LogIndex, NODE_ID, Term } from '../../base/units.ts';
import type { EntryDesc, EntryId } from '../../raft/entry.ts';
import type { Message } from '../../raft/messages.ts';
import {
  crcOverEntries,
  decodeEntryHeader,
  isChainedTo,
  payloadProblem,
  storedSizeBytes,
} from '../log/entry-codec.ts';
import { membershipsIn } from '../log/membership-codec.ts';
import { CodecError } from '../schema.ts';
import { ByteReader, ByteWriter, FIXED_32, SIZED, VARINT } from '../wire/protobuf-bytes.ts';
import { MessageShape, type ValueOf } from '../wire/record-fields.ts';
import { requireValid } from './define-method.ts';
import { BODY_FIELDS, type IDENTITY_FIELDS } from './peer-messages.ts';

export const PEER_PROTOCOL_VERSION = 2;

/** A node's identity and its constants. Both ends must agree on the constants. */
export interface PeerIdentity {
  readonly protocolVersion: number;
  readonly clusterId: string;
  readonly groupId: string;
  /** A valid NodeId after decoding. */
  readonly nodeId: string;
  readonly storeUuid: string;
  readonly bootCount: number;
  /** The ids of this start of the store and of the latest earlier ones, newest first. */
  readonly bootIds: readonly string[];
  /** `term` and `last` are durable at the sender. No promise of an earlier start exceeds them. */
  readonly term: Term;
  readonly last: EntryId;
  readonly segmentSizeBytes: number;
  /** The config entry that brought the membership in force; 0: the group's founding. */
  readonly membershipIndex: number;
  /** The voters of that membership, sorted. */
  readonly voters: readonly string[];
  readonly addresses: { readonly raft: string; readonly grpc: string; readonly http: string };
}

export interface PeerHello {
  readonly from: PeerIdentity;
  readonly toNodeId: string;
}

export type PeerContent =
  | { readonly kind: 'hello'; readonly hello: PeerHello }
  | { readonly kind: 'welcome'; readonly from: PeerIdentity }
  | { readonly kind: 'refused'; readonly code: string; readonly sentence: string }
  | { readonly kind: 'message'; readonly message: Message };

export type DecodedFrame =
  | {
      readonly kind: 'frame';
      readonly content: PeerContent;
      /** The entries of an appendRequest; empty for other messages. */
      readonly entries: readonly ReceivedEntry[];
    }
  | { readonly kind: 'problem'; readonly problem: string };

/** A `mqraft.PeerFrame`, with the places of its bytes. */
interface FrameFields {
  readonly sequence: number;
  readonly crc: number;
  readonly bodyFrom: number;
  readonly bodyTo: number;
  readonly entriesFrom: number;
  readonly entriesTo: number;
}

type WireIdentity = ValueOf<typeof IDENTITY_FIELDS>;
type WireContent = ValueOf<typeof BODY_FIELDS>['content'];

const BODY = new MessageShape(BODY_FIELDS);
/** Receivers store each member's uuid permanently. */
const STORE_UUID_LENGTH_MAX = 36;
const BOOT_ID_COUNT_MAX = 64;
const VOTER_COUNT_MAX = 64;
const MESSAGE_LENGTH_MAX = 4096;

/** The fields of `mqraft.PeerFrame`. */
const FRAME_TAG = {
  sequence: 1 * 8 + VARINT,
  crc: 2 * 8 + FIXED_32,
  body: 3 * 8 + SIZED,
  entries: 4 * 8 + SIZED,
} as const;
const head = new ByteWriter('call');

/**
 * @param entries the bytes of an appendRequest's entries, in order
 * @returns the frame in pieces: a head, then the entries themselves, which are not copied
 */
export function peerFramePieces(
  sequence: number,
  content: PeerContent,
  entries: readonly Uint8Array[],
): readonly Uint8Array[] {
  // Old entries were read together, and thousands of them are one run.
  const runs = adjacentRuns(entries);
  head.begin();
  head.varint(FRAME_TAG.sequence);
  head.varint(sequence);
  head.varint(FRAME_TAG.crc);
  const crcAt = head.sizeBytes;
  head.fixed32(0);
  head.varint(FRAME_TAG.body);
  const start = head.beginMessage();
  BODY.writeFields(head, { content: wireContent(content) });
  const bodyFrom = start + head.endMessage(start);
  const bodyTo = head.sizeBytes;
  head.varint(FRAME_TAG.entries);
  head.varint(totalSizeBytes(runs));
  const bytes = head.take();
  let crc = crc32OfRange(bytes, bodyFrom, bodyTo, crcOfSequence(sequence));
  for (const run of runs) crc = crcOverEntries(run, crc);
  bytes.writeUInt32LE(crc, crcAt);
  return [bytes, ...runs];
}

export function encodePeerFrame(...frame: Parameters<typeof peerFramePieces>): Uint8Array {
  return Buffer.concat(peerFramePieces(...frame));
}

/** Large entries are views of `bytes`, so the caller must not write to them again. */
export function decodePeerFrame(bytes: Uint8Array, expectedSequence: number): DecodedFrame {
  const buffer = Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  let frame: FrameFields | null = null;
  try {
    frame = readFields(buffer);
    return readFrame(buffer, frame, expectedSequence);
  } catch (error) {
    if (!(error instanceof CorruptionError || error instanceof CodecError)) throw error;
    if (frame === null) return problem(`Cannot decode mqraft.PeerFrame: ${error.message}`);
    return problem(`frame ${frame.sequence} has no valid content: ${error.message}`);
  }
}

/** @throws CorruptionError */
function readFields(bytes: Buffer): FrameFields {
  const fields = { sequence: 0, crc: 0, bodyFrom: 0, bodyTo: 0, entriesFrom: 0, entriesTo: 0 };
  const reader = new ByteReader(bytes, 0, bytes.length, 'call');
  while (reader.at < bytes.length) {
    const tag = reader.varint();
    if (tag === FRAME_TAG.sequence) fields.sequence = reader.varint();
    else if (tag === FRAME_TAG.crc) fields.crc = reader.fixed32();
    else if (tag === FRAME_TAG.body) {
      fields.bodyFrom = reader.passOverSized();
      fields.bodyTo = reader.at;
    } else if (tag === FRAME_TAG.entries) {
      fields.entriesFrom = reader.passOverSized();
      fields.entriesTo = reader.at;
    } else reader.passOver(tag);
  }
  if (reader.at > bytes.length) throw new CorruptionError('The frame ends within a number');
  return fields;
}

function readFrame(bytes: Buffer, frame: FrameFields, expectedSequence: number): DecodedFrame {
  const { bodyFrom, bodyTo, entriesFrom, entriesTo } = frame;
  if (frame.sequence !== expectedSequence) {
    return problem(`frame ${frame.sequence} came instead of ${expectedSequence}`);
  }
  const bodyCrc = crc32OfRange(bytes, bodyFrom, bodyTo, crcOfSequence(frame.sequence));
  if (frame.crc !== crc32OfRange(bytes, entriesFrom, entriesTo, bodyCrc)) {
    return problem(`the CRC of frame ${frame.sequence} is wrong`);
  }
  const reader = new ByteReader(bytes, bodyFrom, bodyTo, 'call');
  // The shape makes values of its fields.
  const { content } = BODY.readFields(reader, bodyTo) as ValueOf<typeof BODY_FIELDS>;
  if (content.kind !== 'appendRequest') {
    if (entriesTo > entriesFrom) return problem(`frame ${frame.sequence} has stray entries`);
    return { kind: 'frame', content: contentOf(content), entries: [] };
  }
  const { kind, term, prev, commitIndex } = content;
  const entries = readEntries(keptBytes(bytes, entriesFrom, entriesTo), prev);
  if (typeof entries === 'string') return problem(entries);
  const lastTerm = entries.at(-1)?.desc.term ?? prev.term;
  if (lastTerm > term) return problem('an entry is of a later term than its frame');
  const decoded = membershipsIn(entries);
  if (decoded.kind === 'problem') return decoded;
  const { memberships } = decoded;
  const descs = entries.map((entry) => entry.desc);
  const message = { kind, term, prev, commitIndex, entries: descs, memberships };
  return { kind: 'frame', content: { kind: 'message', message }, entries };
}

/** Entries live on in the cache of the log, where they must not hold a much larger buffer of a socket (H32). */
function keptBytes({ buffer, byteOffset }: Buffer, from: number, to: number): Uint8Array {
  // Never a Buffer, whose `slice` does not copy.
  const entries = new Uint8Array(buffer, byteOffset + from, to - from);
  const fillsBuffer = 2 * (to - from) > buffer.byteLength;
  return fillsBuffer ? entries : entries.slice();
}

function problem(words: string): DecodedFrame {
  return { kind: 'problem', problem: words };
}

function crcOfSequence(sequence: number): number {
  return crc32OfU32(sequence >>> 0, crc32OfU32(Math.floor(sequence / 2 ** 32)));
}

function wireContent(content: PeerContent): WireContent {
  switch (content.kind) {
    case 'hello':
      return {
        kind: 'hello',
        from: wireIdentity(content.hello.from),
        toNodeId: content.hello.toNodeId,
      };
    case 'welcome':
      return { kind: 'welcome', ...wireIdentity(content.from) };
    case 'refused':
      return content;
    case 'message':
      return content.message;
    default:
      return unreachable(content);
  }
}

function contentOf(wire: Exclude<WireContent, { kind: 'appendRequest' }>): PeerContent {
  if (wire.kind === 'hello') {
    return { kind: 'hello', hello: { from: identityOf(wire.from), toNodeId: wire.toNodeId } };
  }
  if (wire.kind === 'welcome') {
    const { kind, ...identity } = wire;
    return { kind, from: identityOf(identity) };
  }
  if (wire.kind !== 'refused') return { kind: 'message', message: wire };
  return { ...wire, sentence: wire.sentence.slice(0, MESSAGE_LENGTH_MAX) };
}

function wireIdentity({ addresses, ...identity }: PeerIdentity): WireIdentity {
  return { ...identity, raft: addresses.raft, grpc: addresses.grpc, http: addresses.http };
}

function identityOf({ raft, grpc, http, ...wire }: WireIdentity): PeerIdentity {
  const { bootIds } = wire;
  const last = wire.last ?? { term: Term(0), index: LogIndex(0) };
  requireValid(last.term <= wire.term, "the peer's last entry is of a later term than the peer");
  requireValid(
    bootIds.length <= Math.min(wire.bootCount, BOOT_ID_COUNT_MAX) &&
      (bootIds.length > 0 || wire.protocolVersion !== PEER_PROTOCOL_VERSION) &&
      bootIds.every((id) => /^[0-9a-f]{16}$/.test(id)),
    "the peer's boot ids are invalid",
  );
  requireValid(NODE_ID.test(wire.nodeId), "the peer's node id is invalid");
  requireValid(wire.storeUuid.length <= STORE_UUID_LENGTH_MAX, "the peer's store uuid is too long");
  requireValid(wire.voters.length <= VOTER_COUNT_MAX, 'the peer names too many voters');
  return { ...wire, last, addresses: { raft, grpc, http } };
}

export interface ReceivedEntry {
  readonly desc: EntryDesc;
  /** Header, payload and padding; only the header for a filler. */
  readonly bytes: Uint8Array;
  readonly chainCrc: number;
}

/**
 * Checks the entries that arrive from a peer: header CRC, payload CRC, contiguity, and the chain from each to the
 * next. The receiver checks that the first one continues its own log.
 * @returns a description of the problem if the bytes are not entries that follow `prev`
 */
function readEntries(bytes: Uint8Array, prev: EntryId): ReceivedEntry[] | string {
  const entries: ReceivedEntry[] = [];
  let before = prev;
  let headerCrcBefore: number | null = null;
  for (let at = 0; at < bytes.length;) {
    const decoded = decodeEntryHeader(bytes, at);
    if (decoded.kind !== 'header') return `the entry after ${before.index} is bad: ${decoded.kind}`;
    const { desc, chainCrc, headerCrc } = decoded.header;
    if (desc.index !== before.index + 1) return `entry ${desc.index} follows ${before.index}`;
    if (desc.term < before.term) return `the term goes back at entry ${desc.index}`;
    const end = at + storedSizeBytes(desc);
    if (end > bytes.length) return `entry ${desc.index} is cut off`;
    const entryBytes = bytes.subarray(at, end);
    const bad = payloadProblem(entryBytes, desc);
    if (bad !== null) return `entry ${desc.index} is bad: ${bad}`;
    if (headerCrcBefore !== null && !isChainedTo(decoded.header, headerCrcBefore)) {
      return `the chain breaks at entry ${desc.index}`;
    }
    entries.push({ desc, bytes: entryBytes, chainCrc });
    before = desc;
    headerCrcBefore = headerCrc;
    at = end;
  }
  return entries;
}
