/**
 * A real cluster for tests: name server and brokers as processes on loopback, each broker in a
 * directory of its own, to be killed and restarted one by one. Everything is stopped by `close`,
 * and the children stop by themselves when the test process dies (`--supervised`).
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { createWriteStream, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { LogIndex } from '../../../src/base/units.ts';
import { Inconclusive, setUp } from '../../inconclusive.ts';
import { beginOwning } from './deadline.ts';
import { nodeFlagsOf } from './launcher-flags.ts';
import { reservePorts } from './port-block.ts';

const READY_TIMEOUT_MS = 60_000;
const EXIT_TIMEOUT_MS = 15_000;
const POLL_INTERVAL_MS = 50;
/** Small, so that a test goes through several. */
const SEGMENT_SIZE_BYTES_DEFAULT = 4 * 1024 * 1024;

const LOG_END_LENGTH = 2_000;
/** Four listeners and a gap: a broker also takes the port two below its remoting port. */
const PORTS_PER_NODE = 6;

const binFolder = fileURLToPath(new URL('../../../src/bin/', import.meta.url));

export interface NodePlan {
  readonly nodeId: string;
  readonly directory: string;
  readonly grpc: string;
  readonly raft: string;
  readonly http: string;
  /** For RocketMQ 4 clients. */
  readonly remoting: string;
}

export interface TestClusterOptions {
  readonly nodeCount?: 1 | 3 | 5;
  /** `broker-a` by default. */
  readonly groupId?: string;
  /** Of a group that runs already; this one then has none of its own. */
  readonly nameServer?: string;
  /** `n` by default: n1, n2, ... */
  readonly nodePrefix?: string;
  /** A loopback address for each founder. Brokers take different ones for different machines. */
  readonly hosts?: readonly string[];
  readonly segmentSizeBytes?: number;
  /** Until a process has opened its listeners. */
  readonly readyTimeoutMs?: number;
  /** Default: yes. */
  readonly autoCreateTopics?: boolean;
  /** More options of every broker. */
  readonly brokerArgs?: readonly string[];
  /** More options of one broker. */
  readonly argsOf?: (nodeId: string) => readonly string[];
  /** Sent with requests for metrics, to a cluster that enforces access control. */
  readonly httpHeaders?: Readonly<Record<string, string>>;
  /** Where node `i` keeps its data; a directory below the cluster's by default. */
  readonly directoryOf?: (nodeId: string) => string;
  /** For a cluster that a later process starts again: a folder that stays, and ports that are not reserved. */
  readonly lasting?: { readonly folder: string; readonly firstPort: number };
  /** `dist/src/bin/` of the program that a process runs, asked at each start; this build by default. */
  readonly binFolderOf?: (name: string) => string;
}

export class TestCluster {
  /** Those that are running or may be started again. */
  nodes: readonly NodePlan[];
  /** With whom the group was founded. */
  readonly #founders: readonly NodePlan[];
  readonly nameServer: string;
  /** More options of every broker, from its next start on. */
  brokerArgs: readonly string[];
  readonly #directory: string;
  readonly #isLasting: boolean;
  readonly #segmentSizeBytes: number;
  readonly #autoCreateTopics: boolean;
  readonly #groupId: string;
  readonly #httpHeaders: Readonly<Record<string, string>>;
  readonly #readyTimeoutMs: number;
  readonly #binFolderOf: (name: string) => string;
  readonly #argsOf: (nodeId: string) => readonly string[];
  readonly #processes = new Map<string, ChildProcess>();
  readonly #exits = new Map<string, number | NodeJS.Signals>();
  readonly #endOwning = beginOwning();
  #closing: Promise<void> | null = null;

  private constructor(
    directory: string,
    nodes: readonly NodePlan[],
    nameServer: string,
    options: TestClusterOptions,
  ) {
    this.#directory = directory;
    this.#isLasting = options.lasting !== undefined;
    this.nodes = nodes;
    this.#founders = nodes;
    this.nameServer = nameServer;
    this.#segmentSizeBytes = options.segmentSizeBytes ?? SEGMENT_SIZE_BYTES_DEFAULT;
    this.#autoCreateTopics = options.autoCreateTopics ?? true;
    this.#httpHeaders = options.httpHeaders ?? {};
    this.#groupId = options.groupId ?? 'broker-a';
    this.#readyTimeoutMs = options.readyTimeoutMs ?? READY_TIMEOUT_MS;
    this.brokerArgs = options.brokerArgs ?? [];
    this.#argsOf = options.argsOf ?? (() => []);
    this.#binFolderOf = options.binFolderOf ?? (() => binFolder);
  }

