/**
 * Moves a consumer group past the copies for other groups (protocol/message/addressee.ts) that are next in its queue. If it
 * is stopped, or saves only the offsets of what it gets, they would be its lag for ever, and retention would keep them for it.
 */
import { LruCache } from '../../../../base/lru-cache.ts';
import { advance, type LocalOffset } from '../../../../base/units.ts';
import { PeriodicTask } from '../../../../io/periodic-task.ts';
import { ADDRESSED_TAGS_CODE } from '../../../../protocol/message/addressee.ts';
import { isReservedKind } from '../../../../protocol/reserved-topics.ts';
import type { DerivedState, QueueUnit } from '../../../../store/state/derived-state.ts';
import { isExpected } from '../../../common/leadership-lost.ts';
import { Matchers } from '../../core/consume/matcher.ts';
import { RecordScan } from '../../core/consume/record-scan.ts';
import type { GroupContext, LeaderTask } from '../../core/context.ts';
import type { GroupQueue } from '../../core/messages/queues.ts';
import type { LagWatch } from '../query/lag-watch.ts';
import { writePosition } from './position-commands.ts';
import { hasOffset } from './pull-scan.ts';
import { FOREIGN_COPIES as LIMITS } from './retry-limits.ts';

/**
 * Invariant: a run in `#runs` contains only copies for other consumer groups. Losing a run only lets a save undo the
 * move.
 */
export class ForeignCopies implements LeaderTask {
  readonly #context: GroupContext;
  readonly #matchers = new Matchers();
  /** For each queue of a consumer group, the last run of copies for others. That stays true under any leader. */
  readonly #runs = new LruCache<string, { from: number; to: number }>(LIMITS.rememberedMax);
  readonly #checks: PeriodicTask;

  constructor(context: GroupContext, lags: LagWatch) {
    this.#context = context;
    this.#checks = new PeriodicTask(context.clock, async () => {
      for (const queue of await lags.queuesAtCopies()) await this.#passAll(queue);
      return LIMITS.checkPeriodMs;
    });
  }

  start(): void {
    this.#checks.start(LIMITS.checkPeriodMs);
  }

  stop(): void {
    this.#checks.stop();
  }

  /**
   * Whether only copies for other groups lie between a member's offset and its group's offset. The member's save then
   * need not move the group back.
   */
  arePassedFrom(queue: GroupQueue, at: LocalOffset): boolean {
    const { state } = this.#context;
    const run = this.#runs.get(keyOf(state, queue));
    if (run === undefined) return false;
    const { nextOffset } = state.inFlightOf(queue.group, queue.topic, queue.queueId);
    return run.from <= at && at < nextOffset && nextOffset <= run.to;
  }

  async #passAll(queue: GroupQueue): Promise<void> {
    try {
      while (this.#checks.isStarted && (await this.#passBatch(queue)));
    } catch (error) {
      if (!isExpected(error)) throw error;
    }
  }

  /** @returns whether more copies may follow */
  async #passBatch(queue: GroupQueue): Promise<boolean> {
    const { clock, replica, state } = this.#context;
    const { group, topic, queueId } = queue;
    const [topicNumber, key] = [state.topicNumber(topic), keyOf(state, queue)];
    const from = state.consumerOffset(group, topic, queueId);
    const end = Math.min(from + LIMITS.batchCountMax, passableEndOf(state, queue, from));
    const matcher = this.#matchers.of({ group, topic, filter: { tags: [] } });
    const units: QueueUnit[] = [];
    for (let at = from; at < end; at = advance(at, 1)) {
      const unit = state.queueUnit(topic, queueId, at);
      if (unit?.tagsCode !== ADDRESSED_TAGS_CODE || matcher.glance(unit) === true) break;
      units.push(unit);
    }
    const scan = new RecordScan(replica, clock);
    scan.beginRound();
    await scan.read(units.map((unit) => ({ matcher, unit })));
    const firstLeft = units.findIndex((unit) => matcher.glance(unit) !== false);
    const at = advance(from, firstLeft < 0 ? units.length : firstLeft);
    if (at === from) return false;
    const before = this.#runs.get(key);
    const isJoined = before !== undefined && before.from <= from && from <= before.to;
    this.#runs.set(key, { from: isJoined ? before.from : from, to: at });
    const isStillWanted = () => passableEndOf(state, queue, from) >= at;
    const intent = { kind: 'leaveOut', queueId, from, at, isStillWanted } as const;
    return (await writePosition(this.#context, queue, intent, topicNumber)).commands.length > 0;
  }
}

/** How far the consumer group may be moved from its offset `from`. */
function passableEndOf(state: DerivedState, queue: GroupQueue, from: LocalOffset): number {
  const { group, topic, queueId } = queue;
  // Do not give the group its first offset here: that would decide where it starts in all queues of the topic.
  if (isReservedKind(topic) || state.group(group) === null || !hasOffset(state, queue)) return from;
  const { min, next } = state.queueRange(topic, queueId);
  const spans = state.layout(topic)?.queues[queueId]?.own;
  if (spans === undefined || !state.pulling.isPulled(queue)) return next;
  const span = spans.find(({ localEnd, localFirst }) => localFirst <= from && from < localEnd);
  // An offset inside a later span tells the fence that the earlier spans are finished (member-fence.ts).
  if (span === undefined || (span.epoch > 0 && from <= Math.max(span.localFirst, min))) return from;
  return Math.min(next, span.localEnd);
}

function keyOf(state: DerivedState, { group, topic, queueId }: GroupQueue): string {
  return `${group} ${state.topicNumber(topic)} ${queueId}`;
}
