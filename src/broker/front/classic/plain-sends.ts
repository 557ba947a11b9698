/**
 * Writes plain sends as drafts straight from their frames, and their answers straight from the receipts (ADR-15). No message
 * gets a promise or a decoded header. Other sends are decoded by sending.ts; both reach the batcher as they are read.
 */
import { nextTick } from 'node:process';
import { ByteBuilder } from '../../../base/byte-builder.ts';
import type { FrameRange } from '../../../base/frame-splitter.ts';
import { RepeatedText } from '../../../base/repeated-text.ts';
import { knownHostAddress } from '../../../protocol/message/host-address.ts';
import { MESSAGE_PROPERTY, writeProperty } from '../../../protocol/message/message-properties.ts';
import { topicNameAt } from '../../../protocol/message/topic-name.ts';
import { REGION, REGION_PROPERTY } from '../../../protocol/message-contents.ts';
import { ANY_QUEUE, draftHeadOf, type PlainProperties } from '../../../protocol/message-draft.ts';
import type { SortedFields } from '../../../protocol/remoting/object-fields.ts';
import { type PlainReceipt, PlainReceiptWriter } from '../../../protocol/remoting/plain-receipt.ts';
import { PlainSendReader } from '../../../protocol/remoting/plain-send.ts';
import { onTopic } from '../../../protocol/security/access.ts';
import type { FrameConnection } from '../../../rpc/frame-connection.ts';
import {
  BrokerError,
  type CallContext,
  type DraftedSend,
  type EncodedSend,
  type SendReceipt,
  type SendResult,
} from '../../common/broker-api.ts';
import { NEVER } from '../../common/call-scope.ts';
import { NAME_LIMITS } from '../../common/limits/metadata.ts';
import { senderOf } from '../../common/message-identity.ts';
import { isBundleTopic } from '../../common/names.ts';
import type { Begun } from '../admission/send-window.ts';
import { NO_LISTENER, type ProducerConnection } from './clients/producer-connection.ts';
import { admitted, requestNameOf } from './dispatch.ts';
import type { Environment, Handler, Peer } from './environment.ts';
import { signatureOfFields } from './frame-signature.ts';
import { REMOTING_LIMITS } from './limits.ts';
import { hostDigitsOf } from './place-id.ts';
import { PlainMessages, type SharedParts, type WrittenDrafts } from './plain-messages.ts';
import { suffixOf } from './repeated-sends.ts';
import { isRetryTopic } from './send-back.ts';
import { answerToSend, clientIdOf, occasionOfBatch } from './sending.ts';

const SEND = { kind: 'send' };

/**
 * What the drafts of one connection share.
 *
 * Invariant: `clientId` and `#added` belong to `#group` and `#suffix`, and change together with them.
 */
