/**
 * Frames between replicas: docs/format/peer-protocol.md, schema in proto/mqraft/peer.proto.
 *
 * Entries travel as the bytes that are on every disk and are never encoded again; their descriptors
 * are read from their own headers. Whatever a peer sends is either a frame that holds together or a
 * problem in words; no input throws.
 */
import { totalSizeBytes } from '../../base/bytes.ts';
import { crc32OfRange, crc32OfU32 } from '../../base/crc32.ts';
import { CorruptionError } from '../../base/errors.ts';
import { Term } from '../../base/units.ts';
import type { EntryId } from '../../raft/entry.ts';
import type { Message } from '../../raft/messages.ts';
import { crcOverEntry } from '../log/entry-codec.ts';
import { membershipsIn } from '../log/membership-codec.ts';
import { CodecError, messageCodec } from '../schema.ts';
import { ByteReader, ByteWriter, FIXED_32, SIZED, VARINT } from '../wire/protobuf-bytes.ts';
import { isAppendMessage, readAppendBody, writeAppendBody } from './peer-appends.ts';
import { type ReceivedEntry, readEntries } from './peer-entries.ts';
import {
  areCounts,
  readEntryId,
  readMessage,
  type WireMessage,
  wireMessage,
} from './peer-messages.ts';

export type { ReceivedEntry } from './peer-entries.ts';

export const PEER_PROTOCOL_VERSION = 2;

