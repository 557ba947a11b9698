/** `mq-raft import`: migrates a running RocketMQ cluster without stopping its applications. */

import { type Command, Option } from 'commander';
import { splitList } from '../../base/split-list.ts';
import { SourceError } from '../../client/rocketmq/classic-connection.ts';
import type { SourceCluster } from '../../client/rocketmq/source-cluster.ts';
import { problemsError } from '../definitions/problems.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { Interrupted } from '../invocation/environment.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { ImportTarget } from '../invocation/imported-files.ts';
import { type Invocation, parseCount, type Run } from '../invocation/invocation.ts';
import { parseList } from '../invocation/lists.ts';
import { Progress } from '../invocation/progress.ts';
import { printable } from '../output/text.ts';
import { countsText, type MigrationState } from './advice.ts';
import { carryOver, isStandard } from './carried-settings.ts';
import { Importer } from './importer.ts';
import {
  BEGINNINGS,
  type Beginning,
  type ImportPlan,
  planImport,
  type Selection,
  type SourceBroker,
} from './plan.ts';
import {
  blockerError,
  clientFindings,
  configFindings,
  findingText,
  surveySettings,
} from './readiness.ts';
import { outlineOf, showPlan, showState } from './report.ts';
import {
  explainSourceError,
  openSource,
  type SourceFlags,
  survey,
  withSourceFlags,
} from './source.ts';
import { importUsers } from './users.ts';
import { writeUsers } from './users-file.ts';
import { verifyImport } from './verify.ts';

const RATE_MAX = 1_000_000;
/** Options that do not apply to --users. */
const MESSAGE_OPTIONS = ['topic', 'withoutTopic', 'from', 'rate', 'once', 'leaveOutLarge', 'group'];
/** Options that do not apply to --verify. */
const WRITING_OPTIONS = ['users', 'rate', 'once', 'leaveOutLarge', 'group', 'dryRun'];

interface ImportOptions extends ImportTarget, SourceFlags {
  readonly users?: true;
  readonly verify?: true;
  readonly topic: readonly string[];
  readonly withoutTopic: readonly string[];
  readonly from: Beginning;
  readonly rate?: number;
  readonly once?: true;
  readonly leaveOutLarge?: true;
  readonly group?: string;
}

const HELP = `Copies topics, consumer groups and messages, keeps copying new messages and
topics, and carries over the consumer offsets. It prints what to do next:

  1. stop each consumer group there and start it here, one at a time
  2. move the producers, one by one; leave one there for open transactions
  3. switch RocketMQ off when nothing is left there

Stop it at any time, and rerun the command to resume. More: docs/migration.md

With access control there, set ROCKETMQ_ACCESS_KEY and ROCKETMQ_SECRET_KEY.
--users writes the users and rules of RocketMQ 5 (ACL 2.0) to a file for
\`mq-raft definitions apply\`, and copies nothing else.

Examples:
  mq-raft import 10.1.0.1:9876 --users
  mq-raft import 10.1.0.1:9876 --dry-run
  mq-raft import 10.1.0.1:9876,10.1.0.2:9876
  mq-raft import 10.1.0.1:9876 --verify
  mq-raft import 10.1.0.1:9876 --topic orders --once`;

export function addImportCommand(program: Command, run: Run): Command {
  const command = program
    .command('import')
    .description(
      'import topics, consumer groups, messages and offsets of a running RocketMQ cluster',
    )
    .argument('<namesrv>', 'its name servers, host:port,...')
    .option('--topic <name,...>', 'only these topics', (text) => parseList('--topic', text), [])
    .option('--without-topic <name,...>', 'not these topics', splitList, [])
    .addOption(
      new Option('--from <which>', 'unconsumed messages, all messages, or only new ones')
        .choices(BEGINNINGS)
        .default('unconsumed'),
    )
    .option('--rate <number>', 'messages per second at most', parseCount('--rate', 1, RATE_MAX))
    .option('--once', 'copy the existing messages and exit')
    .option('--leave-out-large', 'skip messages that are too large for this cluster')
    .option(
      '--broker-group, --group <name>',
      'broker group that gets the messages, where there are several',
    )
    .addOption(
      new Option('--users', 'write its users and rules to a file instead').conflicts(
        MESSAGE_OPTIONS,
      ),
    )
    .addOption(
      new Option('--verify', 'compare both sides instead; exit code 8 if they differ').conflicts(
        WRITING_OPTIONS,
      ),
    )
    .option('--out <file>', 'with --users: output file (default: users.yaml)')
    .option('--overwrite', 'with --users: replace existing files')
    .option('--dry-run', 'report what would be imported and what will not work; change nothing');
  return withSourceFlags(command)
    .addHelpText('after', `\n${HELP}`)
    .action((addresses: string, options: ImportOptions, self: Command) =>
      run(self, async (invocation) => {
        if (!options.users && (options.out !== undefined || options.overwrite))
          throw usageError('--out and --overwrite are for the file of --users', 'add --users');
        const source = openSource(invocation, addresses, options);
        try {
          if (options.users) return await usersFrom(invocation, source, addresses, options);
          if (options.verify) return await verifyImport(invocation, source, addresses, options);
          return await importFrom(invocation, source, options);
        } catch (error) {
          if (!(error instanceof SourceError)) throw error;
          throw explainSourceError('import', addresses, error);
        } finally {
          source.close();
        }
      }),
    );
}

