/** Reads, checks and writes the settings that protocol/topic-settings.ts declares. */
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { isReservedKind, TRACE_TOPIC } from '../../../../protocol/reserved-topics.ts';
import {
  ALL_TOPIC_SETTINGS,
  type AllTopicSettings,
  type AnyTopicSetting,
  isTopicSettingName,
  mapAllTopicSettings,
  TOPIC_SETTING_LIST,
  type TopicSettingName,
} from '../../../../protocol/topic-settings.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import {
  keepingTopics,
  LETS_EXPIRE_SETTING,
  letsExpire,
} from '../../../../store/state/features/keeping/tables.ts';
import { liteExpiries } from '../../../../store/state/features/lite/lite-choices.ts';
import { topicSetting } from '../../../../store/state/features/settings/settings.ts';
import { maxRetentions } from '../../../../store/state/features/topics/topic-start.ts';
import type { Settings } from './settings.ts';

/** A switch is 0 or 1 here. */
interface Storage {
  read(state: DerivedState, topicNumber: number): number | undefined;
  put(topic: string, value: number): Command;
}

const FROZEN: Record<Exclude<AnyTopicSetting['name'], TopicSettingName>, Storage> = {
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
  keepsUnconsumed: {
    read: (state, topicNumber) =>
      Number(topicNumber > 0 && state.rows(keepingTopics).get({ topicNumber }) !== null),
    put: (topic, value) => ({ kind: 'topicKeepPut', topic, keepsUnconsumed: value > 0 }),
  },
};

function storageOf(key: AnyTopicSetting['name']): Storage {
  if (!isTopicSettingName(key)) return FROZEN[key];
  return {
    read: (state, topicNumber) => topicSetting(state.tables, topicNumber, key),
    put: (topic, value) => ({
      kind: 'settingPut',
      topic,
      key,
      value: value === 0 ? '' : String(value),
    }),
  };
}

/** The topic's own setting. */
export function keepsUnconsumed(state: DerivedState, topic: string): boolean {
  return FROZEN.keepsUnconsumed.read(state, state.topicNumber(topic)) === 1;
}

/**
 * Records an operator's choice, and from feature level 7 also a refusal.
 * @param wanted absent: a new topic follows the cluster's setting, and an existing topic stays as it is
 */
export function keepingCommands(
  state: DerivedState,
  settings: Settings,
  topic: string,
  wanted: boolean | undefined,
): readonly Command[] {
  const keepsByItself = state.featureLevel >= LEVEL_OF.keepOwed;
  // Reserved topics follow the topics that they serve (keeping/needs.ts). Usually nobody consumes traces.
  const isExempt = state.topic(topic) !== null || isReservedKind(topic) || topic === TRACE_TOPIC;
  const isInherited = !isExempt && settings.get('keep-unconsumed') !== keepsByItself;
  const keepsUnconsumed = wanted ?? (isInherited ? !keepsByItself : undefined);
  const commands = topicSettingCommands(state, topic, { keepsUnconsumed });
  if (!keepsByItself || keepsUnconsumed !== letsExpire(state.tables, topic)) return commands;
  const value = keepsUnconsumed ? '' : '1';
  return [...commands, { kind: 'settingPut', topic, key: LETS_EXPIRE_SETTING, value }];
}

/** Whether the topic keeps what is owed although no operator has chosen that; or would after `change`. */
export function keepsOwed(state: DerivedState, topic: string, change: AllTopicSettings = {}) {
  if (state.featureLevel < LEVEL_OF.keepOwed || change.keepsUnconsumed !== undefined) return false;
  return !keepsUnconsumed(state, topic) && !letsExpire(state.tables, topic);
}

/** The settings that are on, or that would be after `change`. */
export function topicSettingsOf(state: DerivedState, topic: string, change: AllTopicSettings = {}) {
  const topicNumber = state.topicNumber(topic);
  const stored = (name: AnyTopicSetting['name']) => storageOf(name).read(state, topicNumber) ?? 0;
  return mapAllTopicSettings('name', {
    duration: ({ name }) => (change[name] ?? stored(name)) || undefined,
    switch: ({ name }) => (change[name] ?? stored(name) > 0) || undefined,
  });
}

/** @throws BrokerError if a value is out of range */
export function checkTopicSettings(change: AllTopicSettings): void {
  for (const setting of TOPIC_SETTING_LIST) {
    const valueMs = Number(change[setting.name] ?? 0);
    if (setting.form !== 'duration' || valueMs === 0) continue;
    const { option, minMs, maxMs } = setting;
    if (valueMs < minMs || valueMs > maxMs)
      throw brokerError('topicSettingRange', { option, valueMs, minMs, maxMs });
  }
}

/** Returns commands only for the values that differ. An absent value stays as it is. */
export function topicSettingCommands(
  state: DerivedState,
  topic: string,
  wanted: AllTopicSettings,
): readonly Command[] {
  const had = topicSettingsOf(state, topic);
  return ALL_TOPIC_SETTINGS.flatMap(({ name }) => {
    const before = Number(had[name] ?? 0);
    const value = Number(wanted[name] ?? before);
    return value === before ? [] : [storageOf(name).put(topic, value)];
  });
}
