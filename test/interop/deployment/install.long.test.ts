/** The package as npm builds and installs it (docs/install.md), used on each supported version of Node. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { execFile, spawnSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import {
  aBasePort,
  aWorkingDirectory,
  CommandProcess,
  handleGuardOption,
  jsonLines,
} from '../helpers/dev-process.ts';
import { type Owner, owning } from '../helpers/owner.ts';
import { reservePorts } from '../helpers/port-block.ts';
import { waitFor } from '../helpers/test-cluster.ts';

const NODE_VERSIONS = ['20.19', '22', '24', '26'];
/** Three builds, seven installations and twenty clusters. */
const TIMEOUT_MS = 840_000;
const PROGRAMS = ['mq-raft', 'broker', 'namesrv'].map((name) => `dist/src/bin/${name}.js`);
const TYPES = ['library', 'testing'].map((name) => `dist/src/bin/${name}.d.ts`);
const NOTICES = 'dist/src/bundles/THIRD-PARTY-NOTICES.txt';
const BILL = 'dist/src/bundles/bom.cdx.json';
const TEST_PATTERN = /(?<!la)test(?!ing\.)|fixture|memory-(disk|cluster|gateway)/;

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
  for (const path of [...PROGRAMS, ...TYPES, 'LICENSE', NOTICES, BILL])
    ok(paths.includes(path), path);
  deepEqual(
    paths.filter((path) => path.startsWith('dist') && TEST_PATTERN.test(path)),
    [],
  );
  return join(repository, filename);
}

/** @returns the path of one tarball, which has the bytes of the other */
async function packTwice(repository: string, clone: string): Promise<string> {
  await outputOf(repository, 'git', 'clone', '--quiet', '.', clone);
  const tarballs = await allEnded([pack(repository), pack(clone)]);
  const [first, second] = tarballs.map((path) => hash('sha256', readFileSync(path)));
  equal(first, second, 'two clones give the same package');
  return tarballs[0]!;
}

async function aProject(path: string, ...packages: readonly string[]): Promise<string> {
  mkdirSync(path);
  writeFileSync(join(path, 'package.json'), '{ "private": true }\n');
  await outputOf(path, 'npm', 'install', '--no-audit', ...packages);
  return path;
}

interface Installation {
  readonly source: string;
  /** The folder of the programs. */
  readonly bin: string;
  /** Where the library can be imported; null for a global installation. */
  readonly project: string | null;
}

/** Runs commands in an empty directory, with no variables but the path and the home. */
class Shell {
  readonly #owner: Owner;
  readonly #cwd: string;
  readonly #path: string;

  constructor(owner: Owner, bins: readonly string[]) {
    this.#owner = owner;
    this.#cwd = aWorkingDirectory(owner);
    this.#path = [...bins, process.env['PATH']].join(':');
  }