/** Who a node is and what it assumes; both ends must agree on all but the node's own part. */
export interface PeerIdentity {
  readonly protocolVersion: number;
  readonly clusterId: string;
  readonly groupId: string;
  /** Decoded: fit to be a NodeId. */
  readonly nodeId: string;
  readonly storeUuid: string;
  readonly bootCount: number;
  /** What this start of the store was called, then those before it; the oldest are forgotten. */
  readonly bootIds: readonly string[];
  /** Durable at the sender, as is `last`: what it said in an earlier life is not above them. */
  readonly term: Term;
  readonly last: EntryId;
  readonly segmentSizeBytes: number;
  /** The config entry that brought the membership in force; 0: the group's founding. */
  readonly membershipIndex: number;
  /** Of that membership, sorted. */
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
      /** Of an appendRequest; empty for all else. */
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

interface WireIdentity {
  readonly protocolVersion: number;
  readonly clusterId: string;
  readonly groupId: string;
  readonly nodeId: string;
  readonly storeUuid: string;
  readonly bootCount: number;
  readonly bootIds: readonly string[];
  readonly term: number;
  readonly last: { readonly term: number; readonly index: number } | null;
  readonly segmentSizeBytes: number;
  readonly membershipIndex: number;
  readonly voters: readonly string[];
  readonly raftAddress: string;
  readonly grpcAddress: string;
  readonly httpAddress: string;
}

/** Exactly one member is present, here or among the messages. */
interface WireBody extends WireMessage {
  readonly hello?: { readonly from: WireIdentity | null; readonly toNodeId: string };
  readonly welcome?: WireIdentity;
  readonly refused?: { readonly code: string; readonly sentence: string };
}

const bodyCodec = messageCodec<WireBody>('mqraft.PeerBody');
const COPIED_SIZE_BYTES_MAX = 8_192;
/** Of each text in an identity: refusals repeat them to the other side and to the log. */
const TEXT_LENGTH_MAX = 256;
/** Receivers keep it for ever, of each member. */
const STORE_UUID_LENGTH_MAX = 36;
const BOOT_ID_COUNT_MAX = 64;
const VOTER_COUNT_MAX = 64;
const SENTENCE_LENGTH_MAX = 4096;

/** The fields of `mqraft.PeerFrame`. */
const FRAME_TAG = {
  sequence: 1 * 8 + VARINT,
  crc: 2 * 8 + FIXED_32,
  body: 3 * 8 + SIZED,
  entries: 4 * 8 + SIZED,
} as const;
const head = new ByteWriter();

/**
 * @param entries the bytes of an appendRequest's entries, in order
 * @returns the frame in pieces: a head, then the entries themselves, which are not copied
 */
export function peerFramePieces(
  sequence: number,
  content: PeerContent,
  entries: readonly Uint8Array[],
): readonly Uint8Array[] {
  head.begin();
  head.varint(FRAME_TAG.sequence);
  head.varint(sequence);
  head.varint(FRAME_TAG.crc);
  const crcAt = head.sizeBytes;
  head.fixed32(0);
  head.varint(FRAME_TAG.body);
  const bodyFrom = writeBody(content);
  const bodyTo = head.sizeBytes;
  head.varint(FRAME_TAG.entries);
  head.varint(totalSizeBytes(entries));
  const bytes = head.take();
  let crc = crc32OfRange(bytes, bodyFrom, bodyTo, crcOfSequence(sequence));
  for (const entry of entries) crc = crcOverEntry(entry, crc);
  bytes.writeUInt32LE(crc, crcAt);
  return [bytes, ...entries];
}

/** @returns where the body begins, behind its size */
function writeBody(content: PeerContent): number {
  if (content.kind === 'message' && isAppendMessage(content.message)) {
    const start = head.beginMessage();
    writeAppendBody(head, content.message);
    return start + head.endMessage(start);
  }
  const body = bodyCodec.encode(bodyOf(content));
  head.bytes(body);
  return head.sizeBytes - body.length;
}

export function encodePeerFrame(...frame: Parameters<typeof peerFramePieces>): Uint8Array {
  return Buffer.concat(peerFramePieces(...frame));
}

/** Large entries are views of `bytes`, so the caller must not write to them again. */
export function decodePeerFrame(bytes: Uint8Array, expectedSequence: number): DecodedFrame {
  const buffer = Buffer.isBuffer(bytes)
    ? bytes
    : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  try {
    return readFrame(buffer, readFields(buffer), expectedSequence);
  } catch (error) {
    if (error instanceof CodecError) return problem(error.message);
    if (!(error instanceof CorruptionError)) throw error;
    return problem(`Cannot decode mqraft.PeerFrame: ${error.message}`);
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
  const content = contentOf(bytes, bodyFrom, bodyTo);
  if (content === null) return problem(`frame ${frame.sequence} has no valid content`);
  if (content.kind !== 'message' || content.message.kind !== 'appendRequest') {
    if (entriesTo > entriesFrom) return problem(`frame ${frame.sequence} has stray entries`);
    return { kind: 'frame', content, entries: [] };
  }
  const entries = readEntries(keptBytes(bytes, entriesFrom, entriesTo), content.message.prev);
  if (typeof entries === 'string') return problem(entries);
  const lastTerm = entries.at(-1)?.desc.term ?? content.message.prev.term;
  if (lastTerm > content.message.term) return problem('an entry is of a later term than its frame');
  const decoded = membershipsIn(entries);
  if (decoded.kind === 'problem') return decoded;
  const { kind, term, prev, commitIndex } = content.message;
  const message = {
    kind,
    term,
    prev,
    commitIndex,
    entries: entries.map((entry) => entry.desc),
    memberships: decoded.memberships,
  };
  return { kind: 'frame', content: { kind: 'message', message }, entries };
}

/** Entries live on in the cache of the log, where they must not hold a much larger buffer of a socket (H32). */
function keptBytes({ buffer, byteOffset }: Buffer, from: number, to: number): Uint8Array {
  // Never a Buffer, whose `slice` does not copy.
  const entries = new Uint8Array(buffer, byteOffset + from, to - from);
  const fillsBuffer = to - from > COPIED_SIZE_BYTES_MAX && 2 * (to - from) > buffer.byteLength;
  return fillsBuffer ? entries : entries.slice();
}

function contentOf(bytes: Buffer, from: number, to: number): PeerContent | null {
  const message = readAppendBody(new ByteReader(bytes, from, to, 'call'), to);
  if (message !== null) return { kind: 'message', message };
  return readBody(bodyCodec.decode(bytes.subarray(from, to)));
}

function problem(words: string): DecodedFrame {
  return { kind: 'problem', problem: words };
}

function crcOfSequence(sequence: number): number {
  return crc32OfU32(sequence >>> 0, crc32OfU32(Math.floor(sequence / 2 ** 32)));
}

function bodyOf(content: PeerContent): WireBody {
  switch (content.kind) {
    case 'hello':
      return {
        hello: { from: wireIdentity(content.hello.from), toNodeId: content.hello.toNodeId },
      };
    case 'welcome':
      return { welcome: wireIdentity(content.from) };
    case 'refused':
      return { refused: { code: content.code, sentence: content.sentence } };
    case 'message':
      return wireMessage(content.message);
  }
}

function wireIdentity(identity: PeerIdentity): WireIdentity {
  const { addresses, ...rest } = identity;
  return {
    ...rest,
    raftAddress: addresses.raft,
    grpcAddress: addresses.grpc,
    httpAddress: addresses.http,
  };
}

function readBody(body: WireBody): PeerContent | null {
  if (body.hello) {
    const { toNodeId } = body.hello;
    const from = areShort(toNodeId) ? readIdentity(body.hello.from) : null;
    return from && { kind: 'hello', hello: { from, toNodeId } };
  }
  if (body.welcome) {
    const from = readIdentity(body.welcome);
    return from && { kind: 'welcome', from };
  }
  if (body.refused) {
    const { code, sentence } = body.refused;
    return { kind: 'refused', code, sentence: sentence.slice(0, SENTENCE_LENGTH_MAX) };
  }
  const message = readMessage(body);
  return message && { kind: 'message', message };
}

function readIdentity(wire: WireIdentity | null): PeerIdentity | null {
  if (!wire || !areCounts(wire.bootCount, wire.segmentSizeBytes, wire.membershipIndex)) {
    return null;
  }
  // Absent in earlier versions of the protocol, which must be understood to be refused in words.
  const last = readEntryId(wire.last ?? { term: 0, index: 0 });
  if (last === null || !areCounts(wire.term) || last.term > wire.term) return null;
  if (wire.bootIds.length > Math.min(wire.bootCount, BOOT_ID_COUNT_MAX)) return null;
  if (wire.protocolVersion === PEER_PROTOCOL_VERSION && wire.bootIds.length === 0) return null;
  if (!wire.bootIds.every((id) => /^[0-9a-f]{16}$/.test(id))) return null;
  const { clusterId, groupId, nodeId, storeUuid, raftAddress, grpcAddress, httpAddress } = wire;
  if (!areShort(clusterId, groupId, nodeId) || storeUuid.length > STORE_UUID_LENGTH_MAX)
    return null;
  // The rule of NodeId(), which asserts and is therefore not for what others send.
  if (!/^[A-Za-z0-9_-]{1,64}$/.test(nodeId)) return null;
  if (wire.voters.length > VOTER_COUNT_MAX) return null;
  if (!areShort(raftAddress, grpcAddress, httpAddress, ...wire.voters)) return null;
  return {
    protocolVersion: wire.protocolVersion,
    clusterId,
    groupId,
    nodeId,
    storeUuid,
    bootCount: wire.bootCount,
    bootIds: [...wire.bootIds],
    term: Term(wire.term),
    last,
    segmentSizeBytes: wire.segmentSizeBytes,
    membershipIndex: wire.membershipIndex,
    voters: [...wire.voters],
    addresses: { raft: raftAddress, grpc: grpcAddress, http: httpAddress },
  };
}

function areShort(...texts: readonly string[]): boolean {
  return texts.every((text) => text.length <= TEXT_LENGTH_MAX);
}
