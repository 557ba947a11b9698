import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp, Socket } from 'node:net';
import { after, test } from 'node:test';
import { connect as connectTls, createSecureContext } from 'node:tls';
import {
  Client,
  credentials,
  type Server,
  ServerCredentials,
  type ServerUnaryCall,
  type ServiceError,
  type sendUnaryData,
  status,
} from '@grpc/grpc-js';
import fc from 'fast-check';
import { createGrpcServer, TLS_ONLY } from '../../grpc-server.ts';
import { type CertificatePair, createSelfSigned } from '../../x509.ts';
import { createTlsAcceptor, HANDSHAKES_MAX, type TlsAcceptorOptions } from './tls-acceptor.ts';
import { tlsChannelCredentials } from './tls-channel.ts';

const ECHO_PATH = '/test.Echo/Echo';
const HOUR_MS = 3_600_000;
const CALL_TIMEOUT_MS = 20_000;
const bytes = (value: Buffer): Buffer => value;

function newPair(): CertificatePair {
  const nowMs = Date.now();
  const validity = { validFromMs: nowMs - HOUR_MS, validToMs: nowMs + HOUR_MS };
  return createSelfSigned({ hosts: ['localhost', '127.0.0.1', '::1'], ...validity });
}

class ChangingCertificate {
  current = newPair();
  readonly #listeners = new Set<(pair: CertificatePair) => void>();
  onChange(listener: (pair: CertificatePair) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
  change(): void {
    this.current = newPair();
    for (const listener of this.#listeners) listener(this.current);
  }
}

interface Fixture {
  readonly server: Server;
  readonly port: number;
  readonly certificate: ChangingCertificate;
}

const closing: (() => void)[] = [];
after(() => {
  for (const close of closing) close();
});

async function aServer(
  options: Partial<TlsAcceptorOptions> = {},
  host = '127.0.0.1',
): Promise<Fixture> {
  const certificate = new ChangingCertificate();
  const acceptor = createTlsAcceptor({ certificate, takesPlainText: true, ...options });
  const server = createGrpcServer({ acceptor });
  const echo = { path: ECHO_PATH, requestStream: false, responseStream: false };
  const codec = { requestSerialize: bytes, requestDeserialize: bytes };
  server.addService(
    { echo: { ...echo, ...codec, responseSerialize: bytes, responseDeserialize: bytes } },
    {
      echo: (call: ServerUnaryCall<Buffer, Buffer>, reply: sendUnaryData<Buffer>) =>
        reply(null, call.request),
    },
  );
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync(`${host}:0`, ServerCredentials.createInsecure(), (error, bound) => {
      if (error === null) resolve(bound);
      else reject(error);
    });
  });
  closing.push(() => server.forceShutdown());
  return { server, port, certificate };
}

/** On Node 26, the credentials of grpc-js work only with a host name. */
function trusting(ca: string, host: string) {
  if (host === 'localhost') return credentials.createSsl(Buffer.from(ca));
  return tlsChannelCredentials({ context: () => createSecureContext({ ca }), onPlainText: null });
}

function aClient(port: number, trusted: string | null, host = 'localhost'): Client {
  const secured = trusted === null ? null : trusting(trusted, host);
  const client = new Client(`${host}:${port}`, secured ?? credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
  });
  closing.push(() => client.close());
  return client;
}

function echo(client: Client, request: Buffer): Promise<Buffer | ServiceError> {
  return new Promise((resolve) => {
    const deadline = Date.now() + CALL_TIMEOUT_MS;
    client.makeUnaryRequest(ECHO_PATH, bytes, bytes, request, { deadline }, (error, reply) =>
      resolve(error ?? (reply as Buffer)),
    );
  });
}

async function requireEcho(client: Client, request = Buffer.from('money')): Promise<void> {
  const reply = await echo(client, request);
  ok(Buffer.isBuffer(reply), `${reply}`);
  ok(reply.equals(request));
}

for (const host of ['127.0.0.1', '[::1]']) {
  test(`one port on ${host} takes plain text and TLS`, async () => {
    const { port, certificate } = await aServer({}, host);
    const large = Buffer.alloc(1_000_000, 'x');
    for (const trusted of [null, certificate.current.cert]) {
      const client = aClient(port, trusted, host);
      await requireEcho(client);
      await requireEcho(client, large);
    }
  });
}

