/** `mq-raft restore`: creates the directories of a new cluster from a backup, offline. */

import { dirname } from 'node:path';
import type { Command } from 'commander';
import { clusterNameOf, hasSuffix } from '../../base/cluster-name.ts';
import { ACCESS_CHOICES } from '../../config/access-settings.ts';
import { archiveSource, type SourceOptions } from '../../store/archive/read/restore-source.ts';
import { BackupSecurity } from '../../store/offline/backup/backup-security.ts';
import type { Manifest } from '../../store/offline/backup/manifest.ts';
import {
  backupSource,
  type RestoreSource,
  restoreBackup,
  targetProblem,
} from '../../store/offline/restore/restore.ts';
import type { RestorePlan, RestoreVerdict } from '../../store/offline/restore/restore-plan.ts';
import { planRestore, rejoins } from '../../store/offline/restore/restore-plan.ts';
import {
  archiveUrlOf,
  explainArchiveError,
  isArchive,
  KEY_FILE_OPTION,
  type KeyOptions,
  openArchive,
  PUBLIC_KEY_OPTION,
} from '../archive/access.ts';
import { momentOf } from '../archive/restore-point.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { parseMembers } from '../invocation/members.ts';
import { Progress } from '../invocation/progress.ts';
import { chosenClusterId, REJOIN_NOTE, REJOIN_OPTION, randomSuffix } from '../invocation/rejoin.ts';
import { parseAddresses } from '../invocation/target.ts';
import { jsonLine } from '../output/json.ts';
import { ADMIN_FROM_OPTION, adminSourcesNote, adminSourcesOf } from '../production/admin-from.ts';
import type { WrittenMachine } from '../production/production-directory.ts';
import { addProductionOptions, type ProductionFlags } from '../production/production-flags.ts';
import { restoredFolders } from '../production/restored-folders.ts';
import { neededFiles, type Protection, protectionOfBackup } from '../production/security-flags.ts';
import { ADD_NAME_SERVERS } from '../production/serving-flags.ts';
import { explainBackupError, manifestIn, plainDirectory } from './backup-directory.ts';
import {
  CopyMeter,
  restoredTarget,
  restoreJson,
  restoreText,
  startLines,
} from './backup-output.ts';
import { groupsOfBackup, requireWithinDay } from './cluster-backup.ts';

interface RestoreOptions extends ProductionFlags, KeyOptions {
  readonly until?: string;
  readonly to: string;
  readonly node: string;
  readonly nodeId?: string;
  readonly clusterId?: string;
  readonly adminFrom?: string;
  readonly paused?: true;
  readonly group?: string;
  readonly rejoin?: true;
  readonly acceptGap?: true;
  /** The global flag. A variable or a context names the live cluster, not the restored one. */
  readonly namesrv?: string;
  readonly dryRun?: true;
}

const DRILL_NOTE = 'For a drill, use separate name servers: the live ones refuse a restored copy.';

const SECURED_NOTE = `The backup is of a secured cluster. Commands to the new one, including those below, need
its --credentials, and with TLS its --ca. If the old nodes were stricter than these lines, add their settings.`;

const MODE_NOTE = `Add the --access-mode of the old nodes to each line, because the backup does not show it. A broker that listens beyond loopback does not start without one. ${ACCESS_CHOICES}`;

const HELP = `
Creates a cluster with a new id, new stores and new node ids. Its log is
identical to the backup, so messages, offsets, topics, consumer groups and the
de-duplication window are preserved. The old and new clusters can run side by
side; they refuse connections from each other.

The new cluster deletes nothing until \`mq-raft resume\`. The start lines name
only the name servers that are given with --namesrv.

Every member gets a directory below --to; bring each to its machine before it is
started for the first time, and start no member with an empty one. Or make each
where it is needed, with --node-id, and with the same options everywhere.

--cluster-dir also writes a folder for each machine, with the key and authority
of a production cluster, and a context for the new cluster.

Restore a backup of several broker groups one at a time: with --rejoin into the
cluster that it came from, or with the same --cluster-id as a new cluster.

An archive gives any moment, with --until. That cluster also holds its delayed
messages and transaction checks until it is resumed.

Examples:
  mq-raft restore /backup/2026-11-29 --to /var/lib/new --dry-run \\
      --node m1=10.0.0.1:10912,m2=10.0.0.2:10912,m3=10.0.0.3:10912
  mq-raft restore /backup/2026-11-29 --to /var/lib/new --node-id m1 \\
      --cluster-id payments-2 --node m1=10.0.0.1:10912,m2=10.0.0.2:10912
  mq-raft restore /backup/2026-11-29 --broker-group broker-b --rejoin \\
      --to /var/lib/new --node m1=10.0.0.1:10912 --namesrv 10.0.0.9:9876`;

