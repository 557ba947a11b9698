/** Topics that keep what is unconsumed, and what their dead letters need. needs.ts says what follows from them. */
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { topicOfLiteHome } from '../../../../protocol/reserved-topics.ts';
import { defineTable, u32Column, u64Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { OF_CLUSTER, settingRows } from '../settings/settings.ts';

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

/** The setting `keep-unconsumed`, as leaders up to version 0.6.0 recorded it. */
export function wasKeptByDefault(tables: Tables): boolean {
  return tables.of(keepingTopics).get(NEW_TOPICS) !== null;
}

/** The key of a topic's row among the settings, which says that an operator lets its unconsumed messages expire. */
export const LETS_EXPIRE_SETTING = 'letsExpire';

export function letsExpire(tables: Tables, topic: string): boolean {
  const topicNumber = tables.topics.get(topicOfLiteHome(topic) ?? topic)?.number;
  if (topicNumber === undefined) return false;
  return tables.of(settingRows).get({ topicNumber, key: LETS_EXPIRE_SETTING }) !== null;
}

/** Called when feature level 7 begins. An earlier `false` may be only the default that the founders have recorded. */
export function beginKeeping(tables: Tables): void {
  const [table, key] = [tables.of(settingRows), { ...OF_CLUSTER, key: 'keep-unconsumed' }];
  if (table.get(key)?.value !== 'false') return;
  table.put({ ...key, value: 'true' });
  tables.changes.push({ kind: 'setting' });
}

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
