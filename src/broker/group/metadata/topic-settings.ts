/** Reads, checks and writes the settings that protocol/topic-settings.ts declares. */
import { brokerError } from '../../../protocol/failures/errors.ts';
import {
  isTopicSettingName,
  mapTopicDurations,
  TOPIC_DURATIONS,
  TOPIC_SETTING_LIST,
  type TopicDuration,
  type TopicDurations,
  type TopicSettingName,
  type TopicSettings,
} from '../../../protocol/topic-settings.ts';
import type { DerivedState } from '../../../store/state/derived-state.ts';
import type { Command } from '../../../store/state/features/commands.ts';
import { liteExpiries } from '../../../store/state/features/lite/lite-choices.ts';
import { topicSetting } from '../../../store/state/features/settings/settings.ts';
import { maxRetentions } from '../../../store/state/features/topics/topic-start.ts';

interface Storage {
  read(state: DerivedState, topicNumber: number): number | undefined;
  put(topic: string, valueMs: number): Command;
}

const FROZEN: Record<Exclude<TopicDuration['name'], TopicSettingName>, Storage> = {
  minRetentionMs: {
    read: (state, number) => state.tables.topics.byNumber(number)?.config.minRetentionMs,
    put: (topic, minRetentionMs) => ({ kind: 'topicRetentionPut', topic, minRetentionMs }),
  },
  maxRetentionMs: {
    read: (state, topicNumber) => state.rows(maxRetentions).get({ topicNumber })?.maxRetentionMs,
    put: (topic, maxRetentionMs) => ({ kind: 'topicMaxRetentionPut', topic, maxRetentionMs }),
  },
  liteExpiryMs: {
    read: (state, topicNumber) => state.rows(liteExpiries).get({ topicNumber })?.expiryMs,
    put: (topic, expiryMs) => ({ kind: 'topicExpiryPut', topic, expiryMs }),
  },
};

function storageOf(key: TopicDuration['name']): Storage {
  if (!isTopicSettingName(key)) return FROZEN[key];
  return {
    read: (state, topicNumber) => topicSetting(state.tables, topicNumber, key),
    put: (topic, ms) => ({ kind: 'settingPut', topic, key, value: ms === 0 ? '' : String(ms) }),
  };
}

/** The settings that are on, or that would be after `change`. */
export function topicSettingsOf(state: DerivedState, topic: string, change: TopicDurations = {}) {
  const topicNumber = state.topicNumber(topic);
  return mapTopicDurations(
    'name',
    ({ name }) => (change[name] ?? storageOf(name).read(state, topicNumber)) || undefined,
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
  wanted: TopicDurations,
): readonly Command[] {
  const had = topicSettingsOf(state, topic);
  return TOPIC_DURATIONS.flatMap(({ name }) => {
    const ms = wanted[name];
    return ms === undefined || ms === (had[name] ?? 0) ? [] : [storageOf(name).put(topic, ms)];
  });
}
