/** Users, their rules and what was refused, as text and as JSON. */

import type {
  AccessExplainRequest,
  AccessRefusal,
  AccessRuleDescription,
  AnswerTo,
  UserDescription,
} from '../../protocol/broker-api.ts';
import type { OldSecretUse } from '../../protocol/requests/access.ts';
import { ACTIONS, type Action } from '../../protocol/security/access.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { jsonLine } from '../output/json.ts';
import { type Column, cell, type Paint, tableLines } from '../output/text.ts';

const LONGEST_ACTION = Math.max(...ACTIONS.map(({ length }) => length));
const column = (title: string): Column => ({ title, align: 'left' });

/** `allow pub, sub on topic orders from 10.0.0.0/8` */
export function ruleText(rule: AccessRuleDescription): string {
  const { resource, pattern, actions, isDenied, sources } = rule;
  const what = resource === 'cluster' ? 'the cluster' : `${resource} ${pattern}`;
  const from = sources.length === 0 ? '' : ` from ${sources.join(', ')}`;
  return `${isDenied ? 'deny' : 'allow'} ${actions.join(', ')} on ${what}${from}`;
}

export function userLines({ user, isSuper, isEnabled, rules }: UserDescription): readonly string[] {
  const state = isEnabled ? '' : ', disabled';
  if (isSuper) return [`user ${user}${state}: a super user, who may do everything`];
  const none = rules.length === 0 ? ' has no permissions yet' : '';
  return [`user ${user}${state}${none}`, ...rules.map((rule) => `  ${ruleText(rule)}`)];
}

/** @param uses the uses of all users' old secrets; omitted if the nodes were not asked */
export function oldSecretLines(
  { user, oldSecretUntilMs }: UserDescription,
  uses?: readonly NodeOldSecretUse[],
): readonly string[] {
  if (oldSecretUntilMs === undefined) return [];
  const head = `the old secret of ${user} is valid until ${isoOf(oldSecretUntilMs)}`;
  if (uses === undefined) return [`${head}; see who uses it: mq-raft user list`];
  const own = uses.filter((use) => use.user === user);
  const lines = own.map(
    ({ from, lastAtMs, node }) => `  last used from ${from} at ${isoOf(lastAtMs)}, on ${node}`,
  );
  return [head, ...(lines.length > 0 ? lines : ['  no node that answered has seen it in use'])];
}

export interface NodeOldSecretUse extends OldSecretUse {
  readonly node: string;
}

export function oldSecretUseFields({ lastAtMs, ...use }: NodeOldSecretUse): object {
  return { ...use, lastAt: isoOf(lastAtMs) };
}

function isoOf(atMs: number): string {
  return new Date(atMs).toISOString();
}

export function printUser({ output, print }: Invocation, user: UserDescription): CliExit {
  const text = `${[...userLines(user), ...oldSecretLines(user)].join('\n')}\n`;
  print(output === 'json' ? jsonLine({ kind: 'user', user: userFields(user) }) : text);
  return CLI_EXIT.ok;
}

export function explainedText(
  action: Action,
  why: AnswerTo<AccessExplainRequest>['why'],
  rule: AccessRuleDescription | null,
  isAllowed: boolean,
): string {
  const reasons = {
    rule: rule === null ? '' : `the rule is: ${ruleText(rule)}`,
    superUser: 'a super user may do everything',
    noRule: 'no rule matches',
    noUser: 'there is no such user, or it is disabled',
  };
  return `${action.padEnd(LONGEST_ACTION)}  ${isAllowed ? 'allowed' : 'refused'}: ${reasons[why]}\n`;
}

export function userListText(users: readonly UserDescription[], paint: Paint): string {
  const rows = users.map(({ user, isSuper, isEnabled, rules }) => [
    cell(user, 'bold'),
    cell(isSuper ? 'super' : 'normal'),
    cell(isEnabled ? 'enabled' : 'disabled', isEnabled ? 'plain' : 'bad'),
    cell(rules.length),
  ]);
  const columns = [column('user'), column('type'), column('state'), column('rules')];
  return `${tableLines(columns, rows, paint).join('\n')}\n`;
}

export function refusalsText(refusals: readonly NodeRefusal[]): string {
  const lines = refusals.map(({ node, user, from, request, sentence, count }) => {
    const who = user === '' ? 'somebody' : user;
    return `${who} from ${from}: ${request}, ${count} times at ${node}\n  ${sentence}`;
  });
  return `${lines.join('\n')}\n`;
}

export interface NodeRefusal extends AccessRefusal {
  readonly node: string;
}

export function userFields(user: UserDescription): object {
  const { isSuper, isEnabled, createdAtMs, oldSecretUntilMs, rules } = user;
  return {
    name: user.user,
    isSuper,
    isEnabled,
    createdAt: isoOf(createdAtMs),
    ...(oldSecretUntilMs !== undefined && { oldSecretUntil: isoOf(oldSecretUntilMs) }),
    rules: rules.map(ruleFields),
  };
}

export function ruleFields({ isDenied, ...rule }: AccessRuleDescription): object {
  return { effect: isDenied ? 'deny' : 'allow', ...rule };
}

export function refusalJson({ lastAtMs, count, ...refusal }: NodeRefusal): string {
  const lastAt = isoOf(lastAtMs);
  return jsonLine({ kind: 'accessRefusal', ...refusal, count: String(count), lastAt });
}
