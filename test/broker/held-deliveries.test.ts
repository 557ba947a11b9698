/** Only the node that has handed a delivery to a push consumer has it renewed. All else comes again within a minute. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { LogIndex, NodeId } from '../../src/base/units.ts';
import { BrokerError } from '../../src/broker/common/broker-api.ts';
import { AUTO_RENEW } from '../../src/broker/common/limits/consume.ts';
import { AnswerPath } from '../../src/broker/front/grpc/clients/answer-path.ts';
import { HeldDeliveries } from '../../src/broker/front/grpc/clients/held-deliveries.ts';
import { Closing } from '../../src/broker/front/grpc/closing.ts';
import { EndpointCounters } from '../../src/broker/front/grpc/counters.ts';
import { WatchedGateway } from '../grpc/watched-gateway.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';

/** The leader has answered a poll of c1 with `a`, its last attempt. That client lives throughout. */
async function answered() {
  const gateway = await WatchedGateway.open();
  const { clock, receive, send, serve } = gateway.fixture;
  await gateway.addTopic(TOPIC, 1);
  await serve({ kind: 'groupPut', group: GROUP, maxAttempts: 1 }, 'groupPut');
  await send({ messageId: 'a' });
  const messages = await receive({ autoRenew: true });
  const [closing, connection, stream] = [
    new Closing(),
    new AbortController(),
    new AbortController(),
  ];
  const clients = { isHeard: true, isHeardSince: () => clients.isHeard };
  const counters = new EndpointCounters();
  const held = new HeldDeliveries({ gateway, clients, clock, closing, counters });
  const poll = { group: GROUP, topic: TOPIC, clientId: 'c1', holder: { user: 'a' }, lane: 'lane' };
  return {
    clients,
    stream,
    closing,
    connection,
    gateway,
    held,
    handle: messages[0]!.handle,
    handOut: (callKey = 'call', streamEnd: AbortSignal | null = stream.signal) =>
      held.hold({ ...poll, callKey, path: new AnswerPath(connection.signal, streamEnd) }, messages),
    /** @returns the attempts that another client then gets */
    pass: async (ms: number) => {
      for (let passedMs = 0; passedMs < ms; passedMs += 1_000) {
        await serve({ kind: 'clientSeen', clientId: 'c1' }, 'noted');
        await clock.advanceSettling(1_000);
      }
      return (await receive({ clientId: 'c2' })).map(({ attempt }) => attempt);
    },
  };
}

type Scene = Awaited<ReturnType<typeof answered>>;

test('an answer that reaches no node comes again after a minute, and has used no attempt', async () => {
  const { pass } = await answered();
  deepEqual(await pass(59_000), []);
  deepEqual(await pass(1_000), [1]);
});

test('so does an answer for a follower that loses its network, is drained, and returns', async () => {
  const { gateway, pass } = await answered();
  const { replica } = gateway.fixture;
  const nodeId = NodeId('n2');
  // It is a member, and not connected.
  replica.addresses.set(nodeId, { raft: 'n2:1', grpc: 'n2:2', http: 'n2:3' });
  replica.bootIds.set(nodeId, 'boot-n2');
  deepEqual(await pass(5_000), []);
  const words = { actor: 'ops', action: 'drain n2', phase: 'done', planHash: '', details: '' };
  const line = { ...words, atMs: 1, configIndex: LogIndex(0) };
  await gateway.write({ kind: 'admin', line, deed: { kind: 'drain', nodeId } });
  deepEqual(replica.state.admin.drained, [nodeId]);
  deepEqual(await pass(5_000), []);
  replica.connected.add(nodeId);
  deepEqual(await pass(50_000), [1]);
});

test('a delivery stays with its client, through an election and a time without a leader', async () => {
  const { gateway, handOut, pass } = await answered();
  handOut();
  gateway.refusals.set('renew', new BrokerError('timeout', 'No leader'));
  deepEqual(await pass(50_000), []);
  gateway.refusals.clear();
  gateway.fixture.replica.loseLeadership(null);
  gateway.fixture.replica.lead();
  deepEqual(await pass(300_000), []);
});

