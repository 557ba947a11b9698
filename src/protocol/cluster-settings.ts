/**
 * The settings that hold for the whole cluster: those that decide the fate of messages, or what clients may do. A line
 * here is the whole declaration. The flag, the manual, `cluster settings` and the replication follow from it (ADR-29).
 */

import { KIB, MIB } from '../base/sizes.ts';
import { isTimeZone } from '../base/time-zone.ts';
import { isArchiveUrl, NO_ARCHIVE } from './archive-url.ts';
import { CAPACITY_MAX, DEFAULT_CAPACITIES } from './capacity.ts';
import { areDelayLevels, DELAY_LEVEL_LIMITS, STANDARD_DELAY_LEVELS } from './delay-levels.ts';
import { joined, verbatim, type Worded, worded } from './failures/reasons.ts';
import {
  areIgnoredProperties,
  IGNORED_PROPERTIES_LENGTH_MAX,
  NO_IGNORED_PROPERTIES,
} from './ignored-properties.ts';
import { LEVEL_OF } from './level-of.ts';
import { parseNameServerList } from './name-server-list.ts';
import {
  isIssuer,
  isOidcWord,
  NO_CLIENT_SECRET,
  NO_ISSUER,
  NO_MAPPED_USERS,
  OIDC_SETTING_LENGTH_MAX,
  parseMappedUsers,
  SAME_CLIENT,
} from './security/oidc-settings.ts';

export type SettingValue = number | boolean | string;

interface Words<Value> {
  /** What the founders of a new cluster record if their files do not have the key. */
  readonly standard: Value;
  /** What applies instead in an upgraded cluster, until it records a value. Default: `standard`. */
  readonly upgraded?: Value;
  /** Describes the default, if the value alone does not. */
  readonly standardText?: string;
  /** A topic can have a value of its own. */
  readonly isPerTopic?: true;
  /** Only `cluster settings` can set this key: a broker has no flag for it. */
  readonly isRecordedOnly?: true;
  /** The feature level that a change needs, because an older leader would ignore the key. */
  readonly since?: number;
  /** One line, for lists. */
  readonly help: string;
  /** When to change the setting, and caveats. */
  readonly more: string;
  readonly example: string;
}

interface Range {
  /** `hours`, `bytes`, `count`. */
  readonly unit: string;
  readonly min: number;
  readonly max: number;
  readonly isUnlimitedAtZero?: true;
}

export type SettingDeclaration = Words<SettingValue> &
  (
    | ({ readonly form: 'number'; readonly isWhole: boolean } & Range)
    | { readonly form: 'switch' }
    | ({ readonly form: 'text' } & Syntax)
  );

interface Syntax {
  /** Text that follows "must be" in an error message. */
  readonly syntax: Worded;
  readonly isValid: (text: string) => boolean;
}

const amount = (line: Words<number> & Range) =>
  ({ ...line, form: 'number', isWhole: line.unit === 'bytes' || line.unit === 'count' }) as const;
const onOff = (line: Words<boolean>) => ({ ...line, form: 'switch' }) as const;
const words = (line: Words<string> & Syntax) => ({ ...line, form: 'text' }) as const;

const ANY = Number.MAX_SAFE_INTEGER;
const OIDC = { isRecordedOnly: true, since: LEVEL_OF.signIn } as const;
const CAPACITY_EFFECT = 'Lowering it deletes nothing. `mq-raft check` warns at 80 %.';

