import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { ManualClock } from '../../../test/memory/manual-clock.ts';
import { LogIndex, NodeId, PhysicalOffset, Term } from '../../base/units.ts';
import { type NameServer, NameServerUnavailable } from '../../client/name-server-client.ts';
import type {
  RegisterOutcome,
  Registration,
  Unregistration,
} from '../../protocol/nodes/name-server.ts';
import { logOrigin } from '../../raft/entry.ts';
import { bootstrapMembership } from '../../raft/membership.ts';
import type { Leadership, ReplicaStatus } from '../../replica/replica.ts';
import {
  RECONNECT_DELAY_MS,
  REGISTER_INTERVAL_MS,
  REGISTER_RETRY_DELAY_MS,
  type RegistrationEvent,
  type RegistrationOptions,
  startRegistration,
  TOPICS_PER_PAUSE_MS,
} from './registration.ts';

/** Keeps what it hears; can be switched off, and made to answer slowly. */
class MemoryNameServer implements NameServer {
  readonly address = 'memory:9876';
  readonly heard: Registration[] = [];
  readonly left: Unregistration[] = [];
  isUp = true;
  answer: RegisterOutcome = { kind: 'recorded' };
  gate: Promise<void> = Promise.resolve();
  callsAtOnceMax = 0;
  #callsAtOnce = 0;

  async register(registration: Registration): Promise<RegisterOutcome> {
    this.callsAtOnceMax = Math.max(this.callsAtOnceMax, ++this.#callsAtOnce);
    await this.gate;
    this.#callsAtOnce--;
    if (!this.isUp) throw new NameServerUnavailable('memory:9876 is down');
    this.heard.push(registration);
    return this.answer;
  }

  async unregister(unregistration: Unregistration): Promise<boolean> {
    if (!this.isUp) throw new NameServerUnavailable('memory:9876 is down');
    this.left.push(unregistration);
    return true;
  }

  disconnect = (): void => {};
  onceDisconnected(listener: () => void): void {
    this.disconnect = listener;
  }

  routes = () => Promise.reject(new Error('Brokers ask for no routes'));
  groups = () => Promise.reject(new Error('Brokers ask for no groups'));
  close(): void {}
}

type RoleListener = (status: ReplicaStatus) => void;

/** The few things of a replica that registration looks at, moved by the test. */
class MemoryReplica {
  readonly topics: string[] = [];
  appliedIndex = 5;
  term = Term(1);
  leads: Leadership | null = null;
  readonly #onRole: RoleListener[] = [];
  readonly #onApplied: ((entry: never, results: readonly { kind: string }[]) => void)[] = [];

  asPort(): RegistrationOptions['replica'] {
    return {
      status: () => this.status(),
      state: {
        topics: () => this.topics.map((topic) => ({ topic })),
        appliedIndex: this.appliedIndex,
        admin: { drained: [], lock: null },
      },
      leadership: () => this.leads,
      awaitsMigration: () => false,
      onLeadership: () => {},
      onRoleChange: (listener: RoleListener) => this.#onRole.push(listener),
      onApplied: (listener: never) => this.#onApplied.push(listener),
    } as unknown as RegistrationOptions['replica'];
  }

  status(): ReplicaStatus {
    return {
      nodeId: NodeId('n1'),
      clusterId: 'dev',
      groupId: 'broker-a',
      storeUuid: 'uuid-n1',
      bootId: 'boot-n1',
      role: this.leads === null ? 'follower' : 'leader',
      term: this.term,
      leader: null,
      lastIndex: LogIndex(5),
      durableIndex: LogIndex(5),
      commitIndex: LogIndex(5),
      appliedIndex: LogIndex(5),
      membership: logOrigin(bootstrapMembership([{ nodeId: NodeId('n1'), raftAddress: 'a:1' }]))
        .membership,
      isMembershipCommitted: true,
      isSecondSiteMissing: false,
      supersededBy: null,
      endOffset: PhysicalOffset(0),
      firstIndex: LogIndex(1),
      logStart: { index: LogIndex(1), offset: PhysicalOffset(0) },
      keptBytes: 0,
      install: null,
      transferTo: null,
      isDiskStalled: false,
      peers: [],
      refusedBy: [],
      isRemoved: false,
    };
  }