export function addRestoreCommand(program: Command, run: Run): Command {
  return addProductionOptions(program.command('restore'))
    .description('create the directories of a new cluster from a backup or an archive, offline')
    .argument('<backup>', 'directory of a backup, or the URL of an archive')
    .requiredOption('--to <directory>', 'each member gets a directory in here')
    .requiredOption('--node <id=host:port,...>', 'members of the new cluster')
    .option('--node-id <id>', 'create the directory of this member only')
    .option('--cluster-id <id>', 'id of the new cluster (default: a new one)')
    .option('--broker-group, --group <id>', 'broker group, in a backup of several')
    .option(...REJOIN_OPTION)
    .option(...ADMIN_FROM_OPTION)
    .option('--paused', 'also hold delayed messages and transaction checks')
    .option(
      '--until <time>',
      'for an archive: the time, or the index of the last entry (default: its end)',
    )
    .option(...KEY_FILE_OPTION)
    .option(...PUBLIC_KEY_OPTION)
    .option('--accept-gap', 'even if the parts of the backup are over a day apart')
    .option('--dry-run', 'print the plan, and create nothing')
    .addHelpText('after', HELP)
    .action((backup: string, _options, command: Command) =>
      run(
        command,
        (invocation) => restore(invocation, plainDirectory(backup), command.optsWithGlobals()),
        'write',
      ),
    );
}

async function restore(
  invocation: Invocation,
  given: string,
  options: RestoreOptions,
): Promise<CliExit> {
  const { environment, output, print, note, signal } = invocation;
  const { stores, clock, stderr, stdout } = environment;
  const adminFrom = adminSourcesOf(options.adminFrom);
  const nameServers =
    options.namesrv === undefined ? [] : parseAddresses('--namesrv', options.namesrv);
  if (options.clusterDir !== undefined && adminFrom.length > 0)
    throw usageError('--admin-from has no effect with --cluster-dir', 'leave it out');
  const disk = stores.writable;
  const meter = new CopyMeter(clock);
  const progress = new Progress(stderr, clock, () => meter.text());
  const security = new BackupSecurity();
  const reading = {
    signal,
    security,
    onBytes: (sizeBytes: number) => meter.on({ kind: 'verified', sizeBytes }),
  };
  const url = (await isArchive(invocation, given)) ? archiveUrlOf(given) : null;
  const backup = url ?? (await groupDirectory(invocation, given, options.group));
  try {
    const origin = await (url === null ? fromBackup : fromArchive)(
      invocation,
      backup,
      options,
      reading,
    );
    const plan = await planned(invocation, origin, options);
    const writeFolders = restoredFolders(invocation, options, plan, nameServers);
    const context = writeFolders === null ? null : clusterNameOf(plan.clusterId);
    if (options.dryRun === true) {
      if (output === 'json') print(jsonLine({ kind: 'restorePlan', ...restoreJson(plan) }));
      else print(restoreText(plan, stdout.columns, context));
      note(
        `Nothing was created. Only the ${url === null ? 'manifest of the backup was' : 'manifests were'} read.`,
      );
      return CLI_EXIT.ok;
    }
    if (output === 'table') print(restoreText(plan, stdout.columns, context));
    meter.expect(plan.manifest.files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0));
    const configIndex = await restoreBackup({ disk, source: origin.source, plan, signal });
    progress.stop();
    const machines = writeFolders?.() ?? null;
    const protection = protectionOfBackup(security);
    printStart(invocation, { plan, configIndex, machines, protection, nameServers, adminFrom });
    return CLI_EXIT.ok;
  } catch (error) {
    throw explainBackupError(url === null ? error : explainArchiveError(error, url), backup);
  } finally {
    progress.stop();
  }
}

interface Restored {
  readonly plan: RestorePlan;
  readonly configIndex: number;
  /** null if no folders were written. */
  readonly machines: readonly WrittenMachine[] | null;
  readonly protection: Protection | null;
  readonly nameServers: readonly string[];
  readonly adminFrom: readonly string[];
}

function printStart(invocation: Invocation, restored: Restored): void {
  const { output, print, note } = invocation;
  const { plan, machines, protection, nameServers, adminFrom } = restored;
  const adminFlag = adminFrom.length === 0 ? '' : ` --admin-from ${adminFrom.join(',')}`;
  const start =
    machines?.map(({ install }) => install) ??
    startLines(plan, nameServers, protection).map((line) => line + adminFlag);
  if (output === 'json') {
    const facts = { configIndex: String(restored.configIndex), start };
    print(
      jsonLine({ kind: 'restored', ...restoreJson(plan), ...facts, ...(machines && { machines }) }),
    );
    return;
  }
  print(`done: the backup and every new directory are intact. Start the members:\n`);
  for (const line of start) print(`  ${line}\n`);
  if (machines === null) printStartNeeds(invocation, restored, start);
  const target = restoredTarget(plan, machines === null ? null : clusterNameOf(plan.clusterId));
  print(`Once they run, check them, then end the pause. Messages past their retention expire then:
  mq-raft status ${target}
  mq-raft resume ${target}
`);
  if (hasSuffix(plan.clusterId)) note(REJOIN_NOTE);
}

