/** Calls of well-meaning clients, and their mistakes. Abuses are in abuses.test.ts. */
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { deflateSync, gzipSync } from 'node:zlib';
import { methodOf, Rig } from '../../../test/http2/rig.ts';
import * as wire from '../../../test/http2/wire.ts';
import { MIB } from '../../base/sizes.ts';
import { ERROR, FLAG, FRAME, SETTING } from './frames.ts';
import { encodeFields } from './hpack.ts';
import { UPLOADS_BYTES_MAX } from './limits.ts';

const { call, data, frame, headers, message } = wire;

test('requests stay intact, wherever a read cuts their frames', () => {
  const bodies = ['first', 'second'];
  const bytes = Buffer.concat(bodies.map((body, at) => call(3 + 2 * at, '/hold', body)));
  for (let sizeBytes = 1; sizeBytes < bytes.length; sizeBytes++) {
    const rig = new Rig();
    const { connection } = rig.user();
    for (let at = 0; at < bytes.length; at += sizeBytes)
      connection.receive(bytes.subarray(at, at + sizeBytes), 0);
    deepEqual(
      rig.served.slice(1).map(({ request }) => String(request)),
      bodies,
    );
  }
});

test('a request is parsed where it lies, and the answers of a turn share one buffer', () => {
  const rig = new Rig();
  const client = rig.user();
  const chunk = Buffer.from(
    new Uint8Array(wire.times(3, (id) => call(id + 2, '/hold', 'a'))).buffer,
  );
  let wakeCount = 0;
  client.onWake = () => wakeCount++;
  client.connection.receive(chunk, 0);
  for (const served of rig.served.slice(1)) {
    equal((served.request as Buffer).buffer, chunk.buffer);
    served.write(served.request);
    served.end();
  }
  client.heard.add(client.connection.takeOutput()!);
  for (const id of [3, 5, 7])
    deepEqual([client.heard.status(id), client.heard.body(id)], ['0', message('a')]);
  deepEqual([wakeCount, client.connection.takeOutput(), client.heldBytes], [1, null, 0]);
});

test('the service hears of a cancellation that has crossed the end of an answer', () => {
  const unread: number[] = [];
  const rig = new Rig({ onUnread: (_, callId) => unread.push(callId) });
  const client = rig.user().say(call(3, '/echo', 'a'), call(5, '/echo', 'b'), call(7, '/hold', ''));
  client.say(frame(FRAME.reset, 0, 3, Buffer.alloc(4)), wire.reset(5), wire.reset(7));
  deepEqual(unread, [5]);
});

test('the service hears of an answer that is cancelled while it waits for its window', () => {
  const unread: number[] = [];
  const rig = new Rig({ onUnread: (_, callId) => unread.push(callId) });
  const client = rig.user().say(call(3, '/hold', ''));
  rig.served.at(-1)!.write(Buffer.alloc(MIB));
  rig.served.at(-1)!.end();
  client.say(wire.reset(3));
  deepEqual(unread, [3]);
});

test('calls share their metadata until a header that the service reads changes', () => {
  const rig = new Rig();
  const fields = (name: string, id: string): wire.Fields => [
    ['x-name', name],
    ['x-request-id', id],
    ['grpc-timeout', `${id}S`],
  ];
  rig
    .stranger()
    .say(call(1, '/echo', '', fields('a', '1')), call(3, '/hold', '', fields('a', '2')))
    .say(call(5, '/echo', '', fields('b', '3')), call(7, '/echo', ''));
  const [first, second, third] = rig.served.map(({ metadata }) => metadata);
  equal(first, second);
  notEqual(first, third);
  deepEqual(
    rig.served.map(({ metadata }) => metadata.get('x-name')),
    [['a'], ['a'], ['b'], []],
  );
});

test('repeated headers are joined, but the first signature counts, and fixed metadata cannot be set', () => {
  const rig = new Rig();
  const names = ['x-name', 'authorization', 'x-fixed', 'x-other'];
  const fields = names.flatMap((name) => [[name, '1'] as const, [name, '2'] as const]);
  rig.stranger().say(call(1, '/echo', '', fields));
  deepEqual(
    [...names, ':scheme', ':authority'].map((name) => rig.served[0]?.metadata.get(name)),
    [['1, 2'], ['1'], ['by the server'], [], ['http'], ['host']],
  );
});

