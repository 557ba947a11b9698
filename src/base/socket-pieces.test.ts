import { deepEqual, equal, ok } from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { MIB } from './sizes.ts';
import { readPieces } from './socket-pieces.ts';

async function aPair(t: TestContext): Promise<{ client: Socket; accepted: Socket }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [accepted] = await once(server, 'connection');
  t.after(() => {
    client.destroy();
    accepted.destroy();
    server.close();
  });
  return { client, accepted };
}

test('sockets that share the buffer each get their own bytes, in order, across pauses', async (t) => {
  const receive = async (pauseEvery: number): Promise<void> => {
    const { client, accepted } = await aPair(t);
    const sent = randomBytes(8 * MIB);
    client.end(sent);
    // As after the look at the first bytes of a connection.
    await once(accepted, 'readable');
    const first = accepted.read();
    accepted.unshift(first.subarray(1));
    accepted.unshift(first.subarray(0, 1));
    const pieces: Buffer[] = [];
    readPieces(accepted, (piece) => {
      if (pieces.push(piece) % pauseEvery !== 0) return;
      accepted.pause();
      setImmediate(() => accepted.resume());
    });
    await once(accepted, 'end');
    ok(Buffer.concat(pieces).equals(sent));
  };
  await Promise.all([1, 2, 3, Number.POSITIVE_INFINITY].map(receive));
});

test('this version of Node lets the bytes bypass the stream, and a paused socket reads nothing', async (t) => {
  const { client, accepted } = await aPair(t);
  const streamed: string[] = [];
  let onPiece = (_: string): void => {};
  const next = () => new Promise((resolve) => (onPiece = resolve));
  readPieces(accepted, (piece) => onPiece(String(piece)));
  accepted.on('data', (piece) => streamed.push(String(piece)));
  for (const text of ['one', 'two']) {
    client.write(text);
    equal(await next(), text);
  }
  accepted.pause();
  await new Promise((resolve) => client.write('three', resolve));
  for (let turn = 0; turn < 3; turn++) await nextTurn();
  equal(accepted.bytesRead, 'onetwo'.length);
  accepted.resume();
  equal(await next(), 'three');
  deepEqual(streamed, ['one']);
});

test('any other stream is read as a stream', async () => {
  const stream = new PassThrough();
  const pieces: string[] = [];
  readPieces(stream, (piece) => pieces.push(String(piece)));
  stream.write('one');
  await nextTurn();
  stream.end('two');
  await once(stream, 'end');
  deepEqual(pieces, ['one', 'two']);
});