  /** Plans ports and directories and starts everything. */
  static async start(options: TestClusterOptions = {}): Promise<TestCluster> {
    const cluster = await TestCluster.plan(options);
    try {
      await setUp(async () => {
        if (options.nameServer === undefined) await cluster.startNameServer();
        await Promise.all(cluster.nodes.map(({ nodeId }) => cluster.startNode(nodeId)));
        await cluster.leader();
      });
      return cluster;
    } catch (error) {
      await cluster.close();
      throw error;
    }
  }

  static async plan(options: TestClusterOptions = {}): Promise<TestCluster> {
    const { nodeCount = 3, lasting } = options;
    const directory = lasting?.folder ?? mkdtempSync(join(tmpdir(), 'mq-raft-test-'));
    const length = PORTS_PER_NODE * nodeCount + 1;
    const ports =
      lasting === undefined
        ? await reservePorts(length)
        : Array.from({ length }, (_, at) => lasting.firstPort + at);
    const nodes = Array.from({ length: nodeCount }, (_, i): NodePlan => {
      const nodeId = `${options.nodePrefix ?? 'n'}${i + 1}`;
      const place = options.directoryOf?.(nodeId) ?? join(directory, nodeId);
      return nodeAt(nodeId, place, ports.slice(PORTS_PER_NODE * i), options.hosts?.[i]);
    });
    const nameServer = options.nameServer ?? `127.0.0.1:${ports.at(-1)}`;
    return new TestCluster(directory, nodes, nameServer, options);
  }

  async startNameServer(more: readonly string[] = []): Promise<void> {
    const args = ['--listen', this.nameServer, '--supervised', ...more];
    await this.#spawn('namesrv', 'namesrv.js', args);
  }

  startNode(nodeId: string): Promise<void> {
    return this.#startBroker(nodeId, this.node(nodeId), this.#founding());
  }

  /** One more process that says it is `nodeId`, from a directory and at ports of its own. */
  async startDouble(name: string, nodeId: string, directory: string): Promise<void> {
    const node = nodeAt(nodeId, directory, await reservePorts(PORTS_PER_NODE));
    await this.#startBroker(name, node, this.#founding());
  }

  /** One more process with the directory and the ports of `nodeId`. */
  startTwin(nodeId: string): Promise<void> {
    return this.#startBroker(`${nodeId}-twin`, this.node(nodeId), this.#founding());
  }

