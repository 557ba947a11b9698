/** Reads, checks and writes the settings that protocol/topic-settings.ts declares. */
import { brokerError } from '../../../protocol/failures/errors.ts';
import {
  mapTopicSettings,
  TOPIC_SETTING_LIST,
  type TopicSettings,
} from '../../../protocol/topic-settings.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';
import type { Command } from '../../../store/state/features/commands.ts';
import { topicSetting } from '../../../store/state/features/settings/settings.ts';

/** The settings that are on, or that would be after `change`. */
export function topicSettingsOf(state: DerivedState, topic: string, change: TopicSettings = {}) {
  const topicNumber = state.topicNumber(topic);
  return mapTopicSettings(
    'name',
    ({ name }) => (change[name] ?? topicSetting(state.tables, topicNumber, name)) || undefined,
  );
}

/** @throws BrokerError if a value is out of range, or the broker group's feature level is too low for it */
export function checkTopicSettings(
  change: TopicSettings,
  brokerGroup: string,
  level: number,
): void {
  for (const { name, option, minMs, maxMs, since } of TOPIC_SETTING_LIST) {
    const valueMs = change[name] ?? 0;
    if (valueMs === 0) continue;
    if (valueMs < minMs || valueMs > maxMs)
      throw brokerError('topicSettingRange', { option, valueMs, minMs, maxMs });
    if (level < since)
      throw brokerError('topicSettingLevel', { option, since, brokerGroup, level });
  }
}

/** Returns commands only for the values that differ. An absent value stays as it is. */
export function topicSettingCommands(
  state: DerivedState,
  topic: string,
  wanted: TopicSettings,
): readonly Command[] {
  const had = topicSettingsOf(state, topic);
  return TOPIC_SETTING_LIST.flatMap(({ name: key }): Command[] => {
    const value = wanted[key];
    if (value === undefined || value === (had[key] ?? 0)) return [];
    return [{ kind: 'settingPut', topic, key, value: value === 0 ? '' : String(value) }];
  });
}
