/**
 * Tells the catalogue of the queues that this broker group has sealed, until the placement has their next span. A seal
 * may have no plan: it may have arrived after its move was cancelled, or the catalogue may have been restored.
 */
import type { Sealed } from '../../../../protocol/requests/moves.ts';
import { placements } from '../../../../store/state/features/placement/placements.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import type { GroupContext, LeaderTask } from '../../core/context.ts';
import { MOVES } from './limits.ts';
import { Rounds } from './rounds.ts';
import { pagesOf } from './survey.ts';

/** Invariant: every topic with a seal that the placement lacks is in `#topics`, unless that is null. */
export class SealReporter implements LeaderTask {
  readonly #context: GroupContext;
  readonly #rounds: Rounds;
  /** The topics that may have a loose seal; null means all, as under a new leader. */
  #topics: Set<string> | null = null;

  constructor(context: GroupContext) {
    this.#context = context;
    this.#rounds = new Rounds(context.clock, () => this.#round());
  }

  start(): void {
    this.#topics = null;
    this.#rounds.start();
  }

  stop(): void {
    this.#rounds.stop();
  }

  watch(topic: string): void {
    if (this.#topics?.size === 0) this.#rounds.wake();
    this.#topics?.add(topic);
  }

  async #round(): Promise<number> {
    const { awaitsRejoin, brokerGroups, catalogue, clock } = this.#context;
    // A rejoin seals queues too.
    if (awaitsRejoin()) {
      this.#topics = null;
      return MOVES.pauseMs;
    }
    const topics = this.#topics ?? new Set(this.#fixedTopics());
    this.#topics = topics;
    const loose: Sealed[] = [];
    await forEachInSlices(clock, topics, (topic) => {
      const sealed = this.#looseOf(topic);
      if (sealed.queues.length > 0) loose.push(sealed);
      else topics.delete(topic);
    });
    const { home } = catalogue;
    if (topics.size === 0 || home === null) return MOVES.sweepPeriodMs;
    for (const page of pagesOf(loose)) {
      await brokerGroups().ask(home, { kind: 'moveFinish', topics: page }, MOVES.callMs);
    }
    return MOVES.pauseMs;
  }

  #fixedTopics(): readonly string[] {
    const { state } = this.#context;
    return [...state.rows(placements).rows()].flatMap(({ topicNumber, fixedCount }) => {
      return fixedCount === 0
        ? []
        : (state.tables.topics.byNumber(topicNumber)?.config.topic ?? []);
    });
  }

  #looseOf(topic: string): Sealed {
    const layout = this.#context.state.layout(topic);
    const queues = (layout?.queues ?? []).flatMap(({ own, spans }, queueId) => {
      const placedEpoch = spans.at(-1)?.epoch ?? 0;
      const loose = own.filter(({ epoch, to }) => to !== '' && epoch >= placedEpoch);
      return loose.map(({ epoch }) => ({ queueId, epoch }));
    });
    return { topic, topicId: layout?.placement.topicId ?? '', queues };
  }
}
