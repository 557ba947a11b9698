import { deepEqual, equal } from 'node:assert/strict';
import { Duplex } from 'node:stream';
import { test } from 'node:test';
import { encodeFrames, type Frame, FrameReader } from '../protocol/remoting/frame.ts';
import { type FrameAnswer, FrameConnection, ReadBudget } from './frame-connection.ts';

class Wire extends Duplex {
  readonly written: Buffer[] = [];

  override _read(): void {}

  override _write(piece: Buffer, _: string, done: () => void): void {
    this.written.push(piece);
    done();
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

function connect(
  budget: ReadBudget,
  answer: (request: Frame) => Promise<FrameAnswer | null>,
): Wire {
  const wire = new Wire();
  new FrameConnection(wire, { answer, budget, openMax: 2, onClose: () => {} });
  return wire;
}

test('answers go out as they are ready, none for a one-way request; beyond a limit nothing is read', async () => {
  const open = new Map<number, (answer: FrameAnswer) => void>();
  const wire = connect(new ReadBudget(1_000), ({ opaque }) => {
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

test('unfinished frames have a budget together, which who goes gives back', async () => {
  const budget = new ReadBudget(250);
  const answer = async () => OK;
  const wires = [connect(budget, answer), connect(budget, answer), connect(budget, answer)];
  const piece = request(1).subarray(0, 100);
  for (const wire of wires) {
    wire.push(piece);
    await turn();
  }
  deepEqual(
    wires.map(({ destroyed }) => destroyed),
    [false, false, true],
  );
  await turn();
  const next = connect(budget, answer);
  wires[0]?.destroy();
  await turn();
  next.push(piece);
  await turn();
  equal(next.destroyed, false);
});
