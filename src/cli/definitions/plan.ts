/** Compares a definitions file with a cluster. Pure. */

import { newTopicQueues } from '../../protocol/new-topic.ts';
import { TOPIC_SETTING_LIST } from '../../protocol/topic-settings.ts';
import { parseTypes } from '../topic/topic-options.ts';
import { type Current, isBrokerTopic } from './current.ts';
import {
  type Definitions,
  durationMsOf,
  type Entry,
  quotasOf,
  ruleText,
  SECTIONS,
  type Section,
} from './model.ts';

export interface Change {
  readonly field: string;
  readonly from: string | null;
  readonly to: string | null;
}

export interface StepIn<S extends Section> {
  readonly section: S;
  readonly action: 'create' | 'update' | 'delete';
  readonly brokerGroup: string;
  readonly name: string;
  readonly before: Entry<S> | null;
  readonly after: Entry<S> | null;
  readonly changes: readonly Change[];
}
export type Step = { [S in Section]: StepIn<S> }[Section];

export interface Plan {
  /** Deletions come last. */
  readonly steps: readonly Step[];
  readonly unchangedCount: number;
  readonly problems: readonly string[];
}

const NOT_COMPARED = ['name', 'brokerGroups', 'secretEnv', 'secretFile', 'rules'];

export function planOf(
  wanted: Definitions,
  current: Current,
  { prune }: { readonly prune?: true },
): Plan {
  const all = [...current.values()].flatMap(({ topics = [] }) => topics);
  const known = new Map(all.map((topic) => [topic.name, topic]));
  const compared = [...current].flatMap(([brokerGroup, has]): readonly Step[] => {
    const consumerGroups = [...(has.groups ?? []), ...(wanted.groups ?? [])];
    const letterTopics = new Set(consumerGroups.map(({ deadLetterTopic }) => deadLetterTopic));
    const isSpared = ({ action, name }: Step) =>
      action === 'delete' && (isBrokerTopic(name) || letterTopics.has(name));
    const sides = { brokerGroup, has, wanted };
    return [
      ...compare('topics', sides)
        .filter((step) => !isSpared(step))
        .map((step) => withQueues(step, current, known)),
      ...compare('groups', sides),
      ...compare('users', sides),
      ...compare('quotas', sides).filter((step) => !createsNoLimit(step)),
    ];
  });
  const kept = compared.filter(({ action }) => action !== 'delete');
  const changed = kept.filter(({ action, changes }) => action === 'create' || changes.length > 0);
  const deleted = prune === true ? compared.filter(({ action }) => action === 'delete') : [];
  const steps = [...changed, ...deleted];
  return {
    steps,
    unchangedCount: kept.length - changed.length,
    problems: [
      ...placementProblems(wanted, [...current.keys()]),
      ...changed.flatMap(retentionProblems),
      ...superUserProblems(steps, current),
    ],
  };
}

/** A topic without `queues` gets those that it has in another broker group, or else those of `topic create`. */
function withQueues(
  step: StepIn<'topics'>,
  current: Current,
  known: ReadonlyMap<string, Entry<'topics'>>,
): StepIn<'topics'> {
  if (step.action !== 'create' || step.after === null || step.after.queues !== undefined)
    return step;
  const { fixed, name, once, types = 'mixed' } = step.after;
  const queues = known.get(name)?.queues;
  const wish = { type: parseTypes(types), fixed, once: durationMsOf(once) };
  const after = {
    ...step.after,
    ...(queues === undefined ? newTopicQueues(wish, current.size) : { queues }),
  };
  return { ...step, after, changes: changesOf({}, after) };
}

function isAdministrator(user: Entry<'users'> | null): boolean {
  return user?.super === true && user.enabled !== false;
}

/** Whether the step deletes, disables or demotes an enabled super user. */
export function endsSuperUser(step: Step): boolean {
  if (step.section !== 'users' || !isAdministrator(step.before)) return false;
  return !isAdministrator(step.after && { ...step.before, ...step.after });
}

function superUserProblems(steps: readonly Step[], current: Current): readonly string[] {
  const ended = steps.filter(endsSuperUser);
  const isLeftIn = (brokerGroup: string): boolean => {
    const isHere = (step: Step) => step.brokerGroup === brokerGroup;
    const isEnded = (name: string) => ended.some((step) => isHere(step) && step.name === name);
    const changed = steps.flatMap((step) =>
      step.section === 'users' && isHere(step) && step.after
        ? { ...step.before, ...step.after }
        : [],
    );
    const users = [...(current.get(brokerGroup)?.users ?? []), ...changed];
    return users.some((user) => isAdministrator(user) && !isEnded(user.name));
  };
  return ended.every(({ brokerGroup }) => isLeftIn(brokerGroup))
    ? []
    : ['the file would leave no enabled super user'];
}

