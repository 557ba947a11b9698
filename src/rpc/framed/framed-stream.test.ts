import { deepEqual, equal, match } from 'node:assert/strict';
import { EventEmitter, on, once } from 'node:events';
import { connect } from 'node:net';
import { Duplex, PassThrough } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';
import { ServerCredentials, status } from '@grpc/grpc-js';
import fc from 'fast-check';
import { IDENTITY_HEADER } from '../../io/certificate-identity.ts';
import { createGrpcServer } from '../../io/grpc-server.ts';
import { createFramedAcceptor, type InboundStream } from './framed-acceptor.ts';
import { FramedSocket } from './framed-socket.ts';
import { OutboundStream } from './outbound-stream.ts';

const PATH = '/t/Stream';

async function listen(t: TestContext, handler: (stream: InboundStream) => void, kind = 'framed') {
  const acceptor =
    kind === 'framed' ? createFramedAcceptor(null, new Map([[PATH, handler]])) : null;
  const server = createGrpcServer({ acceptor });
  const asIs = (bytes: Buffer) => bytes;
  const stream = {
    path: PATH,
    requestStream: true,
    responseStream: true,
    requestSerialize: asIs,
    responseSerialize: asIs,
    requestDeserialize: asIs,
    responseDeserialize: asIs,
  };
  server.addService({ stream }, { stream: handler });
  t.after(() => server.forceShutdown());
  const port = await promisify(server.bindAsync.bind(server))(
    '127.0.0.1:0',
    ServerCredentials.createInsecure(),
  );
  return { server, port };
}

function open(port: number, path = PATH) {
  const events = new EventEmitter();
  const stream = new OutboundStream({
    address: `127.0.0.1:${port}`,
    path,
    channelOptions: {},
    onMessage: (message) => events.emit('message', message),
    onLost: (why, reason) => events.emit('lost', why, reason),
  });
  return { stream, messages: on(events, 'message'), lost: once(events, 'lost') };
}

for (const kind of ['framed', 'gRPC']) {
  test(`messages arrive once and in order at a ${kind} node`, async (t) => {
    const echo = (stream: InboundStream) => {
      equal(stream instanceof FramedSocket, kind === 'framed');
      stream.on('data', (message) => stream.write(message));
    };
    const { port } = await listen(t, echo, kind);
    await fc.assert(
      fc.asyncProperty(fc.array(fc.constantFrom(1, 2_048, 2_049, 300_000)), async (sizes) => {
        const { stream, messages } = open(port);
        const sent = sizes.map((sizeBytes, i) => Buffer.alloc(sizeBytes, i));
        for (const message of sent) stream.write([message.subarray(0, 7), message.subarray(7)]);
        for (const want of sent) deepEqual((await messages.next()).value, [want]);
        stream.close();
      }),
      { numRuns: 10 },
    );
  });

  test(`a ${kind} node says why it refuses a caller or a method`, async (t) => {
    const refusal = { code: status.PERMISSION_DENIED, details: 'no member' };
    const { port } = await listen(t, (stream) => stream.emit('error', refusal), kind);
    match((await open(port).lost)[0], /no member/);
    equal((await open(port, '/t/Other').lost)[1], 'unsupported');
  });

  test(`the last message of a ${kind} node arrives before the end of its stream`, async (t) => {
    const farewell = (stream: InboundStream) => {
      stream.write(Buffer.from('bye'));
      stream.end();
    };
    const { messages, lost } = open((await listen(t, farewell, kind)).port);
    equal(String((await messages.next()).value), 'bye');
    equal((await lost)[1], 'unreachable');
  });
}

test('a server that stops ends its framed streams on both sides', async (t) => {
  const streams = new EventEmitter();
  const { server, port } = await listen(t, (stream) => streams.emit('stream', stream));
  const { lost } = open(port);
  const [inbound] = await once(streams, 'stream');
  server.forceShutdown();
  await once(inbound, 'cancelled');
  equal((await lost)[1], 'unreachable');
});

test('a caller cannot claim a certificate, and sizes beyond the limits end its connection', async (t) => {
  const identities: unknown[] = [];
  const { port } = await listen(t, ({ metadata }) =>
    identities.push(metadata.get(IDENTITY_HEADER)),
  );
  const [long, large] = [connect(port, '127.0.0.1'), connect(port, '127.0.0.1')];
  long.write('F'.repeat(9_000));
  await once(long, 'close');
  large.write(`Fpath=${PATH}&${IDENTITY_HEADER}=mq-raft:node:n1\n`);
  await once(large, 'data');
  large.write(Buffer.of(0x7f, 0, 0, 0));
  await once(large, 'close');
  deepEqual(identities, [[]]);
});

test('a silent connection is given up', async (t) => {
  const { port } = await listen(t, () => {});
  const socket = connect(port, '127.0.0.1');
  // The server waits for the end of the opening.
  socket.write('F');
  match((await once(new FramedSocket(socket, 5), 'close'))[0], /silent/);
});

test('a message is copied at once, and stays intact while the socket is behind', (t) => {
  const writes: { frame: Buffer; done: () => void }[] = [];
  const socket = new Duplex({
    read: () => {},
    write: (frame: Buffer, _, done) => void writes.push({ frame, done }),
  });
  t.after(() => socket.destroy());
  const [framed, reused] = [new FramedSocket(socket), Buffer.alloc(2)];
  for (const value of [1, 2, 3]) framed.writePieces([reused.fill(value), Buffer.of(9)]);
  for (const value of [1, 2, 3]) {
    const { frame, done } = writes.shift()!;
    framed.write(Buffer.alloc(7));
    deepEqual([...frame], [0, 0, 0, 3, value, value, 9]);
    done();
  }
});

test('a keepalive is sent only if no message has just been sent', (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] });
  let nowMs = 0;
  t.mock.method(performance, 'now', () => nowMs);
  const socket = new PassThrough();
  t.after(() => socket.destroy());
  new FramedSocket(socket, 900).write(Uint8Array.of(1));
  const { mock } = t.mock.method(socket, 'write');
  const counts = [500, 1_400].map((atMs) => {
    nowMs = atMs;
    t.mock.timers.tick(900);
    return mock.callCount();
  });
  deepEqual(counts, [0, 1]);
});
