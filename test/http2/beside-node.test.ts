/** The transport and a server of node:http2 get the same calls, cut at any places, and must see and answer the same. */
import { deepEqual, equal } from 'node:assert/strict';
import { once } from 'node:events';
import { connect, createServer } from 'node:http2';
import { Duplex } from 'node:stream';
import { test } from 'node:test';
import fc from 'fast-check';
import { FLAG, FRAME } from '../../src/rpc/http2/frames.ts';
import { extent } from '../extent.ts';
import { methodOf, Rig } from './rig.ts';
import * as wire from './wire.ts';

const SEED = 9_113;
const PATH = '/mirror';

/** Takes a client's bytes, and passes its own to `reply`. @returns also a function that stops it */
type Server = (reply: (bytes: Buffer) => void) => readonly [(bytes: Buffer) => void, () => void];

/** Both servers answer with what they saw of the call: its metadata, and its request. */
const ours: Server = (reply) => {
  const mirror = methodOf('serverStream', (call) => {
    const seen = ['x-name', ':authority'].map((name) => call.metadata.get(name)[0]);
    call.write(Buffer.from(JSON.stringify(seen)));
    call.write(call.request);
    call.end();
  });
  const client = new Rig({ methods: new Map([[PATH, mirror]]), userOf: () => 'user' });
  const flush = (): void => {
    for (let bytes = connection.takeOutput(); bytes !== null; bytes = connection.takeOutput())
      reply(bytes);
  };
  const wake = () => void setImmediate(flush);
  const connection = client.transport.connect({ peer: '', metadata: new Map(), wake });
  return [(bytes) => connection.receive(bytes, 0), () => connection.close()];
};

