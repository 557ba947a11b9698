/**
 * Builds the programs of foreign-client.ts: downloads each client from its registry by the tool of its language,
 * once, into a cache outside the repository. Where a tool or the download is missing, the tests are skipped by
 * the reason.
 */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const run = promisify(execFile);
/** A build that takes longer is considered hung. The Rust client has 250 crates. */
const BUILD_TIMEOUT_MS = 1_200_000;
const DOWNLOAD_TIMEOUT_MS = 280_000;
const REASON_LENGTH_MAX = 400;
const COMMAND_TIMEOUT_MS = 30_000;

/** Short-lived clients start faster without the optimising compiler and parallel collector. */
const JAVA = ['java', '-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC'] as const;
const PYTHON_CLIENT_VERSION = '5.1.2';
const SPRING_STARTER_VERSION = '2.3.6';

const sources = fileURLToPath(new URL('../../../../test/interop/programs/', import.meta.url));
const cache = join(process.env['XDG_CACHE_HOME'] ?? join(homedir(), '.cache'), 'mq-raft-interop');

export interface ForeignProgram {
  readonly name: string;
  readonly command: readonly [string, ...(readonly string[])];
  /** How it can consume. */
  readonly ways: readonly ConsumingWay[];
  /** It connects to name servers, and speaks the protocol of RocketMQ 4. */
  readonly isClassic?: true;
  /** Sends that may time out without a retry when their node is killed. */
  readonly timeoutsMax?: number;
}

export type ConsumingWay = 'push' | 'simple' | 'pull';

/** A text is the reason why there is none. */
export type Prepared = ForeignProgram | string;

/** The jar has all that the client needs in it. */
async function javaClientJar(version: string): Promise<string> {
  const jar = `rocketmq-client-java-${version}.jar`;
  const folder = await built(`java-${version}`, async (to) => {
    const artifact = `-Dartifact=org.apache.rocketmq:rocketmq-client-java:${version}`;
    await download('mvn', ['-B', '-q', 'dependency:copy', artifact, `-DoutputDirectory=${to}`]);
  });
  return join(folder, jar);
}

export function javaProgram(version: string, main = 'InteropClient'): Promise<Prepared> {
  return prepared(async () => {
    const jar = await javaClientJar(version);
    const source = join(sources, `java/${main}.java`);
    const classes = await built(`java-${version}-${hashOf([source])}`, async (to) => {
      await compile('javac', ['-Xlint:all', '-Werror', '-cp', jar, '-d', to, source]);
    });
    const command = [...JAVA, '-cp', `${classes}:${jar}`, main] as const;
    return { name: `Java ${version}`, command, ways: ['push', 'simple'] };
  });
}

function classicJars(artifact: string, version: string): Promise<string> {
  return mavenJars(`org.apache.rocketmq:${artifact}:${version}`);
}

/** @param coordinates `group:artifact:version` */
async function mavenJars(coordinates: string): Promise<string> {
  const [group, artifact, version] = coordinates.split(':');
  return built(`classic-${artifact}-${version}`, async (to) => {
    const pom = join(sources, 'java/libraries.xml');
    const wanted = Object.entries({ group, artifact, version }).map(
      ([name, value]) => `-Dwanted.${name}=${value}`,
    );
    const goal = ['dependency:copy-dependencies', '-DincludeScope=runtime'];
    await download('mvn', ['-B', '-q', '-f', pom, ...wanted, ...goal, `-DoutputDirectory=${to}`]);
  });
}

/** RocketMQ's own administration; takes the words of a command. */
export function mqadmin(version: string): Promise<Prepared> {
  return prepared(async () => {
    const jars = await classicJars('rocketmq-tools', version);
    const main = 'org.apache.rocketmq.tools.command.MQAdminStartup';
    const command = ['java', '-XX:TieredStopAtLevel=1', '-cp', `${jars}/*`, main] as const;
    return { name: `mqadmin ${version}`, command, ways: [], isClassic: true };
  });
}

