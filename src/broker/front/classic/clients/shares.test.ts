/** What the classic clients of one user register, at its bound and beyond, while another user goes on. */
import { deepEqual, equal, match, ok, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { extent } from '../../../../../test/extent.ts';
import { ManualClock } from '../../../../../test/memory/manual-clock.ts';
import { Shares } from '../../../../base/shares.ts';
import { BrokerError, type BrokerGateway } from '../../../common/broker-api.ts';
import { parsed } from '../json-body.ts';
import { CLASSIC_SHARES, REMOTING_LIMITS as LIMITS, MEMBER_NOTICES } from '../limits.ts';
import { ConnectionSeat } from './connection-seat.ts';
import { decodeHeartbeat, type Heartbeat } from './heartbeat-body.ts';
import { HeartbeatShares } from './heartbeat-shares.ts';
import { LastPulls } from './last-pulls.ts';
import { LocalMembers } from './local-members.ts';
import type { Peer } from './peer.ts';

const userOf = (name: string) => ({ kind: 'user', name, from: '10.0.0.1' }) as const;

function peerOf(user: string, signal = new AbortController().signal): Peer {
  const seat = { holder: { user } };
  return {
    address: '10.0.0.1:1',
    seat,
    signal,
    heartbeat: null,
    notify: () => true,
  } as unknown as Peer;
}

function heartbeatOf(clientID: string, groupCount: number, subVersion = 1): Heartbeat {
  const subscriptionDataSet = [{ topic: 'orders', subString: '*', subVersion }];
  const consumerDataSet = Array.from({ length: groupCount }, (_, at) => ({
    groupName: `g${at}`,
    subscriptionDataSet,
  }));
  return decodeHeartbeat(Buffer.from(JSON.stringify({ clientID, consumerDataSet })));
}

function isTaken(attempt: () => void): boolean {
  try {
    attempt();
    return true;
  } catch (error) {
    ok(error instanceof BrokerError && error.code === 'busy', String(error));
    return false;
  }
}

test('behind one address, the connections of a user count for that user', () => {
  const connections = new Shares({ what: 'connections', userMax: 8 });
  const seatOf = (name: string) => {
    const seat = new ConnectionSeat(connections, '10.0.0.1:5');
    seat.moveTo(userOf(name));
    return seat;
  };
  const flood = Array.from({ length: 80 }, () => seatOf('a'));
  equal(flood.filter(({ refusal }) => refusal === null).length, 8);
  match(flood[79]?.moveTo(userOf('b')) ?? '', /user "a" are at their limit of 8/);
  equal(seatOf('b').refusal, null);
  for (const seat of [...flood, ...flood]) seat.leave();
  equal(connections.held, 1);
});

const { heartbeats, memberships } = CLASSIC_SHARES;
for (const [what, heartbeat, clientCount] of [
  ['memberships', heartbeatOf('c', 250), memberships.userMax / 250],
  ['memberships with long names', heartbeatOf('c'.repeat(200), 250), memberships.userMax / 500],
  ['large heartbeats', { ...heartbeatOf('c', 1), sizeBytes: heartbeats.userMax / 32 }, 32],
] as const) {
  test(what, () => {
    const shares = new HeartbeatShares();
    const flood = Array.from({ length: extent(2, 10) * clientCount }, () => peerOf('a'));
    const taken = flood.filter((peer) => isTaken(() => shares.count(peer, heartbeat)));
    equal(taken.length, clientCount);
    shares.count(peerOf('b'), heartbeat);
    // Those that are counted go on, also now that the port holds more than one user may.
    for (const peer of taken) shares.count(peer, heartbeat);
    for (const peer of taken.slice(0, 2)) shares.release(peer);
    shares.count(peerOf('a'), heartbeat);
  });
}

test('a body of too many values is refused before it is parsed', () => {
  const bodyOf = (count: number) => Buffer.from(`{"a":[${'0,'.repeat(count - 2)}0]}`);
  ok('a' in parsed(bodyOf(LIMITS.jsonMarksMax)));
  throws(() => parsed(bodyOf(LIMITS.jsonMarksMax + 1)), /more than 1000000 JSON values/);
});

test('pulled queues count until their connection closes', () => {
  const pulls = new LastPulls(new ManualClock(), { what: 'queues', userMax: 80 });
  const closing = new AbortController();
  const pullAll = (peer: Peer) =>
    isTaken(() => {
      for (let queueId = 0; queueId < 10; queueId++)
        pulls.note(peer, { group: 'g', topic: 't', queueId });
    });
  const peerCount = 8;
  const flood = Array.from({ length: 10 * peerCount }, (_, at) =>
    peerOf('a', at < 2 ? closing.signal : undefined),
  );
  equal(flood.filter(pullAll).length, peerCount);
  ok(pullAll(peerOf('b')));
  closing.abort();
  ok(pullAll(peerOf('a')));
});

test('so do queues that a connection has only asked about', () => {
  const pulls = new LastPulls(new ManualClock(), { what: 'queues', userMax: 8 });
  const seeks = (peer: Peer) => isTaken(() => pulls.noteSeek(peer, { topic: 't', queueId: 0 }));
  const flood = Array.from({ length: 80 }, () => peerOf('a'));
  equal([...flood, ...flood].filter(seeks).length, 2 * 8);
  ok(seeks(peerOf('b')));
  deepEqual(pulls.queuesOf(flood[0]!, 'g'), []);
});

test('a report that changes every membership is told in turns, also to another user', async () => {
  const { perTurnMax } = MEMBER_NOTICES;
  const users = [...Array<string>(40).fill('a'), 'b'];
  const heartbeats = users.map((_, at) => heartbeatOf(`c${at}`, perTurnMax / 4));
  const clientIds = heartbeats.map(({ clientId }) => clientId);
  const groups = [...heartbeats[0]!.consumerGroups.keys()].map((group) => ({ group, clientIds }));
  const gateway = { call: async () => ({ kind: 'members', groups }) } as unknown as BrokerGateway;
  const clock = new ManualClock();
  const members = new LocalMembers({ gateway, clock, bootId: 'b' });
  const told: string[] = [];
  for (const [at, user] of users.entries())
    void members.heard({ ...peerOf(user), notify: () => told.push(user) > 0 }, heartbeats[at]!);
  await clock.advanceSettling(LIMITS.newcomerPauseMs);
  deepEqual([told.length, told.includes('b')], [perTurnMax, true]);
  await clock.advanceSettling(10 * MEMBER_NOTICES.pauseMs);
  equal(told.length, users.length * groups.length);
  members.close();
});

test('a pull with a huge name leaves no note', () => {
  const queue = { group: 'g', topic: 't'.repeat(100_000), queueId: 0 };
  throws(() => new LastPulls(new ManualClock()).note(peerOf('a'), queue), BrokerError);
});

test('replies do not visit the other members', async () => {
  const gateway = {
    call: async (report: object) => ({ ...report, kind: 'members' }),
  } as unknown as BrokerGateway;
  const members = new LocalMembers({ gateway, clock: new ManualClock(), bootId: 'b' });
  const peers = Array.from({ length: 50 }, () => peerOf('a'));
  for (const [at, peer] of peers.entries()) await members.heard(peer, heartbeatOf(`c${at}`, 1, at));
  const versionOf = () => members.subscriptionOf('g0', 'orders')?.version;
  equal(versionOf(), 49);
  let visitCount = 0;
  for (const peer of peers) {
    const { heartbeat } = peer;
    Object.defineProperty(peer, 'heartbeat', { get: () => ++visitCount && heartbeat });
  }
  deepEqual([members.named('c7').length, visitCount], [1, 0]);
  await members.left(peers[49]!);
  deepEqual([versionOf(), members.named('c49')], [48, []]);
  members.close();
});
