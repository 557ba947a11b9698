/** The package as npm builds and installs it (docs/install.md), used on each supported version of Node. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { aBasePort, aWorkingDirectory, CommandProcess } from './dev-process.ts';
import { type Owner, owning } from './owner.ts';

const NODE_VERSIONS = ['20.19', '22', '24', '26'];
/** Two builds, seven installations and sixteen clusters. */
const TIMEOUT_MS = 840_000;
const PROGRAMS = ['mq-raft', 'broker', 'namesrv'].map((name) => `dist/src/bin/${name}.js`);
const TYPES = ['library', 'testing'].map((name) => `dist/src/bin/${name}.d.ts`);
const NOTICES = 'dist/src/bundles/THIRD-PARTY-NOTICES.txt';
const TEST_PATTERN = /test(?!ing\.)|fixture|memory-(disk|cluster|gateway)/;

async function outputOf(cwd: string, program: string, ...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd, timeout: TIMEOUT_MS })).stdout;
}

/** Holds only the Dockerfile's build context, which shows that the image has all it needs. */
async function makeRepository(path: string): Promise<void> {
  const context = readFileSync('deploy/Dockerfile.dockerignore', 'utf8').match(/(?<=^!).+/gm) ?? [];
  for (const name of [...context, '.gitignore'])
    cpSync(name, join(path, name), { recursive: true });
  const author = ['-c', 'user.name=test', '-c', 'user.email=test@example.invalid'];
  await outputOf(path, 'git', 'init', '--quiet');
  await outputOf(path, 'git', 'add', '.');
  await outputOf(path, 'git', ...author, 'commit', '--quiet', '--no-gpg-sign', '--message=test');
  await outputOf(path, 'git', 'clean', '-dfxq');
}

/** @returns the path of the tarball */
async function pack(repository: string): Promise<string> {
  const [{ filename, files }] = JSON.parse(await outputOf(repository, 'npm', 'pack', '--json')) as [
    { readonly filename: string; readonly files: readonly { readonly path: string }[] },
  ];
  const paths = files.map(({ path }) => path);
  for (const path of [...PROGRAMS, ...TYPES, 'LICENSE', NOTICES]) ok(paths.includes(path), path);
  deepEqual(
    paths.filter((path) => path.startsWith('dist') && TEST_PATTERN.test(path)),
    [],
  );
  return join(repository, filename);
}

async function aProject(path: string, ...packages: readonly string[]): Promise<string> {
  mkdirSync(path);
  writeFileSync(join(path, 'package.json'), '{ "private": true }\n');
  await outputOf(path, 'npm', 'install', '--no-audit', ...packages);
  return path;
}

/** Cluster, send, consume, and both library examples. */
async function usePackage(owner: Owner, project: string, nodeBin: string): Promise<void> {
  const cwd = aWorkingDirectory(owner);
  const path = [nodeBin, join(project, 'node_modules/.bin'), process.env['PATH']].join(':');
  const start = (...args: readonly string[]) =>
    new CommandProcess(owner, cwd, args, ['env', '-i', `PATH=${path}`, `HOME=${cwd}`]);
  const run = async (...args: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await start(...args).end();
    equal(code, 0, `${args.join(' ')}: ${stdout}${stderr}`);
    return stdout;
  };
  const port = await aBasePort();
  // The two name servers come first.
  const endpoint = `127.0.0.1:${port + 2}`;
  const example = (name: string): string => {
    const text = readFileSync(join('docs/examples/node', name), 'utf8');
    writeFileSync(join(project, name), text.replace('127.0.0.1:8081', endpoint));
    return join(project, name);
  };

  const dev = start('mq-raft', 'dev', '--nodes', '1', '--base-port', String(port));
  match(
    await dev.written('stdout', /Press Ctrl-C/),
    /^ {2}npx --no-install mq-raft topic create orders$/m,
  );
  await run('mq-raft', 'send', 'greetings', 'hello');
  match(await run('mq-raft', 'consume', 'greetings', '--group', 'demo', '--max', '1'), /hello/);
  const client = start('node', example('own-client.mjs'));
  await client.written('stdout', /^A-3 shipped$/m);
  client.kill('SIGTERM');
  dev.kill('SIGTERM');
  equal((await dev.end()).code, 0);
  await run('node', example('in-your-tests.mjs'));
}

const isRegistryReached =
  spawnSync('npm', ['view', 'pino', 'version', '--fetch-retries=0']).status === 0;
const skip = isRegistryReached ? false : 'npm does not reach its registry';

test('the package installs and works', { skip }, async (t) => {
  await owning(async (owner) => {
    const folder = aWorkingDirectory(owner);
    const repository = join(folder, 'repository');
    await makeRepository(repository);
    const tarball = await pack(repository);
    const client = 'rocketmq-client-nodejs';
    const projects = {
      'a tarball': await aProject(join(folder, 'tarball'), tarball, client),
      'a git URL': await aProject(join(folder, 'git'), `git+file://${repository}`, client),
    };

    await t.test('globally', async () => {
      const prefix = join(folder, 'global');
      await outputOf(folder, 'npm', 'install', '--global', '--prefix', prefix, tarball);
      for (const name of ['mq-raft', 'mq-raft-broker', 'mq-raft-namesrv']) {
        match(await outputOf(folder, join(prefix, 'bin', name), '--help'), /^Usage: mq-raft/);
      }
    });

    for (const version of NODE_VERSIONS) {
      const bin = join(
        await aProject(join(folder, version), `node@${version}`),
        'node_modules/.bin',
      );
      const found = (await outputOf(folder, join(bin, 'node'), '--version')).trim();
      ok(found.startsWith(`v${version}.`), found);
      for (const [source, project] of Object.entries(projects)) {
        await t.test(`from ${source}, on Node ${found}`, () =>
          owning((user) => usePackage(user, project, bin)),
        );
      }
    }
  }, TIMEOUT_MS);
});
