import { equal, notEqual, ok } from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { RENEWAL_STREAM_COUNT, renewStreamTables, streamTablesOf } from './http2-stream-tables.ts';

/** A session with one call that has stayed open while the tables were renewed. */
async function aRenewedSession(t: TestContext) {
  const server = createServer().on('session', renewStreamTables).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  t.after(() => {
    client.destroy();
    server.close();
  });
  const call = client.request({ ':method': 'POST' });
  const [stream] = (await once(server, 'stream')) as [ServerHttp2Stream];
  const session = stream.session!;
  const tables = streamTablesOf(session);
  ok(tables !== null, 'this version of Node has the tables where they are expected');
  const before = { ...tables };
  server.on('stream', (each) => each.respond({}, { endStream: true }));
  for (let i = 0; i < 2 * RENEWAL_STREAM_COUNT; i++) await once(client.request().resume(), 'close');
  notEqual(tables.streams, before.streams);
  notEqual(tables.pendingStreams, before.pendingStreams);
  return { call, stream, session };
}

test('a call outlives the renewal, and holds up the orderly close of its session', async (t) => {
  const { call, stream, session } = await aRenewedSession(t);
  const closed = once(session, 'close');
  session.close();
  stream.respond();
  stream.pipe(stream);
  call.end('echo');
  equal(Buffer.concat(await call.toArray()).toString(), 'echo');
  await closed;
});

test('a destroyed session ends a call that began before the renewal', async (t) => {
  const { stream, session } = await aRenewedSession(t);
  session.destroy();
  ok(stream.destroyed);
});
