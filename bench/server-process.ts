/** Runs one of the small servers of this folder. Each prints its port, and ends when its input does. */
import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';

export async function withServer<Result>(
  name: string,
  args: readonly string[],
  use: (port: number) => Promise<Result>,
): Promise<Result> {
  const script = fileURLToPath(new URL(`./${name}.js`, import.meta.url));
  const child = spawn(process.execPath, [script, ...args], { stdio: ['pipe', 'pipe', 'inherit'] });
  const exited = new Promise<void>((resolve) => child.once('exit', () => resolve()));
  try {
    const port = await new Promise<number>((resolve, reject) => {
      child.stdout.once('data', (text) => resolve(Number(text)));
      child.once('error', reject);
      child.once('exit', () => reject(new Error(`${name} did not start`)));
    });
    return await use(port);
  } finally {
    child.stdin.end();
    await exited;
  }
}