test('the preface may come in any pieces', async () => {
  const { port } = await aServer();
  // The preface of HTTP/2 and an empty SETTINGS frame.
  const opening = Buffer.concat([
    Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'),
    Buffer.from('000000040000000000', 'hex'),
  ]);
  await fc.assert(
    fc.asyncProperty(fc.array(fc.integer({ min: 1, max: opening.length - 1 })), async (cuts) => {
      const socket = connectTcp({ port, host: '127.0.0.1', noDelay: true });
      try {
        let at = 0;
        for (const cut of [...cuts.toSorted((a, b) => a - b), opening.length]) {
          await new Promise((resolve) => socket.write(opening.subarray(at, cut), resolve));
          at = cut;
        }
        // The server answers with SETTINGS, whose type is 4.
        const [answer]: Buffer[] = await once(socket, 'data');
        equal(answer?.[3], 4);
      } finally {
        socket.destroy();
      }
    }),
    { numRuns: 40 },
  );
});

test('a connection that says nothing ends, and so does one that is half closed', async () => {
  const { port } = await aServer({ silenceMsMax: 50 });
  const silent = connectTcp(port, '127.0.0.1');
  silent.resume();
  await once(silent, 'close');
  const { port: patient } = await aServer();
  const half = connectTcp({ port: patient, host: '127.0.0.1', allowHalfOpen: true });
  half.resume();
  half.end();
  await once(half, 'close');
});

test('a handshake that does not go on ends', async () => {
  const { port } = await aServer({ silenceMsMax: 50 });
  const socket = connectTcp(port, '127.0.0.1');
  socket.resume();
  socket.write(Buffer.from('1603010200', 'hex'));
  await once(socket, 'close');
});

test('beyond HANDSHAKES_MAX, the connections that have waited longest are closed', () => {
  const certificate = new ChangingCertificate();
  const acceptor = createTlsAcceptor({ certificate, takesPlainText: true }).open(() => {});
  closing.push(() => acceptor.close());
  const sockets = Array.from({ length: HANDSHAKES_MAX + 2 }, () => new Socket());
  for (const socket of sockets) acceptor.receive(socket);
  deepEqual(
    sockets.flatMap(({ destroyed }, at) => (destroyed ? [at] : [])),
    [0, 1],
  );
});

test('a server closes although a connection says nothing or is in its handshake', async () => {
  const { server, port, certificate } = await aServer();
  const sockets: Socket[] = [connectTcp(port, '127.0.0.1'), connectTcp(port, '127.0.0.1')];
  for (const socket of sockets) {
    socket.resume();
    await once(socket, 'connect');
  }
  sockets[1]?.write(Buffer.from('1603010200', 'hex'));
  // Connections are accepted in their order, so this answer says that the others are.
  const client = aClient(port, certificate.current.cert);
  await requireEcho(client);
  const closed = Promise.all(sockets.map((socket) => once(socket, 'close')));
  await new Promise((resolve) => server.tryShutdown(resolve));
  await closed;
});

test('where TLS is required, plain text is told so', async () => {
  const { server, port, certificate } = await aServer({ takesPlainText: false });
  await requireEcho(aClient(port, certificate.current.cert));
  const refused = await echo(aClient(port, null), Buffer.of(1));
  ok(refused instanceof Error);
  equal(refused.code, status.FAILED_PRECONDITION);
  equal(refused.details, TLS_ONLY);
  const curl = connectTcp(port, '127.0.0.1');
  curl.write('GET / HTTP/1.1\r\nHost: localhost\r\n\r\n');
  const [answer]: Buffer[] = await once(curl, 'data');
  match(String(answer), /^HTTP\/1\.1 400 .*TLS only/s);
  await new Promise((resolve) => server.tryShutdown(resolve));
});

test('a client that does not trust the certificate is reported and harms nobody', async () => {
  const reports: string[] = [];
  const { port, certificate } = await aServer({
    onRefusedHandshake: (_, why) => reports.push(why),
  });
  const untrusting = connectTls({ port, host: '127.0.0.1', ca: newPair().cert });
  const [error]: Error[] = await once(untrusting, 'error');
  match(String(error), /certificate/);
  await requireEcho(aClient(port, certificate.current.cert));
  for (let at = 0; at < 5; at++) {
    const reset = connectTcp(port, '127.0.0.1');
    await once(reset, 'connect');
    reset.write(Buffer.from('16030102', 'hex'));
    reset.resetAndDestroy();
  }
  await requireEcho(aClient(port, null));
});

test('a new certificate is used for new connections; old ones stay', async () => {
  const { port, certificate } = await aServer();
  const first = aClient(port, certificate.current.cert);
  await requireEcho(first);
  const before = await presented(port);
  certificate.change();
  notEqual(await presented(port), before);
  await requireEcho(first);
  await requireEcho(aClient(port, certificate.current.cert));
});

async function presented(port: number): Promise<string> {
  const socket = connectTls({ port, host: '127.0.0.1', rejectUnauthorized: false });
  await once(socket, 'secureConnect');
  const { fingerprint256 } = new X509Certificate(socket.getPeerCertificate().raw);
  socket.destroy();
  return fingerprint256;
}
