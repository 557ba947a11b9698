/** `mq-raft context list|use|add|remove`: clusters by name. */
import { resolve } from 'node:path';
import type { Command } from 'commander';
import { usageError } from '../invocation/cli-error.ts';
import {
  type Context,
  contextFields,
  contextNamed,
  putContext,
  readContexts,
  writeContexts,
} from '../invocation/contexts.ts';
import type { CredentialFlags } from '../invocation/credentials.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation, Run } from '../invocation/invocation.ts';
import { parseAddresses } from '../invocation/target.ts';
import { type TlsFlags, tlsOfFlags } from '../invocation/tls-choice.ts';
import { addNoun, type Verb } from '../invocation/verb.ts';
import { jsonLine } from '../output/json.ts';
import { cell, tableLines } from '../output/text.ts';

type Local = Pick<Invocation, 'environment' | 'output' | 'print'>;

const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;

const list: Verb = {
  name: 'list',
  short: null,
  description: 'list the contexts; the one in use has a star',
  help: 'Examples:\n  mq-raft context list',
  build: (command, run) =>
    void command.action((_options, self: Command) => run(self, async (each) => showList(each))),
};

const use: Verb = {
  name: 'use',
  short: null,
  description: 'set the default context',
  help: 'Examples:\n  mq-raft context use prod',
  build: (command, run) =>
    void command
      .argument('<name>', 'a context')
      .option('--dry-run', 'print the result, and do not save it')
      .action((name: string, _options, self: Command) =>
        run(self, async (invocation) => useContext(unlessDryRun(invocation, self), name)),
      ),
};

interface AddOptions {
  readonly protected?: true;
}

const add: Verb = {
  name: 'add',
  short: null,
  description: 'add or replace a context',
  help: `A command takes the first of these that is given: --endpoints, --namesrv,
--context, MQ_RAFT_ENDPOINTS, MQ_RAFT_NAMESRV, MQ_RAFT_CONTEXT, the local
cluster of this directory, the context in use.

Examples:
  mq-raft context add prod --namesrv mq1:9876,mq2:9876 --protected
  mq-raft context add lab --endpoints 10.0.0.1:10912,10.0.0.2:10912`,
  build: (command, run) =>
    void command
      .argument('<name>', 'a context')
      .option('--dry-run', 'print the result, and do not save it')
      .option('--protected', 'destructive commands need the typed name, even with --yes')
      .action((name: string, options: AddOptions, self: Command) =>
        run(self, async (invocation) =>
          addContext(unlessDryRun(invocation, self), name, options, self),
        ),
      ),
};

const remove: Verb = {
  name: 'remove',
  short: null,
  description: 'remove a context; the cluster is not affected',
  help: 'Examples:\n  mq-raft context remove lab',
  build: (command, run) =>
    void command
      .argument('<name>', 'a context')
      .option('--dry-run', 'print the result, and do not save it')
      .action((name: string, _options, self: Command) =>
        run(self, async (invocation) => removeContext(unlessDryRun(invocation, self), name)),
      ),
};

export function addContextCommand(program: Command, run: Run): readonly Command[] {
  const description = 'clusters by name, kept in ~/.config/mq-raft/contexts.json';
  return addNoun(program, { name: 'context', description, verbs: [list, use, add, remove] }, run);
}

/** With --dry-run the command runs as usual, except for the write. */
function unlessDryRun(invocation: Invocation, command: Command): Local {
  const { environment, note, output, print } = invocation;
  if (command.getOptionValue('dryRun') !== true) return invocation;
  const write = (path: string): void => note(`dry run: ${path} is not changed`);
  return { output, print, environment: { ...environment, files: { ...environment.files, write } } };
}

function showList({ environment, output, paint, print, note }: Invocation): CliExit {
  const { current, contexts } = readContexts(environment);
  if (output === 'json') {
    print(jsonLine({ kind: 'contextList', current, contexts: contexts.map(contextJson) }));
    return CLI_EXIT.ok;
  }
  if (contexts.length === 0) {
    note('no context yet; add one with: mq-raft context add prod --namesrv host:port,...');
    return CLI_EXIT.ok;
  }
  const columns = ['', 'context', 'by', 'addresses', ''].map((title) => ({
    title,
    align: 'left' as const,
  }));
  const rows = contexts.map(({ name, kind, addresses, isProtected, tls }) => [
    cell(name === current ? '*' : '', 'good'),
    cell(name, 'bold'),
    cell(kind === 'endpoints' ? 'endpoints' : 'name servers'),
    cell(addresses.join(',')),
    cell(
      [...(tls === null ? [] : ['TLS']), ...(isProtected ? ['protected'] : [])].join(', '),
      'accent',
    ),
  ]);
  print(`${tableLines(columns, rows, paint).join('\n')}\n`);
  return CLI_EXIT.ok;
}

function useContext({ environment, output, print }: Local, name: string): CliExit {
  const context = contextNamed(environment, name);
  writeContexts(environment, { ...readContexts(environment), current: name });
  const text = `using ${name}: ${context.addresses.join(',')}\n`;
  print(output === 'json' ? jsonLine({ kind: 'context', ...contextJson(context) }) : text);
  return CLI_EXIT.ok;
}

function addContext(
  { environment, output, print }: Local,
  name: string,
  options: AddOptions,
  command: Command,
): CliExit {
  if (!NAME.test(name))
    throw usageError(`'${name}' is not a valid context name`, 'for example prod');
  const context = { ...givenContext(name, command), isProtected: options.protected === true };
  const inUse = putContext(environment, context) ? ', in use' : '';
  const text = `context ${name}: ${context.addresses.join(',')}${inUse}\n`;
  print(output === 'json' ? jsonLine({ kind: 'context', ...contextJson(context) }) : text);
  return CLI_EXIT.ok;
}

function givenContext(name: string, command: Command): Omit<Context, 'isProtected'> {
  const options: TlsFlags &
    CredentialFlags & { readonly namesrv?: string; readonly endpoints?: string } =
    command.optsWithGlobals();
  const { namesrv, endpoints } = options;
  const tls = tlsOfFlags(options);
  const credentials = options.credentials === undefined ? null : resolve(options.credentials);
  const how = { tls, credentials };
  if (namesrv !== undefined && endpoints === undefined) {
    return { name, kind: 'nameServers', addresses: parseAddresses('--namesrv', namesrv), ...how };
  }
  if (endpoints !== undefined && namesrv === undefined) {
    return { name, kind: 'endpoints', addresses: parseAddresses('--endpoints', endpoints), ...how };
  }
  throw usageError('A context requires either --namesrv or --endpoints', 'give one of them');
}

function removeContext({ environment, output, print }: Local, name: string): CliExit {
  contextNamed(environment, name);
  const { current, contexts } = readContexts(environment);
  writeContexts(environment, {
    current: current === name ? null : current,
    contexts: contexts.filter((each) => each.name !== name),
  });
  const text = `context ${name} is removed\n`;
  print(output === 'json' ? jsonLine({ kind: 'contextRemoved', name }) : text);
  return CLI_EXIT.ok;
}

function contextJson(context: Context): object {
  return { name: context.name, ...contextFields(context) };
}
