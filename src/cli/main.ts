/**
 * `mq-raft`: from arguments to an exit code. Commands use only their environment, never the process, so tests run them
 * in memory.
 */

import { Command, CommanderError, InvalidArgumentError, Option } from 'commander';
import { strayCharacterIn } from '../base/odd-characters.ts';
import { guardRepeats } from '../config/repeated-options.ts';
import { LOCAL, loadCommands } from './command-table.ts';
import {
  afterChanges,
  CliError,
  type Doing,
  type ErrorReport,
  errorReportOf,
  errorText,
  isTransient,
  usageError,
} from './invocation/cli-error.ts';
import { type CliEnvironment, Interrupted } from './invocation/environment.ts';
import { CLI_EXIT, type CliExit, EXIT_MEANINGS } from './invocation/exit-codes.ts';
import { type Effect, openInvocation, parseDurationMs, type Run } from './invocation/invocation.ts';
import { noteUnaskedGroups, requireAllGroups } from './invocation/silent-groups.ts';
import { findTodoOf } from './invocation/target.ts';

/** Rejects only for bugs. @param args the arguments, without the program's own name */
export async function runCli(
  args: readonly string[],
  environment: CliEnvironment,
): Promise<number> {
  const exit = await runArguments(args, environment);
  if (exit !== CLI_EXIT.usage && exit !== CLI_EXIT.notFound) return exit;
  // Text copied from a document may contain invisible or look-alike characters.
  for (const [i, argument] of args.entries()) {
    const stray = strayCharacterIn(argument);
    if (stray !== null) environment.stderr.write(`note: argument ${i + 1} has ${stray}\n`);
  }
  return exit;
}

async function runArguments(args: readonly string[], environment: CliEnvironment): Promise<number> {
  let exit: number = CLI_EXIT.ok;
  const run: Run = async (command, work, effect = 'none') => {
    if (command.optsWithGlobals()['output'] === 'csv' && command.name() !== 'account')
      throw usageError('Only `account` has -o csv', 'use -o table or -o json');
    const isDryRun = effect === 'write' && command.getOptionValue('dryRun') === true;
    exit = await runCommand(command, environment, work, isDryRun ? 'none' : effect);
  };
  const program = await buildProgram(environment, run, args[0]);
  try {
    await program.parseAsync([...args], { from: 'user' });
  } catch (error) {
    if (error instanceof CliError) return report(error, environment);
    if (!(error instanceof CommanderError)) throw error;
    // Commander has already printed its message. Asking for help is not an error.
    return error.exitCode === 0 ? CLI_EXIT.ok : CLI_EXIT.usage;
  }
  return exit;
}

async function runCommand(
  command: Command,
  environment: CliEnvironment,
  work: Parameters<Run>[1],
  effect: Effect,
): Promise<number> {
  const { invocation, close } = openInvocation(command.optsWithGlobals(), environment, () =>
    doingOf(command, environment, effect),
  );
  try {
    const exit = await work(invocation).catch(async (error: unknown) => {
      // One broker group cannot tell that the cluster lacks something.
      if (errorReportOf(error, invocation.doing())?.exit === CLI_EXIT.notFound)
        await noteUnaskedGroups(invocation);
      throw error;
    });
    await noteUnaskedGroups(invocation);
    requireAllGroups(invocation, exit);
    return exit;
  } catch (error) {
    const doing = invocation.doing();
    if (error instanceof Interrupted) {
      environment.stderr.write(`interrupted${leftBehind(doing, effect)}\n`);
      return CLI_EXIT.interrupted;
    }
    const problem = errorReportOf(error, doing);
    if (problem === null) throw error;
    return report(afterChanges(problem, invocation.changesMade), environment);
  } finally {
    close();
  }
}

function report(problem: ErrorReport, { stderr, onTransientError }: CliEnvironment): CliExit {
  if (onTransientError && isTransient(problem)) onTransientError(problem.what);
  else stderr.write(errorText(problem, stderr.isTty ? stderr.columns : null));
  return problem.exit;
}

function leftBehind({ what }: Doing, effect: Effect): string {
  switch (effect) {
    case 'none':
      return '';
    case 'write':
      return `: whether ${what} took effect is unknown`;
    case 'change':
      return `: completed steps are kept. Rerun the command to resume;
\`mq-raft member list\` shows the progress, \`mq-raft unlock\` abandons it`;
  }
}

