/** Carries out the planned moves, and keeps the placements of fixed topics up to date. Runs in the catalogue's leader. */
import type { Sealed, Wait } from '../../../../protocol/requests/moves.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import { placements } from '../../../../store/state/features/placement/placements.ts';
import {
  movingTopics,
  plannedMoveOf,
} from '../../../../store/state/features/placement/planned-moves.ts';
import type { GroupContext } from '../../core/context.ts';
import { dropExpired, type Outcome, stepFixed } from './fixed-steps.ts';
import { MOVES } from './limits.ts';
import { MoveLog, settling } from './move-log.ts';
import { Rounds } from './rounds.ts';
import { SpreadSteps } from './spread-steps.ts';
import { factsOf, pagesOf, type TopicFacts } from './survey.ts';

/** Invariant: the progress of a move is in the logs. `#waits` and `#sweep` serve only reports and pacing. */
export class Mover {
  readonly rounds: Rounds;
  readonly #context: GroupContext;
  /** What each topic waits for, as of the last round. */
  #waits = new Map<string, readonly Wait[]>();
  #sweep = { fromTopicNumber: 0, dueAtMs: 0 };

  constructor(context: GroupContext) {
    this.#context = context;
    this.rounds = new Rounds(context.clock, () => this.#round());
  }

  waitsOf(topic: string): readonly Wait[] {
    return this.#waits.get(topic) ?? [];
  }

  /** Begins a move without a target, which hands over sealed queues. Does nothing if only the caller's copy is behind. */
  async finish(all: readonly Sealed[]): Promise<void> {
    const { locks, state } = this.#context;
    const log = new MoveLog(this.#context);
    const isLoose = ({ topic, topicId, queues }: Sealed): boolean => {
      const layout = state.layout(topic);
      if (layout?.placement.topicId !== topicId || plannedMoveOf(state.tables, topic) !== null)
        return false;
      return queues.some(
        ({ queueId, epoch }) => layout.queues[queueId]?.spans.at(-1)?.epoch === epoch,
      );
    };
    for (const sealed of all.filter(isLoose)) {
      await locks.withLock(sealed.topic, () =>
        log.write(isLoose(sealed) ? [settling(sealed.topic)] : []),
      );
      this.rounds.wake();
    }
  }

  async #round(): Promise<number> {
    const { awaitsRejoin, catalogue, clock, state } = this.#context;
    if (awaitsRejoin()) return MOVES.pauseMs;
    if (!catalogue.isHere) return MOVES.sweepPeriodMs;
    const log = new MoveLog(this.#context);
    const moving = movingTopics(state.tables);
    const hasQueues = (topic: string): boolean => isFixed(state.layout(topic));
    const waits = new Map<string, readonly Wait[]>();
    let hasAdvanced = false;
    // Fixed topics come first: a sealed queue may be waiting.
    for (const page of [
      ...pagesOf(moving.filter(hasQueues)),
      ...pagesOf(moving.filter((topic) => !hasQueues(topic))),
    ]) {
      const all = await factsOf(this.#context, page, !page.every(hasQueues));
      const steps = all.map(async (facts) => {
        const outcome = await this.#step(log, facts);
        if (outcome === 'advanced') hasAdvanced = true;
        else waits.set(facts.topic, outcome);
      });
      await Promise.all(steps);
    }
    this.#waits = waits;
    if (hasAdvanced) return 0;
    if (clock.monotonicMs() >= this.#sweep.dueAtMs) await this.#sweepPage(log);
    return movingTopics(state.tables).length > 0 ? MOVES.pauseMs : MOVES.sweepPeriodMs;
  }

  async #step(log: MoveLog, facts: TopicFacts): Promise<Outcome> {
    const { state } = this.#context;
    const { topic } = facts;
    const planned = plannedMoveOf(state.tables, topic);
    if (planned === null || state.topicNumber(topic) !== facts.topicNumber) return [];
    const outcome =
      facts.placement.fixedCount > 0
        ? await stepFixed(this.#context, log, facts)
        : await new SpreadSteps(this.#context, log, planned).step(facts);
    if (outcome === 'advanced' || outcome.length > 0) return outcome;
    await log.change(facts, () => {
      if (JSON.stringify(plannedMoveOf(state.tables, topic)) !== JSON.stringify(planned)) return [];
      const { actor } = planned;
      const notes =
        actor === '' ? [] : [log.note({ actor, action: `topic move ${topic}`, phase: 'done' })];
      return [{ kind: 'topicMoveEnd', topic }, ...notes];
    });
    return [];
  }

  /** Drops the expired spans of the next topics that have moved. */
  async #sweepPage(log: MoveLog): Promise<void> {
    const { clock, state } = this.#context;
    const topics: string[] = [];
    let [fromTopicNumber, seenCount] = [0, 0];
    const rows = state.rows(placements).rows({}, { topicNumber: this.#sweep.fromTopicNumber });
    for (const { topicNumber, fixedCount } of rows) {
      const topic = state.tables.topics.byNumber(topicNumber)?.config.topic;
      if (topic === undefined || fixedCount === 0) continue;
      if ((state.layout(topic)?.placement.spans.length ?? 0) > fixedCount) topics.push(topic);
      if (++seenCount < MOVES.topicsPerPageMax) continue;
      fromTopicNumber = topicNumber + 1;
      break;
    }
    this.#sweep = { fromTopicNumber, dueAtMs: clock.monotonicMs() + MOVES.sweepPeriodMs };
    if (topics.length === 0) return;
    for (const facts of await factsOf(this.#context, topics, false)) {
      if (plannedMoveOf(state.tables, facts.topic) !== null) continue;
      await dropExpired(this.#context, log, facts);
    }
  }
}
