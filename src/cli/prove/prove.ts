/** `mq-raft prove`: loads a cluster, breaks it, and checks every message against its own record. */

import { type Command, Option } from 'commander';
import { MINUTE_MS, SECOND_MS } from '../../base/durations.ts';
import { KIB, MIB } from '../../base/sizes.ts';
import { usageError } from '../invocation/cli-error.ts';
import type { CliEnvironment, Output } from '../invocation/environment.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import {
  type GlobalOptions,
  type Invocation,
  parseCount,
  parseDurationMs,
  parseSizeBytes,
  type Run,
} from '../invocation/invocation.ts';
import { parseWords } from '../invocation/lists.ts';
import { parseAddresses } from '../invocation/target.ts';
import { typedConfirmation } from '../invocation/typed-confirmation.ts';
import type { RunCli } from '../support/support-files.ts';
import { commandBreaker, devBreaker, restoreAll } from './faults/breakers.ts';
import { readCommandsFile } from './faults/commands-file.ts';
import { parseFaults } from './faults/fault.ts';
import { Journal, refusal } from './journal.ts';
import { planJson, resultJson, resultText } from './output.ts';
import { deleteTopics, OwnCluster, type RunOther } from './own-cluster.ts';
import { planText, RISKS } from './plan.ts';
import { devControlOf, type ProveOptions, planOf, requireSafety } from './prepare.ts';
import { reportOf, UNFINISHED_REPORT } from './report/report.ts';
import { type Setting, Trial } from './trial.ts';
import { verdictOf } from './verdict.ts';

const RATE_MAX = 1_000_000;
const PROCESS_COUNT_MAX = 64;
const WATCHED_COUNT_MAX = 1_000;
const BODY_SIZE_BYTES_MAX = MIB;
const READABLE = 0o644;
const EXITS = {
  passed: CLI_EXIT.ok,
  failed: CLI_EXIT.unhealthy,
  inconclusive: CLI_EXIT.inconclusive,
} as const;

export function addProveCommand(program: Command, run: Run, runCli: RunCli): Command {
  return withLoadOptions(withFaultOptions(program.command('prove')))
    .description('load a cluster, break it, and check that it kept every promise')
    .option('--dev-dir <directory>', 'the --dir of `mq-raft dev`', './.mq-raft')
    .option('--allow <risk,...>', `go on despite: ${RISKS.join(', ')}`, (text) =>
      parseWords('--allow', text, RISKS, 'a risk'),
    )
    .option('--report <file>', 'the HTML report', 'mq-raft-prove.html')
    .option('--dry-run', 'print the plan, and change nothing')
    .option('--yes', 'do not ask')
    .addHelpText('after', HELP)
    .action((options: ProveOptions, command: Command) => {
      const global: GlobalOptions = command.optsWithGlobals();
      // Another server must not get the credentials of the current context.
      if (options.server !== undefined && global.context === undefined)
        command.setOptionValue('namesrv', options.server.join());
      return run(command, (invocation) => {
        // Reading these also sets up TLS and signing.
        const { context, environment, nameServers } = invocation;
        const nodes =
          context?.name ?? global.endpoints ?? environment.variables['MQ_RAFT_ENDPOINTS'];
        return prove(invocation, options, {
          runOther: runnerOf(environment, runCli, global),
          addresses: options.server ?? (nameServers.length > 0 ? nameServers : [nodes ?? '']),
        });
      });
    });
}

function durationOption(flags: string, text: string, ms: number, shown: string): Option {
  return new Option(flags, text).argParser(parseDurationMs).default(ms, shown);
}

function withFaultOptions(command: Command): Command {
  return command
    .option('--faults <name,...>', 'what to do, in this order: transfer,kill,pause', parseFaults)
    .option('--commands <file>', 'your commands that break and restore a machine')
    .addOption(
      new Option('--watch [count]', 'cause no fault, but measure those that you cause (default: 1)')
        .argParser(parseCount('--watch', 1, WATCHED_COUNT_MAX))
        .conflicts(['faults', 'commands']),
    )
    .option(
      '--duration <duration>',
      'repeat the faults for this long; with --watch, wait this long (default: 10m)',
      parseDurationMs,
    )
    .addOption(
      durationOption('--hold <duration>', 'how long a node stays broken', 3 * SECOND_MS, '3s'),
    )
    .addOption(
      durationOption('--patience <duration>', 'time to recover from a fault', 5 * MINUTE_MS, '5m'),
    );
}

function withLoadOptions(command: Command): Command {
  return command
    .addOption(
      durationOption(
        '--p99 <duration>',
        'the latency that the highest rate must hold',
        100,
        '100ms',
      ),
    )
    .addOption(
      new Option('--rate <n>', 'sends a second, instead of half of the highest rate')
        .argParser(parseCount('--rate', 10, RATE_MAX))
        .conflicts('p99'),
    )
    .addOption(
      new Option('--size <bytes>', 'size of each body')
        .argParser(parseSizeBytes('--size', 1, BODY_SIZE_BYTES_MAX))
        .default(KIB, '1k'),
    )
    .option(
      '--processes <n>',
      'load processes at most (default: half of the cores, up to 8; with --rate or --server, 1)',
      parseCount('--processes', 1, PROCESS_COUNT_MAX),
    )
    .option('--server <addresses>', "any server with RocketMQ's gRPC protocol, host:port", (text) =>
      parseAddresses('--server', text),
    )
    .option(
      '--topics <prefix>',
      'with --server: the topics and consumer groups that you have made',
    );
}

