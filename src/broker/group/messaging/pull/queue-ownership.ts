/**
 * Decides whether a queue belongs to the pull or the pop members of a consumer group. The log records it
 * (tables/consumers/pulled-queues.ts), so it survives a leader change.
 *
 * Pull members take precedence, since they divide all queues among themselves and know of no others. When none has
 * pulled for a while, or the last one has unregistered, and a pop member polls, the queues return to pop at the group's offset.
 */

import { LruCache } from '../../../../base/lru-cache.ts';
import { TRAIT } from '../../../../store/state/features/consumers/readers.ts';
import { MEMBER_FILTERS } from '../../../common/limits/consume.ts';
import { PULL_LIMITS as LIMITS } from '../../../common/limits/pull.ts';
import type { GroupContext } from '../../core/context.ts';
import { runInBackground } from '../../core/leader/background.ts';
import type { GroupQueue } from '../../core/messages/queues.ts';
import type { GroupMemberTable } from './group-members.ts';
import { type Intent, type Outcome, writePosition } from './position-commands.ts';

/**
 * Invariant: ownership changes only through the log. The times here only decide when to propose a change, and restart
 * with each leadership.
 */
export class QueueOwnership {
  readonly #context: GroupContext;
  readonly #members: GroupMemberTable;
  readonly #wake: (group: string, topic: string) => void;
  /** The time of the last pull, by consumer group and topic. */
  #pulledAtMs = new LruCache<string, number>(LIMITS.rememberedMax);
  /** When a member last unregistered, by consumer group, until a pull shows that another is left. */
  readonly #leftAtMs = new LruCache<string, number>(LIMITS.rememberedMax);
  readonly #givingBack = new Set<string>();
  #leadingSinceMs: number;

  constructor(
    context: GroupContext,
    members: GroupMemberTable,
    wake: (group: string, topic: string) => void,
  ) {
    this.#context = context;
    this.#members = members;
    this.#wake = wake;
    this.#leadingSinceMs = context.clock.monotonicMs();
  }

  /** A new leader does not know who pulls, so it waits before it gives queues away. */
  reset(): void {
    this.#pulledAtMs = new LruCache(LIMITS.rememberedMax);
    this.#leftAtMs.clear();
    this.#leadingSinceMs = this.#context.clock.monotonicMs();
  }

  note({ group, topic }: GroupQueue): void {
    this.#pulledAtMs.set(keyOf(group, topic), this.#context.clock.monotonicMs());
  }

  onLeft(group: string): void {
    const { clock, state } = this.#context;
    if (state.group(group) !== null) this.#leftAtMs.set(group, clock.monotonicMs());
  }

  /** A new pull has come. Not every consumer that pulls is registered. */
  onArrival({ group }: GroupQueue): void {
    if (this.#hasLeft(group)) this.#leftAtMs.delete(group);
  }

  /** Whether the last member has unregistered. An orderly one that has lost its connections may still rely on its locks. */
  isAbandoned({ group, topic }: Pick<GroupQueue, 'group' | 'topic'>): boolean {
    return this.#hasLeft(group) && this.#members.isEmpty(group) && this.#isUnlocked(group, topic);
  }

  #isUnlocked(group: string, topic: string): boolean {
    const { state, time } = this.#context;
    return [...state.pulling.locks(group, topic)].every(([, lock]) => lock.untilMs <= time.nowMs());
  }

  #hasLeft(group: string): boolean {
    const atMs = this.#leftAtMs.get(group);
    return atMs !== undefined && this.#context.clock.monotonicMs() - atMs >= LIMITS.leftMs;
  }

  /** Writes an intent that may take the queue away from pop consumers. */
  async begin(queue: GroupQueue, intent: Intent): Promise<Outcome> {
    const { state, subscribers } = this.#context;
    const { group, topic } = queue;
    const topicNumber = state.topicNumber(topic);
    const write = (each: Intent) => writePosition(this.#context, queue, each, topicNumber);
    const isPulled = () => state.pulling.isPulled(queue);
    if (isPulled()) {
      if (intent.kind === 'start') return { commands: [] };
      // Entering the epoch needs no ownership lock while the queue is pulled. If it is given back first, fall through.
      const outcome = await write({ ...intent, isStillWanted: isPulled });
      if (outcome.verdict !== undefined) return outcome;
    }
    return this.whileReceiving(group, async () => {
      const isFirst = state.pulling.queues(group, topic).size === 0;
      const outcome = await write(intent);
      if (isFirst && isPulled()) subscribers.began(queue);
      return outcome;
    });
  }

  /** Runs `act` while no member can start to pull. */
  whileReceiving<T>(group: string, act: () => Promise<T>): Promise<T> {
    return this.#context.locks.withLock(`ownership of ${group}`, act);
  }

  /** Whether members pull the topic, and have neither fallen silent nor left. */
  isActive(group: string, topic: string): boolean {
    const { clock, state, takeovers } = this.#context;
    if (state.pulling.queues(group, topic).size === 0 || this.isAbandoned({ group, topic }))
      return false;
    const sinceMs = Math.max(this.#leadingSinceMs, this.#pulledAtMs.get(keyOf(group, topic)) ?? 0);
    const isGivingWay =
      takeovers.pollsTakingOver({ group, topic }) !== null && this.#isUnlocked(group, topic);
    const silenceMsMax = isGivingWay ? MEMBER_FILTERS.givingWayMs : LIMITS.silenceMsMax;
    return clock.monotonicMs() - sinceMs < silenceMsMax;
  }

  /** Called while polls wait. Returns the queues to pop consumers unless members pull. */
  giveBackIfSilent(group: string, topic: string): void {
    const { state, subscribers } = this.#context;
    const pulled = state.pulling.queues(group, topic);
    const key = keyOf(group, topic);
    if (pulled.size === 0 || this.#givingBack.has(key) || this.isActive(group, topic)) return;
    this.#givingBack.add(key);
    runInBackground(async () => {
      try {
        await subscribers.noteReader({ group, topic, clientId: '', traits: TRAIT.formerPull });
        const isStillWanted = () => !this.isActive(group, topic);
        const intent = { kind: 'giveBack', isStillWanted } as const;
        const { commands } = await writePosition(this.#context, { group, topic }, intent);
        if (commands.length > 0) this.#wake(group, topic);
      } finally {
        this.#givingBack.delete(key);
      }
    });
  }
}

/** Names have no blanks. */
function keyOf(group: string, topic: string): string {
  return `${group} ${topic}`;
}