  /** A place for a node that joins later: ports and an empty directory. */
  async addNode(nodeId: string): Promise<NodePlan> {
    const ports = await reservePorts(PORTS_PER_NODE);
    const node = nodeAt(nodeId, join(this.#directory, nodeId), ports);
    this.nodes = [...this.nodes, node];
    return node;
  }

  /** The node has left the group. */
  dropNode(nodeId: string): void {
    this.nodes = this.nodes.filter((each) => each.nodeId !== nodeId);
  }

  /** @param group what says which group it is of: nothing for a node that has joined before */
  startNodeWith(nodeId: string, group: readonly string[]): Promise<void> {
    return this.#startBroker(nodeId, this.node(nodeId), group);
  }

  /** As its configuration file says, and nothing else. */
  startFrom(nodeId: string, configPath: string): Promise<void> {
    return this.#spawn(nodeId, 'broker.js', ['--config', configPath, '--supervised']);
  }

  /** After its cluster got another id. */
  startRenamed(nodeId: string, clusterId: string): Promise<void> {
    return this.#startBroker(nodeId, this.node(nodeId), this.#founding(clusterId));
  }

  #founding(clusterId = 'test'): readonly string[] {
    const members = this.#founders.map((each) => `${each.nodeId}=${each.raft}`).join(',');
    return [
      ...['--cluster-id', clusterId, '--group-id', this.#groupId, '--members', members],
      ...['--segment-size-bytes', String(this.#segmentSizeBytes)],
    ];
  }

  async #startBroker(name: string, node: NodePlan, group: readonly string[]): Promise<void> {
    mkdirSync(node.directory, { recursive: true });
    const args = [
      ...['--node-id', node.nodeId, '--dir', node.directory, ...group],
      ...['--grpc', node.grpc, '--raft', node.raft, '--http', node.http],
      ...['--namesrv', this.nameServer],
      ...(this.#autoCreateTopics ? ['--auto-create-topics'] : []),
      ...this.brokerArgs,
      ...this.#argsOf(node.nodeId),
      '--supervised',
    ];
    // A variable, because the first release does not know the option.
    await this.#spawn(name, 'broker.js', args, { MQ_RAFT_BROKER_REMOTING: node.remoting });
  }

  node(nodeId: string): NodePlan {
    const node = this.nodes.find((each) => each.nodeId === nodeId);
    if (node === undefined) throw new Error(`No node ${nodeId} in this cluster`);
    return node;
  }

  pidOf(nodeId: string): number {
    const pid = this.#processes.get(nodeId)?.pid;
    if (pid === undefined) throw new Error(`${nodeId} does not run`);
    return pid;
  }

  isRunning(nodeId: string): boolean {
    return this.#processes.has(nodeId);
  }

  /** Resolves when the process is gone. */
  async kill(nodeId: string, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const child = this.#processes.get(nodeId);
    if (child === undefined) return;
    child.kill(signal);
    await exitInTime(nodeId, child);
  }

  /** How the process of the node ended, as soon as it has. */
  exitOf(nodeId: string, timeoutMs = READY_TIMEOUT_MS): Promise<number | NodeJS.Signals> {
    return waitFor(`the end of ${nodeId}`, async () => this.#exits.get(nodeId) ?? null, timeoutMs);
  }

  /** The node that serves as leader, as soon as the running nodes agree that there is one. */
  async leader(): Promise<string> {
    return waitFor('a leader', async () => {
      for (const { nodeId } of this.nodes) {
        if (!this.isRunning(nodeId)) continue;
        const metrics = await this.metrics(nodeId);
        if (metrics?.get('mqraft_raft_role{role="leader"}') !== 1) continue;
        if ((await this.#statusCode(nodeId, '/readyz')) === 200) return nodeId;
      }
      return null;
    });
  }

  /** Prometheus samples by name and labels; null while the node does not answer. */
  async metrics(nodeId: string): Promise<ReadonlyMap<string, number> | null> {
    const text = await httpGet(`http://${this.node(nodeId).http}/metrics`, this.#httpHeaders);
    if (text === null) return null;
    const lines = text.body.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
    return new Map(
      lines.map((line) => {
        const cut = line.lastIndexOf(' ');
        return [line.slice(0, cut), Number(line.slice(cut + 1))] as const;
      }),
    );
  }

  async #statusCode(nodeId: string, path: string): Promise<number | null> {
    return (await httpGet(`http://${this.node(nodeId).http}${path}`))?.status ?? null;
  }

  /**
   * All nodes have applied the same entries.
   *
   * @returns the last one
   */
  async converged(
    nodeIds: readonly string[] = this.nodes.map(({ nodeId }) => nodeId),
  ): Promise<LogIndex> {
    const want = await waitFor(`the same applied index at ${nodeIds.join(', ')}`, async () => {
      const all = await Promise.all(nodeIds.map((nodeId) => this.metrics(nodeId)));
      const applied = all.map((each) => each?.get('mqraft_raft_applied_index') ?? null);
      const last = all.map((each) => each?.get('mqraft_raft_last_index') ?? null);
      const first = applied[0] ?? null;
      return [...applied, ...last].every((index) => index === first) ? first : null;
    }).catch((cause: unknown) => {
      const logs = nodeIds.map(
        (nodeId) => `${nodeId}: ${this.logOf(nodeId).slice(-LOG_END_LENGTH)}`,
      );
      throw new Error(`${String(cause)}; the logs end with\n${logs.join('\n')}`, { cause });
    });
    return LogIndex(want);
  }

  /**
   * Resolves in the very moment in which the process, as it runs or starts now, says `text` in its log; the
   * log on disk is a moment later.
   */
  said(name: string, text: string, timeoutMs = READY_TIMEOUT_MS): Promise<void> {
    const stream = this.#processes.get(name)?.stderr;
    if (stream == null) throw new Error(`${name} does not run`);
    return new Promise((resolve, reject) => {
      let tail = '';
      const done = (error: Error | null): void => {
        clearTimeout(timer);
        stream.off('data', read);
        if (error === null) resolve();
        else reject(error);
      };
      const read = (chunk: Buffer): void => {
        tail = `${tail}${chunk}`;
        if (tail.includes(text)) done(null);
        tail = tail.slice(-text.length);
      };
      const late = () => done(new Error(`${name} did not say ${text} within ${timeoutMs} ms`));
      const timer = setTimeout(late, timeoutMs);
      stream.on('data', read);
    });
  }

  logOf(name: string): string {
    return readFileSync(join(this.#directory, `${name}.log`), 'utf8');
  }

  /** Idempotent. */
  close(): Promise<void> {
    this.#closing ??= this.#close().finally(this.#endOwning);
    return this.#closing;
  }

  async #close(): Promise<void> {
    await Promise.all([...this.#processes.keys()].map((name) => this.kill(name, 'SIGTERM')));
    if (!this.#isLasting) rmSync(this.#directory, { recursive: true, force: true });
  }

  async #spawn(
    name: string,
    script: string,
    args: readonly string[],
    env: Readonly<Record<string, string>> = {},
  ): Promise<void> {
    const launcher = join(this.#binFolderOf(name), script);
    const child = spawn(
      process.execPath,
      [...nodeFlagsOf(launcher), launcher, ...lastOfEach(args)],
      {
        stdio: ['pipe', 'pipe', 'pipe'],
        env: { ...process.env, ...env },
      },
    );
    const log = createWriteStream(join(this.#directory, `${name}.log`), { flags: 'a' });
    child.stderr.pipe(log);
    this.#processes.set(name, child);
    this.#exits.delete(name);
    void exitOf(child).then(() => {
      const how = child.exitCode ?? child.signalCode;
      if (how !== null) this.#exits.set(name, how);
      if (this.#processes.get(name) === child) this.#processes.delete(name);
    });
    await new Promise<void>((resolve, reject) => {
      const timer = setTimeout(
        () => fail('is not ready in time', Inconclusive),
        this.#readyTimeoutMs,
      );
      const fail = (why: string, Failure: new (message: string) => Error = Error): void => {
        clearTimeout(timer);
        reject(
          new Failure(
            `${name} ${why}; its log ends with: ${this.logOf(name).slice(-LOG_END_LENGTH)}`,
          ),
        );
      };
      child.stdout.once('data', () => {
        clearTimeout(timer);
        resolve();
      });
      child.once('exit', (code, signal) => fail(`exited with ${code ?? signal}`));
    });
  }
}

/** Asks until the answer is not null; fails after a deadline with what was awaited. */
export async function waitFor<T>(
  what: string,
  ask: () => Promise<T | null>,
  timeoutMs = READY_TIMEOUT_MS,
): Promise<T> {
  const deadlineAtMs = Date.now() + timeoutMs;
  for (;;) {
    const answer = await ask();
    if (answer !== null) return answer;
    if (Date.now() > deadlineAtMs) throw new Error(`Waited ${timeoutMs} ms in vain for ${what}`);
    await delay(POLL_INTERVAL_MS);
  }
}

function nodeAt(
  nodeId: string,
  directory: string,
  ports: readonly number[],
  host = '127.0.0.1',
): NodePlan {
  const [grpc, raft, http, , , remoting] = ports.map((port) => `${host}:${port}`);
  return { nodeId, directory, grpc: grpc!, raft: raft!, http: http!, remoting: remoting! };
}

async function httpGet(
  url: string,
  headers: Readonly<Record<string, string>> = {},
): Promise<{ status: number; body: string } | null> {
  try {
    const response = await fetch(url, { headers, signal: AbortSignal.timeout(2000) });
    return { status: response.status, body: await response.text() };
  } catch (error) {
    // A node that is down, starting or stopping: fetch rejects with TypeError or a timeout.
    if (error instanceof TypeError || error instanceof DOMException) return null;
    throw error;
  }
}

function exitOf(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  return new Promise((resolve) => {
    child.once('exit', () => resolve());
  });
}

/** A process that ignores a signal for too long is killed, and the test told. */
async function exitInTime(name: string, child: ChildProcess): Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => {
      child.kill('SIGKILL');
      reject(new Error(`${name} did not exit within ${EXIT_TIMEOUT_MS} ms`));
    }, EXIT_TIMEOUT_MS);
  });
  try {
    await Promise.race([exitOf(child), late]);
  } finally {
    clearTimeout(timer);
  }
}

/** A test's own flags replace the cluster's. A server would refuse the two values, or add them. */
function lastOfEach(args: readonly string[]): readonly string[] {
  const flags = new Map<string, string[]>();
  let words: string[] = [];
  for (const word of args) {
    if (word.startsWith('--')) {
      words = [];
      flags.set(word, words);
    }
    words.push(word);
  }
  return [...flags.values()].flat();
}
