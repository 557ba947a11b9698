/** A group of replicas in one process with administration on each node: everything but the wire. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { NodeId } from '../../src/base/units.ts';
import type { BrokerGroups } from '../../src/broker/common/broker-groups.ts';
import { isToldToLeave } from '../../src/broker/common/routable-nodes.ts';
import { NodeSecurity } from '../../src/broker/front/access/node-security.ts';
import { Admin } from '../../src/broker/group/admin/admin.ts';
import type {
  AdminTransport,
  NodeFacts,
  NodeTasks,
} from '../../src/broker/group/admin/admin-ports.ts';
import type { MixedSubscription } from '../../src/broker/group/core/consume/subscriptions.ts';
import { LeaderTime } from '../../src/broker/group/core/leader/leader-time.ts';
import type { CapacityUsage } from '../../src/broker/group/core/metadata/capacity.ts';
import type { FullGroup } from '../../src/broker/group/messaging/pop/receive-message.ts';
import type { SharedClientId } from '../../src/broker/group/messaging/pull/group-members.ts';
import { BrokerCallFailure } from '../../src/client/broker-call-client.ts';
import type { Clock } from '../../src/io/clock.ts';
import { olderMemberText } from '../../src/node/broker/older-member.ts';
import {
  ADMIN_CALLS,
  type AdminCall,
  type AdminReply,
  type AdminRequest,
  type AdminResponse,
  type ChangedResponse,
  type ChangeOptions,
  type JoinTicket,
  NO_OPTIONS,
} from '../../src/protocol/admin/admin.ts';
import type { Check } from '../../src/protocol/admin/admin-plan.ts';
import type { Departure } from '../../src/protocol/admin/admin-report.ts';
import type { RoomReport } from '../../src/protocol/broker-api.ts';
import { SERVED_LEVEL_MIN } from '../../src/protocol/level-of.ts';
import {
  NOTHING_REQUIRED,
  type Requirement,
  type SecurityReport,
} from '../../src/protocol/requests/security.ts';
import { locationOf } from '../../src/protocol/requests/sites.ts';
import type { StandbyReport } from '../../src/protocol/requests/standby.ts';
import type { Replica } from '../../src/replica/replica.ts';
import { SettableClock } from '../memory/settable-clock.ts';
import { type GroupOptions, ReplicaGroup, type RunningNode } from '../replica/replica-group.ts';

export const n = (number: number) => NodeId(`n${number}`);
export const addressOf = (nodeId: NodeId) => `${nodeId}:10912`;

const GIB = 2 ** 30;
const CALL_MS = 20_000;
const FACTS: NodeFacts = {
  version: '0.0.0',
  zone: '',
  uptimeMs: 1,
  loopDelayMsP99: 1,
  swapUsedBytes: 0,
  scrubFinishedAtMs: null,
  repair: '',
  departure: { state: 'serving', userCount: 0 },
};
/** A node without any security setting. */
export const LAX: Omit<SecurityReport, 'required'> = {
  settings: NOTHING_REQUIRED,
  keyId: '',
  hasCertificate: false,
  isNodeCertificate: false,
  plainTo: [],
};
/** A node without clients. */
function departureOf(replica: Replica): Departure {
  const isLeaving = isToldToLeave(replica.state.admin, replica.status().nodeId);
  return { state: isLeaving ? 'left' : 'serving', userCount: 0 };
}
const TASKS: NodeTasks = {
  takeSnapshot: async () => 'a snapshot was taken',
  scrub: async () => 'a scrub has begun',
  rejoin: async () => 'nothing had moved',
};

