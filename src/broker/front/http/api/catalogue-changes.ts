/**
 * Changes to topics, consumer groups, users, rules, quotas and settings. Each goes to every broker group, as on the command line, and
 * names those that have not confirmed it. The services hold the rules.
 */

import { randomUUID } from 'node:crypto';
import * as z from 'zod';
import { PhysicalOffset } from '../../../../base/units.ts';
import { askEvery, lackingAllowedFor, type OnSilentGroup } from '../../../../client/every-group.ts';
import { existedIn, withIds } from '../../../../client/with-ids.ts';
import type { Confirmed } from '../../../../page/api-cluster.ts';
import { type SilentGroup, silentGroup } from '../../../../protocol/failure-reason.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { newTopicQueues } from '../../../../protocol/new-topic.ts';
import { QUOTA_MEASURES, QUOTA_SCOPES } from '../../../../protocol/quota.ts';
import { ACTIONS, RESOURCE_KINDS } from '../../../../protocol/security/access.ts';
import { TOKEN_VALIDITY_MS_MAX } from '../../../../protocol/security/access-token.ts';
import { mapTopicSettings } from '../../../../protocol/topic-settings.ts';
import { type AnswerTo, BrokerError, type BrokerRequest } from '../../../common/broker-api.ts';
import { API_LIMITS } from '../limits.ts';
import { type AnyChange, change, confirmedForm, idsForm } from './change.ts';
import { settingText } from './form.ts';
import { askEach } from './lists.ts';
import type { PageSources } from './page-sources.ts';

const user = z.string();
const actions = z.array(z.enum(ACTIONS));
const onResource = {
  resource: z.enum(RESOURCE_KINDS),
  pattern: z.string(),
};
const topicSettings = mapTopicSettings('name', {
  duration: () => z.int().min(0).optional(),
  switch: () => z.boolean().optional(),
});

const FORMS = {
  topicCreate: z.object({
    topic: z.string(),
    queueCount: z.uint32().optional(),
    messageTypes: z.array(z.uint32()),
    isFixed: z.boolean(),
    ...topicSettings,
  }),
  topicKeep: z.object({
    topic: z.string(),
    keepsUnconsumed: z.boolean(),
    confirmed: confirmedForm,
  }),
  topicEdit: z.object({
    topic: z.string(),
    messageTypes: z.array(z.uint32()),
    queueCount: z.uint32().optional(),
    permission: z.uint32().optional(),
    minRetentionMs: z.int().min(0).optional(),
    maxRetentionMs: z.int().min(0).optional(),
    confirmed: confirmedForm,
    ...topicSettings,
  }),
  topicPurge: z.object({
    topic: z.string(),
    withDelayed: z.boolean(),
    ids: idsForm,
    plans: z.array(
      z.object({
        brokerGroup: z.string(),
        beforeOffset: z.int().min(0).transform(PhysicalOffset),
        confirmed: confirmedForm,
      }),
    ),
  }),
  topicDelete: z.object({ topic: z.string(), ids: idsForm, confirmed: confirmedForm }),
  settingSet: z.object({
    key: z.string(),
    value: z.string(),
    isDryRun: z.boolean(),
    confirmed: confirmedForm,
  }),
  groupUnsubscribe: z.object({
    group: z.string(),
    topic: z.string(),
    isDryRun: z.boolean(),
    ids: idsForm,
    confirmed: z.array(confirmedForm.unwrap()),
  }),
  groupPause: z.object({ group: z.string(), isPaused: z.boolean() }),
  userAdd: z.object({ user, isSuper: z.boolean() }),
  userRotate: z.object({ user, keepOldMs: z.int().min(0).max(TOKEN_VALIDITY_MS_MAX) }),
  userSet: z.object({ user, isSuper: z.boolean().optional(), isEnabled: z.boolean().optional() }),
  userDelete: z.object({ user }),
  ruleAdd: z.object({
    user,
    ...onResource,
    actions,
    isDenied: z.boolean(),
    sources: z.array(z.string()),
  }),
  // To the service, an empty list means all actions.
  ruleRemove: z.object({ user, ...onResource, actions: actions.min(1) }),
  quotaSet: z.object({
    quotas: z.array(
      z.object({
        scope: z.enum(QUOTA_SCOPES),
        name: z.string(),
        measure: z.enum(QUOTA_MEASURES),
        limit: z.int().min(0),
      }),
    ),
  }),
} as const;

type Forms = typeof FORMS;
type Make = <R extends BrokerRequest>(
  request: R,
) => Promise<{ readonly answer: AnswerTo<R>; readonly lacking: readonly SilentGroup[] }>;

