/**
 * The abuses of src/rpc/http2/abuses.test.ts against a real broker with a small heap. A well-behaved client sends all the
 * while. A send takes a few turns of the broker's event loop, so the client keeps its latency if an abuser gets little of each
 * turn. That is asserted as a count of bytes; the latencies before and during each abuse are printed.
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, truncateSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, suite, type TestContext, test } from 'node:test';
import { gzipSync } from 'node:zlib';
import { KIB, MIB } from '../../../src/base/sizes.ts';
import { serviceDefinition } from '../../../src/protocol/schema.ts';
import { signedHeaders } from '../../../src/protocol/security/signature.ts';
import {
  FLAG,
  FRAME,
  FRAME_HEAD_BYTES,
  HEAD_AT,
  PREFACE,
  SETTING,
  U31_MAX,
} from '../../../src/rpc/http2/frames.ts';
import { encodeFields } from '../../../src/rpc/http2/hpack.ts';
import { STRANGERS_MAX } from '../../../src/rpc/http2/limits.ts';
import { TURN_INPUT_BYTES } from '../../../src/rpc/http2-sockets.ts';
import { RawClient } from '../../grpc/raw-client.ts';
import * as wire from '../../http2/wire.ts';
import { AccessScene, APP } from '../helpers/access-scene.ts';
import { inTime } from '../helpers/deadline.ts';
import { pollRequest, sendRaw } from '../helpers/raw-calls.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const HEAP_MIB_MAX = 160;
const MEMORY_BYTES_MAX = 512 * MIB;
const SEND_MS = 3_000;
const ABUSE_MS_MAX = 60_000;
const ABUSER_COUNT = 4;
const LARGE_BYTES = 3 * MIB;
/** One more read of 64 KiB can cross the bound, and the meter's turn can overlap two of the port's. */
const TURN_BYTES_MAX = 2 * (TURN_INPUT_BYTES + 64 * KIB);
const SAMPLE_COUNT = 21;
const STREAM_COUNT = 100_000;
const FLOOD_BYTES = 2 * MIB;

const { call, data, frame, headers, times } = wire;
const METHODS = serviceDefinition('apache.rocketmq.v2.MessagingService');
const [SEND, BEAT] = [METHODS['sendMessage']!.path, METHODS['heartbeat']!.path];
const SIGNED: wire.Fields = [
  ['x-mq-client-id', 'abuser'],
  ...Object.entries(signedHeaders(APP, 0)),
];
const AS_USER = Buffer.concat([wire.GREETING, call(1, BEAT, '', SIGNED)]);
const NO_WINDOW = wire.settings([SETTING.initialWindowSize, 0]);

const flood = (bytes: Buffer) => Buffer.alloc(FLOOD_BYTES - (FLOOD_BYTES % bytes.length), bytes);
const [RESETS, IDLE] = [/cancelled or refused/, /frames without a message/];
const LARGE_ENTRY = encodeFields([['x', 'v'.repeat(4_000)]]).fill(0x40, 0, 1);

/** Repeats the frames on far more streams than the bounds allow, also with what each second adds to them. */
function streams(...frames: readonly Buffer[]): Buffer {
  const one = Buffer.concat(frames);
  const all = Buffer.alloc(STREAM_COUNT * one.length, one);
  for (let at = 0; at < all.length; at += FRAME_HEAD_BYTES + all.readUIntBE(at, HEAD_AT.type))
    all.writeUInt32BE(3 + 2 * Math.floor(at / one.length), at + HEAD_AT.streamId);
  return all;
}

const CLOSING_ABUSES: Readonly<Record<string, () => readonly [Buffer | Buffer[], RegExp]>> = {
  'calls that are reset at once': () => [streams(call(3, BEAT, ''), wire.reset(3)), RESETS],
  'provoked resets': () => [streams(call(3, BEAT, ''), wire.widen(3, 0)), RESETS],
  'too many streams': () => [streams(headers(3, SEND)), RESETS],
  'endless CONTINUATION': () => [
    [frame(FRAME.headers, 0, 3), flood(frame(FRAME.continuation, 0, 3))],
    /CONTINUATION/,
  ],
  'a flood of PING': () => [flood(wire.PING), IDLE],
  'a flood of SETTINGS': () => [flood(wire.settings()), IDLE],
  'a flood of PRIORITY': () => [flood(frame(FRAME.priority, 0, 3, Buffer.alloc(5))), IDLE],
  'a flood of empty DATA': () => [[headers(3, SEND), flood(frame(FRAME.data, 0, 3))], IDLE],
  'a flood of unknown frames': () => [flood(frame(200, 0, 0)), IDLE],
  'windows of one byte': () => [[NO_WINDOW, call(3, BEAT, ''), flood(wire.widen(3, 1))], IDLE],
  'headers that expand': () => [
    frame(
      FRAME.headers,
      FLAG.endHeaders,
      3,
      Buffer.concat([LARGE_ENTRY, Buffer.alloc(9_000, 0xbe)]),
    ),
    /expand to more/,
  ],
  'a frame that claims 16 MB': () => [Buffer.from('ffffff000000000003', 'hex'), /the limit is/],
};

