/** The transport on real sockets, with the real handlers. */
import { deepEqual, equal, match, ok, rejects } from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { SERVICE } from '../../../../test/grpc/raw-client.ts';
import { aMessage, aPoll, receiveMessages, send } from '../../../../test/grpc/requests.ts';
import { addressPartsOf, setUp, type TestBed } from '../../../../test/grpc/set-up.ts';
import * as wire from '../../../../test/http2/wire.ts';
import { ManualClock } from '../../../../test/memory/manual-clock.ts';
import { MIB } from '../../../base/sizes.ts';
import { createTlsAcceptor } from '../../../io/node/tls/tls-acceptor.ts';
import { createSelfSigned } from '../../../io/x509.ts';
import { serviceDefinition } from '../../../protocol/schema.ts';
import { FRAME, SETTING } from '../../../rpc/http2/frames.ts';
import { STRANGER_LIMITS, UNSENT_BYTES_MAX } from '../../../rpc/http2/limits.ts';
import { withProxyProtocol } from '../../../rpc/proxy-acceptor.ts';
import { SILENT_LOGGER } from '../endpoint-logger.ts';
import { LARGE_REQUESTS, PLAIN_TEXT_MS_MAX } from './limits.ts';
import { CODE } from './status-codes.ts';

const { receiveMessage, sendMessage } = serviceDefinition(SERVICE);
const CLIENT: wire.Fields = [['x-mq-client-id', 'raw']];

function open({ endpoint, onEnd }: TestBed) {
  const heard = new wire.Heard();
  const socket = connect(addressPartsOf(endpoint.address));
  socket.on('data', (chunk: Buffer) => heard.add(chunk)).write(wire.GREETING);
  onEnd(() => socket.destroy());
  return { heard, socket };
}

test('a compressed send is stored', async (t) => {
  const bed = await setUp(t);
  const { heard, socket } = open(bed);
  const request = sendMessage!.requestSerialize({ messages: [aMessage({ messageId: 'packed' })] });
  socket.write(wire.headers(1, sendMessage!.path, [...CLIENT, ['grpc-encoding', 'gzip']]));
  socket.write(wire.data(1, wire.message(gzipSync(request), 1), true));
  await bed.until(() => heard.stream(1).isEnded, 'the answer');
  const [message] = await receiveMessages(bed.connect('c'));
  equal(message?.systemProperties?.messageId, 'packed');
});

function compressedCall(id: number, path: string, packed: Buffer): Buffer {
  const headers = wire.headers(id, path, [...CLIENT, ['grpc-encoding', 'gzip']]);
  return Buffer.concat([headers, wire.data(id, wire.message(packed, 1), true)]);
}

test('a request of too many fields is not decoded, and the fullest batch is', async (t) => {
  const bed = await setUp(t);
  const { heard, socket } = open(bed);
  const emptyMessages = Buffer.alloc(LARGE_REQUESTS.varintsMax + 2, Buffer.of(10, 0));
  socket.write(compressedCall(1, sendMessage!.path, gzipSync(emptyMessages)));
  await bed.until(() => heard.stream(1).isEnded, 'the answer');
  equal(heard.status(1), '13 Error deserializing request');

  const userProperties = Object.fromEntries(Array.from({ length: 128 }, (_, at) => [at, 'v']));
  const one = sendMessage!.requestSerialize({ messages: [{ ...aMessage({}), userProperties }] });
  const { varintCount } = sendMessage!.requestDeserializeBounded(one, LARGE_REQUESTS.varintsMax);
  ok(1_024 * varintCount < LARGE_REQUESTS.varintsMax);
});

test('waiting polls hold a bounded memory in their requests, and keep no send out', async (t) => {
  const bed = await setUp(t);
  const { heard, socket } = open(bed);
  const { path, requestSerialize } = receiveMessage!;
  const sizeBytes = 15 * MIB;
  const poll = Buffer.concat([
    requestSerialize({ attemptId: 'x'.repeat(sizeBytes) }),
    requestSerialize(aPoll({ attemptId: '', longPollingTimeout: { seconds: 20 } })),
  ]);
  const packed = gzipSync(poll);
  const count = Math.ceil(LARGE_REQUESTS.othersBytesMax / sizeBytes);
  const ids = Array.from({ length: count }, (_, at) => 2 * at + 1);
  const ended = () => ids.filter((id) => heard.stream(id).isEnded);
  for (const id of ids) socket.write(compressedCall(id, path, packed));
  await bed.until(() => ended().length > 0, 'the refusal');
  deepEqual(
    ended().map((id) => heard.body(id).includes('too many large requests')),
    [true],
  );

  const client = bed.connect('c');
  const large = { ...aMessage({}), body: Buffer.alloc(4 * LARGE_REQUESTS.freeBytes) };
  equal((await send(client, large)).status?.code, CODE.ok);
  await bed.until(() => ended().length === 2, 'the delivery');
  const brief = gzipSync(requestSerialize({ longPollingTimeout: { seconds: 0 } }));
  socket.write(compressedCall(99, path, Buffer.concat([packed, brief])));
  await bed.until(() => heard.stream(99).isEnded, 'a poll in the room that became free');
  match(heard.body(99).toString(), /No message is available/);
});