  start(...args: readonly string[]): CommandProcess {
    const launcher = ['env', '-i', `PATH=${this.#path}`, `HOME=${this.#cwd}`] as const;
    return new CommandProcess(this.#owner, this.#cwd, args, launcher);
  }

  async run(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await this.start(...args).end();
    equal(code, 0, `${args.join(' ')}: ${stdout}${stderr}`);
    return stdout;
  }
}

async function stopInOrder(server: CommandProcess): Promise<void> {
  server.kill('SIGTERM');
  const { code, stderr } = await server.end();
  equal(code, 0, stderr);
}

/** Cluster, send, consume; then both library examples in a project, or else a node that joins. */
async function usePackage(shell: Shell, { project }: Installation): Promise<void> {
  const port = await aBasePort();
  // The two name servers come first, then the ports of the node.
  const [grpc, raft] = [`127.0.0.1:${port + 2}`, `127.0.0.1:${port + 3}`];
  const dev = shell.start('mq-raft', 'dev', '--nodes', '1', '--base-port', String(port));
  const program = project === null ? 'mq-raft' : 'npx --no-install mq-raft';
  match(
    await dev.written('stdout', /Press Ctrl-C/),
    new RegExp(`^ {2}${program} topic create orders$`, 'm'),
  );
  await shell.run('mq-raft', 'send', 'greetings', 'hello');
  match(
    await shell.run('mq-raft', 'consume', 'greetings', '--group', 'demo', '--max', '1'),
    /hello/,
  );
  if (project === null) await joinAndRestart(shell, raft);
  else await runExamples(shell, project, grpc);
  await stopInOrder(dev);
}

async function runExamples(shell: Shell, project: string, endpoint: string): Promise<void> {
  const example = (name: string): string => {
    const text = readFileSync(join('docs/examples/node', name), 'utf8');
    writeFileSync(join(project, name), text.replace('127.0.0.1:8081', endpoint));
    return join(project, name);
  };
  const client = shell.start('node', example('own-client.mjs'));
  await client.written('stdout', /^A-3 shipped$/m);
  client.kill('SIGTERM');
  await shell.run('node', example('in-your-tests.mjs'));
}

async function joinAndRestart(shell: Shell, member: string): Promise<void> {
  const [grpc, raft, http, , , remoting] = (await reservePorts(6)).map((at) => `127.0.0.1:${at}`);
  const add = ['member', 'add', 'n2', '--addr', raft!, '--yes', '-o', 'json'];
  const { ticket } = jsonLines<{ ticket: { token: string } }>(
    await shell.run('mq-raft', ...add),
  ).at(-1)!;
  const broker = [
    ...[`NODE_OPTIONS=${handleGuardOption()}`, 'mq-raft-broker', '--node-id', 'n2', '--dir', 'n2'],
    ...['--grpc', grpc!, '--raft', raft!, '--http', http!, '--remoting', remoting!],
  ];
  for (const args of [['--join', member, '--token', ticket.token], []]) {
    const node = shell.start(...broker, ...args);
    await node.written('stdout', /"event":"ready"/);
    await shell.run('mq-raft', 'send', 'greetings', 'again');
    await waitFor('n2 to catch up', async () => {
      ok(node.isRunning, node.stderr);
      return (await shell.start('mq-raft', 'catchup', 'n2').end()).code === 0 || null;
    });
    await stopInOrder(node);
  }
}

async function installEveryWay(folder: string): Promise<readonly Installation[]> {
  const repository = join(folder, 'repository');
  await makeRepository(repository);
  const inProject = async (source: string, name: string, spec: string): Promise<Installation> => {
    const project = await aProject(join(folder, name), spec, 'rocketmq-client-nodejs');
    return { source, project, bin: join(project, 'node_modules/.bin') };
  };
  const globally = async (tarball: string): Promise<Installation> => {
    const bin = join(folder, 'global/bin');
    await outputOf(folder, 'npm', 'install', '--global', '--prefix', dirname(bin), tarball);
    for (const name of ['mq-raft', 'mq-raft-broker', 'mq-raft-namesrv']) {
      match(await outputOf(folder, join(bin, name), '--help'), /^Usage: mq-raft/);
    }
    return { source: 'globally', project: null, bin };
  };
  // npm builds the git URL in a clone of its own, so the builds run side by side.
  const packed = packTwice(repository, join(folder, 'another', 'clone'));
  return allEnded([
    packed.then((tarball) => inProject('from a tarball', 'tarball', tarball)),
    inProject('from a git URL', 'git', `git+file://${repository}`),
    packed.then(globally),
  ]);
}

/** @returns the folder that holds `node` */
async function installNode(folder: string, version: string): Promise<string> {
  return join(await aProject(join(folder, version), `node@${version}`), 'node_modules/.bin');
}

/** Unlike `Promise.all`, it leaves no npm running in a folder that is removed after a failure. */
async function allEnded<T>(works: readonly Promise<T>[]): Promise<readonly T[]> {
  await Promise.allSettled(works);
  return Promise.all(works);
}

const isRegistryReached =
  spawnSync('npm', ['view', 'pino', 'version', '--fetch-retries=0']).status === 0;
const skip = isRegistryReached ? false : 'npm does not reach its registry';

test('the package installs and works', { skip }, async (t) => {
  await owning(async (owner) => {
    const folder = aWorkingDirectory(owner);
    const installations = await installEveryWay(folder);
    const bins = await allEnded(NODE_VERSIONS.map((version) => installNode(folder, version)));
    for (const [at, bin] of bins.entries()) {
      const found = (await outputOf(folder, join(bin, 'node'), '--version')).trim();
      ok(found.startsWith(`v${NODE_VERSIONS[at]}.`), found);
      for (const each of installations) {
        await t.test(`${each.source}, on Node ${found}`, () =>
          owning((user) => usePackage(new Shell(user, [bin, each.bin]), each)),
        );
      }
    }
  }, TIMEOUT_MS);
});
