/** Topics that keep what is unconsumed, and what their dead letters need. needs.ts says what follows from them. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { defineTable, u32Column, u64Column } from '../../tables/define-table.ts';

/** No topic has this number. Its row says that new topics keep what is unconsumed. */
export const NEW_TOPICS = { topicNumber: 0 } as const;

/** `abandonedBefore`: where in the log one of its consumer groups was last deleted; 0 if none was. */
export const keepingTopics = defineTable({
  prefix: 'w',
  name: 'topics that keep unconsumed messages',
  since: LEVEL_OF.keepUnconsumed,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column },
  valueColumns: { abandonedBefore: u64Column },
});

/** A replay gives the original to its group again. Rows are written for every topic, since any may get the setting later. */
export const deadOriginals = defineTable({
  prefix: ':',
  name: 'originals of dead letters',
  since: LEVEL_OF.keepUnconsumed,
  topicAt: 'first',
  keyColumns: {
    topicNumber: u32Column,
    queueId: u32Column,
    queueOffset: u64Column,
    letterTopicNumber: u32Column,
  },
  valueColumns: { letterOffset: u64Column },
});
