/** Turns the steps of a plan into requests. Each request may be repeated, so a run that was cut off can be run again. */
import { wholeGroupDeletion, withIds } from '../../client/with-ids.ts';
import {
  BrokerError,
  type BrokerRequest,
  type GroupChangeRequest,
  type QuotaPutRequest,
  type TopicChangeRequest,
} from '../../protocol/broker-api.ts';
import {
  type DiscardPlan,
  type DiscardSubject,
  expiryOf,
} from '../../protocol/requests/discards.ts';
import { mapAllTopicSettings } from '../../protocol/topic-settings.ts';
import { liteChoicesOf, parseDelays } from '../group/policy-options.ts';
import { planOfDiscards } from '../invocation/confirm-discards.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { parsePermission, parseTypes } from '../topic/topic-options.ts';
import { durationMsOf, type Entry, NO_LIMITS, quotasOf, type Rule } from './model.ts';
import { endsSuperUser, type Step, type StepIn, subjectOf } from './plan.ts';

/** Concurrent steps share a sync of the log. */
const PARALLEL_STEPS = 64;
const OBJECTIONS: readonly BrokerError['code'][] = [
  'badRequest',
  'illegalTopic',
  'illegalGroup',
  'forbidden',
];

/** Asks the brokers what they would refuse, and changes nothing. */
export async function objectionsTo(
  invocation: Invocation,
  steps: readonly Step[],
): Promise<readonly string[]> {
  const objections = new Set<string>();
  await inBatches(invocation, 'checked', steps, async (step) => {
    try {
      await check(invocation, step);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      // A new topic gets this error only after its name has passed the check.
      if (error.code === 'topicNotFound' && step.action === 'create') return;
      if (!OBJECTIONS.includes(error.code)) throw error;
      objections.add(`${subjectOf(step)}: ${error.message}`);
    }
  });
  return [...objections].sort();
}

async function check({ client, signal }: Invocation, step: Step): Promise<void> {
  const ask = <R extends BrokerRequest>(request: R) =>
    client().askGroup(step.brokerGroup, request, { signal });
  if (step.section === 'topics' && step.after !== null)
    await ask({ ...topicRequest(step.after, step.before), isDryRun: true });
  if (step.section === 'quotas') await ask({ ...quotaRequest(step), isDryRun: true });
  if (step.section !== 'groups') return;
  if (step.after !== null) {
    await ask({ ...groupRequest(step.after), dryRun: true });
    return;
  }
  const { members } = await ask({ kind: 'groupDetails', group: step.name });
  const member = members.find(({ isConnected }) => isConnected);
  if (member !== undefined)
    throw new BrokerError('forbidden', `cannot be deleted while ${member.clientId} is connected`);
}

/** By section and name. */
export type DiscardPlans = ReadonlyMap<string, DiscardPlan>;

/** The broker's plans for the steps that can discard messages. One plan covers all broker groups. */
export async function plansOf(
  invocation: Invocation,
  steps: readonly Step[],
  isAgreed: boolean,
): Promise<DiscardPlans> {
  const keyed = steps.flatMap((step) => (discardedBy(step) ? [[keyOf(step), step] as const] : []));
  const plans = new Map<string, DiscardPlan>();
  await inBatches(invocation, 'counted', [...new Map(keyed).values()], async (step) => {
    const subject = discardedBy(step);
    const plan = subject && (await planOfDiscards(invocation, subject, isAgreed));
    if (plan) plans.set(keyOf(step), plan);
  });
  return plans;
}

function keyOf({ name, section }: Step): string {
  return `${section} ${name}`;
}

function discardedBy(step: Step): DiscardSubject | null {
  if (step.section === 'groups') return step.after === null ? { group: step.name } : null;
  if (step.section !== 'topics' || step.before === null) return null;
  if (step.after === null) return { topic: step.name };
  const keepsOwed = step.before.keepUnconsumed === undefined;
  return expiryOf(
    { ...topicRequest(step.before, null), keepsOwed },
    topicRequest(step.after, null),
  );
}

/** @param secrets of new users, by name */
export async function applySteps(
  invocation: Invocation,
  steps: readonly Step[],
  secrets: ReadonlyMap<string, string>,
  plans: DiscardPlans,
): Promise<void> {
  const { client, note, signal } = invocation;
  let doneCount = 0;
  const apply = async (step: Step): Promise<void> => {
    try {
      const ask = <R extends BrokerRequest>(request: R) =>
        client().askGroup(step.brokerGroup, request, { signal });
      for (const request of requestsOf(step, secrets, plans.get(keyOf(step))))
        await ask(await withIds(request, ask));
      doneCount++;
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      // The exit code of a refusal would say that nothing was changed.
      const code = error.code === 'timeout' ? 'timeout' : 'internal';
      throw new BrokerError(code, `${subjectOf(step)}: ${error.message}`, { cause: error });
    }
  };
  try {
    await inBatches(
      invocation,
      'applied',
      steps.filter((step) => step.action !== 'delete' && !endsSuperUser(step)),
      apply,
    );
    const deletions = steps.filter((step) => step.action === 'delete' && !endsSuperUser(step));
    // Topics go first: without their consumer groups, all their messages would count as unread.
    for (const isTopic of [true, false]) {
      const some = deletions.filter(({ section }) => (section === 'topics') === isTopic);
      await inBatches(invocation, 'deleted', some, apply);
    }
    // The successor of a super user must exist first, and the caller may need its rights until now.
    await inBatches(invocation, 'applied', steps.filter(endsSuperUser), apply);
  } finally {
    if (doneCount < steps.length)
      note(`${doneCount} of ${steps.length} changes are done; apply the file again for the rest`);
  }
}

