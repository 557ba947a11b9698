/** Well-meaning clients behind a proxy that buffers, or on a link that is slow or long. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Rig, type RigClient, SIGNED } from '../../../test/http2/rig.ts';
import * as wire from '../../../test/http2/wire.ts';
import { KIB, MIB } from '../../base/sizes.ts';
import { FRAME, FRAME_PAYLOAD_BYTES_MAX, INITIAL_WINDOW_BYTES, SETTING } from './frames.ts';
import * as LIMITS from './limits.ts';

const PIECE = Buffer.alloc(FRAME_PAYLOAD_BYTES_MAX);

/** Interleaves requests for `/hold`, one frame of each in turn, and answers pings before it sends data. */
class Uploader {
  readonly client: RigClient;
  readonly ids: readonly number[];
  readonly #sentBytes = new Map<number, number>();
  readonly #sizeBytes: number;
  #pongCount = 0;

  constructor(rig: Rig, count: number, sizeBytes: number, user = 'a') {
    this.client = rig.stranger().say(wire.call(1, '/echo', '', [...SIGNED, ['x-name', user]]));
    this.#sizeBytes = sizeBytes;
    this.ids = Array.from({ length: count }, (_, at) => 3 + 2 * at);
    for (const id of this.ids) {
      this.client.say(wire.headers(id, '/hold'), wire.data(id, wire.prefix(sizeBytes - 5)));
      this.#sentBytes.set(id, 5);
    }
  }

  /**
   * Runs until nothing moves.
   * @param lacking what it does at a stream without a window. HAProxy 2.6 stops reading its client, and so all streams
   */
  run(lacking: 'skips' | 'stops', onRound: () => void = () => {}): this {
    for (let isMoving = true; isMoving; onRound()) {
      isMoving = this.#answerPing();
      for (const id of this.ids) {
        if (lacking === 'stops' && this.#isAnyLacking()) break;
        if (this.#sendFrame(id)) isMoving = true;
      }
    }
    return this;
  }

  #answerPing(): boolean {
    const pingCount = this.client.heard.frames.filter(({ type }) => type === FRAME.ping).length;
    if (pingCount === this.#pongCount) return false;
    this.#pongCount++;
    this.client.say(wire.PONG);
    return true;
  }

  #isAnyLacking(): boolean {
    return this.ids.some((id) => this.#leftBytes(id) > 0 && this.#windowBytes(id) === 0);
  }

  #leftBytes(id: number): number {
    return this.client.heard.stream(id).isEnded ? 0 : this.#sizeBytes - this.#sentBytes.get(id)!;
  }

  #windowBytes(id: number): number {
    const { grantedBytes } = this.client.heard.stream(id);
    return INITIAL_WINDOW_BYTES + grantedBytes - this.#sentBytes.get(id)!;
  }

  #sendFrame(id: number): boolean {
    const leftBytes = this.#leftBytes(id);
    const sizeBytes = Math.min(leftBytes, this.#windowBytes(id), PIECE.length);
    if (sizeBytes === 0) return false;
    this.#sentBytes.set(id, this.#sentBytes.get(id)! + sizeBytes);
    this.client.say(wire.data(id, PIECE.subarray(0, sizeBytes), sizeBytes === leftBytes));
    return true;
  }
}

/** The first call authenticates the connection. */
const uploadedCount = (rig: Rig): number => rig.served.length - 1;

for (const [count, sizeBytes] of [
  [5, 3_900 * KIB],
  [17, MIB],
] as const) {
  test(`${count} requests of ${sizeBytes} bytes pass a proxy that stops at a closed window, without a tick`, () => {
    const rig = new Rig();
    const { client } = new Uploader(rig, count, sizeBytes).run('stops');
    equal(uploadedCount(rig), count);
    deepEqual([client.heldBytes, rig.transport.blockedUploads.held], [0, 0]);
  });
}

test('a client that passes a closed window still uploads in turn', () => {
  const rig = new Rig();
  let heldBytesMax = 0;
  new Uploader(rig, 10, 4 * MIB).run('skips', () => {
    heldBytesMax = Math.max(heldBytesMax, rig.transport.memory.heldBytes);
  });
  equal(uploadedCount(rig), 10);
  ok(heldBytesMax <= LIMITS.UPLOADS_BYTES_MAX + 10 * INITIAL_WINDOW_BYTES, `${heldBytesMax}`);
});

