/**
 * Tells the other broker groups which consumer groups consume a topic. Each counts lag, and spares messages from
 * retention, only for those that it knows, and a consumer may never have polled it. Clients create a topic in each broker
 * group at another time, so one that gets such a topic asks the others to tell again.
 *
 * Each leader also asks the others whether they have told it all. When one falls silent, a subscription that only it knows is
 * then no older than its last yes (pull/cluster-starts.ts).
 *
 * Pending subscriptions are kept in memory only, so a new leader sends them all again. A repetition writes nothing.
 */

import { mapBounded } from '../../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import { PeriodicTask } from '../../../../io/periodic-task.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import type {
  SubscriptionsTellRequest,
  ToldReader,
} from '../../../../protocol/requests/span-order.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import { formerQueues } from '../../../../store/state/features/consumers/former-queues.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { SUBSCRIPTION_SYNC as LIMITS } from '../../../common/limits/cluster.ts';
import { READERS } from '../../../common/limits/pull.ts';
import { isLiteHome } from '../../../common/names.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import { readersToTell } from '../../core/consume/reader-starts.ts';
import { type GroupContext, type LeaderTask, otherBrokerGroups } from '../../core/context.ts';
import { itemIdOf } from '../../core/metadata/item-ids.ts';
import { reads, sharedIdOf, subscriptionsOf } from './subscriptions.ts';

interface Debt {
  readonly topic: string;
  readonly group: string;
  /** The broker groups to tell; null: all that are affected. */
  readonly to: ReadonlySet<string> | null;
}

type DebtWithReaders = Debt & { readonly readers: readonly ToldReader[] };

/** The state of one leadership. */
interface Run {
  /** Topics whose consumer groups all have to be reported; null: all topics. */
  topics: Set<string> | null;
  /** Pending subscriptions, by topic and consumer group. */
  debts: Map<string, Debt>;
  /** For each broker group, the topics that it has yet to be asked about. */
  wanted: Map<string, Set<string>>;
  /** The topics and debts of the round in progress, which are in neither field above. */
  taken: Pick<Run, 'topics' | 'debts'> | null;
  /** Monotonic time at which there was last something new to tell. */
  newsAtMs: number;
}

/**
 * Invariant: `#run` is set exactly while this node leads. A round sends no further page once its run has been replaced.
 */
export class SubscriptionSync implements LeaderTask {
  readonly #context: GroupContext;
  readonly #rounds: PeriodicTask;
  readonly #checks: PeriodicTask;
  #run: Run | null = null;

  constructor(context: GroupContext) {
    const { replica, state, subscribers } = context;
    this.#context = context;
    this.#rounds = new PeriodicTask(context.clock, () => this.#run && this.#round(this.#run));
    this.#checks = new PeriodicTask(context.clock, () => this.#check());
    subscribers.onNew((group, topic) =>
      this.#note(({ debts }) => debts.set(`${topic} ${group}`, { topic, group, to: null })),
    );
    state.watch((changes) => {
      for (const change of changes ?? []) {
        if (change.kind === 'topic') this.#note(({ topics }) => topics?.add(change.name));
      }
    });
    replica.onApplied((_entry, results) => {
      // A broker group that begins to leave knows the subscriptions already.
      if (results.some((each) => each.kind === 'brokerGroupPut' && !each.isLeaving))
        this.#noteAll();
      // A broker group that rejoins has lost the end of its log, and the subscriptions in it.
      if (results.some(({ kind }) => kind === 'historyPut')) this.#noteAll();
    });
  }

