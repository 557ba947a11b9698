/** `mq-raft export`: the way back to RocketMQ, without stopping the applications. */

import { type Command, Option } from 'commander';
import { splitList } from '../../base/split-list.ts';
import { SourceError } from '../../client/rocketmq/classic-connection.ts';
import { delay } from '../../io/pause.ts';
import { isExportable } from '../../protocol/requests/exports.ts';
import { isBundleTopic } from '../../protocol/reserved-topics.ts';
import {
  explainSourceError,
  openSource,
  type SourceFlags,
  withSourceFlags,
} from '../import/source.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { printDryRun } from '../invocation/dry-run.ts';
import { Interrupted } from '../invocation/environment.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseCount, type Run as RunCommand } from '../invocation/invocation.ts';
import { Pace } from '../invocation/pace.ts';
import { Progress } from '../invocation/progress.ts';
import { openStoredQueues } from '../invocation/stored-queues.ts';
import { jsonLine } from '../output/json.ts';
import { plural } from '../output/text.ts';
import { AddressedCopies } from './addressed-copies.ts';
import { type ExportState, phaseOf } from './advice.ts';
import { type ExportOptions, isChosen } from './export-context.ts';
import { outlineOf, showState } from './export-output.ts';
import { showPlan } from './export-plan.ts';
import { Exporter, isPassing } from './exporter.ts';
import { Run } from './progress.ts';
import { countsOf } from './tally.ts';

/** The pause between rounds when everything is copied. A new message may have to wait this long. */
const IDLE_MS = 250;
const ERROR_PAUSE_MS = 1_000;
/** How often offsets are set and changes are reported. */
const POLL_PERIOD_MS = 3_000;
/** With many queues and groups a poll takes long. Polls take at most 1 / POLL_SHARE of the time. */
const POLL_SHARE = 3;
/** With --once, trouble that lasts this long ends the command. */
const ONCE_ERROR_MS_MAX = 30_000;
const RATE_MAX = 1_000_000;

interface Flags extends SourceFlags {
  readonly withoutTopic: readonly string[];
  readonly rate?: number;
  readonly once?: true;
  readonly end?: true;
  readonly force?: true;
  readonly dryRun?: true;
}

const HELP = `Copies the messages that were first stored here, keeps copying new ones, and
sets the consumer offsets at RocketMQ. It prints what to do next:

  1. stop each consumer group here and start it there, one at a time
  2. move the producers, one by one
  3. end the export when nothing is left here

Stop it at any time, and rerun the command to resume. Until --end, retention by
size keeps what is not exported. More: docs/migration-back.md

With access control there, set ROCKETMQ_ACCESS_KEY and ROCKETMQ_SECRET_KEY.

Examples:
  mq-raft export 10.1.0.1:9876 --dry-run
  mq-raft export 10.1.0.1:9876,10.1.0.2:9876
  mq-raft export --end`;

export function addExportCommand(program: Command, run: RunCommand): Command {
  const command = program
    .command('export')
    .description('copy messages and offsets to a running RocketMQ cluster: the way back')
    .argument('[namesrv]', 'its name servers, host:port,...')
    .option('--without-topic <name,...>', 'not these topics', splitList, [])
    .option('--rate <number>', 'messages per second at most', parseCount('--rate', 1, RATE_MAX))
    .option('--once', 'copy the existing messages, set the offsets and exit')
    .addOption(
      new Option('--end', 'end the export, so that retention no longer waits for it').conflicts([
        'rate',
        'once',
      ]),
    )
    .option('--force', 'with --end: even if some messages are not exported')
    .option('--dry-run', 'show what would be exported, and change nothing');
  return withSourceFlags(command)
    .addHelpText('after', `\n${HELP}`)
    .action((addresses: string | undefined, flags: Flags, self: Command) =>
      run(self, async (invocation) => {
        if (flags.force && !flags.end) throw usageError('--force is for --end', 'add --end');
        if (flags.end) return endExport(invocation, flags);
        if (addresses === undefined)
          throw usageError(
            'export needs the name servers of RocketMQ',
            'for example 10.1.0.1:9876',
          );
        return exportTo(invocation, addresses, flags);
      }),
    );
}

async function exportTo(invocation: Invocation, addresses: string, flags: Flags): Promise<CliExit> {
  const { environment, note, signal } = invocation;
  const { clock, stderr } = environment;
  const there = openSource(invocation, addresses, flags);
  const limit = flags.rate === undefined ? null : new Pace(invocation, flags.rate);
  let exporter: Exporter | null = null;
  const progress = new Progress(stderr, clock, () => {
    const behind = exporter?.behindCount ?? 'an unknown number';
    return `${plural(exporter?.copiedCount ?? 0, 'message')} exported, ${behind} to go`;
  });
  try {
    const pace = async (count: number) => limit?.take(count);
    const say = (text: string): void => progress.say(text);
    const options = {
      here: await openStoredQueues(invocation),
      there,
      clock,
      signal,
      pace,
      note: say,
      without: flags.withoutTopic,
    };
    await warnOfLostGuarantees(invocation, options);
    if (flags.dryRun) {
      progress.stop();
      return await showPlan(invocation, options);
    }
    exporter = await Exporter.start(options);
    const show = (state: ExportState): void => {
      progress.erase();
      showState(invocation, state);
    };
    const { lostCount } = await follow(exporter, options, flags.once === true, show);
    return lostCount > 0 ? CLI_EXIT.unhealthy : CLI_EXIT.ok;
  } catch (error) {
    if (error instanceof Interrupted) note('rerun the command to resume');
    throw error instanceof SourceError ? explainSourceError('export', addresses, error) : error;
  } finally {
    progress.stop();
    there.close();
  }
}

