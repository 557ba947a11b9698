/** Several broker groups of one node each, with their gateways, on one clock. Calls between them are encoded and decoded. */

import type { TestContext } from 'node:test';
import { Term } from '../../src/base/units.ts';
import { ClusterGateway } from '../../src/broker/cluster/cluster-gateway.ts';
import { WholeCluster } from '../../src/broker/cluster/whole-cluster.ts';
import {
  type AnswerTo,
  ask,
  BrokerError,
  type BrokerRequest,
  type CallContext,
  errorOfFailure,
  type OutgoingMessage,
  type SendReceipt,
} from '../../src/broker/common/broker-api.ts';
import { type BrokerGroups, NO_BROKER_GROUPS } from '../../src/broker/common/broker-groups.ts';
import { NEVER } from '../../src/broker/common/call-scope.ts';
import { BROKER_CALLS, checkedAnswer } from '../../src/protocol/requests/broker-requests.ts';
import type { HandOver, TopicPlacement } from '../../src/protocol/requests/placement.ts';
import { type Command, encodeCommandRecord } from '../../src/store/state/features/commands.ts';
import { isLost } from '../../src/store/state/features/placement/lost-groups.ts';
import { ManualClock } from '../memory/manual-clock.ts';
import { type Fixture, openBroker, outgoing, TOPIC } from './broker-fixture.ts';

const CALL_MS = 30_000;

export interface BrokerGroup extends Fixture {
  readonly groupId: string;
  /** What the front of this node calls. */
  readonly gateway: ClusterGateway;
  /** Asks a named broker group. */
  readonly cluster: BrokerGroups;
  /** Calls from other broker groups fail at once with `timeout`. */
  isSilent: boolean;
  /** As a client of this node: the request is routed. */
  call<R extends BrokerRequest>(request: R): Promise<AnswerTo<R>>;
  /** A routed send. `send` goes straight to this group's leader. */
  produce(...messages: readonly Partial<OutgoingMessage>[]): Promise<readonly SendReceipt[]>;
  /** Writes the commands to this group's log, in one entry. */
  commit(...commands: readonly Command[]): Promise<void>;
}

export interface GroupCall {
  readonly from: string;
  readonly to: string;
  readonly request: BrokerRequest;
}

/** The steps of a move, in their order. */
export interface Move {
  seal(): Promise<void>;
  adopt(): Promise<void>;
  /** @param at the broker groups that learn of it; default: all */
  publish(at?: readonly BrokerGroup[]): Promise<void>;
}

type BrokerSettings = NonNullable<Parameters<typeof openBroker>[0]>;

export class Groups {
  readonly clock = new ManualClock();
  readonly all: BrokerGroup[] = [];
  /** Every call from one broker group to another. */
  readonly calls: GroupCall[] = [];
  /** Runs around each of them: it can delay, repeat or lose the call or its answer. */
  intercept: <A>(call: GroupCall, pass: () => Promise<A>) => Promise<A> = (_, pass) => pass();
  /** Stands in for the catalogue. */
  readonly #placements = new Map<string, TopicPlacement>();

  named(groupId: string): BrokerGroup {
    const group = this.all.find((each) => each.groupId === groupId);
    if (group === undefined) throw new BrokerError('timeout', `No broker group ${groupId}.`);
    return group;
  }

  async add(t: TestContext, groupId: string, settings: BrokerSettings = {}): Promise<BrokerGroup> {
    const { clock } = this;
    const others = this.#othersOf(groupId);
    let cluster = NO_BROKER_GROUPS;
    const brokerGroups = () => cluster;
    const fixture = await openBroker({ ...settings, clock, groupId, brokerGroups });
    const own = fixture.ownGateway;
    cluster = new WholeCluster({ gateway: own, groupId, others, clock });
    const gateway = new ClusterGateway({ own, groupId, others, clock });
    t.after(() => {
      gateway.close();
      fixture.broker.close();
    });
    const call: BrokerGroup['call'] = (request) =>
      ask(gateway, request, {
        deadlineAtMonotonicMs: clock.monotonicMs() + CALL_MS,
        signal: NEVER,
      });
    const group: BrokerGroup = {
      ...fixture,
      groupId,
      gateway,
      cluster,
      isSilent: false,
      call,
      produce: async (...messages) =>
        (await call({ kind: 'send', messages: messages.map(outgoing), clientId: 'p1' })).receipts,
      commit: async (...commands) => {
        const records = Buffer.concat(commands.map((each) => encodeCommandRecord(each)));
        await fixture.replica.propose({ records, messageRecordAt: [] });
      },
    };
    this.all.push(group);
    return group;
  }

  /** @param owners one for each queue */
  async createFixed(owners: readonly BrokerGroup[], topic = TOPIC): Promise<void> {
    await this.createSpread(owners.length, topic);
    await this.place(topic, {
      fixedCount: owners.length,
      home: owners[0]?.groupId ?? '',
      spans: owners.map(({ groupId }, queueId) => ({
        queueId,
        epoch: 0,
        brokerGroup: groupId,
        first: 0,
      })),
    });
  }