  start(): void {
    this.#run = {
      topics: new Set(),
      debts: new Map(),
      wanted: new Map(),
      taken: null,
      newsAtMs: 0,
    };
    this.#checks.start(LIMITS.checkPeriodMs);
    this.#rounds.start(null);
    this.#noteAll();
  }

  stop(): void {
    this.#rounds.stop();
    this.#checks.stop();
    this.#run = null;
  }

  /** Whether nothing is left to tell that broker group of the topics in the catalogue. */
  hasToldAll(brokerGroup: string): boolean {
    const run = this.#run;
    const { state } = this.#context;
    if (run === null || state.listedGroup(brokerGroup)?.heir !== '') return false;
    const isSettled = ({ debts, topics }: Pick<Run, 'topics' | 'debts'>) =>
      topics?.size === 0 && [...debts.values()].every(({ to }) => to?.has(brokerGroup) === false);
    if (!isSettled(run) || !isSettled(run.taken ?? run)) return false;
    // A consumer group that has read a deleted topic is owed its successor too, and that is never announced.
    let count = 0;
    for (const { topic } of state.rows(formerQueues).rows())
      if (++count > LIMITS.formerQueuesMax || state.topic(topic) !== null) return false;
    return true;
  }

  async #check(): Promise<number> {
    const { groupId: askedBy, state, subscribers, time } = this.#context;
    if (state.admin.featureLevel < LEVEL_OF.allTold) return LIMITS.checkPeriodMs;
    await mapBounded(otherBrokerGroups(this.#context), GROUPS_AT_ONCE_MAX, async (other) => {
      // Allow for subscriptions that have begun but are not committed yet, and for clock skew.
      const upToMs = time.nowMs() - LIMITS.callMs - READERS.clockSkewMs;
      const answer = await this.#ask(other, { subscriptions: [], askedBy });
      if (answer?.hasToldAll === true) subscribers.toldUpToMs.set(other, upToMs);
    });
    return LIMITS.checkPeriodMs;
  }

  #noteAll(): void {
    this.#note((run) => {
      run.topics = null;
    });
  }

  #note(add: (run: Run) => void): void {
    const { catalogue, clock } = this.#context;
    const run = this.#run;
    if (run === null || catalogue.home === null) return;
    add(run);
    run.newsAtMs = clock.monotonicMs();
    this.#rounds.wake(LIMITS.gatherMs);
  }

  async #round(run: Run): Promise<number | null> {
    const { clock, groupId, state } = this.#context;
    const { debts, topics } = run;
    Object.assign(run, { topics: new Set(), debts: new Map(), taken: { topics, debts } });
    const others = [...state.rows(brokerGroups).rows()].flatMap(({ brokerGroup, heir }) =>
      heir === '' && brokerGroup !== groupId ? brokerGroup : [],
    );
    run.wanted = new Map(others.map((other) => [other, run.wanted.get(other) ?? new Set()]));
    if (others.length > 0) {
      await forEachInSlices(clock, topics ?? state.topics().map(({ topic }) => topic), (topic) => {
        for (const each of subscriptionsOf(state, topic))
          debts.set(`${each.topic} ${each.group}`, { ...each, to: null });
        if (sharedIdOf(state, topic) === 0 && !isLiteHome(topic))
          for (const wanted of run.wanted.values()) wanted.add(topic);
      });
      const [all, silent] = [[...debts.values()], new Set<string>()];
      await mapBounded([...run.wanted], GROUPS_AT_ONCE_MAX, async ([other, wanted]) => {
        while (wanted.size > 0 && !silent.has(other) && this.#run === run) {
          const wantedTopics = [...wanted].slice(0, LIMITS.perCallMax);
          const answer = await this.#ask(other, { subscriptions: [], wantedTopics });
          if (answer === null) silent.add(other);
          else for (const topic of wantedTopics) wanted.delete(topic);
        }
      });
      while (all.length > 0 && this.#run === run) {
        await this.#tell(run, this.#takePage(all), others, silent);
        await new Promise<void>((resolve) => clock.setTimer(0, resolve));
      }
    }
    run.taken = null;
    if (run.debts.size === 0 && [...run.wanted.values()].every(({ size }) => size === 0))
      return null;
    const pauseMs = (clock.monotonicMs() - run.newsAtMs) * LIMITS.pauseShare;
    return Math.min(LIMITS.pauseMsMax, Math.max(LIMITS.pauseMsMin, pauseMs));
  }

  /** Removes from the list as many as one call can carry. */
  #takePage(debts: Debt[]): readonly DebtWithReaders[] {
    const { groupId, state } = this.#context;
    const page: DebtWithReaders[] = [];
    let readerCount = 0;
    for (const debt of debts.slice(0, LIMITS.perCallMax)) {
      const readers = readersToTell(state, groupId, debt).slice(0, READERS.perGroupMax + 1);
      readerCount += readers.length;
      if (page.length > 0 && readerCount > READERS.perGroupMax) break;
      page.push({ ...debt, readers });
    }
    debts.splice(0, page.length);
    return page;
  }

  /** @param silent broker groups that have not answered in this round, and are not asked again until the next */
  async #tell(
    run: Run,
    page: readonly DebtWithReaders[],
    others: readonly string[],
    silent: Set<string>,
  ) {
    const { state, subscribers } = this.#context;
    const live = page.flatMap((debt) => {
      const { group, topic } = debt;
      const topicId = sharedIdOf(state, topic);
      if (topicId === null || !reads(state, group, topic)) return [];
      const ids = { topicId, groupId: itemIdOf(state, 'group', group) };
      // Members that pull keep their offsets across a deletion, and the next topic may be in any broker group.
      const layout = state.pulling.queues(group, topic).size > 0 ? null : state.layout(topic);
      const holders = isFixed(layout)
        ? new Set(layout.placement.spans.map(({ brokerGroup }) => brokerGroup))
        : null;
      const isBroadcasting = state.pulling.isBroadcasting(group, topic) === true;
      return { ...debt, ...ids, holders, isBroadcasting, closed: layout?.placement.closed ?? [] };
    });
    const failed = new Map(live.map((debt) => [debt, new Set<string>()]));
    await mapBounded(others, GROUPS_AT_ONCE_MAX, async (other) => {
      const own = live.filter(
        ({ holders, to }) => (to?.has(other) ?? true) && (holders?.has(other) ?? true),
      );
      if (own.length === 0) return;
      const told = own.map(
        ({ closed, group, groupId, isBroadcasting, readers, topic, topicId }) => {
          return {
            topic,
            topicId,
            group,
            groupId,
            isBroadcasting,
            isOnlyIfUsed: closed.includes(other),
            ...(readers.length > 0 && { readers }),
            ...(subscribers.isClusteringNow(group, topic) && { isClusteringNow: true }),
          };
        },
      );
      const answer = silent.has(other) ? null : await this.#ask(other, { subscriptions: told });
      if (answer === null) silent.add(other);
      for (const [at, debt] of own.entries())
        if (answer?.missed.includes(at) ?? true) failed.get(debt)?.add(other);
    });
    for (const [{ group, topic }, to] of failed) {
      const key = `${topic} ${group}`;
      if (to.size > 0 && !run.debts.has(key)) run.debts.set(key, { topic, group, to });
    }
  }

  /** @returns null if the broker group did not answer */
  async #ask(brokerGroup: string, fields: Omit<SubscriptionsTellRequest, 'kind'>) {
    try {
      const request = { kind: 'subscriptionsTell', ...fields } as const;
      return await this.#context.brokerGroups().ask(brokerGroup, request, LIMITS.callMs);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      return null;
    }
  }
}
