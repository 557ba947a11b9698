/**
 * The short path of ordinary sends. Those that arrive in one turn of the event loop, on any connection, become drafts in one
 * buffer and one request (produce/send-drafts.ts). No message gets a promise or a decoded header of its own.
 *
 * A send that is not plain, or that the leader declines, is served from its frame as if this path did not exist.
 */
import { nextTick } from 'node:process';
import { setImmediate } from 'node:timers';
import { ByteBuilder } from '../../../base/byte-builder.ts';
import { indexOfByte, KnownText } from '../../../base/byte-scan.ts';
import { readU64, viewOf } from '../../../base/bytes.ts';
import type { FrameSpan } from '../../../base/frame-splitter.ts';
import { RepeatedText } from '../../../base/repeated-text.ts';
import { PhysicalOffset } from '../../../base/units.ts';
import { knownHostAddress } from '../../../protocol/message/host-address.ts';
import type { ByteSpan } from '../../../protocol/message/message-index-fields.ts';
import {
  formatProperties,
  MESSAGE_PROPERTY,
  VALUE_END_BYTE,
} from '../../../protocol/message/message-properties.ts';
import {
  ANY_QUEUE,
  DECLINED,
  DRAFT_RECEIPT,
  type DraftParts,
  draftHeadOf,
  draftSizeOf,
  writeDraft,
} from '../../../protocol/message-draft.ts';
import { PlainReceiptWriter } from '../../../protocol/remoting/plain-receipt.ts';
import { PlainSendReader } from '../../../protocol/remoting/plain-send.ts';
import type { FrameConnection } from '../../../rpc/frame-connection.ts';
import { ask, BrokerError } from '../../common/broker-api.ts';
import { NEVER } from '../../common/call-scope.ts';
import { JOINT_CALLS, NAME_LIMITS } from '../../common/limits.ts';
import { REGION, REGION_PROPERTY } from '../../common/message-contents.ts';
import { senderOf } from '../../common/message-identity.ts';
import { plainIdOfClient } from '../../common/plain-properties.ts';
import type { Recipient } from '../sessions/told-receipts.ts';
import type { Environment } from './environment.ts';
import { REMOTING_LIMITS } from './limits.ts';
import { hostDigitsOf } from './place-id.ts';
import { NO_LISTENER, type ProducerConnection } from './repeated-sends.ts';
import { isRetryTopic } from './retrying.ts';
import { clientIdOf } from './sending.ts';

/** Java and Go clients add it to each message. It is not stored. */
const WAIT_PROPERTY = new KnownText('WAIT\x01');

/** What the drafts of one connection share. */
export class Producer {
  readonly connection: FrameConnection;
  readonly recipient: ProducerConnection;
  readonly #address: string;
  #head: Uint8Array | null = null;
  #group: string | null = null;
  #added: Uint8Array = new Uint8Array(0);

  constructor(connection: FrameConnection, address: string, recipient: ProducerConnection) {
    this.connection = connection;
    this.recipient = recipient;
    this.#address = address;
  }

