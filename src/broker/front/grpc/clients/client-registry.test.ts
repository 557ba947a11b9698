import { deepEqual, equal, ok, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { extent } from '../../../../../test/extent.ts';
import { ManualClock, settled } from '../../../../../test/memory/manual-clock.ts';
import type { Holder } from '../../../../base/shares.ts';
import { LANGUAGE } from '../../../../protocol/grpc-v2/enums.ts';
import type { Settings } from '../../../../protocol/grpc-v2/types.ts';
import type { BrokerGateway, BrokerRequest } from '../../../common/broker-api.ts';
import { holderOf } from '../../access/holder.ts';
import { EndpointCounters } from '../counters.ts';
import {
  CLIENT_GONE_GRACE_MS,
  CLIENT_REPORT_INTERVAL_MS_MAX,
  CLIENT_SHARES,
  CLIENT_SILENCE_MS_MAX,
  CLIENT_STREAMS,
  CLIENT_SWEEP_MS,
} from '../limits.ts';
import { CODE, StatusError } from '../status-codes.ts';
import { BackgroundCalls } from './background-calls.ts';
import { ClientRegistry, type ClientStream } from './client-registry.ts';
import { grpcConsumers } from './consumer-sessions.ts';

function setUp() {
  const clock = new ManualClock();
  const requests: BrokerRequest[] = [];
  const gateway: Pick<BrokerGateway, 'call'> = {
    call: async (request) => {
      requests.push(request);
      return { kind: 'noted' };
    },
  };
  const counters = new EndpointCounters();
  const background = new BackgroundCalls(gateway, clock, counters);
  const registry = new ClientRegistry(clock, background);
  const notices = (): string[] =>
    requests.map((request) =>
      'clientId' in request ? `${request.kind} ${request.clientId}` : request.kind,
    );
  return { clock, gateway, registry, counters, background, notices, requests };
}

const ALICE = { user: 'alice' };
const BOB = { user: 'bob' };

const aStream = (peer = '10.0.0.1:1', wanted = 'n1:8081'): ClientStream => ({
  holder: { ...ALICE, peer },
  peer,
  wanted,
  onHeartbeat: () => undefined,
  end: () => undefined,
  version: '',
  namespace: '',
  askAbout: () => true,
  unsubscribeLite: () => true,
});

const CALLER = {
  clientId: 'c',
  namespace: '',
  peer: '',
  software: { language: '', version: '', grpcLibrary: '', isEncrypted: false },
};
const SETTINGS = { clientType: 1, subscription: null, metric: null } as unknown as Settings;

test('a client that lost its only stream is gone after the grace period', async () => {
  const { clock, registry, notices } = setUp();
  const stream = aStream();
  registry.streamOpened('c', stream);
  registry.streamClosed('c', stream);
  clock.advance(CLIENT_GONE_GRACE_MS - 1);
  await settled();
  deepEqual(notices(), ['clientSeen c']);
  clock.advance(1);
  await settled();
  deepEqual(notices(), ['clientSeen c', 'clientGone c']);
  equal(registry.clientCount, 0);
});

test('a client with another stream is not gone', async () => {
  const { clock, registry, notices } = setUp();
  const [first, second] = [aStream(), aStream()];
  registry.streamOpened('c', first);
  registry.streamOpened('c', second);
  registry.streamClosed('c', first);
  clock.advance(2 * CLIENT_GONE_GRACE_MS);
  await settled();
  deepEqual(notices(), ['clientSeen c']);
  equal(registry.streamCount, 1);
});

test('threads of a Node process that have one client id are two senders', () => {
  const [first, second] = [aStream('10.0.0.1:1'), aStream('10.0.0.1:2')];
  const sendersFor = (language: number, laterMs: number) => {
    const { clock, registry } = setUp();
    registry.streamOpened('c', first);
    clock.advance(laterMs);
    registry.streamOpened('c', second);
    registry.settingsChanged('c', second, { ...SETTINGS, userAgent: { language } });
    return [first, second].map(({ peer }) => registry.senderOf({ ...CALLER, peer }));
  };
  deepEqual(sendersFor(LANGUAGE.nodeJs, 0), ['c 10.0.0.1:1', 'c 10.0.0.1:2']);
  deepEqual(sendersFor(LANGUAGE.nodeJs, 60_000), ['c 10.0.0.1:1', 'c 10.0.0.1:2']);
  deepEqual(sendersFor(LANGUAGE.python, 0), ['c', 'c']);
});

test('a Node client is a sender of its own on a connection that no stream vouches for', () => {
  const { registry } = setUp();
  const software = { ...CALLER.software, language: 'HTTP', grpcLibrary: 'grpc-node-js/1.14' };
  const senders = (clientId = 'c') =>
    ['h:1', 'h:2'].map((peer) => registry.senderOf({ ...CALLER, clientId, peer, software }));
  deepEqual(senders(), ['c h:1', 'c h:2']);
  const unique = 'c@0f8fad5b-d9cb-469f-a165-70867728950e';
  deepEqual(senders(unique), [unique, unique]);
  const [first, second] = [aStream('h:1'), aStream('h:2')];
  registry.streamOpened('c', first);
  deepEqual(senders(), ['c', 'c h:2']);
  // Its only connection broke, and it retries before it has a new stream.
  registry.settingsChanged('c', first, SETTINGS);
  registry.streamClosed('c', first);
  deepEqual(senders(), ['c', 'c']);
  registry.streamOpened('c', first);
  registry.streamOpened('c', second);
  deepEqual(senders(), ['c h:1', 'c h:2']);
});

test("a user cannot end another user's client", async () => {
  const { registry, requests } = setUp();
  const stream = { ...aStream(), holder: { ...ALICE, name: 'alice' } };
  registry.streamOpened('c', stream);
  await settled();
  registry.terminated('c', { ...BOB, name: 'bob' });
  await settled();
  equal(registry.clientCount, 1);
  deepEqual(requests.at(-1), { kind: 'clientGone', clientId: 'c', userName: 'bob' });
  registry.terminated('c', stream.holder);
  equal(registry.clientCount, 0);
});

test('a Node client that connects again after its stream has ended is one sender', () => {
  const { registry } = setUp();
  const [first, second] = [aStream('10.0.0.1:1'), aStream('10.0.0.1:2')];
  registry.streamOpened('c', first);
  registry.streamClosed('c', first);
  registry.streamOpened('c', second);
  registry.settingsChanged('c', second, { ...SETTINGS, userAgent: { language: LANGUAGE.nodeJs } });
  equal(registry.senderOf({ ...CALLER, peer: '10.0.0.1:2' }), 'c');
});

test('a Node client that comes here in place of a dead node, too, is one sender', () => {
  const { registry } = setUp();
  registry.streamOpened('c', aStream('10.0.0.1:1', 'n1:8081'));
  const second = aStream('10.0.0.1:2', 'n2:8081');
  registry.streamOpened('c', second);
  registry.settingsChanged('c', second, { ...SETTINGS, userAgent: { language: LANGUAGE.nodeJs } });
  equal(registry.senderOf({ ...CALLER, peer: '10.0.0.1:2' }), 'c');
});

for (const sign of ['heartbeat', 'stream'] as const) {
  test(`a ${sign} within the grace period keeps a client`, async () => {
    const { clock, registry, notices } = setUp();
    const stream = aStream();
    registry.streamOpened('c', stream);
    registry.streamClosed('c', stream);
    clock.advance(CLIENT_GONE_GRACE_MS - 1);
    if (sign === 'heartbeat') registry.heartbeat('c', 0, ALICE);
    else registry.streamOpened('c', aStream());
    clock.advance(CLIENT_GONE_GRACE_MS);
    await settled();
    equal(notices().includes('clientGone c'), false);
  });
}

test('a stream closed twice counts once', () => {
  const { registry } = setUp();
  const [first, second] = [aStream(), aStream()];
  registry.streamOpened('c', first);
  registry.streamOpened('c', second);
  registry.streamClosed('c', first);
  registry.streamClosed('c', first);
  equal(registry.streamCount, 1);
});

test('good-bye is reported at once, and not again when the streams end', async () => {
  const { clock, registry, notices } = setUp();
  const stream = aStream();
  registry.streamOpened('c', stream);
  await settled();
  registry.terminated('c', ALICE);
  registry.streamClosed('c', stream);
  clock.advance(2 * CLIENT_GONE_GRACE_MS);
  await settled();
  deepEqual(notices(), ['clientSeen c', 'clientGone c']);
});

test('heartbeats in quick succession are one notice', async () => {
  const { clock, registry, notices } = setUp();
  for (let i = 0; i < 100; i++) {
    registry.heartbeat('c', 0, ALICE);
    clock.advance(10);
  }
  await settled();
  equal(notices().length, 1);
  clock.advance(1_000);
  registry.heartbeat('c', 0, ALICE);
  await settled();
  equal(notices().length, 2);
});

test('an open stream without heartbeats still says that the client lives', async () => {
  const { clock, registry, notices } = setUp();
  registry.streamOpened('c', aStream());
  clock.advance(CLIENT_REPORT_INTERVAL_MS_MAX - 1);
  await settled();
  deepEqual(notices(), ['clientSeen c']);
  clock.advance(CLIENT_SWEEP_MS);
  await settled();
  deepEqual(notices(), ['clientSeen c', 'clientSeen c']);
});

test('a client known by heartbeats only is forgotten when they stop, but may live at another node', async () => {
  const { clock, registry, notices } = setUp();
  registry.heartbeat('c', 0, ALICE);
  clock.advance(CLIENT_SILENCE_MS_MAX + CLIENT_SWEEP_MS);
  await settled();
  deepEqual([registry.clientCount, notices()], [0, ['clientSeen c']]);
});

test('closing ends the streams and reports nobody as gone', async () => {
  const { clock, registry, notices } = setUp();
  let endCount = 0;
  registry.streamOpened('c', {
    ...aStream(),
    end: () => endCount++,
  });
  registry.close();
  registry.close();
  clock.advance(10 * CLIENT_SWEEP_MS);
  await settled();
  equal(endCount, 1);
  equal(notices().includes('clientGone c'), false);
});

function announcing(topics: readonly string[]): Settings {
  const resources = topics.map((name) => ({ resourceNamespace: '', name }));
  return { publishing: { topics: resources } } as unknown as Settings;
}

function refusalsAmong(count: number, attempt: (at: number) => void): number {
  let refusedCount = 0;
  for (let at = 0; at < count; at++) {
    try {
      attempt(at);
    } catch (error) {
      ok(error instanceof StatusError && error.code === CODE.tooManyRequests, String(error));
      refusedCount++;
    }
  }
  return refusedCount;
}

test('settings count for as long as a stream or a client keeps them', () => {
  const { clock, registry } = setUp();
  const large = announcing(['t'.repeat(0.4 * CLIENT_SHARES.settings.userMax)]);
  const open = (clientId: string, stream: ClientStream, settings = large) => {
    registry.streamOpened(clientId, stream);
    registry.settingsChanged(clientId, stream, settings);
    return stream;
  };
  const [first, second] = [open('a', aStream('1:1')), open('a', aStream('1:2'))];
  registry.settingsChanged('a', second, large);
  const isFull = () => throws(() => open('c', aStream('1:3')), /alice are at their limit/);
  isFull();
  throws(() => open('c', aStream('1:1')), /This connection is at its limit/);
  equal(registry.settingsOf('c'), null);
  open('b', { ...aStream('1:4'), holder: BOB }, announcing(['orders']));
  registry.streamClosed('a', second);
  isFull();
  clock.advance(CLIENT_GONE_GRACE_MS);
  registry.terminated('a', ALICE);
  open('d', aStream('1:5'));
  isFull();
  registry.streamClosed('a', first);
  open('c', aStream('1:3'));
});

test('streams with one client id are bounded, and neither a new one nor a heartbeat visits them all', () => {
  const { clock, registry } = setUp();
  const { countMax, heartbeatPeriodMs, manyCount } = CLIENT_STREAMS;
  let visitCount = 0;
  const refusedCount = refusalsAmong(10 * countMax, () =>
    registry.streamOpened('c', {
      ...aStream(),
      get wanted() {
        visitCount++;
        return 'n1:8081';
      },
      onHeartbeat: () => visitCount++,
    }),
  );
  deepEqual([registry.streamCount, refusedCount], [countMax, 9 * countMax]);
  ok(visitCount <= manyCount ** 2, `${visitCount} visits`);
  visitCount = 0;
  for (let count = 0; count < 100; count++) registry.heartbeat('c', 0, ALICE);
  equal(visitCount, countMax);
  clock.advance(heartbeatPeriodMs);
  registry.heartbeat('c', 0, ALICE);
  equal(visitCount, 2 * countMax);
});

test('client ids without a stream are bounded for each user, and keep out no client with one', () => {
  const { clock, registry } = setUp();
  const { userMax } = CLIENT_SHARES.streamless;
  const moreCount = extent(100, 9 * userMax);
  equal(
    refusalsAmong(userMax + moreCount, (at) => registry.heartbeat(`c${at}`, 0, ALICE)),
    moreCount,
  );
  equal(registry.clientCount, userMax);
  registry.heartbeat('c0', 0, ALICE);
  registry.heartbeat('other', 0, BOB);
  registry.streamOpened('new', aStream());
  registry.heartbeat('new', 0, ALICE);
  clock.advance(CLIENT_SILENCE_MS_MAX + CLIENT_SWEEP_MS);
  registry.heartbeat('later', 0, ALICE);
  equal(registry.clientCount, 2);
});

test('the check of a transaction visits one producer, and they rotate', () => {
  const { registry } = setUp();
  for (let at = 0; at < 1_000; at++) {
    const stream = aStream(`10.0.0.1:${at}`);
    registry.streamOpened(`c${at}`, stream);
    registry.settingsChanged(`c${at}`, stream, announcing([`own${at}`, 'orders']));
  }
  const asked: string[] = [];
  const ask = (topic: string, among: 'proven' | 'all') =>
    registry.askProducer(topic, among, ({ peer }) => asked.push(peer.slice(9)) > 0);
  registry.sent({ ...CALLER, clientId: 'c7' }, 'orders', true);
  for (const topic of ['orders', 'orders', 'own9']) ask(topic, 'all');
  ask('orders', 'proven');
  deepEqual(asked, ['0', '1', '9', '7']);
  registry.terminated('c7', ALICE);
  deepEqual([ask('orders', 'proven'), registry.hasProducer('own7', 'all')], [false, false]);
});

test('topics with transactions are bounded for each user, until their client is gone', () => {
  const { background, clock } = setUp();
  const proofs = { what: 'topics', userMax: 80 };
  const registry = new ClientRegistry(clock, background, { ...CLIENT_SHARES, proofs });
  const provenCountOf = (clientId: string, holder: Holder, count: number) => {
    registry.streamOpened(clientId, { ...aStream(), holder });
    const topics = Array.from({ length: count }, (_, at) => `${clientId}${at}`);
    for (const topic of topics) registry.sent({ ...CALLER, clientId }, topic, true);
    return topics.filter((topic) => registry.hasProducer(topic, 'proven')).length;
  };
  equal(provenCountOf('a', ALICE, 10 * proofs.userMax), proofs.userMax);
  deepEqual([provenCountOf('second', ALICE, 1), provenCountOf('b', BOB, 10)], [0, 10]);
  registry.terminated('a', ALICE);
  equal(provenCountOf('third', ALICE, 10), 10);
});

test("the leader is told the client's user", async () => {
  const { registry, requests } = setUp();
  registry.heartbeat('c', 0, holderOf({ kind: 'user', name: 'alice', from: '' }, '10.0.0.1:1'));
  await settled();
  deepEqual(requests, [{ kind: 'clientSeen', clientId: 'c', userName: 'alice' }]);
});

test('a producer without a stream is listed until it falls silent', async () => {
  const { clock, registry } = setUp();
  const listed = () =>
    [...grpcConsumers(registry).clients()].map(({ role, topics }) => [role, topics]);
  for (const topic of ['a', 'b', 'a']) registry.sent(CALLER, topic, false);
  deepEqual(listed(), [['producer', ['a', 'b']]]);
  await clock.advanceSettling(CLIENT_SILENCE_MS_MAX + CLIENT_SWEEP_MS);
  deepEqual(listed(), []);
});
