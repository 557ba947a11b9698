/**
 * `mq-raft unsafe-recover`: continues a group that has lost its majority from one directory, offline. A dry run by
 * default; to execute it, the user types the group id and the number of messages at risk.
 */

import { type Command, Option } from 'commander';
import { hasSuffix } from '../../base/cluster-name.ts';
import { FatalError } from '../../base/errors.ts';
import { DiskError } from '../../io/disk.ts';
import { disagreementsAmong } from '../../store/offline/disaster-recovery/disagreements.ts';
import {
  planRecovery,
  type RecoveryPlan,
} from '../../store/offline/disaster-recovery/recovery-plan.ts';
import { RECOVERY_REPORT_FILE } from '../../store/offline/disaster-recovery/recovery-report.ts';
import { type Survivor, surveySurvivor } from '../../store/offline/disaster-recovery/survivor.ts';
import {
  executeRecovery,
  type RecoveryTask,
  taskOf,
  unfinishedTask,
} from '../../store/offline/disaster-recovery/unsafe-recovery.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type Invocation, parseTimeMs, type Run } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { chosenClusterId, REJOIN_NOTE, REJOIN_OPTION } from '../invocation/rejoin.ts';
import { confirmLoss } from '../invocation/typed-confirmation.ts';
import { explainReadError, openStoreDirectory } from '../log/log-directory.ts';
import { jsonLine } from '../output/json.ts';
import { recoveryJson, recoveryText, survivorJson, survivorsText } from './recovery-output.ts';

interface RecoverOptions {
  readonly lostAt?: number;
  readonly newClusterId?: string;
  readonly rejoin?: true;
  readonly execute?: true;
  readonly confirm?: string;
}

const HELP = `
Use this only if the majority is permanently gone. Acknowledged messages that no
survivor holds are lost. Pass every remaining directory.
Without --execute nothing is changed.

Never start the lost nodes again: together they are still a majority of the old
group. The survivor gets a new cluster id, which keeps the two apart; set it in
its configuration. Add new members under new ids. If the cluster has other
broker groups, give --rejoin, or the survivor becomes a cluster of its own.

Examples:
  mq-raft unsafe-recover /var/lib/mq-raft/n1
  mq-raft unsafe-recover ./n1 ./n4 --lost-at 2026-11-20T10:03:00Z --execute`;

const parseLostAt = parseTimeMs('--lost-at');

export function addUnsafeRecoverCommand(program: Command, run: Run): Command {
  return program
    .command('unsafe-recover')
    .description('recover from a lost majority and estimate the loss, offline')
    .argument('<dir...>', 'directories of the surviving nodes, which must be stopped')
    .option('--lost-at <time>', 'when the others were lost, as 2026-11-20T10:03:00Z', parseLostAt)
    .option('--new-cluster-id <id>', 'id of the recovered cluster (default: the old one with -r1)')
    .option(...REJOIN_OPTION)
    .addOption(new Option('--dry-run', 'print the plan only (the default)').conflicts('execute'))
    .option('--execute', 'carry out the plan')
    .option('--confirm <words>', 'confirmation text: the broker group id and the message count')
    .addHelpText('after', HELP)
    .action((names: readonly string[], options: RecoverOptions, self: Command) => {
      const work = (invocation: Invocation) => recover(invocation, names, options);
      return run(self, work, 'write');
    });
}

async function recover(
  invocation: Invocation,
  names: readonly string[],
  options: RecoverOptions,
): Promise<CliExit> {
  const directories: string[] = [];
  for (const name of names) {
    const unfinished = await unfinishedIn(invocation, name);
    if (unfinished !== null) return resume(invocation, unfinished, options);
    directories.push((await openStoreDirectory(invocation, name, false)).directory);
  }
  const survivors = await surveyed(invocation, directories);
  const { disk } = invocation.environment.stores;
  const disagreements = await disagreementsAmong(survivors, ({ directory }) => ({
    disk,
    directory,
    signal: invocation.signal,
  }));
  const lostAtMs = options.lostAt ?? invocation.environment.clock.wallMs();
  const oldId = survivors[0]?.clusterId ?? '';
  const { newId } = invocation.environment;
  const newClusterId = chosenClusterId(oldId, options.newClusterId, options.rejoin === true, newId);
  const choices = { lostAtMs, newClusterId };
  const verdict = planRecovery(survivors, disagreements, choices);
  if (verdict.kind === 'refused') throw refusal(invocation, verdict.ranking, verdict.problems);
  show(invocation, verdict.plan, options);
  if (options.execute !== true) {
    invocation.note('Nothing was changed. Add --execute to carry out the plan.');
    return CLI_EXIT.ok;
  }
  const { winner, loss } = verdict.plan;
  await confirmLoss(
    invocation,
    'unsafe-recover',
    `${winner.groupId} ${loss.messagesMax}`,
    options.confirm,
  );
  const findings = { ...recoveryJson(verdict.plan), decidedBy: invocation.environment.actor };
  return execute(invocation, taskOf(verdict.plan, findings));
}