const ENDS: Readonly<Record<string, (scene: Scene) => void>> = {
  'the node stops': ({ closing }) => closing.begin(),
  'the client cancels the call': ({ held }) => held.onUnread('call'),
  'an acknowledgement is lost behind the node': ({ handle, held }) => held.settle('c1', handle),
};

for (const [name, end] of Object.entries(ENDS)) {
  test(`it comes again within a minute after ${name}`, async () => {
    const scene = await answered();
    scene.handOut();
    deepEqual(await scene.pass(100_000), []);
    end(scene);
    deepEqual(await scene.pass(AUTO_RENEW.invisibleMs), [1]);
  });
}

/** What happens after the answer was written. */
const EVENTS = {
  'a proxy closes its only call': ({ connection }) => connection.abort('afterOneCall'),
  'the connection is closed': ({ connection }) => connection.abort('inOrder'),
  'the connection breaks': ({ connection }) => connection.abort('broken'),
  'the stream ends': ({ stream }) => stream.abort(),
  'the next poll': ({ connection, held }) => held.onPoll('lane', connection.signal),
  'the next poll on a new connection': ({ held }) =>
    held.onPoll('lane', new AbortController().signal),
  'a poll for another queue': ({ connection, held }) => held.onPoll('other', connection.signal),
  'the node hears no more': ({ clients }) => Object.assign(clients, { isHeard: false }),
} satisfies Record<string, (scene: Scene) => void>;

type Fate = readonly [
  'stays' | 'comes again',
  'a stream' | 'no stream',
  ...(keyof typeof EVENTS)[],
];
// biome-ignore format: a table
const FATES: readonly Fate[] = [
  ['stays', 'a stream', 'a proxy closes its only call'],
  ['stays', 'no stream', 'a proxy closes its only call', 'the node hears no more'],
  ['stays', 'a stream', 'the connection is closed'],
  ['stays', 'a stream', 'the next poll', 'the connection breaks', 'the stream ends'],
  ['stays', 'no stream', 'the next poll', 'the connection is closed'],
  ['stays', 'a stream', 'the next poll on a new connection', 'a proxy closes its only call', 'the stream ends'],
  ['comes again', 'a stream', 'the connection breaks'],
  ['comes again', 'no stream', 'the connection is closed'],
  ['comes again', 'a stream', 'a poll for another queue', 'the stream ends'],
  ['comes again', 'a stream', 'a proxy closes its only call', 'the stream ends', 'the next poll on a new connection'],
  ['comes again', 'a stream', 'the next poll on a new connection', 'the connection is closed', 'the stream ends'],
  ['comes again', 'no stream', 'the next poll', 'the connection is closed', 'the node hears no more'],
];

for (const [fate, stream, ...events] of FATES) {
  test(`with ${stream}, a delivery ${fate} after: ${events.join('; ')}`, async () => {
    const scene = await answered();
    scene.handOut('call', stream === 'no stream' ? null : scene.stream.signal);
    for (const event of events) EVENTS[event](scene);
    deepEqual(await scene.pass(AUTO_RENEW.invisibleMs), fate === 'stays' ? [] : [1]);
  });
}

test('neither the late end of a repeated call nor another client ends the renewals', async () => {
  const { handle, handOut, held, pass } = await answered();
  handOut('first');
  handOut('second');
  held.onUnread('first');
  held.settle('c2', handle);
  deepEqual(await pass(120_000), []);
});

test('a delivery that is settled here costs no request, and one that is settled elsewhere one', async () => {
  for (const isHere of [true, false]) {
    const { gateway, handle, handOut, held, pass } = await answered();
    handOut();
    if (isHere) held.settle('c1', handle);
    await gateway.fixture.ack(handle);
    await pass(120_000);
    equal(gateway.requests('renew').length, isHere ? 0 : 1);
  }
});
