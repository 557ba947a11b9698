/** W3C trace context through both ports, and the spans that the real SDK gets. */
import { deepEqual, equal } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import * as api from '@opentelemetry/api';
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-node';
import { MessageSpans } from '../../src/broker/front/opentelemetry/message-spans.ts';
import { decodeMessageRecord } from '../../src/protocol/message/message-record.ts';
import { REQUEST_CODE as REQUEST, RESPONSE_CODE } from '../../src/protocol/remoting/codes.ts';
import { aMessage, aPoll, receiveMessages, send } from '../grpc/requests.ts';
import { ManualClock, settled } from '../memory/manual-clock.ts';
import { classicPull, classicSend, openBothPorts } from './both-ports.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { runAt } from './broker-terminal.ts';

const [TRACE_ID, SPAN_ID] = ['ab'.repeat(16), 'cd'.repeat(8)];
const traceparent = `00-${TRACE_ID}-${SPAN_ID}-01`;
const CONTEXT = { traceparent, tracestate: 'shop=1', baggage: 'tenant=a' };
const [RETRIES, DEAD] = [`%RETRY%${GROUP}`, `%DLQ%${GROUP}`];

const exporter = new InMemorySpanExporter();
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();

async function open(t: TestContext) {
  exporter.reset();
  const spans = new MessageSpans({ api, clock: new ManualClock(), version: '1' });
  const fixture = await openBothPorts(t, { around: (gateway) => spans.around(gateway) });
  return { fixture, classic: await fixture.connect(), grpc: fixture.grpc.connect('c1') };
}

function spanNames(): readonly string[] {
  return exporter.getFinishedSpans().map((span) => {
    deepEqual([span.spanContext().traceId, span.parentSpanContext?.spanId], [TRACE_ID, SPAN_ID]);
    return span.name;
  });
}

test('the context of a classic producer reaches gRPC consumers, also as a retry and a dead letter', async (t) => {
  const { classic, fixture, grpc } = await open(t);
  const receive = async (name: string) => {
    const [message] = await receiveMessages(
      grpc,
      aPoll({ messageQueue: { topic: { name }, id: 0 } }),
    );
    deepEqual({ ...message?.userProperties }, CONTEXT);
    const { receiptHandle, messageId } = message!.systemProperties!;
    return { group: { name: GROUP }, topic: { name }, receiptHandle, messageId };
  };
  await classicSend(classic, CONTEXT);
  await grpc.call('changeInvisibleDuration', {
    ...(await receive(TOPIC)),
    invisibleDuration: { seconds: 1 },
  });
  await fixture.clock.advanceSettling(2_000);
  await grpc.call('forwardMessageToDeadLetterQueue', await receive(TOPIC));
  const letter = await receive(DEAD);
  await grpc.call('ackMessage', { ...letter, entries: [letter] });
  deepEqual(spanNames(), [
    ...['store', 'deliver', 'defer', 'deliver', 'dead-letter'].map((name) => `${name} ${TOPIC}`),
    `deliver ${DEAD}`,
    `ack ${DEAD}`,
  ]);
  equal(exporter.getFinishedSpans()[3]?.attributes['mqraft.delivery.attempt'], 2);
});

test('the context of a gRPC producer reaches pulling consumers, also as a retry and a dead letter', async (t) => {
  const { classic, fixture, grpc } = await open(t);
  await send(
    grpc,
    aMessage({ traceContext: traceparent }, { topic: { name: TOPIC }, userProperties: CONTEXT }),
  );
  for (const [topic, delayLevel] of [
    [TOPIC, 1],
    [RETRIES, -1],
    [DEAD, null],
  ] as const) {
    const { properties, physicalOffset } = decodeMessageRecord(
      (await classicPull(classic, topic)).body,
    );
    for (const [name, want] of Object.entries({ ...CONTEXT, TRACE_CONTEXT: traceparent }))
      equal(properties.get(name), want);
    if (delayLevel === null) break;
    await classic.ask(REQUEST.consumerSendMessageBack, {
      group: GROUP,
      offset: physicalOffset,
      delayLevel,
    });
    await fixture.clock.advanceSettling(2_000);
  }
  deepEqual(spanNames(), [
    `store ${TOPIC}`,
    ...[TOPIC, RETRIES, DEAD].map((name) => `deliver ${name}`),
  ]);
});

test('a retry under a new span is still a duplicate', async (t) => {
  const { classic, fixture } = await open(t);
  const { clock, replica } = fixture;
  replica.commitMode = 'held';
  const failing = classicSend(classic, { UNIQ_KEY: 'A', traceparent });
  while (replica.openCount === 0) await settled();
  await clock.advanceSettling(3_000);
  replica.commitMode = 'auto';
  replica.commitOpen();
  equal((await failing).code, RESPONSE_CODE.serviceNotAvailable);
  const retry = { UNIQ_KEY: 'A', traceparent: traceparent.replace('cd', 'ef') };
  await classicSend(await fixture.connect(), retry);
  equal(fixture.replica.state.queueRange(TOPIC, 0).next, 1);
  deepEqual(
    exporter.getFinishedSpans().map(({ attributes }) => attributes['mqraft.duplicate']),
    [undefined, true],
  );
});

test('a missing, malformed or unsampled context makes no span, and a refusal makes a failed one', async (t) => {
  const { classic, fixture } = await open(t);
  for (const context of [
    {},
    { traceparent: 'nonsense' },
    { traceparent: traceparent.replace(/1$/, '0') },
  ]) {
    equal((await classicSend(classic, context)).code, 0);
  }
  await runAt(fixture, 'topic', 'set', TOPIC, '--permission', 'Read-Only');
  await classicSend(classic, { TRACE_CONTEXT: traceparent });
  deepEqual(
    exporter
      .getFinishedSpans()
      .map(({ status, attributes }) => [status.code, attributes['error.type']]),
    [[api.SpanStatusCode.ERROR, 'forbidden']],
  );
});