async function surveyed(
  invocation: Invocation,
  directories: readonly string[],
): Promise<readonly Survivor[]> {
  const { environment, signal } = invocation;
  const { stores, clock, stderr } = environment;
  const survivors: Survivor[] = [];
  for (const directory of directories) {
    const progress = new Progress(stderr, clock, () => `reading ${directory} ...`);
    try {
      const found = await surveySurvivor({ disk: stores.disk, directory, signal });
      if (typeof found === 'string') throw unusable(found);
      survivors.push(found);
    } catch (error) {
      throw explainReadError(error, directory);
    } finally {
      progress.stop();
    }
  }
  return survivors;
}

function unusable(what: string): CliError {
  const todo = 'leave the directory out';
  return new CliError({ exit: CLI_EXIT.refused, what, why: null, todo });
}

function refusal(
  { environment, output, paint, print }: Invocation,
  ranking: readonly Survivor[],
  problems: readonly string[],
): CliError {
  if (output === 'json') {
    const survivors = ranking.map(survivorJson);
    print(jsonLine({ kind: 'recoveryRefused', problems, survivors }));
  } else if (ranking.length > 0) environment.stderr.write(survivorsText(ranking, paint));
  return new CliError({
    exit: CLI_EXIT.refused,
    what: 'unsafe-recover: refused, nothing was changed',
    why: problems.join('\n'),
    todo: null,
  });
}

function show(
  { environment, output, paint, print }: Invocation,
  plan: RecoveryPlan,
  { execute: isExecuted }: RecoverOptions,
): void {
  if (output === 'json') {
    const kind = isExecuted === true ? 'recoveryBegun' : 'recoveryPlan';
    print(jsonLine({ kind, ...recoveryJson(plan) }));
    return;
  }
  const { columns } = environment.stdout;
  print(`${survivorsText(plan.ranking, paint)}\n${recoveryText(plan, columns, paint)}`);
}

async function unfinishedIn(
  { environment }: Invocation,
  name: string,
): Promise<RecoveryTask | null> {
  const directory = name.replace(/(?<=.)\/+$/, '');
  try {
    return await unfinishedTask(environment.stores.disk, directory);
  } catch (error) {
    throw explainError(error, directory);
  }
}

/** Completes an interrupted recovery, which was already confirmed. */
function resume(
  invocation: Invocation,
  task: RecoveryTask,
  { execute: isExecuted }: RecoverOptions,
): Promise<CliExit> | CliExit {
  const { directory, newClusterId } = task;
  invocation.note(`A recovery of ${directory} as ${newClusterId} was interrupted.`);
  if (isExecuted === true) return execute(invocation, task);
  invocation.note('Add --execute to finish it. Until then no broker starts with the directory.');
  return CLI_EXIT.pending;
}

async function execute(invocation: Invocation, task: RecoveryTask): Promise<CliExit> {
  const { environment, output, print, note } = invocation;
  const { clock, newId, stores } = environment;
  const { directory, newClusterId } = task;
  const mintBootId = (): string => newId().slice(-16).toLowerCase();
  try {
    const lastIndex = await executeRecovery(task, { disk: stores.writable, clock, mintBootId });
    const report = `${directory}/${RECOVERY_REPORT_FILE}`;
    const facts = { directory, newClusterId, lastIndex: String(lastIndex), report };
    if (output === 'json') print(jsonLine({ kind: 'recovered', ...facts }));
    else print(`done: ${directory} is cluster ${newClusterId} from entry ${lastIndex} on\n`);
    note(
      `The report is ${report}. Now set cluster-id to ${newClusterId} in the configuration of this node ` +
        'and of new ones, start it, and add members: mq-raft member add',
    );
    if (hasSuffix(newClusterId)) note(REJOIN_NOTE);
    return CLI_EXIT.ok;
  } catch (error) {
    throw explainError(error, directory);
  }
}

function explainError(error: unknown, directory: string): unknown {
  if (!(error instanceof FatalError) && !(error instanceof DiskError)) return error;
  return new CliError(
    {
      exit: CLI_EXIT.failure,
      what: `unsafe-recover: ${directory}`,
      why: error.message,
      todo: 'rerun the command to resume; superblock.before-recovery holds the previous state',
    },
    { cause: error },
  );
}