function doingOf(command: Command, environment: CliEnvironment, effect: Effect): Doing {
  const name = command.name();
  const parent = command.parent?.parent ? `${command.parent.name()} ` : '';
  const words = command.processedArgs.filter((each) => typeof each === 'string');
  const subject = words.length === 0 ? '' : ` ${words[0]}`;
  const isTopicFirst = command.registeredArguments[0]?.name() === 'topic' || parent === 'topic ';
  const named: unknown = isTopicFirst ? words[0] : command.getOptionValue('topic');
  const topic = typeof named === 'string' ? { topic: named } : {};
  const findTodo = findTodoOf(command.optsWithGlobals(), environment);
  const { program } = environment;
  const what = `${parent}${name}${subject}`;
  return { what, isWrite: effect !== 'none', ...topic, program, findTodo };
}

/** Without `firstArgument`, the program has the whole tree of commands. */
export async function buildProgram(
  environment: CliEnvironment,
  run: Run,
  firstArgument?: string,
): Promise<Command> {
  const { stdout, stderr, version } = environment;
  const program = new Command('mq-raft')
    .description('A message store with the RocketMQ model on a Raft-replicated commit log.')
    .version(version.mqRaft, '--version', 'print the version')
    .exitOverride()
    .configureOutput({
      writeOut: (text) => stdout.write(text),
      writeErr: (text) => stderr.write(text),
      getOutHelpWidth: () => stdout.columns,
      getErrHelpWidth: () => stderr.columns,
      getOutHasColors: () => false,
      getErrHasColors: () => false,
    })
    .configureHelp({ showGlobalOptions: true, minWidthToWrap: 30 })
    .showHelpAfterError('(see --help for usage)')
    .addOption(
      new Option('-o, --output <form>', 'output format; account also has csv')
        .choices(FORMS)
        .argParser(parseForm)
        .default('table'),
    )
    .option('--context <name>', 'a cluster by name, see `mq-raft context` (or MQ_RAFT_CONTEXT)')
    .option('--namesrv <addresses>', 'name servers, host:port,... (or MQ_RAFT_NAMESRV)')
    .option('--endpoints <addresses>', 'nodes by their raft port (or MQ_RAFT_ENDPOINTS)')
    .option('--tls', 'connect with TLS (or MQ_RAFT_TLS=true)')
    .option('--ca <file>', 'connect with TLS and trust these certificates, PEM (or MQ_RAFT_CA)')
    .option(
      '--credentials <file>',
      'access key and secret, token, or client certificate (or MQ_RAFT_CREDENTIALS)',
    )
    .option(
      '--timeout <duration>',
      'timeout of each request: 500ms, 5s, 2m (default: 5s)',
      parseDurationMs,
    )
    .addHelpText('after', PROGRAM_HELP);
  const added = (await loadCommands(firstArgument)).flatMap(({ heading, add }) =>
    inGroup(heading, [add(program, run, runCli)].flat()),
  );
  program.addHelpCommand(
    new Command('help').argument('[command]').description('help for a command').helpGroup(LOCAL),
  );
  guardRepeats(program);
  for (const command of added) inheritSettings(command, program);
  return program;
}

const FORMS = ['table', 'json'];

function parseForm(text: string): string {
  if (text === 'csv' || FORMS.includes(text)) return text;
  throw new InvalidArgumentError(`Allowed choices are ${FORMS.join(', ')}.`);
}

function inGroup(heading: string, commands: readonly Command[]): readonly Command[] {
  for (const command of commands) command.helpGroup(heading);
  return commands;
}

/** Applies the root's settings to the finished tree, so that the order of construction does not matter. */
function inheritSettings(command: Command, from: Command): void {
  command.copyInheritedSettings(from);
  command.helpCommand(false);
  guardRepeats(command);
  for (const child of command.commands) inheritSettings(child, command);
}

const EXIT_LINES = EXIT_MEANINGS.map(
  ([code, meaning]) => `${String(code).padStart(5)}  ${meaning}`,
);

const PROGRAM_HELP = `
Short forms: status, members, check, add, catchup, promote, remove, replace,
transfer, drain, undrain, rolling-restart, snapshot, scrub, repair, events,
features, unlock, init.

An option that shows a list, as <action,...>, may be repeated and adds to it.
Any other takes one value, unless its help says otherwise.

With several broker groups, a command covers all unless --broker-group names
one. Those that do not answer are listed after the results of the others.

Examples:
  mq-raft status
  mq-raft member replace n3 n4 --addr 10.0.0.4:10912 --dry-run
  mq-raft dev                        # a cluster of three on this machine
  mq-raft topic create orders --queues 8
  mq-raft send orders "hello" --key A-1 --tag paid
  mq-raft consume orders --group demo --max 1
  mq-raft log verify ./.mq-raft/n1   # offline: checks every byte

Exit codes:
${EXIT_LINES.join('\n')}`;
