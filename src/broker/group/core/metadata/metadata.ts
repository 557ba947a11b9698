/**
 * Creates topics and consumer groups: on request, on a first send or poll, or for a dead letter. Creation goes through
 * the log before first use, and concurrent requests for one name share one creation.
 */

import { assert } from '../../../../base/assert.ts';
import type { Term } from '../../../../base/units.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { MESSAGE_TYPES } from '../../../../protocol/message/message-types.ts';
import { isBuiltIn, isBundleTopic } from '../../../../protocol/reserved-topics.ts';
import type {
  DerivedState,
  GroupConfig,
  TopicConfig,
} from '../../../../store/state/derived-state.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import type { BrokerError } from '../../../common/broker-api.ts';
import {
  CAPACITY,
  DEFAULT_MAX_ATTEMPTS,
  DEFAULT_QUEUE_COUNT,
  METADATA_LIMITS,
} from '../../../common/limits/metadata.ts';
import {
  isReservedKind,
  liteHomeOf,
  retryTopicOf,
  topicOfLiteHome,
} from '../../../common/names.ts';
import type { DiskSpaceGate } from '../leader/disk-space-gate.ts';
import type { LeaderTime } from '../leader/leader-time.ts';
import { liteHomeKey, type MessageLocks } from '../leader/message-locks.ts';
import { commandRecord, FeatureNotYet, type Proposer } from '../leader/proposer.ts';
import { ReservedNames } from '../leader/reserved-names.ts';
import type { Capacity } from './capacity.ts';
import type { GroupUses } from './group-uses.ts';
import type { OrderElection } from './order-election.ts';
import type { Settings } from './settings.ts';
import { keepingCommands } from './topic-settings.ts';

/** RocketMQ permission bits. */
export const PERMISSION = { read: 4, write: 2 } as const;
/** Written into each `topicPut` but ignored there: `topicTypesPut` sets the accepted types. */
const FIRST_TYPES: readonly number[] = [MESSAGE_TYPES.normal];

export interface MetadataOptions {
  readonly state: DerivedState;
  readonly proposer: Proposer;
  readonly time: LeaderTime;
  readonly gate: DiskSpaceGate;
  readonly capacity: Capacity;
  readonly uses: GroupUses;
  readonly locks: MessageLocks;
  readonly settings: Settings;
  readonly election: OrderElection;
}

/** Invariant: at most one creation is in flight per kind and name. */
export class Metadata {
  readonly election: OrderElection;
  readonly #state: DerivedState;
  readonly #proposer: Proposer;
  readonly #time: LeaderTime;
  readonly #gate: DiskSpaceGate;
  readonly #capacity: Capacity;
  readonly #uses: GroupUses;
  readonly #locks: MessageLocks;
  readonly #settings: Settings;
  /** Creations in progress, keyed by a letter for their kind and the name. */
  readonly #creating = new Map<string, Promise<void>>();
  readonly #reserved: ReservedNames;
  #endReservation: ((topic: string) => Promise<void>) | null = null;
  #beforeFirst: (() => Promise<void>) | null = null;

  constructor(options: MetadataOptions) {
    this.election = options.election;
    this.#state = options.state;
    this.#proposer = options.proposer;
    this.#time = options.time;
    this.#gate = options.gate;
    this.#capacity = options.capacity;
    this.#uses = options.uses;
    this.#locks = options.locks;
    this.#settings = options.settings;
    this.#reserved = new ReservedNames(options.state);
  }

  /** While there is no topic or consumer group, `check` runs before a client creates one or a send misses one. It may throw BrokerError. */
  beforeFirstCreation(check: () => Promise<void>): void {
    this.#beforeFirst = check;
  }

  /** `end` runs when a client needs a reserved name, and resolves when the reservation has ended. It may throw BrokerError. */
  onReservedName(end: (topic: string) => Promise<void>): void {
    this.#endReservation = end;
  }

