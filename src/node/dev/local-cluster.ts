/** The processes of a local cluster. Each child stops when its pipe to this process closes, so none outlives it. */

import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { EXIT_CODE } from '../../base/errors.ts';
import type { DevNode } from '../../cli/dev/dev-banner.ts';
import type { Clock } from '../../io/clock.ts';
import {
  type Child,
  type ChildExit,
  logTail,
  startChild,
} from '../../io/node/process/child-processes.ts';
import { BROKER_NODE_FLAGS } from '../process/broker-flags.ts';
import { WRITE_CACHE_VARIABLE } from '../process/code-cache.ts';
import { brokerArgs, type DevPlan } from './plan.ts';

const binFolder = fileURLToPath(new URL('../../bin/', import.meta.url));

/** Ample time for a clean stop, which flushes and unregisters. */
const STOP_GRACE_MS = 10_000;
const TAIL_LINES = 8;

export interface LocalClusterOptions {
  readonly plan: DevPlan;
  readonly logFolder: string;
  readonly segmentSizeBytes: number;
  readonly autoCreateTopics: boolean;
  readonly clock: Clock;
  readonly onUnexpectedExit: (child: Child, exit: ChildExit) => void;
}

/** A child ended before it was ready. */
export class ChildFailed extends Error {
  override readonly name = 'ChildFailed';
  readonly exit: ChildExit;
  /** The end of the child's log, for the error message. */
  readonly failureLines: readonly string[];
  readonly logPath: string;
  constructor(child: Child, exit: ChildExit) {
    super(child.name);
    this.exit = exit;
    this.logPath = child.logPath;
    this.failureLines = failureLines(logTail(child.logPath, TAIL_LINES));
  }
}

export class LocalCluster {
  readonly #options: LocalClusterOptions;
  readonly #children = new Map<string, Child>();
  /** The sync latency of each node, from its ready line. */
  readonly #syncMsP99 = new Map<string, number>();
  /** The children that {@link kill} has ended. */
  readonly #killed = new Set<Child>();
  #isStopping = false;

  constructor(options: LocalClusterOptions) {
    this.#options = options;
  }

  /** Resolves when all processes listen. @param except nodes that are started later @throws ChildFailed */
  async start(except: readonly string[] = []): Promise<void> {
    const { plan } = this.#options;
    const names = plan.nameServers.map((address, i) => this.#startNameServer(address, i));
    const nodes = plan.nodes.flatMap(({ id }) => (except.includes(id) ? [] : this.startNode(id)));
    await Promise.all([...names, ...nodes]);
  }

  /** @param token for a node that has yet to join its group */
  async startNode(id: string, token?: string): Promise<void> {
    const { plan } = this.#options;
    const node = plan.nodes.find((each) => each.id === id);
    if (node === undefined || this.#isStopping) return;
    const args = brokerArgs(plan, node, this.#options);
    const secrets = token === undefined ? {} : { MQ_RAFT_BROKER_TOKEN: token };
    const line = await this.#start(id, 'broker.js', args, secrets);
    const syncMsP99 = line === null ? null : syncMsP99In(line);
    if (syncMsP99 !== null) this.#syncMsP99.set(id, syncMsP99);
  }

  nodes(): readonly DevNode[] {
    return this.#options.plan.nodes.map((node) => ({
      ...node,
      pid: this.#pidOf(node.id),
      syncMsP99: this.#syncMsP99.get(node.id) ?? null,
    }));
  }

