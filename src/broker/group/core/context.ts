/** What the services of one broker group share on one node. Created once, by the broker. */

import type { Clock } from '../../../io/clock.ts';
import type { CatalogueStandingRequest } from '../../../protocol/requests/catalogue.ts';
import type { Replica } from '../../../replica/replica.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';
import type { AnswerTo, LiveNode } from '../../common/broker-api.ts';
import type { BrokerGroups } from '../../common/broker-groups.ts';
import type { BrokerCounters } from '../../common/counters.ts';
import type { AskFront } from '../../common/front-requests.ts';
import type { ReadableBodies } from '../../common/readable-bodies.ts';
import type { ClientTable } from './consume/clients.ts';
import type { LiveFilters } from './consume/live-filters.ts';
import type { Subscribers } from './consume/subscribers.ts';
import type { Subscriptions } from './consume/subscriptions.ts';
import type { Takeovers } from './consume/takeovers.ts';
import type { DiskSpaceGate } from './leader/disk-space-gate.ts';
import type { GroupNodes } from './leader/group-nodes.ts';
import type { LeaderTime } from './leader/leader-time.ts';
import type { MessageLocks } from './leader/message-locks.ts';
import type { PositionLanes } from './leader/position-lanes.ts';
import type { Proposer } from './leader/proposer.ts';
import type { QueueAppender } from './leader/queue-appender.ts';
import type { QueueFence } from './leader/queue-fence.ts';
import type { LimitsInForce } from './limits-in-force.ts';
import type { Capacity } from './metadata/capacity.ts';
import type { GroupUses } from './metadata/group-uses.ts';
import type { Metadata } from './metadata/metadata.ts';
import type { Settings } from './metadata/settings.ts';
import type { StandbyLag } from './standby/standby-lag.ts';

export interface GroupContext extends LimitsInForce, WaitingConsumers {
  readonly replica: Replica;
  /** The name of this broker group. */
  readonly groupId: string;
  /** The `ip:port` written into stored messages. */
  readonly storeHost: string;
  readonly state: DerivedState;
  /** The bound for one step of a purge or deletion (leader/stepwise-removal.ts). */
  readonly entryWorkMax: number;
  /** See `CONSUME_LIMITS`. */
  readonly inFlightCountMax: number;
  readonly settings: Settings;
  readonly clock: Clock;
  readonly time: LeaderTime;
  readonly proposer: Proposer;
  readonly appender: QueueAppender;
  readonly fence: QueueFence;
  readonly metadata: Metadata;
  readonly capacity: Capacity;
  readonly uses: GroupUses;
  readonly gate: DiskSpaceGate;
  readonly standbys: StandbyLag;
  readonly locks: MessageLocks;
  readonly positions: PositionLanes;
  readonly clients: ClientTable;
  readonly subscribers: Subscribers;
  readonly subscriptions: Subscriptions;
  readonly filters: LiveFilters;
  readonly takeovers: Takeovers;
  readonly nodes: GroupNodes;
  readonly askFront: AskFront;
  /** The group was restored into its cluster, and must not act on its spans or its catalogue yet (rejoin/rejoin.ts). */
  readonly awaitsRejoin: () => boolean;
  /** A function, because the gateway to other broker groups is made after the broker. */
  readonly brokerGroups: () => BrokerGroups;
  readonly catalogue: CatalogueAccess;
  readonly bodies: ReadableBodies;
  readonly counters: BrokerCounters;
  /** The nodes of this broker group that accept clients. */
  readonly liveNodes: () => readonly LiveNode[];
}

/** The cluster's one catalogue, as other services use it (catalogue/). */
export interface CatalogueAccess {
  /** The broker group that has the catalogue; null: this group knows of none. */
  readonly home: string | null;
  readonly isHere: boolean;
  /** Founds the catalogue in a group that is alone. @throws BrokerError unless this group has the catalogue afterwards */
  requireHere(): Promise<void>;
  /** @throws BrokerError if another broker group has a catalogue too */
  requireSole(): Promise<void>;
  /** Resolves when the broker group has every change so far. @throws BrokerError */
  reached(brokerGroup: string): Promise<void>;
  /** Brings in a topic that a client has created. Every broker group must answer. @throws BrokerError */
  enterTopic(topic: string): Promise<void>;
  /** Gives this group a topic that a client has created in others only. It is closed here. @throws BrokerError */
  learnTopic(topic: string): Promise<void>;
  /** If the catalogue's group is lost, copies nothing more from it. @param successor has it now; empty: none yet */
  leaveLostHome(successor: string): Promise<void>;
  /** Makes this group's copy the catalogue, after the catalogue's group was lost. */
  takeOver(): Promise<void>;
  /**
   * Brings a restored group's catalogue, or its copy, up to date.
   * @param standings those of all other broker groups @returns sentences for the operator @throws BrokerError
   */
  recover(
    standings: ReadonlyMap<string, AnswerTo<CatalogueStandingRequest>>,
  ): Promise<readonly string[]>;
}

/** Lets any service reach the waiting polls and pulls without depending on pop/ and pull/. */
export interface WaitingConsumers {
  /** Wakes the consumer group's polls on the topic: a message may have become deliverable. */
  readonly wake: (group: string, topic: string) => void;
  readonly wakePulls: (topic: string) => void;
  /** Wakes all polls and pulls on the topic. */
  readonly wakeTopic: (topic: string) => void;
  /** Fails the waiting polls of a topic that has lost its read permission. */
  readonly refusePolls: (topic: string) => void;
  /** Moves the consumer group past the unread messages in a home of lite topics, delivering none. */
  readonly passAll: (group: string, home: string) => Promise<void>;
  /** Client ids of the consumer group's current consumers. */
  readonly consumersOf: (group: string) => readonly string[];
}

/** Timed work that runs only while this node leads. */
export interface LeaderTask {
  start(): void;
  /** Idempotent, and may be called before `start`. */
  stop(): void;
}

/** Retired broker groups are left out. */
export function otherBrokerGroups({ brokerGroups, groupId, state }: GroupContext) {
  const isServing = (name: string) => !state.listedGroup(name)?.heir;
  return brokerGroups().groups.filter((name) => name !== groupId && isServing(name));
}
