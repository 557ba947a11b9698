/**
 * Classic consumers that divide the queues and keep their offsets in memory: `DefaultMQPushConsumer` with a concurrent or an
 * orderly listener or as a broadcaster, and `DefaultLitePullConsumer`.
 */
import {
  RESPONSE_CODE as CODE,
  REQUEST_CODE as REQUEST,
} from '../../../src/protocol/remoting/codes.ts';
import { PULL_FLAG } from '../../../src/protocol/remoting/requests.ts';
import { BROKER_NAME } from '../world/broker-node.ts';
import type { Link } from '../world/link.ts';
import { type Member, notePoll } from './application.ts';
import { ClassicListener, type Received, SUBSCRIPTION_VERSION } from './classic-listener.ts';
import { isRetry, recordsIn } from './classic-message.ts';
import { consumeConcurrently, consumeInOrder } from './classic-retrying.ts';
import { jsonOf } from './classic-wire.ts';

export type PullStyle = 'concurrent' | 'orderly' | 'broadcasting' | 'litePull';

const REBALANCE_MS = 20_000;
const PERSIST_MS = 5_000;
const SUSPEND_MS = 15_000;
const PULL_MS = 30_000;
const FAILURE_PAUSE_MS = 3_000;
/** Into the calm, until the last faults are over. */
const REPEATING_MS = 40_000;
const MOVE_PAUSE_MS = 2_000;
/** So that a short backlog takes several pulls. */
const SMALL_BATCH = 1;
const BACKLOG_PAUSE_MS_MAX = 12_000;

interface Queue {
  readonly topic: string;
  readonly queueId: number;
  /** Of the next pull. */
  next: number;
  /** Offsets that were pulled and are not consumed. */
  readonly open: Set<number>;
  /** The end of the work on the messages so far, where they are consumed in order. */
  work: Promise<void>;
  isDropped: boolean;
  saved?: number;
  /** On which a leader last answered a pull. */
  link?: Link | null;
}

export class ClassicPulling {
  readonly #member: Member;
  readonly #style: PullStyle;
  readonly #listener: ClassicListener;
  readonly #queues = new Map<string, Queue>();
  /** Queues whose last answer named a slave. The client keeps this when it drops a queue. */
  readonly #atSlave = new Set<string>();
  #rebalancing = Promise.resolve();
  /** A rebalance is still to begin. */
  #isAwaited = false;

  constructor(member: Member, style: PullStyle) {
    this.#member = member;
    this.#style = style;
    const type = style === 'litePull' ? 'CONSUME_ACTIVELY' : 'CONSUME_PASSIVELY';
    this.#listener = new ClassicListener(member, type);
    const { program } = member;
    this.#listener.wire.handlers.set(REQUEST.notifyConsumerIdsChanged, () => this.#rebalanceSoon());
    program.after(100, () => program.every(REBALANCE_MS, async () => this.#rebalanceSoon()));
    program.every(PERSIST_MS, async () => {
      for (const queue of this.#queues.values()) {
        // The real client repeats an unchanged offset for ever. That matters only while decisions are made.
        if (
          program.nowMs < program.world.calmMs + REPEATING_MS ||
          queue.saved !== consumedOf(queue)
        )
          this.#persist(queue);
      }
    });
  }

  #rebalanceSoon(): void {
    if (this.#isAwaited) return;
    this.#isAwaited = true;
    this.#rebalancing = this.#rebalancing.then(() => {
      this.#isAwaited = false;
      return this.#rebalance();
    });
    this.#member.program.world.spawn(() => this.#rebalancing);
  }