  /** null: no record can hold the address. */
  get head(): Uint8Array | null {
    if (this.#head === null && knownHostAddress(this.#address) !== null)
      this.#head = draftHeadOf(this.#address);
    return this.#head;
  }

  /** The properties that the broker adds to the messages of this producer group. */
  addedFor(group: string): Uint8Array {
    if (group === this.#group) return this.#added;
    const sender = senderOf(clientIdOf(group, this.#address));
    const added = new Map<string, string>().set(MESSAGE_PROPERTY.sender, sender);
    this.#added = new TextEncoder().encode(formatProperties(added.set(REGION_PROPERTY, REGION)));
    this.#group = group;
    return this.#added;
  }
}

interface PlainSend {
  readonly connection: FrameConnection;
  readonly topic: string;
  readonly frame: FrameSpan;
  /** null: nobody waits for an answer. */
  readonly opaque: number | null;
  readonly recipient: Recipient;
  readonly bornTimestampMs: number;
}

interface Batch {
  readonly block: DataView;
  readonly from: number;
  to: number;
  readonly topics: Set<string>;
  readonly connections: Set<FrameConnection>;
  readonly sends: PlainSend[];
  /** One for each send, relative to `from`. */
  readonly ids: ByteSpan[];
  readonly deadlineAtMonotonicMs: number;
}

export class PlainSends {
  readonly #environment: Environment;
  readonly #reader = new PlainSendReader();
  readonly #writer: PlainReceiptWriter;
  readonly #topicText = new RepeatedText();
  readonly #groupText = new RepeatedText();
  readonly #answers = new ByteBuilder();
  /** Successive batches share a block until it is full. */
  #block = new Uint8Array(0);
  #view = viewOf(this.#block);
  #usedBytes = 0;
  /** The last one takes the next draft. */
  #unsent: Batch[] = [];
  #lastConnection: FrameConnection | null = null;
  /** Connections that have had a send for the general path in this turn. */
  readonly #general = new Set<FrameConnection>();

  constructor(environment: Environment) {
    this.#environment = environment;
    this.#writer = new PlainReceiptWriter(hostDigitsOf(environment.storeHost), REGION);
  }

  /** @returns whether this path has taken the frame, and will settle it at its connection */
  take(frame: FrameSpan, view: DataView, producer: Producer): boolean {
    const reader = this.#reader;
    if (!this.#isOpen || this.#general.has(producer.connection)) return false;
    if (!reader.read(frame, view)) return false;
    const { bodyAt, queueId, bornTimestampMs, properties } = reader;
    const { head } = producer;
    const topic = this.#topicText.read(view, reader.topicFrom, reader.topicTo);
    const bodySizeBytes = frame.to - bodyAt;
    if (head === null || bodySizeBytes > JOINT_CALLS.sendSizeBytesMax) return false;
    if (topic.length > NAME_LIMITS.topicLengthMax || isRetryTopic(topic)) return false;
    endProperties(properties);
    const id = plainIdOfClient(properties);
    if (id === null) return false;
    properties.append(
      producer.addedFor(this.#groupText.read(view, reader.groupFrom, reader.groupTo)),
    );
    const parts = {
      head,
      queueId: queueId < 0 ? ANY_QUEUE : queueId,
      bornTimestampMs,
      body: new Uint8Array(view.buffer, view.byteOffset + bodyAt, bodySizeBytes),
      topic,
      properties,
    };
    producer.recipient.onSend();
    this.#add(frame, producer, parts, id);
    return true;
  }

  /**
   * Call it before a send takes the general path. It keeps the sends of a connection in order: the earlier ones leave now,
   * and the later ones of this turn take the general path too.
   */
  makeWayFor(connection: FrameConnection): void {
    if (!this.#isOpen || this.#general.has(connection)) return;
    if (this.#general.size === 0) setImmediate(() => this.#general.clear());
    this.#general.add(connection);
    if (this.#unsent.some(({ connections }) => connections.has(connection))) this.#sendUnsent();
  }

  /** Signatures, quotas and spans need the decoded request. */
  get #isOpen(): boolean {
    const { access, quotas, gateway } = this.#environment;
    return !access.isOn && quotas?.isOn !== true && gateway.local.takesDrafts?.() === true;
  }

  /** @param id in the properties */
  #add(frame: FrameSpan, producer: Producer, parts: DraftParts, id: ByteSpan): void {
    const { connection } = producer;
    const sizeBytes = draftSizeOf(parts);
    const batch = this.#batchFor(sizeBytes, connection);
    this.#lastConnection = connection;
    writeDraft(this.#block, this.#view, batch.to, parts);
    batch.to += sizeBytes;
    this.#usedBytes = batch.to;
    // The properties end where the draft ends.
    const propertiesAt = batch.to - batch.from - parts.properties.length;
    batch.ids.push({ from: propertiesAt + id.from, to: propertiesAt + id.to });
    const opaque = this.#reader.isOneway ? null : this.#reader.opaque;
    const recipient = opaque === null ? NO_LISTENER : producer.recipient;
    const { topic, bornTimestampMs } = parts;
    const before = batch.sends.at(-1);
    if (before?.connection !== connection) batch.connections.add(connection);
    if (before?.topic !== topic) batch.topics.add(topic);
    batch.sends.push({ connection, topic, frame, opaque, recipient, bornTimestampMs });
  }

  #batchFor(sizeBytes: number, connection: FrameConnection): Batch {
    if (this.#usedBytes + sizeBytes > this.#block.length) {
      this.#block = Buffer.allocUnsafeSlow(JOINT_CALLS.sizeBytesMax);
      this.#view = viewOf(this.#block);
      this.#usedBytes = 0;
    }
    const last = this.#unsent.at(-1);
    if (last?.block === this.#view) return last;
    const { clock } = this.#environment;
    const batch: Batch = {
      block: this.#view,
      from: this.#usedBytes,
      to: this.#usedBytes,
      topics: new Set(),
      connections: new Set(),
      sends: [],
      ids: [],
      deadlineAtMonotonicMs: clock.monotonicMs() + REMOTING_LIMITS.sendMs,
    };
    if (this.#unsent.push(batch) === 1) this.#sendSoon(batch, connection);
    return batch;
  }

  /** An immediate runs when every ready socket has been read. A sole client with one send at a time need not wait for that. */
  #sendSoon({ sends }: Batch, connection: FrameConnection): void {
    const send = (): void => this.#sendUnsent();
    if (connection !== this.#lastConnection || connection.openCount > 0) setImmediate(send);
    else nextTick(() => (sends.length === 1 ? send() : setImmediate(send)));
  }

  #sendUnsent(): void {
    const batches = this.#unsent;
    this.#unsent = [];
    for (const batch of batches) void this.#send(batch); // rejects only on a bug, which ends the process
  }

  async #send(batch: Batch): Promise<void> {
    const { gateway, counters } = this.#environment;
    const { block, from, to, sends, ids, deadlineAtMonotonicMs } = batch;
    const drafts = new Uint8Array(block.buffer, block.byteOffset + from, to - from);
    const request = {
      kind: 'sendDrafts',
      topics: [...batch.topics],
      drafts,
      checkedIds: ids,
    } as const;
    let receipts: Uint8Array;
    try {
      ({ receipts } = await ask(gateway, request, { deadlineAtMonotonicMs, signal: NEVER }));
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      const isLate = error instanceof BrokerError && error.code === 'timeout';
      if (isLate) counters.rejected.timeout += sends.length;
      // The general path tries again and gives the reason. The endpoint reports a timeout, or a bug, as for any request.
      const failure = error instanceof BrokerError && !isLate ? null : error;
      for (const { connection, frame } of sends) connection.handBack(frame, failure);
      return;
    }
    this.#answer(batch, viewOf(receipts));
  }

  #answer({ block, from, sends, ids }: Batch, receipts: DataView): void {
    const answers = this.#answers.clear();
    const { clock, told } = this.#environment;
    const nowMs = clock.monotonicMs();
    let settledCount = 0;
    for (let number = 0; number < sends.length; number++) {
      const { connection, frame, opaque, recipient, bornTimestampMs } = sends[number]!; // below the length
      const at = number * DRAFT_RECEIPT.sizeBytes;
      const queueId = receipts.getUint32(at);
      const physicalOffset =
        queueId === DECLINED
          ? null
          : PhysicalOffset(readU64(receipts, at + DRAFT_RECEIPT.physicalOffsetAt));
      const isTold =
        physicalOffset !== null && told.tryTell(physicalOffset, bornTimestampMs, recipient, nowMs);
      if (isTold) settledCount++;
      else connection.handBack(frame, null);
      if (isTold && opaque !== null) {
        const queueOffset = readU64(receipts, at + DRAFT_RECEIPT.queueOffsetAt);
        const id = ids[number]!; // one for each
        const idFrom = from + id.from;
        const idTo = from + id.to;
        const receipt = { opaque, queueId, queueOffset, physicalOffset, ids: block, idFrom, idTo };
        this.#writer.write(answers, receipt);
      }
      if (sends[number + 1]?.connection === connection) continue;
      connection.settleTaken(settledCount, answers.take());
      settledCount = 0;
    }
  }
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
