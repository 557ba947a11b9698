/**
 * Writes plain sends as drafts straight from their frames, and their answers straight from the receipts (ADR-15). No message
 * gets a promise or a decoded header. Other sends are decoded by sending.ts; both reach the batcher as they are read.
 */
import { nextTick } from 'node:process';
import { ByteBuilder } from '../../../base/byte-builder.ts';
import { indexOfByte, KnownText } from '../../../base/byte-scan.ts';
import { crc32OfRange } from '../../../base/crc32.ts';
import type { FrameRange } from '../../../base/frame-splitter.ts';
import { RepeatedText } from '../../../base/repeated-text.ts';
import { knownHostAddress } from '../../../protocol/message/host-address.ts';
import type { ByteRange } from '../../../protocol/message/message-index-fields.ts';
import {
  formatProperties,
  MESSAGE_PROPERTY,
  VALUE_END_BYTE,
} from '../../../protocol/message/message-properties.ts';
import { bodyCrcOf } from '../../../protocol/message/message-record.ts';
import { REGION, REGION_PROPERTY } from '../../../protocol/message-contents.ts';
import {
  ANY_QUEUE,
  type DraftParts,
  draftHeadOf,
  draftSizeOf,
  writeDraft,
} from '../../../protocol/message-draft.ts';
import type { SortedFields } from '../../../protocol/remoting/object-fields.ts';
import { PlainReceiptWriter } from '../../../protocol/remoting/plain-receipt.ts';
import { PlainSendReader } from '../../../protocol/remoting/plain-send.ts';
import { onTopic } from '../../../protocol/security/access.ts';
import type { FrameConnection } from '../../../rpc/frame-connection.ts';
import {
  BrokerError,
  type CallContext,
  type DraftedSend,
  type EncodedSend,
  type SendResult,
} from '../../common/broker-api.ts';
import { NEVER } from '../../common/call-scope.ts';
import { roomForDraft } from '../../common/drafts.ts';
import { NAME_LIMITS } from '../../common/limits/metadata.ts';
import { JOINT_CALLS } from '../../common/limits/produce.ts';
import { senderOf } from '../../common/message-identity.ts';
import { type PlainProperties, plainPropertiesOfClient } from '../../common/plain-properties.ts';
import { NO_LISTENER, type SendTimes } from '../sessions/sent-receipts.ts';
import { admitted, requestNameOf } from './dispatch.ts';
import type { Environment, Handler, Peer } from './environment.ts';
import { signatureOfFields } from './frame-signature.ts';
import { REMOTING_LIMITS } from './limits.ts';
import { hostDigitsOf } from './place-id.ts';
import { type ProducerConnection, suffixOf } from './repeated-sends.ts';
import { isRetryTopic } from './send-back.ts';
import { answerToSend, clientIdOf } from './sending.ts';

/** Java and Go clients add this property to each message. It is not stored. */
const WAIT_PROPERTY = new KnownText('WAIT\x01');
const SEND = { kind: 'send' };

/** What the drafts of one connection share. */
export class Producer {
  readonly connection: FrameConnection;
  readonly recipient: ProducerConnection;
  readonly peer: Peer;
  /** Decodes a frame that was taken, and answers it with the handler. */
  readonly answerWith: (frame: FrameRange, handler: Handler) => void;
  #head: Uint8Array | null = null;
  #group: string | null = null;
  #suffix = '';
  #added: Uint8Array = new Uint8Array(0);
  /** The client id for the producer group in the last call of {@link addedFor}. */
  clientId = '';

  constructor(
    connection: FrameConnection,
    peer: Peer,
    recipient: ProducerConnection,
    answerWith: Producer['answerWith'],
  ) {
    this.connection = connection;
    this.recipient = recipient;
    this.peer = peer;
    this.answerWith = answerWith;
  }

