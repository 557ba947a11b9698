/** `mq-raft backup` takes a verified online copy of the committed log; `backup verify` checks such a copy. */

import type { Command } from 'commander';
import { CorruptionError } from '../../base/errors.ts';
import { parseSize } from '../../base/quantities.ts';
import { KIB } from '../../base/sizes.ts';
import { BackupPaths } from '../../store/offline/backup/backup-paths.ts';
import { BACKUP_STANDSTILL_MS_MAX } from '../../store/offline/backup/limits.ts';
import type { Manifest } from '../../store/offline/backup/manifest.ts';
import {
  type BackupEvent,
  BackupStopped,
  backupStateOf,
  takeBackup,
} from '../../store/offline/backup/take-backup.ts';
import { pastCache, verifyBackup } from '../../store/offline/backup/verify-backup.ts';
import {
  archiveUrlOf,
  explained,
  isArchive,
  type KeyOptions,
  SIGNING_KEY_OPTION,
} from '../archive/access.ts';
import { runArchiver } from '../archive/archiver.ts';
import { verifyArchive } from '../archive/verify.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { FEW_AT_ONCE, inGroups, severalGroups } from '../invocation/each-group.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { jsonLine } from '../output/json.ts';
import { explainBackupError, manifestIn, plainDirectory } from './backup-directory.ts';
import { BackupNodes } from './backup-nodes.ts';
import { CopyMeter, manifestJson, manifestText } from './backup-output.ts';
import { beginClusterBackup, groupsOfBackup, requireOneDay } from './cluster-backup.ts';

interface BackupOptions extends KeyOptions {
  readonly node?: string;
  readonly rate?: number;
  readonly wait?: true;
  readonly group?: string;
}

const HELP = `
Everything that was acknowledged before the command began is in the backup; the
cluster keeps serving. Data comes from a follower if possible, and from another
node if that one fails. Afterwards every byte is verified.

After Ctrl-C or a disk failure, rerun the command to resume. A backup is
complete only when its directory contains MANIFEST.json. With several broker
groups, each gets a directory of its name in there, and CLUSTER.json lists them.

Examples:
  mq-raft backup /backup/2026-11-29
  mq-raft backup /backup/2026-11-29 --node n3 --rate 20M
  mq-raft backup verify /backup/2026-11-29
  mq-raft restore /backup/2026-11-29 --to /var/lib/new --node m1=10.0.0.1:10912`;

const VERIFY_HELP = `
Reads every byte: the manifest, the size and SHA-256 of each file, the digest of
the snapshot, every entry, and the chain through all of them. Needs no cluster.

Example:
  mq-raft backup verify /backup/2026-11-29`;

export function addBackupCommand(program: Command, run: Run): Command {
  const backup = program
    .command('backup')
    .description('copy the committed log and its state, online, and verify the copy')
    .argument('<directory>', 'an empty directory, or that of an interrupted backup')
    .option('--node <id>', 'from this node only, by its id or host:port')
    .option(
      '--rate <bytes>',
      'maximum bytes per second: 20M (default: the limit of the node)',
      parseRate,
    )
    .option('--wait', 'wait indefinitely for a leader and for nodes')
    .option('--broker-group, --group <id>', 'only this broker group')
    .option('--key-file <path>', 'encrypt it with this key; it then has the form of an archive')
    .option(...SIGNING_KEY_OPTION)
    .addHelpText('after', HELP)
    .action((directory: string, options: BackupOptions, command: Command) =>
      run(command, (invocation) => takeAll(invocation, plainDirectory(directory), options)),
    );
  backup
    .command('verify')
    .description('check every byte of a backup')
    .argument('<directory>', 'backup directory')
    .addHelpText('after', VERIFY_HELP)
    .action((directory: string, _: object, command: Command) =>
      run(command, (invocation) =>
        verifyAll(invocation, plainDirectory(directory), command.optsWithGlobals()),
      ),
    );
  return backup;
}

