/** What one user can open on the port, at its bound and ten times beyond, while another user works. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { extent } from '../../../test/extent.ts';
import { Rig, SIGNED } from '../../../test/http2/rig.ts';
import * as wire from '../../../test/http2/wire.ts';
import type { Bound } from '../../base/shares.ts';
import { MIB } from '../../base/sizes.ts';
import { AUTHENTICATED_LIMITS, PORT_HELD_BYTES_MAX, PORT_SHARES } from './limits.ts';

const DIVISOR = extent(200, 10);
const scaled = ({ what, userMax }: Bound) => ({ what, userMax: userMax / DIVISOR });
const { calls, connections, streams } = PORT_SHARES;
const BOUNDS = {
  ...PORT_SHARES,
  calls: scaled(calls),
  connections: scaled(connections),
  streams: scaled(streams),
};
const callsMax = AUTHENTICATED_LIMITS.callsMax / DIVISOR;
const as = (name: string): wire.Fields => [...SIGNED, ['x-name', name]];
const SILENT = { peer: '10.0.0.1:5', metadata: new Map(), wake: () => {} };

/** A connection whose answers nobody decodes. */
function connect({ transport }: Rig, bytes: Buffer) {
  const connection = transport.connect(SILENT);
  connection.receive(bytes, 0);
  while (connection.takeOutput() !== null);
  return connection;
}

for (const [kind, path] of [
  ['calls', '/echo'],
  ['streams', '/listen'],
] as const) {
  test(`${kind} that have only their headers`, () => {
    const rig = new Rig({}, BOUNDS);
    const { userMax, what } = BOUNDS[kind];
    const headers = wire.times(callsMax, (id) => wire.headers(id, path, as('a')));
    const bytes = Buffer.concat([wire.GREETING, headers]);
    const flood = Array.from({ length: (10 * userMax) / callsMax }, () => connect(rig, bytes));
    equal(rig.transport[kind].held, userMax);

    // Through a proxy, the calls of both users come on one connection.
    const proxy = rig
      .stranger()
      .say(wire.headers(1, path, as('a')), wire.headers(3, path, as('b')));
    equal(proxy.heard.status(1), `8 The clients of a are at their limit of ${userMax} ${what}.`);
    equal(proxy.heard.status(3), 'none');
    equal(proxy.say(wire.call(5, '/echo', 'paid', as('b'))).heard.status(5), '0');

    for (const connection of [...flood, proxy.connection]) connection.close();
    deepEqual([rig.transport.calls.held, rig.transport.streams.held, rig.bugs], [0, 0, []]);
  });
}

test('calls without credentials on the connection of a user do not count for that user', () => {
  const rig = new Rig({}, BOUNDS);
  const headers = wire.times(callsMax, (id) => wire.headers(id + 2, '/echo'));
  const bytes = Buffer.concat([wire.GREETING, wire.call(1, '/echo', '', as('a')), headers]);
  for (let count = 0; count <= BOUNDS.calls.userMax; count += callsMax) connect(rig, bytes);
  equal(rig.transport.calls.held, BOUNDS.calls.userMax);
  const { heard } = rig.stranger().say(wire.call(1, '/echo', '', as('a')));
  equal(heard.status(1), '0');
});

test('connections', () => {
  const rig = new Rig({}, BOUNDS);
  const { userMax } = BOUNDS.connections;
  const helloOf = (name: string) => wire.call(1, '/nowhere', '', as(name));
  const hello = Buffer.concat([wire.GREETING, helloOf('a')]);
  const first = connect(rig, hello);
  for (let count = 1; count < 10 * userMax; count++) connect(rig, hello);
  equal(rig.transport.connectionCount, userMax);
  const refused = rig.stranger().say(helloOf('a'));
  match(refused.heard.goAway?.why ?? '', /too many connections. The clients of a are at/);
  const other = rig.stranger().say(helloOf('b')).connection;
  equal(other.isClosed, false);
  other.close();
  first.close();
  equal(rig.stranger().say(helloOf('a')).connection.isClosed, false);
});

test('small unfinished requests on many connections do not close the large upload of another user', () => {
  const rig = new Rig({}, BOUNDS);
  const upload = rig.stranger().say(wire.headers(1, '/echo', as('b')));
  const large = wire.message(Buffer.alloc(2 * MIB));
  upload.say(wire.data(1, large.subarray(0, -1)));
  const half = wire.message(Buffer.alloc(16_000));
  const halves = wire.times(64, (id) => [wire.headers(id, '/echo', as('a')), wire.data(id, half)]);
  const bytes = Buffer.concat([wire.GREETING, halves]);
  for (
    let sentBytes = 0;
    sentBytes < extent(1.2, 10) * PORT_HELD_BYTES_MAX;
    sentBytes += bytes.length
  ) {
    connect(rig, bytes);
    ok(rig.transport.memory.heldBytes <= PORT_HELD_BYTES_MAX);
  }
  upload.say(
    wire.widen(0, 4 * MIB),
    wire.widen(1, 4 * MIB),
    wire.data(1, large.subarray(-1), true),
  );
  equal(upload.heard.status(1), '0');
});
