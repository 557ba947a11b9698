/** Topics, groups, users and quotas as a definitions file has them. Values are normalized, so equal settings compare equal. */

import { assert } from '../../base/assert.ts';
import { exactDurationText, parsePeriod } from '../../base/quantities.ts';
import type {
  GroupDescription,
  TopicDescription,
  UserDescription,
} from '../../protocol/broker-api.ts';
import { type DelayFields, delayFieldsOf } from '../../protocol/group-policy.ts';
import { ANY_TYPE, EVERY_TYPE, messageTypeName } from '../../protocol/message/message-types.ts';
import {
  QUOTA_MEASURES,
  QUOTA_SCOPES,
  type Quota,
  type QuotaMeasure,
} from '../../protocol/quota.ts';
import { ACTIONS, type Action, type ResourceKind } from '../../protocol/security/access.ts';
import { mapAllTopicSettings } from '../../protocol/topic-settings.ts';
import { liteModelOf } from '../group/group-policy-output.ts';
import { permissionText } from '../topic/topic-output.ts';

export const SECTIONS = ['topics', 'groups', 'users', 'quotas'] as const;
export type Section = (typeof SECTIONS)[number];

export interface Rule {
  readonly effect: 'allow' | 'deny';
  readonly resource: ResourceKind;
  readonly pattern: string;
  readonly actions: readonly Action[];
  readonly sources: readonly string[];
}

interface Settings {
  readonly topics: ReturnType<typeof topicEntry>;
  readonly groups: ReturnType<typeof groupEntry>;
  readonly users: ReturnType<typeof userEntry> & { secretEnv: string; secretFile: string };
  readonly quotas: Record<(typeof QUOTA_KEYS)[QuotaMeasure], number | 'none'>;
}

/** A setting that is absent stays as it is. Without `brokerGroups`, an entry applies to all broker groups. */
export type Entry<S extends Section = Section> = {
  readonly name: string;
  readonly brokerGroups?: readonly string[];
} & Readonly<Partial<Settings[S]>>;

export type Definitions = { readonly [S in Section]?: readonly Entry<S>[] };

export function topicEntry(topic: TopicDescription) {
  return {
    name: topic.topic,
    // The broker adds queues for priorities by itself.
    queues: topic.queueCount - topic.queues.filter(({ priority }) => priority !== undefined).length,
    ...(topic.isFixed === true && { fixed: true }),
    permission: permissionText(topic.permission),
    types: typesValue(topic.messageTypes),
    ...mapAllTopicSettings('option', {
      duration: ({ name }) => durationValue(topic[name] ?? 0),
      // A topic with the default has no entry: either value would become a choice.
      switch: ({ name }) =>
        name === 'keepsUnconsumed' && topic.keepsOwed ? undefined : topic[name] === true,
    }),
  };
}

export function groupEntry({
  deadLetterTopic,
  group,
  holdsOrder = false,
  isExclusive = false,
  isWildcard = false,
  maxAttempts,
  retry,
}: GroupDescription) {
  return {
    name: group,
    attempts: maxAttempts,
    backoff: backoffValue(delayFieldsOf(retry)),
    deadLetterTopic: deadLetterTopic ?? `%DLQ%${group}`,
    liteModel: liteModelOf({ isExclusive, isWildcard }),
    onDeadLetter: holdsOrder ? ('hold' as const) : ('continue' as const),
  };
}

export function userEntry({ isEnabled, isSuper, rules, user }: UserDescription) {
  return {
    name: user,
    super: isSuper,
    enabled: isEnabled,
    rules: normalizedRules(
      rules.map((rule) => ({ ...rule, effect: rule.isDenied ? 'deny' : 'allow' })),
    ),
  };
}

const QUOTA_KEYS = {
  'send-messages': 'sendMessages',
  'send-bytes': 'sendBytes',
  'receive-messages': 'receiveMessages',
  'receive-bytes': 'receiveBytes',
  connections: 'connections',
} as const;

export const NO_LIMITS = Object.fromEntries(Object.values(QUOTA_KEYS).map((key) => [key, 'none']));

/** One entry for each user, topic or group with a limit, named like `topic/orders`. */
export function quotaEntries(quotas: readonly Quota[]): readonly Entry<'quotas'>[] {
  const entries = new Map<string, Entry<'quotas'>>();
  for (const quota of quotas) {
    const name = `${quota.scope}/${quota.name}`;
    entries.set(name, {
      name,
      ...NO_LIMITS,
      ...entries.get(name),
      [QUOTA_KEYS[quota.measure]]: quota.limit,
    });
  }
  return [...entries.values()];
}

/** The inverse of {@link quotaEntries}. */
export function quotasOf(entry: Entry<'quotas'>): readonly Quota[] {
  const [prefix, name = ''] = entry.name.split('/');
  const scope = QUOTA_SCOPES.find((each) => each === prefix);
  assert(scope !== undefined, 'the name of a quota starts with its scope');
  return QUOTA_MEASURES.flatMap((measure) => {
    const limit = entry[QUOTA_KEYS[measure]];
    return limit === undefined
      ? []
      : [{ scope, name, measure, limit: limit === 'none' ? 0 : limit }];
  });
}

/** Merges rules that differ only in their actions, as the broker does, and sorts them. */
export function normalizedRules(rules: readonly Rule[]): readonly Rule[] {
  const merged = new Map<string, Rule>();
  for (const { effect, resource, pattern, ...rule } of rules) {
    const sources = [...new Set(rule.sources)].sort();
    const key = [resource, pattern, effect, ...sources].join(' ');
    const all = [...rule.actions, ...(merged.get(key)?.actions ?? [])];
    merged.set(key, {
      effect,
      resource,
      pattern,
      actions: ACTIONS.filter((action) => all.includes(action)),
      sources,
    });
  }
  return [...merged].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, rule]) => rule);
}

export function ruleText({ actions, effect, pattern, resource, sources }: Rule): string {
  return `${effect} ${actions.join()} on ${resource} ${pattern}${sources.length > 0 ? ` from ${sources.join()}` : ''}`;
}

export function typesValue(types: readonly number[]): string {
  const known = EVERY_TYPE.filter((type) => types.includes(type) || types.includes(ANY_TYPE));
  return known.length === EVERY_TYPE.length ? 'mixed' : known.map(messageTypeName).join();
}

export function backoffValue({ firstDelayMs, lastDelayMs, delaysMs }: DelayFields): string {
  if (firstDelayMs === 0) return 'default';
  if (delaysMs !== undefined) return delaysMs.map(durationValue).join();
  return [...new Set([firstDelayMs, lastDelayMs])].map(durationValue).join('..');
}

export function durationValue(ms: number): string {
  return ms === 0 ? 'none' : exactDurationText(ms);
}

/** The inverse of {@link durationValue}. */
export function durationMsOf(value = 'none'): number {
  return parsePeriod(value) ?? 0;
}
