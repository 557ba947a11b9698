/**
 * The settings that only a topic has. An entry here is the whole declaration: the request fields, the storage, the catalogue's
 * copy, the options of `topic create` and `topic set`, the cluster file, `definitions` and the page follow from it.
 *
 * A value is a duration in milliseconds, and 0 turns the setting off. A topic can also override a cluster setting of any form
 * that is declared with `isPerTopic`.
 */

import { DAY_MS } from '../base/durations.ts';
import { LEVEL_OF } from './level-of.ts';

interface TopicSettingDeclaration {
  /** One word: the command-line option, and the key in files. */
  readonly option: string;
  /** The field's number in `topicChange` and in a topic's description. Numbers from 200 are reserved for these settings. */
  readonly fieldNumber: number;
  /** The feature level that every broker group must have before the setting is turned on. */
  readonly since: number;
  readonly minMs: number;
  readonly maxMs: number;
  readonly help: string;
  /** These two complete "topic orders ...". */
  readonly onText: (duration: string) => string;
  readonly offText: string;
  /** What a lower value discards. Applying a file, or an edit on the page, then asks for confirmation. */
  readonly loss: string;
  readonly page: Readonly<
    Record<'en' | 'zh', { readonly label: string; readonly warning: string }>
  >;
}

export const TOPIC_SETTINGS = {
  onceMs: {
    option: 'once',
    fieldNumber: 200,
    since: LEVEL_OF.once,
    minMs: 1_000,
    // Ten years.
    maxMs: 3_660 * DAY_MS,
    help: 'require the property ONCE_KEY, and store each key once within this period: 7d; makes the topic fixed; 0 turns it off',
    onText: (duration) => `stores each ONCE_KEY once within ${duration}`,
    offText: 'requires no ONCE_KEY',
    loss: 'older ONCE_KEY values',
    page: {
      en: {
        label: 'ONCE_KEY period',
        warning: 'Older keys are forgotten. A send that repeats one is stored again.',
      },
      zh: { label: 'ONCE_KEY 去重周期', warning: '较早的键将被遗忘，重复发送会被再次存储。' },
    },
  },
} as const satisfies Record<string, TopicSettingDeclaration>;

/** The row beside `onceMs` that says since when the topic has had a period. Only the broker writes it. */
export const ONCE_SINCE_SETTING = 'onceSinceMs';

export type TopicSettingName = keyof typeof TOPIC_SETTINGS;
export type TopicSettings = { readonly [Name in TopicSettingName]?: number | undefined };

export function isTopicSettingName(name: string): name is TopicSettingName {
  return Object.hasOwn(TOPIC_SETTINGS, name);
}

export const TOPIC_SETTING_LIST = Object.keys(TOPIC_SETTINGS)
  .filter(isTopicSettingName)
  .map((name) => ({ name, ...TOPIC_SETTINGS[name] }));

export type TopicSetting = (typeof TOPIC_SETTING_LIST)[number];

/**
 * The declared settings and the durations from before feature level 5. Those have frozen fields and commands
 * (broker/group/metadata/topic-settings.ts) and their own help, and are otherwise handled alike.
 */
export const TOPIC_DURATIONS = [
  { name: 'minRetentionMs', option: 'minRetention' },
  { name: 'maxRetentionMs', option: 'maxRetention' },
  { name: 'liteExpiryMs', option: 'liteExpiry' },
  ...TOPIC_SETTING_LIST,
] as const;

export type TopicDuration = (typeof TOPIC_DURATIONS)[number];
export type TopicDurations = { readonly [Name in TopicDuration['name']]?: number | undefined };

type Keyed<Key extends string, Value> = undefined extends Value
  ? { [Each in Key]?: Exclude<Value, undefined> }
  : { [Each in Key]: Value };

/** The result builds an object with a property for each setting, under its name or its option. Undefined values are omitted. */
function mapperOf<Setting extends Record<'name' | 'option', string>>(settings: readonly Setting[]) {
  return <By extends 'name' | 'option', Value>(
    by: By,
    toValue: (setting: Setting) => Value,
  ): Keyed<Setting[By], Value> => {
    const entries = settings.map((setting) => [setting[by], toValue(setting)]);
    return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
  };
}

export const mapTopicSettings = mapperOf(TOPIC_SETTING_LIST);
export const mapTopicDurations = mapperOf<TopicDuration>(TOPIC_DURATIONS);
