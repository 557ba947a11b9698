/**
 * `mq-raft recover --accept-loss A-B`: checks offline whether unreadable entries are permanently lost, and continues
 * with a log that starts after them (ADR-9). A dry run by default.
 */

import { type Command, Option } from 'commander';
import { CorruptionError, FatalError } from '../../base/errors.ts';
import { LogIndex, type NodeId } from '../../base/units.ts';
import { isOutOfSpace } from '../../io/disk.ts';
import { unfinishedAcceptance } from '../../store/offline/disaster-recovery/accept-loss.ts';
import {
  type DirectoryLog,
  readDirectoryLog,
} from '../../store/offline/disaster-recovery/directory-log.ts';
import type { EntryRange } from '../../store/offline/disaster-recovery/entry-marks.ts';
import { newestSnapshotFrom } from '../../store/offline/disaster-recovery/found-snapshot.ts';
import { deriveAcceptedLoss } from '../../store/offline/disaster-recovery/loss-derivation.ts';
import { type LossPlan, planLoss } from '../../store/offline/disaster-recovery/loss-plan.ts';
import {
  assessLoss,
  holdingOf,
  type LossVerdict,
} from '../../store/offline/disaster-recovery/lost-range.ts';
import { surveySurvivor } from '../../store/offline/disaster-recovery/survivor.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseTimeMs, type Run } from '../invocation/invocation.ts';
import { parseList } from '../invocation/lists.ts';
import { nodeIdOf } from '../invocation/members.ts';
import { Progress } from '../invocation/progress.ts';
import { chosenClusterId, REJOIN_OPTION } from '../invocation/rejoin.ts';
import { parseAddress } from '../invocation/target.ts';
import { confirmLoss } from '../invocation/typed-confirmation.ts';
import { directoryOf, explainReadError, openStoreDirectory } from '../log/log-directory.ts';
import { goneCountOf, lossPlanJson, lossPlanText } from './accepted-loss-output.ts';
import { holdingsText, lossJsonLine, lossText, rangesText } from './lost-range-output.ts';
import { acceptLoss, explainRecoverError, finishAcceptance } from './recover-execute.ts';

interface RecoverOptions {
  readonly acceptLoss: EntryRange;
  readonly lost?: readonly string[];
  readonly lostAt?: number;
  readonly newClusterId?: string;
  readonly rejoin?: true;
  readonly addr?: string;
  readonly execute?: true;
  readonly confirm?: string;
}

const HELP = `
For a broker group whose nodes cannot start because the same entries are damaged
on every one of them. Give the directory of every member that is left, and name
with --lost those that will never come back. Without --execute nothing is
changed: it reports whether the entries are lost, which messages would be
dropped, and how many of those each consumer group has not consumed.

With --execute, one directory becomes the only voter with a new cluster id, and
its log starts after the loss. This needs an intact snapshot at or after the
last lost entry. Readable dropped messages are first exported as JSON lines.
Never start the other members again; add new ones under new ids.

The state is rebuilt in the directory for temporary files. If that is too small,
set TMPDIR to another one.

Examples:
  mq-raft recover --accept-loss 1200-1203 /data/n1 /data/n2 /data/n3
  mq-raft recover --accept-loss 1200-1203 /data/n1 --lost n2,n3 -o json
  mq-raft recover --accept-loss 1200-1203 /data/n1 /data/n2 /data/n3 --execute`;

const parseLostAt = parseTimeMs('--lost-at');

export function addRecoverCommand(program: Command, run: Run): Command {
  return program
    .command('recover')
    .description('continue without entries that are damaged on every node, offline')
    .argument('<dir...>', 'directories of the surviving nodes, which must be stopped')
    .requiredOption('--accept-loss <range>', 'first and last entry, as 1200-1203', parseRange)
    .option('--lost <node,...>', 'members that never come back: n2,n3', (text) =>
      parseList('--lost', text),
    )
    .option('--lost-at <time>', 'when they were lost, as 2026-11-20T10:03:00Z', parseLostAt)
    .option('--new-cluster-id <id>', 'id of the recovered cluster (default: the old one with -r1)')
    .option(...REJOIN_OPTION)
    .option(
      '--addr <host:port>',
      'address of the surviving node, if the log does not contain it',
      (text) => parseAddress('--addr', text),
    )
    .addOption(new Option('--dry-run', 'print the plan only (the default)').conflicts('execute'))
    .option('--execute', 'carry out the plan')
    .option('--confirm <words>', 'confirmation text: the broker group id and the message count')
    .addHelpText('after', HELP)
    .action((names: readonly string[], options: RecoverOptions, self: Command) => {
      const work = (invocation: Invocation) => recover(invocation, names, options);
      return run(self, work, 'write');
    });
}

