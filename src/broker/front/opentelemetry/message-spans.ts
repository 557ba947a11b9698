/**
 * OpenTelemetry spans for messages that carry a trace context, made at the node that the client talks to. Each is a
 * child of the producer's span. The message itself is never changed.
 */

import type * as OpenTelemetry from '@opentelemetry/api';
import { viewOf } from '../../../base/bytes.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import type { Clock } from '../../../io/clock.ts';
import { MESSAGE_PROPERTY } from '../../../protocol/message/message-properties.ts';
import {
  decodeMessageRecord,
  messageIdOf,
  messageLayoutAt,
} from '../../../protocol/message/message-record.ts';
import { deliveredMessageOf } from '../../../protocol/message-contents.ts';
import { traitsOf } from '../../../protocol/requests/broker-requests.ts';
import type {
  TracedDelivery,
  TracedSettlement,
  TracedStore,
} from '../../../protocol/requests/request-traits.ts';
import {
  BrokerError,
  type BrokerGateway,
  type BrokerRequest,
  type BrokerResponse,
  type EncodedSend,
  type MessageContents,
} from '../../common/broker-api.ts';
import { decodeEncodedSend } from '../../common/drafts.ts';

export type OpenTelemetryApi = Pick<
  typeof OpenTelemetry,
  'propagation' | 'ROOT_CONTEXT' | 'SpanKind' | 'SpanStatusCode' | 'trace'
>;

export interface MessageSpansOptions {
  readonly api: OpenTelemetryApi;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly version: string;
}

type Carrier = Pick<MessageContents, 'messageId' | 'topic' | 'traceContext' | 'userProperties'>;

interface TracedMessage {
  readonly parent: OpenTelemetry.Context;
  readonly topic: string;
  readonly attributes: OpenTelemetry.Attributes;
}

interface Call {
  readonly startedAtMs: number;
  /** null if the call failed. */
  readonly response: BrokerResponse | null;
  readonly error: BrokerError | null;
}

/** Sampled deliveries whose handles are remembered; settling an older one makes no span. */
const DELIVERIES_MAX = 10_000;

/** Invariant: `#byHandle` has only sampled deliveries, at most `DELIVERIES_MAX`. */
export class MessageSpans {
  readonly #api: OpenTelemetryApi;
  readonly #clock: Pick<Clock, 'wallMs'>;
  readonly #tracer: OpenTelemetry.Tracer;
  readonly #byHandle = new LruCache<string, TracedMessage>(DELIVERIES_MAX);

  constructor({ api, clock, version }: MessageSpansOptions) {
    this.#api = api;
    this.#clock = clock;
    this.#tracer = api.trace.getTracer('mq-raft', version);
  }

  around(gateway: BrokerGateway): BrokerGateway {
    const { send } = gateway;
    return {
      ...(send && { send: (encoded) => send(this.#watched(encoded)) }),
      call: async (request, context) => {
        const startedAtMs = this.#clock.wallMs();
        try {
          const response = await gateway.call(request, context);
          this.#record(request, { startedAtMs, response, error: null });
          return response;
        } catch (error) {
          if (error instanceof BrokerError)
            this.#record(request, { startedAtMs, response: null, error });
          throw error;
        }
      },
      local: gateway.local,
      makeTopic: (...asked) => gateway.makeTopic(...asked),
      elsewhere: (topic) => gateway.elsewhere(topic),
    };
  }

  #watched(send: EncodedSend): EncodedSend {
    const startedAtMs = this.#clock.wallMs();
    const onResult: EncodedSend['onResult'] = (result) => {
      const response =
        result instanceof Error ? null : ({ kind: 'sent', receipts: result } as const);
      const error = result instanceof BrokerError ? result : null;
      if (response !== null || error !== null)
        this.#recordSend(decodeEncodedSend(send), { startedAtMs, response, error });
      send.onResult(result);
    };
    return { ...send, onResult };
  }

  #record(request: BrokerRequest, call: Call): void {
    const traced = traitsOf(request).traceAs?.(request);
    if (traced === undefined) return;
    if (traced.operation === 'store') this.#recordSend(traced, call);
    else if (traced.operation === 'deliver') this.#recordDeliveries(traced, call);
    else this.#recordSettlement(traced, call);
  }

  #recordSend({ messages }: Pick<TracedStore, 'messages'>, call: Call): void {
    const receipts = call.response?.kind === 'sent' ? call.response.receipts : [];
    for (const [at, message] of messages.entries())
      this.#recordStore(message, receipts[at]?.duplicate, call);
  }

