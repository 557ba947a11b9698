/**
 * The file `founding` of a node that joined its group later. It holds the store uuid for which the join token was
 * used and, once the node is admitted, the group's founding membership, which applies until the first config entry.
 * A founder has no such file: it gets the membership from its settings at each start.
 *
 *     magic u32 | version u32 | body size u32 | CRC-32 of the body u32 | protobuf
 *
 * It is written twice, atomically: with the uuid before the token is used, so that a crash does not waste the
 * token, and with the group before the first byte of the log. It never changes afterwards.
 */
import { viewOf } from '../../../base/bytes.ts';
import { crc32 } from '../../../base/crc32.ts';
import { CorruptionError, FatalError } from '../../../base/errors.ts';
import type { Disk } from '../../../io/disk.ts';
import { orNull } from '../../../protocol/requests/call-fields.ts';
import { ByteReader, ByteWriter } from '../../../protocol/wire/protobuf-bytes.ts';
import {
  field,
  list,
  MessageShape,
  message,
  nodeId,
  text,
  u64,
  type ValueOf,
} from '../../../protocol/wire/record-fields.ts';

const group = {
  clusterId: field(1, text),
  groupId: field(2, text),
  segmentSizeBytes: field(3, u64),
  founders: field(4, list({ nodeId: field(1, nodeId), raftAddress: field(2, text) })),
};
const founding = {
  nodeId: field(1, nodeId),
  /** The uuid is minted before the token is used. */
  storeUuid: field(2, text),
  /** null until the node is admitted. */
  group: field(3, orNull(message(group))),
};

export type BootstrapRecord = ValueOf<typeof founding>;
export type BootstrapGroup = ValueOf<typeof group>;

/** `MQF1`. */
const MAGIC = 0x4d514631;
const MAGIC_AT = 0;
const VERSION_AT = MAGIC_AT + 4;
const BODY_SIZE_AT = VERSION_AT + 4;
const BODY_CRC_AT = BODY_SIZE_AT + 4;
const BOOTSTRAP_HEADER_SIZE_BYTES = BODY_CRC_AT + 4;
const VERSION = 1;
const FILE_NAME = 'founding';

const shape = new MessageShape(founding);

/** null if the node is a founder, or has no store yet. @throws FatalError if the file cannot be decoded */
export async function readBootstrapRecord(
  disk: Disk,
  directory: string,
): Promise<BootstrapRecord | null> {
  const path = `${directory}/${FILE_NAME}`;
  const sizeBytes = await disk.sizeOf(path);
  if (sizeBytes === null) return null;
  const bytes = await disk.read(path, 0, sizeBytes);
  const decoded = decodeBootstrapRecord(bytes);
  if (decoded !== null) return decoded;
  throw new FatalError(
    'identityRefused',
    `Cannot start: ${path} is damaged, so the founding members of the broker group are ` +
      'unknown. Restore the file from a backup, or replace the node with one that has a ' +
      'new id',
  );
}

/** The file is durable when this resolves. */
export function writeBootstrapRecord(
  disk: Disk,
  directory: string,
  value: BootstrapRecord,
): Promise<void> {
  return disk.writeFile(`${directory}/${FILE_NAME}`, encodeBootstrapRecord(value));
}

export function encodeBootstrapRecord(value: BootstrapRecord): Uint8Array {
  const writer = new ByteWriter('call');
  shape.writeFields(writer, value);
  const body = writer.take();
  const bytes = new Uint8Array(BOOTSTRAP_HEADER_SIZE_BYTES + body.length);
  const view = viewOf(bytes);
  view.setUint32(MAGIC_AT, MAGIC);
  view.setUint32(VERSION_AT, VERSION);
  view.setUint32(BODY_SIZE_AT, body.length);
  view.setUint32(BODY_CRC_AT, crc32(body));
  bytes.set(body, BOOTSTRAP_HEADER_SIZE_BYTES);
  return bytes;
}

/** null unless the bytes are a `founding` file of this version. */
export function decodeBootstrapRecord(bytes: Uint8Array): BootstrapRecord | null {
  if (bytes.length < BOOTSTRAP_HEADER_SIZE_BYTES) return null;
  const view = viewOf(bytes);
  const body = bytes.subarray(BOOTSTRAP_HEADER_SIZE_BYTES);
  const isWhole =
    view.getUint32(MAGIC_AT) === MAGIC &&
    view.getUint32(VERSION_AT) === VERSION &&
    view.getUint32(BODY_SIZE_AT) === body.length &&
    view.getUint32(BODY_CRC_AT) === crc32(body);
  if (!isWhole) return null;
  try {
    const reader = new ByteReader(Buffer.from(body), 0, body.length, 'call');
    return shape.readFields(reader, body.length) as BootstrapRecord;
  } catch (error) {
    if (!(error instanceof CorruptionError)) throw error;
    return null;
  }
}
