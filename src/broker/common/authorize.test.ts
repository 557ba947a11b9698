import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import fc from 'fast-check';
import {
  ACTIONS,
  type Action,
  bitsOf,
  type Need,
  onCluster,
  onGroup,
  onTopic,
  RESOURCE_NUMBERS,
  type ResourceKind,
} from '../../protocol/security/access.ts';
import type { AccessRule } from '../../store/state/tables/access/access-table.ts';
import { authorize } from './authorize.ts';

interface Plain {
  readonly resource: ResourceKind;
  readonly pattern: string;
  readonly actions: readonly Action[];
  readonly isDenied: boolean;
  readonly sources: readonly string[];
}

function ruleOf({ resource, pattern, actions, isDenied, sources }: Plain): AccessRule {
  return {
    user: 'alice',
    resource: RESOURCE_NUMBERS[resource],
    pattern,
    isDenied,
    actions: bitsOf(actions),
    sources: sources.join(','),
  };
}

const NAMES = ['a', 'ab', 'abc', 'b', ''] as const;
const NETWORKS: Readonly<Record<string, (from: string) => boolean>> = {
  '10.0.0.0/8': (from) => from.startsWith('10.'),
  '10.1.0.0/16': (from) => from.startsWith('10.1.'),
  '10.1.0.7': (from) => from === '10.1.0.7',
  '2001:db8::/32': (from) => from.startsWith('2001:db8:'),
};

const aRule: fc.Arbitrary<Plain> = fc.record({
  resource: fc.constantFrom('topic', 'group'),
  pattern: fc.constantFrom('a', 'ab', 'abc', 'b', '*', 'a*', 'ab*', 'abc*'),
  actions: fc.uniqueArray(fc.constantFrom(...ACTIONS), { minLength: 1, maxLength: 3 }),
  isDenied: fc.boolean(),
  sources: fc.uniqueArray(fc.constantFrom(...Object.keys(NETWORKS)), { maxLength: 2 }),
});
const aNeed: fc.Arbitrary<Need> = fc.record({
  resource: fc.constantFrom('topic', 'group'),
  name: fc.constantFrom(...NAMES),
  anyOf: fc.uniqueArray(fc.constantFrom(...ACTIONS), { minLength: 1, maxLength: 2 }),
});

/** All patterns that fit a name, the closest first; the first one about which a rule says something decides. */
function isAllowedByModel(rules: readonly Plain[], need: Need, from: string): boolean {
  const { name } = need;
  const lengths = Array.from({ length: name.length + 1 }, (_, i) => name.length - i);
  const patterns = [name, ...lengths.map((length) => `${name.slice(0, length)}*`)];
  return need.anyOf.some((action) => {
    for (const pattern of patterns) {
      const said = rules.filter((rule) => {
        if (rule.resource !== need.resource || rule.pattern !== pattern) return false;
        const { sources } = rule;
        const isHere = sources.length === 0 || sources.some((each) => NETWORKS[each]?.(from));
        return isHere && rule.actions.includes(action);
      });
      if (said.length > 0) return said.every(({ isDenied }) => !isDenied);
    }
    return false;
  });
}

test('the closest rule decides, of two the one that denies, and without one nothing is allowed', () => {
  const from = fc.constantFrom('10.1.0.7', '10.1.2.3', '10.9.9.9', '9.9.9.9', '2001:db8::1', 'odd');
  fc.assert(
    fc.property(fc.array(aRule, { maxLength: 8 }), aNeed, from, (rules, need, address) => {
      const user = { isSuper: false, rules: rules.map(ruleOf) };
      const { isAllowed } = authorize(user, need, address);
      equal(isAllowed, isAllowedByModel(rules, need, address));
    }),
    { numRuns: 5_000 },
  );
});

test('the verdict names the rule', () => {
  const [wide, close] = [
    { pattern: '*', isDenied: false },
    { pattern: 'pay*', isDenied: true },
  ].map((each) => ruleOf({ resource: 'topic', actions: ['pub'], sources: [], ...each }));
  const user = { isSuper: false, rules: [wide!, close!] };
  const of = (topic: string, action: Action) => authorize(user, onTopic(topic, action), '10.0.0.1');
  deepEqual(of('orders', 'pub'), { isAllowed: true, why: 'rule', rule: wide });
  deepEqual(of('payments', 'pub'), { isAllowed: false, why: 'rule', rule: close });
  deepEqual(of('orders', 'sub'), { isAllowed: false, why: 'noRule' });
  const root = { isSuper: true, rules: [close!] };
  deepEqual(authorize(root, onTopic('payments', 'pub'), ''), { isAllowed: true, why: 'superUser' });
});

test('a right to a group covers the topics that the broker makes for it, and a topic its lite topics', () => {
  const rule = { actions: ['sub'], isDenied: false, sources: [] } as const;
  const user = {
    isSuper: false,
    rules: [
      ruleOf({ ...rule, resource: 'group', pattern: 'billing' }),
      ruleOf({ ...rule, resource: 'topic', pattern: 'orders' }),
    ],
  };
  const cases: readonly (readonly [Need, boolean])[] = [
    [onGroup('billing', 'sub'), true],
    [onTopic('%RETRY%billing', 'sub'), true],
    [onTopic('%RETRY%billing', 'pub'), true],
    [onTopic('%DLQ%billing', 'sub'), true],
    [onTopic('%DLQ%billing', 'delete'), false],
    [onTopic('%DLQ%other', 'sub'), false],
    [onTopic('billing', 'sub'), false],
    [onTopic('%LITE%orders', 'sub'), true],
    [onCluster('sub'), false],
  ];
  for (const [need, want] of cases) {
    equal(authorize(user, need, '').isAllowed, want, JSON.stringify(need));
  }
});
