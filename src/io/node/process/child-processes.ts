/**
 * Runs servers as child processes. A child logs to a file, prints one line on standard output when it is ready, and
 * stops when its standard input closes, which happens when the parent dies.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readFileSync, statSync, truncateSync } from 'node:fs';
import { dirname } from 'node:path';

/** A larger log is truncated at the next start. */
export const LOG_SIZE_BYTES_MAX = 64 * 1024 * 1024;
const READY_LINE_LENGTH_MAX = 64 * 1024;

export interface ChildPlan {
  readonly name: string;
  /** A JavaScript file. */
  readonly script: string;
  readonly nodeFlags?: readonly string[];
  readonly args: readonly string[];
  readonly logPath: string;
  /** Default: the environment of this process. */
  readonly variables?: NodeJS.ProcessEnv;
}

export type ChildExit =
  | { readonly kind: 'code'; readonly code: number }
  | { readonly kind: 'signal'; readonly signal: NodeJS.Signals };

export interface Child {
  readonly name: string;
  readonly pid: number;
  readonly logPath: string;
  /** The child's first line of output; null if the child ended without one. */
  readonly readyLine: Promise<string | null>;
  readonly exited: Promise<ChildExit>;
  readonly isRunning: boolean;
  kill(signal: NodeJS.Signals): void;
  /** Whether this child keeps the parent process alive. Default: true. */
  hold(isHeld: boolean): void;
}

/** Rejects when the process cannot be started at all. */
export async function startChild(plan: ChildPlan): Promise<Child> {
  const log = openLog(plan.logPath);
  let child: ChildProcess;
  try {
    child = spawn(process.execPath, [...(plan.nodeFlags ?? []), plan.script, ...plan.args], {
      stdio: ['pipe', 'pipe', log],
      env: plan.variables,
      // The child gets its own process group, so that Ctrl-C reaches only the parent, which stops the children in order.
      detached: true,
    });
  } finally {
    closeSync(log);
  }
  const exited = exitOf(child);
  const readyLine = firstLineOf(child);
  await new Promise<void>((resolve, reject) => {
    child.once('spawn', resolve);
    child.once('error', reject);
  });
  // The pipe breaks if the child dies first. The child's exit reports that.
  child.stdin?.on('error', () => {});
  let isRunning = true;
  void exited.then(() => {
    isRunning = false;
  });
  return {
    name: plan.name,
    pid: child.pid ?? 0,
    logPath: plan.logPath,
    readyLine,
    exited,
    get isRunning() {
      return isRunning;
    },
    kill: (signal) => void child.kill(signal),
    hold: (isHeld) => {
      for (const part of [child, child.stdin, child.stdout]) setHeld(part, isHeld);
    },
  };
}

/** The pipes are sockets, although their types do not show it. */
function setHeld(part: object | null, isHeld: boolean): void {
  const change = isHeld ? 'ref' : 'unref';
  if (part !== null && change in part) (part as { ref(): void; unref(): void })[change]();
}

/** The end of a log, for the message that a child failed. */
export function logTail(logPath: string, lineCount: number): readonly string[] {
  return readFileSync(logPath, 'utf8').trimEnd().split('\n').slice(-lineCount);
}

function openLog(path: string): number {
  mkdirSync(dirname(path), { recursive: true });
  const sizeBytes = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  if (sizeBytes > LOG_SIZE_BYTES_MAX) truncateSync(path);
  return openSync(path, 'a');
}

function exitOf(child: ChildProcess): Promise<ChildExit> {
  return new Promise((resolve) => {
    child.once('exit', (code, signal) => {
      if (signal !== null) resolve({ kind: 'signal', signal });
      else resolve({ kind: 'code', code: code ?? -1 });
    });
  });
}

function firstLineOf(child: ChildProcess): Promise<string | null> {
  const { stdout } = child;
  if (stdout === null) return Promise.resolve(null);
  return new Promise((resolve) => {
    let text = '';
    stdout.setEncoding('utf8');
    // Later output is read as well, and dropped: a full pipe would stop the child.
    stdout.on('data', (part: string) => {
      if (text.length > READY_LINE_LENGTH_MAX) return;
      text += part;
      const end = text.indexOf('\n');
      if (end >= 0) resolve(text.slice(0, end));
    });
    stdout.once('close', () => resolve(null));
  });
}