async function warnOfLostGuarantees({ client }: Invocation, options: ExportOptions): Promise<void> {
  const topics = await client().topicList({ signal: options.signal, withoutQueues: true });
  for (const { topic } of topics.filter((each) => each.onceMs && isChosen(options, each.topic))) {
    options.note(
      `topic ${topic} cannot go back with its guarantee: its messages are exported, but RocketMQ ignores ONCE_KEY and stores every repeat. Make its consumers idempotent first, or add --without-topic ${topic}`,
    );
  }
  if (topics.some(({ topic }) => isBundleTopic(topic))) {
    options.note(
      'bundles cannot go back: their parts are exported, but RocketMQ stores a new bundle as one message. Make producers send the parts one by one first',
    );
  }
}

/** Shows the state whenever the next step changes. Ends only with `isOnce`, an error or the signal. */
export async function follow(
  exporter: Exporter,
  { clock, note, signal }: ExportOptions,
  isOnce: boolean,
  show: (state: ExportState) => void,
): Promise<ExportState> {
  let [shown, said] = ['', new Set<string>()];
  let [lookAtMs, untroubledAtMs] = [0, clock.monotonicMs()];
  for (;;) {
    let [isIdle, errors]: [boolean, readonly Error[]] = [false, []];
    try {
      ({ isCaughtUp: isIdle, errors } = await exporter.copy());
      const startMs = clock.monotonicMs();
      if (isOnce ? isIdle : startMs >= lookAtMs) {
        const state = await exporter.look();
        const isFollowing = state.groups.some((each) => phaseOf(each) === 'following');
        const tookMs = clock.monotonicMs() - startMs;
        lookAtMs = isFollowing ? 0 : startMs + Math.max(POLL_PERIOD_MS, POLL_SHARE * tookMs);
        if (isOnce && !isFollowing) return shownLast(state, show);
        if (!isOnce && outlineOf(state) !== shown) show(state);
        shown = outlineOf(state);
      }
    } catch (error) {
      if (!isPassing(error)) throw error;
      errors = [...errors, error];
    }
    const [problem] = errors;
    if (problem === undefined) untroubledAtMs = clock.monotonicMs();
    else if (isOnce && clock.monotonicMs() - untroubledAtMs > ONCE_ERROR_MS_MAX) throw problem;
    const texts = new Set(errors.map(({ message }) => message));
    for (const text of texts) if (!said.has(text)) note(`${text}; trying again`);
    said = texts;
    await delay(clock, problem !== undefined ? ERROR_PAUSE_MS : isIdle ? IDLE_MS : 0, signal);
  }
}

/** One run cannot tell whether producers still send: what it has copied may be old. */
function shownLast(state: ExportState, show: (state: ExportState) => void): ExportState {
  show({ ...state, arrivedCount: 0 });
  return state;
}

async function endExport(invocation: Invocation, { force, dryRun }: Flags): Promise<CliExit> {
  const here = await openStoredQueues(invocation);
  const surveys = await here.surveyAll();
  const isRunning = surveys.some(({ beganAtMs }) => beganAtMs !== null);
  const behindCount = isRunning ? countsOf(surveys, isExportable).behindCount : 0;
  if (behindCount > 0 && !force) {
    const what = `export: ${plural(behindCount, 'message')} here may not be at RocketMQ`;
    const todo = 'export them with --once, or abandon them with --end --force';
    throw new CliError({ exit: CLI_EXIT.refused, what, why: null, todo });
  }
  const copies =
    isRunning && !force ? await new AddressedCopies(here).find(surveys, isExportable) : null;
  const owed = [...(copies?.unfinished.keys() ?? [])];
  if (owed.length > 0) {
    const what = `export: messages that are only for ${owed.join(', ')} are not at RocketMQ`;
    const todo = 'consume them here, or abandon them with --end --force';
    throw new CliError({ exit: CLI_EXIT.refused, what, why: null, todo });
  }
  if (dryRun) return printDryRun(invocation, isRunning ? 'end the export' : null);
  const run = new Run(here, surveys);
  for (const at of isRunning ? surveys : []) await run.end(at);
  invocation.print(
    invocation.output === 'json'
      ? jsonLine({ kind: 'exportEnded', existed: isRunning })
      : `${isRunning ? 'the export is ended' : 'there is no export'}\n`,
  );
  return CLI_EXIT.ok;
}
