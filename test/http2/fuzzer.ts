/**
 * Mutates conversations of clients, feeds them to the transport in random pieces, and checks what must hold for any input.
 * A seed decides everything, given the same conversations.
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { readdirSync, readFileSync } from 'node:fs';
import { gzipSync } from 'node:zlib';
import { FLAG, FRAME, PREFACE, SETTING, U31_MAX } from '../../src/rpc/http2/frames.ts';
import { STRANGER_LIMITS } from '../../src/rpc/http2/limits.ts';
import type { Inflated, Method } from '../../src/rpc/http2/service.ts';
import { keyedU32 } from '../sim/keyed-random.ts';
import { echoEach, methodOf, Rig, type ServedCall } from './rig.ts';
import * as wire from './wire.ts';

export const RECORDINGS = 'test/http2/conversations';
const SERVICE = '/apache.rocketmq.v2.MessagingService';
const EDGES = [0, 1, 2, 5, 127, 128, 255, 16_384, 16_385, 65_535, 2 ** 24, U31_MAX, 2 ** 32 - 1];
const LARGE_ANSWER = Buffer.alloc(70_000);

/** Has what recorded clients rarely send. */
function madeUpConversation(): Buffer {
  const block = wire.requestBlock(`${SERVICE}/SendMessage`, [['grpc-timeout', '2S']]);
  return Buffer.concat([
    PREFACE,
    wire.settings([SETTING.initialWindowSize, 100]),
    wire.headers(1, `${SERVICE}/Telemetry`, [['grpc-encoding', 'gzip']]),
    wire.data(1, Buffer.concat([wire.message(gzipSync('one'), 1), wire.message('two')])),
    wire.frame(FRAME.headers, FLAG.priority, 3, Buffer.concat([wire.u32(1), Buffer.of(9)])),
    wire.frame(FRAME.continuation, FLAG.endHeaders, 3, block),
    wire.data(3, wire.message(Buffer.alloc(33_000))),
    wire.frame(FRAME.data, FLAG.padded | FLAG.endStream, 3, Buffer.of(2, 0, 0)),
    wire.call(5, `${SERVICE}/ReceiveMessage`, 'poll', [['content-length', '9']]),
    wire.widen(3, 50_000),
    wire.PING,
    wire.call(7, `${SERVICE}/ReceiveMessage`, 'poll'),
    wire.reset(7),
    wire.frame(FRAME.headers, FLAG.endHeaders | FLAG.endStream, 1),
  ]);
}

/** What each client sent on one connection, by name. */
export function conversations(): ReadonlyMap<string, Buffer> {
  const recorded = readdirSync(RECORDINGS)
    .filter((name) => name.endsWith('.base64'))
    .sort()
    .map((name) => [name, readFileSync(`${RECORDINGS}/${name}`, 'ascii')] as const)
    .map(([name, text]) => [name, Buffer.from(text, 'base64')] as const);
  return new Map([['made up', madeUpConversation()], ...recorded]);
}

type Draw = (bound: number) => number;

function drawing(seed: number, purpose: number): Draw {
  let count = 0;
  return (bound) => keyedU32(seed, purpose, count++) % bound;
}

function mutate(frames: wire.Frame[], others: readonly wire.Frame[], draw: Draw): void {
  const at = draw(frames.length);
  const old = frames[at]!;
  const payload = Buffer.from(old.payload);
  // Structure lies mostly at the start of a payload.
  const place = draw(Math.min(payload.length, draw(2) === 0 ? 8 : 400) + 1);
  const edge = EDGES[draw(EDGES.length)]!;
  const changes: readonly (() => readonly wire.Frame[])[] = [
    () => [],
    () => Array.from({ length: 2 + draw(draw(20) === 0 ? 200 : 3) }, () => old),
    () => [others[draw(others.length)]!, old],
    () => [frames[draw(frames.length)]!, old],
    () => [{ ...old, type: draw(11) }],
    () => [{ ...old, flags: old.flags ^ (1 << draw(6)) }],
    () => [{ ...old, id: draw(2) === 0 ? edge : frames[draw(frames.length)]!.id }],
    () => [{ ...old, payload: payload.subarray(0, place) }],
    () => [
      { ...old, payload: payload.fill(draw(256), place, Math.min(place + 1, payload.length)) },
    ],
    () => {
      wire.u32(edge).copy(payload, place);
      return [{ ...old, payload }];
    },
    () => {
      const type = old.type === FRAME.headers ? FRAME.continuation : old.type;
      const first = { ...old, flags: 0, payload: payload.subarray(0, place) };
      return [first, { ...old, type, payload: payload.subarray(place) }];
    },
    () => [old, ...wire.framesIn(wire.reset(old.id))],
    () => [old, ...wire.framesIn(wire.widen(draw(2) * old.id, edge))],
    () => [old, ...wire.framesIn(wire.settings([1 + draw(6), edge]))],
  ];
  frames.splice(at, 1, ...changes[draw(changes.length)]!());
}