  nameServers(): readonly { readonly pid: number; readonly address: string }[] {
    return this.#options.plan.nameServers.map((address, i) => ({
      pid: this.#pidOf(nameServerName(i)),
      address,
    }));
  }

  /** Nodes that do not run. */
  stoppedNodes(): readonly string[] {
    return this.#options.plan.nodes
      .map(({ id }) => id)
      .filter((id) => this.#children.get(id)?.isRunning !== true);
  }

  /** Stops brokers first, so that they can unregister. @returns the names of the processes that had to be killed */
  async stop(): Promise<readonly string[]> {
    this.#isStopping = true;
    const brokers = this.#options.plan.nodes.map(({ id }) => id);
    const killed = await this.#stopAll(brokers);
    const others = [...this.#children.keys()].filter((name) => !brokers.includes(name));
    return [...killed, ...(await this.#stopAll(others))];
  }

  kill(id: string): Promise<ChildExit> | null {
    const child = this.#children.get(id);
    if (child?.isRunning !== true) return null;
    this.#killed.add(child);
    child.kill('SIGKILL');
    return child.exited;
  }

  /** Pauses or resumes a node. @returns whether it runs */
  signal(id: string, signal: 'SIGSTOP' | 'SIGCONT'): boolean {
    const child = this.#children.get(id);
    if (child?.isRunning === true) child.kill(signal);
    return child?.isRunning === true;
  }

  /** Whether the children keep this process alive. */
  hold(isHeld: boolean): void {
    for (const child of this.#children.values()) child.hold(isHeld);
  }

  killAll(): void {
    this.#isStopping = true;
    for (const child of this.#children.values()) child.kill('SIGKILL');
  }

  async #startNameServer(address: string, i: number): Promise<void> {
    await this.#start(nameServerName(i), 'namesrv.js', ['--listen', address, '--supervised']);
  }

  /** @returns the child's ready line; null if it is a node of a site that was failed over */
  async #start(
    name: string,
    script: string,
    args: readonly string[],
    secrets: NodeJS.ProcessEnv = {},
  ): Promise<string | null> {
    const logPath = join(this.#options.logFolder, `${name}.log`);
    const nodeFlags = script === 'broker.js' ? BROKER_NODE_FLAGS : [];
    const plan = { name, script: join(binFolder, script), nodeFlags, args, logPath };
    const child = await startChild({ ...plan, variables: { ...childVariables(), ...secrets } });
    this.#children.set(name, child);
    if (this.#isStopping) child.kill('SIGTERM');
    const line = await child.readyLine;
    if (line === null) {
      const exit = await child.exited;
      // A superseded node's group has failed over, and runs without that node.
      const isSuperseded = exit.kind === 'code' && exit.code === EXIT_CODE.superseded;
      if (!isSuperseded) throw new ChildFailed(child, exit);
    }
    void child.exited.then((exit) => {
      if (!this.#isStopping && !this.#killed.has(child))
        this.#options.onUnexpectedExit(child, exit);
    });
    return line;
  }

  async #stopAll(names: readonly string[]): Promise<readonly string[]> {
    const children = names.flatMap((name) => {
      const child = this.#children.get(name);
      return child?.isRunning === true ? [child] : [];
    });
    const killed: string[] = [];
    const timer = this.#options.clock.setTimer(STOP_GRACE_MS, () => {
      for (const child of children.filter(({ isRunning }) => isRunning)) {
        killed.push(child.name);
        child.kill('SIGKILL');
      }
    });
    // A paused process would not hear the signal.
    for (const signal of ['SIGCONT', 'SIGTERM'] as const)
      for (const child of children) child.kill(signal);
    await Promise.all(children.map(({ exited }) => exited));
    timer.cancel();
    return killed;
  }

  #pidOf(name: string): number {
    return this.#children.get(name)?.pid ?? 0;
  }
}

function childVariables(): NodeJS.ProcessEnv {
  // Options may change V8's flags, which a cache is tied to, or preload an exporter that uses TLS.
  if (process.env['NODE_OPTIONS']) return process.env;
  // Node parses extra authorities at every start, and a local cluster verifies no certificate.
  return { [WRITE_CACHE_VARIABLE]: '1', ...process.env, NODE_EXTRA_CA_CERTS: undefined };
}

function nameServerName(i: number): string {
  return `namesrv-${i + 1}`;
}

/** The message of a final fatal line, or else the whole tail of the log. */
export function failureLines(tail: readonly string[]): readonly string[] {
  const message = /^\{"level":"fatal".*"msg":("(?:[^"\\]|\\.)*")/.exec(tail.at(-1) ?? '')?.[1];
  return message === undefined ? tail : String(JSON.parse(message)).split('\n');
}

/** Another version of the broker may omit the field. */
function syncMsP99In(readyLine: string): number | null {
  const ready: unknown = JSON.parse(readyLine);
  if (typeof ready !== 'object' || ready === null || !('fsyncP99Ms' in ready)) return null;
  return typeof ready.fsyncP99Ms === 'number' ? ready.fsyncP99Ms : null;
}
