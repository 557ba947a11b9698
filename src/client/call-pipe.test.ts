import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { decodeCallFrame } from '../protocol/call-frames.ts';
import { CallPipe } from './call-pipe.ts';

test('a call is copied at once, and its frame stays intact until the socket has taken it', async () => {
  const writes: { frame: Buffer; onWritten: () => void }[] = [];
  const pipe = new CallPipe((frame, onWritten) => void writes.push({ frame, onWritten }));
  const reused = Buffer.alloc(3);
  const push = (number: number) => pipe.push({ number, bytes: reused.fill(number) });
  const callsIn = (at: number) =>
    decodeCallFrame(writes[at]!.frame).map(({ number, bytes }) => [number, ...bytes].join(''));
  push(1);
  await nextTurn();
  push(2);
  push(3);
  await nextTurn();
  deepEqual([writes.length, callsIn(0)], [1, ['1111']]);
  writes[0]!.onWritten();
  push(4);
  deepEqual(callsIn(1), ['2222', '3333']);
  writes[1]!.onWritten();
  deepEqual(callsIn(2), ['4444']);
});