export const CLUSTER_SETTINGS = {
  'retention-hours': amount({
    unit: 'hours',
    min: 0,
    // A hundred years.
    max: 876_600,
    isUnlimitedAtZero: true,
    // RocketMQ's three days.
    standard: 72,
    help: 'how long to keep messages; 0 keeps them forever',
    more: 'Only whole segments are deleted.',
    example: '168',
  }),
  'retention-bytes': amount({
    unit: 'bytes',
    min: 0,
    max: ANY,
    isUnlimitedAtZero: true,
    standard: 0,
    help: 'delete consumed messages when the log exceeds this size; 0 disables',
    more: 'It limits the log of each broker group. Unconsumed messages are kept even above the limit.',
    example: '107374182400',
  }),
  'keep-unconsumed': onOff({
    standard: true,
    standardText: 'true, unless the cluster has recorded false',
    help: 'new topics keep what their consumer groups are owed beyond the retention',
    more: 'Existing topics keep their own setting.',
    example: 'false',
  }),
  'auto-create-topics': onOff({
    standard: false,
    help: 'create a topic when it is first used',
    more: 'For development. In production a misspelt topic should be an error.',
    example: 'true',
  }),
  'body-size-bytes-max': amount({
    unit: 'bytes',
    // The paths for small sends do not look at the setting.
    min: 64 * KIB,
    max: 6 * MIB,
    standard: 4 * MIB,
    upgraded: 4 * MIB - 64 * KIB,
    standardText: '4194304; 4128768 in a cluster that was founded by 0.4.0 or earlier',
    help: 'largest accepted message body, from 64 KiB to 6 MiB',
    more: 'The official Node.js, C# and Rust consumers read at most 4 MiB including the properties: a larger message becomes a dead letter of their consumer group. With 4128768, every message fits. Stored messages are unaffected.',
    example: '4128768',
  }),
  'once-ignored-properties': words({
    standard: NO_IGNORED_PROPERTIES,
    isPerTopic: true,
    isRecordedOnly: true,
    since: LEVEL_OF.ignoredProperties,
    syntax: worded('propertyNamesForm', { lengthMax: IGNORED_PROPERTIES_LENGTH_MAX }),
    isValid: areIgnoredProperties,
    help: 'user properties that may differ between sends of one ONCE_KEY, besides trace context',
    more: 'A send that differs only in these gets the first receipt, and is not stored.',
    example: 'requestId,x-app-*',
  }),
  'topics-max': amount({
    unit: 'count',
    min: 1,
    max: CAPACITY_MAX,
    standard: DEFAULT_CAPACITIES['topics-max'],
    help: `topics in each broker group, at most ${CAPACITY_MAX}`,
    more: `Retry and dead-letter topics count too. ${CAPACITY_EFFECT}`,
    example: '50000',
  }),
  'consumer-groups-max': amount({
    unit: 'count',
    min: 1,
    max: CAPACITY_MAX,
    standard: DEFAULT_CAPACITIES['consumer-groups-max'],
    help: `consumer groups in each broker group, at most ${CAPACITY_MAX}`,
    more: `A consumer group of classic clients also uses a retry topic. ${CAPACITY_EFFECT}`,
    example: '50000',
  }),
  'delay-days-max': amount({
    unit: 'days',
    min: 0,
    // Ten years.
    max: 3_660,
    standard: 40,
    help: 'longest accepted delivery delay',
    more: 'Messages that are already waiting are unaffected.',
    example: '7',
  }),
  'delay-levels': words({
    standard: STANDARD_DELAY_LEVELS,
    since: LEVEL_OF.delayLevels,
    syntax: worded('delayLevelsForm', { countMax: DELAY_LEVEL_LIMITS.countMax }),
    isValid: areDelayLevels,
    help: 'the delay for each delay level of classic clients',
    more: "It is RocketMQ's `messageDelayLevel`. Classic retries begin at level 3, unless their consumer group has a backoff. Messages that are already waiting keep their time, and `delay-days-max` does not apply.",
    example: '1s 5s 10s 1m 1h 1d 30d',
  }),
  'delayed-messages-max': amount({
    unit: 'count',
    min: 0,
    max: ANY,
    isUnlimitedAtZero: true,
    standard: 0,
    help: 'maximum number of delayed messages waiting in a broker group; 0 is unlimited',
    more: 'Further delayed messages are refused. Waiting messages use disk space but almost no memory.',
    example: '1000000',
  }),
  // The defaults are RocketMQ's transactionTimeOut, transactionCheckInterval and transactionCheckMax.
  'transaction-check-after-seconds': amount({
    unit: 'seconds',
    min: 1,
    max: 3_600,
    standard: 6,
    help: 'delay before asking a producer about an undecided transaction',
    more: 'Set it above the usual duration of your transactions. A producer can override it per message.',
    example: '20',
  }),
  'transaction-check-interval-seconds': amount({
    unit: 'seconds',
    min: 1,
    max: 3_600,
    standard: 30,
    help: 'interval between checks of an undecided transaction',
    more: 'A check that is already scheduled keeps its time.',
    example: '60',
  }),
  'transaction-checks': amount({
    unit: 'count',
    min: 1,
    max: 100_000,
    standard: 15,
    help: 'number of checks before a transaction is left to an operator',
    more: 'A check counts only if a producer was connected. The message is kept until someone decides: see `mq-raft transaction list --parked`.',
    example: '30',
  }),
  'follower-read-bytes': amount({
    unit: 'bytes',
    min: 0,
    max: ANY,
    // Several seconds of the fastest traffic, so that a live consumer stays with the leader.
    standard: 256 * MIB,
    help: 'send a classic consumer to a follower when it is this far behind the end of the log; 0 disables',
    more: 'The leader then serves only the consumers that keep up.',
    example: '1073741824',
  }),
  'leaderless-read-seconds': amount({
    unit: 'seconds',
    min: 0,
    max: 86_400,
    // A name server drops a dead leader after 2 minutes, and clients learn that 30 s later.
    standard: 300,
    help: 'how long a node without a leader serves pulls and searches; 0 disables',
    more: 'An isolated node does not learn of deleted topics for this long. With access-mode enforce, it serves users only routes after 10 seconds.',
    example: '3600',
  }),
  'name-servers': words({
    standard: 'own',
    isRecordedOnly: true,
    syntax: worded('nameServersForm'),
    isValid: (text) => text === 'own' || parseNameServerList(text) !== null,
    help: "the name servers of all brokers, and their regions; with own, each node's `namesrv`",
    more: '`mq-raft cluster apply` sets it.',
    example: 'payments=10.0.0.1:9876/east,10.1.0.1:9876/west',
  }),
  archive: words({
    standard: NO_ARCHIVE,
    isRecordedOnly: true,
    syntax: worded('archiveUrlForm'),
    isValid: (text) => text === NO_ARCHIVE || isArchiveUrl(text),
    help: 'entries expire only after this archive has them',
    more: '`mq-raft archive run` writes it.',
    example: 's3://records/payments',
  }),
  'time-zone': words({
    standard: 'UTC',
    isRecordedOnly: true,
    syntax: worded('timeZoneForm'),
    isValid: isTimeZone,
    help: "time zone of the account's business day, which runs from midnight to midnight",
    more: 'The current day ends at midnight in the new zone.',
    example: 'Asia/Shanghai',
  }),
  'oidc-issuer': words({
    ...OIDC,
    standard: NO_ISSUER,
    syntax: worded('issuerForm'),
    isValid: isIssuer,
    help: 'the OpenID Connect provider through which people sign in',
    more: 'Whoever controls it can sign in as every user of `oidc-users`.',
    example: 'https://sso.example.com/realms/staff',
  }),
  'oidc-client-id': words({
    ...OIDC,
    standard: 'mq-raft',
    syntax: worded('clientIdForm'),
    isValid: isOidcWord,
    help: "this cluster's client id at the provider",
    more: 'Give each cluster its own, or a sign-in for one also works at the others.',
    example: 'mq-raft-payments',
  }),
  'oidc-device-client-id': words({
    ...OIDC,
    since: LEVEL_OF.deviceClient,
    standard: SAME_CLIENT,
    syntax: worded('clientIdForm'),
    isValid: isOidcWord,
    help: 'the client id of `mq-raft login`, if it differs from `oidc-client-id`',
    more: 'Google needs a client of another type for the device flow.',
    example: '123-abc.apps.googleusercontent.com',
  }),
  'oidc-device-client-secret': words({
    ...OIDC,
    since: LEVEL_OF.deviceClient,
    standard: NO_CLIENT_SECRET,
    syntax: worded('clientSecretForm'),
    isValid: isOidcWord,
    help: 'the secret of `oidc-device-client-id`, which anybody can read',
    more: 'Google demands one, and assumes that devices cannot keep it. A real secret belongs in `oidc-secret-file`.',
    example: 'GOCSPX-abc',
  }),
  'oidc-claim': words({
    ...OIDC,
    standard: 'groups',
    syntax: worded('claimForm'),
    isValid: isOidcWord,
    help: 'the claim of the ID token that `oidc-users` looks at',
    more: 'Dots lead into objects. Choose a claim that people cannot edit.',
    example: 'realm_access.roles',
  }),
  'oidc-users': words({
    ...OIDC,
    standard: NO_MAPPED_USERS,
    syntax: worded('mappedUsersForm', { lengthMax: OIDC_SETTING_LENGTH_MAX }),
    isValid: (text) => parseMappedUsers(text) !== null,
    help: 'which value of the claim gives a person the rights of which user',
    more: 'The first match counts. Without one there is no access.',
    example: 'mq-admins=admin,mq-support=viewer',
  }),
} as const satisfies Record<string, SettingDeclaration>;