  async createSpread(queueCount: number, topic = TOPIC): Promise<void> {
    for (const group of this.all) {
      await group.serve({ kind: 'topicPut', topic, queueCount }, 'topicPut');
    }
  }

  placementOf(topic: string): TopicPlacement {
    const spread = { fixedCount: 0, orderedCount: 0, home: '', spans: [], closed: [], stopped: [] };
    return this.#placements.get(topic) ?? { topic, topicId: `${topic}.1`, ...spread };
  }

  /** Changes the placement. @param at the broker groups that learn of it */
  async place(topic: string, change: Partial<TopicPlacement>, at = this.all): Promise<void> {
    const placement = { ...this.placementOf(topic), ...change };
    this.#placements.set(topic, placement);
    for (const group of at) {
      await group.commit({ kind: 'placementPut', ...placement, here: group.groupId });
    }
  }

  async move(queueId: number, to: BrokerGroup, topic = TOPIC): Promise<void> {
    const move = this.planMove(queueId, to, topic);
    await move.seal();
    await move.adopt();
    await move.publish();
  }

  planMove(queueId: number, to: BrokerGroup, topic = TOPIC): Move {
    const { topicId, spans } = this.placementOf(topic);
    const last = spans.findLast((span) => span.queueId === queueId);
    if (last === undefined) throw new Error(`Topic ${topic} has no fixed queue ${queueId}`);
    const { brokerGroup: from, epoch } = last;
    let handOvers: readonly HandOver[] = [];
    return {
      seal: async () => {
        const queues = [{ queueId, epoch }];
        const seal = { kind: 'queueSeal', topic, topicId, queues, to: to.groupId } as const;
        ({ handOvers } = await this.named(from).serve(seal, 'queuesSealed'));
      },
      adopt: async () => {
        await to.serve({ kind: 'queueAdopt', topic, topicId, handOvers, from }, 'queuesAdopted');
      },
      publish: (at = this.all) => {
        const known = this.placementOf(topic).spans.filter(
          (span) => span.queueId !== queueId || span.epoch !== epoch + 1,
        );
        const begun = handOvers.map((each) => ({ ...each, brokerGroup: to.groupId }));
        const all = [...known, ...begun].sort((a, b) => a.queueId - b.queueId || a.epoch - b.epoch);
        return this.place(topic, { spans: all }, [...at]);
      },
    };
  }

  #othersOf(groupId: string) {
    const isLostAt = (name: string) =>
      this.all.some((own) => own.groupId === groupId && isLost(own.replica.state.tables, name));
    const groups = () =>
      this.all.filter((each) => each.groupId !== groupId && !isLostAt(each.groupId));
    return {
      get names() {
        return groups()
          .map((each) => each.groupId)
          .sort();
      },
      isKnown: true,
      ask: <R extends BrokerRequest>(to: string, request: R, context: CallContext) => {
        const call = { from: groupId, to, request };
        this.calls.push(call);
        return this.intercept(call, () => this.#deliver(to, request, context));
      },
      routes: (topic: string) =>
        Promise.all(
          groups().map(async ({ groupId: group, isSilent, ownGateway }) => {
            const known = isSilent ? null : ownGateway.local.topic(topic);
            return { group, topic: known, nodes: [], hasLeader: !isSilent };
          }),
        ),
      refresh: async () => true,
      forget: () => undefined,
      close: () => undefined,
    };
  }

  async #deliver<R extends BrokerRequest>(
    to: string,
    request: R,
    { deadlineAtMonotonicMs, signal }: CallContext,
  ): Promise<AnswerTo<R>> {
    const { gateway, isSilent } = this.named(to);
    if (isSilent) throw new BrokerError('timeout', `Broker group ${to} does not answer.`);
    const remainingMs = Math.ceil(Math.max(0, deadlineAtMonotonicMs - this.clock.monotonicMs()));
    const call = { remainingMs, hops: 0, leaderTerm: Term(0), retried: false, group: to, request };
    const sent = BROKER_CALLS.decodeCall(BROKER_CALLS.encodeCall(call));
    const reply = BROKER_CALLS.decodeReply(
      BROKER_CALLS.encodeReply(await gateway.answer(sent, signal)),
    );
    if (reply.kind === 'failure') throw errorOfFailure(reply);
    if (reply.kind === 'notLeader')
      throw new BrokerError('timeout', 'The broker group has no leader.');
    return checkedAnswer(request, reply.response);
  }
}

/** Three broker groups: `broker-a`, `broker-b` and `broker-c`. */
export async function openGroups(t: TestContext, settings: BrokerSettings = {}) {
  const groups = new Groups();
  const a = await groups.add(t, 'broker-a', settings);
  const b = await groups.add(t, 'broker-b', settings);
  const c = await groups.add(t, 'broker-c', settings);
  return { groups, clock: groups.clock, a, b, c };
}
