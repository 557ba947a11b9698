/**
 * Keeps order across the move of a fixed queue: a consumer group gets no ordered message of a span until it has finished
 * all earlier spans, in whichever broker groups they are. While it polls, the leader asks the earlier owners, and records
 * the release in the log.
 *
 * While dead letters hold an earlier span, the next one opens for all other message groups. That is not recorded: a new leader asks again.
 *
 * After an offset reset, an earlier owner counts only once it has had that reset too. If it has not, it is sent the
 * reset, so that an interrupted one blocks nobody.
 */
import { LruCache } from '../../../../base/lru-cache.ts';
import type { SpanResetRequest, SpanState } from '../../../../protocol/requests/span-order.ts';
import {
  isFixed,
  type OwnSpan,
  type QueueLayout,
  type TopicLayout,
} from '../../../../protocol/topic-layout.ts';
import { TRAIT } from '../../../../store/state/features/consumers/readers.ts';
import {
  type SpanRelease,
  spanReleaseOf,
  spanReleases,
} from '../../../../store/state/features/placement/span-releases.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { ORDER_GATE as LIMITS } from '../../../common/limits/cluster.ts';
import { PULL_LIMITS } from '../../../common/limits/pull.ts';
import { hasTrait } from '../../core/consume/reader-starts.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import { spanReleaseKey, spanResetKey } from '../../core/leader/message-locks.ts';
import { linksBefore } from '../../core/metadata/span-links.ts';
import { ConversionGate } from '../pull/conversion-gate.ts';
import type { Closed, Opening } from './gate-rules.ts';

const ALL_OPEN: Closed = { ends: new Map(), retryInMs: null };

interface ClosedSpan {
  readonly queueId: number;
  readonly queue: QueueLayout;
  readonly span: OwnSpan;
  readonly release: SpanRelease;
}

/** Times are monotonic. */
interface Inquiry {
  readonly sinceMs: number;
  nextAtMs: number;
  isRunning: boolean;
  /** What the last inquiry found, and the state in which it began. */
  found?: { basis: readonly unknown[]; openings: ReadonlyMap<number, Opening> };
}

interface Round {
  readonly lane: Readonly<Record<'group' | 'topic' | 'topicId', string>>;
  /** Makes one call to each broker group. @returns null if the group did not answer */
  statesAt(brokerGroup: string): Promise<readonly SpanState[] | null>;
  /** The resets that each broker group has missed. */
  readonly missedResets: Map<string, SpanResetRequest['queues'][number][]>;
}

/**
 * Invariant: a span is released only by a command in the log. Both caches may be lost at any time; that only repeats an
 * inquiry.
 */