/** The manual of 0.6.0 has this key, so files and commands accept it with this warning. */
export const OBSOLETE_SETTING = {
  key: 'classic-repeats',
  warning: 'classic-repeats has no effect: a classic send that may be a repeat is always stored',
} as const;

export type SettingKey = keyof typeof CLUSTER_SETTINGS;
export type SettingValues = {
  readonly [Key in SettingKey]: (typeof CLUSTER_SETTINGS)[Key]['standard'];
};
/** What a node's flags, variables and file say. They apply to the keys for which the cluster has recorded nothing. */
export type OwnSettings = { readonly [Key in SettingKey]?: SettingValues[Key] | undefined };

// `Object.keys` forgets the type of the keys.
export const SETTING_KEYS = Object.keys(CLUSTER_SETTINGS) as readonly SettingKey[];

/** The keys that a broker's flags, variables and file have too. */
export type OwnSettingKey = Exclude<
  SettingKey,
  'name-servers' | 'archive' | 'time-zone' | 'once-ignored-properties' | `oidc-${string}`
>;
export const OWN_SETTING_KEYS = SETTING_KEYS.filter(
  (key): key is OwnSettingKey => declarationOf(key).isRecordedOnly !== true,
);

export function isSettingKey(key: string): key is SettingKey {
  return Object.hasOwn(CLUSTER_SETTINGS, key);
}

