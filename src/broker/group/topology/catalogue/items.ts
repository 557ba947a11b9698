/** Reads an item of the catalogue from the ordinary tables, and makes the commands that write one. */

import { delayFieldsOf } from '../../../../protocol/group-policy.ts';
import { LEVEL_OF } from '../../../../protocol/level-of.ts';
import { MESSAGE_TYPES } from '../../../../protocol/message/message-types.ts';
import { QUOTA_MEASURES, QUOTA_SCOPES, type QuotaKey } from '../../../../protocol/quota.ts';
import type { CatalogueItem } from '../../../../protocol/requests/catalogue.ts';
import type { TopicPlacement } from '../../../../protocol/requests/placement.ts';
import { isTopicSettingName, mapTopicSettings } from '../../../../protocol/topic-settings.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { overridesTextOf } from '../../../../store/state/features/catalogue/overrides.ts';
import { catalogueItems, splitKey } from '../../../../store/state/features/catalogue/tables.ts';
import type { Command } from '../../../../store/state/features/commands.ts';
import {
  exclusiveGroups,
  liteExpiries,
} from '../../../../store/state/features/lite/lite-choices.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { lostGroups } from '../../../../store/state/features/placement/lost-groups.ts';
import { placementOf } from '../../../../store/state/features/placement/placements.ts';
import { OF_CLUSTER, settingRows } from '../../../../store/state/features/settings/settings.ts';
import { maxRetentions } from '../../../../store/state/features/topics/topic-start.ts';
import { keepsUnconsumed, topicSettingCommands } from '../../core/metadata/topic-settings.ts';
import { isClassicExempt } from '../../messaging/produce/message-type.ts';

type Contents = Omit<CatalogueItem, 'key' | 'id'>;

const NOTHING: Contents = { createdAtMs: 0 };

export function itemOf(state: DerivedState, key: string): CatalogueItem {
  const id = state.rows(catalogueItems).get({ key })?.id ?? 0;
  const overrides = overridesTextOf(state.tables, key);
  return { key, id, ...(contentsOf(state, key) ?? NOTHING), ...(overrides && { overrides }) };
}

export function exists({
  topic,
  group,
  user,
  limit,
  membership,
  required,
  setting,
}: CatalogueItem): boolean {
  return (topic ?? group ?? user ?? limit ?? membership ?? required ?? setting) !== undefined;
}

function contentsOf(state: DerivedState, key: string): Contents | null {
  const { kind, name } = splitKey(key);
  switch (kind) {
    case 'topic':
      return topicOf(state, name);
    case 'group':
      return groupOf(state, name);
    case 'user':
      return userOf(state, name);
    case 'quota': {
      const quota = quotaKeyOf(name);
      const limit = quota === null ? undefined : state.quotas.limitOf(quota);
      return limit === undefined ? null : { ...NOTHING, limit };
    }
    case 'setting': {
      const row = state.rows(settingRows).get({ ...OF_CLUSTER, key: name });
      return row && { ...NOTHING, setting: row.value };
    }
    case 'broker-group': {
      const membership = state.rows(brokerGroups).get({ brokerGroup: name });
      const lost = state.rows(lostGroups).get({ brokerGroup: name });
      if (membership === null || lost === null) return membership && { ...NOTHING, membership };
      const { atMs, actor, incarnationMax } = lost;
      return { ...NOTHING, membership, loss: { atMs, actor, incarnationMax } };
    }
    case 'requirement':
      return state.admin.required && { ...NOTHING, required: state.admin.required };
    default:
      // The key is text from another broker group, which may run a later version.
      return null;
  }
}