function createsNoLimit({ before, after }: StepIn<'quotas'>): boolean {
  return before === null && after !== null && quotasOf(after).every(({ limit }) => limit === 0);
}

function compare<S extends Section>(
  section: S,
  { brokerGroup, has, wanted }: { brokerGroup: string; has: Definitions; wanted: Definitions },
): readonly StepIn<S>[] {
  const listed: readonly Entry<S>[] | undefined = wanted[section];
  if (listed === undefined) return [];
  const existing: readonly Entry<S>[] = has[section] ?? [];
  const byName = new Map<string, Entry<S>>(existing.map((entry) => [entry.name, entry]));
  const puts = listed
    .filter(({ brokerGroups }) => brokerGroups?.includes(brokerGroup) ?? true)
    .map((after): StepIn<S> => {
      const before = byName.get(after.name) ?? null;
      const action = before === null ? 'create' : 'update';
      return {
        section,
        brokerGroup,
        action,
        name: after.name,
        before,
        after,
        changes: changesOf(before ?? {}, after),
      };
    });
  // Clients create topics and groups in any broker group, so a name that the file has anywhere is kept everywhere.
  for (const { name } of listed) byName.delete(name);
  const deletion = { section, brokerGroup, action: 'delete', after: null, changes: [] } as const;
  return [...puts, ...[...byName].map(([name, before]) => ({ ...deletion, name, before }))];
}

function changesOf(
  before: Partial<Entry<'users'>>,
  after: Partial<Entry<'users'>>,
): readonly Change[] {
  const old = new Map(Object.entries(before));
  const settings = Object.entries(after)
    .filter(([field, value]) => !NOT_COMPARED.includes(field) && value !== old.get(field))
    .map(([field, value]) => ({
      field,
      from: old.get(field)?.toString() ?? null,
      to: String(value),
    }));
  if (after.rules === undefined) return settings;
  const [had, has] = [new Set(before.rules?.map(ruleText)), new Set(after.rules.map(ruleText))];
  return [
    ...settings,
    ...[...had].filter((rule) => !has.has(rule)).map((from) => ({ field: 'rule', from, to: null })),
    ...[...has].filter((rule) => !had.has(rule)).map((to) => ({ field: 'rule', from: null, to })),
  ];
}

function placementProblems(wanted: Definitions, known: readonly string[]): ReadonlySet<string> {
  const problems = new Set<string>();
  const seen = new Set<string>();
  for (const section of SECTIONS) {
    for (const { name, brokerGroups = known } of wanted[section] ?? []) {
      const subject = subjectOf({ section, name });
      for (const brokerGroup of brokerGroups) {
        if (!known.includes(brokerGroup))
          problems.add(`${subject}: no name server knows broker group ${brokerGroup}`);
        if (seen.has(`${subject} ${brokerGroup}`)) problems.add(`${subject} is listed twice`);
        seen.add(`${subject} ${brokerGroup}`);
      }
    }
  }
  return problems;
}

function retentionProblems(step: Step): readonly string[] {
  if (step.section !== 'topics') return [];
  const { minRetention, maxRetention } = { ...step.before, ...step.after };
  const isInOrder = durationMsOf(minRetention) <= (durationMsOf(maxRetention) || Infinity);
  return isInOrder ? [] : [`${subjectOf(step)}: minRetention is longer than maxRetention`];
}

/** What the step destroys; null: nothing. */
export function lossOf(step: Step): string | null {
  if (step.action === 'delete') return DELETED_WITH[step.section];
  if (step.section !== 'topics' || step.before === null) return null;
  const { before } = step;
  const after = { ...before, ...step.after };
  const lowered = TOPIC_SETTING_LIST.filter(({ form, option }) =>
    form === 'switch'
      ? before[option] === true && after[option] === false
      : durationMsOf(after[option]) < durationMsOf(before[option]),
  );
  const losses = [messageLossOf(before, after) ?? [], ...lowered.map(({ loss }) => loss)];
  return losses.flat().join(' and ') || null;
}

function messageLossOf(before: Entry<'topics'>, after: Entry<'topics'>): string | null {
  if (before.keepUnconsumed !== false && after.keepUnconsumed === false)
    return 'older unconsumed messages';
  const isShorter = (field: 'maxRetention' | 'liteExpiry'): boolean =>
    (durationMsOf(after[field]) || Infinity) < (durationMsOf(before[field]) || Infinity);
  const isLessKept = durationMsOf(after.minRetention) < durationMsOf(before.minRetention);
  return isLessKept || isShorter('maxRetention') || isShorter('liteExpiry')
    ? 'older messages'
    : null;
}

const DELETED_WITH = {
  topics: 'its messages',
  groups: 'its offsets and dead letters',
  users: 'its secret and rules',
  quotas: 'its limits',
};

/** `topic orders` */
export function subjectOf({ section, name }: Pick<Step, 'section' | 'name'>): string {
  return `${section.slice(0, -1)} ${name}`;
}
