/** Each known abuse of HTTP/2 meets its named bound. test/interop/security/ repeats them against a real broker. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { Rig, type RigClient, SIGNED } from '../../../test/http2/rig.ts';
import * as wire from '../../../test/http2/wire.ts';
import { KIB, MIB } from '../../base/sizes.ts';
import { ERROR, FLAG, FRAME, PREFACE, SETTING, U31_MAX } from './frames.ts';
import { encodeFields } from './hpack.ts';
import * as LIMITS from './limits.ts';

const { call, data, frame, headers, message, times } = wire;
const { AUTHENTICATED_LIMITS, STRANGER_LIMITS } = LIMITS;
const NO_WINDOW = wire.settings([SETTING.initialWindowSize, 0]);

/** The client was told why, holds nothing, and the port still serves. */
function isClosedFor(rig: Rig, client: RigClient, why: RegExp): void {
  client.isReading = true;
  match(client.listen().heard.goAway?.why ?? 'still open', why);
  deepEqual([client.connection.isClosed, client.heldBytes, rig.bugs], [true, 0, []]);
  equal(rig.user().heard.status(1), '0');
}

const RESETS: Readonly<Record<string, (id: number) => readonly Buffer[]>> = {
  'calls that are cancelled at once': (id) => [call(id, '/hold', ''), wire.reset(id)],
  'resets provoked by an empty window update': (id) => [call(id, '/hold', ''), wire.widen(id, 0)],
  'resets provoked by data after the end': (id) => [call(id, '/hold', ''), data(id, message(''))],
  'malformed requests': (id) => [headers(id, '/echo', [['A', '']])],
  'calls of unknown methods': (id) => [headers(id, '/none')],
  'requests that do not decode': (id) => [call(id, '/echo', 'bad')],
};
describe('resetsMax', () => {
  for (const [what, make] of Object.entries(RESETS)) {
    test(what, () => {
      const rig = new Rig();
      const { resetsMax, resetsPerSecond } = STRANGER_LIMITS;
      const client = rig.stranger().say(times(resetsMax, make));
      rig.pass(1_000);
      client.say(times(resetsPerSecond, (id) => make(id + 2 * resetsMax)));
      equal(client.heard.goAway, null);
      isClosedFor(rig, client.say(...make(1_000_001)), /cancelled or refused/);
    });
  }

  test('an authenticated client may open and cancel all its calls at once, but not twice', () => {
    const rig = new Rig();
    const { callsMax } = AUTHENTICATED_LIMITS;
    const client = rig.user().say(times(callsMax, (id) => headers(id + 2, '/hold')));
    equal(client.say(times(callsMax, (id) => wire.reset(id + 2))).heard.goAway, null);
    isClosedFor(rig, client.say(headers(99_999, '/hold'), wire.reset(99_999)), /cancelled/);
  });
});

const FLOODS: Readonly<Record<string, Buffer>> = {
  PING: wire.PING,
  'answers to no PING': wire.PONG,
  SETTINGS: wire.settings(),
  PRIORITY: frame(FRAME.priority, 0, 7, Buffer.alloc(5)),
  WINDOW_UPDATE: wire.widen(0, 1),
  'empty DATA': frame(FRAME.data, 0, 3),
  'DATA of one byte': frame(FRAME.data, 0, 3, Buffer.of(1)),
  'RST_STREAM of a closed stream': wire.reset(1),
  'unknown frames': frame(200, 0, 0),
};
describe('idleFramesMax', () => {
  for (const [what, bytes] of Object.entries(FLOODS)) {
    test(`a flood of ${what}`, () => {
      const rig = new Rig();
      for (const client of [rig.stranger().say(call(1, '/echo', '')), rig.user()]) {
        const { idleFramesMax } = client.connection.allowance.limits;
        const flood = (count: number) => Buffer.alloc(count * bytes.length, bytes);
        client.say(headers(3, '/hold'), data(3, wire.prefix(20_000)));
        client.isReading = false;
        client.say(flood(idleFramesMax - 20));
        equal(client.connection.isClosed, false);
        isClosedFor(rig, client.say(flood(40)), /frames without a message/);
      }
    });
  }

  test('a SETTINGS frame pays for each of its entries', () => {
    const rig = new Rig();
    const full = frame(FRAME.settings, 0, 0, Buffer.alloc(6 * STRANGER_LIMITS.idleFramesMax));
    isClosedFor(rig, rig.stranger().say(full), /frames without a message/);
  });

  test('windows of one byte', () => {
    const rig = new Rig();
    const client = rig.stranger().say(NO_WINDOW, call(1, '/echo', Buffer.alloc(30_000)));
    for (let count = 0; count < STRANGER_LIMITS.idleFramesMax; count++)
      client.say(wire.widen(1, 1));
    isClosedFor(rig, client.say(wire.PING), /frames without a message/);
  });

  test('a client that pings and widens its windows after each answer is never stopped', () => {
    const rig = new Rig();
    const chatty = (id: number) => [call(id, '/echo', ''), wire.PING, wire.widen(0, 5)];
    const client = rig.stranger().say(times(2 * STRANGER_LIMITS.idleFramesMax, chatty));
    equal(client.heard.goAway, null);
  });
});

