/**
 * Converts a gRPC message for the broker. It checks only what is specific to this protocol: message types, digests and
 * encodings. The leader validates the rest.
 */
import { hash } from 'node:crypto';
import { crc32 } from '../../../base/crc32.ts';
import { DIGEST_TYPE, ENCODING, MESSAGE_TYPE } from '../../../protocol/grpc-v2/enums.ts';
import { NANOS_PER_MS, wireTimeToMs } from '../../../protocol/grpc-v2/time.ts';
import type { Digest, SystemProperties, WireMessage } from '../../../protocol/grpc-v2/types.ts';
import type { OutgoingMessage } from '../../common/broker-api.ts';
import { MESSAGE_LIMITS } from '../../common/limits/messages.ts';
import { hasControlCharacter } from '../../common/names.ts';
import { bornHostOf } from './addresses.ts';
import type { Caller } from './caller.ts';
import { storageName } from './resource-names.ts';
import { CODE, StatusError } from './status-codes.ts';

const NO_FIELDS = {};
const KNOWN_TYPES: ReadonlySet<number> = new Set(Object.values(MESSAGE_TYPE));

/** @throws StatusError */
export function toOutgoingMessage(
  message: WireMessage,
  caller: Caller,
  nowMs: number,
): OutgoingMessage {
  const system = message.systemProperties;
  if (system === null) {
    throw new StatusError(
      CODE.illegalMessageId,
      'The message has no system properties, hence no id',
    );
  }
  refuseUnlessServed(system);
  const deliverAtMs = deliverAtMsOf(system);
  refuseUnlessDigestMatches(system.bodyDigest, message.body);
  const outgoing = {
    topic: storageName(message.topic, caller.namespace),
    messageId: system.messageId,
    body: message.body,
    bodyEncoding: encodingOf(system.bodyEncoding),
    tag: system.tag,
    keys: system.keys,
    userProperties: message.userProperties,
    bornTimestampMs: bornTimestampMs(system, nowMs),
    bornHost: bornHostOf(system.bornHost, caller.peer),
    traceContext: system.traceContext,
  };
  // No spreads: this runs for every message, and V8 builds such a literal on a slow path.
  const { messageGroup } = system;
  if (messageGroup !== null) Object.assign(outgoing, { messageGroup });
  if (deliverAtMs !== null) Object.assign(outgoing, { deliverAtMs });
  return Object.assign(outgoing, transactionOf(system), priorityOf(system), liteTopicOf(system));
}

/**
 * The fields decide the type, as in RocketMQ; only TRANSACTION is taken from `message_type` alone.
 */
function refuseUnlessServed(system: SystemProperties): void {
  refuseUnlessGroupIsLegal(system);
  const declared = system.messageType;
  if (KNOWN_TYPES.has(declared)) return;
  const why = `The message type ${declared} is unknown; send type NORMAL`;
  throw new StatusError(CODE.messagePropertyConflictWithType, why);
}

function liteTopicOf({ liteTopic, messageType }: SystemProperties): { liteTopic?: string } {
  if (liteTopic !== null) return { liteTopic };
  if (messageType !== MESSAGE_TYPE.lite) return NO_FIELDS;
  throw new StatusError(CODE.illegalLiteTopic, 'A LITE message requires a lite topic');
}

/** The Node client sends priority 0 with type NORMAL, which is a NORMAL message. */
function priorityOf({ messageType, priority }: SystemProperties): { readonly priority?: number } {
  if (priority === null) {
    if (messageType !== MESSAGE_TYPE.priority) return NO_FIELDS;
    throw new StatusError(
      CODE.messagePropertyConflictWithType,
      'A PRIORITY message requires a priority',
    );
  }
  if (priority < 0) {
    throw new StatusError(CODE.badRequest, `The priority is ${priority}; it must be 0 or higher`);
  }
  return priority === 0 && messageType === MESSAGE_TYPE.normal ? NO_FIELDS : { priority };
}

