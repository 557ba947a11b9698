/**
 * A restored broker group gives the offsets that it has lost to new messages. A running pull consumer is already past them,
 * and would skip those messages. So it is first sent back to its group's offset in the restored log.
 *
 * Only a log that was restored below feature level 4 needs this. Every other restore has left a restore point, and rewound them.
 */
import { mapBounded } from '../../../../base/map-bounded.ts';
import type { Term } from '../../../../base/units.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import { pulledQueues } from '../../../../store/state/features/consumers/pulled-queues.ts';
import {
  KEY_OF_LOG,
  restorePoints,
} from '../../../../store/state/features/consumers/restore-points.ts';
import { isSuccessor } from '../../../../store/state/features/placement/histories.ts';
import { PULL_LIMITS } from '../../../common/limits/pull.ts';
import type { GroupContext } from '../../core/context.ts';
import { writePosition } from './position-commands.ts';

/** Invariant: the rewind runs once per term, and again only after a failure. */
export class RestoredOffsets {
  readonly #context: GroupContext;
  #rewinding: { readonly term: Term; readonly done: Promise<void> } | null = null;

  constructor(context: GroupContext) {
    this.#context = context;
  }

  /** Must run before a member's offset is used. Fixed queues take no message until the rejoin, which rewinds them. */
  async rewind(): Promise<void> {
    if (!isRestored(this.#context)) return;
    const term = this.#context.proposer.requireTerm();
    if (this.#rewinding?.term !== term)
      this.#rewinding = { term, done: rewindPulledQueues(this.#context, 'spread') };
    try {
      await this.#rewinding.done;
    } catch (error) {
      this.#rewinding = null;
      throw error;
    }
  }
}

/** Whether the group was restored and has not rejoined yet. A failover gives out no offset twice. */
export function isRestored({ awaitsRejoin, replica }: GroupContext): boolean {
  return awaitsRejoin() && isSuccessor(replica.status().clusterId);
}

/** A second call only repeats the messages whose offset was not saved yet. */
export async function rewindPulledQueues(
  context: GroupContext,
  topics: 'spread' | 'all',
): Promise<void> {
  const { state } = context;
  if (state.rows(restorePoints).get(KEY_OF_LOG) !== null) return;
  const rows = [...state.rows(pulledQueues).rows()];
  const pairs = [...new Map(rows.map((row) => [`${row.topicNumber} ${row.group}`, row])).values()];
  await mapBounded(pairs, PULL_LIMITS.rewindsAtOnce, async ({ group, topicNumber }) => {
    const topic = state.tables.topics.byNumber(topicNumber)?.config.topic;
    if (topic === undefined || (topics === 'spread' && isFixed(state.layout(topic)))) return;
    if (state.pulling.isBroadcasting(group, topic) === true) return;
    const queueIds = [...state.pulling.queues(group, topic)];
    await writePosition(context, { group, topic }, { kind: 'rewind', queueIds });
  });
}
