import { deepEqual, equal, ok } from 'node:assert/strict';
import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { Rig, SIGNED } from '../../test/http2/rig.ts';
import * as wire from '../../test/http2/wire.ts';
import { ManualClock } from '../../test/memory/manual-clock.ts';
import { KIB } from '../base/sizes.ts';
import { STRANGER_LIMITS, TICK_MS } from './http2/limits.ts';
import { Http2Sockets, TURN_INPUT_BYTES } from './http2-sockets.ts';

/** A connection whose chunks have all arrived. */
function flooded(...chunks: readonly Buffer[]) {
  const [rig, clock, heard] = [new Rig(), new ManualClock(), new wire.Heard()];
  const socket = new Duplex({
    read: () => {},
    write: (bytes: Buffer, _, done) => done(void heard.add(bytes)),
  });
  for (const chunk of [wire.GREETING, ...chunks]) socket.push(chunk);
  const sockets = new Http2Sockets(rig.transport.service, clock, () => {});
  // These are the members of a socket that the port uses.
  sockets.admit(Object.assign(socket, { setNoDelay: () => {} }) as unknown as Socket, 'peer');
  const servedInTurn = async (): Promise<number> => {
    await nextTurn();
    return rig.served.splice(0).length;
  };
  return { clock, heard, servedInTurn };
}

test('a connection gets a bounded part of each turn, and all its calls are served', async () => {
  const callAt = (at: number) => wire.call(2 * at + 1, '/hold', Buffer.alloc(KIB), SIGNED);
  const { servedInTurn } = flooded(...Array.from({ length: 500 }, (_, at) => callAt(at)));
  let total = 0;
  for (let turn = 0; turn < 20; turn++) {
    const count = await servedInTurn();
    // The first wait spans two of the port's turns.
    ok(count <= (2 * TURN_INPUT_BYTES) / KIB, `${count} calls in one turn`);
    total += count;
  }
  equal(total, 500);
});

test('a flood of resets is slowed, and closed at its bound however long the turns take', async () => {
  const flood = wire.times(2_000, (id) => [wire.call(id, '/hold', ''), wire.reset(id)]);
  const { clock, heard, servedInTurn } = flooded(flood.subarray(0, KIB), flood.subarray(KIB));
  let total = 0;
  for (let turn = 0; turn < 25; turn++) {
    const count = await servedInTurn();
    ok(count < STRANGER_LIMITS.resetsPerSecond, `${count} calls in one turn`);
    total += count;
    clock.advance(TICK_MS);
  }
  deepEqual(
    [total, heard.goAway?.why],
    [STRANGER_LIMITS.resetsMax + 1, 'Too many calls were cancelled or refused'],
  );
});
