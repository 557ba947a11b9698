/**
 * The machine's limit for a simple consumer: one process that answers every poll and acknowledgement with the same bytes,
 * through the HTTP/2 path of a broker. It decodes neither request and stores nothing.
 * argv: body size in bytes. Prints the port.
 */
import { randomBytes } from 'node:crypto';
import {
  ServerCredentials,
  type ServerDuplexStream,
  type ServerUnaryCall,
  type sendUnaryData,
} from '@grpc/grpc-js';
import { QueueOffset } from '../src/base/units.ts';
import { encodeReceiptHandle } from '../src/broker/consume/receipt-handle.ts';
import { toWireMessage } from '../src/broker/grpc/delivery.ts';
import { FLOW_WINDOW_SIZE_BYTES } from '../src/broker/grpc/limits.ts';
import { answerSettings, DEFAULT_GROUP_TRAITS } from '../src/broker/grpc/settings.ts';
import { OK } from '../src/broker/grpc/status-codes.ts';
import { CONSUME_LIMITS } from '../src/broker/limits.ts';
import type { DirectMethod } from '../src/io/grpc-direct-call.ts';
import { createGrpcServer } from '../src/io/grpc-server.ts';
import { MESSAGE_TYPE, PERMISSION } from '../src/protocol/grpc-v2-enums.ts';
import { msToWireTime } from '../src/protocol/grpc-v2-time.ts';
import type { QueryRouteRequest, TelemetryCommand } from '../src/protocol/grpc-v2-types.ts';
import { serviceDefinition } from '../src/protocol/schema.ts';
import { BENCH_TOPIC } from './raw-sender.ts';

const HOST = '127.0.0.1';
const MESSAGE_ID = `01${'0'.repeat(32)}`;

const bodySizeBytes = Number(process.argv[2]);
if (!(bodySizeBytes > 0)) throw new Error('argv: body size');

const definition = serviceDefinition('apache.rocketmq.v2.MessagingService');
const place = { topic: BENCH_TOPIC, queueId: 0, queueOffset: QueueOffset(0) };
const receiptHandle = encodeReceiptHandle({ ...place, group: 'simple', deliveryId: '1.1' });
const nowMs = Date.now();
const message = toWireMessage(
  {
    ...place,
    messageId: MESSAGE_ID,
    body: randomBytes(bodySizeBytes),
    bodyEncoding: 'identity',
    tag: null,
    keys: ['key-1'],
    userProperties: {},
    traceContext: null,
    bornTimestampMs: nowMs,
    bornHost: `${HOST}:1`,
    storeTimestampMs: nowMs,
    storeHost: `${HOST}:1`,
    attempt: 1,
    handle: receiptHandle,
    invisibleMs: 0,
    deadLetterOf: null,
  },
  { resourceNamespace: '', name: BENCH_TOPIC },
  '',
);
const done = { status: OK, entries: [{ status: OK, messageId: MESSAGE_ID, receiptHandle }] };

function canned(name: string, responses: readonly object[]): readonly [string, DirectMethod] {
  const { path, responseSerialize } = definition[name]!; // the callers name methods of the service
  const encoded = responses.map(responseSerialize);
  const serve: DirectMethod['serve'] = (call) => {
    for (const bytes of encoded) call.write(bytes);
    call.end();
  };
  const unchanged = (bytes: object) => bytes as Buffer;
  return [path, { requestDeserialize: unchanged, responseSerialize: unchanged, serve }];
}

const server = createGrpcServer({
  flowWindowSizeBytes: FLOW_WINDOW_SIZE_BYTES,
  directMethods: new Map([
    canned('receiveMessage', [
      { status: OK },
      ...Array.from({ length: CONSUME_LIMITS.batchSizeMax }, () => ({ message })),
      { deliveryTimestamp: msToWireTime(nowMs) },
    ]),
    canned('ackMessage', [done]),
    canned('sendMessage', [done]),
    canned('heartbeat', [{ status: OK }]),
    canned('notifyClientTermination', [{ status: OK }]),
  ]),
});

server.addService(definition, {
  queryRoute: (
    { request }: ServerUnaryCall<QueryRouteRequest, object>,
    answer: sendUnaryData<object>,
  ) => {
    const queue = {
      topic: request.topic,
      id: 0,
      permission: PERMISSION.readWrite,
      broker: { name: 'canned', id: 0, endpoints: request.endpoints },
      acceptMessageTypes: [MESSAGE_TYPE.normal],
    };
    answer(null, { status: OK, messageQueues: [queue] });
  },
  telemetry: (call: ServerDuplexStream<TelemetryCommand, object>) => {
    call.on('data', ({ settings }: TelemetryCommand) => {
      if (settings === null) return;
      call.write({ status: OK, settings: answerSettings(settings, DEFAULT_GROUP_TRAITS) });
    });
    call.on('end', () => call.end());
  },
});

server.bindAsync(`${HOST}:0`, ServerCredentials.createInsecure(), (error, port) => {
  if (error !== null) throw error;
  console.log(String(port));
});
process.stdin.resume().on('end', () => process.exit(0));
