/**
 * Converts the policies of a RocketMQ 5 user into rules that allow no more than they do.
 *
 * RocketMQ (AclAuthorizationHandler) evaluates `Custom` entries before `Default` ones, and within each the resource `*`
 * last. mq-raft uses the most specific name, so a rule is narrowed where an earlier, wider one decides in RocketMQ.
 */
import { isMap, type Json } from '../../client/rocketmq/java-json.ts';
import { ACTIONS, RESOURCE_KINDS } from '../../protocol/security/access.ts';
import { parseAddressRange } from '../../protocol/security/address-range.ts';
import { type Rule, ruleText } from '../definitions/model.ts';

const POLICY_TYPES = ['custom', 'default'] as const;
const MEMBERS = ['resource', 'actions', 'sourceIps', 'decision'];

interface RankedRule extends Rule {
  /** RocketMQ considers a higher rank only if no lower one matches. */
  readonly rank: number;
}

interface ImportedRules {
  readonly rules: readonly Rule[];
  readonly notes: readonly string[];
}

/** Matches case-insensitively, as RocketMQ does. @returns null if nothing matches */
export function wordOf<Word extends string>(value: unknown, words: readonly Word[]): Word | null {
  return words.find((word) => typeof value === 'string' && word === value.toLowerCase()) ?? null;
}

export function importRules(policies: unknown, clusterNames: readonly string[]): ImportedRules {
  const none = (why: string) => ({ rules: [], notes: [`gets no rules at all, because ${why}`] });
  if (!isListOfMaps(policies)) return none('its policies are not understood');
  const ranked: RankedRule[] = [];
  const notes: string[] = [];
  for (const { policyType, entries = [] } of policies) {
    const type = wordOf(policyType, POLICY_TYPES);
    if (type === null || !isListOfMaps(entries))
      return none(`its policy ${JSON.stringify(policyType)} is not understood`);
    for (const entry of entries) {
      const rules = rulesOf(entry, clusterNames);
      const shown = JSON.stringify(entry);
      const rank = 2 * POLICY_TYPES.indexOf(type) + (entry['resource'] === '*' ? 1 : 0);
      if (typeof rules !== 'string') {
        ranked.push(...rules.map((rule) => ({ ...rule, rank })));
        if (rules.length === 0) notes.push(`left out ${shown}: it is about another cluster`);
      } else if (wordOf(entry['decision'], ['allow']) !== null) {
        notes.push(`left out ${shown}: ${rules}`);
      } else return none(`${shown} may restrict them: ${rules}`);
    }
  }
  const flat = ranked.map((rule) => flattened(rule, ranked));
  return {
    rules: flat.flatMap(({ rules }) => rules),
    notes: [...notes, ...flat.flatMap((each) => each.notes)],
  };
}

function isListOfMaps(value: unknown): value is readonly Json[] {
  return Array.isArray(value) && value.every(isMap);
}

/** @returns the rules, or the reason why the entry cannot be converted */
function rulesOf(entry: Json, clusterNames: readonly string[]): readonly Rule[] | string {
  const odd = Object.keys(entry).find((name) => !MEMBERS.includes(name));
  if (odd !== undefined) return `the member ${odd} is unknown`;
  const effect = wordOf(entry['decision'], ['allow', 'deny']);
  if (effect === null) return 'the decision is neither Allow nor Deny';
  const { resource: named, actions: given, sourceIps } = entry;
  const words = Array.isArray(given) ? given.map((each) => wordOf(each, [...ACTIONS, 'all'])) : [];
  if (words.length === 0 || words.includes(null)) return 'an action is missing or unknown';
  const actions = ACTIONS.filter((action) => words.includes(action) || words.includes('all'));
  const sources = sourceIps ?? [];
  if (!Array.isArray(sources) || !sources.every(isNetwork))
    return 'a source is neither an address nor a network';
  const rule = { effect, actions, sources };
  if (named === '*') return RESOURCE_KINDS.map((resource) => ({ ...rule, resource, pattern: '*' }));
  const [, kind, pattern = ''] = /^(\w+):(.+)$/.exec(typeof named === 'string' ? named : '') ?? [];
  const resource = wordOf(kind, RESOURCE_KINDS);
  if (resource === null) return 'the resource is not a topic, consumer group or cluster';
  if (resource === 'cluster') {
    // All clusters known to the name servers are merged into one.
    const fits = (name: string): boolean => covers(pattern, name);
    const holds = effect === 'allow' ? clusterNames.every(fits) : clusterNames.some(fits);
    return holds ? [{ ...rule, resource, pattern: '*' }] : [];
  }
  if (!/^[%|\w-]{1,127}\*?$|^\*$/.test(pattern)) return `no ${resource} can have this name`;
  if (resource === 'topic' && /^%(DLQ|RETRY|LITE|LMQ)%/.test(pattern))
    return 'such a topic follows the rules of its consumer group or parent topic';
  return [{ ...rule, resource, pattern }];
}

function isNetwork(value: unknown): value is string {
  return typeof value === 'string' && parseAddressRange(value) !== null;
}

/** Whether `pattern` fits every name that `other` fits. */
function covers(pattern: string, other: string): boolean {
  return pattern.endsWith('*') ? other.startsWith(pattern.slice(0, -1)) : pattern === other;
}

function flattened({ rank, ...rule }: RankedRule, all: readonly RankedRule[]): ImportedRules {
  let { actions } = rule;
  const notes: string[] = [];
  for (const other of all) {
    if (other.resource !== rule.resource || !covers(other.pattern, rule.pattern)) continue;
    const rest = actions.filter((action) => !other.actions.includes(action));
    if (rest.length === actions.length || other.rank > rank) continue;
    const isEarlier = other.rank < rank;
    const isAsClose = other.pattern === rule.pattern;
    if (isEarlier && other.sources.length === 0) actions = rest;
    else if (other.effect === rule.effect) continue;
    else if (rule.effect === 'deny' && (isEarlier || isAsClose)) {
      notes.push(`"${ruleText(rule)}" now wins over "${ruleText(other)}"`);
    } else if (isEarlier && !isAsClose) {
      notes.push(`"${ruleText(rule)}" is overridden by "${ruleText(other)}", from every address`);
      actions = rest;
    }
  }
  return { rules: actions.length === 0 ? [] : [{ ...rule, actions }], notes };
}