export function declarationOf(key: SettingKey): SettingDeclaration {
  return CLUSTER_SETTINGS[key];
}

/** The feature level that a change of the key needs. */
export function levelOfSetting(key: string): number {
  return (isSettingKey(key) ? declarationOf(key).since : undefined) ?? LEVEL_OF.settings;
}

/** The default while the cluster has recorded nothing. */
export function unrecordedDefault(key: SettingKey): SettingValue {
  const { standard, upgraded = standard } = declarationOf(key);
  return upgraded;
}

/** In the log and in requests a value is text, as `String` writes it. The result is not checked. */
export function valueOfText(key: SettingKey, text: string): SettingValue {
  const { form } = declarationOf(key);
  if (form === 'number') return text.trim() === '' ? Number.NaN : Number(text);
  return form === 'switch' && (text === 'true' || text === 'false') ? text === 'true' : text;
}

/** @returns what is wrong, such as `must be at least 1`; null if the value is valid */
export function valueProblem(key: SettingKey, value: unknown): string | null {
  return wordedValueProblem(key, value)?.message ?? null;
}

export function wordedValueProblem(key: SettingKey, value: unknown): Worded | null {
  const line = declarationOf(key);
  if (line.form === 'switch') {
    const form = joined('alternatives', ['true', 'false'].map(verbatim));
    return typeof value === 'boolean' ? null : worded('mustBe', { form });
  }
  if (line.form === 'text')
    return typeof value === 'string' && line.isValid(value)
      ? null
      : worded('mustBe', { form: line.syntax });
  const unit = line.unit === 'count' ? verbatim('') : worded('ofUnit', { unit: line.unit });
  if (typeof value !== 'number' || !Number.isFinite(value)) return worded('mustBeNumber', { unit });
  if (line.isWhole && !Number.isInteger(value)) return worded('mustBeWhole', { unit });
  if (value < line.min)
    return line.min === 0
      ? worded('mustNotBeNegative')
      : worded('mustBeAtLeast', { min: line.min });
  return value > line.max ? worded('mustBeAtMost', { max: line.max }) : null;
}

/** The value that keeps or accepts the most. Requires at least one. */
export function mostGenerous(key: SettingKey, texts: readonly string[]): string {
  const line = declarationOf(key);
  const rankOf = (text: string): number => {
    if (line.form === 'switch') return Number(text === 'true');
    if (line.form === 'text') return Number(text !== line.standard);
    return text === '0' && line.isUnlimitedAtZero ? Number.POSITIVE_INFINITY : Number(text);
  };
  return texts.reduce((best, text) => (rankOf(text) > rankOf(best) ? text : best));
}

/** Skips the keys of a later version. */
export function valuesOfRows(
  rows: Iterable<{ readonly key: string; readonly value: string }>,
): OwnSettings {
  const values: Record<string, SettingValue> = {};
  for (const { key, value } of rows) if (isSettingKey(key)) values[key] = valueOfText(key, value);
  return values;
}

export function rowsOfValues(values: OwnSettings): { key: SettingKey; value: string }[] {
  return SETTING_KEYS.flatMap((key) =>
    values[key] === undefined ? [] : [{ key, value: String(values[key]) }],
  );
}

/** Completes the values with the defaults. */
export function withDefaults(values: OwnSettings): SettingValues {
  const entries = SETTING_KEYS.map((key) => [key, values[key] ?? unrecordedDefault(key)]);
  // Each key has a value of its own form.
  return Object.fromEntries(entries) as SettingValues;
}