/** At a lower rate the connection could time out between two chunks. */
const RATE_MIN = 256 * KIB;

function parseRate(text: string): number {
  const bytes = parseSize(text);
  if (bytes !== null && bytes >= RATE_MIN) return bytes;
  throw usageError(`--rate '${text}' is not a rate of at least 256K per second`, 'for example 20M');
}

async function takeAll(
  invocation: Invocation,
  directory: string,
  options: BackupOptions,
): Promise<number> {
  if (options.keyFile !== undefined) {
    if ((options.node ?? options.rate ?? options.group ?? options.wait) !== undefined)
      throw usageError(
        'An encrypted backup always covers the whole cluster',
        'leave out --node, --rate, --broker-group and --wait',
      );
    const url = archiveUrlOf(directory);
    return explained(url, runArchiver(invocation, url, { ...options, once: true }));
  }
  const disk = invocation.environment.stores.writable;
  try {
    const begun = await groupsOfBackup(disk, directory);
    const groups = options.node === undefined ? await severalGroups(invocation) : null;
    const names = groups?.map(({ group }) => group) ?? null;
    if (names === null) return await take(invocation, directory, options);
    const state = await backupStateOf(disk, directory);
    if (begun === null && state !== 'nothing')
      throw occupied(directory, state === 'finished' ? state : 'other');
    const states = await Promise.all(
      (begun ?? []).map((name) => backupStateOf(disk, `${directory}/${name}`)),
    );
    const finished = begun?.filter((_, i) => states[i] === 'finished') ?? [];
    if (finished.length === begun?.length) throw occupied(directory, 'finished');
    await requireOneDay(disk, directory, finished, invocation.environment.clock.wallMs());
    await beginClusterBackup(disk, directory, [...new Set([...finished, ...names])].sort());
    for (const name of finished) invocation.note(`${name}: keeping its complete backup`);
    const missing = names.filter((name) => !finished.includes(name));
    const exit = await inGroups(invocation, missing, FEW_AT_ONCE, (one) =>
      take(one, `${directory}/${one.brokerGroup.brokerGroup}`, options),
    );
    await requireOneDay(disk, directory, [...finished, ...missing]);
    return exit;
  } catch (error) {
    throw explainBackupError(error, directory);
  }
}

async function take(
  invocation: Invocation,
  directory: string,
  options: BackupOptions,
): Promise<CliExit> {
  const { environment, output, print, signal, note } = invocation;
  const { stores, clock, stderr, stdout, version, newId } = environment;
  const nodes = new BackupNodes(invocation, options.node ?? null);
  const meter = new CopyMeter(clock);
  const progress = new Progress(stderr, clock, () => meter.text());
  const disk = stores.writable;
  try {
    const state = await backupStateOf(disk, directory);
    if (state === 'finished' || state === 'other') throw occupied(directory, state);
    if (state === 'unfinished') note(`${directory} holds an interrupted backup: resuming it`);
    const markedIndex = await nodes.mark(options.wait === true);
    const manifest = await takeBackup({
      disk,
      directory,
      markedIndex,
      clock,
      signal,
      holder: newId(),
      bytesPerSecond: options.rate ?? 0,
      standstillMsMax: options.wait === true ? Infinity : BACKUP_STANDSTILL_MS_MAX,
      version: version.mqRaft,
      nodes: () => nodes.inOrder(),
      onEvent: (event) => {
        meter.on(event);
        tell(event, note);
      },
    });
    progress.stop();
    const tookMs = meter.tookMs;
    if (output === 'json')
      print(jsonLine({ kind: 'backup', directory, ...manifestJson(manifest) }));
    else print(manifestText(manifest, { directory, tookMs, columns: stdout.columns }));
    return CLI_EXIT.ok;
  } catch (error) {
    throw takeError(error, directory);
  } finally {
    progress.stop();
    nodes.close();
  }
}

