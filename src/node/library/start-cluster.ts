/** A cluster on free loopback ports and in a temporary folder. Its processes end with the caller's, however that ends. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { EXIT_CODE } from '../../base/errors.ts';
import { MIB } from '../../base/sizes.ts';
import type { Members } from '../../base/unknown-members.ts';
import { exitCodeMeaning } from '../../cli/invocation/exit-codes.ts';
import { checkMembers } from '../../client/messaging/arguments.ts';
import type { MqClient } from '../../client/mq-client.ts';
import { NodeClock } from '../../io/node/node-clock.ts';
import { freePorts } from '../../io/node/ports.ts';
import type * as DevClient from '../dev/dev-client.ts';
import { ChildFailed, LocalCluster } from '../dev/local-cluster.ts';
import { isReady } from '../dev/node-probes.ts';
import { HOST, planDev } from '../dev/plan.ts';

export interface ClusterOptions {
  /** The number of nodes. Use 3 or 5 to test what happens when one dies. Default: 1. */
  readonly nodes?: 1 | 3 | 5;
  /** Whether a topic is created when a client first uses it. Default: true. */
  readonly autoCreateTopics?: boolean;
}

export interface TopicOptions {
  /** Default: as for `mq-raft topic create`. */
  readonly queues?: number;
  /** The period within which each once key is stored once. */
  readonly onceMs?: number;
}

export interface GroupOptions {
  /** Deliveries of a message before it becomes a dead letter. */
  readonly attempts?: number;
  /** The delay before each retry. The last one applies to all later ones. */
  readonly backoffMs?: readonly number[];
  /** Default: `%DLQ%` and the name of the consumer group. */
  readonly deadLetterTopic?: string;
}

export interface ClusterNode {
  /** `n1`, `n2` and so on. */
  readonly name: string;
  /** host:port for clients of RocketMQ 5. */
  readonly endpoint: string;
  /** `http://host:port`, with `/metrics`, `/livez` and `/readyz`. */
  readonly url: string;
}

export interface Cluster extends AsyncDisposable {
  /** host:port of the first node, for clients of RocketMQ 5. They learn of the others by themselves. */
  readonly endpoint: string;
  /** The name servers for RocketMQ 4 clients, in the form of their `namesrvAddr`. */
  readonly nameServers: string;
  readonly nodes: readonly ClusterNode[];
  /** Creates the topic, or changes it. */
  createTopic(name: string, options?: TopicOptions): Promise<void>;
  /** Creates the consumer group, or changes it. */
  createGroup(name: string, options?: GroupOptions): Promise<void>;
  /** The name of the node that leads; null while none does. */
  leader(): Promise<string | null>;
  /** Kills a node as `kill -9` does. Resolves when the process is gone. */
  kill(name: string): Promise<void>;
  /** Starts a killed node again, with the data that it had. Resolves when all nodes work together. */
  restart(name: string): Promise<void>;
  /** Ends all processes and removes their data. */
  stop(): Promise<void>;
}

/** Two clusters that start together may be given the same port. */
const START_TRIES_MAX = 3;
const READY_TIMEOUT_MS = 30_000;
const READY_POLL_MS = 10;
/** Just large enough for the largest log entry. Each node fills two segments with zeros as it starts. */
const SEGMENT_SIZE_BYTES = 9 * MIB;
const NODE_COUNTS: readonly number[] = [1, 3, 5];
const TOPIC_OPTIONS: Members = { queues: ['queueCount'], onceMs: ['once'] };
const GROUP_OPTIONS: Members = {
  attempts: ['maxAttempts'],
  backoffMs: ['backoff'],
  deadLetterTopic: [],
};
const clock = new NodeClock();

/** Resolves when the cluster takes messages. */
export async function startCluster(options: ClusterOptions = {}): Promise<Cluster> {
  const { nodes = 1 } = options;
  if (!NODE_COUNTS.includes(nodes)) {
    throw new RangeError(`startCluster: nodes is ${nodes}; it can be ${NODE_COUNTS.join(', ')}`);
  }
  for (let tries = 1; ; tries++) {
    const cluster = await TestCluster.make(options);
    try {
      await cluster.start();
      return cluster;
    } catch (error) {
      await cluster.stop();
      if (!(error instanceof ChildFailed)) throw error;
      const { exit, failureLines } = error;
      const isTaken = exit.kind === 'code' && exit.code === EXIT_CODE.addressInUse;
      if (isTaken && tries < START_TRIES_MAX) continue;
      const how = exit.kind === 'code' ? exitCodeMeaning(exit.code) : exit.signal;
      const words = [`startCluster: ${error.message} did not start: ${how}`, ...failureLines];
      throw new Error(words.join('\n'), { cause: error });
    }
  }
}

type Plan = Awaited<ReturnType<typeof planDev>>;

class TestCluster implements Cluster {
  readonly endpoint: string;
  readonly nameServers: string;
  readonly nodes: readonly ClusterNode[];
  readonly #directory: string;
  readonly #processes: LocalCluster;
  readonly #plan: Plan;
  readonly #onExit = (): void => this.#end();
  #stopping: Promise<void> | null = null;

