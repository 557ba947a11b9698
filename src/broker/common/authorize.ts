/**
 * Decides whether a user may do something, and by which rule. The most specific rule wins: a name before a prefix, a longer
 * prefix before a shorter one. On a tie, denial wins (in RocketMQ the allowing rule does, contrary to its documentation). If
 * no rule matches, the request is denied.
 */
import { ACTION_BITS, type Need, RESOURCE_NUMBERS } from '../../protocol/security/access.ts';
import {
  type AddressRange,
  isInAnyRange,
  parseAddressRange,
} from '../../protocol/security/address-range.ts';
import { groupOfReservedTopic, liteHomeOf } from './names.ts';
import type { AccessRule, User } from './views.ts';

/** The prefix can repeat: a lite home can have a lite home of its own. */
const LITE_HOMES = new RegExp(`^(${liteHomeOf('')})+`);

/** `rule`: that rule decided. `superUser`: rules do not apply. `noRule`: none matched, so it is denied. */
export type Verdict =
  | { readonly isAllowed: boolean; readonly why: 'rule'; readonly rule: AccessRule }
  | { readonly isAllowed: true; readonly why: 'superUser' }
  | { readonly isAllowed: false; readonly why: 'noRule' };

/** @param from address without a port */
export function authorize(
  user: Pick<User, 'isSuper' | 'rules'>,
  need: Need,
  from: string,
): Verdict {
  if (user.isSuper) return { isAllowed: true, why: 'superUser' };
  const { resource, name, anyOf } = placed(need);
  let refused: Verdict = { isAllowed: false, why: 'noRule' };
  for (const action of anyOf) {
    const rule = closest(user.rules, (each) => {
      const isAbout = each.resource === RESOURCE_NUMBERS[resource];
      const isOfAction = (each.actions & ACTION_BITS[action]) !== 0;
      return isAbout && isOfAction && isNamedBy(each, name) && isFrom(each, from);
    });
    if (rule?.isDenied === false) return { isAllowed: true, why: 'rule', rule };
    if (rule !== null) refused = { isAllowed: false, why: 'rule', rule };
  }
  return refused;
}

/**
 * A consumer group's retry and dead-letter topics follow the permissions on that group, and lite topics follow their topic.
 * Writing to the retry topic counts as consuming.
 */
function placed(need: Need): Need {
  if (need.resource !== 'topic') return need;
  const name = need.name.replace(LITE_HOMES, '');
  const group = groupOfReservedTopic(name);
  if (group === null) return { ...need, name };
  const anyOf = need.anyOf.map((action) => (action === 'pub' ? 'sub' : action));
  return { resource: 'group', name: group, anyOf };
}

function closest(
  rules: readonly AccessRule[],
  isFitting: (rule: AccessRule) => boolean,
): AccessRule | null {
  let found: AccessRule | null = null;
  for (const rule of rules) {
    if (!isFitting(rule)) continue;
    const ahead = found === null ? 1 : rankOf(rule) - rankOf(found);
    if (ahead > 0 || (ahead === 0 && rule.isDenied)) found = rule;
  }
  return found;
}

/** A more specific rule has a higher rank. */
function rankOf({ pattern }: AccessRule): number {
  return pattern.endsWith('*') ? pattern.length : Number.MAX_SAFE_INTEGER;
}

function isNamedBy({ pattern }: AccessRule, name: string): boolean {
  return pattern.endsWith('*') ? name.startsWith(pattern.slice(0, -1)) : pattern === name;
}

function isFrom({ sources }: AccessRule, from: string): boolean {
  return sources === '' || isInAnyRange(from, rangesOf(sources));
}

/** Rules are checked for every request, so their sources are parsed once. */
const parsedSources = new Map<string, readonly AddressRange[]>();
const PARSED_SOURCES_MAX = 4_096;

function rangesOf(sources: string): readonly AddressRange[] {
  const known = parsedSources.get(sources);
  if (known !== undefined) return known;
  const ranges = sources.split(',').flatMap((source) => parseAddressRange(source) ?? []);
  if (parsedSources.size >= PARSED_SOURCES_MAX) parsedSources.clear();
  parsedSources.set(sources, ranges);
  return ranges;
}