  /** @returns null unless the name is reserved for a new fixed topic */
  reservationEnd(topic: string): Promise<void> | null {
    if (!this.#reserved.has(topic)) return null;
    const end = this.#endReservation;
    assert(end !== null, 'the catalogue ends reservations');
    return this.#createOnce(`r${topic}`, () => end(topic));
  }

  /** @throws BrokerError topicNotFound, unless the topic may be created */
  async topicForSend(topic: string): Promise<TopicConfig> {
    const reserved = this.reservationEnd(topic);
    if (reserved !== null) await reserved;
    const known = this.#state.topic(topic);
    if (known !== null) return known;
    if (!this.createsOnSend(topic)) {
      await this.#checkIfEmpty();
      return this.#createdTopic(topic);
    }
    this.#gate.requireRoom();
    await this.#createOnce(`t${topic}`, (term) =>
      this.#locks.withLock(topic, async () => {
        if (this.#state.topic(topic) === null)
          await this.putTopic(term, topic, DEFAULT_QUEUE_COUNT);
      }),
    );
    return this.#createdTopic(topic);
  }

  /** Whether a send creates the topic if it is missing. */
  createsOnSend(topic: string): boolean {
    const mayCreate = isBuiltIn(topic) || this.#settings.get('auto-create-topics');
    return mayCreate && !isReservedKind(topic);
  }

  /** A dead-letter topic has one queue: dead letters are few, and their order matters more than their spread. */
  deadLetterTopic(topic: string): Promise<TopicConfig> {
    return this.#topicOfOneQueue(topic, CAPACITY.deadLetterTopicsMax);
  }

  async #topicOfOneQueue(topic: string, reserveCount = 0): Promise<TopicConfig> {
    const known = this.#state.topic(topic);
    if (known !== null) return known;
    await this.#createOnce(`t${topic}`, (term) => this.putTopic(term, topic, 1, reserveCount));
    return this.#createdTopic(topic);
  }

  /**
   * Creates the home at the first use of a lite topic. It has one queue, which all its lite topics share.
   * @returns the name of the home
   * @throws BrokerError topicNotFound; busy if another broker group has the topic's ordered messages
   */
  async liteHome(topic: string): Promise<string> {
    const home = liteHomeOf(topic);
    if (this.#state.topic(home) !== null) return home;
    const put = (term: Term) =>
      this.#locks.withLock(liteHomeKey(topic), async () => {
        if (this.#state.topic(topic) === null) throw topicNotFound(topic);
        return this.putTopic(term, home, 1);
      });
    await this.#createOnce(`t${home}`, (term) => this.election.stand(topic, () => put(term), true));
    return this.#createdTopic(home).topic;
  }

  async retryTopic(group: string): Promise<TopicConfig> {
    return this.#topicOfOneQueue(retryTopicOf(group));
  }

  /**
   * Fixes the topic's current queues as those of its message groups.
   * @throws BrokerError topicNotFound; busy if another broker group has the topic's ordered messages
   */
  beginOrder(topic: string): Promise<void> {
    return this.#createOnce(`o${topic}`, (term) =>
      this.election.stand(topic, () => this.#beginOrder(term, topic)),
    );
  }

  async #beginOrder(term: Term, topic: string): Promise<boolean> {
    const result = await this.#proposer.proposeCommand(term, { kind: 'orderBegin', topic });
    assert(result.kind === 'orderBegun', 'the beginning of an order has its own result');
    if (result.queueCount === 0) throw topicNotFound(topic);
    return true;
  }

  /**
   * Gives the topic a queue for the priority.
   * @throws BrokerError topicNotFound, badRequest
   */
  async beginPriority(topic: string, priority: number): Promise<void> {
    const known = this.#state.topic(topic)?.priorityQueues ?? [];
    const { prioritiesMax } = METADATA_LIMITS;
    if (known.length >= prioritiesMax) {
      const lowest = Math.min(...known.map((queue) => queue.priority));
      throw brokerError('tooManyPriorities', { topic, count: known.length, lowest });
    }
    await this.#createOnce(`p${priority} ${topic}`, async (term) => {
      const command = { kind: 'priorityBegin', topic, priority } as const;
      const result = await this.#proposer.proposeCommand(term, command);
      assert(result.kind === 'priorityBegun', 'the beginning of a priority has its own result');
      if (result.queueId === null) throw topicNotFound(topic);
      return true;
    });
  }

  /** Counts as a use of the group, and creates it if necessary. */
  async groupForReceive(group: string): Promise<GroupConfig> {
    const marking = this.#uses.touch(group);
    if (marking !== null) await marking;
    const known = this.#state.group(group);
    if (known !== null) return known;
    await this.#createOnce(`g${group}`, (term) =>
      this.putGroup(term, group, DEFAULT_MAX_ATTEMPTS, true),
    );
    const created = this.#state.group(group);
    assert(created !== null, 'a created group is there');
    return created;
  }

  /** @throws BrokerError forbidden */
  requireNotPaused(group: string): void {
    if (this.#state.group(group)?.isPaused) throw brokerError('groupPaused', { group });
  }

  /** @returns whether the topic is new */
  async putTopic(
    term: Term,
    topic: string,
    queueCount: number,
    reserveCount = 0,
  ): Promise<boolean> {
    const command = this.topicPut(topic, queueCount, undefined, reserveCount);
    if (command === null) return false;
    const name = topicOfLiteHome(topic) ?? topic;
    if (this.#reserved.has(name)) throw brokerError('topicBeingCreated', { topic: name });
    const keeping = keepingCommands(this.#state, this.#settings, topic, undefined);
    return this.#capacity.holding('topics-max', topic, () => this.#put(term, command, ...keeping));
  }

  /**
   * @param wantedPermission absent: an existing topic keeps its own
   * @param reserveCount how far a new topic may exceed `topics-max`
   * @returns null if nothing would change
   */
  topicPut(
    topic: string,
    queueCount: number,
    wantedPermission?: number,
    reserveCount = 0,
  ): Command | null {
    const known = this.#state.topic(topic);
    if (known === null) this.#capacity.requireRoom('topics-max', topic, reserveCount);
    // With a route, clients would send bundles to nodes of 0.6.0 too, which store them as one message.
    if (known === null && isBundleTopic(topic) && this.#state.featureLevel < LEVEL_OF.bundles)
      throw new FeatureNotYet();
    const permission = wantedPermission ?? known?.permission ?? PERMISSION.read | PERMISSION.write;
    if (known !== null && known.queueCount >= queueCount && known.permission === permission) {
      return null;
    }
    const [messageTypes, atMs] = [FIRST_TYPES, this.#time.nowMs()];
    return { kind: 'topicPut', topic, queueCount, permission, messageTypes, atMs };
  }

  /** @returns whether the consumer group is new */
  async putGroup(
    term: Term,
    group: string,
    maxAttempts: number,
    isAutomatic = false,
  ): Promise<boolean> {
    const command = this.groupPut(group, maxAttempts, isAutomatic);
    if (command === null) return false;
    return this.#capacity.holding('consumer-groups-max', group, () => this.#put(term, command));
  }

  /**
   * @param isAutomatic false: the group counts as configured from now on, even with the same settings
   * @returns null if nothing would change
   */
  groupPut(group: string, maxAttempts: number, isAutomatic = false): Command | null {
    const known = this.#state.group(group);
    if (known === null) this.#capacity.requireRoom('consumer-groups-max', group);
    if (known?.maxAttempts === maxAttempts && this.#state.groupUse(group) === null) return null;
    const [fifo, atMs] = [known?.fifo ?? false, this.#time.nowMs()];
    return {
      kind: 'groupPut',
      group,
      maxAttempts,
      fifo,
      atMs,
      ...(isAutomatic && { isAutomatic }),
    };
  }

  async #put(term: Term, ...commands: readonly Command[]): Promise<boolean> {
    const [result] = await this.#proposer.propose(term, commands.map(commandRecord));
    assert(result?.kind === 'topicPut' || result?.kind === 'groupPut', 'a put has its own result');
    return result.created;
  }

  async #createOnce(key: string, create: (term: Term) => Promise<unknown>): Promise<void> {
    const term = this.#proposer.requireTerm();
    const running = this.#creating.get(key);
    if (running !== undefined) return running;
    const check = this.#checkIfEmpty();
    const creation = (check?.then(() => create(term)) ?? create(term)).then(() => {});
    this.#creating.set(key, creation);
    try {
      await creation;
    } finally {
      this.#creating.delete(key);
    }
  }

  #checkIfEmpty(): Promise<void> | undefined {
    const isEmpty = this.#state.topicCount() + this.#state.groupCount() === 0;
    return isEmpty ? this.#beforeFirst?.() : undefined;
  }

  #createdTopic(topic: string): TopicConfig {
    const created = this.#state.topic(topic);
    // A concurrent delete may have followed the put.
    if (created === null) throw topicNotFound(topic);
    return created;
  }
}

export function topicNotFound(topic: string): BrokerError {
  return brokerError('noSuchTopic', { topic });
}

export function topicNotReadable(topic: string): BrokerError {
  return brokerError('topicNotReadable', { topic });
}

export function groupNotFound(group: string): BrokerError {
  return brokerError('noSuchGroup', { group });
}