export async function outputOf(
  { command: [file, ...args] }: ForeignProgram,
  words: string,
  { nameServer }: { readonly nameServer: string },
): Promise<string> {
  const all = [...args, ...words.split(' '), '-n', nameServer];
  const { stderr, stdout } = await run(file, all, { timeout: COMMAND_TIMEOUT_MS });
  return `${stdout}${stderr}`;
}

/** What `java` needs to run a program that listens on this machine alone. */
export interface JavaLibraries {
  readonly classPath: string;
  readonly preload: string;
}

/**
 * @param artifacts each as `group:artifact:version`
 * @param javaFiles are compiled against them
 * @throws Missing
 */
export async function javaLibraries(
  artifacts: readonly string[],
  javaFiles: readonly string[] = [],
): Promise<JavaLibraries> {
  const paths: string[] = [];
  for (const each of artifacts) paths.push(`${await mavenJars(each)}/*`);
  if (javaFiles.length > 0) {
    const options = ['-Xlint:all,-classfile,-path', '-cp', paths.join(':')];
    const build = (to: string) => compile('javac', [...options, '-d', to, ...javaFiles]);
    paths.unshift(await built(`classes-${hashOf(javaFiles)}`, build));
  }
  const source = join(sources, 'loopback.c');
  const folder = await built(`loopback-${hashOf([source])}`, async (to) => {
    const library = join(to, 'loopback.so');
    await compile('cc', ['-std=c23', '-shared', '-fPIC', '-Wall', '-o', library, source, '-ldl']);
  });
  return { classPath: paths.join(':'), preload: join(folder, 'loopback.so') };
}

/** @param packages each as `name@version` @returns the folder that has their `node_modules` @throws Missing */
export function nodePackages(packages: readonly string[]): Promise<string> {
  return built(`npm-${packages.join('-').replaceAll(/[@/]/g, '_')}`, (to) =>
    download('npm', ['install', '--ignore-scripts', '--prefix', to, ...packages]),
  );
}

/** RocketMQ's own name server and broker. A text is the reason why there is none. */
export function rocketMqServer(version: string): Promise<JavaLibraries | string> {
  const parts = ['namesrv', 'broker'].map(
    (part) => `org.apache.rocketmq:rocketmq-${part}:${version}`,
  );
  return prepared<JavaLibraries>(() => javaLibraries(parts));
}

/** Serves gRPC clients in front of RocketMQ 5. */
export function rocketMqProxy(version: string): Promise<JavaLibraries | string> {
  const artifact = `org.apache.rocketmq:rocketmq-proxy:${version}`;
  return prepared<JavaLibraries>(() => javaLibraries([artifact]));
}

export const movingShopProgram = () => twoProtocolProgram('shop', 'MovingShop');
export const bankProgram = () => twoProtocolProgram('bank', 'Bank');

/** Java clients of both protocols in one process. */
function twoProtocolProgram(name: string, main: string): Promise<Prepared> {
  return prepared(async () => {
    const jars = `${await classicJars('rocketmq-client', '4.9.8')}/*:${await javaClientJar('5.2.2')}`;
    const source = join(sources, `java/${main}.java`);
    const classes = await built(`${name}-${hashOf([source])}`, async (to) => {
      await compile('javac', ['-Xlint:all,-classfile,-path', '-cp', jars, '-d', to, source]);
    });
    const command = [...JAVA, '-cp', `${classes}:${jars}`, main] as const;
    return { name: `the ${name}`, command, ways: ['push', 'simple'] };
  });
}

/** The client of RocketMQ 4, which lives on in 5. */
export function classicJavaProgram(
  version: string,
  main:
    | 'ClassicClient'
    | 'ClassicFeatures'
    | 'ClassicSituations'
    | 'EverydayClient'
    | 'GroupMember'
    | 'BacklogReader'
    | 'StartingClient'
    | 'AdminShell' = 'ClassicClient',
): Promise<Prepared> {
  return prepared(async () => {
    const jars = await classicJars(
      main === 'AdminShell' || main === 'EverydayClient' ? 'rocketmq-tools' : 'rocketmq-client',
      version,
    );
    const source = join(sources, `java/${main}.java`);
    const classes = await built(`classic-java-${version}-${hashOf([source])}`, async (to) => {
      await compile('javac', ['-Xlint:all,-classfile,-path', '-cp', `${jars}/*`, '-d', to, source]);
    });
    const command = [...JAVA, '-cp', `${classes}:${jars}/*`, main] as const;
    const name = `classic Java ${version}`;
    return { name, command, ways: ['push', 'pull'], isClassic: true };
  });
}