function transactionOf(
  system: SystemProperties,
): Pick<OutgoingMessage, 'isTransactional' | 'firstCheckAfterMs'> {
  if (system.messageType !== MESSAGE_TYPE.transaction) return NO_FIELDS;
  const duration = system.orphanedTransactionRecoveryDuration;
  if (duration === null) return { isTransactional: true };
  const firstCheckAfterMs = wireTimeToMs(duration);
  if (firstCheckAfterMs !== null) return { isTransactional: true, firstCheckAfterMs };
  throw new StatusError(
    CODE.badRequest,
    'The delay of the first transaction check is out of range',
  );
}

function refuseUnlessGroupIsLegal({ messageGroup, messageType }: SystemProperties): void {
  if (messageGroup === null) {
    if (messageType !== MESSAGE_TYPE.fifo) return;
    throw new StatusError(CODE.illegalMessageGroup, 'A FIFO message requires a message group');
  }
  const sizeBytes = Buffer.byteLength(messageGroup);
  const sizeBytesMax = MESSAGE_LIMITS.messageGroupSizeBytesMax;
  if (messageGroup.trim() === '' || sizeBytes > sizeBytesMax || hasControlCharacter(messageGroup)) {
    throw new StatusError(
      CODE.illegalMessageGroup,
      `The message group has ${sizeBytes} bytes; 1 to ${sizeBytesMax} without control characters are allowed`,
    );
  }
}

/** The end of the year 9999, the last that protobuf knows. */
const WIRE_SECONDS_MAX = 253_402_300_799;

/** Rounds up to a millisecond, so that delivery is never early. */
function deliverAtMsOf({ deliveryTimestamp, messageType }: SystemProperties): number | null {
  if (deliveryTimestamp === null) {
    if (messageType !== MESSAGE_TYPE.delay) return null;
    const message = 'A DELAY message requires a delivery timestamp';
    throw new StatusError(CODE.illegalDeliveryTime, message);
  }
  const { seconds } = deliveryTimestamp;
  // The Python client sends as seconds whatever it is given, and its documentation says milliseconds.
  if (seconds > WIRE_SECONDS_MAX && Number.isSafeInteger(seconds)) return seconds;
  const ms = wireTimeToMs(deliveryTimestamp);
  if (ms === null) {
    throw new StatusError(CODE.illegalDeliveryTime, 'The delivery timestamp is out of range');
  }
  return deliveryTimestamp.nanos % NANOS_PER_MS === 0 ? ms : ms + 1;
}

function encodingOf(encoding: number): 'identity' | 'gzip' {
  if (encoding === ENCODING.identity || encoding === ENCODING.unspecified) return 'identity';
  if (encoding === ENCODING.gzip) return 'gzip';
  throw new StatusError(CODE.badRequest, `The body encoding ${encoding} is unknown`);
}

function bornTimestampMs(system: SystemProperties, nowMs: number): number {
  if (system.bornTimestamp === null) return nowMs;
  const ms = wireTimeToMs(system.bornTimestamp);
  if (ms === null) throw new StatusError(CODE.badRequest, 'The born timestamp is out of range');
  return ms;
}

/** A digest is optional; a wrong one means the body was damaged on its way. */
function refuseUnlessDigestMatches(digest: Digest | null, body: Uint8Array): void {
  if (digest === null || digest.checksum === '') return;
  const expected = digestsOf(digest.type, body);
  if (expected.length === 0 || expected.includes(digest.checksum.toUpperCase())) return;
  throw new StatusError(
    CODE.badRequest,
    `The body does not match its digest ${digest.checksum}: it was corrupted in transit. Send it again`,
  );
}

/** Every spelling in use, in upper case; none for a type that we do not know. */
function digestsOf(type: number, body: Uint8Array): readonly string[] {
  switch (type) {
    case DIGEST_TYPE.md5:
      return [hash('md5', body).toUpperCase()];
    case DIGEST_TYPE.sha1:
      return [hash('sha1', body).toUpperCase()];
    case DIGEST_TYPE.crc32: {
      // Node writes the checksum in decimal; Java, Go and C# in hex; Python and C++ in eight hex digits.
      const hex = crc32(body).toString(16).toUpperCase();
      return [crc32(body).toString(), hex, hex.padStart(8, '0')];
    }
    default:
      return [];
  }
}
