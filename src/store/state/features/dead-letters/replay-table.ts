/** Dead letters that were replayed, by their place in the dead-letter topic; the row goes with the dead letter. */
import { defineTable, textColumn, u32Column, u64Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';

export const replays = defineTable({
  prefix: 'd',
  name: 'replays',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, queueId: u32Column, queueOffset: u64Column },
  valueColumns: { atMs: u64Column, runId: textColumn },
});

/** LOG. Each replay removes up to this many rows of dead letters that retention has taken, which is more than it adds. */
const REMOVED_PER_REPLAY_MAX = 16;

export interface Replay {
  readonly topic: string;
  readonly queueId: number;
  readonly queueOffset: number;
  readonly atMs: number;
  readonly runId: string;
}

/** A dead letter that is gone meanwhile needs no note. */
export function noteReplay(tables: Tables, { topic: name, ...replay }: Replay): void {
  const topicNumber = tables.topics.get(name)?.number;
  if (topicNumber === undefined) return;
  const { queueId } = replay;
  const { min, next } = tables.queues.range(topicNumber, queueId);
  const table = tables.of(replays);
  const gone: { readonly queueOffset: number }[] = [];
  for (const row of table.rows({ topicNumber, queueId })) {
    if (row.queueOffset >= min || gone.length === REMOVED_PER_REPLAY_MAX) break;
    gone.push(row);
  }
  for (const { queueOffset } of gone) table.delete({ topicNumber, queueId, queueOffset });
  if (replay.queueOffset >= min && replay.queueOffset < next) table.put({ topicNumber, ...replay });
}