/** The starter brings Spring Boot and the classic client. */
export function springProgram(): Promise<Prepared> {
  return prepared(async () => {
    const version = SPRING_STARTER_VERSION;
    const jars = await classicJars('rocketmq-spring-boot-starter', version);
    const source = join(sources, 'java/SpringClient.java');
    const classes = await built(`spring-${version}-${hashOf([source])}`, async (to) => {
      await compile('javac', ['-proc:none', '-cp', `${jars}/*`, '-d', to, source]);
    });
    const command = [...JAVA, '-cp', `${classes}:${jars}/*`, 'SpringClient'] as const;
    return { name: `Spring ${version}`, command, ways: ['push'], isClassic: true };
  });
}

/** A program of docs/examples/java, compiled against the artifact that its first line names. */
export function exampleProgram(name: string): Promise<Prepared> {
  return prepared(async () => {
    const source = join(sources, `../../../docs/examples/java/${name}.java`);
    const [, artifact = ''] = /^\/\/ Maven: (\S+)/.exec(readFileSync(source, 'utf8')) ?? [];
    const { classPath } = await javaLibraries([artifact], [source]);
    return { name, command: [...JAVA, '-cp', classPath, name], ways: [] };
  });
}

/** Compiles and runs the source file that it is given. */
export function javaLauncher(version: string): Promise<Prepared> {
  return prepared(async () => {
    // A test has no locale that would tell it.
    const encoding = ['-Dfile.encoding=UTF-8', '-Dstdout.encoding=UTF-8'] as const;
    const command = [...JAVA, ...encoding, '-cp', await javaClientJar(version)] as const;
    return { name: `Java ${version}`, command, ways: [] };
  });
}

/** @returns the interpreter of an environment that has the package */
async function pythonWith(name: string, version: string): Promise<string> {
  const folder = await built(`python-${name}-${version}`, async (to) => {
    await download('python3', ['-m', 'venv', to]);
    const install = [
      '-m',
      'pip',
      'install',
      '--quiet',
      '--only-binary',
      'rocketmq,rocketmq-client-python',
      `${name}==${version}`,
    ];
    await download(join(to, 'bin/python'), install);
  });
  return join(folder, 'bin/python');
}

export function pythonProgram(): Promise<Prepared> {
  return prepared(async () => {
    const python = await pythonWith('rocketmq-python-client', PYTHON_CLIENT_VERSION);
    const command = [python, join(sources, 'python/interop_client.py')] as const;
    return { name: `Python ${PYTHON_CLIENT_VERSION}`, command, ways: ['push', 'simple'] };
  });
}

/** Only the wheels of this package contain the C++ library, and they exist for x86-64 only. */
export function classicCppProgram(): Promise<Prepared> {
  return prepared(async () => {
    if (process.arch !== 'x64') throw new Missing('needs x86-64');
    const command = [
      await pythonWith('rocketmq', '0.4.4'),
      join(sources, 'python/classic_client.py'),
    ] as const;
    return { name: 'classic C++', command, ways: ['push'], isClassic: true };
  });
}

/** The binding in `rocketmq` has no transactions. Later versions of this one lack the C++ library. */
export function classicCppTransactions(): Promise<Prepared> {
  return prepared(async () => {
    if (process.arch !== 'x64') throw new Missing('needs x86-64');
    const command = [
      await pythonWith('rocketmq-client-python', '0.5.0rc2'),
      join(sources, 'python/classic_transactions.py'),
    ] as const;
    return { name: 'classic C++', command, ways: [], isClassic: true };
  });
}

/** The Node client needs no program of its own for the rest: it runs within the tests. */
export function nodeTransactions(): ForeignProgram {
  const script = fileURLToPath(new URL('./node-transactions.js', import.meta.url));
  return { name: 'Node', command: [process.execPath, script], ways: [] };
}

