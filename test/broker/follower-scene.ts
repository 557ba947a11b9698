/** A leader and one follower, each with its own state. The test decides what the follower applies and whom it reaches. */

import { NodeId, QueueOffset } from '../../src/base/units.ts';
import { createGateway, type Gateway } from '../../src/broker/cluster/gateway.ts';
import {
  type AnswerTo,
  ask,
  type BrokerRequest,
  type PullRequest,
} from '../../src/broker/common/broker-api.ts';
import type { ForwardTransport } from '../../src/broker/common/forward-transport.ts';
import { FOLLOWER_READS } from '../../src/broker/common/limits/pull.ts';
import { type Broker, createBroker } from '../../src/broker/group/broker.ts';
import { decodeMessageRecords } from '../../src/protocol/message/message-record.ts';
import { BROKER_CALLS } from '../../src/protocol/requests/broker-requests.ts';
import type { KeyRing } from '../../src/protocol/security/key-ring.ts';
import type { ReplicaStatus } from '../../src/replica/replica.ts';
import { SwitchableState } from '../../src/store/state/switchable-state.ts';
import { withOverrides } from '../stack/planted/with-overrides.ts';
import { type Fixture, GROUP, openBroker, TOPIC } from './broker-fixture.ts';
import { loneFront } from './lone-front.ts';
import { MemoryReplica } from './memory-replica.ts';
import { ownSettingsOf } from './own-settings.ts';

export const LEADER = NodeId('n2');
export const UNCONFIRMED_MS_MAX = 60_000;
/** About two messages. */
const SETTINGS = { behindBytesMin: 500, unconfirmedMsMax: UNCONFIRMED_MS_MAX };
const CALL_MS = 3_000;

export type FollowerScene = Awaited<ReturnType<typeof openFollowerScene>>;

export async function openFollowerScene(
  keys: KeyRing | null = null,
  given?: Fixture & { readonly gateway?: Gateway },
  catalogueSilenceMsMax = Number.POSITIVE_INFINITY,
) {
  const leader = given ?? (await openBroker({ followerReads: SETTINGS }));
  const { clock } = leader;
  const replica = await MemoryReplica.open();
  leader.replica.addresses.set(NodeId('n3'), { raft: 'follower', grpc: '', http: '' });
  leader.replica.connected.add(NodeId('n3'));
  replica.addresses.set(LEADER, { raft: 'leader', grpc: '', http: '' });
  /** The kinds of the requests that have reached the leader. */
  const asked: string[] = [];
  const transport: ForwardTransport = {
    call: async (_address, call, signal) => {
      asked.push(call.request.kind);
      const arrived = BROKER_CALLS.decodeCall(BROKER_CALLS.encodeCall(call));
      const reply = await (given?.gateway ?? leader.ownGateway).answer(arrived, signal);
      return BROKER_CALLS.decodeReply(BROKER_CALLS.encodeReply(reply));
    },
    close: () => {},
  };
  const status: Partial<ReplicaStatus> = { nodeId: NodeId('n3') };
  const state = new SwitchableState(replica.state);
  const follower: Broker = createBroker({
    replica: withOverrides(replica, { state, status: () => ({ ...replica.status(), ...status }) }),
    clock,
    transport,
    keys,
    catalogueSilenceMsMax,
    askFront: loneFront(clock).answer,
    storeHost: '10.0.0.8:10911',
    ownSettings: ownSettingsOf({ followerReads: SETTINGS }),
  });
  const gateway = createGateway({
    replica,
    clock,
    transport,
    broker: follower,
    ownAddresses: { raft: 'follower', grpc: '', http: '' },
    memberRaftAddress: () => null,
  });
  const catchUp = (): void => {
    for (const entry of leader.replica.applied.slice(replica.applied.length)) replica.follow(entry);
  };
  /** Asks the follower, and lets time pass until it answers. */
  const call = async <R extends BrokerRequest>(request: R): Promise<AnswerTo<R>> => {
    const { signal } = new AbortController();
    const deadlineAtMonotonicMs = clock.monotonicMs() + CALL_MS;
    const asking = ask(gateway, request, { deadlineAtMonotonicMs, signal });
    let isOver = false;
    const end = (): void => {
      isOver = true;
    };
    asking.then(end, end);
    await clock.advanceSettling(0);
    while (!isOver) await clock.advanceSettling(FOLLOWER_READS.catchUpMsMax);
    return asking;
  };
  await leader.serve({ kind: 'topicPut', topic: TOPIC, queueCount: 1 }, 'topicPut');
  catchUp();
  replica.setLeader(LEADER);
  await clock.advanceSettling(0);
  const loseLeader = async (): Promise<void> => {
    replica.setLeader(null);
    await clock.advanceSettling(FOLLOWER_READS.leaderlessAfterMs);
  };
  return {
    leader,
    follower,
    gateway,
    replica,
    state,
    status,
    clock,
    asked,
    catchUp,
    call,
    loseLeader,
  };
}

/** One entry for each message; the ids are `PREFIX0`, `PREFIX1` and so on. */
export async function sendNumbered({ send }: Fixture, count: number, prefix = 'a'): Promise<void> {
  for (let at = 0; at < count; at++) await send({ messageId: `${prefix}${at}` });
}

export function pullAt(from: number, more: Partial<PullRequest> = {}): PullRequest {
  const queue = { group: GROUP, topic: TOPIC, queueId: 0, queueOffset: QueueOffset(from) };
  const limits = { filter: { tags: [] }, countMax: 2, waitMs: 0 };
  return { kind: 'pull', ...queue, ...limits, allowsFollower: true, ...more };
}

export function messagesIn({ records }: AnswerTo<PullRequest>) {
  return decodeMessageRecords(records);
}
