/**
 * The settings that only a topic has. An entry here is the whole declaration: the request fields, the storage, the catalogue's
 * copy, the options of `topic create` and `topic set`, the cluster file, `definitions` and the page follow from it.
 *
 * A setting is a duration in milliseconds, which 0 turns off, or a switch. Both are off by default. For any other form, or a
 * default for the whole cluster, declare a cluster setting with `isPerTopic`.
 */

import { DAY_MS } from '../base/durations.ts';
import { LEVEL_OF } from './level-of.ts';

interface Duration {
  readonly form: 'duration';
  readonly minMs: number;
  readonly maxMs: number;
  readonly help: string;
  /** These two complete "topic orders ...". */
  readonly onText: (duration: string) => string;
  readonly offText: string;
}

interface Switch {
  readonly form: 'switch';
  /** The help of `--option` and of `--no-option`. */
  readonly help: string;
  readonly offHelp: string;
  /** These two complete "topic orders ...". */
  readonly onText: string;
  readonly offText: string;
}

interface Declaration {
  /** One word: the command-line option, and the key in files. */
  readonly option: string;
  /** The field's number in `topicChange` and in a topic's description. Numbers from 200 are reserved for these settings. */
  readonly fieldNumber: number;
  /** The feature level of the field in `topicChange`. It is part of the wire tag of that request. */
  readonly since: number;
  /** What lowering it or turning it off discards. Applying a file, or an edit on the page, then asks for confirmation. */
  readonly loss: string;
  readonly page: Readonly<
    Record<'en' | 'zh', { readonly label: string; readonly warning: string }>
  >;
}

const TOPIC_SETTINGS = {
  onceMs: {
    form: 'duration',
    option: 'once',
    fieldNumber: 200,
    since: LEVEL_OF.once,
    minMs: 1_000,
    // Ten years.
    maxMs: 3_660 * DAY_MS,
    help: 'idempotency window: require the property ONCE_KEY, and store each key once within this time, as in 7d; makes the topic fixed, permanently; 0 turns the window off',
    onText: (duration) => `stores each ONCE_KEY once within ${duration}`,
    offText: 'requires no ONCE_KEY',
    loss: 'older ONCE_KEY values',
    page: {
      en: {
        label: 'Idempotency window',
        warning: 'Older keys are forgotten. A send that repeats one is stored again.',
      },
      zh: { label: '幂等窗口', warning: '较早的键将被遗忘，重复发送会被再次存储。' },
    },
  },
} as const satisfies Record<string, Declaration & (Duration | Switch)>;

const KEEP_UNCONSUMED = {
  form: 'switch',
  name: 'keepsUnconsumed',
  option: 'keepUnconsumed',
  help: 'keep unconsumed messages even without a consumer group, and beyond --max-retention and --lite-expiry',
  offHelp: 'let messages expire that a consumer group is owed; by default they are kept',
  onText: 'never expires unconsumed messages',
  offText: 'lets unconsumed messages expire',
} as const;

/**
 * The settings from before feature level 5. Their request fields and commands are frozen
 * (broker/group/core/metadata/topic-settings.ts), they have their own forms on the page, and a cluster file cannot set them.
 */
const FROZEN_TOPIC_SETTINGS = [
  { form: 'duration', name: 'minRetentionMs', option: 'minRetention' },
  { form: 'duration', name: 'maxRetentionMs', option: 'maxRetention' },
  { form: 'duration', name: 'liteExpiryMs', option: 'liteExpiry' },
  KEEP_UNCONSUMED,
] as const;

/** The row beside `onceMs` that says since when the topic has had a period. Only the broker writes it. */
export const ONCE_SINCE_SETTING = 'onceSinceMs';

export type TopicSettingName = keyof typeof TOPIC_SETTINGS;
type Declared = {
  [Name in TopicSettingName]: { readonly name: Name } & (typeof TOPIC_SETTINGS)[Name];
}[TopicSettingName];
export type AnyTopicSetting = Declared | (typeof FROZEN_TOPIC_SETTINGS)[number];

type Form = AnyTopicSetting['form'];
type Key = 'name' | 'option';
type OfForm<Setting, F extends Form> = Extract<Setting, { readonly form: F }>;
type Names<F extends Form> = Pick<OfForm<AnyTopicSetting, F>, Key | 'form'>;

export type WordedTopicSetting = (Names<'duration'> & Duration) | (Names<'switch'> & Switch);
export type TopicSetting = WordedTopicSetting & Declaration;

type Values<Setting extends AnyTopicSetting, By extends Key> = {
  readonly [Each in Setting as Each[By]]?:
    | (Each['form'] extends 'switch' ? boolean : number)
    | undefined;
};
export type TopicSettings = Values<Declared, 'name'>;
export type AllTopicSettings<By extends Key = 'name'> = Values<AnyTopicSetting, By>;

export function isTopicSettingName(name: string): name is TopicSettingName {
  return Object.hasOwn(TOPIC_SETTINGS, name);
}

// `Object.entries` forgets which declaration belongs to which name.
const DECLARED = Object.entries(TOPIC_SETTINGS).map(
  ([name, line]) => ({ name, ...line }) as Declared,
);

export const TOPIC_SETTING_LIST: readonly TopicSetting[] = DECLARED;
/** The settings whose command-line options and output are generated. */
export const WORDED_TOPIC_SETTINGS: readonly WordedTopicSetting[] = [KEEP_UNCONSUMED, ...DECLARED];
/** Durations come first. This is the order in exported files. */
export const ALL_TOPIC_SETTINGS = [...FROZEN_TOPIC_SETTINGS, ...DECLARED].sort(
  (a, b) => Number(a.form === 'switch') - Number(b.form === 'switch'),
);

type Keyed<Name extends string, Value> = undefined extends Value
  ? { [Each in Name]?: Exclude<Value, undefined> }
  : { [Each in Name]: Value };

/** Returns a function that builds an object with a property for each setting, under its name or its option. Undefined values are omitted. */
function mapperOf<
  Setting extends AnyTopicSetting,
  D extends Names<'duration'>,
  S extends Names<'switch'>,
>(settings: readonly (D | S)[]) {
  const isSwitch = (setting: D | S): setting is S => setting.form === 'switch';
  return <By extends Key, OfDuration, OfSwitch>(
    by: By,
    to: { duration(setting: D): OfDuration; switch(setting: S): OfSwitch },
  ): Keyed<OfForm<Setting, 'duration'>[By], OfDuration> &
    Keyed<OfForm<Setting, 'switch'>[By], OfSwitch> => {
    const entries = settings.map((each) => [
      each[by],
      isSwitch(each) ? to.switch(each) : to.duration(each),
    ]);
    return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
  };
}

export const mapTopicSettings = mapperOf<
  Declared,
  OfForm<TopicSetting, 'duration'>,
  OfForm<TopicSetting, 'switch'>
>(TOPIC_SETTING_LIST);
export const mapAllTopicSettings = mapperOf<AnyTopicSetting, Names<'duration'>, Names<'switch'>>(
  ALL_TOPIC_SETTINGS,
);