  async #rebalance(): Promise<void> {
    const { program, reader } = this.#member;
    const { topics, wire } = this.#listener;
    let clientIds: readonly string[] | undefined = [program.clientId];
    if (!reader.isBroadcasting) {
      const answer = await wire.ask(REQUEST.getConsumerList, { consumerGroup: reader.group });
      clientIds = jsonOf<{ consumerIdList: string[] }>(answer)?.consumerIdList;
    }
    if (clientIds === undefined) return;
    const [own, memberCount] = [clientIds.indexOf(program.clientId), clientIds.length];
    const wanted = topics.flatMap((topic) =>
      Array.from({ length: wire.queueCount(topic) }, (_, queueId) => ({ topic, queueId })).filter(
        ({ queueId }) => queueId % memberCount === own,
      ),
    );
    for (const [key, queue] of this.#queues) {
      if (!wanted.some((each) => keyOf(each) === key)) this.#drop(queue);
    }
    for (const { topic, queueId } of wanted) await this.#take(topic, queueId);
  }

  async #take(topic: string, queueId: number): Promise<void> {
    const key = keyOf({ topic, queueId });
    const isLocked = await this.#lock(REQUEST.lockQueues, topic, queueId);
    if (!isLocked || this.#queues.has(key)) return;
    const next = await this.#savedOffset(topic, queueId);
    if (next === null) return;
    const queue: Queue = {
      topic,
      queueId,
      next,
      open: new Set<number>(),
      work: Promise.resolve(),
      isDropped: false,
    };
    this.#queues.set(key, queue);
    const { program } = this.#member;
    const { random } = program.world;
    program.world.spawn(async () => {
      while (!queue.isDropped) {
        if (!(await this.#pull(queue))) await program.sleep(FAILURE_PAUSE_MS);
        else if (this.#fallsBehind()) await program.sleep(random.below(BACKLOG_PAUSE_MS_MAX));
      }
    });
  }

  /** The client pauses a queue while its application is slow. Only a backlog is read at a follower. */
  #fallsBehind(): boolean {
    const { program, reader } = this.#member;
    const { has, isCalm, random } = program.world;
    return has('follower reads') && !isCalm && !reader.isBroadcasting && random.chance(1, 2);
  }

  #drop(queue: Queue): void {
    this.#persist(queue);
    queue.isDropped = true;
    this.#queues.delete(keyOf(queue));
    void this.#lock(REQUEST.unlockQueues, queue.topic, queue.queueId);
  }

  async #lock(code: number, topic: string, queueId: number): Promise<boolean> {
    if (this.#style !== 'orderly') return true;
    const { program, reader } = this.#member;
    const mqSet = [{ brokerName: BROKER_NAME, topic, queueId }];
    const body = { consumerGroup: reader.group, clientId: program.clientId, mqSet };
    const answer = await this.#listener.wire.ask(code, {}, { body, timeoutMs: 1_000 });
    return (
      code === REQUEST.lockQueues &&
      jsonOf<{ lockOKMQSet: [] }>(answer)?.lockOKMQSet.length !== 0 &&
      answer?.code === 0
    );
  }

  async #savedOffset(topic: string, queueId: number): Promise<number | null> {
    const { localOffsets, reader } = this.#member;
    if (reader.isBroadcasting) return localOffsets.get(keyOf({ topic, queueId })) ?? 0;
    const fields = { consumerGroup: reader.group, topic, queueId };
    const answer = await this.#listener.wire.ask(REQUEST.queryConsumerOffset, fields);
    if (answer === null) return null;
    return answer.code === CODE.success ? Number(answer.fields.get('offset')) : 0;
  }

  #persist(queue: Queue): void {
    const { localOffsets, reader } = this.#member;
    const { topic, queueId } = queue;
    const commitOffset = consumedOf(queue);
    const fields = { consumerGroup: reader.group, topic, queueId, commitOffset };
    queue.saved = commitOffset;
    if (reader.isBroadcasting) localOffsets.set(keyOf(queue), commitOffset);
    else void this.#listener.wire.ask(REQUEST.updateConsumerOffset, fields, { timeoutMs: 0 });
  }

  /** @returns false: it failed */
  async #pull(queue: Queue): Promise<boolean> {
    const { filter, program, reader } = this.#member;
    const { topic, queueId } = queue;
    if (reader.isBroadcasting) this.#forgetFormerOffset(queue);
    const isLite = this.#style === 'litePull';
    const { wire } = this.#listener;
    const { brokers, has } = program.world;
    const isAtSlave = this.#atSlave.has(keyOf(queue));
    const to = isAtSlave ? wire.relay : wire.master;
    const commitOffset = reader.isBroadcasting || isLite || isAtSlave ? 0 : consumedOf(queue);
    const flags = isLite ? PULL_FLAG.subscription : commitOffset > 0 ? PULL_FLAG.commitOffset : 0;
    const fields = {
      consumerGroup: reader.group,
      topic,
      queueId,
      queueOffset: queue.next,
      maxMsgNums: has('follower reads') ? SMALL_BATCH : 32,
      sysFlag: PULL_FLAG.suspend | flags,
      commitOffset,
      suspendTimeoutMillis: SUSPEND_MS,
      subVersion: SUBSCRIPTION_VERSION,
      expressionType: isRetry(queue) ? 'TAG' : filter.type,
      ...(isLite && { subscription: filter.expression }),
    };
    const askedMs = program.nowMs;
    const code = isLite ? REQUEST.litePullMessage : REQUEST.pullMessage;
    const wasLagging = brokers.lagging?.node.nodeId === to;
    const answer = await wire.ask(code, fields, { to, timeoutMs: PULL_MS });
    const next = answer?.fields.get('nextBeginOffset');
    if (answer === null || next === undefined || queue.isDropped) return false;
    queue.next = Number(next);
    if (answer.fields.get('suggestWhichBrokerId') === '0') this.#atSlave.delete(keyOf(queue));
    else this.#atSlave.add(keyOf(queue));
    const isStale = wasLagging || brokers.lagging?.node.nodeId === to;
    const isFromLeader = !isStale && (answer.code === CODE.success || brokers.leader !== null);
    if (isFromLeader) queue.link = this.#listener.wire.linkToMaster;
    if (isFromLeader && fields.queueOffset <= Number(answer.fields.get('minOffset')))
      this.#member.rewoundMs.set(keyOf(queue), program.nowMs);
    if (answer.code === CODE.pullOffsetMoved) {
      program.world.saw('offset moved');
      program.world.ledger.tell(
        null,
        `${reader.name} is moved in ${keyOf(queue)} from ${fields.queueOffset} to ${next}`,
      );
      queue.open.clear();
      this.#drop(queue);
      program.after(MOVE_PAUSE_MS, () => this.#rebalanceSoon());
      return true;
    }
    if (isFromLeader) notePoll(this.#member, topic, askedMs);
    for (const received of this.#listener.receive(recordsIn(answer.body), askedMs)) {
      queue.open.add(received.record.queueOffset);
      const before = this.#style === 'orderly' ? queue.work : null;
      queue.work = Promise.resolve(before).then(() => this.#consume(queue, received));
      const { work } = queue;
      program.world.spawn(() => work);
    }
    return true;
  }

  /**
   * Only a connection shows the broker that an offset of a broadcasting member belongs to a deleted topic
   * (docs/operations/topics.md). On a new one the application has to drop that offset itself.
   */
  #forgetFormerOffset(queue: Queue): void {
    const { program, rewoundMs } = this.#member;
    const link = this.#listener.wire.linkToMaster;
    if (link !== null && link === queue.link) return;
    const sinceMs = rewoundMs.get(keyOf(queue)) ?? 0;
    const isFormer = program.world.ledger.decisions.some(
      (each) =>
        each.kind === 'topicDeletion' && each.topic === queue.topic && each.untilMs >= sinceMs,
    );
    if (isFormer) queue.next = 0;
  }

  async #consume(queue: Queue, received: Received): Promise<void> {
    const isDropped = () => queue.isDropped;
    if (this.#style === 'orderly') await consumeInOrder(this.#listener, received, isDropped);
    else if (this.#style === 'concurrent')
      await consumeConcurrently(this.#listener, received, isDropped);
    else await this.#listener.consume(received, false);
    queue.open.delete(received.record.queueOffset);
  }
}

function consumedOf({ next, open }: Queue): number {
  return Math.min(next, ...open);
}

function keyOf({ topic, queueId }: Pick<Queue, 'topic' | 'queueId'>): string {
  return `${topic}/${queueId}`;
}
