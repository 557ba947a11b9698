/**
 * Rows of held messages. All begin with the number of the topic, so they go with it; a message is named by the
 * place where it was first written, its hold id, whatever becomes of that place.
 */
import {
  defineTable,
  physicalOffsetColumn,
  type RowOf,
  textColumn,
  u32Column,
  u64Column,
} from '../define-table.ts';

/** Rows are keyed by the message's place, because retention asks for the first ones. */
export const heldMessages = defineTable({
  prefix: 'H',
  name: 'held messages',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, physicalOffset: physicalOffsetColumn },
  valueColumns: {
    holdId: physicalOffsetColumn,
    sizeBytes: u32Column,
    holdKind: u32Column,
    dueMs: u64Column,
    rounds: u32Column,
    outcome: textColumn,
  },
});
type HeldRow = RowOf<typeof heldMessages.keyColumns & typeof heldMessages.valueColumns>;

/**
 * `holdId` is where the message was first written: its name for ever. `physicalOffset` is where it lies. `dueMs` is
 * when the leader has to do something about it, `rounds` how often that was put off. `outcome` is empty while it
 * waits; then it is a word of its service.
 */
export type Hold = Omit<HeldRow, 'topicNumber'>;

/** Where a hold is in the order of time. */
export type DuePlace = Pick<Hold, 'dueMs' | 'holdId'>;

export const holdsByTime = defineTable({
  prefix: 'F',
  name: 'holds by time',
  since: 2,
  topicAt: 'first',
  keyColumns: {
    topicNumber: u32Column,
    holdKind: u32Column,
    dueMs: u64Column,
    holdId: physicalOffsetColumn,
  },
  valueColumns: {},
});

/** Only messages that were carried forward have a row. The others lie at their hold id. */
export const movedHolds = defineTable({
  prefix: 'O',
  name: 'moved holds',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, holdId: physicalOffsetColumn },
  valueColumns: { physicalOffset: physicalOffsetColumn },
});

export const holdCounts = defineTable({
  prefix: 'B',
  name: 'hold counts',
  since: 2,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, holdKind: u32Column },
  valueColumns: { count: u64Column },
});
