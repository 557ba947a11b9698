/** `mq-raft acl allow|deny|delete|list|explain|report`: what users may do. */

import type { Command } from 'commander';
import { splitList } from '../../base/split-list.ts';
import { accessReports } from '../../client/access-reports.ts';
import { nodeLabel } from '../../client/every-node.ts';
import { ACTIONS, type Action, type ResourceKind } from '../../protocol/security/access.ts';
import { usageError } from '../invocation/cli-error.ts';
import { DRY_RUN_OPTION, type DryRunFlag, printDryRun } from '../invocation/dry-run.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { parseWords } from '../invocation/lists.ts';
import { noteAbsence } from '../invocation/silent-groups.ts';
import { addNoun, type Verb } from '../invocation/verb.ts';
import { jsonLine } from '../output/json.ts';
import {
  explainedText,
  printUser,
  refusalJson,
  refusalsText,
  ruleFields,
  ruleText,
  userFields,
  userLines,
} from './access-output.ts';

interface ResourceOptions {
  readonly user: string;
  readonly topic?: string;
  readonly group?: string;
  readonly cluster?: true;
}

interface RuleOptions extends ResourceOptions, DryRunFlag {
  readonly action?: readonly Action[];
  readonly from?: string;
}

const PATTERNS = `A trailing * matches a prefix; * alone matches every name. The most specific
rule decides. Between equally specific rules, deny wins.
Actions: pub, sub, create, update, delete, get, list, all.`;

const allow = ruleVerb(
  'allow',
  false,
  `Examples:
  mq-raft acl allow --user billing --topic orders --action sub
  mq-raft acl allow --user billing --group billing --action sub
  mq-raft acl allow --user web --topic 'web-*' --action pub --from 10.0.0.0/8`,
);
const deny = ruleVerb(
  'deny',
  true,
  `Examples:
  mq-raft acl deny --user web --topic web-secrets --action all`,
);

function ruleVerb(name: string, isDenied: boolean, examples: string): Verb {
  return {
    name,
    short: null,
    description: `${name} a user actions on a topic, a consumer group or the cluster`,
    help: `${PATTERNS}\n\n${examples}`,
    build: (command, run) =>
      void onResource(command)
        .requiredOption('--action <action,...>', 'pub,sub or others, or all', parseActions)
        .option(
          '--from <network,...>',
          'only from these addresses: 10.0.0.7,10.1.0.0/16',
          parseFrom,
        )
        .option(...DRY_RUN_OPTION)
        .action((options: RuleOptions, self: Command) =>
          run(self, (invocation) => putRule(invocation, options, isDenied), 'write'),
        ),
  };
}

const remove: Verb = {
  name: 'delete',
  short: null,
  description: 'remove actions from the rules of a user',
  help: 'Examples:\n  mq-raft acl delete --user billing --topic orders',
  build: (command, run) =>
    void onResource(command)
      .option('--action <action,...>', 'only these actions (default: all)', parseActions)
      .option(...DRY_RUN_OPTION)
      .action((options: RuleOptions, self: Command) =>
        run(self, (invocation) => takeRule(invocation, options), 'write'),
      ),
};

const list: Verb = {
  name: 'list',
  short: null,
  description: 'show what users may do',
  help: 'Examples:\n  mq-raft acl list\n  mq-raft acl list --user billing',
  build: (command, run) =>
    void command
      .option('--user <user>', 'only this user')
      .action((options: { readonly user?: string }, self: Command) =>
        run(self, (invocation) => showRules(invocation, options.user)),
      ),
};

const explain: Verb = {
  name: 'explain',
  short: null,
  description: 'show what a user may do with a resource, and by which rule',
  help: `Exit code 4 if any of the actions is refused.

Examples:
  mq-raft acl explain --user billing --topic orders
  mq-raft acl explain --user billing --topic orders --action sub
  mq-raft acl explain --user web --topic web-1 --action pub --from 10.0.0.7`,
  build: (command, run) =>
    void onResource(command)
      .option('--action <action,...>', 'only these actions (default: all)', parseActions)
      .option('--from <address>', 'client address to evaluate', parseFrom)
      .action((options: RuleOptions, self: Command) =>
        run(self, (invocation) => explainRule(invocation, options)),
      ),
};

const report: Verb = {
  name: 'report',
  short: null,
  description: 'list what nodes have refused, or would refuse if they enforced',
  help: `Each node remembers the last 1,000 different refusals since its start.

Examples:
  mq-raft acl report`,
  build: (command, run) =>
    void command.action((_options, self: Command) => run(self, (each) => showReport(each))),
};

export function addAclCommand(program: Command, run: Run): readonly Command[] {
  const description = 'manage permissions';
  const verbs = [allow, deny, remove, list, explain, report];
  return addNoun(program, { name: 'acl', description, verbs }, run);
}

function onResource(command: Command): Command {
  return command
    .requiredOption('--user <user>', 'name of a user')
    .option('--topic <topic>', 'name, prefix* or *')
    .option('--group <group>', 'consumer group: name, prefix* or *')
    .option('--cluster', 'the cluster itself');
}

