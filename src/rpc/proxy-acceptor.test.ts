import { deepEqual, equal } from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { ManualClock } from '../../test/memory/manual-clock.ts';
import { withProxyProtocol } from './proxy-acceptor.ts';

const HEADER = 'PROXY TCP4 203.0.113.7 10.0.0.1 4711 8081\r\n';

/** A server that answers with the peer and the first bytes that it sees. @param peer replaces the sender's address */
async function serve(t: TestContext, proxyFrom: string, peer?: string) {
  const [clock, warnings] = [new ManualClock(), [] as object[]];
  const logger = { warn: (fields: object) => void warnings.push(fields) };
  const acceptor = withProxyProtocol(null, { proxyFrom: [proxyFrom], clock, logger })!.open(
    (socket) => {
      const from = socket instanceof Socket && `${socket.remoteAddress} ${socket.remotePort}`;
      socket.once('data', (bytes) => socket.end(`${from} ${bytes}`));
    },
  );
  const server = createServer((socket) => {
    if (peer) Object.defineProperty(socket, 'remoteAddress', { value: peer, configurable: true });
    acceptor.receive(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  /** Each part is read by itself. */
  const open = async (...parts: readonly string[]) => {
    const client = connect((server.address() as AddressInfo).port, '127.0.0.1').setNoDelay();
    const answer = client.toArray().then((chunks) => chunks.join(''));
    const [[accepted]] = await Promise.all([once(server, 'connection'), once(client, 'connect')]);
    const { localPort } = client;
    for (const part of parts) {
      const sizeBytes = accepted.bytesRead + part.length;
      client.write(part);
      while (accepted.bytesRead < sizeBytes) await new Promise(setImmediate);
    }
    return { answer: answer.then((text) => text.replace(` ${localPort} `, ' own ')) };
  };
  const ask = async (...parts: readonly string[]) => (await open(...parts)).answer;
  return { ask, clock, acceptor, open, warnings };
}

test('a connection from a load balancer has the address in its header, however that is split', async (t) => {
  const { ask } = await serve(t, '127.0.0.0/8');
  equal(await ask(`${HEADER}hello`), '203.0.113.7 4711 hello');
  equal(await ask(...HEADER, 'hello'), '203.0.113.7 4711 hello');
  equal(await ask(HEADER.replace('4711', '0'), 'hello'), '203.0.113.7 own hello');
  equal(await ask('PROXY UNKNOWN\r\nhello'), '127.0.0.1 own hello');
});

test('a header from any other address is not read', async (t) => {
  const { ask } = await serve(t, '10.9.0.4');
  equal(await ask(HEADER), `127.0.0.1 own ${HEADER}`);
});

test("a load balancer's own loopback client does not become local", async (t) => {
  const { ask } = await serve(t, '10.9.0.4', '::ffff:10.9.0.4');
  equal(await ask(`${HEADER}a`), '203.0.113.7 4711 a');
  equal(await ask('PROXY TCP4 127.0.0.1 127.0.0.1 1 2\r\na'), '::ffff:10.9.0.4 own a');
  equal(await ask('PROXY TCP6 0:0::1 ::1 1 2\r\na'), '::ffff:10.9.0.4 own a');
});

test('a connection of a load balancer without a whole header is closed, with one warning a minute', async (t) => {
  const { ask, clock, acceptor, open, warnings } = await serve(t, '127.0.0.1');
  equal(await ask('hello'), '');
  const slow = await open('PROXY TCP4 ');
  await clock.advanceSettling(10_000);
  equal(await slow.answer, '');
  const why = 'the connection does not begin with a PROXY header';
  deepEqual(warnings, [{ event: 'proxy.refused', from: '127.0.0.1', why }]);
  const silent = await open();
  acceptor.close();
  equal(await silent.answer, '');
});
