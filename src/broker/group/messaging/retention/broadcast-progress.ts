/**
 * Records how far broadcasting members have come. A member pulls ahead of its listener, and after a restart it goes on at the
 * offset in its file. So the offset of a pull counts only if the member still pulls the queue some minutes later.
 */
import type { Term } from '../../../../base/units.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import { firstOwedTo } from '../../../../store/state/features/keeping/broadcasters.ts';
import { readers } from '../../../../store/state/tables/consumers/reader-tables.ts';
import { RETENTION } from '../../../common/limits/retention.ts';
import type { BroadcastPull } from '../../core/consume/subscribers.ts';
import type { GroupContext } from '../../core/context.ts';
import { isLeftBehind } from '../pull/retry-copy.ts';
import type { Step } from './pace.ts';

/** Two pulls of one member in one queue, both beyond its recorded offset. */
interface Watch {
  readonly first: BroadcastPull;
  readonly last: BroadcastPull;
}

/**
 * Invariant: each call of `record` rebuilds `#watches` from the current pulls, so members that have left are dropped.
 */
export class BroadcastProgress {
  readonly #context: GroupContext;
  #watches = new Map<string, Watch>();

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /** Call this more often than a silent member counts as stopped. */
  async record(term: Term, step: Step): Promise<void> {
    const { proposer, state, subscribers } = this.#context;
    if (state.featureLevel < LEVEL_OF.keepOwed) return;
    const [earlier, watches] = [this.#watches, new Map<string, Watch>()];
    this.#watches = watches;
    const due: BroadcastPull[] = [];
    for (const last of subscribers.broadcastPulls()) {
      await step();
      const key = `${last.topicNumber} ${last.queueId} ${last.group} ${last.clientId}`;
      const known = earlier.get(key)?.first ?? last;
      earlier.delete(key);
      const first = known.queueOffset <= last.queueOffset ? known : last;
      const aheadCount = this.#aheadCountOf(first);
      const isSettled = last.atMs - first.atMs >= RETENTION.broadcastSettleMs;
      if (aheadCount < 0 || (aheadCount > 0 && isSettled)) due.push(first);
      else if (aheadCount > 0) watches.set(key, { first, last });
    }
    // No later pull comes to a queue that goes on in another broker group.
    for (const { last } of earlier.values()) if (this.#isClosed(last)) due.push(last);
    while (due.length > 0) {
      const offsets = due.splice(0, RETENTION.broadcastOffsetsPerEntryMax);
      await proposer.proposeCommand(term, { kind: 'broadcastOffsetsPut', offsets });
    }
  }

  /** Negative if the member has gone back. */
  #aheadCountOf(pull: BroadcastPull): number {
    const { state } = this.#context;
    const member = state.rows(readers).get(pull);
    if (member === null) return 0;
    const next = state.tables.queues.messageFrom(pull.topicNumber, pull.queueId, pull.queueOffset);
    return next - firstOwedTo(state.tables, [{ ...pull, sinceMs: member.sinceMs }], pull);
  }

  #isClosed(pull: BroadcastPull): boolean {
    const layout = this.#context.state.layout(pull.topic);
    const hasMoved = isFixed(layout) && (layout.queues[pull.queueId]?.open ?? null) === null;
    return hasMoved || isLeftBehind(this.#context, pull);
  }
}