/** After an error the rest of its batch is awaited, and no further batch starts. */
async function inBatches(
  { environment }: Invocation,
  verb: string,
  steps: readonly Step[],
  act: (step: Step) => Promise<void>,
): Promise<void> {
  let at = 0;
  const progress = new Progress(
    environment.stderr,
    environment.clock,
    () => `${verb} ${at} of ${steps.length}`,
  );
  try {
    for (; at < steps.length; at += PARALLEL_STEPS) {
      const ends = await Promise.allSettled(steps.slice(at, at + PARALLEL_STEPS).map(act));
      const failed = ends.find((end) => end.status === 'rejected');
      if (failed !== undefined) throw failed.reason;
    }
  } finally {
    progress.stop();
  }
}

function requestsOf(
  step: Step,
  secrets: ReadonlyMap<string, string>,
  confirmed: DiscardPlan | undefined,
): readonly BrokerRequest[] {
  const plan = confirmed && { confirmed };
  switch (step.section) {
    case 'topics':
      return [
        step.after === null
          ? { kind: 'topicDelete', topic: step.name, ...plan }
          : { ...topicRequest(step.after, step.before), ...plan },
      ];
    case 'groups':
      if (step.after !== null) return [groupRequest(step.after)];
      return [{ ...wholeGroupDeletion(step.name), ...plan }];
    case 'quotas':
      return [quotaRequest(step)];
    case 'users':
      return userRequests(step, secrets.get(step.name) ?? '');
  }
}

function quotaRequest({ after, name }: StepIn<'quotas'>): QuotaPutRequest {
  return { kind: 'quotaPut', quotas: quotasOf(after ?? { name, ...NO_LIMITS }), isDryRun: false };
}

function topicRequest(entry: Entry<'topics'>, before: Entry<'topics'> | null): TopicChangeRequest {
  const { name, permission, queues } = entry;
  // Unchanged types are left out, because a leader of 0.6.0 would bind classic producers to them.
  const types = entry.types === before?.types ? undefined : entry.types;
  return {
    kind: 'topicChange',
    topic: name,
    mayCreate: true,
    messageTypes: types === undefined ? [] : parseTypes(types),
    ...(queues !== undefined && { queueCount: queues }),
    ...(entry.fixed === true && { isFixed: true }),
    ...(permission !== undefined && { permission: parsePermission(permission) }),
    ...mapAllTopicSettings('name', {
      duration: ({ option }) =>
        entry[option] === undefined ? undefined : durationMsOf(entry[option]),
      switch: ({ option }) => entry[option],
    }),
  };
}

function groupRequest(entry: Entry<'groups'>): GroupChangeRequest {
  const { attempts, backoff, deadLetterTopic, liteModel, name, onDeadLetter } = entry;
  return {
    kind: 'groupChange',
    group: name,
    mayCreate: true,
    ...(attempts !== undefined && { maxAttempts: attempts }),
    ...(backoff !== undefined && parseDelays(backoff)),
    ...(deadLetterTopic !== undefined && { deadLetterTopic }),
    ...(liteModel !== undefined && liteChoicesOf(liteModel)),
    ...(onDeadLetter !== undefined && { holdsOrder: onDeadLetter === 'hold' }),
  };
}

function userRequests(
  { after, before, name: user }: StepIn<'users'>,
  secret: string,
): readonly BrokerRequest[] {
  if (after === null) return [{ kind: 'userDelete', user }];
  const change: BrokerRequest = {
    kind: 'userChange',
    user,
    mayCreate: before === null,
    ...(before === null && { secret }),
    ...(after.super !== undefined && { isSuper: after.super }),
    ...(after.enabled !== undefined && { isEnabled: after.enabled }),
  };
  const rules =
    after.rules === undefined ? [] : ruleRequests(user, before?.rules ?? [], after.rules);
  // A user is enabled only after the old rules are gone, and disabled before the new ones come.
  return before === null || after.enabled === false ? [change, ...rules] : [...rules, change];
}

/** New rules are in place before old ones go, so running clients keep their rights. Denials go last. */
function ruleRequests(
  user: string,
  before: readonly Rule[],
  after: readonly Rule[],
): readonly BrokerRequest[] {
  const ruleKey = ({ resource, pattern }: Rule): string => `${resource} ${pattern}`;
  const kept = new Set(after.map(ruleKey));
  const denied = new Set(before.filter(({ effect }) => effect === 'deny').map(ruleKey));
  const dropped = before
    .filter((rule) => !kept.has(ruleKey(rule)))
    .sort((a, b) => Number(denied.has(ruleKey(a))) - Number(denied.has(ruleKey(b))));
  const rules = after.map(({ effect, ...rule }) => ({ ...rule, isDenied: effect === 'deny' }));
  return [
    { kind: 'accessPut', user, rules, isReplaced: true },
    ...dropped.map(
      ({ resource, pattern }) =>
        ({ kind: 'accessTake', user, resource, pattern, actions: [] }) as const,
    ),
  ];
}