  lead(term: number): void {
    this.term = Term(term);
    this.leads = { term: this.term };
    for (const listener of this.#onRole) listener(this.status());
  }

  apply(...kinds: readonly string[]): void {
    for (const listener of this.#onApplied)
      listener(
        { type: 'data' } as never,
        kinds.map((kind) => ({ kind })),
      );
  }
}

function aRegistration() {
  const clock = new ManualClock();
  const replica = new MemoryReplica();
  const nameServer = new MemoryNameServer();
  const events: RegistrationEvent[] = [];
  const start = (more: Partial<RegistrationOptions> = {}) =>
    startRegistration({
      ...more,
      replica: replica.asPort(),
      addresses: { raft: 'r', grpc: 'g', http: 'h' },
      nameServers: ['memory:9876'],
      clock,
      connect: () => nameServer,
      onEvent: (event) => void events.push(event),
    });
  return { clock, replica, nameServer, events, start };
}

test('a node registers at start and every 30 s, with rising sequence numbers', async () => {
  const { clock, nameServer, start } = aRegistration();
  start();
  await clock.advanceSettling(0);
  equal(nameServer.heard.length, 1);
  await clock.advanceSettling(2 * REGISTER_INTERVAL_MS);
  equal(nameServer.heard.length, 3);
  const [first, second] = nameServer.heard;
  equal(second!.sequence > first!.sequence, true);
  deepEqual(first!.addresses, { raft: 'r', grpc: 'g', http: 'h' });
  equal(first!.claimsLeadership, false);
});

test('the end of a connection brings a registration, and the interval starts anew', async () => {
  const { clock, nameServer, start } = aRegistration();
  start();
  await clock.advanceSettling(10);
  nameServer.disconnect();
  await clock.advanceSettling(RECONNECT_DELAY_MS);
  equal(nameServer.heard.length, 2);
  await clock.advanceSettling(REGISTER_INTERVAL_MS);
  equal(nameServer.heard.length, 3);
});

test('a new leader is registered at once, not at the next interval', async () => {
  const { clock, replica, nameServer, start } = aRegistration();
  start();
  await clock.advanceSettling(10);
  replica.lead(4);
  await clock.advanceSettling(0);
  const last = nameServer.heard.at(-1)!;
  deepEqual([last.claimsLeadership, last.term], [true, 4]);
});

test('topics that come or go are told at once, other entries are not', async () => {
  const { clock, replica, nameServer, start } = aRegistration();
  start();
  await clock.advanceSettling(0);
  replica.topics.push('orders');
  replica.apply('messageStored', 'acknowledged');
  await clock.advanceSettling(0);
  equal(nameServer.heard.length, 1);
  replica.apply('topicPut');
  await clock.advanceSettling(0);
  deepEqual(nameServer.heard.at(-1)?.topics, ['orders']);
  equal(nameServer.heard.at(-1)?.topicsVersion, 5);
});

test('with many topics, their changes share a registration, and a new leader still does not wait', async () => {
  const { clock, replica, nameServer, start } = aRegistration();
  const pauseMs = 100;
  for (let i = 0; i < pauseMs * TOPICS_PER_PAUSE_MS; i++) replica.topics.push(`t${i}`);
  start();
  for (let i = 0; i < 10; i++) {
    replica.topics.push(`new${i}`);
    replica.apply('topicPut');
    await clock.advanceSettling(pauseMs / 10);
  }
  equal(nameServer.heard.length, 2);
  equal(nameServer.heard.at(-1)?.topics.at(-1), 'new9');
  replica.lead(4);
  await clock.advanceSettling(0);
  equal(nameServer.heard.at(-1)?.claimsLeadership, true);
  await clock.advanceSettling(10 * pauseMs);
  equal(nameServer.heard.length, 3);
});

test('changes during a call are told by one more call after it', async () => {
  const { clock, replica, nameServer, start } = aRegistration();
  let open: () => void = () => {};
  nameServer.gate = new Promise((resolve) => {
    open = resolve;
  });
  start();
  replica.lead(2);
  replica.lead(3);
  open();
  await clock.advanceSettling(0);
  deepEqual(
    nameServer.heard.map(({ term }) => term),
    [1, 3],
  );
  equal(nameServer.callsAtOnceMax, 1);
});

test('a name server that is away is asked once a second, and its loss is said once', async () => {
  const { clock, replica, nameServer, events, start } = aRegistration();
  nameServer.isUp = false;
  start();
  await clock.advanceSettling(3 * REGISTER_RETRY_DELAY_MS);
  replica.lead(2);
  nameServer.isUp = true;
  await clock.advanceSettling(REGISTER_RETRY_DELAY_MS);
  equal(nameServer.heard.at(-1)?.term, 2);
  deepEqual(
    events.map(({ kind }) => kind),
    ['nameServerLost', 'nameServerReached'],
  );
});

test('a sequence that the name server knows better is skipped', async () => {
  const { clock, nameServer, start } = aRegistration();
  const seen = 2 ** 50;
  nameServer.answer = { kind: 'stale', sequenceSeen: seen };
  start();
  await clock.advanceSettling(0);
  nameServer.answer = { kind: 'recorded' };
  await clock.advanceSettling(REGISTER_RETRY_DELAY_MS);
  equal(nameServer.heard.at(-1)?.sequence, seen + 1);
});

test('a refused claim is an event, once for each rival', async () => {
  const { clock, replica, nameServer, events, start } = aRegistration();
  const [highestTerm, highestNodeId] = [Term(9), NodeId('n2')];
  nameServer.answer = { kind: 'claimRefused', why: 'lowerTerm', highestTerm, highestNodeId };
  start();
  replica.lead(2);
  await clock.advanceSettling(REGISTER_INTERVAL_MS);
  equal(events.filter(({ kind }) => kind === 'claimRefused').length, 1);
});

test('a leader that meets another history reports the conflict, and says so from then on', async () => {
  const { clock, replica, nameServer, start } = aRegistration();
  const highest = { highestTerm: Term(1), highestNodeId: NodeId('n0') };
  nameServer.answer = { kind: 'claimRefused', why: 'otherHistory', ...highest };
  const registration = start();
  replica.lead(2);
  await clock.advanceSettling(2 * REGISTER_RETRY_DELAY_MS);
  equal(registration.nameConflict()?.refusedByCount, 1);
  equal(registration.isServed(), false);
  equal(nameServer.heard.at(-1)?.standing, 'outclaimed');
});

test('close() unregisters with the newest sequence and leaves no timer', async () => {
  const { clock, nameServer, start } = aRegistration();
  const registration = start();
  await clock.advanceSettling(0);
  await Promise.all([registration.close(), registration.close()]);
  equal(nameServer.left.length, 1);
  equal(nameServer.left[0]!.sequence > nameServer.heard[0]!.sequence, true);
  await clock.advanceSettling(2 * REGISTER_INTERVAL_MS);
  equal(nameServer.heard.length, 1);
  equal(clock.timerCount, 0);
});

test('close() does not wait for a name server that is away', async () => {
  const { clock, nameServer, start } = aRegistration();
  nameServer.isUp = false;
  const registration = start();
  await clock.advanceSettling(0);
  await registration.close();
  equal(nameServer.left.length, 0);
});

test('a node whose users are stale leaves the classic routes at once, and returns', async () => {
  const { clock, nameServer, start } = aRegistration();
  const listeners: (() => void)[] = [];
  const freshness = { isStale: false, onStaleChange: (each: () => void) => listeners.push(each) };
  start({ freshness, classic: { address: 'c', zone: '' } });
  await clock.advanceSettling(0);
  for (const isStale of [true, false]) {
    freshness.isStale = isStale;
    for (const listener of listeners) listener();
    await clock.advanceSettling(0);
  }
  deepEqual(
    nameServer.heard.map(({ classic }) => classic?.address),
    ['c', undefined, 'c'],
  );
});
