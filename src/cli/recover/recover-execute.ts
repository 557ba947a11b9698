/** The `--execute` part of `mq-raft recover`. Once confirmed, an interrupted recovery can always be completed. */
import { hasSuffix } from '../../base/cluster-name.ts';
import { CorruptionError, FatalError } from '../../base/errors.ts';
import { type DirectoryLock, DiskError } from '../../io/disk.ts';
import { newestSuperblock } from '../../store/log/segments/superblock.ts';
import { readOrEmpty } from '../../store/log/startup/store-directory.ts';
import {
  type AcceptTask,
  acceptTaskOf,
  executeAcceptance,
  stagedSnapshotOf,
} from '../../store/offline/disaster-recovery/accept-loss.ts';
import type { DerivedLoss } from '../../store/offline/disaster-recovery/loss-derivation.ts';
import {
  writeGivenUp,
  writeStagedSnapshot,
} from '../../store/offline/disaster-recovery/loss-files.ts';
import type { LossPlan } from '../../store/offline/disaster-recovery/loss-plan.ts';
import { RECOVERY_REPORT_FILE } from '../../store/offline/disaster-recovery/recovery-report.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { REJOIN_NOTE } from '../invocation/rejoin.ts';
import { jsonLine } from '../output/json.ts';
import {
  givenUpFileOf,
  givenUpLine,
  lossPlanJson,
  lostEntriesLine,
} from './accepted-loss-output.ts';

/** Holds the locks of all directories while it runs. */
export async function acceptLoss(
  invocation: Invocation,
  plan: LossPlan,
  derived: DerivedLoss,
): Promise<CliExit> {
  const { actor, stores } = invocation.environment;
  const { winner, union } = plan;
  const findings = { ...lossPlanJson(plan, derived.account), decidedBy: actor };
  const task = acceptTaskOf(plan, derived.appended, findings);
  const { directory } = task;
  const locks = new Map<string, DirectoryLock>();
  try {
    for (const { survivor, view } of union.logs) {
      locks.set(survivor.directory, await stores.writable.lock(survivor.directory));
      await requireUnchanged(invocation, survivor.directory, view.superblock.newest?.sequence);
    }
    await writeFiles(invocation, plan, derived, task);
    // The recovery steps take this lock themselves.
    await locks.get(winner.survivor.directory)?.release();
    return await carryOut(invocation, task);
  } catch (error) {
    throw explainRecoverError(error, directory);
  } finally {
    for (const lock of locks.values()) await lock.release();
  }
}

/** A broker may have been started between printing the plan and confirming it. */
async function requireUnchanged(
  { environment }: Invocation,
  directory: string,
  sequence: number | undefined,
): Promise<void> {
  const bytes = await readOrEmpty(environment.stores.disk, `${directory}/superblock`);
  if (newestSuperblock(bytes)?.sequence === sequence) return;
  throw new CliError({
    exit: CLI_EXIT.conflict,
    what: 'recover: refused, nothing was changed',
    why: `${directory} was opened since it was read`,
    todo: 'stop the broker, and rerun the command',
  });
}

async function writeFiles(
  { environment, signal }: Invocation,
  plan: LossPlan,
  { state }: DerivedLoss,
  task: AcceptTask,
): Promise<void> {
  const { writable: disk } = environment.stores;
  const path = givenUpFileOf(plan);
  await writeGivenUp({
    disk,
    plan,
    path,
    signal,
    lineOf: givenUpLine,
    lostLineOf: lostEntriesLine,
  });
  const snapshot = await state.takeSnapshot();
  try {
    await writeStagedSnapshot(disk, stagedSnapshotOf(task), snapshot);
  } finally {
    snapshot.close();
  }
}

/** Completes an interrupted recovery, which was already confirmed. */
export async function finishAcceptance(
  invocation: Invocation,
  task: AcceptTask,
  isExecuted: boolean,
): Promise<CliExit> {
  const { directory, newClusterId } = task;
  invocation.note(`A recovery of ${directory} as ${newClusterId} was interrupted.`);
  if (!isExecuted) {
    invocation.note('Add --execute to finish it. Until then no broker starts with the directory.');
    return CLI_EXIT.pending;
  }
  try {
    return await carryOut(invocation, task);
  } catch (error) {
    throw explainRecoverError(error, directory);
  }
}

async function carryOut(invocation: Invocation, task: AcceptTask): Promise<CliExit> {
  const { environment, output, print, note } = invocation;
  const { clock, newId, stores } = environment;
  const { directory, newClusterId } = task;
  const mintBootId = (): string => newId().slice(-16).toLowerCase();
  const lastIndex = await executeAcceptance(task, { disk: stores.writable, clock, mintBootId });
  const report = `${directory}/${RECOVERY_REPORT_FILE}`;
  const facts = { directory, newClusterId, lastIndex: String(lastIndex), report };
  if (output === 'json') print(jsonLine({ kind: 'lossAccepted', ...facts }));
  else print(`done: ${directory} is cluster ${newClusterId} from entry ${lastIndex} on\n`);
  note(`The report is ${report}. Now set cluster-id to ${newClusterId} in the configuration`);
  note('of this node and of new ones, start it, and add members: mq-raft member add');
  if (hasSuffix(newClusterId)) note(REJOIN_NOTE);
  return CLI_EXIT.ok;
}

export function explainRecoverError(error: unknown, directory: string): unknown {
  const isKnown =
    error instanceof FatalError || error instanceof DiskError || error instanceof CorruptionError;
  if (!isKnown) return error;
  if (error instanceof FatalError && error.reason === 'directoryLocked') {
    return new CliError(
      {
        exit: CLI_EXIT.refused,
        what: 'recover: refused, nothing was changed',
        why: error.message,
        todo: 'stop the broker, and rerun the command',
      },
      { cause: error },
    );
  }
  return new CliError(
    {
      exit: CLI_EXIT.failure,
      what: `recover: ${directory}`,
      why: error.message,
      todo: 'rerun the command to resume; *.before-recovery holds the previous state',
    },
    { cause: error },
  );
}