  #recordStore(message: MessageContents, isDuplicate: boolean | undefined, call: Call): void {
    const traced = this.#traced(message, {
      'messaging.message.body.size': message.body.length,
      'mqraft.duplicate': isDuplicate,
    });
    if (traced !== null) this.#span('store', traced, call);
  }

  #recordDeliveries(poll: TracedDelivery, call: Call): void {
    for (const message of deliveriesOf(call.response)) {
      const traced = this.#traced(message, {
        'messaging.consumer.group.name': poll.group,
        'messaging.client.id': poll.clientId,
        'messaging.destination.partition.id': String(message.queueId),
        'mqraft.queue.offset': message.queueOffset,
        'mqraft.delivery.attempt': message.attempt,
      });
      if (traced === null) continue;
      // A long poll may be older than the message. The store time is by the leader's clock.
      const storedAtMs = Math.min(message.storeTimestampMs, this.#clock.wallMs());
      const startedAtMs = Math.max(call.startedAtMs, storedAtMs);
      const isSampled = this.#span('deliver', traced, { ...call, startedAtMs });
      if (isSampled && message.handle !== null) this.#byHandle.set(message.handle, traced);
    }
  }

  #recordSettlement({ operation, handles }: TracedSettlement, call: Call): void {
    const { response } = call;
    for (const [at, handle] of handles.entries()) {
      const traced = this.#byHandle.get(handle);
      if (traced === undefined) continue;
      const isStale = response?.kind === 'acked' && response.outcomes[at] !== 'ok';
      const error = isStale
        ? new BrokerError('invalidHandle', 'The receipt handle is no longer valid.')
        : call.error;
      this.#span(operation, traced, { ...call, error });
      if (response?.kind === 'invisibleChanged') this.#byHandle.set(response.handle, traced);
    }
  }

  /** null if the message has no valid context. */
  #traced(
    { messageId, topic, traceContext, userProperties }: Carrier,
    more: OpenTelemetry.Attributes,
  ): TracedMessage | null {
    const { propagation, ROOT_CONTEXT, trace } = this.#api;
    const carrier =
      traceContext === null ? userProperties : { traceparent: traceContext, ...userProperties };
    const parent = propagation.extract(ROOT_CONTEXT, carrier);
    if (trace.getSpanContext(parent) === undefined) return null;
    const attributes = {
      'messaging.system': 'rocketmq',
      'messaging.destination.name': topic,
      'messaging.message.id': messageId,
      ...more,
    };
    return { parent, topic, attributes };
  }

  /** @returns whether the span is sampled */
  #span(
    operation: string,
    { parent, topic, attributes }: TracedMessage,
    { startedAtMs, error }: Call,
  ): boolean {
    const { SpanKind, SpanStatusCode } = this.#api;
    const options = {
      kind: SpanKind.SERVER,
      startTime: new Date(startedAtMs),
      attributes: { ...attributes, 'messaging.operation.name': operation },
    };
    const span = this.#tracer.startSpan(`${operation} ${topic}`, options, parent);
    const isSampled = span.isRecording();
    if (error !== null) {
      span.setAttribute('error.type', error.code);
      span.setStatus({ code: SpanStatusCode.ERROR, message: error.message });
    }
    span.end(new Date(this.#clock.wallMs()));
    return isSampled;
  }
}

function* deliveriesOf(response: BrokerResponse | null) {
  if (response?.kind === 'received') {
    yield* response.messages;
    for (const each of response.stored ?? []) {
      const message = deliveredMessageOf(decodeMessageRecord(each.record), each);
      yield { ...message, queueOffset: each.queueOffset };
    }
  }
  if (response?.kind !== 'pulled') return;
  const view = viewOf(response.records);
  for (let at = 0; at < view.byteLength; at += messageLayoutAt(view, at).sizeBytes) {
    const stored = decodeMessageRecord(response.records, at);
    const { topic, queueId, queueOffset, storeTimestampMs, properties } = stored;
    yield {
      topic,
      queueId,
      queueOffset,
      storeTimestampMs,
      handle: null,
      messageId: messageIdOf(stored) ?? '',
      attempt: stored.reconsumeTimes + 1,
      traceContext: properties.get(MESSAGE_PROPERTY.traceContext) ?? null,
      userProperties: Object.fromEntries(properties),
    };
  }
}