export class AdminGroup {
  readonly group: ReplicaGroup;
  readonly admins = new Map<NodeId, Admin>();
  readonly facts = new Map<NodeId, Partial<NodeFacts>>();
  readonly freeBytes = new Map<NodeId, number>();
  readonly means = new Map<NodeId, typeof LAX>();
  readonly securities = new Map<NodeId, NodeSecurity>();
  /** Of the nodes that start from now on, as are the next two. */
  isRequiring = false;
  noted: Requirement | null = null;
  featureLevelMax: number | null = null;
  capacityUsage: readonly CapacityUsage[] = [];
  mixedSubscriptions: readonly MixedSubscription[] = [];
  sharedClientIds: readonly SharedClientId[] = [];
  fullGroups: readonly FullGroup[] = [];
  /** Of each wall clock; a change is a jump. */
  readonly clockAheadMs = new Map<NodeId, number>();
  brokerGroups: BrokerGroups | null = null;
  /** Raft goes on meanwhile. */
  areCallsLost = false;
  /** Calls to these nodes get no answer until the caller gives up. */
  readonly hung = new Set<NodeId>();
  /** For a test that puts a broker on each node. */
  standbyReportOf = (_nodeId: NodeId): StandbyReport | null => null;
  timeOf = (_node: RunningNode, clock: Clock): LeaderTime => new LeaderTime(clock);

  /** No node runs yet. */
  constructor(options: GroupOptions = {}) {
    this.group = new ReplicaGroup({ servedLevelMinOf: () => SERVED_LEVEL_MIN, ...options });
  }

  static async started(
    options: GroupOptions = {},
    prepare: (admins: AdminGroup) => void = () => {},
  ): Promise<AdminGroup> {
    const admins = new AdminGroup(options);
    for (const nodeId of admins.group.nodeIds) await admins.group.start(nodeId);
    prepare(admins);
    for (const node of admins.group.running.values()) admins.attach(node);
    await admins.group.createTopic();
    await admins.group.pinned();
    return admins;
  }

  attach(node: RunningNode): void {
    const { nodeId, replica } = node;
    const room = (): RoomReport => {
      const freeBytes = this.freeBytes.get(nodeId) ?? 100 * GIB;
      return { level: 'ok', totalBytes: 200 * GIB, freeBytes, reserveBytes: GIB };
    };
    const clock = new SettableClock(this.group.clock, () => this.clockAheadMs.get(nodeId) ?? 0);
    let drawn = 0;
    const own = () => this.means.get(nodeId) ?? LAX;
    const security = new NodeSecurity({ own, isRequiring: this.isRequiring });
    if (this.noted !== null) security.learn(this.noted);
    security.follow(replica);
    this.securities.set(nodeId, security);
    const admin = new Admin({
      replica,
      security: () => security.report(),
      featureLevelMax: this.featureLevelMax,
      onOlderMember: (older) => void node.failures.push(new Error(olderMemberText(older))),
      clock,
      time: this.timeOf(node, clock),
      transport: this.#transportOf(nodeId),
      founders: this.group.nodeIds.map((id) => ({ nodeId: id, raftAddress: addressOf(id) })),
      facts: () => ({ ...FACTS, departure: departureOf(replica), ...this.facts.get(nodeId) }),
      diskRoom: room,
      tasks: TASKS,
      ...(this.brokerGroups !== null && { brokerGroups: this.brokerGroups }),
      standbyReport: () => this.standbyReportOf(nodeId),
      capacityUsage: () => this.capacityUsage,
      mixedSubscriptions: () => this.mixedSubscriptions,
      fullGroups: () => this.fullGroups,
      sharedClientIds: () => this.sharedClientIds,
      randomBytes: (count) => new Uint8Array(count).fill(++drawn),
    });
    this.admins.set(nodeId, admin);
  }

  /** A new process that was let in: an empty directory that knows the founders. */
  async startJoiner(nodeId: NodeId): Promise<void> {
    this.attach(await this.group.startJoiner(nodeId));
  }

  async stop(nodeId: NodeId): Promise<void> {
    this.admins.get(nodeId)?.close();
    this.admins.delete(nodeId);
    await this.group.stop(nodeId);
  }

  /** As a power cut does it: what is not durable is lost, and nobody is told. */
  async kill(nodeId: NodeId): Promise<void> {
    this.admins.get(nodeId)?.close();
    this.admins.delete(nodeId);
    await this.group.kill(nodeId);
  }

  async start(nodeId: NodeId): Promise<void> {
    this.attach(await this.group.start(nodeId));
  }