export function catalogueChanges({
  cluster,
}: PageSources): Readonly<Record<keyof Forms, AnyChange>> {
  const inAll = <R extends BrokerRequest>(request: R, onSilent?: OnSilentGroup) => {
    const ask = (brokerGroup: string) => cluster.ask(brokerGroup, request, API_LIMITS.listMs);
    const [only = '', ...others] = cluster.groups;
    return others.length === 0 ? ask(only) : askEvery(cluster.groups, request, ask, onSilent);
  };
  const made: Make = async (request) => {
    const lacking: SilentGroup[] = [];
    const onLacking: OnSilentGroup = (name, error) => lacking.push(silentGroup(name, error));
    return { answer: await inAll(request, lackingAllowedFor(request, onLacking)), lacking };
  };
  const done = async (request: BrokerRequest) => ({ lacking: (await made(request)).lacking });
  return {
    topicCreate: change<'topicCreate', Forms['topicCreate']>(
      FORMS.topicCreate,
      async ({ isFixed, queueCount, ...order }) => {
        // The same request would change a topic that exists.
        await refuseKnown(cluster, order.topic);
        const wish = { type: order.messageTypes, fixed: isFixed, once: order.onceMs };
        const { queues, fixed } =
          queueCount === undefined
            ? newTopicQueues(wish, cluster.groups.length)
            : { queues: queueCount, fixed: isFixed };
        const shape = { queueCount: queues, ...(fixed && { isFixed: true }) };
        return done({ kind: 'topicChange', mayCreate: true, ...order, ...shape });
      },
    ),
    topicKeep: change<'topicKeep', Forms['topicKeep']>(FORMS.topicKeep, (order) =>
      done({ kind: 'topicChange', mayCreate: false, messageTypes: [], ...order }),
    ),
    ...removingChanges(cluster, inAll, made),
    groupPause: change<'groupPause', Forms['groupPause']>(FORMS.groupPause, (order) =>
      done({ kind: 'groupChange', mayCreate: false, ...order }),
    ),
    ...userChanges(cluster, done),
    quotaSet: change<'quotaSet', Forms['quotaSet']>(FORMS.quotaSet, (order) =>
      done({ kind: 'quotaPut', isDryRun: false, ...order }),
    ),
  };
}

function userChanges(
  cluster: PageSources['cluster'],
  done: (request: BrokerRequest) => Promise<Confirmed>,
) {
  return {
    userAdd: change<'userAdd', Forms['userAdd']>(FORMS.userAdd, async (order) => {
      // Both requests may wait for a silent broker group, and the browser must still be there for the secret.
      const { users } = (await cluster.askAll({ kind: 'userList' }, API_LIMITS.callMs)).answer;
      if (users.some((each) => each.user === order.user)) {
        throw brokerError('userExists', { user: order.user });
      }
      const secret = randomUUID();
      return { secret, ...(await done({ kind: 'userChange', mayCreate: true, secret, ...order })) };
    }),
    userRotate: change<'userRotate', Forms['userRotate']>(
      FORMS.userRotate,
      async ({ keepOldMs, ...order }) => {
        const secret = randomUUID();
        const kept = keepOldMs === 0 ? {} : { keepOldMs };
        const request = {
          kind: 'userChange',
          mayCreate: false,
          secret,
          ...order,
          ...kept,
        } as const;
        return { secret, ...(await done(request)) };
      },
    ),
    userSet: change<'userSet', Forms['userSet']>(FORMS.userSet, (order) =>
      done({ kind: 'userChange', mayCreate: false, ...order }),
    ),
    userDelete: change<'userDelete', Forms['userDelete']>(FORMS.userDelete, (order) =>
      done({ kind: 'userDelete', ...order }),
    ),
    ruleAdd: change<'ruleAdd', Forms['ruleAdd']>(FORMS.ruleAdd, ({ user: name, ...rule }) =>
      done({ kind: 'accessPut', user: name, rules: [rule], isReplaced: false }),
    ),
    ruleRemove: change<'ruleRemove', Forms['ruleRemove']>(FORMS.ruleRemove, (order) =>
      done({ kind: 'accessTake', ...order }),
    ),
  };
}

/** The changes that can remove messages. The account of the losses names the actor. */
function removingChanges(
  cluster: PageSources['cluster'],
  inAll: <R extends BrokerRequest>(request: R) => Promise<AnswerTo<R>>,
  made: Make,
) {
  return {
    topicEdit: change<'topicEdit', Forms['topicEdit']>(FORMS.topicEdit, async (order) => {
      const { lacking } = await made({ kind: 'topicChange', mayCreate: false, ...order });
      return { lacking };
    }),
    topicPurge: change<'topicPurge', Forms['topicPurge']>(
      FORMS.topicPurge,
      async ({ plans, ...order }, { actor }) => {
        for (const { brokerGroup, ...plan } of plans) {
          const request = { kind: 'topicPurge', ...order, ...plan, actor } as const;
          await cluster.ask(brokerGroup, request, API_LIMITS.changeMs);
        }
        return {};
      },
    ),
    topicDelete: change<'topicDelete', Forms['topicDelete']>(
      FORMS.topicDelete,
      async (order, { actor }) => {
        const request = await withIds({ kind: 'topicDelete', ...order, actor }, inAll);
        existedIn(await inAll(request), request);
        return {};
      },
    ),
    groupUnsubscribe: change<'groupUnsubscribe', Forms['groupUnsubscribe']>(
      FORMS.groupUnsubscribe,
      async (order, { actor }) => {
        const { ids, parts } = await inAll({ kind: 'groupUnsubscribe', ...order, actor });
        return { ids, parts };
      },
    ),
    settingSet: change<'settingSet', Forms['settingSet']>(
      FORMS.settingSet,
      async (order, { actor }) => {
        const { answer, lacking } = await made({
          kind: 'settingPut',
          ...order,
          value: settingText(order),
          actor,
        });
        return { plans: answer.plans, lacking };
      },
    ),
  };
}

/** A silent broker group is passed over. If it keeps the catalogue, the creation fails anyway. */
async function refuseKnown(cluster: PageSources['cluster'], topic: string): Promise<void> {
  const { parts } = await askEach(cluster, (brokerGroup) =>
    cluster.ask(brokerGroup, { kind: 'topicDescribe', topic }, API_LIMITS.callMs).then(
      () => true,
      (error: unknown) => {
        if (error instanceof BrokerError && error.code === 'topicNotFound') return false;
        throw error;
      },
    ),
  );
  if (!parts.includes(true)) return;
  throw brokerError('topicExists', { topic });
}
