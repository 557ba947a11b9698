/**
 * A cluster that a release has run and stopped, kept as a fixture. Its log holds addresses and times, so its processes get
 * fixed ports, and a clock that starts at a fixed moment: nothing expires, however old the fixture is.
 */
import { deepEqual, equal } from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { NodeClock } from '../../src/io/node/node-clock.ts';
import { OBSOLETE_SETTING } from '../../src/protocol/cluster-settings.ts';
import { MemoryRocketMq } from '../cli/memory-rocketmq.ts';
import { type Files, filesIn, knownPart, unpack } from '../compat/fixtures.ts';
import { CommandProcess, jsonLines } from '../interop/helpers/dev-process.ts';
import type { Owner } from '../interop/helpers/owner.ts';
import { waitFor } from '../interop/helpers/test-cluster.ts';

/** Above the blocks of port-block.ts, and below the kernel's ephemeral range. The first is only claimed. */
const FIRST_PORT = 31_500;
const HOST = '127.0.0.1';
const at = (port: number): string => `${HOST}:${FIRST_PORT + port}`;
const NAME_SERVER = at(1);
export const ROCKETMQ = at(2);
export const RESTORED_RAFT = at(3);
/** Each broker group has one node. */
const FIRST_PORT_OF = { 'broker-a': 10, 'broker-b': 20 } as const;
export const GRPC_OF_A = at(FIRST_PORT_OF['broker-a']);
export const RAFT_OF_A = at(FIRST_PORT_OF['broker-a'] + 1);
export const HTTP_OF_A = at(FIRST_PORT_OF['broker-a'] + 2);
/** A broker also takes the port two below. */
export const REMOTING_PORT_OF_A = FIRST_PORT + FIRST_PORT_OF['broker-a'] + 5;
/** Another run of the same test has the ports for less than this. */
const CLAIM_TIMEOUT_MS = 120_000;

export const ARCHIVE_KEY = '--key-file archive.key';
export const SIGNED = `${ARCHIVE_KEY} --signing-key signing.key`;
export const VERIFY = 'archive verify archive --public-key signing.pub';

const PAUSE_MS = 60_000;
/** These say when and where an answer was read. */
const CIRCUMSTANCES = ['readAt', 'logIndex', 'url'];

export type BrokerGroup = keyof typeof FIRST_PORT_OF;
/** Split at white space, unless it is a list. */
type CommandLine = string | readonly string[];

/** What the release printed, by command line. */
export type Answers = Readonly<Record<string, readonly object[]>>;

export interface ClusterFixture {
  readonly files: Files;
  readonly answers: Answers;
  readonly stoppedAtMs: number;
}

export class FrozenCluster {
  /** Holds the nodes' directories. Commands run here. */
  readonly home: string;
  /** For the processes that start from now on. */
  binFolder: string;
  /** More flags of the processes that start from now on. */
  flagsOf = (program: BrokerGroup | 'namesrv' | 'mq-raft'): string =>
    program.startsWith('broker') ? '--remoting off' : '';
  /** A restore gives other ids. */
  ids = { cluster: 'golden', nodeNumber: 1 };
  readonly #owner: Owner;
  readonly #servers = new Map<string, CommandProcess>();
  #shiftMs = 0;

  static async open(owner: Owner, home: string, binFolder: string): Promise<FrozenCluster> {
    const claim = () => listen(owner, createServer(), at(0)).then(() => true, unlessInUse);
    await waitFor('the ports of the frozen cluster', claim, CLAIM_TIMEOUT_MS);
    return new FrozenCluster(owner, home, binFolder);
  }

  private constructor(owner: Owner, home: string, binFolder: string) {
    this.#owner = owner;
    this.home = home;
    this.binFolder = binFolder;
  }

  get nowMs(): number {
    return Date.now() + this.#shiftMs;
  }

  /** For the processes that start from now on. */
  set nowMs(nowMs: number) {
    this.#shiftMs = nowMs - Date.now();
  }