  static async make({ nodes = 1, autoCreateTopics = true }: ClusterOptions): Promise<TestCluster> {
    const directory = mkdtempSync(join(tmpdir(), 'mq-raft-cluster-'));
    const plan = await planDev({
      directory,
      nodeCount: nodes,
      groupCount: 1,
      basePort: null,
      record: null,
      choosePorts: (preferred) => freePorts(HOST, preferred.length),
    });
    // Tests cannot kill a name server, so a second one would only slow the start.
    const nameServers = plan.nameServers.slice(0, 1);
    return new TestCluster(directory, { ...plan, nameServers }, autoCreateTopics);
  }

  private constructor(directory: string, plan: Plan, autoCreateTopics: boolean) {
    this.#directory = directory;
    this.nodes = plan.nodes.map(({ id, grpc, http }) => {
      return { name: id, endpoint: grpc, url: `http://${http}` };
    });
    this.endpoint = plan.nodes[0]!.grpc; // at least one
    this.nameServers = plan.nameServers.join(';');
    this.#processes = new LocalCluster({
      plan,
      autoCreateTopics,
      clock,
      logFolder: join(directory, 'logs'),
      segmentSizeBytes: SEGMENT_SIZE_BYTES,
      // The test notices the exit through its clients, and the process log says why.
      onUnexpectedExit: () => {},
    });
    this.#plan = plan;
    process.once('exit', this.#onExit);
  }

  async start(): Promise<void> {
    await this.#processes.start();
    for (const { http } of this.#plan.nodes) await until(() => isReady(http));
    // A test that forgets to stop the cluster still ends.
    this.#processes.hold(false);
  }

  async createTopic(topic: string, options: TopicOptions = {}): Promise<void> {
    checkMembers('the options of createTopic', options, TOPIC_OPTIONS, refuse);
    const { onceMs, queues: queueCount } = options;
    await this.#ask((client) =>
      client.topicChange({ topic, mayCreate: true, messageTypes: [], queueCount, onceMs }),
    );
  }

  async createGroup(group: string, options: GroupOptions = {}): Promise<void> {
    checkMembers('the options of createGroup', options, GROUP_OPTIONS, refuse);
    const { attempts: maxAttempts, backoffMs, deadLetterTopic } = options;
    const delaysMs = backoffMs === undefined ? undefined : [backoffMs].flat();
    const backoff = delaysMs && {
      delaysMs,
      firstDelayMs: Math.min(...delaysMs),
      lastDelayMs: Math.max(...delaysMs),
    };
    await this.#ask((client) =>
      client.groupChange({ group, mayCreate: true, maxAttempts, deadLetterTopic, ...backoff }),
    );
  }

  async leader(): Promise<string | null> {
    return (await this.#group()).leader;
  }

  async kill(name: string): Promise<void> {
    this.#check(name);
    this.#processes.hold(true);
    await this.#processes.kill(name);
    this.#processes.hold(false);
  }

  async restart(name: string): Promise<void> {
    this.#check(name);
    if (!this.#processes.stoppedNodes().includes(name)) {
      throw new Error(`${name} runs: kill it first`);
    }
    await this.#processes.startNode(name);
    await until(async () => (await this.#group()).isSettled);
    this.#processes.hold(false);
  }

  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #stop(): Promise<void> {
    this.#processes.hold(true);
    await this.#processes.stop();
    process.off('exit', this.#onExit);
    this.#end();
  }

  #end(): void {
    this.#processes.killAll();
    rmSync(this.#directory, { recursive: true, force: true });
  }

  #check(name: string): void {
    const names = this.nodes.map((node) => node.name);
    if (!names.includes(name))
      throw new RangeError(`No node ${name}; there is ${names.join(', ')}`);
  }

  #group(): Promise<{ readonly leader: string | null; readonly isSettled: boolean }> {
    return this.#ask((client, { standingOf }) => standingOf(client));
  }

  async #ask<Result>(
    ask: (client: MqClient, module: typeof DevClient) => Promise<Result>,
  ): Promise<Result> {
    // Loading the client takes a fifth of a second, and most tests never get here.
    const module = await import('../dev/dev-client.ts');
    const client = module.openDevClient(
      this.#plan.nodes.map((node) => ({ ...node, nodeId: node.id })),
      clock,
    );
    return ask(client, module).finally(() => client.close());
  }
}

function refuse(text: string): never {
  throw new TypeError(text.replace(' and is ignored', ''));
}

async function until(isTrue: () => Promise<boolean>): Promise<void> {
  const deadlineAtMs = clock.monotonicMs() + READY_TIMEOUT_MS;
  while (!(await isTrue())) {
    if (clock.monotonicMs() > deadlineAtMs) {
      throw new Error(`The cluster is not ready after ${READY_TIMEOUT_MS / 1000} s`);
    }
    await delay(READY_POLL_MS);
  }
}
