/**
 * The load processes of `mq-raft prove`: this program again, with one argument and a channel to its parent. A child
 * answers each order with a report, and ends when the channel closes.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { performance } from 'node:perf_hooks';
import { fileURLToPath } from 'node:url';
import { CliError } from '../../cli/invocation/cli-error.ts';
import type {
  CallCredentials,
  CliEnvironment,
  TlsChoice,
} from '../../cli/invocation/environment.ts';
import { CLI_EXIT } from '../../cli/invocation/exit-codes.ts';
import {
  Loader,
  type LoaderOrder,
  type LoaderPlan,
  type LoaderReport,
  type RemoteLoader,
} from '../../client/load/loader.ts';

const PROGRAM = fileURLToPath(new URL('../../bin/mq-raft.js', import.meta.url));

export const LOAD_PROCESS_ARGUMENT = '--load-process';

/** How the parent connects. It travels over the channel, because other users can see arguments. */
export interface Security {
  tls: TlsChoice | null;
  credentials: CallCredentials | null;
}

export function startLoadProcess(plan: LoaderPlan, security: Security): RemoteLoader {
  const child = fork(PROGRAM, [LOAD_PROCESS_ARGUMENT], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    serialization: 'advanced',
    // Ctrl-C reaches only the parent, which still needs the child's record.
    detached: true,
  });
  const waiting: { resolve(report: LoaderReport): void; reject(error: Error): void }[] = [];
  let failure: CliError | null = null;
  const ended = new Promise<void>((resolve) => {
    const onEnd = (why: string): void => {
      const what = 'prove: a load process has ended, and its record with it';
      failure ??= new CliError({ exit: CLI_EXIT.inconclusive, what, why, todo: null });
      for (const { reject } of waiting.splice(0)) reject(failure);
      resolve();
    };
    child.on('error', ({ message }) => onEnd(message));
    child.on('exit', (code, signal) => onEnd(signal ?? `exit code ${code}`));
  });
  child.on('message', (report: LoaderReport) => waiting.shift()?.resolve(report));
  child.send({ plan, security });
  return {
    ask: (order) =>
      new Promise((resolve, reject) => {
        if (failure !== null) throw failure;
        waiting.push({ resolve, reject });
        child.send(order);
      }),
    close: () => {
      child.kill('SIGKILL');
      return ended;
    },
  };
}

export async function runLoadProcess(environment: CliEnvironment): Promise<void> {
  let loader: Loader | null = null;
  let before = performance.eventLoopUtilization();
  const busyShare = (): number => {
    const { utilization } = performance.eventLoopUtilization(before);
    before = performance.eventLoopUtilization();
    return utilization || 0;
  };
  process.on('message', (message) => {
    if (loader !== null) return void process.send?.(loader.ask(message as LoaderOrder));
    const { plan, security } = message as { plan: LoaderPlan; security: Security };
    if (security.tls !== null) environment.connectWithTls(security.tls);
    if (security.credentials !== null) environment.signAs(security.credentials);
    const client = environment.openMessaging(plan);
    loader = new Loader(plan, { client, clock: environment.clock, busyShare });
  });
  await once(process, 'disconnect');
  process.exit();
}