function topicOf(state: DerivedState, name: string): Contents | null {
  const config = state.topic(name);
  if (config === null) return null;
  const topicNumber = state.topicNumber(name);
  const { createdAtMs, permission, messageTypes, minRetentionMs } = config;
  const settings = [...state.rows(settingRows).rows({ topicNumber })]
    .map(({ key, value }) => `${key}=${value}`)
    .join(' ');
  const topic = {
    queueCount: config.queueCount - config.priorityQueues.length,
    permission,
    messageTypes,
    isClassicExempt: isClassicExempt(state, name),
    minRetentionMs,
    maxRetentionMs: state.rows(maxRetentions).get({ topicNumber })?.maxRetentionMs ?? 0,
    liteExpiryMs: state.rows(liteExpiries).get({ topicNumber })?.expiryMs ?? 0,
    keepsUnconsumed: keepsUnconsumed(state, name),
    ...(settings !== '' && { settings }),
  };
  const placement = placementOf(state.tables, name);
  return { createdAtMs, topic, ...(placement !== null && { placement }) };
}

function groupOf(state: DerivedState, name: string): Contents | null {
  const config = state.group(name);
  if (config === null) return null;
  const { createdAtMs, maxAttempts, fifo, retry, deadLetterTopic, isPaused, isWildcard } = config;
  const group = {
    maxAttempts,
    fifo,
    ...delayFieldsOf(retry),
    deadLetterTopic: deadLetterTopic ?? '',
    isExclusive: state.rows(exclusiveGroups).get({ group: name }) !== null,
    ...(isPaused && { isPaused }),
    ...(isWildcard && { isWildcard }),
    ...(config.holdsOrder && { holdsOrder: true }),
  };
  return { createdAtMs, group };
}

function userOf(state: DerivedState, name: string): Contents | null {
  const found = state.access.user(name);
  if (found === null) return null;
  const { createdAtMs, isSuper, isEnabled, oldSecrets = [] } = found;
  const secrets = [...oldSecrets, { ...found, validUntilMs: 0 }].map(
    ({ sealedSecret, validUntilMs }) => ({ sealedSecret, validUntilMs }),
  );
  const rules = found.rules.map(({ user: _, ...rule }) => rule);
  return { createdAtMs, user: { isSuper, isEnabled, secrets, rules } };
}

function quotaKeyOf(words: string): QuotaKey | null {
  const [first, name = '', last] = words.split(' ');
  const scope = QUOTA_SCOPES.find((each) => each === first);
  const measure = QUOTA_MEASURES.find((each) => each === last);
  return scope === undefined || measure === undefined ? null : { scope, name, measure };
}

/** The placement of a topic that has none. */
export function openPlacement(topic: string): TopicPlacement {
  const nowhere = { spans: [], closed: [], stopped: [] };
  return { topic, topicId: '', fixedCount: 0, orderedCount: 0, home: '', ...nowhere };
}

/** The commands belong in one entry. A requirement has no commands: it is a change with checks (requirement-reconciler.ts). */
export function settingCommands(state: DerivedState, item: CatalogueItem): readonly Command[] {
  const { name } = splitKey(item.key);
  const { createdAtMs: atMs, topic, group, user, limit, membership } = item;
  if (topic !== undefined) return topicCommands(state, name, topic, atMs);
  if (group !== undefined) {
    const { maxAttempts, fifo, isExclusive, isPaused = false, ...rest } = group;
    const { delaysMs = [], isWildcard, holdsOrder, ...policy } = rest;
    const options = {
      ...(delaysMs.length > 0 && { delaysMs }),
      ...(isWildcard && { isWildcard }),
      // A broker group at a lower level refuses the operator's request, and must go on copying other items.
      ...(holdsOrder && state.featureLevel >= LEVEL_OF.letterHolds && { holdsOrder }),
    };
    const needsPause = isPaused || state.group(name)?.isPaused === true;
    return [
      { kind: 'groupPut', group: name, maxAttempts, fifo, atMs },
      { kind: 'groupPolicyPut', group: name, ...policy, ...options },
      { kind: 'groupExclusivePut', group: name, isExclusive },
      ...(needsPause ? [{ kind: 'groupPausePut', group: name, isPaused } as const] : []),
    ];
  }
  if (user !== undefined) return userCommands(name, user, atMs);
  if (item.setting !== undefined)
    return [{ kind: 'settingPut', key: name, value: item.setting, topic: '' }];
  if (membership !== undefined) {
    const put = { kind: 'brokerGroupPut', brokerGroup: name, ...membership } as const;
    if (item.loss === undefined) return [put];
    return [{ kind: 'lossPut', brokerGroup: name, ...item.loss, isSettled: false }, put];
  }
  const quota = quotaKeyOf(name);
  return quota === null || limit === undefined ? [] : [{ kind: 'quotaPut', ...quota, limit }];
}