function parseActions(text: string): readonly Action[] {
  const words = parseWords('--action', text, [...ACTIONS, 'all'], 'an action');
  return ACTIONS.filter((action) => words.includes(action) || words.includes('all'));
}

interface Resource {
  readonly resource: ResourceKind;
  readonly pattern: string;
}

function resourceOf({ topic, group, cluster }: ResourceOptions): Resource {
  const named: readonly (Resource | null)[] = [
    topic === undefined ? null : { resource: 'topic', pattern: topic },
    group === undefined ? null : { resource: 'group', pattern: group },
    cluster === undefined ? null : { resource: 'cluster', pattern: '*' },
  ];
  const [found, ...others] = named.filter((each) => each !== null);
  if (found !== undefined && others.length === 0) return found;
  throw usageError('A rule applies to exactly one resource', 'give --topic, --group or --cluster');
}

/** Refuses an empty value, which an unset shell variable leaves: the rule would then hold from anywhere. */
function parseFrom(text: string): string {
  if (splitList(text).length > 0) return text;
  throw usageError('--from names no address', 'write one such as 10.0.0.7, or leave --from out');
}

async function putRule(
  invocation: Invocation,
  { user, action = [], from = '', ...options }: RuleOptions,
  isDenied: boolean,
): Promise<CliExit> {
  const rule = {
    ...resourceOf({ user, ...options }),
    actions: action,
    isDenied,
    sources: splitList(from),
  };
  const { client, signal } = invocation;
  const request = { user, rules: [rule], isReplaced: false };
  if (options.dryRun) {
    await client().accessPut({ ...request, isDryRun: true }, { signal });
    return printDryRun(invocation, `add to the rules of user ${user}: ${ruleText(rule)}`);
  }
  return printUser(invocation, await client().accessPut(request, { signal }));
}

async function takeRule(
  invocation: Invocation,
  { user, action = [], ...options }: RuleOptions,
): Promise<CliExit> {
  const { client, signal } = invocation;
  const request = { user, ...resourceOf({ user, ...options }), actions: action };
  if (options.dryRun) {
    const { rules } = await client().accessTake({ ...request, isDryRun: true }, { signal });
    const taken = rules
      .filter(
        ({ resource, pattern }) => resource === request.resource && pattern === request.pattern,
      )
      .map((rule) => ({
        ...rule,
        actions: rule.actions.filter((each) => action.length === 0 || action.includes(each)),
      }))
      .filter(({ actions }) => actions.length > 0)
      .map(ruleText);
    return printDryRun(
      invocation,
      taken.length === 0 ? null : `remove from the rules of user ${user}: ${taken.join('; ')}`,
    );
  }
  return printUser(invocation, await client().accessTake(request, { signal }));
}

async function showRules(invocation: Invocation, name?: string): Promise<CliExit> {
  const { client, output, print, viewing } = invocation;
  const all = await client().users(viewing);
  const users = name === undefined ? all : all.filter(({ user }) => user === name);
  if (output === 'json') print(jsonLine({ kind: 'userList', users: users.map(userFields) }));
  else if (users.length > 0) print(`${users.flatMap(userLines).join('\n')}\n`);
  else
    noteAbsence(invocation, name === undefined ? 'there are no users' : `there is no user ${name}`);
  return name !== undefined && users.length === 0 ? CLI_EXIT.notFound : CLI_EXIT.ok;
}

async function explainRule(
  { client, output, print, signal }: Invocation,
  { user, action = ACTIONS, from = '', ...options }: RuleOptions,
): Promise<CliExit> {
  const { resource, pattern: name } = resourceOf({ user, ...options });
  const asking = client();
  const answers = await Promise.all(
    action.map(async (each) => {
      const request = { user, resource, name, action: each, from };
      return { request, ...(await asking.accessExplain(request, { signal })) };
    }),
  );
  for (const { request, isAllowed, why, rule } of answers) {
    const shown = rule === null ? null : ruleFields(rule);
    const json = { kind: 'accessExplained', ...request, isAllowed, why, rule: shown };
    print(output === 'json' ? jsonLine(json) : explainedText(request.action, why, rule, isAllowed));
  }
  return answers.every(({ isAllowed }) => isAllowed) ? CLI_EXIT.ok : CLI_EXIT.refused;
}

async function showReport({ client, note, output, print, signal }: Invocation): Promise<CliExit> {
  const reports = await accessReports(client(), signal);
  const refusals = reports
    .flatMap(({ node, refusals: own }) => own.map((each) => ({ node, ...each })))
    .sort((a, b) => b.lastAtMs - a.lastAtMs);
  if (output === 'json') for (const each of refusals) print(refusalJson(each));
  else if (refusals.length > 0) print(refusalsText(refusals));
  for (const report of reports) {
    const [node, { mode, why }] = [nodeLabel(report), report];
    note(mode === null ? `${node} did not answer: ${why}` : `${node}: access-mode ${mode}`);
  }
  return reports.every(({ mode }) => mode !== null) ? CLI_EXIT.ok : CLI_EXIT.unhealthy;
}
