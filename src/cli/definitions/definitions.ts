/** `mq-raft definitions export|apply`: topics, groups, users and quotas as a file under version control. */

import { dirname, resolve } from 'node:path';
import type { Command } from 'commander';
import { SMALL_FILE_SIZE_BYTES_MAX, TEXT_FILE_SIZE_BYTES_MAX } from '../../base/text-file.ts';
import { parseToken } from '../../protocol/security/access-token.ts';
import { usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { parseList } from '../invocation/lists.ts';
import { MATCH_OPTION, nameMatcher } from '../invocation/name-pattern.ts';
import { readTextInput, secretProblem } from '../invocation/text-input.ts';
import { isAsked, typedConfirmation } from '../invocation/typed-confirmation.ts';
import { planText as discardsText } from '../output/discards.ts';
import { jsonLine } from '../output/json.ts';
import { plural } from '../output/text.ts';
import { applySteps, objectionsTo, plansOf } from './apply.ts';
import { type Current, exportedEntries, readCurrent } from './current.ts';
import { definitionsPlanJson, definitionsPlanText, definitionsYaml } from './definitions-output.ts';
import { type Entry, SECTIONS, type Section } from './model.ts';
import { lossOf, type Plan, planOf } from './plan.ts';
import { problemsError } from './problems.ts';

interface ExportOptions {
  readonly only?: readonly Section[];
  readonly match?: string;
}

interface ApplyOptions {
  readonly dryRun?: true;
  readonly check?: true;
  readonly prune?: true;
  readonly generateSecrets?: true;
  readonly yes?: true;
}

export function addDefinitionsCommand(program: Command, run: Run): Command {
  const noun = program
    .command('definitions')
    .description('topics, consumer groups, users and quotas as a file: export, apply');
  noun
    .command('export')
    .description('print topics, consumer groups, users, rules and quotas as YAML, without secrets')
    .option('--only <section,...>', 'some of topics,groups,users,quotas', parseSections)
    .option(...MATCH_OPTION)
    .addHelpText(
      'after',
      '\nExamples:\n  mq-raft definitions export > mq.yaml\n  mq-raft definitions export --only topics --match pay -o json',
    )
    .action((options: ExportOptions, command: Command) =>
      run(command, (invocation) => exportAll(invocation, options)),
    );
  noun
    .command('apply')
    .description('create and update what a file defines')
    .argument('<file>', 'YAML or JSON; - for standard input')
    .option('--dry-run', 'check and print the plan, and change nothing')
    .option('--check', 'like --dry-run, with exit code 9 if the cluster differs')
    .option('--prune', "delete what is not listed in the file's sections")
    .option('--generate-secrets', 'for new users without a secret; printed once')
    .option('--yes', 'do not ask before something is destroyed')
    .addHelpText('after', APPLY_HELP)
    .action((path: string, options: ApplyOptions, command: Command) =>
      run(
        command,
        (invocation) => apply(invocation, path, options),
        options.check ? 'none' : 'write',
      ),
    );
  return noun;
}

function parseSections(text: string): readonly Section[] {
  return parseList('--only', text.toLowerCase()).map((word) => {
    const section = SECTIONS.find((each) => each === word || each === `${word}s`);
    if (section !== undefined) return section;
    throw usageError(`--only '${word}' is not a section`, `use ${SECTIONS.join(', ')}`);
  });
}

async function exportAll(
  invocation: Invocation,
  { match, only = SECTIONS }: ExportOptions,
): Promise<CliExit> {
  const current = await readCurrent(invocation, only);
  const matches = nameMatcher(match);
  const sections = Object.fromEntries(
    only.map((section) => [
      section,
      exportedEntries(current, section).filter(({ name }) => matches(name)),
    ]),
  );
  invocation.print(
    invocation.output === 'json'
      ? jsonLine({ kind: 'definitions', ...sections })
      : definitionsYaml(sections),
  );
  return CLI_EXIT.ok;
}

async function apply(
  invocation: Invocation,
  path: string,
  options: ApplyOptions,
): Promise<CliExit> {
  const { environment, output, paint, print } = invocation;
  const source = await readTextInput(
    environment.input,
    path === '-' ? null : path,
    TEXT_FILE_SIZE_BYTES_MAX,
  );
  const { parseDefinitions } = await import('./parse.ts');
  const wanted = parseDefinitions(path === '-' ? 'standard input' : path, source);
  const listed = SECTIONS.filter((section) => section in wanted);
  // Pruning spares the dead-letter topics of groups.
  const current = await readCurrent(invocation, options.prune ? [...listed, 'groups'] : listed);
  const plan = planOf(wanted, current, options);
  const secrets = newSecrets(invocation, { plan, current, path }, options);
  const problems = [
    ...plan.problems,
    ...(options.check ? [] : secrets.problems),
    ...lockOutProblems(plan, userOf(invocation)),
    ...(await objectionsTo(invocation, plan.steps)),
  ];
  if (problems.length > 0)
    throw problemsError(CLI_EXIT.refused, 'definitions apply: refused', problems);
  const isAgreed = !options.dryRun && !isAsked(invocation, options.yes === true);
  const counted = options.dryRun || !options.check ? plan.steps : [];
  const plans = await plansOf(invocation, counted, isAgreed);
  // The plans of a topic and of its consumer group name the same messages.
  const rows = [...plans.values()].flatMap((each) => each.discards);
  const discards = [
    ...new Map(rows.map((row) => [`${row.brokerGroup} ${row.topic} ${row.group}`, row])).values(),
  ];
  const planText = (): string =>
    definitionsPlanText(plan, current.size, paint) + discardsText({ discards });
  if (output === 'table') print(planText());
  if (options.dryRun || options.check) {
    print(output === 'json' ? definitionsPlanJson(plan, true) : 'dry run: nothing was changed\n');
    return options.check && plan.steps.length > 0 ? CLI_EXIT.conflict : CLI_EXIT.ok;
  }
  if (plan.steps.some((step) => lossOf(step) !== null)) {
    const details = (): string => (output === 'json' ? planText() : '');
    await typedConfirmation(invocation, {
      what: 'definitions apply',
      word: 'apply',
      isAgreed: options.yes === true,
      details,
    });
  }
  // Secrets are printed first, so that a run that is cut off leaves no user with an unknown secret.
  for (const [user, secret] of secrets.generated) {
    print(
      output === 'json'
        ? jsonLine({ kind: 'userSecret', user, secret })
        : `secret of ${user}: ${secret}\n`,
    );
  }
  await applySteps(
    invocation,
    plan.steps,
    new Map([...secrets.given, ...secrets.generated]),
    plans,
  );
  print(
    output === 'json'
      ? definitionsPlanJson(plan, false)
      : `applied ${plural(plan.steps.length, 'change')}\n`,
  );
  return CLI_EXIT.ok;
}

/** Existing users keep their secrets. */
function newSecrets(
  { environment }: Invocation,
  {
    plan,
    current,
    path,
  }: { readonly plan: Plan; readonly current: Current; readonly path: string },
  { generateSecrets }: ApplyOptions,
) {
  const [given, generated] = [new Map<string, string>(), new Map<string, string>()];
  const problems = new Set<string>();
  const existing = new Set(exportedEntries(current, 'users').map(({ name }) => name));
  const read = ({ secretEnv, secretFile = '' }: Entry<'users'>) =>
    secretEnv === undefined
      ? environment.files.read(resolve(dirname(path), secretFile), SMALL_FILE_SIZE_BYTES_MAX)
      : environment.variables[secretEnv];
  for (const step of plan.steps) {
    if (step.section !== 'users' || step.before !== null || step.after === null) continue;
    const { name, secretEnv, secretFile } = step.after;
    const place = secretEnv ?? secretFile;
    if (place !== undefined) {
      const secret = read(step.after)?.trim() ?? '';
      const problem = secretProblem(secret);
      given.set(name, secret);
      if (problem !== null) problems.add(`user ${name}: ${place} ${problem}`);
    } else if (existing.has(name)) {
      problems.add(
        `user ${name} exists in another broker group: give the same secret with secretEnv or secretFile`,
      );
    } else if (generateSecrets) generated.set(name, environment.newId());
    else problems.add(`user ${name} is new: give secretEnv, secretFile or --generate-secrets`);
  }
  return { given, generated, problems };
}

/** The calling user; unknown for a client certificate. */
function userOf({ credentials }: Invocation): string | undefined {
  if (credentials === null || 'certificatePath' in credentials) return undefined;
  return 'token' in credentials ? parseToken(credentials.token)?.user : credentials.user;
}

function lockOutProblems({ steps }: Plan, self: string | undefined): readonly string[] {
  const isLockedOut = steps.some(
    (step) =>
      step.section === 'users' &&
      step.name === self &&
      (step.after === null || step.after.enabled === false || step.after.super === false),
  );
  return isLockedOut
    ? [
        `user ${self} runs this command and would lose the permission for it: apply the file as another user`,
      ]
    : [];
}

const APPLY_HELP = `
Settings that the file leaves out stay as they are. If a user has a list of
rules, it replaces the old one. Applying the same file twice changes nothing.

Examples:
  mq-raft definitions apply mq.yaml --dry-run
  mq-raft definitions apply mq.yaml --prune`;