function mutated(corpus: readonly Buffer[], draw: Draw): Buffer {
  const pick = () => wire.framesIn(corpus[draw(corpus.length)]!.subarray(PREFACE.length));
  const [frames, others] = [pick(), pick()];
  for (let count = 1 + draw(4); count > 0 && frames.length > 0; count--)
    mutate(frames, others, draw);
  const encoded = frames.map(({ type, flags, id, payload }) =>
    wire.frame(type, flags, id, payload),
  );
  const bytes = Buffer.concat([PREFACE, ...encoded]);
  if (draw(8) === 0) bytes[draw(bytes.length)] = draw(256);
  return bytes;
}

/** Answers every path. Polls and decompressions wait in `later`. */
class AnyService {
  readonly rig: Rig;
  readonly requests: string[] = [];
  readonly later: (() => void)[] = [];
  readonly polls = new Set<ServedCall>();

  constructor(isAuthenticated: boolean) {
    const methods = new Map<string, Method>();
    methods.get = (path) => this.#methodAt(path);
    const results: readonly Inflated[] = [Buffer.from('inflated'), 'tooLarge', 'malformed'];
    this.rig = new Rig({
      methods,
      metadataNames: ['authorization', 'x-mq-client-id'],
      userOf: () => (isAuthenticated ? 'user' : null),
      inflate: (_, bytes, __, done) => this.later.push(() => done(results[bytes.length % 3]!)),
    });
  }

  #methodAt(path: string): Method | undefined {
    if (!path.startsWith(SERVICE)) return undefined;
    if (path.endsWith('/Telemetry')) return methodOf('duplex', echoEach);
    const isPoll = path.endsWith('/ReceiveMessage');
    return methodOf(isPoll ? 'serverStream' : 'unary', (call) => {
      const request = call.request as Buffer;
      const client = call.metadata.get('x-mq-client-id');
      this.requests.push(`${path} ${client} ${request.toString('latin1')}`);
      const answer = (): void => {
        this.polls.delete(call);
        call.write(isPoll && this.requests.length % 4 === 0 ? LARGE_ANSWER : request);
        call.end();
      };
      if (!isPoll) return answer();
      this.polls.add(call);
      this.later.push(answer);
    });
  }
}

function pieces(bytes: Buffer, draw: Draw): readonly Buffer[] {
  const found: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += found.at(-1)!.length)
    found.push(bytes.subarray(at, at + 1 + draw([12, 300, 20_000][draw(3)]!)));
  return found;
}

/** Without time and reading in between, the requests depend on the bytes alone. */
export function requestsIn(chunks: readonly Buffer[]): readonly string[] {
  const { rig, requests } = new AnyService(true);
  const { connection } = rig.stranger(Buffer.alloc(0));
  for (const chunk of chunks) connection.receive(chunk, 0);
  deepEqual(rig.bugs, []);
  return requests;
}

function checkOutput({ frames }: wire.Heard): void {
  const [begun, ended] = [new Set<number>(), new Set<number>()];
  for (const { type, flags, id, payload } of frames) {
    ok(payload.length <= 16_384, 'a frame is too large');
    if (type === FRAME.windowUpdate) ok(payload.readUInt32BE() > 0, 'a window grows by 0');
    if (type === FRAME.reset) ended.add(id);
    if (type > FRAME.headers) continue;
    ok(id % 2 === 1 && !ended.has(id), `stream ${id} goes on after its end`);
    const endsStream = (flags & FLAG.endStream) !== 0;
    ok(type === FRAME.data ? begun.has(id) : endsStream || !begun.has(id), 'frames out of order');
    begun.add(id);
    if (endsStream) ended.add(id);
  }
}

/** @returns how the connection ended, for the statistics. @throws if a check fails */
export function fuzz(corpus: readonly Buffer[], seed: number): string {
  const bytes = mutated(corpus, drawing(seed, 0));
  const draw = drawing(seed, 1);
  const chunks = pieces(bytes, draw);
  deepEqual(requestsIn(chunks), requestsIn([bytes]), 'the cuts changed the requests');

  const isAuthenticated = draw(2) === 0;
  const { rig, later, polls } = new AnyService(isAuthenticated);
  const client = rig.stranger(Buffer.alloc(0));
  for (const chunk of chunks) {
    client.isReading = draw(3) > 0;
    client.say(chunk);
    if (draw(4) === 0) later.shift()?.();
    if (draw(40) === 0) rig.pass(draw(8) === 0 ? 61_000 : 1_000, false);
    if (draw(400) === 0) rig.transport.drain();
    ok(client.heldBytes >= 0, 'less than nothing is held');
    ok(isAuthenticated || client.heldBytes <= STRANGER_LIMITS.heldBytesMax, 'too much is held');
  }
  client.isReading = true;
  client.listen().connection.close();
  for (const poll of polls) ok(poll.cancelled, 'a poll outlives its connection');
  for (const step of later) step();
  deepEqual(rig.bugs, []);
  deepEqual(rig.transport.memory, { heldBytes: 0, strangersHeldBytes: 0 });
  deepEqual(rig.transport.blockedUploads.held, 0);
  equal(rig.transport.connectionCount, 0);
  checkOutput(client.listen().heard);
  return client.heard.goAway?.why.replace(/\d+/g, 'N') || 'no error';
}