function printStartNeeds(
  { print, note }: Invocation,
  { plan, protection, adminFrom }: Restored,
  start: readonly string[],
): void {
  if (!start.every((line) => line.includes('--namesrv')))
    note(rejoins(plan) ? ADD_NAME_SERVERS : `${ADD_NAME_SERVERS}\n${DRILL_NOTE}`);
  if (protection !== null) {
    print(`${neededFiles(protection, plan.made).join('\n')}\n`);
    note(SECURED_NOTE);
  }
  if (protection?.hasKey !== true) note(MODE_NOTE);
  if (protection?.accessMode !== 'enforce') note(adminSourcesNote(adminFrom));
}

interface Origin {
  readonly manifest: Manifest;
  readonly source: RestoreSource;
  readonly isOneOfSeveral: boolean;
  readonly pausesTimers: boolean;
}

type Reading = Pick<SourceOptions, 'signal' | 'security' | 'onBytes'>;

async function fromBackup(
  { environment: { stores } }: Invocation,
  directory: string,
  options: RestoreOptions,
  reading: Reading,
): Promise<Origin> {
  const manifest = await manifestIn(stores.disk, directory);
  const { groupId } = manifest.identity;
  if ((options.group ?? groupId) !== groupId)
    throw usageError(`${directory} is a backup of ${groupId}`);
  if ((options.until ?? options.keyFile ?? options.publicKey) !== undefined)
    throw usageError(
      `${directory} is a plain backup of one moment`,
      'leave out --until and the keys',
    );
  const isOneOfSeveral =
    (await groupsOfBackup(stores.disk, dirname(directory)))?.includes(groupId) === true;
  if (options.acceptGap !== true) await requireWithinDay(stores.disk, dirname(directory), groupId);
  const source = backupSource({ ...reading, disk: stores.writable, directory, manifest });
  return { manifest, source, isOneOfSeveral, pausesTimers: options.paused === true };
}

async function fromArchive(
  invocation: Invocation,
  url: string,
  options: RestoreOptions,
  reading: Reading,
): Promise<Origin> {
  const archive = await openArchive(invocation, url, options);
  await archive.dataKeys();
  const { isOneOfSeveral, ...moment } = await momentOf(invocation, archive, options);
  return {
    ...(await archiveSource({ ...reading, ...moment, archive })),
    isOneOfSeveral,
    pausesTimers: true,
  };
}

async function planned(
  { environment }: Invocation,
  { isOneOfSeveral, manifest, pausesTimers }: Origin,
  options: RestoreOptions,
): Promise<RestorePlan> {
  const members = parseMembers('--node', options.node);
  const only = options.nodeId ?? null;
  if (only !== null && options.clusterId === undefined) {
    const todo = 'give --cluster-id, the same one for every member';
    throw usageError('Members that are restored separately need one cluster id', todo);
  }
  const { stores, newId } = environment;
  const oldId = manifest.identity.clusterId;
  const chosen = chosenClusterId(oldId, options.clusterId, options.rejoin === true, newId);
  const clusterId = isOneOfSeveral
    ? idAmongGroups(chosen, oldId)
    : (chosen ?? mintedId(oldId, newId));
  const directory = plainDirectory(options.to);
  const verdict = planRestore(manifest, {
    clusterId,
    members,
    only,
    directory,
    pausesTimers,
  });
  const plan = accepted(verdict);
  const problems: string[] = [];
  for (const member of plan.made) {
    const problem = await targetProblem(stores.writable, member);
    if (problem !== null) problems.push(problem);
  }
  if (problems.length > 0) throw refused(problems);
  return plan;
}

function accepted(verdict: RestoreVerdict): RestorePlan {
  if (verdict.kind === 'refused') throw refused(verdict.problems);
  return verdict.plan;
}

function refused(problems: readonly string[]): CliError {
  return new CliError({
    exit: CLI_EXIT.refused,
    what: 'restore: refused, nothing was created',
    why: problems.join('\n'),
    todo: null,
  });
}

const ID_LENGTH_MAX = 64;

/** The name of the old cluster with a random ending. */
function mintedId(oldId: string, newId: () => string): string {
  const ending = `-${randomSuffix(newId)}`;
  return `${clusterNameOf(oldId).slice(0, ID_LENGTH_MAX - ending.length)}${ending}`;
}

/** The groups' backups were taken at different times. The suffix makes each group compare its queues with the others. */
function idAmongGroups(chosen: string | null, oldId: string): string {
  if (chosen === null) {
    const todo =
      'give --rejoin for the cluster that it came from, or the same --cluster-id for every broker group of a new one';
    throw usageError('The target cluster of this broker group is not specified', todo);
  }
  return hasSuffix(chosen) || chosen === oldId ? chosen : `${chosen}.restored`;
}

/** The directory that holds the backup of one broker group. */
async function groupDirectory(
  { environment }: Invocation,
  backup: string,
  group = '',
): Promise<string> {
  const names = await groupsOfBackup(environment.stores.disk, backup).catch((error: unknown) => {
    throw explainBackupError(error, backup);
  });
  if (names === null) return backup;
  if (names.includes(group)) return `${backup}/${group}`;
  throw usageError(
    `${backup} holds the broker groups ${names.join(', ')}`,
    'name one with --broker-group',
  );
}