describe('headers', () => {
  const begun = frame(FRAME.headers, 0, 1);

  test('CONTINUATIONS_MAX: empty frames without an end', () => {
    const rig = new Rig();
    const more = frame(FRAME.continuation, 0, 1);
    const client = rig.stranger().say(
      begun,
      times(LIMITS.CONTINUATIONS_MAX, () => more),
    );
    equal(client.heard.goAway, null);
    isClosedFor(rig, client.say(more), /CONTINUATION/);
  });

  test('HEADERS_SIZE_BYTES_MAX: full frames without an end', () => {
    const rig = new Rig();
    const more = frame(FRAME.continuation, 0, 1, Buffer.alloc(16 * KIB));
    const client = rig.stranger().say(begun, more, more, more, more);
    equal(client.heldBytes, LIMITS.HEADERS_SIZE_BYTES_MAX);
    isClosedFor(rig, client.say(more), /Headers take more/);
  });

  const large = encodeFields([['x-name', 'v'.repeat(4_000)]]).fill(0x40, 0, 1);
  const repeating = (id: number, count: number) => {
    const block = Buffer.concat([wire.requestBlock('/hold'), large, Buffer.alloc(count, 0xbe)]);
    return frame(FRAME.headers, FLAG.endHeaders, id, block);
  };

  test('HEADERS_SIZE_BYTES_MAX: one byte that stands for a large entry, repeated', () => {
    const rig = new Rig();
    isClosedFor(rig, rig.stranger().say(repeating(1, 10_000)), /expand to more/);
  });

  test('HEADERS_SIZE_BYTES_MAX: empty fields count too', () => {
    const rig = new Rig();
    const empty = frame(FRAME.headers, FLAG.endHeaders, 1, Buffer.alloc(3 * 2_049));
    isClosedFor(rig, rig.stranger().say(empty), /expand to more/);
  });

  test('large headers count as held after their call, until others replace them', () => {
    const client = new Rig().stranger().say(repeating(1, 14), wire.reset(1));
    ok(client.heldBytes > 15 * 4_000);
    equal(client.say(call(3, '/echo', '')).heldBytes, 0);
  });

  test('heldBytesMax: calls that each keep other large metadata', () => {
    const rig = new Rig();
    const calls = times(12, (id) => repeating(id, id % 4 === 1 ? 13 : 14));
    isClosedFor(rig, rig.stranger().say(calls), /holds more than/);
  });
});

