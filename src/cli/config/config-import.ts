/** `mq-raft config import`: converts a RocketMQ configuration, or the accounts of a plain_acl.yml. */

import type { Command } from 'commander';
import { stringify } from 'yaml';
import { type Property, parseProperties } from '../../base/java-properties.ts';
import { SMALL_FILE_SIZE_BYTES_MAX } from '../../base/text-file.ts';
import { BROKER_SETTINGS, brokerProblems } from '../../config/broker-settings.ts';
import { word as nameSchema } from '../../config/common-settings.ts';
import { parseConfigFile } from '../../config/config-file.ts';
import { NAMESRV_SETTINGS, namesrvProblems } from '../../config/namesrv-settings.ts';
import { type Problem, problemText } from '../../config/problem.ts';
import { settle } from '../../config/resolve-settings.ts';
import {
  type ImportChoice,
  type Imported,
  type ImportedSetting,
  type ImportedWord,
  importBroker,
  importNamesrv,
  MembersNeeded,
  NameNeeded,
} from '../../config/rocketmq/import.ts';
import { importPlainAcl, isPlainAcl } from '../../config/rocketmq/plain-acl.ts';
import { problemsError } from '../definitions/problems.ts';
import { writeUsers } from '../import/users-file.ts';
import { parseGroupId } from '../invocation/broker-group-name.ts';
import { CliError, usageError } from '../invocation/cli-error.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { type ImportTarget, writeImported } from '../invocation/imported-files.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { nodeIdOf, parseMembers } from '../invocation/members.ts';
import { readTextInput } from '../invocation/text-input.ts';
import type { Verb } from '../invocation/verb.ts';
import { jsonLine } from '../output/json.ts';
import { labelled } from '../output/log-words.ts';
import { type Paint, plural, printable } from '../output/text.ts';

interface ImportOptions extends ImportTarget {
  readonly server?: 'broker' | 'namesrv';
  readonly nodeId?: string;
  readonly dataDir: string;
  readonly clusterId?: string;
  readonly groupId?: string;
  readonly members?: ImportChoice['members'];
}

export const configImportVerb: Verb = {
  name: 'import',
  short: null,
  description: 'convert a broker.conf, namesrv.conf or plain_acl.yml of RocketMQ',
  help: `Reports how each key is translated. RocketMQ's own files are left alone.
The accounts of a plain_acl.yml become a file for \`mq-raft definitions apply\`.
A master and its slaves become one broker group: import each file with the same
--members.

Examples:
  mq-raft config import /opt/rocketmq/conf/broker.conf --dry-run
  mq-raft config import broker.conf --node-id n1 --out /etc/mq-raft/n1.yaml
  mq-raft config import slave.conf --members n0=a:10912,n1=b:10912,n2=c:10912
  mq-raft config import namesrv.conf
  mq-raft config import plain_acl.yml`,
  build: (command, run) =>
    void command
      .argument('<file>', 'Java properties, or plain_acl.yml')
      .option('--server <which>', 'broker or namesrv (default: by the name of the file)')
      .option('--node-id <name>', 'name of the node (default: dLegerSelfId, or n and brokerId)')
      .option('--cluster-id <id>', 'instead of brokerClusterName', parseName('--cluster-id'))
      .option('--broker-group, --group-id <id>', 'instead of brokerName', parseGroupId)
      .option('--members <id=host:port,...>', 'all nodes of the broker group', (text) =>
        parseMembers('--members', text),
      )
      .option('--data-dir <path>', 'where nodes keep their data', '/var/lib/mq-raft')
      .option('--out <file>', 'output file (default: NODE.yaml, namesrv.yaml or users.yaml)')
      .option('--dry-run', 'print it instead')
      .option('--overwrite', 'replace an existing file')
      .action((path: string, options: ImportOptions, self: Command) =>
        run(self, async (invocation) => importFile(invocation, path, options)),
      ),
};

async function importFile(
  invocation: Invocation,
  path: string,
  options: ImportOptions,
): Promise<CliExit> {
  const { environment, output, paint, print, note } = invocation;
  const { refused } = CLI_EXIT;
  const source = await readTextInput(environment.input, path, SMALL_FILE_SIZE_BYTES_MAX, refused);
  if (isPlainAcl(source)) return importAcl(invocation, { path, source }, options);
  const properties = parseProperties(source);
  if (typeof properties === 'string')
    throw problemsError(refused, `${path} is not valid`, [properties]);
  const server = serverOf(path, options);
  const imported =
    server === 'namesrv' ? importNamesrv(properties) : importedBroker(path, properties, options);
  requireKnownWord(path, imported);
  const name = imported.settings.find(({ key }) => key === 'node-id')?.value ?? server;
  const to = options.out ?? `${String(name)}.yaml`;
  const text = configText(path, server, imported.settings);
  const notes = [
    ...imported.notes,
    ...startProblems(server, to, text).map((each) => `fix before starting: ${problemText(each)}`),
  ];
  const isWritten = writeImported(environment, [{ path: to, text, isSecret: false }], options);
  if (output === 'json') {
    print(jsonLine({ kind: 'configImport', server, path: to, isWritten, ...imported, notes }));
    return CLI_EXIT.ok;
  }
  print(`${wordLines(imported.words, paint, environment.stdout.columns).join('\n')}\n`);
  if (!isWritten) print(`\n${text}`);
  const warnings = imported.words.filter(({ isWarning }) => isWarning).length;
  if (warnings > 0) note(`${plural(warnings, 'key')} marked with ! will behave differently`);
  for (const each of notes) note(each);
  if (isWritten) {
    print(`\n${to} is written\n`);
    note(`review it, then: mq-raft-${server} --config ${to}`);
  }
  return CLI_EXIT.ok;
}