  /** null: no record can hold the address. */
  get head(): Uint8Array | null {
    if (this.#head === null && knownHostAddress(this.peer.address) !== null)
      this.#head = draftHeadOf(this.peer.address);
    return this.#head;
  }

  /** The properties that the broker adds to the messages of this producer group. @param suffix ends the client id */
  addedFor(group: string, suffix: string): Uint8Array {
    if (group === this.#group && suffix === this.#suffix) return this.#added;
    this.clientId = clientIdOf(group, this.peer.address) + suffix;
    const sender = senderOf(this.clientId);
    const added = new Map<string, string>().set(MESSAGE_PROPERTY.sender, sender);
    this.#added = new TextEncoder().encode(formatProperties(added.set(REGION_PROPERTY, REGION)));
    this.#group = group;
    this.#suffix = suffix;
    return this.#added;
  }
}

interface PlainSend extends EncodedSend, SendTimes {
  /** Position of the id within the draft. */
  readonly id: ByteRange;
  /** Holds the draft, from `draftAt` on. */
  readonly block: DataView;
  readonly draftAt: number;
  readonly producer: Producer;
  readonly frame: FrameRange;
  /** null: nobody waits for an answer. */
  readonly opaque: number | null;
  readonly turn: number;
}

interface Caller extends Pick<CallContext, 'authorizedUsers'> {
  readonly user: string | undefined;
}

const ANYBODY: Caller = { user: undefined, authorizedUsers: undefined };
const NO_CHECKS: DraftedSend['firstChecks'] = [];

export class PlainSends {
  readonly #environment: Environment;
  readonly #reader = new PlainSendReader();
  readonly #writer: PlainReceiptWriter;
  readonly #topicText = new RepeatedText();
  readonly #groupText = new RepeatedText();
  /** The answers that are not written yet, all for one connection. One commit usually answers many. */
  readonly #answers = new ByteBuilder();
  #answered: FrameConnection | null = null;
  #answeredCount = 0;

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#writer = new PlainReceiptWriter(hostDigitsOf(environment.storeHost), REGION);
  }

  /** @returns whether the frame is a plain send, which this class will settle at its connection */
  take(frame: FrameRange, view: DataView, producer: Producer): boolean {
    const reader = this.#reader;
    const { send } = this.#environment.gateway;
    if (send === undefined || !reader.read(frame, view)) return false;
    const { bodyAt, queueId, bornTimestampMs, properties } = reader;
    const { head } = producer;
    const topic = this.#topicText.read(view, reader.topicFrom, reader.topicTo);
    const bodySizeBytes = frame.to - bodyAt;
    if (head === null || bodySizeBytes === 0 || bodySizeBytes > JOINT_CALLS.sendSizeBytesMax)
      return false;
    if (topic.length > NAME_LIMITS.topicLengthMax || isRetryTopic(topic)) return false;
    const signed = this.#environment.access.isOn ? reader.sortedFields(frame) : null;
    endProperties(properties);
    const id = plainPropertiesOfClient(properties);
    if (id === null) return false;
    const body = new Uint8Array(view.buffer, view.byteOffset + bodyAt, bodySizeBytes);
    const parts = {
      head,
      queueId: queueId < 0 ? ANY_QUEUE : queueId,
      bornTimestampMs,
      body,
      bodyCrc: id.isAscii ? 0 : bodyCrcOf(body),
      topic,
      properties,
    };
    const caller = signed === null ? ANYBODY : this.#authorize(producer.peer, parts, signed);
    if (caller === null) return false;
    producer.recipient.onSend();
    const { quotas } = this.#environment;
    const { user } = caller;
    const refusal = quotas?.isOn ? quotas.takeSlots({ user, topic }, producer.peer.signal) : null;
    if (refusal !== null) {
      producer.answerWith(frame, () => Promise.reject(refusal));
      return true;
    }
    const idCrc = crc32OfRange(properties.bytes, id.from, id.to);
    const sight = producer.peer.latestSends.add(idCrc, bornTimestampMs, parts.body);
    const suffix = suffixOf(sight, this.#environment);
    const group = this.#groupText.read(view, reader.groupFrom, reader.groupTo);
    properties.append(producer.addedFor(group, suffix));
    send(this.#encode(frame, producer, parts, id, caller));
    return true;
  }

  /** null: the send may not be stored now. dispatch.ts has the rules confirmed, and then records and sends the refusal. */
  #authorize(peer: Peer, { topic, body }: DraftParts, signed: SortedFields): Caller | null {
    const { access } = this.#environment;
    const principal = access.principalOf(
      signatureOfFields(signed, body),
      peer.address,
      peer.certificate,
    );
    if (peer.seat.moveTo(principal) !== null) return null;
    const needs = [onTopic(topic, 'pub')];
    try {
      if (access.mode !== 'enforce') {
        access.require(principal, 'anyUser', { kind: requestNameOf(this.#reader.code) });
        access.require(principal, needs, SEND);
      } else if (access.objectionTo(principal, needs) === null)
        access.requireCurrent(principal, needs, 'any');
      else return null;
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return null;
    }
    const authorizedUser = access.authorizedUserOf(principal, needs);
    const user = principal.kind === 'user' ? principal.name : undefined;
    return { user, authorizedUsers: authorizedUser === null ? undefined : [authorizedUser] };
  }

  #encode(
    frame: FrameRange,
    producer: Producer,
    parts: DraftParts,
    { from, to, isAscii }: PlainProperties,
    { user, authorizedUsers }: Caller,
  ): PlainSend {
    const sizeBytes = draftSizeOf(parts);
    const { buffer, bytes, view, at: draftAt } = roomForDraft(sizeBytes);
    writeDraft(bytes, view, draftAt, parts);
    // The properties end where the draft ends.
    const propertiesAt = sizeBytes - parts.properties.length;
    const id = {
      from: propertiesAt + from,
      to: propertiesAt + to,
      messageGroup: undefined,
      isAscii,
      isClassic: true,
    };
    const arrivedAtMs = this.#environment.clock.monotonicMs();
    const queueId = parts.queueId === ANY_QUEUE ? undefined : parts.queueId;
    const { clientId } = producer;
    const context: CallContext = {
      deadlineAtMonotonicMs: arrivedAtMs + REMOTING_LIMITS.sendMs,
      signal: NEVER,
      authorizedUsers,
    };
    const send: PlainSend = {
      topic: parts.topic,
      drafts: new Uint8Array(buffer, draftAt, sizeBytes),
      drafted: {
        count: 1,
        clientId,
        queueId,
        isClassic: true,
        isOrdered: false,
        firstChecks: NO_CHECKS,
      },
      quotaUser: this.#environment.quotas?.isOn ? user : undefined,
      plainId: id,
      id,
      context,
      onResult: (result) => this.#answer(send, result),
      block: view,
      draftAt,
      producer,
      frame,
      opaque: this.#reader.isOneway ? null : this.#reader.opaque,
      turn: producer.peer.latestSends.turn,
      bornTimestampMs: parts.bornTimestampMs,
      arrivedAtMs,
    };
    return send;
  }

  #answer(send: PlainSend, result: SendResult): void {
    const { clock, told } = this.#environment;
    const { producer, opaque, id, draftAt } = send;
    const recipient = opaque === null ? NO_LISTENER : producer.recipient;
    const receipt = result instanceof Error ? undefined : result[0];
    const isUsual =
      receipt?.duplicate === false &&
      receipt.brokerGroup === undefined &&
      recipient.state !== 'cut';
    if (!isUsual || !told.tryTell(receipt.physicalOffset, send, recipient, clock.monotonicMs())) {
      settle(send, result);
      return;
    }
    if (this.#answered !== producer.connection) {
      if (this.#answered === null) nextTick(() => this.#flush(null));
      this.#flush(producer.connection);
    }
    this.#answeredCount++;
    if (opaque === null) return;
    const { queueId, queueOffset, physicalOffset } = receipt;
    const [ids, idFrom, idTo] = [send.block, draftAt + id.from, draftAt + id.to];
    const place = { opaque, queueId, queueOffset, physicalOffset, ids, idFrom, idTo };
    this.#writer.write(this.#answers, place);
  }

  #flush(next: FrameConnection | null): void {
    const [connection, count] = [this.#answered, this.#answeredCount];
    this.#answered = next;
    this.#answeredCount = 0;
    connection?.settleTaken(count, this.#answers.take());
  }
}

/** Decodes a send that has failed, may be a retry, or is stored in another broker group, and answers it. */
function settle(send: PlainSend, result: SendResult): void {
  const { producer, frame, arrivedAtMs, drafts, id, turn } = send;
  const messageId = Buffer.from(drafts.subarray(id.from, id.to)).toString();
  const outcome = result instanceof Error ? result : result.map((each) => ({ ...each, messageId }));
  producer.answerWith(frame, (request, peer, environment) =>
    answerToSend(request, peer, admitted(request, peer, environment), {
      outcome,
      arrivedAtMs,
      turn,
    }),
  );
}

/** Ends the last value, which some clients leave open, and removes `WAIT`. */
function endProperties(properties: ByteBuilder): void {
  if (properties.length === 0) return;
  if (properties.bytes[properties.length - 1] !== VALUE_END_BYTE) properties.u8(VALUE_END_BYTE);
  const { bytes, view, length } = properties;
  for (let at = 0; at < length; ) {
    const next = indexOfByte(view, VALUE_END_BYTE, at, length) + 1;
    if (WAIT_PROPERTY.beginsAt(view, at, next)) {
      if (next < length) bytes.copyWithin(at, next, length);
      properties.length -= next - at;
      return;
    }
    at = next;
  }
}