async function prove(
  invocation: Invocation,
  options: ProveOptions,
  { addresses, runOther }: { readonly addresses: readonly string[]; readonly runOther: RunOther },
): Promise<CliExit> {
  const { environment, output, print } = invocation;
  const { commands, patience: patienceMs, server } = options;
  if ((server === undefined) !== (options.topics === undefined))
    throw usageError('--server and --topics go together', 'see docs/operations/prove.md');
  const file = commands === undefined ? null : readCommandsFile(environment.files, commands);
  const journal = new Journal(environment, addresses);
  if (options.dryRun !== true) await undoEarlierRun(invocation, journal, patienceMs);
  const cluster = server === undefined ? await OwnCluster.open(invocation, runOther) : null;
  const dev =
    cluster === null || file !== null
      ? null
      : await devControlOf(invocation, cluster, options.devDir);
  try {
    const breaker =
      file === null
        ? dev && devBreaker(dev)
        : commandBreaker(environment, file, { journal, patienceMs });
    const plan = await planOf(invocation, options, { breaker, cluster, file });
    const text = planText(plan, environment.stdout.columns);
    if (output === 'table') print(text);
    await requireSafety(plan, { breaker, cluster, file });
    if (options.dryRun === true) {
      print(output === 'json' ? planJson(plan) : 'dry run: nothing was changed\n');
      return CLI_EXIT.ok;
    }
    await typedConfirmation(
      { environment, context: invocation.context, where: plan.where },
      {
        what: 'prove',
        word: 'yes',
        risk: 'it loads and breaks the cluster',
        isAgreed: options.yes === true,
        ...(dev !== null && { isAgreedWithoutTerminal: true }),
        details: () => (output === 'json' ? text : ''),
      },
    );
    return await runTrial(invocation, {
      breaker,
      cluster,
      journal,
      plan,
      machines: file?.machines ?? [],
    });
  } finally {
    dev?.close();
  }
}

async function runTrial(invocation: Invocation, setting: Setting): Promise<CliExit> {
  const { environment, output, paint, print, signal } = invocation;
  const { journal, plan } = setting;
  // An older report must not pass for that of a run that crashes. A wrong path fails now.
  environment.files.write(plan.reportPath, UNFINISHED_REPORT, READABLE);
  journal.note({});
  if (output === 'table') print('\n');
  try {
    const result = await new Trial(invocation, setting).run();
    const verdict = verdictOf(result);
    const { columns } = environment.stdout;
    print(
      output === 'json'
        ? resultJson(result, verdict)
        : resultText(result, verdict, { columns, paint }),
    );
    environment.files.write(plan.reportPath, reportOf(result, verdict, environment), READABLE);
    return signal.aborted && verdict.word !== 'failed' ? CLI_EXIT.interrupted : EXITS[verdict.word];
  } finally {
    await cleanUp(invocation, journal);
  }
}

async function undoEarlierRun(invocation: Invocation, journal: Journal, patienceMs: number) {
  const { restores, topics } = journal.left;
  if (restores.length + topics.length === 0) return;
  invocation.note('an earlier run did not finish: undoing its faults and deleting its topics');
  const failure = await restoreAll(invocation.environment, journal, patienceMs);
  if (failure !== null) throw refusal(failure, 'make that command succeed, then try again');
  await cleanUp(invocation, journal);
}

/** A failure here does not hide the verdict. What remains is in the journal. */
async function cleanUp(invocation: Invocation, journal: Journal): Promise<void> {
  const { restores, topics } = journal.left;
  if (restores.length > 0)
    invocation.note('warning: a machine is not restored; the next run tries again');
  if (topics.length === 0) return;
  const { failure, left } = await deleteTopics(invocation, topics);
  journal.note({ topics: left });
  if (failure !== null)
    invocation.note(
      `warning: the next run deletes ${left.join(', ')}, because this one could not: ${failure}`,
    );
}

function runnerOf(environment: CliEnvironment, runCli: RunCli, global: GlobalOptions): RunOther {
  const flags = (['context', 'namesrv', 'endpoints', 'ca', 'credentials'] as const).flatMap(
    (name) => (global[name] === undefined ? [] : `--${name}=${global[name]}`),
  );
  if (global.tls === true) flags.push('--tls');
  return async (...args) => {
    const printed = { stdout: '', stderr: '' };
    const into = (name: keyof typeof printed): Output => ({
      isTty: false,
      columns: environment.stdout.columns,
      write: (text) => {
        printed[name] += text;
      },
      drained: async () => {},
    });
    const quiet = { ...environment, stdout: into('stdout'), stderr: into('stderr') };
    const exit = await runCli([...args, ...flags], quiet);
    return { exit, ...printed };
  };
}

const HELP = `
Faults: transfer, kill, pause, cut-off and power-cut hit the leader. With
-follower they hit a follower, and with -all every node at once: power-cut-all.
By default it causes all that it can, and never takes a quorum away. It can kill
and pause the nodes of \`mq-raft dev\`; elsewhere it needs --commands.

Exit code 0: passed. 8: failed. 12: inconclusive. 4: refused.

Examples:
  mq-raft prove
  mq-raft prove --faults kill-all --p99 20ms
  mq-raft prove --context staging --commands machines.yaml --duration 1h
  mq-raft prove --context staging --watch`;