  async stopAll(): Promise<void> {
    for (const admin of this.admins.values()) admin.close();
    await this.group.pass(500);
    await this.group.stopAll();
  }

  /** Asks a node that runs, any of them. */
  async call(
    request: AdminRequest,
    options: Partial<ChangeOptions> = {},
    more: { at?: NodeId; stale?: boolean; remainingMs?: number } = {},
  ): Promise<AdminReply> {
    const at = more.at ?? [...this.admins.keys()][0]!; // somebody runs
    const admin = this.admins.get(at);
    assert.ok(admin, `${at} runs`);
    const call: AdminCall = {
      remainingMs: more.remainingMs ?? CALL_MS,
      hops: 0,
      stale: more.stale ?? false,
      request,
      options: { ...NO_OPTIONS, actor: 'alice', ...options },
    };
    return this.group.outcomeOf(admin.answer(call, new AbortController().signal));
  }

  async ask(...args: Parameters<AdminGroup['call']>): Promise<AdminResponse> {
    const reply = await this.call(...args);
    assert.equal(reply.kind, 'answer', JSON.stringify(reply));
    assert.ok(reply.kind === 'answer');
    return reply.response;
  }

  async change(...args: Parameters<AdminGroup['call']>): Promise<ChangedResponse> {
    const response = await this.ask(...args);
    assert.ok(response.kind === 'changed', JSON.stringify(response));
    return response;
  }

  /** The ids of the checks that failed. */
  async refused(...args: Parameters<AdminGroup['call']>): Promise<readonly Check['id'][]> {
    const response = await this.ask(...args);
    assert.ok(response.kind === 'refused', JSON.stringify(response));
    const failed = response.checks.filter(({ verdict }) => verdict === 'failed');
    assert.ok(failed.length > 0, 'a refusal has reasons');
    for (const { observed, limit, remedy } of failed) assert.ok(observed && limit && remedy);
    return failed.map(({ id }) => id).sort();
  }

  /** The process of a ticket joins and starts. */
  async join(ticket: JoinTicket): Promise<void> {
    const { nodeId, raftAddress, token } = ticket;
    await this.ask({
      kind: 'join',
      token,
      nodeId,
      raftAddress,
      storeUuid: `store-${nodeId}`,
      clusterId: 'c',
      groupId: 'g',
      diskFreeBytes: 100 * GIB,
      ...locationOf(this.facts.get(nodeId) ?? {}),
    });
    await this.startJoiner(nodeId);
  }

  /** As `--wait` does. */
  async wait(...args: Parameters<AdminGroup['call']>): Promise<ChangedResponse> {
    for (let tries = 0; tries < 100; tries++) {
      const response = await this.change(...args);
      if (response.state !== 'pending') return response;
      await this.group.pass(500);
    }
    return assert.fail('it never ends');
  }

  async caughtUp(nodeId: NodeId): Promise<void> {
    await this.group.until(`${nodeId} has caught up`, () => {
      const peer = this.group.serving?.replica.status().peers.find((one) => one.nodeId === nodeId);
      return peer?.isActive === true && peer.lagBytes === 0;
    });
  }

  /** Bytes go through the codec, as they do on the wire. */
  #transportOf(from: NodeId): AdminTransport {
    return {
      call: async (address, call, signal) => {
        const to = [...this.admins.keys()].find((nodeId) => addressOf(nodeId) === address);
        const admin = to === undefined ? undefined : this.admins.get(to);
        const isCut = to !== undefined && this.group.network.isCut(from, to);
        const isHung = to !== undefined && this.hung.has(to);
        if (isHung) await once(signal, 'abort');
        if (admin === undefined || isCut || isHung || this.areCallsLost) {
          throw new BrokerCallFailure('unreachable', `${address} did not answer: nobody is there`);
        }
        const asked = ADMIN_CALLS.decodeCall(ADMIN_CALLS.encodeCall(call));
        return ADMIN_CALLS.decodeReply(ADMIN_CALLS.encodeReply(await admin.answer(asked, signal)));
      },
      close: () => {},
    };
  }
}