describe('answers that are never read', () => {
  const answer = Buffer.alloc(4 * MIB);
  function answerPolls(rig: Rig, client: RigClient, count: number): void {
    client.say(times(count, (id) => call(id + 2, '/hold', '')));
    for (const poll of rig.served.slice(-count)) {
      poll.write(answer);
      poll.end();
    }
    client.listen();
  }

  test('UNSENT_BYTES_MAX: further polls are cancelled, and other calls go on', () => {
    const rig = new Rig();
    const client = rig.user().say(NO_WINDOW);
    answerPolls(rig, client, 100);
    const keptCount = LIMITS.UNSENT_BYTES_MAX / answer.length;
    equal(rig.served.filter(({ cancelled }) => cancelled).length, 100 - keptCount);
    equal(client.heldBytes, keptCount * (answer.length + 5));
    match(client.heard.status(201), /^8 The client has not read/);
    equal(client.say(call(301, '/echo', 'a'), wire.widen(301, 6)).heard.status(301), '0');
  });

  test('OUTPUT_BYTES_MAX: wide windows over a full socket', () => {
    const rig = new Rig();
    const wide = [wire.settings([SETTING.initialWindowSize, U31_MAX]), wire.widen(0, 2 ** 30)];
    const client = rig.user().say(...wide);
    client.isReading = false;
    answerPolls(rig, client, 100);
    ok(client.heldBytes < LIMITS.UNSENT_BYTES_MAX + answer.length);
    ok(client.connection.takeOutput()!.length < LIMITS.OUTPUT_BYTES_MAX + 17 * KIB);
  });

  test('PORT_CROWDED_BYTES: on a crowded port, each further connection gets one answer', () => {
    const rig = new Rig();
    const clients = Array.from({ length: 5 }, () => rig.user().say(NO_WINDOW));
    for (const client of clients) answerPolls(rig, client, 20);
    deepEqual(
      clients.map(({ heldBytes }) => Math.round(heldBytes / MIB)),
      [64, 64, 4, 4, 4],
    );
  });

  test('PORT_HELD_BYTES_MAX: the connection that holds most is closed', () => {
    const rig = new Rig();
    const clients = Array.from({ length: 40 }, () => rig.user().say(NO_WINDOW));
    for (const client of clients) {
      answerPolls(rig, client, 20);
      ok(rig.transport.memory.heldBytes <= LIMITS.PORT_HELD_BYTES_MAX);
    }
    isClosedFor(rig, clients[0]!, /out of memory/);
    equal(clients[2]?.connection.isClosed, false);
  });

  test('PORT_HELD_BYTES_MAX: a connection that had nothing else to write is told why', () => {
    const rig = new Rig();
    const client = rig.user().say(NO_WINDOW, headers(3, '/listen'));
    for (let sizeBytes = 0; sizeBytes < LIMITS.PORT_HELD_BYTES_MAX; sizeBytes += answer.length)
      rig.served[1]!.write(answer);
    isClosedFor(rig, client, /out of memory/);
  });

  test('TRANSFER_MS_MAX: the answer is dropped, although a byte is read now and then', () => {
    const rig = new Rig();
    const client = rig.user().say(NO_WINDOW);
    answerPolls(rig, client, 1);
    rig.pass(LIMITS.TRANSFER_MS_MAX);
    equal(client.say(wire.widen(3, 1)).heard.stream(3).resetCode, null);
    rig.pass(LIMITS.TICK_MS);
    deepEqual([client.heard.stream(3).resetCode, client.heldBytes], [ERROR.cancel, 0]);
  });

  test('an answer counts in full until its last byte is read', () => {
    const rig = new Rig();
    const client = rig.user().say(NO_WINDOW, wire.widen(0, 2 ** 30));
    answerPolls(rig, client, 1);
    equal(client.say(wire.widen(3, answer.length + 4)).heldBytes, answer.length + 5);
    equal(client.say(wire.widen(3, 1)).heldBytes, 0);
  });

  test('a waiting answer keeps neither its request nor its handler alive', () => {
    const rig = new Rig();
    const client = rig.user().say(NO_WINDOW, call(3, '/hold', 'a large request'));
    const served = rig.served[1]!;
    served.onCancel = () => {};
    served.write(Buffer.from('small'));
    served.end();
    deepEqual([served.request, served.onCancel, client.listen().heldBytes], [{}, null, 10]);
  });

  test('a duplex call takes no request while its answer waits', () => {
    const rig = new Rig();
    const client = rig.stranger().say(NO_WINDOW, headers(1, '/chat'));
    client.say(times(3, () => data(1, message(Buffer.alloc(20_000)))));
    deepEqual([rig.served[0]?.isBackedUp, client.heard.stream(1).grantedBytes], [true, 0]);
    equal(client.say(wire.widen(1, MIB)).heard.body(1).length, 3 * 20_005);
  });
});

