/** The readers of each topic (features/consumers/readers.ts), and how far the broadcasting ones have come. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { numberedTable } from '../../kv/key-codec.ts';
import { defineTable, textColumn, u32Column, u64Column } from '../define-table.ts';

export const readers = defineTable({
  prefix: '-',
  name: 'readers',
  since: LEVEL_OF.readers,
  topicAt: null,
  isCached: true,
  /** `clientId` is empty for a clustering group. */
  keyColumns: { group: textColumn, topic: textColumn, clientId: textColumn },
  valueColumns: {
    sinceMs: u64Column,
    traits: u32Column,
    /**
     * The two sets of queues count only while the topic has this number. A clustering group has neither, and from feature
     * level 5 keeps the number of the topic in which it began.
     */
    topicNumber: u32Column,
    /** The queues in which a broadcasting member has an offset: those of this broker group, and fixed ones. */
    ownQueues: textColumn,
    fixedQueues: textColumn,
  },
});

export const broadcastOffsets = defineTable({
  prefix: numberedTable(36),
  name: 'offsets of broadcasting members',
  since: LEVEL_OF.keepOwed,
  topicAt: 'first',
  keyColumns: {
    topicNumber: u32Column,
    group: textColumn,
    clientId: textColumn,
    queueId: u32Column,
  },
  valueColumns: { queueOffset: u64Column },
});