function serverOf(path: string, { server }: ImportOptions): 'broker' | 'namesrv' {
  if (server === 'broker' || server === 'namesrv') return server;
  if (server !== undefined) {
    const what = `--server '${String(server)}' is neither broker nor namesrv`;
    throw new CliError({ exit: CLI_EXIT.usage, what, why: null, todo: null });
  }
  return /namesrv[^/]*$/i.test(path) ? 'namesrv' : 'broker';
}

/** A file of another kind parses as properties too, and would give a configuration of defaults. */
function requireKnownWord(path: string, { words }: Imported): void {
  if (words.some(({ verdict }) => verdict !== 'unknown')) return;
  const [first] = words;
  throw new CliError({
    exit: CLI_EXIT.refused,
    what: first === undefined ? `${path} has no settings` : `${path} has no setting of RocketMQ`,
    why:
      first === undefined
        ? null
        : printable(`line ${first.line}: ${first.word.slice(0, 64)}: ${first.says}`),
    todo: 'give a broker.conf, namesrv.conf or plain_acl.yml of RocketMQ',
  });
}

function importedBroker(
  path: string,
  properties: readonly Property[],
  options: ImportOptions,
): Imported {
  const { clusterId, groupId, members, dataDir: dataDirectory } = options;
  const nodeId = options.nodeId === undefined ? null : nodeIdOf(options.nodeId);
  try {
    return importBroker(properties, {
      nodeId,
      dataDirectory,
      ...(clusterId !== undefined && { clusterId }),
      ...(groupId !== undefined && { groupId }),
      ...(members !== undefined && { members }),
    });
  } catch (error) {
    if (error instanceof MembersNeeded) {
      throw new CliError({
        exit: CLI_EXIT.refused,
        what: 'config import: refused, nothing was written',
        why: printable(`${path} ${error.message}`),
        todo: "import every file of this broker name, the master's too, with the same --members n0=HOST:10912,n1=HOST:10912,... (a node's id is n and its brokerId, or --node-id). If the master runs already, add this machine with mq-raft member add",
      });
    }
    if (!(error instanceof NameNeeded)) throw error;
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: 'config import: refused, nothing was written',
      why: `${path}, ${error.message}, and a name here is ${NAME_FORM}`,
      todo: `choose one with --${error.key}, the same for all nodes`,
    });
  }
}

const NAME_FORM = '1 to 64 of A-Z a-z 0-9 _ -';

function parseName(option: string): (text: string) => string {
  return (text) => {
    if (nameSchema.safeParse(text).success) return text;
    throw usageError(`${option} '${text}' is not ${NAME_FORM}`);
  };
}

/**
 * Problems that would keep the server from starting: settings can be valid individually and conflict with each other.
 */
function startProblems(server: 'broker' | 'namesrv', to: string, text: string): readonly Problem[] {
  const sources = { flags: {}, variables: {}, file: parseConfigFile(to, text) };
  if (server === 'namesrv') {
    const settled = settle(NAMESRV_SETTINGS, sources);
    return settled.kind === 'refused' ? settled.problems : namesrvProblems(settled.values);
  }
  const settled = settle(BROKER_SETTINGS, sources);
  return settled.kind === 'refused' ? settled.problems : brokerProblems(settled.values);
}

function configText(from: string, server: string, settings: readonly ImportedSetting[]): string {
  const lines = settings.map(
    ({ key, value, from: words }) => `\n# ${words}\n${stringify({ [key]: value })}`,
  );
  return `# mq-raft-${server}, made from ${JSON.stringify(from)}
# Every key: mq-raft config explain KEY
${lines.join('')}`;
}

const HEADINGS: Readonly<Record<ImportedWord['verdict'], string>> = {
  taken: 'taken over',
  elsewhere: 'set elsewhere',
  pointless: 'not applicable',
  invalid: 'invalid value',
  unknown: 'not known',
};

function wordLines(words: readonly ImportedWord[], paint: Paint, columns: number): string[] {
  const at = Math.min(34, Math.max(...words.map(({ word }) => word.length)) + 6);
  return Object.entries(HEADINGS).flatMap(([verdict, heading]) => {
    const those = words.filter((each) => each.verdict === verdict);
    if (those.length === 0) return [];
    const lines = those.flatMap(({ word, says, isWarning }) => {
      const label = `${isWarning ? '!' : ' '} ${word}  `;
      // A long key gets a line of its own.
      if (label.length > at) return [label.trimEnd(), ...labelled('', says, at, columns)];
      return labelled(label, says, at, columns);
    });
    return [paint(heading, 'bold'), ...lines];
  });
}

function importAcl(
  invocation: Invocation,
  { path, source }: { readonly path: string; readonly source: string },
  target: ImportTarget,
): CliExit {
  const imported = importPlainAcl(source);
  if (imported.kind === 'refused')
    throw problemsError(CLI_EXIT.refused, `${path} is not valid`, imported.problems);
  const users = imported.users.map(({ name, secret, isSuper, rules }) => {
    return { name, secret, super: isSuper, rules: rules.map((rule) => ({ ...rule, sources: [] })) };
  });
  return writeUsers(invocation, path, { users, notes: imported.notes }, target);
}
