/** The tutorial's programs compile, and its commands print what the page shows. UPDATE=1 rewrites the output. */
import { equal, ok } from 'node:assert/strict';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { onNode } from '../../../tools/test-runner/toolchains.ts';
import { blocksRunBy, localShell, pageTests, type Shell } from '../../docs/run-blocks.ts';
import {
  aBasePort,
  aWorkingDirectory,
  CommandProcess,
  DevProcess,
} from '../helpers/dev-process.ts';
import type { Owner } from '../helpers/owner.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const PAGE = 'docs/tutorial.md';
const PROGRAM = /^```ts\n(\/\/ (\S+)\n.*?)^```$/gms;
const ENDPOINTS = '127.0.0.1:8081;127.0.0.1:8082;127.0.0.1:8083';
/** An entry that was on its way from the killed leader comes again after a minute. */
const BOOKING_TIMEOUT_MS = 120_000;

/** A reader types more slowly than the consumer books. These lines wait until it has acknowledged so many entries. */
const BOOKED_BEFORE: Readonly<Record<string, number>> = {
  'grep . *.account': 4,
  'mq-raft dlq list books': 6,
  'cat eve.account': 8,
  'cat bob.account': 10,
};

/** Without the ids, times and spacing that differ from run to run. */
const stable = (text: string) =>
  text.replaceAll(/\b[0-9A-F]{32,}\b|\d{4}-\d\d-\d\d [\d:]{8}/g, '#').replaceAll(/ +/g, ' ');

/** The reader's folder, with the packages installed and the programs saved. */
function writeProject(cwd: string, endpoints: string): void {
  mkdirSync(join(cwd, 'node_modules'));
  symlinkSync(resolve('.'), join(cwd, 'node_modules/mq-raft'));
  for (const name of ['zod', '@types'])
    symlinkSync(resolve('node_modules', name), join(cwd, 'node_modules', name));
  const compilerOptions = {
    strict: true,
    noEmit: true,
    skipLibCheck: true,
    erasableSyntaxOnly: true,
    allowImportingTsExtensions: true,
    module: 'nodenext',
    types: ['node'],
    // Only the packed package has declarations.
    paths: { 'mq-raft': [resolve('src/bin/library.ts')] },
  };
  writeFileSync(join(cwd, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  writeFileSync(join(cwd, 'package.json'), JSON.stringify({ type: 'module' }));
  const page = readFileSync(PAGE, 'utf8');
  ok(page.includes(ENDPOINTS));
  for (const [, text = '', name = ''] of page.matchAll(PROGRAM))
    writeFileSync(join(cwd, name), text.replace(ENDPOINTS, endpoints));
}

/** One terminal of the reader: it keeps variables and background jobs. */
function aTerminal(owner: Owner, cwd: string, leaderPid: number): Shell {
  const variables: NodeJS.ProcessEnv = { LEADER_PID: String(leaderPid) };
  const shell: Shell = (line, exit) => localShell(owner, cwd, variables)(line, exit);
  const runsTypeScript = Boolean(Reflect.get(process.features, 'typescript'));
  const node = runsTypeScript ? undefined : onNode('26').otherNode?.path;
  return async (typed, exit) => {
    const line = typed.replace(/^node /, `exec ${node ?? process.execPath} `);
    const [, name, value] = /^(\w+)=(.*)/.exec(line) ?? [];
    if (name !== undefined) variables[name] = await shell(`printf %s ${value}`);
    else if (line.endsWith('&')) new CommandProcess(owner, cwd, [line.slice(0, -1)], ['sh', '-c']);
    // Standard error has progress lines, which depend on timing.
    else return shell(`(${line}) 2>errors || { cat errors; false; }`, exit);
    return '';
  };
}

async function untilBooked(terminal: Shell, line: string): Promise<void> {
  const count = BOOKED_BEFORE[line];
  if (count === undefined) return;
  const isBooked = async () => {
    const { groups } = JSON.parse(await terminal('mq-raft account ledger -o json'));
    return groups[0]?.acknowledged === count || null;
  };
  await waitFor(`${count} booked entries`, isBooked, BOOKING_TIMEOUT_MS);
  if (line.includes('dlq'))
    await waitFor('the dead letter', async () => /ledger\/\d/.exec(await terminal(line)));
}

pageTests(import.meta.url)(PAGE, null, async (owner, runNext) => {
  const cwd = aWorkingDirectory(owner);
  const dev = await DevProcess.start(owner, cwd, '--base-port', String(await aBasePort()));
  writeProject(cwd, dev.line.nodes.map(({ grpc }) => grpc).join(';'));
  const terminal = aTerminal(owner, cwd, dev.leader.pid);
  await terminal(`node ${resolve('node_modules/typescript/bin/tsc')}`);

  const shown = () => blocksRunBy(import.meta.url, PAGE).map(({ body }) => body);
  for (const at of shown().keys()) {
    const printed = await runNext(async (line, exit) => {
      await untilBooked(terminal, line);
      return terminal(line, exit);
    });
    equal(stable(printed), stable(shown()[at] ?? ''));
  }
});
