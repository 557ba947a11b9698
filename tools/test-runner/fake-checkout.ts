/** A small checkout for the tests of the runner. Its `npm` scripts only note their arguments, except for those of the runner. */
import { equal } from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join, resolve } from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { OLDEST_NODE, RECOMMENDED_NODE } from './tiers.ts';

export const PASSES = "test('passes', () => {});";
export const FAILS = "test('fails', () => { throw new Error('planted'); });";
/** Starts a process that stands for a broker, and never ends. `brokerOf` waits for that process. */
export const STARTS_BROKER = `import { spawn } from 'node:child_process';
  const broker = "require('net').connect('dist/socket'); setInterval(() => {}, 1000)";
  test('runs', () => new Promise(() => spawn(process.execPath, ['-e', broker], { stdio: 'ignore' })));`;

const TOOLS = fileURLToPath(new URL('..', import.meta.url));
/** A script fails while dist/fails holds a part of its command line. */
const NPM = `#!/bin/sh
line="npm $*"
script="$2"
if [ $# -ge 3 ]; then shift 3; else shift $#; fi
case "$script" in
  test:only) exec node "${TOOLS}test-runner/main.js" "$@";;
  gate|search) exec node "${TOOLS}test-runner/landing.js" "$script" "$@";;
  release-check) exec node "${TOOLS}release-check/main.js" "$@";;
esac
echo "$line" >>dist/ran
if echo "$line" | grep -qFf dist/fails; then echo "planted in $line"; exit 1; fi
`;
const HEAD = "import fs from 'node:fs';\nimport { suite, test } from 'node:test';\n";

/** A test that passes, and notes its name, its extent and the version of Node.js that was chosen for it. */
export function notes(name: string): string {
  return `const node = /node-(\\d+)\\/node_modules/.exec(process.env.PATH.split(':')[0])?.[1] ?? 'own';
    fs.appendFileSync('dist/ran', \`${name} \${process.env.MQ_RAFT_TEST_EXTENT} \${node}\\n\`);
    ${PASSES}`;
}

/** @param files by path without `.test.ts`: the code of the test */
export function aCheckout(t: TestContext, files: Readonly<Record<string, string>>) {
  const cwd = mkdtempSync(join(tmpdir(), 'mq-raft-runner-'));
  t.after(() => rmSync(cwd, { recursive: true }));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text, { mode: 0o755 });
  };
  const link = (path: string, target: string): void => {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    symlinkSync(target, join(cwd, path));
  };
  const read = (path: string) => readFileSync(join(cwd, path), 'utf8');
  const writeTest = (name: string, code: string): void => {
    write(`${name}.test.ts`, code);
    write(`dist/${name}.test.js`, `${HEAD}${code}\n`);
  };
  write('package.json', '{ "type": "module" }');
  write('.gitignore', 'dist\nnode_modules\nrelease-check\n');
  write('tools/test-runner/durations.json', '{}');
  write('dist/bin/npm', NPM);
  write('dist/fails', 'no such line');
  for (const path of ['dist/test/extent.js', 'dist/ran']) write(path, '');
  link('dist/bin/node', process.execPath);
  link('node_modules/fast-check', resolve('node_modules/fast-check'));
  for (const version of [RECOMMENDED_NODE, OLDEST_NODE])
    link(
      `dist/mq-raft-interop/toolchains/node-${version}/node_modules/.bin/node`,
      process.execPath,
    );
  for (const [name, code] of Object.entries(files)) writeTest(name, code);
  const env: NodeJS.ProcessEnv = {
    PATH: [join(cwd, 'dist/bin'), process.env['PATH']].join(delimiter),
    XDG_CACHE_HOME: join(cwd, 'dist'),
    TMPDIR: join(cwd, 'dist'),
  };
  const shell = (line: string) => {
    const { status, stdout, stderr } = spawnSync('sh', ['-c', line], {
      cwd,
      env,
      encoding: 'utf8',
    });
    const closing = stdout.split(/^(?:\d+ test files: |The \w+ took ).*\n/m).at(-1) ?? '';
    const lines = closing.trimEnd().split('\n');
    const failures = lines.filter((text) => text.startsWith('  '));
    const closingLines = lines.filter((text) => !failures.includes(text));
    return { status, stdout, stderr, closingLines, failures };
  };
  return {
    write,
    writeTest,
    read,
    shell,
    /** @returns what the tests and scripts have noted since the last call, sorted */
    ran(): readonly string[] {
      const lines = read('dist/ran').split('\n').slice(0, -1).sort();
      write('dist/ran', '');
      return lines;
    },
    /** @returns the commit */
    commit(): string {
      const author = '-c user.name=test -c user.email=test@example.invalid';
      const commit = `git ${author} commit -q --allow-empty --no-gpg-sign --message=test`;
      const { status, stdout } = shell(
        `git init -q && git add -A && ${commit} && git rev-parse HEAD`,
      );
      equal(status, 0);
      return stdout.trim();
    },
    inCi(minutesSinceStart = 0): void {
      write('dist/record', `${Math.floor(Date.now() / 1_000) - 60 * minutesSinceStart}\n`);
      env['MQ_RAFT_CI_RECORD'] = join(cwd, 'dist/record');
    },
    run(...args: readonly string[]) {
      const result = shell(`npm run test:only -- ${args.join(' ')}`);
      equal(result.stderr, '');
      return result;
    },
    /** Starts the line, and waits for the broker of `STARTS_BROKER`. */
    async brokerOf(line: string) {
      const server = createServer().listen(join(cwd, 'dist/socket'));
      await once(server, 'listening');
      const child = spawn('sh', ['-c', `exec ${line}`], { cwd, env, stdio: 'ignore' });
      const exited = once(child, 'exit');
      const [socket] = (await once(server, 'connection')) as [Socket];
      server.close();
      return { child, exited, brokerEnded: once(socket.resume(), 'close') };
    },
  };
}
