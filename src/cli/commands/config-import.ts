/** `mq-raft config import`: a configuration file of RocketMQ becomes one of ours. */
import type { Command } from 'commander';
import { stringify } from 'yaml';
import {
  type ImportedSetting,
  type ImportedWord,
  importBroker,
  importNamesrv,
} from '../../config/rocketmq/import.ts';
import { decodeProperties, parseProperties } from '../../config/rocketmq/properties.ts';
import { CliError } from '../cli-error.ts';
import type { CliEnvironment } from '../environment.ts';
import { CLI_EXIT, type CliExit } from '../exit-codes.ts';
import type { Invocation } from '../invocation.ts';
import { jsonLine } from '../render/json.ts';
import { labelled } from '../render/log-words.ts';
import { type Paint, plural } from '../render/text.ts';
import type { Verb } from '../verb.ts';
import { nodeIdOf } from './member.ts';

/** A larger file is not a configuration. */
const FILE_SIZE_BYTES_MAX = 256 * 1024;
const FILE_MODE = 0o644;

interface ImportOptions {
  readonly server?: 'broker' | 'namesrv';
  readonly nodeId?: string;
  readonly dataDir: string;
  readonly out?: string;
  readonly dryRun?: true;
  readonly overwrite?: true;
}

export const configImportVerb: Verb = {
  name: 'import',
  short: null,
  description: 'make a configuration from a broker.conf or namesrv.conf of RocketMQ',
  help: `Reports how each key is translated. RocketMQ's own files are left alone.

Examples:
  mq-raft config import /opt/rocketmq/conf/broker.conf --dry-run
  mq-raft config import broker.conf --node-id n1 --out /etc/mq-raft/n1.yaml
  mq-raft config import namesrv.conf`,
  build: (command, run) =>
    void command
      .argument('<file>', 'Java properties')
      .option('--server <which>', 'broker or namesrv (default: by the name of the file)')
      .option('--node-id <name>', 'name of the node (default: dLegerSelfId, or n and brokerId)')
      .option('--data-dir <path>', 'where nodes keep their data', '/var/lib/mq-raft')
      .option('--out <file>', 'what is written (default: NODE.yaml or namesrv.yaml)')
      .option('--dry-run', 'print it instead')
      .option('--overwrite', 'replace an existing file')
      .action((path: string, options: ImportOptions, self: Command) =>
        run(self, async (invocation) => importFile(invocation, path, options)),
      ),
};

async function importFile(
  { environment, output, paint, print, note }: Invocation,
  path: string,
  options: ImportOptions,
): Promise<CliExit> {
  const properties = parseProperties(decodeProperties(await bytesOf(environment, path)));
  if (properties.length === 0) {
    const todo = 'give a broker.conf or namesrv.conf of RocketMQ';
    throw new CliError({ exit: CLI_EXIT.refused, what: `${path} says nothing`, why: null, todo });
  }
  const server = serverOf(path, options);
  const nodeId = options.nodeId === undefined ? null : nodeIdOf(options.nodeId);
  const imported =
    server === 'namesrv'
      ? importNamesrv(properties)
      : importBroker(properties, { nodeId, dataDirectory: options.dataDir });
  const name = imported.settings.find(({ key }) => key === 'node-id')?.value ?? 'namesrv';
  const to = options.out ?? `${String(name)}.yaml`;
  const text = configText(path, server, imported.settings);
  const isWritten = options.dryRun !== true;
  if (isWritten) write(environment, to, text, options);
  if (output === 'json') {
    print(jsonLine({ kind: 'configImport', server, path: to, isWritten, ...imported }));
    return CLI_EXIT.ok;
  }
  print(`${wordLines(imported.words, paint, environment.stdout.columns).join('\n')}\n`);
  if (!isWritten) print(`\n${text}`);
  const warnings = imported.words.filter(({ isWarning }) => isWarning).length;
  if (warnings > 0) note(`${plural(warnings, 'word')} marked with ! will not do what it did`);
  for (const each of imported.notes) note(each);
  if (isWritten) {
    print(`\n${to} is written\n`);
    note(`look at it, then: mq-raft-${server} --config ${to}`);
  }
  return CLI_EXIT.ok;
}

async function bytesOf({ input }: CliEnvironment, path: string): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  let sizeBytes = 0;
  for await (const part of input.open(path)) {
    parts.push(part);
    sizeBytes += part.length;
    if (sizeBytes <= FILE_SIZE_BYTES_MAX) continue;
    const what = `${path} is larger than a configuration: ${FILE_SIZE_BYTES_MAX} bytes at most`;
    throw new CliError({ exit: CLI_EXIT.refused, what, why: null, todo: null });
  }
  return Buffer.concat(parts);
}

function serverOf(path: string, { server }: ImportOptions): 'broker' | 'namesrv' {
  if (server === 'broker' || server === 'namesrv') return server;
  if (server !== undefined) {
    const what = `--server '${String(server)}' is neither broker nor namesrv`;
    throw new CliError({ exit: CLI_EXIT.usage, what, why: null, todo: null });
  }
  return /namesrv[^/]*$/i.test(path) ? 'namesrv' : 'broker';
}

function write({ files }: CliEnvironment, to: string, text: string, options: ImportOptions): void {
  if (files.read(to) !== null && options.overwrite !== true) {
    const todo = 'give another --out, or --overwrite';
    const what = 'config import: refused, nothing was written';
    throw new CliError({ exit: CLI_EXIT.refused, what, why: `${to} is there already`, todo });
  }
  files.write(to, text, FILE_MODE);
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
  elsewhere: 'has its equal elsewhere',
  pointless: 'has no meaning here',
  invalid: 'means nothing',
  unknown: 'not known',
};

function wordLines(words: readonly ImportedWord[], paint: Paint, columns: number): string[] {
  const at = Math.min(34, Math.max(...words.map(({ word }) => word.length)) + 6);
  return Object.entries(HEADINGS).flatMap(([verdict, heading]) => {
    const those = words.filter((each) => each.verdict === verdict);
    if (those.length === 0) return [];
    const lines = those.flatMap(({ word, says, isWarning }) => {
      const label = `${isWarning ? '!' : ' '} ${word}  `;
      // A longer word stands on a line of its own.
      if (label.length > at) return [label.trimEnd(), ...labelled('', says, at, columns)];
      return labelled(label, says, at, columns);
    });
    return [paint(heading, 'bold'), ...lines];
  });
}