describe('slow clients', () => {
  test('PREFACE_MS_MAX', () => {
    for (const begun of [Buffer.alloc(0), PREFACE.subarray(0, 10), PREFACE]) {
      const rig = new Rig();
      const client = rig.stranger(begun);
      rig.pass(LIMITS.PREFACE_MS_MAX, false);
      equal(client.heard.goAway, null);
      rig.pass(LIMITS.TICK_MS, false);
      isClosedFor(rig, client, /No preface/);
    }
  });

  test('KEEPALIVE_TIMEOUT_MS: silence, half a frame, and half a header block', () => {
    for (const last of [Buffer.alloc(0), wire.PING.subarray(0, 12), frame(FRAME.headers, 0, 3)]) {
      const rig = new Rig();
      const client = rig.user();
      rig.pass(2 * LIMITS.KEEPALIVE_TIME_MS);
      client.say(last);
      rig.pass(LIMITS.KEEPALIVE_TIME_MS + LIMITS.KEEPALIVE_TIMEOUT_MS - LIMITS.TICK_MS, false);
      equal(client.heard.frames.filter(({ type }) => type === FRAME.ping).length, 1);
      equal(client.heard.goAway, null);
      rig.pass(LIMITS.TICK_MS, false);
      isClosedFor(rig, client, /No answer to a ping/);
    }
  });

  test('TRANSFER_MS_MAX: a message that trickles, or never begins; an idle duplex call stays', () => {
    const rig = new Rig();
    const client = rig.user().say(headers(3, '/echo'), headers(5, '/chat'), headers(7, '/echo'));
    client.say(headers(9, '/chat'), data(3, wire.prefix(1_000)), data(5, wire.prefix(1_000)));
    const statuses = () => [3, 5, 7, 9].map((id) => client.heard.status(id).slice(0, 4));
    rig.pass(LIMITS.TRANSFER_MS_MAX);
    client.say(data(3, Buffer.of(1)), data(5, Buffer.of(1)));
    deepEqual(statuses(), ['none', 'none', 'none', 'none']);
    rig.pass(LIMITS.TICK_MS);
    deepEqual([statuses(), client.heldBytes], [['4 Th', '4 Th', '4 Th', 'none'], 0]);
  });
});

describe('too many', () => {
  test('callsMax: further streams are refused, and authentication raises the limit', () => {
    const rig = new Rig();
    const { callsMax } = STRANGER_LIMITS;
    const client = rig.stranger().say(times(callsMax + 1, (id) => call(id, '/hold', '')));
    equal(rig.served.length, callsMax);
    equal(client.heard.stream(2 * callsMax + 1).resetCode, ERROR.refusedStream);
    client.say(wire.reset(1), call(1_001, '/hold', '', SIGNED), call(1_003, '/hold', ''));
    equal(rig.served.length, callsMax + 2);
    const told = client.heard.frames
      .filter(({ type, flags }) => type === FRAME.settings && flags === 0)
      .map(({ payload }) => payload.readUInt32BE(2));
    deepEqual(told, [callsMax, AUTHENTICATED_LIMITS.callsMax]);
  });

  test('resetsMax: a refused stream counts as a reset, and not also as an idle frame', () => {
    const rig = new Rig();
    const { callsMax, idleFramesMax, resetsMax } = STRANGER_LIMITS;
    const client = rig.stranger().say(times(idleFramesMax - 20, () => wire.PING));
    client.say(times(callsMax + resetsMax + 1, (id) => headers(id, '/hold')));
    isClosedFor(rig, client, /cancelled or refused/);
  });

  test('a guess at a secret is reported, even if its call never reaches a handler', () => {
    const guesses: unknown[] = [];
    const rig = new Rig({
      onUnauthenticatedEnd: ({ metadata }) => guesses.push(...metadata.get('authorization')),
    });
    const guess = (id: number, secret: string) => headers(id, '/echo', [['authorization', secret]]);
    const client = rig.stranger().say(guess(1, 'a'), wire.reset(1), guess(3, 'b'));
    client.say(guess(5, 'right')).connection.close();
    deepEqual(guesses, ['a', 'b']);
  });

  const silent = { peer: '', metadata: new Map(), wake: () => {} };

  test('STRANGERS_MAX: the oldest stranger is closed, and no user', () => {
    const rig = new Rig();
    const [user, oldest] = [rig.user(), rig.stranger()];
    for (let count = 1; count < LIMITS.STRANGERS_MAX; count++) rig.transport.connect(silent);
    equal(oldest.connection.isClosed, false);
    rig.transport.connect(silent);
    isClosedFor(rig, oldest, /too many connections/);
    equal(user.connection.isClosed, false);
  });

  const halfRequests = (count: number) =>
    times(count, (id) => [headers(id, '/echo'), data(id, message(Buffer.alloc(16_000)))]);

  test('heldBytesMax: a stranger with many unfinished requests', () => {
    const rig = new Rig();
    isClosedFor(rig, rig.stranger().say(halfRequests(40)), /holds more than/);
  });

  test('STRANGER_CALL_BYTES: open calls count, even without a byte of their requests', () => {
    const client = new Rig().stranger().say(times(100, (id) => headers(id, '/echo')));
    equal(client.heldBytes, 100 * LIMITS.STRANGER_CALL_BYTES);
  });

  test('STRANGERS_HELD_BYTES_MAX: strangers together', () => {
    const rig = new Rig();
    const bytes = halfRequests(26);
    const largest = rig.stranger().say(halfRequests(28));
    for (let count = 0; count < 80; count++) rig.stranger().say(bytes);
    ok(rig.transport.memory.heldBytes <= LIMITS.STRANGERS_HELD_BYTES_MAX);
    isClosedFor(rig, largest, /out of memory/);
  });
});

