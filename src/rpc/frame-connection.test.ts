import { deepEqual, equal } from 'node:assert/strict';
import { Duplex } from 'node:stream';
import { test } from 'node:test';
import { ManualClock } from '../../test/memory/manual-clock.ts';
import { encodeFrames, type Frame, FrameReader } from '../protocol/remoting/frame.ts';
import { type FrameAnswer, FrameConnection } from './frame-connection.ts';
import { FramePort } from './frame-port.ts';

class Wire extends Duplex {
  readonly written: Buffer[] = [];
  isDeaf = false;
  #stalled = (): void => {};

  get codes(): number[] {
    return new FrameReader().push(Buffer.concat(this.written)).map(({ code }) => code);
  }

  hear(): void {
    this.isDeaf = false;
    this.#stalled();
  }

  override _read(): void {}

  override _write(piece: Buffer, _: string, done: () => void): void {
    this.written.push(piece);
    if (this.isDeaf) this.#stalled = done;
    else done();
  }
}

function request(opaque: number, isOneway = false): Buffer {
  const frame: Frame = {
    form: 'json',
    code: 1,
    opaque,
    isResponse: false,
    isOneway,
    language: 'GO',
    version: 1,
    remark: null,
    fields: new Map(),
    body: Buffer.alloc(100),
  };
  return Buffer.concat(encodeFrames([frame]));
}

const OK: FrameAnswer = { code: 0, remark: null, fields: new Map(), body: new Uint8Array(0) };
const turn = () => new Promise<void>((resolve) => setImmediate(resolve));

const BOUNDS = {
  requests: { what: 'requests', userMax: 10 },
  bytes: { what: 'bytes', connectionMax: 4_000, userMax: 8_000 },
};
const BUSY = 2;
const aPort = () => new FramePort(new ManualClock(), BOUNDS, 1_000);
let peerCount = 0;

function connect(
  port: FramePort,
  answer: (request: Frame) => Promise<FrameAnswer | null>,
  user = 'a',
): Wire {
  const wire = new Wire();
  const holder = { user, peer: `10.0.0.1:${peerCount++}` };
  new FrameConnection(wire, {
    answer,
    refuse: async (_, remark) => ({ ...OK, code: BUSY, remark }),
    port,
    holder: () => holder,
    openMax: 2,
    onClose: () => {},
  });
  return wire;
}

async function saying(wire: Wire, ...pieces: readonly Buffer[]): Promise<Wire> {
  wire.push(Buffer.concat(pieces));
  await turn();
  return wire;
}

test('answers go out as they are ready, none for a one-way request; beyond a limit nothing is read', async () => {
  const open = new Map<number, (answer: FrameAnswer) => void>();
  const wire = connect(aPort(), ({ opaque }) => {
    return new Promise((resolve) => open.set(opaque, resolve));
  });
  for (const bytes of [request(1), request(2, true), request(3)]) {
    wire.push(bytes);
    await turn();
  }
  deepEqual([...open.keys()], [1, 2]);
  open.get(2)?.(OK);
  await turn();
  await turn();
  deepEqual([...open.keys()], [1, 2, 3]);
  open.get(3)?.(OK);
  open.get(1)?.(OK);
  await turn();
  const answers = new FrameReader().push(Buffer.concat(wire.written));
  deepEqual(
    answers.map(({ opaque, isResponse }) => [opaque, isResponse]),
    [
      [3, true],
      [1, true],
    ],
  );
});

test("unfinished frames beyond the bound close that user's connections, and not the one that came last", async () => {
  const port = aPort();
  const answer = async () => OK;
  const [head, rest] = [request(1).subarray(0, 150), request(1).subarray(150)];
  const other = await saying(connect(port, answer, 'b'), head.subarray(0, 100));
  const flood: Wire[] = [];
  for (let count = 0; count < 200; count++)
    flood.push(await saying(connect(port, answer), head.subarray(0, 50)));
  equal(flood.filter(({ destroyed }) => !destroyed).length, 18);
  await saying(other, head.subarray(100));
  deepEqual((await saying(other, rest)).codes, [0]);
});

test('open requests are bounded for each user, and count until they are served', async () => {
  const port = aPort();
  const open: (() => void)[] = [];
  const answer = () => new Promise<FrameAnswer>((resolve) => open.push(() => resolve(OK)));
  const flood: Wire[] = [];
  for (let count = 0; count < 50; count++)
    flood.push(await saying(connect(port, answer), request(1), request(2)));
  deepEqual([open.length, flood.flatMap(({ codes }) => codes)], [10, Array(90).fill(BUSY)]);
  deepEqual(
    (
      await saying(
        connect(port, async () => OK, 'b'),
        request(1),
      )
    ).codes,
    [0],
  );
  for (const wire of flood) wire.destroy();
  await turn();
  equal(port.requests.held, 10);
  for (const finish of open) finish();
  await turn();
  deepEqual([port.requests.held, port.bytes.held], [0, 0]);
});

test('unread answers are bounded for the connection and the user, and count until they are read', async () => {
  const port = aPort();
  const answer = async () => ({ ...OK, body: new Uint8Array(1_500) });
  const deaf = () => Object.assign(connect(port, answer), { isDeaf: true });
  const first = await saying(deaf(), request(1), request(2), request(3));
  equal(port.bytes.held, 3_000);
  const flood = [first];
  for (let count = 0; count < 60; count++) flood.push(await saying(deaf(), request(1)));
  equal(port.bytes.held, 7_500);
  deepEqual((await saying(connect(port, answer, 'b'), request(1))).codes, [0]);
  for (const wire of flood) wire.hear();
  await turn();
  deepEqual([first.codes.sort(), port.bytes.held], [[0, 0, BUSY], 0]);
});

test('among waiting connections, one stops within its chunk and goes on there in its next turn', async () => {
  const clock = new ManualClock();
  let workedMs = 0;
  const timing = {
    monotonicMs: () => workedMs,
    wallMs: () => 0,
    setTimer: clock.setTimer.bind(clock),
  };
  const port = new FramePort(timing);
  const served: number[] = [];
  const answer = async ({ opaque }: Frame) => {
    served.push(opaque);
    workedMs += 10;
    return OK;
  };
  const wire = Object.assign(connect(port, answer), { remoteAddress: '10.0.0.1' });
  const opaques = Array.from({ length: 100 }, (_, at) => at);
  port.scheduler.isContended = true;
  await saying(wire, ...opaques.map((opaque) => request(opaque)));
  let turnCount = 1;
  for (; served.length < opaques.length && turnCount < 100; turnCount++) {
    clock.advance(1_000);
    await turn();
  }
  deepEqual([served, turnCount > 3], [opaques, true]);
});