function parseRange(text: string): EntryRange {
  const [, first = '', last = first] = /^(\d{1,15})(?:-(\d{1,15}))?$/.exec(text) ?? [];
  const [from, to] = [Number(first), Number(last)];
  if (first !== '' && from >= 1 && to >= from) return { from: LogIndex(from), to: LogIndex(to) };
  throw usageError(`--accept-loss '${text}' is not a range of entries`, 'for example 1200-1203');
}

async function recover(
  invocation: Invocation,
  names: readonly string[],
  options: RecoverOptions,
): Promise<CliExit> {
  for (const name of names) {
    const task = await unfinishedIn(invocation, directoryOf(name));
    if (task !== null) return finishAcceptance(invocation, task, options.execute === true);
  }
  const { acceptLoss: range, lost = [] } = options;
  const logs: DirectoryLog[] = [];
  for (const name of names) logs.push(await logIn(invocation, name, range));
  requireOneGroup(logs);
  const { output, print, paint } = invocation;
  const holdings = logs.map((log) => holdingOf(log, range));
  const declaredLost = lost.map(nodeIdOf);
  const verdict = assessLoss(holdings, declaredLost);
  if (output === 'table') print(holdingsText(holdings, paint));
  if (verdict.kind !== 'lost') {
    if (output === 'json') print(lossJsonLine(holdings, verdict, null));
    throw notLost(verdict, range);
  }
  const plan = await planFor(invocation, logs, declaredLost, options);
  if (typeof plan !== 'string') return goOn(invocation, plan, options, { holdings, verdict });
  if (output === 'json') print(lossJsonLine(holdings, verdict, null));
  else print(lossText(verdict, invocation.environment.stdout.columns));
  if (options.execute === true) throw notExecuted(plan);
  invocation.note(`Nothing was changed, and --execute would be refused: ${plan}`);
  invocation.note(WAY_ON);
  return CLI_EXIT.ok;
}

async function unfinishedIn({ environment }: Invocation, directory: string) {
  try {
    return await unfinishedAcceptance(environment.stores.disk, directory);
  } catch (error) {
    throw explainRecoverError(error, directory);
  }
}

async function logIn(
  invocation: Invocation,
  name: string,
  range: EntryRange,
): Promise<DirectoryLog> {
  const { environment, signal } = invocation;
  const { stores, clock, stderr } = environment;
  const { directory, stillUnused } = await openStoreDirectory(invocation, name, false);
  const progress = new Progress(stderr, clock, () => `reading ${directory} ...`);
  const survey = { disk: stores.disk, directory, signal };
  try {
    const survivor = await surveySurvivor(survey);
    if (typeof survivor === 'string') throw refused(survivor, 'leave the directory out');
    const log = await readDirectoryLog(survey, survivor, range.to);
    await stillUnused();
    return log;
  } catch (error) {
    throw explainReadError(error, directory);
  } finally {
    progress.stop();
  }
}

function requireOneGroup(logs: readonly DirectoryLog[]): void {
  const groups = logs.map(({ survivor }) => `${survivor.clusterId}/${survivor.groupId}`);
  const nodes = logs.map(({ survivor }) => survivor.nodeId);
  if (new Set(groups).size > 1) {
    const names = [...new Set(groups)].join(', ');
    throw refused(`The directories belong to several broker groups: ${names}`, null);
  }
  if (new Set(nodes).size < nodes.length) {
    throw refused(`A node was given twice: ${nodes.join(', ')}`, 'give each directory once');
  }
}