export function classicGoProgram(): Promise<Prepared> {
  return prepared(async () => {
    const command = [await goExecutable('go')] as const;
    return { name: 'classic Go', command, ways: ['push'], isClassic: true };
  });
}

export function goProgram(): Promise<Prepared> {
  return prepared(async () => {
    const command = [await goExecutable('go-grpc')] as const;
    return { name: 'Go', command, ways: ['push', 'simple'] };
  });
}

export function h2specProgram(): Promise<Prepared> {
  return prepared(async () => ({
    name: 'h2spec',
    command: [await goExecutable('h2spec')],
    ways: [],
  }));
}

/** A `go` that is too old for the module already fails at the download. */
async function goExecutable(module: string): Promise<string> {
  const source = join(sources, module);
  const files = ['go.mod', 'go.sum', 'main.go'].map((file) => join(source, file));
  const folder = await built(`go-${hashOf(files)}`, async (to) => {
    await download('go', ['-C', source, 'mod', 'download']);
    await compile('go', ['-C', source, 'build', '-o', join(to, 'interop-client'), '.']);
  });
  return join(folder, 'interop-client');
}

/** The first build takes minutes, so no test of the gate uses it. */
export function rustProgram(): Promise<Prepared> {
  return prepared(async () => {
    const manifest = join(sources, 'rust/Cargo.toml');
    const files = ['Cargo.toml', 'Cargo.lock', 'src/main.rs'].map((file) =>
      join(sources, 'rust', file),
    );
    const folder = await built(`rust-${hashOf(files)}`, async (to) => {
      await download('cargo', ['fetch', '--locked', '--manifest-path', manifest]);
      const target = join(cache, 'rust-target');
      const where = ['--manifest-path', manifest, '--target-dir', target];
      // Else cargo takes the program of another checkout for this one when its files are younger.
      await compile('cargo', ['clean', '--package', 'interop-client', ...where]);
      await compile('cargo', ['build', '--locked', ...where]);
      copyFileSync(join(target, 'debug/interop-client'), join(to, 'interop-client'));
    });
    return { name: 'Rust', command: [join(folder, 'interop-client')], ways: ['simple'] };
  });
}

/** What the machine does not have, as against a program that does not compile. */
export class Missing extends Error {}

async function prepared<Built = ForeignProgram>(
  build: () => Promise<NoInfer<Built>>,
): Promise<Built | string> {
  try {
    return await build();
  } catch (error) {
    if (error instanceof Missing) return error.message;
    throw error;
  }
}

/** Builds elsewhere and renames, so that a folder with its name is complete, whoever else builds it too. */
async function built(name: string, build: (to: string) => Promise<void>): Promise<string> {
  const folder = join(cache, name);
  if (existsSync(folder)) return folder;
  const unfinished = `${folder}.${process.pid}`;
  mkdirSync(unfinished, { recursive: true });
  try {
    await build(unfinished);
    if (!existsSync(folder)) renameSync(unfinished, folder);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return folder;
}

async function download(tool: string, args: readonly string[]): Promise<void> {
  try {
    await run(tool, args, { timeout: DOWNLOAD_TIMEOUT_MS });
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    const isAbsent = 'code' in error && error.code === 'ENOENT';
    throw new Missing(
      isAbsent
        ? `needs ${tool}`
        : `${tool} cannot get the client: ${error.message.slice(-REASON_LENGTH_MAX)}`,
    );
  }
}

async function compile(tool: string, args: readonly string[]): Promise<void> {
  try {
    await run(tool, args, { timeout: BUILD_TIMEOUT_MS });
  } catch (error) {
    if (!(error instanceof Error)) throw error;
    if ('code' in error && error.code === 'ENOENT') throw new Missing(`needs ${tool}`);
    // What cargo says in two ways, by its age.
    const isOld = /requires rustc|rustc \S+ is not supported/.test(error.message);
    if (isOld) throw new Missing(`needs a newer ${tool}`);
    throw error;
  }
}

function hashOf(paths: readonly string[]): string {
  const hash = createHash('sha256');
  for (const path of paths) hash.update(readFileSync(path));
  return hash.digest('hex').slice(0, 12);
}