/** Makes commands only for settings that differ, since a new broker group copies thousands of topics with the defaults. */
function topicCommands(
  state: DerivedState,
  topic: string,
  wanted: NonNullable<CatalogueItem['topic']>,
  atMs: number,
): readonly Command[] {
  const had = topicOf(state, topic)?.topic;
  const { permission, messageTypes } = wanted;
  const commands: Command[] = [];
  if (had?.queueCount !== wanted.queueCount || had.permission !== permission) {
    const queueCount = wanted.queueCount + (state.topic(topic)?.priorityQueues.length ?? 0);
    const unused = { messageTypes: [MESSAGE_TYPES.normal] };
    commands.push({ kind: 'topicPut', topic, queueCount, permission, atMs, ...unused });
  }
  commands.push(...topicSettingCommands(state, topic, wanted));
  const { isClassicExempt } = wanted;
  const isSame = messageTypes.join() === (had?.messageTypes.join() ?? '');
  if (!isSame || isClassicExempt !== (had?.isClassicExempt ?? false)) {
    const exempt = isClassicExempt && { isClassicExempt };
    commands.push({ kind: 'topicTypesPut', topic, messageTypes, ...exempt });
  }
  if (wanted.settings === had?.settings) return commands;
  const pairsOf = (text?: string) => text?.split(' ').map((pair) => pair.split('=')) ?? [];
  const puts = [...pairsOf(had?.settings).map(([key]) => [key]), ...pairsOf(wanted.settings)];
  for (const [key = '', value = ''] of puts) {
    if (!isTopicSettingName(key)) commands.push({ kind: 'settingPut', topic, key, value });
  }
  const texts = Object.fromEntries(pairsOf(wanted.settings));
  const declared = mapTopicSettings('name', {
    duration: ({ name }) => Number(texts[name] ?? 0),
    switch: ({ name }) => name in texts,
  });
  return [...commands, ...topicSettingCommands(state, topic, declared)];
}

function userCommands(
  user: string,
  { isSuper, isEnabled, secrets, rules }: NonNullable<CatalogueItem['user']>,
  atMs: number,
): readonly Command[] {
  return [
    { kind: 'userDelete', user },
    { kind: 'userPut', user, isSuper, isEnabled, atMs },
    ...secrets.map(({ sealedSecret }, at): Command => {
      const validUntilMs = secrets[at - 1]?.validUntilMs;
      return validUntilMs === undefined
        ? { kind: 'userSecretPut', user, sealedSecret }
        : { kind: 'userSecretRotate', user, sealedSecret, atMs: 0, validUntilMs };
    }),
    ...rules.map((rule): Command => ({ kind: 'accessRulePut', user, ...rule })),
  ];
}

/** A consumer group keeps its offsets: only a request to this broker group, which knows its consumers, deletes those. */
export function removalCommands(key: string): readonly Command[] {
  const { kind, name } = splitKey(key);
  if (kind === 'user') return [{ kind: 'userDelete', user: name }];
  if (kind === 'setting') return [{ kind: 'settingPut', key: name, value: '', topic: '' }];
  if (kind === 'group') return [{ kind: 'groupDelete', group: name, withOffsets: false }];
  const quota = kind === 'quota' ? quotaKeyOf(name) : null;
  return quota === null ? [] : [{ kind: 'quotaPut', ...quota, limit: 0 }];
}