const nodes: Server = (reply) => {
  const server = createServer().on('stream', (stream, headers) => {
    const pieces = [wire.message(Buffer.from(JSON.stringify(seenIn(headers))))];
    stream.on('data', (piece: Buffer) => pieces.push(piece));
    stream.on('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
    stream.on('end', () => {
      const fields = { ':status': 200, 'content-type': 'application/grpc+proto' };
      const options = { waitForTrailers: true, sendDate: false };
      stream.respond(fields, options);
      stream.end(Buffer.concat(pieces));
    });
  });
  const socket = socketTo(reply);
  server.emit('connection', socket);
  return [(bytes) => socket.push(bytes), () => socket.destroy()];
};

function seenIn(headers: NodeJS.Dict<string | string[]>) {
  return [headers['x-name'], headers[':authority']];
}

function socketTo(take: (bytes: Buffer) => void): Duplex {
  return new Duplex({
    read: () => {},
    write: (bytes: Buffer, _, done) => {
      setImmediate(take, Buffer.from(bytes));
      done();
    },
  });
}

function cutting(sizes: readonly number[], take: (bytes: Buffer) => void) {
  let turn = 0;
  return (bytes: Buffer): void => {
    for (let at = 0; at < bytes.length;) {
      const piece = bytes.subarray(at, at + sizes[turn++ % sizes.length]!);
      at += piece.length;
      take(piece);
    }
  };
}

const cuts = fc
  .array(fc.oneof(fc.integer({ min: 1, max: 12 }), fc.integer({ min: 1, max: 400 })), {
    maxLength: 12,
  })
  .chain((sizes) => fc.constantFrom(50, 3_000, 20_000).map((last) => [...sizes, last]));
const visible = fc.integer({ min: 0x21, max: 0xff }).filter((code) => code !== 0x7f);
const text = (maxLength: number) =>
  fc.string({ unit: visible.map((code) => String.fromCharCode(code)), minLength: 1, maxLength });
const bodyOf = (sizeBytes: number) => Buffer.alloc(sizeBytes, `body of ${sizeBytes} bytes`);

test('a client of node:http2 gets the same answers, at any size and window', async () => {
  const aCall = fc.record({
    // Lower-case runs make the client choose Huffman's code, and long ones evict from its table.
    name: fc.tuple(text(6), fc.constantFrom(0, 40, 900, 3_000)).map(([a, n]) => a + 'e'.repeat(n)),
    sizeBytes: fc.oneof(fc.nat(300), fc.constantFrom(16_379, 16_380, 32_763, 65_530, 150_000)),
  });
  const scene = fc.record({
    calls: fc.array(aCall, { minLength: 1, maxLength: 6 }),
    initialWindowSize: fc.constantFrom(3_000, 65_535, 1_000_000),
    headerTableSize: fc.constantFrom(0, 4_096, 65_536),
    sizes: cuts,
  });
  const property = fc.asyncProperty(scene, async ({ calls, sizes, ...settings }) => {
    const answersOf = async (server: Server) => {
      const socket = socketTo(cutting(sizes, (bytes) => receive(bytes)));
      const [receive, stop] = server((bytes) => socket.push(bytes));
      const session = connect('http://host', { createConnection: () => socket, settings });
      const answers = calls.map(async ({ name, sizeBytes }) => {
        const fields = { ':method': 'POST', ':path': PATH, 'content-type': 'application/grpc' };
        const stream = session.request({ ...fields, 'x-name': name });
        const heads = Promise.all([once(stream, 'response'), once(stream, 'trailers')]);
        const body = Buffer.concat(await stream.end(wire.message(bodyOf(sizeBytes))).toArray());
        return [(await heads).map(([head]) => Object.entries(head)), body.toString('latin1')];
      });
      return Promise.all(answers).finally(() => {
        session.destroy();
        stop();
      });
    };
    deepEqual(await answersOf(ours), await answersOf(nodes));
  });
  await fc.assert(property, { seed: SEED, numRuns: extent(15, 400) });
});

const aRawCall = fc.record({
  names: fc.array(text(200), { maxLength: 3 }),
  sizeBytes: fc.nat(2_000),
  blockCuts: fc.array(fc.nat(60), { maxLength: 3 }),
  dataCuts: fc.array(fc.nat(600), { maxLength: 4 }),
  padding: fc.option(fc.nat(255)),
  hasPriority: fc.boolean(),
  hasTrailers: fc.boolean(),
});
type RawCall = typeof aRawCall extends fc.Arbitrary<infer Value> ? Value : never;

function split(bytes: Buffer, sizes: readonly number[]): Buffer[] {
  const [first, ...others] = sizes;
  if (first === undefined) return [bytes];
  return [bytes.subarray(0, first), ...split(bytes.subarray(first), others)];
}

/** @returns the header block, and then the frames that other streams may come between */
function framesOf(id: number, call: RawCall): Buffer[] {
  const { padding, hasPriority, hasTrailers } = call;
  const padded = (type: number, flags: number, ...parts: Buffer[]): Buffer => {
    if (padding === null) return wire.frame(type, flags, id, Buffer.concat(parts));
    const payload = Buffer.concat([Buffer.of(padding), ...parts, Buffer.alloc(padding)]);
    return wire.frame(type, flags | FLAG.padded, id, payload);
  };
  const names = call.names.map((name) => ['x-name', name] as const);
  const block = split(wire.requestBlock(PATH, names), call.blockCuts).map((part, at, all) => {
    const flags = at === all.length - 1 ? FLAG.endHeaders : 0;
    if (at > 0) return wire.frame(FRAME.continuation, flags, id, part);
    if (!hasPriority) return padded(FRAME.headers, flags, part);
    return padded(FRAME.headers, flags | FLAG.priority, wire.u32(0), Buffer.of(7), part);
  });
  const body = split(wire.message(bodyOf(call.sizeBytes)), call.dataCuts).map((part, at, all) =>
    padded(FRAME.data, at === all.length - 1 && !hasTrailers ? FLAG.endStream : 0, part),
  );
  const trailers = padded(FRAME.headers, FLAG.endHeaders | FLAG.endStream, Buffer.of(0x90));
  return [Buffer.concat(block), ...body, ...(hasTrailers ? [trailers] : [])];
}

test('the same bytes, with padding, CONTINUATION and interleaving, get the same answers', async () => {
  const scene = [fc.array(aRawCall, { minLength: 1, maxLength: 5 }), cuts] as const;
  const property = fc.asyncProperty(...scene, async (calls, sizes) => {
    const lists = calls.map((call, at) => framesOf(2 * at + 1, call));
    const frames: Buffer[] = [wire.GREETING];
    while (lists.some((list) => list.length > 0))
      frames.push(...lists.flatMap((list) => list.shift() ?? []), wire.frame(99, 0, 0));
    const ids = calls.map((_, at) => 2 * at + 1);
    const answersOf = (server: Server) =>
      new Promise((resolve) => {
        const heard = new wire.Heard();
        const [receive, stop] = server((bytes) => {
          heard.add(bytes);
          const isOver = (id: number) => heard.stream(id).isEnded || heard.stream(id).resetCode;
          if (heard.goAway === null && !ids.every(isOver)) return;
          stop();
          resolve(ids.map((id) => [heard.stream(id).fields, heard.body(id).toString('latin1')]));
        });
        cutting(sizes, receive)(Buffer.concat(frames));
      });
    const answers = await answersOf(ours);
    deepEqual(answers, await answersOf(nodes));
    equal(JSON.stringify(answers).split('"grpc-status":"0"').length - 1, calls.length);
  });
  await fc.assert(property, { seed: SEED, numRuns: extent(60, 3_000) });
});
