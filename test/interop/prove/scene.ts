/** `mq-raft prove` as a user runs it, and machines that its commands can break. */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { CommandProcess } from '../helpers/dev-process.ts';
import type { Owner } from '../helpers/owner.ts';

const RUN_TIMEOUT_MS = 200_000;
/** Sends a second. RocketMQ's consumers fall behind at a higher rate, on two cores that its five JVMs share. */
export const RATE = '100';
const FETCH = 'fetch(process.argv[1]).then((answer) => process.exit(answer.ok ? 0 : 1))';

export interface ProveJson {
  readonly verdict: string;
  readonly reasons: readonly string[];
  readonly processCount: number;
  readonly messages: Readonly<Record<'acknowledged' | 'aborted', number>>;
  readonly findings: Readonly<Record<'lost' | 'redelivered', number | null>>;
  readonly faults: readonly { name: string; targets: string[]; doubt: string | null }[];
  readonly audits: readonly { name: string; outcome: string }[];
}

export function startProve(owner: Owner, cwd: string, args: readonly string[]): CommandProcess {
  const words = ['prove', '-o', 'json', ...args];
  return new CommandProcess(owner, cwd, words, undefined, { XDG_CONFIG_HOME: cwd });
}

/** `said` is for the messages of assertions. */
export async function resultOf(command: CommandProcess, timeoutMs = RUN_TIMEOUT_MS) {
  const { code, stderr, stdout } = await command.end(timeoutMs);
  if (stdout === '') throw new Error(`prove ended with ${code} and no result: ${stderr}`);
  return { code, said: stderr + stdout, json: JSON.parse(stdout) as ProveJson };
}

export type Switches = Readonly<Record<string, (node: string) => Promise<unknown>>>;

/** Writes a file of commands, each of which calls the switch of its name in this process. @returns the arguments that select it */
export async function commandsFor(
  owner: Owner,
  cwd: string,
  switches: Switches,
  machines: readonly string[] = [],
): Promise<readonly string[]> {
  const server = createServer(({ url = '' }, response) => {
    const [, name = '', node = ''] = url.split('/');
    switches[name]!(node).then(
      () => response.end(),
      (error: unknown) => {
        console.error(error);
        response.writeHead(500).end();
      },
    );
  }).listen(0, '127.0.0.1');
  owner.after(async () => void server.close().closeAllConnections());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const commands = Object.keys(switches).map((name) => [
    name,
    [process.execPath, '-e', FETCH, `http://127.0.0.1:${port}/${name}/{node}`],
  ]);
  const file = { machines, ...Object.fromEntries(commands) };
  writeFileSync(join(cwd, 'machines.yaml'), JSON.stringify(file));
  return ['--commands', 'machines.yaml', '--yes'];
}

/** The nodes' commands arrive one by one. This runs `work` once, when the last has come. */
export function together(count: number, work: () => Promise<unknown>): () => Promise<unknown> {
  let arrivedCount = 0;
  let start = (): void => {};
  const done = new Promise<void>((resolve) => {
    start = resolve;
  }).then(work);
  return () => {
    if (++arrivedCount === count) start();
    return done;
  };
}