async function usersFrom(
  invocation: Invocation,
  source: SourceCluster,
  addresses: string,
  target: ImportTarget,
): Promise<CliExit> {
  const brokers = [];
  const todo = 'convert the accounts of ACL 1.0 with mq-raft config import plain_acl.yml';
  for (const broker of await source.findBrokers()) {
    const access = await source.access(broker);
    if (access === null) {
      const what = `import: ${broker} of RocketMQ has no ACL 2.0`;
      throw new CliError({ exit: CLI_EXIT.notFound, what, why: null, todo });
    }
    brokers.push(access);
  }
  const imported = importUsers(brokers, source.clusterNames);
  if (imported.users.length > 0) return writeUsers(invocation, addresses, imported, target);
  if (imported.notes.length > 0)
    throw problemsError(CLI_EXIT.refused, 'import: no user can be imported', imported.notes);
  const what = 'import: RocketMQ has no users of ACL 2.0';
  throw new CliError({ exit: CLI_EXIT.notFound, what, why: null, todo });
}

async function importFrom(
  invocation: Invocation,
  source: SourceCluster,
  options: ImportOptions,
): Promise<CliExit> {
  const { environment, note, signal } = invocation;
  const { clock, stderr } = environment;
  const selection = { only: options.topic, without: options.withoutTopic, beginning: options.from };
  const brokers = await survey(source);
  const plan = checkedPlan(brokers, source, selection);
  const { findings: ofSettings, carried } = await surveySettings(source, brokers);
  const ofConfigs = configFindings(brokers, plan);
  if (options.dryRun === true) {
    const ofClients = await clientFindings(source, clock, brokers, plan);
    for (const { key, value } of carried.filter((each) => !isStandard(each)))
      note(`the import will set ${key} to ${value}, unless you have chosen a value here`);
    await showPlan(invocation, source, plan, [...ofSettings, ...ofConfigs, ...ofClients]);
    return CLI_EXIT.ok;
  }
  const blocker = [...ofSettings, ...ofConfigs].find(({ isBlocking }) => isBlocking);
  if (blocker !== undefined) throw blockerError(blocker);
  for (const finding of ofSettings) note(findingText(finding));
  const destination = await brokerGroupOf(invocation, options);
  for (const setting of carried) {
    const outcome = await carryOver(invocation.client(), setting, signal);
    if (outcome !== null) note(outcome);
  }
  const progress = new Progress(stderr, clock, () =>
    countsText(importer.copiedCount, importer.behind),
  );
  const importer = new Importer({
    source,
    selection,
    clock,
    signal,
    ...destination,
    client: invocation.client(),
    leavesOutLarge: options.leaveOutLarge === true,
    rate: options.rate ?? null,
    note: (text) => progress.say(printable(text)),
  });
  let shown = '';
  const show = (state: MigrationState): void => {
    if (outlineOf(state) === shown) return;
    shown = outlineOf(state);
    progress.erase();
    showState(invocation, importer.copiedCount, state);
  };
  try {
    show(await (options.once === true ? importer.copyOnce() : importer.follow(show)));
    return CLI_EXIT.ok;
  } catch (error) {
    if (error instanceof Interrupted) note('rerun the command to resume');
    throw error;
  } finally {
    progress.stop();
  }
}

function checkedPlan(
  brokers: readonly SourceBroker[],
  { clusterNames }: SourceCluster,
  selection: Selection,
): ImportPlan {
  const { only, without } = selection;
  const plan = planImport(brokers, clusterNames, selection);
  const known = new Set([
    ...plan.topics.map(({ topic }) => topic),
    ...plan.omitted,
    ...plan.doubts.keys(),
  ]);
  const unknown = [...only, ...without].filter((name) => !known.has(name));
  if (unknown.length === 0 && plan.topics.length + plan.doubts.size > 0) return plan;
  const none = plan.omitted.length > 0 ? 'no other topics' : 'only system topics';
  const what = `RocketMQ has ${unknown.length > 0 ? `no topic ${unknown.join(', ')}` : none}`;
  throw new CliError({ exit: CLI_EXIT.notFound, what, why: null, todo: null });
}

async function brokerGroupOf(
  invocation: Invocation,
  options: ImportOptions,
): Promise<{ readonly brokerGroup: string; readonly otherGroups: readonly string[] }> {
  const names = await invocation.client().directory.names();
  const otherGroups = names.filter((name) => name !== (options.group ?? name));
  if (options.group !== undefined) return { brokerGroup: options.group, otherGroups };
  if (names.length === 1) return { brokerGroup: names[0] ?? '', otherGroups };
  throw usageError(`there are broker groups ${names.join(', ')}`, 'name one with --broker-group');
}