function tell(event: BackupEvent, note: (text: string) => void): void {
  switch (event.kind) {
    case 'begun':
      note(`reading from ${event.node}, from entry ${event.firstIndex} on`);
      return;
    case 'resumed':
      note(`reading from ${event.node}, resuming at entry ${event.nextIndex}`);
      return;
    case 'begunAnew':
      note(`starting over, because the partial backup cannot be resumed: ${event.why}`);
      return;
    case 'nodeFailed':
      note(`${event.node} cannot continue: ${event.why}`);
      return;
    case 'copied':
    case 'verifying':
    case 'verified':
      return;
  }
}

function occupied(directory: string, state: 'finished' | 'other'): CliError {
  return new CliError({
    exit: CLI_EXIT.refused,
    what:
      state === 'finished'
        ? `${directory} already holds a complete backup`
        : `${directory} is not empty`,
    why: null,
    todo: 'give an empty directory; each backup has its own',
  });
}

function takeError(error: unknown, directory: string): unknown {
  if (error instanceof BackupStopped) {
    return new CliError(
      {
        exit: CLI_EXIT.pending,
        what: `backup ${directory}: not finished`,
        why: error.message,
        todo: 'rerun the command to resume; --wait retries indefinitely',
      },
      { cause: error },
    );
  }
  if (error instanceof CorruptionError) {
    return new CliError(
      {
        exit: CLI_EXIT.unhealthy,
        what: `backup ${directory}: the copy failed verification`,
        why: error.message,
        todo: 'check the backup disk; rerun the command to fetch the damaged files again',
      },
      { cause: error },
    );
  }
  return explainBackupError(error, directory);
}

async function verifyAll(
  invocation: Invocation,
  directory: string,
  options: KeyOptions,
): Promise<number> {
  if (await isArchive(invocation, directory)) {
    const url = archiveUrlOf(directory);
    return explained(url, verifyArchive(invocation, url, options));
  }
  const { disk } = invocation.environment.stores;
  const names = await groupsOfBackup(disk, directory).catch((error: unknown) => {
    throw explainBackupError(error, directory);
  });
  if (names === null) return verify(invocation, directory);
  const exit = await inGroups(invocation, names, FEW_AT_ONCE, async (one) => {
    const part = `${directory}/${one.brokerGroup.brokerGroup}`;
    if ((await disk.sizeOf(new BackupPaths(part).manifest)) !== null) return verify(one, part);
    const todo = `complete it: mq-raft backup ${directory}`;
    throw new CliError({
      exit: CLI_EXIT.unhealthy,
      what: `${part} is not a complete backup`,
      why: null,
      todo,
    });
  });
  // A damaged manifest has been reported, and has no time.
  if (exit === CLI_EXIT.ok && invocation.silentGroups.size === 0)
    await requireOneDay(disk, directory, names);
  return exit;
}

async function verify(invocation: Invocation, directory: string): Promise<CliExit> {
  const { environment, output, print, signal } = invocation;
  const { stores, clock, stderr, stdout } = environment;
  const meter = new CopyMeter(clock);
  const progress = new Progress(stderr, clock, () => meter.text());
  try {
    const manifest: Manifest = await manifestIn(stores.disk, directory);
    meter.expect(manifest.files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0));
    await verifyBackup({
      disk: pastCache(stores.writable),
      directory,
      manifest,
      signal,
      onBytes: (sizeBytes) => meter.on({ kind: 'verified', sizeBytes }),
    });
    progress.stop();
    const { tookMs } = meter;
    if (output === 'json') {
      print(jsonLine({ kind: 'backupVerified', directory, ...manifestJson(manifest) }));
    } else print(manifestText(manifest, { directory, tookMs, columns: stdout.columns }));
    return CLI_EXIT.ok;
  } catch (error) {
    throw explainBackupError(error, directory);
  } finally {
    progress.stop();
  }
}