describe('sizes that lie', () => {
  test('a frame that claims 16 MB is refused at its head', () => {
    const rig = new Rig();
    const head = Buffer.from('ffffff000000000001', 'hex');
    isClosedFor(rig, rig.stranger().say(head.subarray(0, 4), head.subarray(4)), /the limit is/);
  });

  test('requestSizeBytesMax: a message is refused at its prefix, and a claim holds nothing', () => {
    const rig = new Rig();
    for (const client of [rig.stranger(), rig.user()]) {
      const sizeBytes = client.connection.allowance.limits.requestSizeBytesMax;
      client.say(headers(3, '/echo'), data(3, wire.prefix(sizeBytes)), data(3, Buffer.of(1)));
      client.say(headers(5, '/echo'), data(5, wire.prefix(sizeBytes + 1)), data(5, Buffer.of(1)));
      match(client.heard.status(5), new RegExp(`^8 .*${sizeBytes + 1} vs ${sizeBytes}`));
      equal(client.heard.stream(5).resetCode, ERROR.none);
      ok(client.heldBytes <= LIMITS.STRANGER_CALL_BYTES + 12);
    }
  });

  test('a message or a content-length that promises other than what comes reaches no handler', () => {
    const rig = new Rig();
    const { heard } = rig
      .stranger()
      .say(headers(1, '/echo'), data(1, wire.prefix(9), true))
      .say(call(3, '/echo', 'a', [['content-length', '5']]))
      .say(call(5, '/echo', 'a', [['content-length', '7']]));
    match(heard.status(1), /^12 /);
    deepEqual([heard.stream(3).resetCode, heard.stream(5).resetCode, rig.served], [1, 1, []]);
  });

  const compressed = (id: number, bytes: Buffer) => [
    headers(id, '/echo', [['grpc-encoding', 'gzip']]),
    data(id, message(bytes, 1), true),
  ];

  test('requestSizeBytesMax: a compressed message that expands', async () => {
    const rig = new Rig();
    const bomb = Buffer.concat(new Array(17).fill(gzipSync(Buffer.alloc(MIB))));
    for (const client of [rig.stranger(), rig.user()]) {
      await client.say(...compressed(3, bomb)).answered(3);
      const { requestSizeBytesMax } = client.connection.allowance.limits;
      match(client.heard.status(3), new RegExp(`^8 .* larger than ${requestSizeBytesMax}`));
    }
  });

  test('INFLATIONS_MAX: connections are served round-robin, and a cancelled call loses its place', () => {
    const running: [string, () => void][] = [];
    const rig = new Rig({
      inflate: (_, bytes, __, done) => running.push([bytes.toString(), () => done(bytes)]),
    });
    const greedy = rig.stranger().say(times(6, (id) => compressed(id, Buffer.from(`a${id}`))));
    rig.stranger().say(...compressed(1, Buffer.from('b')));
    equal(running.length, LIMITS.INFLATIONS_MAX);
    greedy.say(wire.reset(9));
    for (const [, finish] of running) finish();
    equal(running.map(([name]) => name).join(' '), 'a1 a3 a5 b a7 a11');
  });
});