export class Producer {
  readonly connection: FrameConnection;
  readonly recipient: ProducerConnection;
  readonly peer: Peer;
  /** Decodes a frame that was taken, and answers it with the handler. */
  readonly answerWith: (frame: FrameRange, handler: Handler) => void;
  #head: Uint8Array | null = null;
  #group: string | null = null;
  #suffix = '';
  readonly #added = new ByteBuilder();
  /** The client id for the producer group in the last call of {@link addedFor}. */
  clientId = '';
  /** The arrival of the last send, on the monotonic clock; null before the first. */
  sentAtMs: number | null = null;
  /** The sends that have succeeded in this turn, and the receipts of those that wait for one. */
  answeredCount = 0;
  readonly receipts: PlainReceipt[] = [];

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
  addedFor(group: string, suffix: string): ByteBuilder {
    if (group === this.#group && suffix === this.#suffix) return this.#added;
    this.clientId = clientIdOf(group, this.peer.address) + suffix;
    writeProperty(this.#added.clear(), MESSAGE_PROPERTY.sender, senderOf(this.clientId));
    writeProperty(this.#added, REGION_PROPERTY, REGION);
    this.#group = group;
    this.#suffix = suffix;
    return this.#added;
  }
}

interface PlainSend extends EncodedSend {
  /** Monotonic. */
  readonly arrivedAtMs: number;
  readonly begun: Begun;
  readonly plainId: PlainProperties;
  /** Holds the drafts, from `draftAt` on. */
  readonly block: DataView;
  readonly draftAt: number;
  readonly producer: Producer;
  readonly frame: FrameRange;
  /** null: nobody waits for an answer. */
  readonly opaque: number | null;
  readonly sequence: number;
}

interface Caller extends Pick<CallContext, 'authorizedUsers'> {
  readonly user: string | undefined;
}

const ANYBODY: Caller = { user: undefined, authorizedUsers: undefined };
const NO_CHECKS: DraftedSend['firstChecks'] = [];

/**
 * Invariant: `#answered` has each producer with unwritten answers once, and a flush is scheduled while it is not empty.
 */
export class PlainSends {
  readonly #environment: Environment;
  readonly #reader = new PlainSendReader();
  readonly #messages = new PlainMessages();
  readonly #writer: PlainReceiptWriter;
  readonly #groupText = new RepeatedText();
  readonly #answers = new ByteBuilder();
  /** One commit usually answers many sends, and each connection gets its answers in one write. */
  #answered: Producer[] = [];

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#writer = new PlainReceiptWriter(hostDigitsOf(environment.storeHost), REGION);
  }

  /** @returns whether the frame is a plain send, which this class will settle at its connection */
  take(frame: FrameRange, view: DataView, producer: Producer): boolean {
    const reader = this.#reader;
    const { send } = this.#environment.gateway;
    if (send === undefined || !reader.read(frame, view)) return false;
    const { bodyAt, bornTimestampMs } = reader;
    const { head } = producer;
    const topic = topicNameAt(frame.bytes, reader.topicFrom, reader.topicTo);
    if (head === null || !isPlainTopic(topic)) return false;
    const signed = this.#environment.access.isOn ? reader.sortedFields(frame) : null;
    const body = new Uint8Array(view.buffer, view.byteOffset + bodyAt, frame.to - bodyAt);
    const messages = this.#messages;
    if (!messages.read(reader, view, frame.to)) return false;
    const caller = signed === null ? ANYBODY : this.#authorize(producer.peer, topic, body, signed);
    if (caller === null) return false;
    producer.recipient.onSend();
    const { quotas } = this.#environment;
    const { user } = caller;
    const refusal = quotas?.isOn ? quotas.takeSlots({ user, topic }, producer.peer.signal) : null;
    if (refusal !== null) {
      producer.answerWith(frame, () => Promise.reject(refusal));
      return true;
    }
    const sight = producer.peer.latestSends.add(messages.firstIdCrc, bornTimestampMs, body);
    const occasion = messages.count > 1 ? occasionOfBatch(messages.ids) : '';
    const group = this.#groupText.read(view, reader.groupFrom, reader.groupTo);
    const added = producer.addedFor(group, occasion + suffixOf(sight, this.#environment));
    const queueId = reader.queueId < 0 ? ANY_QUEUE : reader.queueId;
    const parts = { head, queueId, bornTimestampMs, topic, added };
    send(this.#encode(frame, producer, parts, messages.write(view, parts), caller));
    return true;
  }

  /** null: the send may not be stored now. dispatch.ts has the rules confirmed, and then records and sends the refusal. */
  #authorize(peer: Peer, topic: string, body: Uint8Array, signed: SortedFields): Caller | null {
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
    parts: SharedParts,
    { drafts, block, at: draftAt, id }: WrittenDrafts,
    { user, authorizedUsers }: Caller,
  ): PlainSend {
    const { count } = this.#messages;
    const nowMs = this.#environment.clock.monotonicMs();
    const arrivedAtMs = nowMs - producer.peer.waitedMs;
    producer.sentAtMs = nowMs;
    const queueId = parts.queueId === ANY_QUEUE ? undefined : parts.queueId;
    const { clientId } = producer;
    const context: CallContext = {
      deadlineAtMonotonicMs: arrivedAtMs + REMOTING_LIMITS.sendMs,
      signal: NEVER,
      authorizedUsers,
    };
    const send: PlainSend = {
      topic: parts.topic,
      drafts,
      drafted: {
        count,
        clientId,
        queueId,
        isClassic: true,
        isOrdered: false,
        firstChecks: NO_CHECKS,
      },
      quotaUser: this.#environment.quotas?.isOn ? user : undefined,
      plainId: id,
      context,
      onResult: (result) => this.#answer(send, result),
      block,
      draftAt,
      producer,
      frame,
      opaque: this.#reader.isOneway ? null : this.#reader.opaque,
      sequence: producer.peer.latestSends.sequence,
      arrivedAtMs,
      begun: this.#environment.admission.begin(frame.to - frame.from, nowMs),
    };
    return send;
  }

  #answer(send: PlainSend, result: SendResult): void {
    const { admission, clock, told } = this.#environment;
    admission.end(send.begun, !(result instanceof Error));
    const { producer, opaque, plainId: id, draftAt } = send;
    const recipient = opaque === null ? NO_LISTENER : producer.recipient;
    const places = result instanceof Error ? [] : result;
    const [first] = places;
    const isUsual = first !== undefined && places.every(isNewHere) && !recipient.isCut;
    if (!isUsual || !told.tryTell(first.physicalOffset, send.arrivedAtMs, clock.monotonicMs())) {
      settle(send, result);
      return;
    }
    if (producer.answeredCount++ === 0 && this.#answered.push(producer) === 1)
      nextTick(this.#flush);
    if (opaque === null) return;
    const [ids, idFrom, idTo] = [send.block, draftAt + id.from, draftAt + id.to];
    producer.receipts.push({ opaque, places, ids, idFrom, idTo });
  }

  readonly #flush = (): void => {
    const answered = this.#answered;
    this.#answered = [];
    for (const producer of answered) {
      const { answeredCount, connection, receipts } = producer;
      for (const receipt of receipts) this.#writer.write(this.#answers, receipt);
      producer.answeredCount = receipts.length = 0;
      connection.settleTaken(answeredCount, this.#answers.take());
    }
  };
}

function isPlainTopic(topic: string): boolean {
  return (
    topic.length <= NAME_LIMITS.topicLengthMax && !isRetryTopic(topic) && !isBundleTopic(topic)
  );
}

function isNewHere({ duplicate, brokerGroup }: SendReceipt): boolean {
  return !duplicate && brokerGroup === undefined;
}

/** Decodes a send that has failed, may be a retry, or is stored in another broker group, and answers it. */
function settle(send: PlainSend, result: SendResult): void {
  const { producer, frame, arrivedAtMs, drafts, plainId: id, sequence } = send;
  const messageId = Buffer.from(drafts.subarray(id.from, id.to)).toString();
  // The answer repeats only the id of the first message.
  const withId = (each: SendReceipt, at: number) => (at === 0 ? { ...each, messageId } : each);
  const outcome = result instanceof Error ? result : result.map(withId);
  producer.answerWith(frame, (request, peer, environment) =>
    answerToSend(request, peer, admitted(request, peer, environment), {
      outcome,
      arrivedAtMs,
      sequence,
    }),
  );
}