test('the poll of a client that does not read is refused, and its message loses no attempt', async (t) => {
  const bed = await setUp(t);
  const client = bed.connect('c');
  const { heard, socket } = open(bed);
  socket.write(wire.settings([SETTING.initialWindowSize, 0]));
  const body = Buffer.alloc(3.5 * MIB);
  const poll = receiveMessage!.requestSerialize(aPoll({ invisibleDuration: { seconds: 600 } }));
  // An unsent answer counts with the memory that holds it.
  const lastId = 2 * Math.ceil(UNSENT_BYTES_MAX / (4 * MIB)) + 1;
  for (let id = 1; id <= lastId; id += 2) {
    const { status } = await send(client, { ...aMessage({ messageId: `m${id}` }), body });
    equal(status?.code, CODE.ok);
    socket.write(wire.call(id, receiveMessage!.path, poll, CLIENT));
    await bed.until(() => ':status' in heard.stream(id).fields, 'the headers of the answer');
  }
  match(heard.status(lastId), /^8 The client has not read/);
  const [again] = await receiveMessages(client, aPoll({ longPollingTimeout: { seconds: 10 } }));
  const { messageId, deliveryAttempt } = again?.systemProperties ?? {};
  deepEqual([messageId, deliveryAttempt], [`m${lastId}`, 1]);
});

test('each closed connection is counted, and the log names the first of each reason', async (t) => {
  const bed = await setUp(t);
  const flood = wire.times(STRANGER_LIMITS.idleFramesMax * 2, () => wire.PING);
  for (const bytes of [flood, flood, wire.frame(FRAME.pushPromise, 0, 1)]) {
    const { socket } = open(bed);
    socket.write(bytes);
    await once(socket, 'close');
  }
  await once(open(bed).socket.end(), 'close');
  const idle = open(bed);
  await once(idle.socket, 'data');
  await bed.endpoint.close();
  const counts = [...bed.endpoint.counts.closedByReason].filter(([, count]) => count > 0);
  deepEqual(Object.fromEntries(counts), { frames: 2, protocol: 1 });
  equal(bed.logged.length, 2);
  match(
    JSON.stringify(bed.logged[0]),
    /"grpc.connection_closed","reason":"frames".*"127\.0\.0\.1:\d+"/,
  );
});

function tlsOnly() {
  const current = createSelfSigned({ hosts: ['localhost'], validFromMs: 0, validToMs: 1_000 });
  const certificate = { current, onChange: () => () => {} };
  return createTlsAcceptor({ certificate, takesPlainText: false });
}

test('where TLS is required, every call in plain text is told so, and its connection ends', async (t) => {
  const bed = await setUp(t, { acceptor: tlsOnly() });
  await rejects(send(bed.connect('c'), aMessage()), {
    code: 9,
    details: 'this port takes TLS only',
  });
  const socket = connect(addressPartsOf(bed.endpoint.address));
  const heard = new wire.Heard();
  const calls = [wire.call(1, sendMessage!.path, 'no message'), wire.headers(3, '/other/Method')];
  socket
    .on('data', (chunk: Buffer) => heard.add(chunk))
    .write(Buffer.concat([wire.GREETING, ...calls]));
  await once(socket, 'close');
  for (const id of [1, 3]) equal(heard.status(id), '9 this port takes TLS only');
  deepEqual([heard.goAway, bed.logged], [{ lastId: 3, code: 0, why: '' }, []]);
});

test('refused plain text has the limits of a stranger, also behind a load balancer', async (t) => {
  const proxy = { proxyFrom: ['127.0.0.1'], clock: new ManualClock(), logger: SILENT_LOGGER };
  const bed = await setUp(t, { acceptor: withProxyProtocol(tlsOnly(), proxy) });
  const socket = connect(addressPartsOf(bed.endpoint.address));
  const header = Buffer.from('PROXY TCP4 192.0.2.7 192.0.2.1 4000 8081\r\n');
  const calls = wire.times(STRANGER_LIMITS.resetsMax + 2, (id) => wire.headers(id, '/a/b'));
  socket.resume().write(Buffer.concat([header, wire.GREETING, calls]));
  await once(socket, 'close');
  match(JSON.stringify(bed.logged), /"reason":"resets".*"from":"192\.0\.2\.7:4000"/);
});

test('refused plain text that makes no call is sent away', async (t) => {
  const clock = new ManualClock();
  const bed = await setUp(t, { clock, acceptor: tlsOnly() });
  const { heard, socket } = open(bed);
  await once(socket, 'data');
  clock.advance(PLAIN_TEXT_MS_MAX);
  await once(socket, 'close');
  equal(heard.goAway?.code, 0);
});

test('a stop sends GOAWAY, and ends an idle connection', async (t) => {
  const bed = await setUp(t);
  const { heard, socket } = open(bed);
  await once(socket, 'data');
  await Promise.all([once(socket, 'end'), bed.endpoint.close()]);
  ok(heard.goAway?.code === 0);
});
