/** One address opens ten times what it may at a name server, while another one looks up routes. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { once } from 'node:events';
import { type ClientHttp2Session, connect as connectHttp2, type Settings } from 'node:http2';
import { connect, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { message, prefix } from '../../test/http2/wire.ts';
import { ManualClock } from '../../test/memory/manual-clock.ts';
import { MIB } from '../base/sizes.ts';
import { NodeId, Term } from '../base/units.ts';
import { NAME_SERVER_METHODS, type Registration } from '../protocol/nodes/name-server.ts';
import {
  NAME_SERVER_SHARES,
  REGISTRATION_SIZE_BYTES,
  REQUEST_SIZE_BYTES_MAX,
  SILENCE_MS_MAX,
  TOPIC_SIZE_BYTES,
  UNFINISHED,
} from './limits.ts';
import { startNameServer } from './namesrv-server.ts';
import type { PortBounds } from './port-shares.ts';

const [FLOODER, OTHER] = ['127.0.0.1', '127.0.0.2'];
const DEADLINE = { timeout: 60_000 };
const BOUND = { what: 'things', userMax: 8 };
const { groups, register, routes } = NAME_SERVER_METHODS;

async function setUp(t: TestContext, changes: Partial<PortBounds>) {
  const clock = new ManualClock();
  const bounds = { ...NAME_SERVER_SHARES, ...changes };
  const server = await startNameServer({ listenAddress: '127.0.0.1:0', clock, bounds });
  const sockets: Socket[] = [];
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    return server.close();
  });
  const port = Number(server.address.split(':')[1]);
  const session = (localAddress: string, settings: Settings = {}): ClientHttp2Session => {
    const socket = connect({ host: '127.0.0.1', port, localAddress });
    sockets.push(socket);
    // A connection that the server closes fails its calls.
    return connectHttp2(`http://${server.address}`, {
      createConnection: () => socket,
      settings,
    }).on('error', () => {});
  };
  return { clock, session };
}

function open(session: ClientHttp2Session, path = groups.path) {
  const headers = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' };
  const stream = session.request(headers).on('error', () => {});
  const outcome = new Promise<string>((resolve) => {
    const take = ({ 'grpc-status': code, 'grpc-message': text }: NodeJS.Dict<unknown>) => {
      if (code !== undefined) resolve(code === '0' ? 'ok' : decodeURI(String(text)));
    };
    stream.on('response', take).on('trailers', take);
    stream.resume().on('close', () => resolve('closed'));
  });
  return { stream, outcome };
}

function lookUp(session: ClientHttp2Session): Promise<string> {
  const { stream, outcome } = open(session);
  stream.end(message(''));
  return outcome;
}

function registering(session: ClientHttp2Session, group: string, topicCount = 0, sequence = 1) {
  const registration: Registration = {
    cluster: 'dev',
    group,
    nodeId: NodeId('n1'),
    storeUuid: group,
    term: Term(1),
    claimsLeadership: true,
    standing: 'new',
    addresses: { raft: '', grpc: '', http: '' },
    topics: Array.from({ length: topicCount }, (_, at) => `t${at}`),
    topicsVersion: 1,
    sequence,
  };
  const { stream, outcome } = open(session, register.path);
  stream.end(message(Buffer.from(register.request.encode(registration))));
  return outcome;
}

test('registrations, of which a large one counts several times', DEADLINE, async (t) => {
  const { clock, session } = await setUp(t, { registrations: BOUND });
  const [flooder, other] = [session(FLOODER), session(OTHER)];
  const thriceCount = (2 * REGISTRATION_SIZE_BYTES) / TOPIC_SIZE_BYTES;
  equal(await registering(flooder, 'large', thriceCount, 2), 'ok');
  // An outdated one leaves the large one in the table.
  equal(await registering(flooder, 'large', 0, 1), 'ok');
  const outcomes: string[] = [];
  for (let at = 0; at < 80; at++) outcomes.push(await registering(flooder, `g${at}`));
  equal(outcomes.lastIndexOf('ok'), 4);
  match(outcomes[79] ?? '', /127.0.0.1 are at their limit of 8/);
  deepEqual([await registering(other, 'own'), await lookUp(other)], ['ok', 'ok']);
  equal(await registering(flooder, 'g0', 1, 2), 'ok');
  match(await registering(flooder, 'g0', thriceCount, 3), /at their limit/);
  await clock.advanceSettling(SILENCE_MS_MAX);
  equal(await registering(session(FLOODER), 'new', 3 * thriceCount), 'ok');
});

test('answers that are never read', DEADLINE, async (t) => {
  const answers = { what: 'bytes', userMax: 80_000 };
  const { session } = await setUp(t, { answers });
  const flooder = session(FLOODER, { initialWindowSize: 1 });
  // Each answer repeats the names, and has a little under an eighth of the share.
  const names = Array.from({ length: 90 }, (_, at) => String(at).padStart(100, 't'));
  const ask = (asking: ClientHttp2Session) => {
    const call = open(asking, routes.path);
    call.stream.end(message(Buffer.from(routes.request.encode(names))));
    return call;
  };
  const flood = Array.from({ length: 80 }, () => ask(flooder));
  // The client interleaves its requests, so any eight may be the first.
  const unanswered = new Set(flood);
  while (unanswered.size > 8) {
    const call = await Promise.race([...unanswered].map((each) => each.outcome.then(() => each)));
    match(await call.outcome, /127.0.0.1 are at their limit of 80000 bytes/);
    unanswered.delete(call);
  }
  equal(await ask(session(OTHER)).outcome, 'ok');
  flooder.settings({ initialWindowSize: MIB });
  for (const { outcome } of unanswered) equal(await outcome, 'ok');
  while ((await ask(flooder).outcome) !== 'ok');
});

for (const kind of ['connections', 'grpcConnections'] as const) {
  test(kind, DEADLINE, async (t) => {
    const { session } = await setUp(t, { [kind]: BOUND });
    const flood = Array.from({ length: 80 }, () => session(FLOODER));
    const outcomes = await Promise.all(flood.map(lookUp));
    deepEqual(outcomes.toSorted(), [...Array(72).fill('closed'), ...Array(8).fill('ok')]);
    equal(await lookUp(session(OTHER)), 'ok');
    for (const each of flood) each.destroy();
    while ((await lookUp(session(FLOODER))) !== 'ok');
  });
}

test('calls that have only their headers', DEADLINE, async (t) => {
  const { session } = await setUp(t, { calls: BOUND });
  const flooder = session(FLOODER);
  const flood = Array.from({ length: 80 }, () => open(flooder));
  for (const { outcome } of flood.slice(8))
    match(await outcome, /127.0.0.1 are at their limit of 8/);
  const other = session(OTHER);
  for (let count = 0; count < 10; count++) while ((await lookUp(other)) !== 'ok');
  for (const { stream } of flood.slice(0, 8)) stream.close();
  while ((await lookUp(flooder)) !== 'ok');
});

test('requests that never end', DEADLINE, async (t) => {
  const { clock, session } = await setUp(t, { unfinishedBytesMax: MIB });
  const other = open(session(OTHER));
  other.stream.write(prefix(0).subarray(0, 4));
  const flooder = session(FLOODER);
  const partBytes = 0.25 * MIB + 1;
  const part = Buffer.concat([prefix(REQUEST_SIZE_BYTES_MAX), Buffer.alloc(partBytes)]);
  for (let sentBytes = 0; sentBytes <= MIB; sentBytes += partBytes) {
    clock.advance(UNFINISHED.checkPeriodMs);
    await new Promise((resolve) => open(flooder).stream.write(part, resolve));
  }
  equal(await lookUp(flooder), 'ok');
  clock.advance(UNFINISHED.checkPeriodMs);
  await once(flooder, 'close').catch((error) => equal(error.code, 'ECONNRESET'));
  other.stream.end(Buffer.of(0));
  equal(await other.outcome, 'ok');
});
