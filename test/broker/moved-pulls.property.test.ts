/**
 * One fixed queue moves, is purged and loses retired broker groups, while a consumer group pulls or polls it, restarts
 * and is reset. No message is skipped or overtaken, and no lag is left.
 */
import { deepEqual, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { QueueOffset } from '../../src/base/units.ts';
import {
  BrokerError,
  type BrokerRequest,
  type ResetTarget,
} from '../../src/broker/common/broker-api.ts';
import { ORDER_GATE } from '../../src/broker/common/limits/cluster.ts';
import { PULL_LIMITS } from '../../src/broker/common/limits/pull.ts';
import { decodeMessageRecords } from '../../src/protocol/message/message-record.ts';
import { Prng } from '../prng.ts';
import { GROUP, TOPIC } from './broker-fixture.ts';
import { type BrokerGroup, type Groups, openGroups } from './groups-fixture.ts';
import { finished } from './moved-scene.ts';

const SEED_COUNT = 40;
const STEP_COUNT = 45;
const DRAIN_STEPS_MAX = 150;
const QUEUE = { group: GROUP, topic: TOPIC, queueId: 0 } as const;

class Run {
  readonly story: string[] = [];
  readonly #groups: Groups;
  readonly #random: Prng;
  readonly #home: BrokerGroup;
  #owner: BrokerGroup;
  #staying: readonly BrokerGroup[];
  /** By offset: the broker group that has the message; null once it is gone. */
  readonly #stored: (BrokerGroup | null)[] = [];
  readonly #owed = new Set<number>();
  /** Where the pulling member is; null: it has to ask. */
  #position: number | null = null;
  #isPulling = true;
  #moveSteps: (() => Promise<void>)[] = [];

  constructor(groups: Groups, seed: number) {
    this.#groups = groups;
    this.#random = new Prng(seed);
    this.#staying = groups.all;
    this.#home = groups.named('broker-a');
    this.#owner = this.#home;
  }

  async play(): Promise<void> {
    const often = [this.#store, this.#move, this.#consume, this.#consume, this.#consume];
    const rare = [
      this.#save,
      this.#save,
      this.#reset,
      this.#reset,
      this.#restart,
      this.#purge,
      this.#retire,
    ];
    const steps = [...often, ...often, ...often, ...rare, this.#switchKind, this.#silence];
    for (let count = 0; count < STEP_COUNT; count++) await this.#random.pick(steps).call(this);
    await this.#goOn();
    for (let count = 0; count < DRAIN_STEPS_MAX && (await this.#lag()) > 0; count++) {
      await this.#consume();
      await this.#save();
    }
    deepEqual([await this.#lag(), [...this.#owed]], [0, []]);
  }

  #ask<R extends BrokerRequest>(request: R, at = this.#home) {
    return finished(this.#groups, at.call(request));
  }

  async #store(): Promise<void> {
    // The new owner asks the earlier ones about a repetition.
    await this.#goOn(Math.max(0, this.#moveSteps.length - 2));
    await finished(
      this.#groups,
      this.#owner.send({ messageGroup: 'k', messageId: `m${this.#stored.length}` }),
    );
    this.story.push(`${this.#owner.groupId} stores ${this.#stored.length}`);
    this.#owed.add(this.#stored.push(this.#owner) - 1);
  }

  async #move(): Promise<void> {
    const to = this.#random.pick(this.#staying);
    if (this.#moveSteps.length === 0 && to !== this.#owner) {
      const { adopt, publish, seal } = this.#groups.planMove(0, to);
      const some = this.#staying.filter(() => this.#random.chance(1, 2));
      this.#moveSteps = [seal, adopt, () => publish(some), publish];
      this.#owner = to;
      this.story.push(
        `begins to move to ${to.groupId}, first known in ${some.map(({ groupId }) => groupId)}`,
      );
    }
    await this.#goOn(this.#random.below(this.#moveSteps.length + 2));
  }

  /** All groups answer again, and the move takes so many steps. */
  async #goOn(stepCount = this.#moveSteps.length): Promise<void> {
    for (const group of this.#groups.all) group.isSilent = false;
    for (const step of this.#moveSteps.splice(0, stepCount)) await step();
    this.story.push(`${this.#moveSteps.length} steps are left`);
  }

  async #silence(): Promise<void> {
    const group = this.#random.pick(this.#staying);
    group.isSilent = group !== this.#home;
    if (group.isSilent) this.story.push(`${group.groupId} is silent`);
  }

  async #consume(): Promise<void> {
    return this.#isPulling ? this.#unlessSilent(this.#pull()) : this.#poll();
  }

  async #unlessSilent(work: Promise<unknown>): Promise<void> {
    await work.catch((error: unknown) => {
      if (!(error instanceof BrokerError && this.#staying.some(({ isSilent }) => isSilent)))
        throw error;
      this.story.push('fails');
    });
  }

  /** As the Java client: it saves the offset to which it is moved, and then asks for it. */
  async #pull(): Promise<void> {
    this.#position ??= (await this.#ask({ kind: 'offsetGet', ...QUEUE })).queueOffset ?? 0;
    const from = { queueOffset: QueueOffset(this.#position), countMax: 1 + this.#random.below(3) };
    const pulled = await this.#ask({
      kind: 'pull',
      ...QUEUE,
      ...from,
      filter: { tags: [] },
      waitMs: 0,
    });
    this.story.push(`pull at ${this.#position}: ${pulled.outcome} ${pulled.nextOffset}`);
    for (const { queueOffset } of decodeMessageRecords(pulled.records)) this.#got(queueOffset);
    this.#position = pulled.nextOffset;
    if (pulled.outcome !== 'moved') return;
    await this.#save();
    this.#position = null;
  }

  async #poll(): Promise<void> {
    for (const group of this.#staying.toReversed()) {
      const messages = await finished(this.#groups, group.receive({ batchSize: 1 }));
      for (const { handle, queueOffset } of messages) {
        this.story.push(`poll at ${group.groupId}: ${queueOffset}`);
        this.#got(queueOffset);
        await group.ack(handle);
      }
    }
    await this.#groups.clock.advanceSettling(ORDER_GATE.pauseMsMax);
  }

  #got(offset: number): void {
    ok(offset <= Math.min(...this.#owed), `${offset} overtakes one of ${[...this.#owed]}`);
    this.#owed.delete(offset);
  }

  async #save(): Promise<void> {
    if (this.#position === null) return;
    this.story.push(`saves ${this.#position}`);
    const queueOffset = QueueOffset(this.#position);
    await this.#unlessSilent(this.#ask({ kind: 'offsetPut', ...QUEUE, queueOffset }));
  }

  async #restart(): Promise<void> {
    this.story.push('restarts');
    this.#position = null;
  }

  async #switchKind(): Promise<void> {
    this.#isPulling = !this.#isPulling;
    this.#position = null;
    this.story.push(this.#isPulling ? 'begins to pull' : 'begins to poll');
    if (!this.#isPulling) await this.#groups.clock.advanceSettling(PULL_LIMITS.silenceMsMax);
  }

  async #reset(): Promise<void> {
    await this.#goOn();
    const offset = QueueOffset(this.#random.below(this.#stored.length + 1));
    const to = this.#random.pick<ResetTarget>([{ kind: 'earliest' }, { kind: 'offset', offset }]);
    const { queues } = await this.#ask({ kind: 'resetOffset', ...QUEUE, to, dryRun: false });
    const first = queues[0]?.to ?? 0;
    this.story.push(`reset to ${first}`);
    this.#owed.clear();
    for (const [at, group] of this.#stored.entries())
      if (at >= first && group !== null) this.#owed.add(at);
  }

  async #purge(): Promise<void> {
    const group = this.#random.pick(this.#staying);
    const { plans } = await this.#ask({ kind: 'topicPurgePlan', topic: TOPIC }, group);
    for (const { beforeOffset } of plans)
      await this.#ask(
        { kind: 'topicPurge', topic: TOPIC, beforeOffset, withDelayed: false },
        group,
      );
    this.story.push(`${group.groupId} is purged`);
    this.#forget(group);
  }

  async #retire(): Promise<void> {
    await this.#goOn();
    const group = this.#random.pick(this.#staying);
    if (group === this.#home || group === this.#owner || (await this.#lag([group])) > 0) return;
    this.story.push(`${group.groupId} retires`);
    ok(
      [...this.#owed].every((at) => this.#stored[at] !== group),
      'its lag hides a message',
    );
    const number = this.#groups.all.indexOf(group) + 1;
    const row = { brokerGroup: group.groupId, number, isLeaving: true, heir: this.#home.groupId };
    for (const each of this.#groups.all) await each.commit({ kind: 'brokerGroupPut', ...row });
    this.#staying = this.#staying.filter((each) => each !== group);
    this.#forget(group);
  }

  #forget(group: BrokerGroup): void {
    for (const [at, holder] of this.#stored.entries()) {
      if (holder !== group) continue;
      this.#stored[at] = null;
      this.#owed.delete(at);
    }
  }

  async #lag(groups = this.#staying): Promise<number> {
    let lag = 0;
    for (const group of groups) {
      const answer = await group.serve({ kind: 'groupDescribe', group: GROUP }, 'group');
      for (const queue of answer.group.queues) lag += queue.lag;
    }
    return lag;
  }
}

test('a consumer group skips nothing, whatever happens to the spans of its queue', async (t) => {
  for (let seed = 1; seed <= SEED_COUNT; seed++) {
    const { a, groups } = await openGroups(t);
    await groups.createFixed([a]);
    for (const group of groups.all)
      await group.serve({ kind: 'subscribe', group: GROUP, topics: [TOPIC] }, 'subscribed');
    const run = new Run(groups, seed);
    await run.play().catch((cause: unknown) => {
      throw new Error(`Seed ${seed}: ${cause}\n${run.story.join('; ')}`, { cause });
    });
  }
});