export class OrderGate {
  readonly #context: GroupContext;
  readonly #conversions: ConversionGate;
  /** Inquiries by consumer group and topic. */
  readonly #inquiries = new LruCache<string, Inquiry>(LIMITS.rememberedMax);
  /** The state in which nothing was closed. Caching it saves reading a row for each queue in every round. */
  readonly #open = new LruCache<string, { layout: TopicLayout; version: number }>(
    LIMITS.rememberedMax,
  );

  constructor(context: GroupContext) {
    this.#context = context;
    this.#conversions = new ConversionGate(context);
  }

  /** Also starts to ask the earlier owners, even if no message waits yet: they may be down when one comes. */
  check(group: string, topic: string): Closed {
    const { clock, locks, state } = this.#context;
    const layout = state.layout(topic);
    if (!isFixed(layout)) return layout?.placement.home ? this.#converting(group, topic) : ALL_OPEN;
    if (locks.isLocked(spanResetKey(group, topic))) {
      return { ends: new Map(layout.queues.map((_, queueId) => [queueId, 0])), retryInMs: null };
    }
    const key = `${group} ${topic}`;
    const { version } = state.tables.of(spanReleases);
    const open = this.#open.get(key);
    if (open?.layout === layout && open.version === version) return ALL_OPEN;
    const closed: ClosedSpan[] = [];
    for (const [queueId, queue] of layout.queues.entries()) {
      if ((queue.own.at(-1)?.epoch ?? 0) === 0) continue;
      const release = spanReleaseOf(state.tables, group, topic, queueId);
      const span = queue.own.find(({ epoch }) => epoch > release.releasedEpoch);
      if (span !== undefined) closed.push({ queueId, queue, span, release });
    }
    if (closed.length === 0) {
      this.#open.set(key, { layout, version });
      return ALL_OPEN;
    }
    const ends = new Map(closed.map(({ queueId, span }) => [queueId, span.localFirst]));
    const nowMs = clock.monotonicMs();
    const inquiry = this.#inquiries.get(key) ?? { sinceMs: nowMs, nextAtMs: 0, isRunning: false };
    this.#inquiries.set(key, inquiry);
    const { found } = inquiry;
    const basis = [layout, version, state.group(group)];
    const openings = found?.basis.every((each, at) => each === basis[at])
      ? found.openings
      : undefined;
    if (inquiry.isRunning) return { ends, openings, retryInMs: null };
    if (nowMs < inquiry.nextAtMs) return { ends, openings, retryInMs: inquiry.nextAtMs - nowMs };
    inquiry.isRunning = true;
    const lane = { group, topic, topicId: layout.placement.topicId };
    runInBackground(async () => {
      try {
        const next = new Map(openings);
        const inquire = () => this.#inquire(lane, closed, next);
        if (await locks.withLock(spanReleaseKey(group, topic), inquire))
          this.#inquiries.delete(key);
        inquiry.found = { basis, openings: next };
      } finally {
        const endMs = clock.monotonicMs();
        const pauseMs = (endMs - inquiry.sinceMs) * LIMITS.pauseShare;
        inquiry.nextAtMs =
          endMs + Math.min(LIMITS.pauseMsMax, Math.max(LIMITS.pauseMsMin, pauseMs));
        inquiry.isRunning = false;
        this.#context.wake(group, topic);
      }
    });
    return { ends, openings, retryInMs: null };
  }

  /**
   * The gate while a spread topic becomes fixed. Message groups were always stored in the home, so only consumers that
   * read whole queues in order must wait.
   */
  #converting(group: string, topic: string): Closed {
    const { state } = this.#context;
    const isOrderly = hasTrait(state, group, topic, TRAIT.orderly);
    if (!isOrderly || !this.#conversions.holds({ group, topic, clientId: '' })) return ALL_OPEN;
    const length = state.topic(topic)?.queueCount ?? 0;
    const ends = new Map(Array.from({ length }, (_, queueId) => [queueId, 0]));
    return { ends, retryInMs: PULL_LIMITS.heldPauseMs };
  }

  /** @param openings is brought up to date @returns whether the inquiry has released a span */
  async #inquire(
    lane: Round['lane'],
    closed: readonly ClosedSpan[],
    openings: Map<number, Opening>,
  ): Promise<boolean> {
    const { proposer, state } = this.#context;
    const { group, topic } = lane;
    const term = proposer.requireTerm();
    const identity = () => `${state.topicNumber(topic)} ${state.group(group)?.createdAtMs}`;
    const asked = identity();
    const queueIds = closed.map(({ queueId }) => queueId);
    const round = this.#roundOf(lane, queueIds);
    const verdicts = await Promise.all(closed.map((each) => this.#openKeysBefore(round, each)));
    for (const [at, { queueId, span }] of closed.entries()) {
      const keys = verdicts[at];
      if (keys) openings.set(queueId, { end: span.localEnd, keys });
      else openings.delete(queueId);
    }
    const queues = closed
      .filter((_, at) => verdicts[at]?.size === 0)
      .map(({ queueId, span, release: { resetId } }) => {
        return { queueId, releasedEpoch: span.epoch, resetId };
      });
    // The answers say nothing about a topic or consumer group that was created again meanwhile.
    if (identity() !== asked) return false;
    if (queues.length > 0) {
      await proposer.proposeCommand(term, { kind: 'spanRelease', group, topic, queues });
      this.#context.wake(group, topic);
    }
    for (const [brokerGroup, missed] of round.missedResets) {
      const request = { kind: 'spanReset', ...lane, queues: missed } as const;
      await this.#context.brokerGroups().ask(brokerGroup, request, LIMITS.callMs);
    }
    return queues.length > 0;
  }

  #roundOf(lane: Round['lane'], queueIds: readonly number[]): Round {
    const answers = new Map<string, ReturnType<Round['statesAt']>>();
    const ask = async (brokerGroup: string) => {
      try {
        const request = { kind: 'spanStates', ...lane, queueIds } as const;
        return (await this.#context.brokerGroups().ask(brokerGroup, request, LIMITS.callMs)).spans;
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        return null;
      }
    };
    const statesAt = (brokerGroup: string) => {
      const answer = answers.get(brokerGroup) ?? ask(brokerGroup);
      answers.set(brokerGroup, answer);
      return answer;
    };
    return { lane, statesAt, missedResets: new Map() };
  }

  /**
   * Walks back along the chain, up to a span that was released itself.
   * @returns the order keys that are unfinished in earlier spans; null if any may be
   */
  async #openKeysBefore(
    round: Round,
    { queueId, queue, span, release }: ClosedSpan,
  ): Promise<ReadonlySet<number> | null> {
    const keys = new Set<number>();
    const { group, topic } = round.lane;
    // A release may have been withdrawn while the inquiry waited for its lock.
    const now = spanReleaseOf(this.#context.state.tables, group, topic, queueId);
    if (now.releasedEpoch < release.releasedEpoch) return null;
    const links = linksBefore(this.#context.state, queue, span.epoch);
    if (links === null) return null;
    let { releasedEpoch } = release;
    for (const { epoch, brokerGroup } of links) {
      if (epoch < releasedEpoch) break;
      const states = await round.statesAt(brokerGroup);
      if (states === null) return null;
      const found = states.find((each) => each.queueId === queueId && each.epoch === epoch);
      // A broker group that was restored from a backup may have lost the span.
      if (found === undefined) continue;
      if (epoch <= release.resetEpoch && found.resetId < release.resetId) {
        const missed = round.missedResets.get(brokerGroup) ?? [];
        const { resetId, resetEpoch, resetTo } = release;
        missed.push({ queueId, resetId, resetEpoch, resetTo, isSkipping: false });
        round.missedResets.set(brokerGroup, missed);
        return null;
      }
      if (!found.isFinished && !found.openKeys?.length) return null;
      for (const key of found.openKeys ?? []) keys.add(key);
      releasedEpoch = Math.max(releasedEpoch, Math.min(found.releasedEpoch, epoch));
    }
    return keys;
  }
}