test('a deadline of any unit and length is kept, and ends the call when it passes', () => {
  const rig = new Rig();
  const timeouts = ['2S', '2500m', '999u', '7000000n', '1M', '99999999H'];
  const client = rig.stranger();
  for (const [at, timeout] of timeouts.entries())
    client.say(call(2 * at + 1, '/hold', '', [['grpc-timeout', timeout]]));
  deepEqual(
    rig.served.map((each) => each.getDeadline()),
    [2_000, 2_500, 0, 7, 60_000, 99_999_999 * 3_600_000],
  );
  rig.pass(2_000);
  deepEqual(
    rig.served.map(({ cancelled }) => cancelled),
    [true, false, true, true, false, false],
  );
  equal(client.heard.status(1), '4 Deadline exceeded');
});

const ONE = /^12 The method takes exactly one request message$/;
const compressed = (encoding: string, bytes: Buffer) => [
  headers(1, '/echo', [['grpc-encoding', encoding]]),
  data(1, message(bytes, 1), true),
];
const STATUSES: readonly (readonly [string, readonly Buffer[], RegExp])[] = [
  ['an unknown method', [call(1, '/none', '')], /^12 .* implement the method \/none$/],
  ['a very long path', [call(1, `/${'ÿ'.repeat(9_000)}`, '')], /^12 .{512}$/],
  ['a bad timeout', [call(1, '/echo', '', [['grpc-timeout', '5x']])], /^13 Invalid grpc-timeout/],
  ['bytes that are no request', [call(1, '/echo', 'bad')], /^13 Error deserializing request$/],
  ['no message', [headers(1, '/echo'), data(1, Buffer.alloc(0), true)], ONE],
  ['two messages', [headers(1, '/echo'), data(1, message('a')), data(1, message('b'))], ONE],
  ['half a duplex message', [headers(1, '/chat'), data(1, wire.prefix(1), true)], /^13 /],
  ['an unknown flag', [headers(1, '/echo'), data(1, message('a', 2), true)], /^13 /],
  ['gzip', compressed('gzip', gzipSync('a')), /^0$/],
  ['deflate', compressed('deflate', deflateSync('a')), /^0$/],
  ['broken gzip', compressed('gzip', Buffer.from('a')), /^13 Failed to decompress message$/],
  ['snappy', compressed('snappy', Buffer.from('a')), /^12 .* unsupported encoding "snappy"$/],
];
for (const [what, chunks, status] of STATUSES) {
  test(`the status of a call with ${what}`, async () => {
    const client = new Rig().stranger().say(...chunks);
    await client.answered(1);
    match(client.heard.status(1), status);
    if (client.heard.status(1) === '0') deepEqual(client.heard.body(1), message('a'));
    deepEqual([client.heard.goAway, client.say(call(3, '/echo', '')).heldBytes], [null, 0]);
  });
}

const GET: wire.Fields = [
  [':method', 'GET'],
  [':scheme', 'http'],
  [':path', '/'],
];
const plain = (fields: wire.Fields) =>
  frame(FRAME.headers, FLAG.endHeaders | FLAG.endStream, 1, encodeFields(fields));

test('a request that is not gRPC gets 415 and a sentence', () => {
  const { heard } = new Rig().stranger().say(plain(GET));
  deepEqual([heard.stream(1).fields[':status'], heard.stream(1).isEnded], ['415', true]);
  match(heard.body(1).toString(), /gRPC only/);
});

const MALFORMED: Readonly<Record<string, wire.Fields>> = {
  'no path': GET.slice(0, 2),
  'two paths': [...GET, [':path', '/']],
  'an unknown pseudo-header': [...GET, [':status', '200']],
  'a late pseudo-header': [['a', 'b'], ...GET],
  'an upper-case name': [...GET, ['A', 'b']],
  'a line break in a value': [...GET, ['a', 'b\nc']],
  'a header of HTTP/1': [...GET, ['connection', 'close']],
  'a te other than trailers': [...GET, ['te', 'gzip']],
  'a content-length that is no number': [...GET, ['content-length', '-1']],
};
for (const [what, fields] of Object.entries(MALFORMED)) {
  test(`${what} resets the stream, and the connection goes on`, () => {
    const { heard } = new Rig().stranger().say(plain(fields), call(3, '/echo', ''));
    deepEqual([heard.stream(1).resetCode, heard.status(3)], [ERROR.protocol, '0']);
  });
}