test('blocked proxies share the room of the port; what exceeds it is refused, and the rest arrives', () => {
  const rig = new Rig();
  const fitCount = LIMITS.PORT_CROWDED_BYTES / (4 * MIB);
  const hog = new Uploader(rig, fitCount - 5, 4 * MIB);
  for (let count = 0; count < LIMITS.BLOCKED_PINGS; count++) hog.client.say(wire.PONG);
  const proxy = new Uploader(rig, 7, 4 * MIB).run('stops');
  equal(rig.transport.blockedUploads.held, LIMITS.PORT_CROWDED_BYTES);
  rig.pass(LIMITS.BLOCKED_MS_MAX, false);
  const statuses = proxy.run('stops').ids.map((id) => proxy.client.heard.status(id).slice(0, 5));
  deepEqual(statuses, ['none', 'none', 'none', 'none', 'none', '8 Too', '8 Too']);
  equal(rig.served.length, 2 + 5);
  hog.client.connection.close();
  deepEqual([rig.transport.blockedUploads.held, rig.bugs], [0, []]);
});

test('the blocked proxies of one user, with ten times its share, leave room for that of another', () => {
  const rig = new Rig();
  const { userMax } = LIMITS.PORT_SHARES.blockedUploads;
  for (let count = 0; count < 10; count++) {
    const { client } = new Uploader(rig, userMax / (4 * MIB), 4 * MIB);
    for (let pongCount = 0; pongCount < LIMITS.BLOCKED_PINGS; pongCount++) client.say(wire.PONG);
  }
  equal(rig.transport.blockedUploads.held, userMax);
  new Uploader(rig, 6, 4 * MIB, 'b').run('stops');
  equal(rig.served.length, 11 + 6);
});

test("a stranger's claims take no room from a proxy", () => {
  const rig = new Rig();
  const claim = (id: number) => [wire.headers(id, '/hold'), wire.data(id, wire.prefix(128 * KIB))];
  rig.stranger().say(wire.times(100, claim));
  equal(rig.transport.blockedUploads.held, 0);
});

test('a link that falls silent refuses no request that waits for its window', () => {
  const rig = new Rig();
  const uploader = new Uploader(rig, 5, 4 * MIB);
  rig.pass(LIMITS.KEEPALIVE_TIME_MS - LIMITS.TICK_MS, false);
  uploader.run('skips');
  equal(uploadedCount(rig), 5);
});

test('the largest send needs one round trip for its window, however much came before', () => {
  const client = new Rig().user();
  let sentBytes = 5;
  for (let id = 3; id < 23; id += 2) {
    const windowBytes = INITIAL_WINDOW_BYTES + client.heard.stream(0).grantedBytes - sentBytes;
    ok(windowBytes > 5 * MIB, `${windowBytes}`);
    client.say(wire.call(id, '/hold', Buffer.alloc(MIB)));
    sentBytes += MIB + 5;
  }
});

test('a request may take ten minutes, and the answers to pings wait behind it', () => {
  const rig = new Rig();
  const client = rig.user().say(wire.headers(3, '/hold'), wire.data(3, wire.prefix(MIB / 2)));
  for (let leftBytes = MIB / 2; leftBytes > 0; leftBytes -= PIECE.length) {
    rig.pass(20_000, false);
    client.say(wire.data(3, PIECE, leftBytes === PIECE.length));
  }
  deepEqual([uploadedCount(rig), client.heard.goAway], [1, null]);
});

test('so may an answer', () => {
  const rig = new Rig();
  const narrow = wire.settings([SETTING.initialWindowSize, 5]);
  const client = rig.user().say(narrow, wire.widen(0, MIB), wire.call(3, '/hold', ''));
  rig.served[1]!.write(Buffer.alloc(MIB / 2));
  rig.served[1]!.end();
  for (let leftBytes = MIB / 2; leftBytes > 0; leftBytes -= PIECE.length) {
    rig.pass(20_000, false);
    client.say(wire.widen(3, PIECE.length));
  }
  deepEqual([client.heard.status(3), client.heard.body(3).length], ['0', MIB / 2 + 5]);
});

test('a peer shows that it has read its only stream of answers, by a ping before the trailers', () => {
  const rig = new Rig();
  const client = rig.stranger().say(wire.call(1, '/hold', ''), wire.PONG);
  rig.served[0]!.write(Buffer.from('a'));
  rig.served[0]!.end();
  const types = client.listen().heard.frames.map(({ type }) => type);
  deepEqual(types.slice(-3), [FRAME.data, FRAME.ping, FRAME.headers]);
  equal(client.connection.hasServedOneCall, false);
  equal(client.say(wire.PONG).connection.hasServedOneCall, true);
  equal(client.say(wire.call(3, '/echo', '')).connection.hasServedOneCall, false);
});
