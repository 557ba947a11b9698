/** A Java program of a peer, from Maven Central, that lives as long as its owner. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { aWorkingDirectory } from '../../test/interop/dev-process.ts';
import type { JavaLibraries } from '../../test/interop/foreign-programs.ts';
import type { Owner } from '../../test/interop/owner.ts';
import { isOpen } from '../../test/interop/rocketmq-process.ts';
import { waitFor } from '../../test/interop/test-cluster.ts';

export const HOST = '127.0.0.1';
const HEAP = ['-Xms1g', '-Xmx1g'];
const START_TIMEOUT_MS = 120_000;
const KEPT_OUTPUT_LENGTH = 2_000;

export class JavaProcess {
  readonly child: ChildProcessWithoutNullStreams;
  readonly exited: Promise<unknown>;
  readonly #main: string;
  #output = '';

  constructor(owner: Owner, libraries: JavaLibraries, main: string, args: readonly string[]) {
    const home = aWorkingDirectory(owner);
    const options = [...HEAP, `-Duser.home=${home}`, '-cp', libraries.classPath];
    const env = { ROCKETMQ_HOME: home, RMQ_PROXY_HOME: home, LD_PRELOAD: libraries.preload };
    this.#main = main;
    this.child = spawn('java', [...options, main, ...args], {
      cwd: home,
      env: { PATH: process.env['PATH'], ...env },
    });
    this.exited = once(this.child, 'exit');
    for (const stream of [this.child.stdout, this.child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        this.#output = `${this.#output}${text}`.slice(-KEPT_OUTPUT_LENGTH);
      });
    }
    owner.after(async () => {
      this.child.kill('SIGKILL');
      await this.exited;
    });
  }

  get pid(): number {
    return this.child.pid!; // `exited` rejects if it did not start
  }

  failure(): Error {
    return new Error(`${this.#main} has ended. It wrote:\n${this.#output}`);
  }

  async listening(port: number): Promise<this> {
    const isUp = async () => this.child.exitCode !== null || (await isOpen(port)) || null;
    await waitFor(this.#main, isUp, START_TIMEOUT_MS);
    if (this.child.exitCode !== null) throw this.failure();
    return this;
  }
}

/** @returns the path of the file */
export function writeProperties(directory: string, values: Record<string, unknown>): string {
  const path = join(directory, 'server.properties');
  const lines = Object.entries(values).map(([name, value]) => `${name}=${value}\n`);
  writeFileSync(path, lines.join(''));
  return path;
}
