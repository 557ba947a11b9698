/**
 * An override names the settings of a topic or consumer group in which one broker group differs from the catalogue. It is
 * part of the item, so only the catalogue's group writes it, and the broker group copies it like any other change.
 */
import { isDeepStrictEqual } from 'node:util';
import { delayFieldsOf } from '../../../../protocol/group-policy.ts';
import type { CatalogueItem } from '../../../../protocol/requests/catalogue.ts';
import { isFixed } from '../../../../protocol/topic-layout.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import {
  catalogueOverrides,
  isBaseless,
  overridesTextOf,
} from '../../../../store/state/features/catalogue/overrides.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import { BrokerError, type BrokerRequest } from '../../../common/broker-api.ts';
import { DEFAULT_MAX_ATTEMPTS } from '../../../common/limits/metadata.ts';
import { deadLetterTopicOf } from '../../../common/names.ts';
import { chosenTypes } from '../../messaging/produce/message-type.ts';

type Forms = Pick<CatalogueItem, 'topic' | 'group'>;
export type Override = Partial<NonNullable<Forms['topic']> & NonNullable<Forms['group']>> & {
  /** The broker group has deleted the consumer group, and does not copy it. */
  readonly isDeleted?: true;
};
/** By broker group. */
export type Overrides = Map<string, Override>;

/** The settings that a request gives under the same name. */
const PLAIN = [
  ...['queueCount', 'permission', 'minRetentionMs', 'maxRetentionMs', 'liteExpiryMs'],
  ...['keepsUnconsumed', 'maxAttempts', 'firstDelayMs', 'lastDelayMs', 'deadLetterTopic'],
  ...['isExclusive', 'isPaused', 'delaysMs', 'isWildcard', 'holdsOrder'],
];
export const OVERRIDABLE = [...PLAIN, 'messageTypes', 'isClassicExempt'];

/** The settings of a consumer group that a client has created. */
export const DEFAULT_GROUP: NonNullable<Forms['group']> = {
  maxAttempts: DEFAULT_MAX_ATTEMPTS,
  fifo: false,
  ...delayFieldsOf(null),
  deadLetterTopic: '',
  isExclusive: false,
};

export function overridesOf({ overrides = '[]' }: Pick<CatalogueItem, 'overrides'>): Overrides {
  return new Map(JSON.parse(overrides));
}

/** Whether the item is in the catalogue with the settings of the catalogue's own broker group. */
export function hasBase({ id, overrides }: CatalogueItem): boolean {
  return id > 0 && !isBaseless(overrides);
}

/** Whether a consumer group has chosen the topic for its dead letters, in all broker groups or by an override. */
export function isChosenForDeadLetters(state: DerivedState, topic: string): boolean {
  if (state.tables.groups.countWithDeadLetterTopic(topic) > 0) return true;
  return [...state.rows(catalogueOverrides).rows()]
    .flatMap(({ json }) => [...overridesOf({ overrides: json }).values()])
    .some(({ deadLetterTopic }) => deadLetterTopic === topic);
}

/** Hold the topic's lock until the choice is recorded. @throws BrokerError if the topic is fixed */
export function checkTakesDeadLetters(state: DerivedState, topic: string): void {
  if (!isFixed(state.layout(topic))) return;
  const why = 'each broker group writes dead letters to a queue of its own';
  throw new BrokerError('badRequest', `Topic "${topic}" is fixed, and ${why}. Choose another.`);
}

/** No command if this log has them already. */
export function overrideCommands(state: DerivedState, key: string, json = ''): readonly Command[] {
  return json === overridesTextOf(state.tables, key) ? [] : [{ kind: 'overridesPut', key, json }];
}

export function picked(from: object, names: readonly string[]): Override {
  const entries = Object.entries(from);
  return Object.fromEntries(
    entries.filter(([name, value]) => value !== undefined && names.includes(name)),
  );
}

/** A consumer group's form leaves these out unless they are in use. */
export function withAbsentSettings(group: NonNullable<Forms['group']>) {
  const { isPaused = false, delaysMs = [], isWildcard = false, holdsOrder = false } = group;
  return { ...group, isPaused, delaysMs, isWildcard, holdsOrder };
}

export function settingsIn({ topic, group }: Forms): Override {
  return picked({ ...topic, ...(group && withAbsentSettings(group)) }, OVERRIDABLE);
}

/** The settings in which the override differs from the item. */
export function differing(override: Override, item: Forms): Override {
  const base = new Map(Object.entries(settingsIn(item)));
  const entries = Object.entries(override);
  return Object.fromEntries(
    entries.filter(([name, value]) => !isDeepStrictEqual(value, base.get(name))),
  );
}

export function withOverride(item: CatalogueItem, override: Override | undefined): CatalogueItem {
  if (override === undefined) return item;
  if (item.group !== undefined) return { ...item, group: { ...item.group, ...override } };
  if (item.topic === undefined) return item;
  const topic = { ...item.topic, ...override };
  // Any fixed queue may come to any broker group.
  topic.queueCount = Math.max(topic.queueCount, item.placement?.fixedCount ?? 0);
  // The two limits may come from different requests. The minimum is the promise.
  if (topic.maxRetentionMs > 0)
    topic.maxRetentionMs = Math.max(topic.maxRetentionMs, topic.minRetentionMs);
  return { ...item, topic };
}

/** The settings that the request names, as they would be afterwards in a broker group that has this item. */
export function namedBy(request: BrokerRequest, { topic }: Forms): Override {
  const plain = picked(request, PLAIN);
  if (request.kind === 'groupChange') {
    const own = deadLetterTopicOf({ group: request.group, deadLetterTopic: null });
    const named = request.firstDelayMs === undefined ? plain : { delaysMs: [], ...plain };
    return request.deadLetterTopic === own ? { ...named, deadLetterTopic: '' } : named;
  }
  if (request.kind !== 'topicChange' || request.messageTypes.length === 0) return plain;
  const messageTypes = chosenTypes(request.messageTypes);
  const isSame = messageTypes.join() === topic?.messageTypes.join();
  const isClassicExempt = messageTypes.length > 0 && (!isSame || topic?.isClassicExempt === true);
  return { ...plain, messageTypes, isClassicExempt };
}
