/** Carries out the planned moves, and keeps the placements of fixed topics up to date. Runs in the catalogue's leader. */
import type { Wait } from '../../../protocol/requests/moves.ts';
import { placements } from '../../../store/state/features/placement/placements.ts';
import {
  movingTopics,
  plannedMoveOf,
} from '../../../store/state/features/placement/planned-moves.ts';
import type { GroupContext } from '../context.ts';
import { dropExpired, type Outcome, stepFixed } from './fixed-steps.ts';
import { MOVES } from './limits.ts';
import { MoveLog, settling } from './move-log.ts';
import { Rounds } from './rounds.ts';
import { SpreadSteps } from './spread-steps.ts';
import { factsOf, pagesOf, type TopicFacts } from './survey.ts';

export class Mover {
  readonly rounds: Rounds;
  readonly #context: GroupContext;
  /** By topic, as of the last round. */
  #waits = new Map<string, readonly Wait[]>();
  #sweep = { fromTopicNumber: 0, dueAtMs: 0 };

  constructor(context: GroupContext) {
    this.#context = context;
    this.rounds = new Rounds(context.clock, () => this.#round());
  }

  waitsOf(topic: string): readonly Wait[] {
    return this.#waits.get(topic) ?? [];
  }

  async #round(): Promise<number> {
    const { awaitsRejoin, catalogue, clock, state } = this.#context;
    if (!catalogue.isHere || awaitsRejoin()) return MOVES.sweepPeriodMs;
    const log = new MoveLog(this.#context);
    const moving = movingTopics(state.tables);
    const isFixed = (topic: string): boolean => (state.layout(topic)?.queues.length ?? 0) > 0;
    const waits = new Map<string, readonly Wait[]>();
    let hasAdvanced = false;
    // Fixed topics first: a sealed queue may be waiting.
    for (const page of [
      ...pagesOf(moving.filter(isFixed)),
      ...pagesOf(moving.filter((t) => !isFixed(t))),
    ]) {
      const all = await factsOf(this.#context, page, !page.every(isFixed));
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

  /** Finds the seals that no plan explains: after a restore of the catalogue, or one that arrived after its move was cancelled. */
  async #sweepPage(log: MoveLog): Promise<void> {
    const { brokerGroups, clock, state } = this.#context;
    const topics: string[] = [];
    let fromTopicNumber = 0;
    for (const row of state
      .rows(placements)
      .rows({}, { topicNumber: this.#sweep.fromTopicNumber })) {
      const topic = state.tables.topics.byNumber(row.topicNumber)?.config.topic;
      if (topic === undefined || row.fixedCount === 0) continue;
      if (topics.push(topic) < MOVES.topicsPerPageMax) continue;
      fromTopicNumber = row.topicNumber + 1;
      break;
    }
    this.#sweep = { fromTopicNumber, dueAtMs: clock.monotonicMs() + MOVES.sweepPeriodMs };
    const isIdle = (topic: string): boolean => plannedMoveOf(state.tables, topic) === null;
    const hasMoved = (topic: string) =>
      state.layout(topic)?.queues.some(({ spans }) => spans.length > 1);
    if (brokerGroups().groups.length > 1 ? topics.length === 0 : !topics.some(hasMoved)) return;
    for (const facts of await factsOf(this.#context, topics, false)) {
      const { topic } = facts;
      if (!isIdle(topic) || facts.placement.fixedCount === 0) continue;
      if (!hasLooseSeal(facts)) await dropExpired(this.#context, log, facts);
      else await log.change(facts, () => (isIdle(topic) ? [settling(topic)] : []));
    }
  }
}

function hasLooseSeal({ placement, held }: TopicFacts): boolean {
  const epochs = new Map(placement.spans.map(({ queueId, epoch }) => [queueId, epoch]));
  return [...held.values()].some(({ topicId, spans }) => {
    const isLoose = ({ queueId, epoch, to }: (typeof spans)[number]) =>
      to !== '' && epoch === epochs.get(queueId);
    return topicId === placement.topicId && spans.some(isLoose);
  });
}
