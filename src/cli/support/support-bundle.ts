/** `mq-raft support-bundle`: the state of a cluster in one archive, without secrets and without messages. */
import { basename } from 'node:path';
import type { Command } from 'commander';
import { sizeText } from '../../base/size-text.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { jsonLine } from '../output/json.ts';
import { plural, printable, timeText } from '../output/text.ts';
import { archiveOf } from './archive.ts';
import {
  type Collected,
  collect,
  includedFile,
  type RunCli,
  redactedFile,
} from './support-files.ts';

const FILE_MODE = 0o600;
const SECRET_VARIABLE = /^MQ_RAFT_.*(SECRET|TOKEN|PASSWORD)$/;

interface BundleOptions {
  readonly include?: readonly string[];
  readonly overwrite?: true;
  readonly dryRun?: true;
}

export function addSupportBundleCommand(program: Command, run: Run, runCli: RunCli): Command {
  return program
    .command('support-bundle')
    .description('collect state, logs and settings of all nodes, without secrets')
    .argument('[file]', 'archive to write (default: mq-raft-support-TIME.tar.gz)')
    .option('--include <files...>', 'text files of this machine to add, redacted like the rest')
    .option('--overwrite', 'replace the archive if it exists')
    .option('--dry-run', 'list the contents, and write nothing')
    .addHelpText('after', HELP)
    .action((file: string | undefined, options: BundleOptions, command: Command) =>
      run(command, (invocation) => {
        const flags = connectionFlags(program);
        return bundle(invocation, file, options, (args, environment) =>
          runCli([...args, ...flags], environment),
        );
      }),
    );
}

/** The global options as they were given, for the commands whose output goes into the bundle. */
function connectionFlags(program: Command): readonly string[] {
  return program.options.flatMap((option) => {
    const name = option.attributeName();
    const value: unknown = program.getOptionValue(name);
    if (value === undefined || name === 'output') return [];
    if (value === true) return [`--${option.name()}`];
    return [`--${option.name()}=${String(value)}${name === 'timeout' ? 'ms' : ''}`];
  });
}

async function bundle(
  invocation: Invocation,
  file: string | undefined,
  options: BundleOptions,
  runCli: RunCli,
): Promise<CliExit> {
  const { environment, note, output, print } = invocation;
  const { clock, stderr, version } = environment;
  const atMs = clock.wallMs();
  const folder = `mq-raft-support-${timeText(atMs).replace(/[-:]/g, '').replace(' ', '-')}`;
  const path = file ?? `${folder}.tar.gz`;
  if (options.overwrite !== true && environment.files.exists(path)) {
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: `${path} exists already`,
      why: null,
      todo: 'give another name, or --overwrite',
    });
  }
  const secrets = knownSecrets(invocation);
  const included: Collected['files'] = [];
  for (const [i, each] of (options.include ?? []).entries()) {
    const file = await includedFile(environment, each, `${i + 1}-${basename(each)}`);
    included.push(redactedFile(file, secrets));
  }
  const progress = new Progress(stderr, clock, () => 'collecting ...');
  const collected = await collect(invocation, runCli, secrets).finally(() => progress.stop());
  const { missing } = collected;
  const manifest = JSON.stringify(
    { createdAt: new Date(atMs).toISOString(), version, missing },
    null,
    2,
  );
  const files = [
    redactedFile({ name: 'manifest.json', text: manifest }, secrets),
    ...collected.files,
    ...included,
  ];
  const entries = files.map(({ name, contents }) => ({ name: `${folder}/${name}`, contents }));
  const archive = archiveOf(entries, atMs, FILE_MODE);
  const isDryRun = options.dryRun === true;
  if (!isDryRun) environment.files.write(path, archive, FILE_MODE);
  const names = files.map(({ name }) => name);
  if (output === 'json') {
    print(
      jsonLine({
        kind: 'supportBundle',
        path,
        isDryRun,
        sizeBytes: String(archive.length),
        files: names,
        missing,
      }),
    );
  } else {
    print(
      `${isDryRun ? 'would write' : 'wrote'} ${path}: ${plural(files.length, 'file')}, ${sizeText(archive.length)}\n`,
    );
    if (isDryRun) print(names.map((name) => `  ${name}\n`).join(''));
    for (const { name, why } of missing)
      note(`missing ${name}: ${printable(why.split('\n')[0] ?? '')}`);
    note('It contains names and addresses. Look through it before you share it.');
  }
  return missing.length === 0 ? CLI_EXIT.ok : CLI_EXIT.unhealthy;
}

function knownSecrets({ credentials, environment }: Invocation): readonly string[] {
  const variables = Object.entries(environment.variables).filter(([name]) =>
    SECRET_VARIABLE.test(name),
  );
  const own = Object.entries(credentials ?? {}).filter(
    ([name]) => name !== 'user' && name !== 'keyPath',
  );
  return [...variables, ...own].map(([, value]) => String(value ?? ''));
}

const HELP = `
Contains status, checks, members, events, topics and consumer groups, and from
each node its settings, metrics and recent log. Messages are never read. If a
part cannot be collected, the rest is still written, and the exit code is 8.

Examples:
  mq-raft support-bundle
  mq-raft support-bundle case-1234.tar.gz --include /var/log/mq-raft/*.log`;