function summaryOf(latenciesMs: readonly number[]): string {
  const sorted = latenciesMs.toSorted((a, b) => a - b).map((ms) => ms.toFixed(1));
  return `median ${sorted[sorted.length >> 1]} ms, slowest ${sorted.at(-1)} of ${sorted.length}`;
}

class Abuser {
  readonly heard = new wire.Heard();
  readonly socket: Socket;
  readonly closed: Promise<void>;

  constructor(address: string, ...chunks: readonly Buffer[]) {
    const [host, port] = address.split(':');
    this.socket = connect(Number(port), host);
    this.socket.on('data', (chunk: Buffer) => this.heard.add(chunk));
    // A reset is one way of being cut.
    this.socket.on('error', () => undefined);
    this.closed = new Promise((resolve) => this.socket.on('close', () => resolve()));
    for (const chunk of chunks) this.socket.write(chunk);
  }

  async statusOf(id: number): Promise<string> {
    await waitFor(`the end of stream ${id}`, async () => this.heard.stream(id).isEnded || null);
    return this.heard.status(id);
  }
}

suite('abuses of HTTP/2', { timeout: 270_000 }, () => {
  const directory = mkdtempSync(join(tmpdir(), 'mq-raft-turns-'));
  const meterPath = join(directory, 'meter');
  let scene: AccessScene;
  let good: RawClient;
  let address: string;
  let abusers: Abuser[] = [];
  const abuser = (...chunks: readonly Buffer[]) => {
    abusers.push(new Abuser(address, ...chunks));
    return abusers.at(-1)!;
  };

  before(async () => {
    const { NODE_OPTIONS: options = '' } = process.env;
    const meter = new URL('./turn-meter.js', import.meta.url);
    process.env['TURN_METER'] = meterPath;
    process.env['NODE_OPTIONS'] =
      `${options} --max-old-space-size=${HEAP_MIB_MAX} --import=${meter}`;
    scene = await AccessScene.start(1, ['*']).finally(() => {
      process.env['NODE_OPTIONS'] = options;
    });
    for (const topic of ['good', 'large'])
      await scene.mqRaft('topic', 'create', topic, '--queues', '1');
    address = scene.cluster.node('n1').grpc;
    good = new RawClient(address, 'good');
    for (const [name, value] of SIGNED.slice(1)) good.metadata.set(name, value);
    // The first call of a connection may be larger than a stranger's, if its credentials are right.
    await sendRaw(good, 'large', randomUUID(), 'x'.repeat(LARGE_BYTES));
    // A user's send is read at once, and paced by its admission.
    truncateSync(meterPath);
  });
  after(async () => {
    good.close();
    await scene.close();
    rmSync(directory, { recursive: true });
  });

  function memoryBytes(): number {
    const status = readFileSync(`/proc/${scene.cluster.pidOf('n1')}/status`, 'utf8');
    return Number(/RssAnon:\s+(\d+) kB/.exec(status)?.[1]) * KIB;
  }

  async function besideGoodClient(t: TestContext, abuse: () => Promise<void>): Promise<void> {
    let [isOver, peakBytes] = [false, 0];
    const [quietMs, abusedMs]: [number[], number[]] = [[], []];
    const sending = async (latenciesMs: number[]): Promise<void> => {
      const beganAtMs = performance.now();
      await sendRaw(good, 'good', randomUUID(), 'paid', SEND_MS);
      latenciesMs.push(performance.now() - beganAtMs);
      peakBytes = Math.max(peakBytes, memoryBytes());
    };
    while (quietMs.length < SAMPLE_COUNT) await sending(quietMs);
    const abusing = inTime('the abuse to end', abuse(), ABUSE_MS_MAX).finally(() => {
      isOver = true;
    });
    const untilOver = async () => {
      // Most abuses are short, so the first sends follow each other without a pause.
      while (!isOver && abusedMs.length < SAMPLE_COUNT) await sending(abusedMs);
      const step = async () => isOver || sending(abusedMs).then(() => null);
      await waitFor('the abuse', step, 2 * ABUSE_MS_MAX);
      await sending([]);
    };
    try {
      await Promise.all([abusing, untilOver()]);
    } finally {
      for (const { socket } of abusers) socket.destroy();
      abusers = [];
    }
    ok(peakBytes < MEMORY_BYTES_MAX, `the broker took ${peakBytes} bytes`);
    const turnBytes = Math.max(...readFileSync(meterPath, 'utf8').split(' ').map(Number));
    ok(turnBytes <= TURN_BYTES_MAX, `one connection had ${turnBytes} bytes handled in one turn`);
    const peak = Math.round(peakBytes / MIB);
    t.diagnostic(`before: ${summaryOf(quietMs)}; during: ${summaryOf(abusedMs)}; ${peak} MiB`);
  }

  // First, because it needs the most memory, and the broker does not give back all that other abuses took.
  test('answers that are never read hold a bounded memory, and their polls are refused', async (t) => {
    const { path, requestSerialize } = METHODS['pullMessage']!;
    const request = requestSerialize(pollRequest('large', 'slow'));
    const pull = (id: number) => call(id, path, request, SIGNED);
    await besideGoodClient(t, async () => {
      const windowless = abuser(wire.GREETING, NO_WINDOW);
      const wide = [wire.settings([SETTING.initialWindowSize, U31_MAX]), wire.widen(0, 2 ** 30)];
      const deaf = abuser(wire.GREETING, ...wide);
      deaf.socket.pause();
      // The answers to either connection alone would exceed the bound.
      const count = Math.ceil(MEMORY_BYTES_MAX / LARGE_BYTES);
      for (let id = 1; id < 2 * count; id += 2) {
        for (const { socket } of [deaf, windowless]) socket.write(pull(id));
        await waitFor(
          'the answer',
          async () => windowless.heard.stream(id).fields[':status'] ?? null,
        );
      }
      match(await windowless.statusOf(2 * count - 1), /^8 The client has not read/);
      equal(windowless.heard.goAway, null);
    });
  });

  for (const [what, make] of Object.entries(CLOSING_ABUSES)) {
    test(`${what}: the connection is closed`, (t) => {
      const [bytes, why] = make();
      return besideGoodClient(t, async () => {
        const all = [wire.GREETING, AS_USER].flatMap((greeting) =>
          Array.from({ length: ABUSER_COUNT / 2 }, () => abuser(greeting, ...[bytes].flat())),
        );
        await Promise.all(all.map(({ closed }) => closed));
        // A client that keeps sending is reset, and may then lose its GOAWAY.
        for (const { heard } of all) if (heard.goAway !== null) match(heard.goAway.why, why);
      });
    });
  }

  test('lengths that lie, and messages that expand, are refused', (t) =>
    besideGoodClient(t, async () => {
      const bomb = wire.message(Buffer.concat(new Array(40).fill(gzipSync(Buffer.alloc(MIB)))), 1);
      const gzip: wire.Fields = [['grpc-encoding', 'gzip']];
      const bombs = times(20, (id) => [headers(id + 4, SEND, gzip), data(id + 4, bomb, true)]);
      for (const greeting of [wire.GREETING, AS_USER]) {
        const client = abuser(greeting, headers(3, SEND), data(3, wire.prefix(2 ** 32 - 1)));
        match(await client.statusOf(3), /^8 Received message larger than max/);
        client.socket.write(greeting === AS_USER ? bombs : bombs.subarray(0, bombs.length / 4));
        match(await client.statusOf(greeting === AS_USER ? 43 : 13), /^8 .* decompresses to/);
      }
    }));

  test('a slow preface is cut, and slow messages of strangers share a small memory', (t) =>
    besideGoodClient(t, async () => {
      const slow = abuser(PREFACE.subarray(0, 9));
      const begun = Buffer.concat([wire.prefix(30_000), Buffer.alloc(16_000)]);
      const requests = times(26, (id) => [headers(id, SEND), data(id, begun)]);
      const many = Array.from({ length: 200 }, () => abuser(wire.GREETING, requests));
      const cutCount = () => many.filter(({ socket }) => socket.closed).length;
      await waitFor('most strangers to be cut', async () => cutCount() >= 120 || null);
      await slow.closed;
      match(slow.heard.goAway?.why ?? '', /No preface/);
    }));

  test('too many connections: the oldest stranger is closed', (t) =>
    besideGoodClient(t, async () => {
      const greeted = ({ socket }: Abuser) =>
        new Promise((resolve) => socket.once('data', resolve));
      const oldest = abuser(wire.GREETING);
      await greeted(oldest);
      // In steps that fit the listener's backlog.
      for (let count = 0; count < STRANGERS_MAX; count += 128)
        await Promise.all(Array.from({ length: 128 }, () => greeted(abuser(wire.GREETING))));
      await oldest.closed;
      match(oldest.heard.goAway?.why ?? '', /too many connections/);
    }));

  test('a guess at a secret in a call that never ends is in the audit trail', async () => {
    const guess = Object.entries(signedHeaders({ ...APP, secret: 'a guess' }, 0));
    abuser(wire.GREETING, headers(1, SEND, guess), wire.reset(1)).socket.end();
    await waitFor('the refusal', async () => {
      const trail = await scene.mqRaft('audit', 'export', scene.cluster.node('n1').directory);
      return trail.includes('UnfinishedCall') || null;
    });
  });

  test('the broker has logged no error', () => {
    const lines = scene.cluster.logOf('n1').split('\n');
    deepEqual(
      lines.filter((line) => /^[^{]|"level":"(error|fatal)"/.test(line)),
      [],
    );
  });
});
