import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { after, test } from 'node:test';
import { createSecureContext } from 'node:tls';
import { type ChannelCredentials, Client, ServerCredentials, status } from '@grpc/grpc-js';
import { type ConnectionAcceptor, createGrpcServer } from '../../grpc-server.ts';
import { type CertificatePair, createSelfSigned } from '../../x509.ts';
import { createTlsAcceptor } from './tls-acceptor.ts';
import { tlsChannelCredentials } from './tls-channel.ts';

const HOUR_MS = 3_600_000;
const CALL_TIMEOUT_MS = 20_000;

const closing: (() => void)[] = [];
after(() => {
  for (const close of closing) close();
});

function aPair(hosts: readonly string[]): CertificatePair {
  const nowMs = Date.now();
  return createSelfSigned({ hosts, validFromMs: nowMs - HOUR_MS, validToMs: nowMs + HOUR_MS });
}

/** It knows no method: UNIMPLEMENTED says that it was reached. */
async function aServer(acceptor: ConnectionAcceptor | null): Promise<number> {
  const server = createGrpcServer({ acceptor });
  closing.push(() => server.forceShutdown());
  return new Promise((resolve, reject) => {
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, port) => {
      if (error === null) resolve(port);
      else reject(error);
    });
  });
}

const acceptorOf = (pair: CertificatePair): ConnectionAcceptor =>
  createTlsAcceptor({
    certificate: { current: pair, onChange: () => () => {} },
    takesPlainText: false,
  });

function ask(
  address: string,
  chosen: ChannelCredentials,
): Promise<{ code: number; details: string }> {
  const client = new Client(address, chosen);
  closing.push(() => client.close());
  const bytes = (value: Buffer): Buffer => value;
  return new Promise((resolve) => {
    const deadline = Date.now() + CALL_TIMEOUT_MS;
    client.makeUnaryRequest('/a/b', bytes, bytes, Buffer.alloc(0), { deadline }, (error) => {
      ok(error !== null);
      resolve(error);
    });
  });
}

test('a node is trusted by its address or name, and by its authority', async () => {
  const pair = aPair(['127.0.0.1', 'localhost']);
  const port = await aServer(acceptorOf(pair));
  const own = tlsChannelCredentials({
    context: () => createSecureContext({ ca: pair.cert }),
    onPlainText: null,
  });
  for (const host of ['127.0.0.1', 'localhost']) {
    equal((await ask(`${host}:${port}`, own)).code, status.UNIMPLEMENTED);
  }
  const others = tlsChannelCredentials({
    context: () => createSecureContext({ ca: aPair(['127.0.0.1']).cert }),
    onPlainText: null,
  });
  const refused = await ask(`127.0.0.1:${port}`, others);
  equal(refused.code, status.UNAVAILABLE);
  match(refused.details, /certificate/);
});

test('the old and the new certificate of one name are trusted together', async () => {
  const [old, next] = [aPair(['127.0.0.1']), aPair(['127.0.0.1'])];
  const context = () => createSecureContext({ ca: `${old.cert}${next.cert}` });
  const chosen = tlsChannelCredentials({ context, onPlainText: null });
  for (const pair of [old, next]) {
    const port = await aServer(acceptorOf(pair));
    equal((await ask(`127.0.0.1:${port}`, chosen)).code, status.UNIMPLEMENTED);
  }
});

test('a certificate of another host is refused, with the names it is for', async () => {
  const pair = aPair(['elsewhere.test']);
  const port = await aServer(acceptorOf(pair));
  const context = () => createSecureContext({ ca: pair.cert });
  const { code, details } = await ask(
    `127.0.0.1:${port}`,
    tlsChannelCredentials({ context, onPlainText: null }),
  );
  equal(code, status.UNAVAILABLE);
  match(details, /127\.0\.0\.1 is not in the cert's list/);
});

test('who knows no TLS yet is spoken to in plain text, if that is allowed', async () => {
  const port = await aServer(null);
  const context = () => createSecureContext();
  const told: string[] = [];
  const lenient = tlsChannelCredentials({ context, onPlainText: (address) => told.push(address) });
  equal((await ask(`127.0.0.1:${port}`, lenient)).code, status.UNIMPLEMENTED);
  deepEqual(told, [`127.0.0.1:${port}`]);
  const strict = tlsChannelCredentials({ context, onPlainText: null });
  equal((await ask(`127.0.0.1:${port}`, strict)).code, status.UNAVAILABLE);
});
