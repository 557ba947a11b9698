/** Another process that locks directories and releases them as it is told, to be killed or stopped. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { inTime } from './deadline.ts';
import type { Owner } from './owner.ts';

/** Those of this build; the released program has the same ones. */
export const LOCK_MODULE = fileURLToPath(
  new URL('../../../src/io/node/lock/disk-lock.js', import.meta.url),
);

/** Commands are lines on standard input, answers lines on standard output. */
const SCRIPT = `
  import { createInterface } from 'node:readline';
  const { lockDirectory } = await import(process.argv[1]);
  let lock = null;
  console.log('ready');
  for await (const line of createInterface({ input: process.stdin })) {
    if (line === '') {
      await lock?.release();
      lock = null;
      console.log('released');
      continue;
    }
    try {
      lock = await lockDirectory(line);
      console.log('locked');
    } catch (error) {
      console.log(error.reason + ': ' + error.message);
    }
  }`;

export interface LockerOptions {
  readonly module?: string;
  /** What starts the process: a command and its options. */
  readonly launcher?: readonly string[];
}

export class Locker {
  readonly #child: ChildProcess;
  readonly #lines: AsyncIterator<string>;

  private constructor(child: ChildProcess) {
    this.#child = child;
    this.#lines = linesOf(child);
  }

  static async start(owner: Owner, options: LockerOptions = {}): Promise<Locker> {
    const { module = LOCK_MODULE, launcher = [] } = options;
    const node = [process.execPath, '--input-type=module', '-e', SCRIPT, module];
    const [command = '', ...args] = [...launcher, ...node];
    const child = spawn(command, args, { stdio: ['pipe', 'pipe', 'inherit'] });
    const locker = new Locker(child);
    owner.after(() => locker.kill());
    await locker.#answer('a process to start');
    return locker;
  }

  /** @returns `locked`, or why not */
  lock(directory: string): Promise<string> {
    this.#child.stdin?.write(`${directory}\n`);
    return this.#answer(`a lock on ${directory}`);
  }

  release(): Promise<string> {
    this.#child.stdin?.write('\n');
    return this.#answer('a lock to be released');
  }

  /** To the process itself, not to what has started it. */
  signal(signal: 'SIGSTOP' | 'SIGCONT'): void {
    const pid = this.#child.pid!; // it has answered
    const started = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
    process.kill(started === '' ? pid : Number(started), signal);
  }

  async kill(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const exit = once(this.#child, 'exit');
    this.#child.kill('SIGKILL');
    await exit;
  }

  async #answer(what: string): Promise<string> {
    const { value } = await inTime(what, this.#lines.next());
    return String(value);
  }
}

async function* linesOf(child: ChildProcess): AsyncGenerator<string> {
  let text = '';
  for await (const chunk of child.stdout ?? []) {
    text += chunk;
    const lines = text.split('\n');
    text = lines.pop() ?? '';
    yield* lines;
  }
}