/** @returns the plan, or the reason why there is none */
async function planFor(
  { environment }: Invocation,
  logs: readonly DirectoryLog[],
  declaredLost: readonly NodeId[],
  { acceptLoss: accepted, lostAt, newClusterId: asked, rejoin, addr }: RecoverOptions,
): Promise<LossPlan | string> {
  const { stores, clock } = environment;
  const directories = logs.map(({ survivor }) => survivor.directory);
  const snapshot = await newestSnapshotFrom(stores.disk, directories, accepted.to);
  if (snapshot === null) {
    return `no directory holds an intact snapshot at or after entry ${accepted.to}, and without one ${WHY}`;
  }
  const lostAtMs = lostAt ?? clock.wallMs();
  const oldId = logs[0]?.survivor.clusterId ?? '';
  const newClusterId = chosenClusterId(oldId, asked, rejoin === true, environment.newId);
  const choices = { lostAtMs, newClusterId, raftAddress: addr ?? null };
  const verdict = planLoss({ logs, snapshot, accepted, declaredLost, choices });
  return verdict.kind === 'plan' ? verdict.plan : verdict.problems.join('\n');
}

/** A dry run also rebuilds the state: that makes the loss report exact, and proves that the rebuild works. */
async function goOn(
  invocation: Invocation,
  plan: LossPlan,
  options: RecoverOptions,
  seen: {
    readonly holdings: Parameters<typeof lossJsonLine>[0];
    readonly verdict: LossVerdict & { readonly kind: 'lost' };
  },
): Promise<CliExit> {
  const { environment, signal, output, print, note } = invocation;
  const { stores, clock, stderr, stdout } = environment;
  return stores.scratch(async (store) => {
    let at: number = plan.snapshot.info.logStart.index;
    const text = (): string => `rebuilding the state, entry ${at} of ${plan.lastIndex} ...`;
    const progress = new Progress(stderr, clock, text);
    const onEntry = (index: LogIndex): void => {
      at = index;
    };
    const { disk } = stores;
    const atMs = clock.wallMs();
    const derived = await deriveAcceptedLoss({ plan, disk, store, atMs, signal, onEntry })
      .catch((error: unknown) => {
        throw explainDerivationError(error, plan);
      })
      .finally(() => progress.stop());
    try {
      const { account } = derived;
      if (output === 'table') print(lossPlanText(plan, account, stdout.columns, invocation.paint));
      else print(lossJsonLine(seen.holdings, seen.verdict, lossPlanJson(plan, account)));
      if (options.execute !== true) {
        note('Nothing was changed. Add --execute to carry out the plan.');
        return CLI_EXIT.ok;
      }
      const words = `${plan.winner.survivor.groupId} ${goneCountOf(account)}`;
      await confirmLoss(invocation, 'recover', words, options.confirm);
      return await acceptLoss(invocation, plan, derived);
    } finally {
      await derived.state.close();
    }
  });
}

function explainDerivationError(error: unknown, plan: LossPlan): unknown {
  if (error instanceof FatalError || isOutOfSpace(error)) {
    return new CliError(
      {
        exit: CLI_EXIT.failure,
        what: 'recover: the state cannot be rebuilt, nothing was changed',
        why: error.message,
        todo: 'set TMPDIR to a directory with room for a database of this log',
      },
      { cause: error },
    );
  }
  if (!(error instanceof CorruptionError)) return explainReadError(error, plan.snapshot.path);
  return refused(
    `the state cannot be rebuilt from ${plan.snapshot.path}: ${error.message}`,
    WAY_ON,
  );
}

function notLost(verdict: Exclude<LossVerdict, { kind: 'lost' }>, range: EntryRange): CliError {
  if (verdict.kind === 'held') {
    const by = verdict.by.join(', ');
    return refused(
      `entries ${rangesText([range])} are not lost: ${by} can read all of them`,
      `start ${by}: each fetches what it lacks from the others`,
    );
  }
  const members = verdict.members.join(', ');
  return refused(
    `${members} may still hold what the others cannot read`,
    `give the directory of each as well, or start them all; if they are permanently gone, give --lost ${verdict.members.join(',')}`,
  );
}

const WHY =
  'the effects of the lost entries are unknown: queues, duplicates, offsets and deliveries ' +
  'would be silently wrong';
const WAY_ON =
  'Use `mq-raft restore` from a backup that holds the entries, or `mq-raft log dump` to export what ' +
  'can be read and send it to a new broker group';

function notExecuted(why: string): CliError {
  return refused(why, WAY_ON);
}

function refused(why: string, todo: string | null): CliError {
  const what = 'recover: refused, nothing was changed';
  return new CliError({ exit: CLI_EXIT.refused, what, why, todo });
}
