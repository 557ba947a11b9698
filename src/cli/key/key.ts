/** `mq-raft key`: shows and replaces the cluster key. */
import type { Command } from 'commander';
import { KEY_GENERATION_MAX } from '../../protocol/security/key-file.ts';
import { refusal } from '../cert/cluster-authority.ts';
import { WAIT_COPY_MS } from '../change/change-options.ts';
import { usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import {
  type Invocation,
  parseCount,
  parseDurationMs,
  type Run,
} from '../invocation/invocation.ts';
import { addNoun, type Verb } from '../invocation/verb.ts';
import { jsonLine } from '../output/json.ts';
import { cell, leftColumns, plural, tableLines } from '../output/text.ts';
import { KeyFiles, readKeys } from '../production/key-files.ts';
import { machineHostOf } from '../production/machines.ts';
import { ProductionDirectory } from '../production/production-directory.ts';
import { keyHolders, labelOf, type MemberKeys, requireAllGroups } from './key-holders.ts';
import { KeyRotation } from './rotate.ts';

interface RotateFlags {
  readonly keyFile?: string;
  readonly generation?: number;
  readonly copyWith?: string;
  readonly archiver?: string;
  readonly withoutArchiver?: true;
  readonly wait?: number | boolean;
  readonly dryRun?: true;
  readonly yes?: true;
}

const show: Verb = {
  name: 'show',
  short: null,
  description: "each member's keys, and how many users' secrets each key opens",
  help: `The first key is in use. Exit code 8 if a member does not answer, refuses its
key file, or has secrets that it cannot open.

Example:
  mq-raft key show`,
  build: (command, run) => void command.action((_, self: Command) => run(self, showKeys, 'none')),
};

const rotate: Verb = {
  name: 'rotate',
  short: null,
  description: 'replace the cluster key while clients work',
  help: `Changes your copy of the key file three times. Each time, you or --copy-with
copy it to the servers, which need no restart. The command goes on only when
every member, name server and the archiver has taken it. Rerun it to resume.
The command of --copy-with is split at spaces, and {file} expands to the file.

Examples:
  mq-raft key rotate
  mq-raft key rotate --key-file access.key --copy-with './push-key {file}'`,
  build: (command, run) =>
    void command
      .option('--key-file <file>', "your copy of the key (default: the context's)")
      .option('--copy-with <words>', 'command that copies the file to all servers')
      .option(
        '--generation <number>',
        'do nothing if the key is this new',
        parseCount('--generation', 1, KEY_GENERATION_MAX),
      )
      .option('--archiver <host>', "print the line for the archiver's machine too")
      .option('--without-archiver', 'do not wait for the archiver')
      .option('--wait [duration]', 'wait this long for the servers (default: 24h)', (text) =>
        parseDurationMs(text),
      )
      .option('--no-wait', 'return when a server has yet to take the file')
      .option('--dry-run', 'check, show the steps, and change nothing')
      .option('--yes', 'do not ask')
      .action((flags: RotateFlags, self: Command) =>
        run(self, (invocation) => rotateKey(invocation, flags), 'change'),
      ),
};

const reseal: Verb = {
  name: 'reseal',
  short: null,
  description: "after a restore: encrypt an old backup's secrets with the key in use",
  help: `The old key gains no access by this.

Example:
  mq-raft key reseal payments/access.key.before-2`,
  build: (command, run) =>
    void command
      .argument('<file>', 'the key that was in use when the backup was taken')
      .action((path: string, _, self: Command) =>
        run(self, (invocation) => resealFrom(invocation, path), 'change'),
      ),
};

export function addKeyCommand(program: Command, run: Run): readonly Command[] {
  const description = 'show or rotate the cluster key';
  return addNoun(program, { name: 'key', description, verbs: [show, rotate, reseal] }, run);
}

function rotateKey(invocation: Invocation, flags: RotateFlags): Promise<CliExit> {
  const { caPath, environment } = invocation;
  const directory = caPath === null ? null : ProductionDirectory.around(caPath, environment);
  const { keyFile = directory?.keyPath, wait } = flags;
  if (keyFile === undefined)
    throw usageError(
      'key rotate needs your copy of the cluster key',
      'give --key-file, with a file that no server reads',
    );
  const copyWith = flags.copyWith?.split(' ').filter((word) => word !== '') ?? null;
  if (copyWith?.length === 0) throw usageError('--copy-with is empty');
  return new KeyRotation(invocation, {
    files: new KeyFiles(keyFile, environment.files),
    generation: flags.generation,
    copyWith,
    directory,
    archiverHost: flags.archiver === undefined ? undefined : machineHostOf(flags.archiver),
    archiver: flags.withoutArchiver ? 'ignored' : 'awaited',
    waitMs: wait === false ? null : typeof wait === 'number' ? wait : WAIT_COPY_MS,
    isDryRun: flags.dryRun === true,
    isAgreed: flags.yes === true,
  }).run();
}

async function showKeys(invocation: Invocation): Promise<CliExit> {
  const { output, paint, print } = invocation;
  const { seen, members } = await keyHolders(invocation, []);
  if (seen.groups.length === 0) requireAllGroups(seen);
  const rows = members.map(rowOf);
  if (output === 'json') print(jsonLine({ kind: 'clusterKeys', members: rows }));
  else {
    const cells = rows.map(({ brokerGroup, nodeId, keys, problem }) => [
      cell(`${brokerGroup}/${nodeId}`),
      cell(keys.map(({ keyId }) => keyId).join(', ') || '-'),
      cell(keys.map(({ generation }) => generation).join(', ') || '-'),
      cell(keys.map(({ secretCount }) => secretCount).join(', ') || '-'),
      cell(problem ?? ''),
    ]);
    const columns = leftColumns('MEMBER', 'KEYS', 'GENERATION', 'SECRETS', 'PROBLEM');
    print(`${tableLines(columns, cells, paint).join('\n')}\n`);
  }
  requireAllGroups(seen);
  return rows.every(({ problem }) => problem === null) ? CLI_EXIT.ok : CLI_EXIT.unhealthy;
}

function rowOf({ brokerGroup, nodeId, said }: MemberKeys) {
  if ('why' in said) return { brokerGroup, nodeId, keys: [], problem: said.why };
  const { file, uses } = said;
  const keys = uses.keys.map(({ id, secretCount }) => {
    const { generation = null, madeAtMs } = file?.keys.find((key) => key.id === id) ?? {};
    const madeAt = madeAtMs === undefined ? null : new Date(madeAtMs).toISOString();
    return { keyId: id, generation, madeAt, secretCount };
  });
  const unopened = `no key opens ${plural(uses.unopenedCount, 'secret')}: see \`key reseal\``;
  const problem = file?.problem ?? (uses.unopenedCount > 0 ? unopened : null);
  return { brokerGroup, nodeId, keys, problem };
}

async function resealFrom(invocation: Invocation, path: string): Promise<CliExit> {
  const { client, environment, output, print, signal } = invocation;
  const [retired] = readKeys(environment.files, path);
  const { seen, members } = await keyHolders(invocation, []);
  requireAllGroups(seen);
  const keyIdsOf = ({ said }: MemberKeys) =>
    'why' in said ? [] : said.uses.keys.map(({ id }) => id);
  // Only a key that opens nothing any more may travel.
  const holder = members.find((member) => keyIdsOf(member).includes(retired.id));
  if (holder !== undefined)
    throw refusal(`${labelOf(holder)} still accepts the key in ${path}`, 'name a retired key');
  const retiredSealKey = Buffer.from(retired.seal).toString('hex');
  let count = 0;
  for (const { name } of seen.groups) {
    const [keyId = ''] = members.filter((each) => each.brokerGroup === name).flatMap(keyIdsOf);
    const request = { kind: 'secretsReseal', keyId, retiredSealKey } as const;
    count += (await client().askGroup(name, request, { signal })).count;
  }
  print(
    output === 'json'
      ? jsonLine({ kind: 'secretsResealed', count })
      : `encrypted ${plural(count, 'secret')} again; \`key show\` says whether any are left\n`,
  );
  return CLI_EXIT.ok;
}
