/** The recorded settings of the cluster and of topics. Keys and values are text to the state. */

import { NO_ARCHIVE } from '../../../../protocol/archive-url.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { settingRow } from '../../../../protocol/requests/settings.ts';
import { isTopicSettingName, type TopicSettingName } from '../../../../protocol/topic-settings.ts';
import { field, text } from '../../../../protocol/wire/record-fields.ts';
import { commandFormat } from '../../tables/command-format.ts';
import { defineTable, textColumn, u32Column } from '../../tables/define-table.ts';
import type { Tables } from '../../tables/tables.ts';
import { archiveMark } from '../archive/archive-mark.ts';
import { defineCommand } from '../define-command.ts';

/** No topic has this number. */
export const OF_CLUSTER = { topicNumber: 0 } as const;

export const settingRows = defineTable({
  prefix: '!',
  name: 'settings',
  since: LEVEL_OF.settings,
  topicAt: 'first',
  keyColumns: { topicNumber: u32Column, key: textColumn },
  valueColumns: { value: textColumn },
});

type Numbers = Readonly<Partial<Record<TopicSettingName, number>>>;

const caches = new WeakMap<Tables, { version: number; byTopic: Map<number, Numbers> }>();

/** 0 if the setting is off; a switch that is on is 1. Cheap enough for each send. */
export function topicSetting(tables: Tables, topicNumber: number, name: TopicSettingName): number {
  const table = tables.of(settingRows);
  let cache = caches.get(tables);
  if (cache?.version !== table.version) {
    const byTopic = new Map<number, Numbers>();
    for (const { topicNumber: number, key, value } of table.rows()) {
      if (isTopicSettingName(key))
        byTopic.set(number, { ...byTopic.get(number), [key]: Number(value) });
    }
    cache = { version: table.version, byTopic };
    caches.set(tables, cache);
  }
  return cache.byTopic.get(topicNumber)?.[name] ?? 0;
}

const settingPutFormat = commandFormat(
  'settingPut',
  140,
  // With an empty topic, the value is the cluster's.
  { ...settingRow, topic: field(3, text) },
  { since: LEVEL_OF.settings },
);

export const settingPut = defineCommand(settingPutFormat, {
  summary: 'records a setting of the cluster or of a topic; an empty value removes it',
  apply: (tables, { key, value, topic }): { readonly kind: 'settingPut' } => {
    const topicNumber = topic === '' ? OF_CLUSTER.topicNumber : tables.topics.get(topic)?.number;
    if (topicNumber === undefined) return { kind: 'settingPut' };
    // Deleting the mark lets an operator start over with an archive that has lost its end.
    if (key === 'archive' && value === NO_ARCHIVE) tables.of(archiveMark).delete({});
    if (value === '') tables.of(settingRows).delete({ topicNumber, key });
    else tables.of(settingRows).put({ topicNumber, key, value });
    tables.changes.push({ kind: 'setting' });
    return { kind: 'settingPut' };
  },
  digest: (words) => words.u32(140),
});