test('the handler hears once of a cancelled call, and its late answer is dropped', () => {
  const rig = new Rig();
  const client = rig.stranger().say(call(1, '/hold', ''), call(3, '/hold', ''));
  const heardOf: number[] = [];
  for (const [at, each] of rig.served.entries()) each.onCancel = () => heardOf.push(at);
  client.say(wire.reset(1), wire.reset(1));
  deepEqual(heardOf, [0]);
  client.connection.close();
  deepEqual(heardOf, [0, 1]);
  for (const each of rig.served) {
    each.write(Buffer.from('late'));
    each.end();
  }
  ok(client.listen().heard.frames.every(({ id }) => id === 0));
});

test('a duplex call gets headers at once, and no more window while its handler does not read', () => {
  const rig = new Rig();
  const client = rig.stranger().say(headers(1, '/listen'));
  equal(client.heard.stream(1).fields[':status'], '200');
  client.say(wire.times(6, () => data(1, message(Buffer.alloc(10_000)))));
  equal(client.heard.stream(1).grantedBytes, 0);
  const sizes: unknown[] = [];
  for (let count = 0; count < 4; count++)
    rig.served[0]?.read((request) => sizes.push((request as Buffer).length));
  deepEqual(sizes, [10_000, 10_000, 10_000, 10_000]);
  equal(client.listen().heard.stream(1).grantedBytes, 4 * 10_005);
  client.say(data(1, Buffer.alloc(45_526)));
  deepEqual([client.heard.stream(1).resetCode, client.heldBytes], [ERROR.flowControl, 0]);
});

test('large requests get their windows in turn, and small ones pass them', () => {
  const client = new Rig().user();
  const sizeBytes = UPLOADS_BYTES_MAX / 2 - 5;
  const ids = [3, 5, 7];
  for (const id of ids) client.say(headers(id, '/hold'), data(id, wire.prefix(sizeBytes)));
  const admitted = () => ids.map((id) => client.heard.stream(id).grantedBytes >= sizeBytes);
  deepEqual(admitted(), [true, true, false]);
  equal(client.say(call(9, '/echo', 'small')).heard.status(9), '0');
  client.say(data(3, Buffer.alloc(sizeBytes), true));
  deepEqual(admitted(), [true, true, true]);
});

test('an answer follows both windows, and a stream without a window stops no other', () => {
  const rig = new Rig();
  const client = rig.user().say(wire.settings([SETTING.initialWindowSize, 10]));
  const body = Buffer.alloc(MIB, 'abc');
  client.say(call(3, '/hold', ''));
  rig.served[1]?.write(body);
  rig.served[1]?.end();
  equal(client.say(call(5, '/echo', 'other')).heard.status(5), '0');
  equal(client.heard.body(3).length, 10);
  client.say(wire.settings([SETTING.initialWindowSize, 0]), wire.widen(3, 13));
  equal(client.heard.body(3).length, 13);
  equal(client.say(wire.widen(3, 2 * MIB)).heard.body(3).length, 65_535 - 5 - 10);
  client.say(wire.widen(0, 2 * MIB));
  ok(client.heard.body(3).equals(message(body)));
  deepEqual([client.heard.status(3), client.heldBytes], ['0', 0]);
});

test('a drain refuses new calls, and closes after the last answer', () => {
  const rig = new Rig();
  const [idle, busy] = [rig.user(), rig.stranger().say(call(1, '/hold', ''))];
  rig.transport.drain();
  busy.say(call(3, '/echo', ''));
  deepEqual(busy.heard.goAway, { lastId: 1, code: ERROR.none, why: '' });
  equal(busy.heard.stream(3).resetCode, ERROR.refusedStream);
  deepEqual([idle.connection.isClosed, busy.connection.isClosed], [true, false]);
  rig.served[1]?.end();
  deepEqual([busy.listen().heard.status(1), busy.connection.isClosed], ['0', true]);
});

test('a handler that throws closes its connection, and no other', () => {
  const bug = new TypeError('a bug');
  const throwing = methodOf('unary', () => {
    throw bug;
  });
  const rig = new Rig({ methods: new Map([['/bug', throwing]]) });
  const [other, client] = [rig.stranger(), rig.stranger().say(call(1, '/bug', ''))];
  deepEqual([rig.bugs, client.heard.goAway?.code], [[bug], ERROR.internal]);
  deepEqual([client.connection.isClosed, other.connection.isClosed], [true, false]);
});
