import { deepEqual, equal, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock, settled } from '../../../../../test/memory/manual-clock.ts';
import { LANGUAGE } from '../../../../protocol/grpc-v2/enums.ts';
import type { Settings } from '../../../../protocol/grpc-v2/types.ts';
import type { BrokerGateway, BrokerRequest } from '../../../common/broker-api.ts';
import { EndpointCounters } from '../counters.ts';
import {
  CLIENT_GONE_GRACE_MS,
  CLIENT_REPORT_INTERVAL_MS_MAX,
  CLIENT_SETTINGS_BYTES_MAX,
  CLIENT_SILENCE_MS_MAX,
  CLIENT_SWEEP_MS,
  CLIENTS_ALIKE_MS_MAX,
} from '../limits.ts';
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
  return { clock, gateway, registry, counters, background, notices };
}

const aStream = (peer = '10.0.0.1:1', wanted = 'n1:8081'): ClientStream => ({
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
    registry.settingsChanged('c', { ...SETTINGS, userAgent: { language } });
    return [first, second].map(({ peer }) => registry.senderOf({ ...CALLER, peer }));
  };
  deepEqual(sendersFor(LANGUAGE.nodeJs, 0), ['c 10.0.0.1:1', 'c 10.0.0.1:2']);
  // The first one is a connection that broke unnoticed.
  deepEqual(sendersFor(LANGUAGE.nodeJs, CLIENTS_ALIKE_MS_MAX), ['c', 'c']);
  deepEqual(sendersFor(LANGUAGE.python, 0), ['c', 'c']);
});

test('a Node client that comes here in place of a dead node, too, is one sender', () => {
  const { registry } = setUp();
  registry.streamOpened('c', aStream('10.0.0.1:1', 'n1:8081'));
  registry.streamOpened('c', aStream('10.0.0.1:2', 'n2:8081'));
  registry.settingsChanged('c', { ...SETTINGS, userAgent: { language: LANGUAGE.nodeJs } });
  equal(registry.senderOf({ ...CALLER, peer: '10.0.0.1:2' }), 'c');
});

for (const sign of ['heartbeat', 'stream'] as const) {
  test(`a ${sign} within the grace period keeps a client`, async () => {
    const { clock, registry, notices } = setUp();
    const stream = aStream();
    registry.streamOpened('c', stream);
    registry.streamClosed('c', stream);
    clock.advance(CLIENT_GONE_GRACE_MS - 1);
    if (sign === 'heartbeat') registry.heartbeat('c', 0);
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
  registry.terminated('c');
  registry.streamClosed('c', stream);
  clock.advance(2 * CLIENT_GONE_GRACE_MS);
  await settled();
  deepEqual(notices(), ['clientSeen c', 'clientGone c']);
});

test('heartbeats in quick succession are one notice', async () => {
  const { clock, registry, notices } = setUp();
  for (let i = 0; i < 100; i++) {
    registry.heartbeat('c', 0);
    clock.advance(10);
  }
  await settled();
  equal(notices().length, 1);
  clock.advance(1_000);
  registry.heartbeat('c', 0);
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

test('a client known by heartbeats only is forgotten when they stop', async () => {
  const { clock, registry } = setUp();
  registry.heartbeat('c', 0);
  clock.advance(CLIENT_SILENCE_MS_MAX + CLIENT_SWEEP_MS);
  await settled();
  equal(registry.clientCount, 0);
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

test('the settings of all clients share one bound, and a client that leaves frees its part', () => {
  const { registry } = setUp();
  const topics = Array(400).fill({ name: 't'.repeat(CLIENT_SETTINGS_BYTES_MAX / 1_024) });
  const settings = { publishing: { topics } } as unknown as Settings;
  for (const clientId of ['a', 'b', 'c']) registry.streamOpened(clientId, aStream());
  for (const clientId of ['a', 'a', 'b', 'b']) registry.settingsChanged(clientId, settings);
  throws(() => registry.settingsChanged('c', settings), /settings of this broker's clients/);
  equal(registry.settingsOf('c'), null);
  registry.terminated('a');
  registry.settingsChanged('c', settings);
  equal(registry.settingsOf('c'), settings);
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