  async start(...groups: readonly BrokerGroup[]): Promise<void> {
    await this.#serve(
      'namesrv',
      this.#spawn('namesrv.js', `--listen ${NAME_SERVER} ${this.flagsOf('namesrv')}`),
    );
    for (const group of groups) {
      await this.#serve(group, this.beginBroker(group));
      await this.until('status', new RegExp(`"group":"${group}","leader":"`));
    }
  }

  /** @param preload runs first, with `module` imported */
  beginBroker(group: BrokerGroup, preload = ''): CommandProcess {
    const [grpc, raft, http] = [0, 1, 2].map((port) => at(FIRST_PORT_OF[group] + port));
    const nodeId = `${group.at(-1)}${this.ids.nodeNumber}`;
    const line = `--cluster-id ${this.ids.cluster} --group-id ${group} --node-id ${nodeId} --dir ${nodeId}
      --members ${nodeId}=${raft} --grpc ${grpc} --raft ${raft} --http ${http} ${this.flagsOf(group)}
      --namesrv ${NAME_SERVER} --segment-size-bytes 65536 --stop-grace-seconds 0`;
    return this.#spawn('broker.js', line, preload);
  }

  async answersTo(questions: readonly string[]): Promise<Answers> {
    const answers: Record<string, readonly object[]> = {};
    for (const question of questions) answers[question] = await this.lines(question);
    return answers;
  }

  async freeze(answers: Answers): Promise<ClusterFixture> {
    await this.stop();
    return { files: filesIn(this.home), answers, stoppedAtMs: this.nowMs };
  }

  /** The processes that start next find it a minute after it was frozen. */
  thaw({ files, stoppedAtMs }: ClusterFixture): void {
    unpack(files, this.home);
    this.nowMs = stoppedAtMs + PAUSE_MS;
  }

  async saysTheSame(question: string, answer: readonly object[]): Promise<void> {
    const wanted = withSettings(essenceOf(answer), (key) => key !== OBSOLETE_SETTING.key);
    const keys = wanted.flatMap(({ settings = [] }) => settings.map(({ key }) => key));
    const said = withSettings(essenceOf(await this.lines(question)), (key) => keys.includes(key));
    deepEqual(knownPart(said, wanted), wanted);
  }

  async stop(): Promise<void> {
    for (const server of [...this.#servers.values()].reverse()) {
      server.kill('SIGTERM');
      const { code, stderr } = await server.end();
      equal(code, 0, stderr);
    }
    this.#servers.clear();
  }

  /** Begins a command of `mq-raft`. */
  begin(line: CommandLine): CommandProcess {
    return this.#spawn('mq-raft.js', [...wordsOf(line), ...wordsOf(this.flagsOf('mq-raft'))]);
  }

  async run(line: CommandLine, exitCode = 0): Promise<string> {
    const { code, stdout, stderr } = await this.begin(line).end();
    equal(code, exitCode, `${line}: ${stdout}${stderr}`);
    return exitCode === 0 ? stdout : stdout + stderr;
  }

  async lines<Line = object>(line: string): Promise<readonly Line[]> {
    return jsonLines<Line>(await this.run(`${line} -o json`));
  }

  async bodiesOf(line: string): Promise<readonly string[]> {
    return (await this.lines<{ readonly body: string }>(line)).map(({ body }) => body);
  }

  async until(line: string, pattern: RegExp, timeoutMs?: number): Promise<void> {
    const isSaid = async () =>
      pattern.test((await this.begin(`${line} -o json`).end()).stdout) || null;
    await waitFor(`${pattern} from ${line}`, isSaid, timeoutMs);
  }

  /** A RocketMQ with an empty topic `legacy` of two queues. */
  async startRocketMq(): Promise<MemoryRocketMq> {
    const there = new MemoryRocketMq(new NodeClock(), 'old-a');
    there.address = ROCKETMQ;
    there.addTopic('legacy', 2);
    // The import may be killed, which resets its connections.
    const server = createServer((socket) =>
      pipeline(socket, there.openStream(), socket, () => socket.destroy()),
    );
    await listen(this.#owner, server, ROCKETMQ);
    return there;
  }

  async #serve(name: string, server: CommandProcess): Promise<void> {
    this.#servers.set(name, server);
    await server.written('stdout', /\n/);
  }

  #spawn(program: string, line: CommandLine, preload = ''): CommandProcess {
    const prelude = `data:text/javascript,${encodeURIComponent(preludeOf(this.#shiftMs) + preload)}`;
    const launcher = [
      process.execPath,
      '--import',
      prelude,
      join(this.binFolder, program),
    ] as const;
    const variables =
      program === 'mq-raft.js' ? { MQ_RAFT_NAMESRV: NAME_SERVER, HOME: this.home } : {};
    return new CommandProcess(this.#owner, this.home, wordsOf(line), launcher, variables);
  }
}

function wordsOf(line: CommandLine): readonly string[] {
  return typeof line === 'string' ? (line.match(/\S+/g) ?? []) : line;
}

interface Line {
  readonly settings?: readonly { readonly key: string }[] | undefined;
}

export function essenceOf(lines: readonly object[]): readonly Line[] {
  return JSON.parse(
    JSON.stringify(lines, (name, value) => (CIRCUMSTANCES.includes(name) ? 0 : value)),
  );
}

function withSettings(lines: readonly Line[], isKept: (key: string) => boolean): readonly Line[] {
  return lines.map((line) => ({
    ...line,
    ...(line.settings && { settings: line.settings.filter(({ key }) => isKept(key)) }),
  }));
}

/** Adds `count` messages to each queue, with contents that are the same in every run. @returns their bodies */
export function fill(there: MemoryRocketMq, count: number): readonly string[] {
  const storeTimestampMs = Date.UTC(2026, 0, 1);
  return [0, 1].flatMap((queueId) =>
    Array.from({ length: count }, () => there.send('legacy', queueId, { storeTimestampMs })),
  );
}

/** Shifts the wall clock of a process, hides the name of the machine, and ends the process if the test dies. */
function preludeOf(shiftMs: number): string {
  return `import os from 'node:os'; import module from 'node:module';
    os.hostname = () => 'golden'; module.syncBuiltinESMExports();
    setInterval(() => process.ppid === ${process.pid} || process.kill(process.pid, 'SIGKILL'), 1000).unref();
    const { now } = Date;
    Date.now = () => now() + ${shiftMs};
    globalThis.Date = new Proxy(Date, {
      construct: (Real, given) => new Real(...(given.length > 0 ? given : [Real.now()])),
    });`;
}

async function listen(owner: Owner, server: Server, address: string): Promise<void> {
  await once(server.listen(Number(address.split(':')[1]), HOST), 'listening');
  owner.after(async () => void server.close());
}

function unlessInUse(error: unknown): null {
  if (error instanceof Error && 'code' in error && error.code === 'EADDRINUSE') return null;
  throw error;
}
