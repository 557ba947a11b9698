/** Runs the commands of the task pages in a shell, against a test cluster, and records what they print. */
import { equal, match } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { hostname } from 'node:os';
import { fileURLToPath } from 'node:url';
import { waitFor } from '../interop/helpers/test-cluster.ts';

const PROGRAM = fileURLToPath(new URL('../../src/bin/mq-raft.js', import.meta.url));

export class TaskShell {
  readonly blocks = new Map<string, string>();
  readonly #options: { readonly cwd: string; readonly env: NodeJS.ProcessEnv };

  constructor(cwd: string, nameServer: string) {
    this.#options = {
      cwd,
      env: { PATH: process.env['PATH'], XDG_CONFIG_HOME: cwd, MQ_RAFT_NAMESRV: nameServer },
    };
  }

  async run(
    words: string,
    wantExit = 0,
  ): Promise<{ readonly stdout: string; readonly stderr: string }> {
    const args = ['-c', `exec "$0" "$1" ${words}`, process.execPath, PROGRAM];
    const end = await new Promise<{ exit: unknown; stdout: string; stderr: string }>((resolve) => {
      execFile('sh', args, this.#options, (error, stdout, stderr) =>
        resolve({ exit: error === null ? 0 : error.code, stdout, stderr }),
      );
    });
    equal(end.exit, wantExit, `${words}\n${end.stdout}${end.stderr}`);
    return end;
  }

  async until(words: string, pattern: RegExp): Promise<void> {
    await waitFor(`${pattern} from ${words}`, async () =>
      pattern.exec((await this.run(words)).stdout),
    );
  }

  /** @returns the command's standard output, which must match */
  async expect(words: string, claim: RegExp): Promise<string> {
    const { stdout } = await this.run(words);
    match(stdout, claim);
    return stdout;
  }

  /** Appends the command and its standard output to a block. @param claim what the page says about the output */
  async show(block: string, words: string, claim: RegExp): Promise<void> {
    const stdout = await this.expect(words, claim);
    // Client ids start with the name of the machine.
    const text = `$ mq-raft ${words}\n${stdout.replaceAll(`${hostname()}@`, 'app@')}`.trimEnd();
    this.blocks.set(block, [this.blocks.get(block) ?? [], text].flat().join('\n'));
  }
}

/** The words of a page, without the ids, times, numbers and spacing that differ from run to run. */
export function wordsOf(page: string): readonly string[] {
  return page.replace(/\S*\d\S*( (ms|s|B|bytes|[KMGT]iB)\b\S*)?/g, '#').split(/\s+/);
}
