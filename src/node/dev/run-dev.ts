/**
 * `mq-raft dev`: runs a local cluster until Ctrl-C. Events go to standard error, one line each; only the banner or its
 * JSON goes to standard output.
 */

import { resolve } from 'node:path';
import { type DevView, devBanner, devJson, statusChanges } from '../../cli/dev/dev-banner.ts';
import { CliError } from '../../cli/invocation/cli-error.ts';
import type { DevOptions, Output } from '../../cli/invocation/environment.ts';
import { CLI_EXIT, exitCodeMeaning } from '../../cli/invocation/exit-codes.ts';
import { Progress } from '../../cli/invocation/progress.ts';
import { paintFor } from '../../cli/output/text.ts';
import type { AdminClient } from '../../client/admin-client.ts';
import {
  type ClusterStatus,
  clusterStatus,
  type GroupStatus,
} from '../../client/cluster-status.ts';
import type { MqClient } from '../../client/mq-client.ts';
import type { KnownNode } from '../../client/node-directory.ts';
import { stateOf } from '../../client/node-state.ts';
import { TaskWatch } from '../../client/task-watch.ts';
import type { Clock } from '../../io/clock.ts';
import { choosePorts } from '../../io/node/ports.ts';
import type { Child, ChildExit } from '../../io/node/process/child-processes.ts';
import { BrokerError } from '../../protocol/broker-api.ts';
import { applyAutoCreation, isSettled } from './dev-client.ts';
import { serveDevControl } from './dev-control.ts';
import { DevDirectory, runningSupervisor } from './dev-directory.ts';
import { sizeOf } from './dev-size.ts';
import { addStandby, signAsOperator, standbysToJoin } from './dev-standbys.ts';
import { ChildFailed, LocalCluster } from './local-cluster.ts';
import { CLUSTER_ID, type DevPlan, HOST, isFounder, planDev, shownDirectory } from './plan.ts';

/** This timeout restarts whenever a long task of a node advances. */
const READY_TIMEOUT_MS = 60_000;
const READY_POLL_MS = 50;
const WATCH_POLL_MS = 500;
const RESTART_DELAY_MS = 1_000;
/** A node that keeps exiting is not restarted. */
const RESTART_COUNT_MAX = 5;

export interface DevWorld {
  readonly stdout: Output;
  readonly stderr: Output;
  readonly variables: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
  readonly version: { readonly mqRaft: string; readonly node: string };
  readonly program: string;
  readonly workingDirectory: string;
  /** First and second Ctrl-C. */
  readonly interrupted: AbortSignal;
  readonly interruptedAgain: AbortSignal;
  openClient(nodes: readonly KnownNode[]): MqClient;
  openAdmin(nodes: readonly KnownNode[]): AdminClient;
  /** Whether the user confirms; null without a terminal. */
  ask(question: string): Promise<boolean | null>;
  /** Calls the listener for each Enter. @returns a function that removes it; null without a terminal */
  onEnter(listener: () => void): (() => void) | null;
}

export async function runDev(options: DevOptions, world: DevWorld): Promise<number> {
  const directory = new DevDirectory(resolve(world.workingDirectory, options.directory));
  const prepared = await prepare(directory, options, world);
  if (prepared === null) return CLI_EXIT.declined;
  signAsOperator(world.variables, world.clock);
  const dev = new Dev(directory, prepared, options, world);
  try {
    return await dev.run();
  } finally {
    dev.close();
  }
}

/** Runs all checks before any process starts. @returns null if the user declines */
async function prepare(
  directory: DevDirectory,
  options: DevOptions,
  world: DevWorld,
): Promise<DevPlan | null> {
  const shown = shownDirectory(directory.path, world.workingDirectory);
  const why = directory.make();
  if (why !== null) {
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: `Cannot store data in ${shown}`,
      why,
      todo: 'give another --dir',
    });
  }
  const pid = runningSupervisor(directory.record());
  if (pid !== null) {
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: `A cluster runs in ${shown} already`,
      why: `process ${pid} holds it`,
      todo: 'stop that one with Ctrl-C, or give this one another --dir and --base-port',
    });
  }
  if (options.wipe && !(await wipe(directory, shown, options, world))) return null;
  const record = directory.record();
  const size = sizeOf(directory, options, shown);
  const { basePort } = options;
  const plan = await planDev({
    directory: directory.path,
    ...size,
    basePort,
    record,
    choosePorts: (preferred) => choosePorts(HOST, preferred),
  });
  for (const { what, from, to } of plan.moves) {
    world.stderr.write(`port ${from} is taken: ${what} uses ${to}\n`);
  }
  return plan;
}

async function wipe(
  directory: DevDirectory,
  shown: string,
  options: DevOptions,
  world: DevWorld,
): Promise<boolean> {
  const folders = directory.nodeFolders();
  if (folders.length > 0 && !options.yes) {
    const answer = await world.ask(`Delete the data of ${folders.join(', ')} in ${shown}?`);
    if (answer === null) {
      throw new CliError({
        exit: CLI_EXIT.declined,
        what: `${shown} was not wiped`,
        why: 'it holds data, and there is no terminal to ask on',
        todo: 'add --yes',
      });
    }
    if (!answer) return false;
  }
  directory.wipe();
  return true;
}

class Dev {
  readonly #directory: DevDirectory;
  readonly #plan: DevPlan;
  readonly #options: DevOptions;
  readonly #world: DevWorld;
  readonly #cluster: LocalCluster;
  /** One client for each broker group. */
  readonly #clients: readonly MqClient[];
  readonly #restarts = new Map<string, number>();
  #stopListening: (() => void) | null = null;
  #closeControl: (() => void) | null = null;

  constructor(directory: DevDirectory, plan: DevPlan, options: DevOptions, world: DevWorld) {
    this.#directory = directory;
    this.#plan = plan;
    this.#options = options;
    this.#world = world;
    const { segmentSizeBytes, autoCreateTopics } = options;
    this.#cluster = new LocalCluster({
      plan,
      logFolder: directory.logFolder,
      segmentSizeBytes,
      autoCreateTopics,
      clock: world.clock,
      onUnexpectedExit: (child, exit) => this.#onExit(child, exit),
    });
    const groups = [...new Set(plan.nodes.map(({ group }) => group))];
    this.#clients = groups.map((group) => {
      const own = plan.nodes.filter((node) => node.group === group);
      return world.openClient(own.map((node) => ({ ...node, nodeId: node.id })));
    });
  }

  async run(): Promise<number> {
    const { interrupted, interruptedAgain } = this.#world;
    interruptedAgain.addEventListener('abort', () => this.#cluster.killAll(), { once: true });
    this.#save(process.pid);
    const status = await this.#start();
    if (status === null) {
      await this.#stop();
      return interrupted.aborted ? CLI_EXIT.interrupted : CLI_EXIT.failure;
    }
    this.#closeControl = serveDevControl(
      this.#directory.path,
      (action, id) => this.#obey(action, id),
      (line) => this.#say(line),
    );
    this.#show(status);
    this.#stopListening = this.#options.json ? null : this.#world.onEnter(() => this.#onEnter());
    await this.#watch(status);
    await this.#stop();
    return interruptedAgain.aborted ? CLI_EXIT.interrupted : CLI_EXIT.ok;
  }

  /** Call it on every exit path, so that no child is left. */
  close(): void {
    this.#stopListening?.();
    this.#closeControl?.();
    this.#cluster.killAll();
    for (const client of this.#clients) client.close();
  }

  async #applyOptions(): Promise<void> {
    try {
      for (const client of this.#clients)
        await applyAutoCreation(client, this.#options.autoCreateTopics);
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      this.#world.stderr.write(
        `auto-create-topics may be as at the last start: ${error.message}\n`,
      );
    }
  }

  /** @returns null if the cluster did not start; the reason has been printed */
  async #start(): Promise<ClusterStatus | null> {
    const { stderr, clock, interrupted } = this.#world;
    const waiting = new Progress(stderr, clock, () => 'starting the cluster ...');
    try {
      const hasData = this.#directory.nodeFolders().length > 0;
      const joiners = await standbysToJoin(this.#plan);
      await this.#cluster.start(joiners.map(({ id }) => id));
      if (joiners.length > 0 && (await this.#ready()) === null) return null;
      for (const node of joiners) {
        const token = await addStandby(node, this.#plan, this.#world);
        if (token === null) return null;
        await this.#cluster.startNode(node.id, token);
      }
      const status = await this.#ready();
      if (status === null) return null;
      if (hasData) await this.#applyOptions();
      return status;
    } catch (error) {
      waiting.stop();
      if (!(error instanceof ChildFailed)) throw error;
      if (interrupted.aborted) return null;
      this.#sayFailed(error);
      return null;
    } finally {
      waiting.stop();
    }
  }

  /** Waits until each broker group has a serving leader and every node answers. */
  async #ready(): Promise<ClusterStatus | null> {
    const { clock, interrupted } = this.#world;
    const watch = new TaskWatch();
    let deadlineAtMs = clock.monotonicMs() + READY_TIMEOUT_MS;
    while (!interrupted.aborted) {
      const status = await this.#status();
      if (status.groups.every((group) => isSettled(this.#running(group)))) return status;
      const nodes = status.groups.flatMap((group) => group.nodes);
      if (watch.hasAdvanced(nodes)) deadlineAtMs = clock.monotonicMs() + READY_TIMEOUT_MS;
      if (clock.monotonicMs() > deadlineAtMs) {
        const states = nodes.map((node) => `${node.nodeId} ${stateOf(node, null)}`);
        this.#say(`not ready after ${READY_TIMEOUT_MS / 1000} s: ${states.join(', ')}`);
        this.#say(`the logs are in ${this.#directory.logFolder}`);
        return null;
      }
      await this.#delay(READY_POLL_MS);
    }
    return null;
  }

  /** With two regions, standbys start last, and the nodes of a region that was failed over do not run again. */
  #running(group: GroupStatus): GroupStatus {
    if (this.#plan.nodes.every(isFounder)) return group;
    const stopped = this.#cluster.stoppedNodes();
    return { ...group, nodes: group.nodes.filter(({ nodeId }) => !stopped.includes(nodeId)) };
  }

  #show(status: ClusterStatus): void {
    const { stdout, variables, version, program, workingDirectory } = this.#world;
    const view: DevView = {
      version,
      program,
      directory: shownDirectory(this.#directory.path, workingDirectory),
      isDefaultDirectory: this.#directory.path === resolve(workingDirectory, '.mq-raft'),
      nodes: this.#cluster.nodes(),
      nameServers: this.#cluster.nameServers(),
      autoCreateTopics: this.#options.autoCreateTopics,
      status,
    };
    const text = this.#options.json
      ? devJson(view)
      : devBanner(view, stdout.columns, paintFor(stdout, variables));
    stdout.write(text);
  }

  async #watch(first: ClusterStatus): Promise<void> {
    let last = first;
    while (!this.#world.interrupted.aborted) {
      await this.#delay(WATCH_POLL_MS);
      if (this.#world.interrupted.aborted) return;
      const status = await this.#status();
      for (const line of statusChanges(last, status)) this.#say(line);
      last = status;
    }
  }

  async #status(): Promise<ClusterStatus> {
    const parts = await Promise.all(this.#clients.map((client) => clusterStatus(client)));
    return { groups: parts.flatMap(({ groups }) => groups), nameServers: [] };
  }

  async #stop(): Promise<void> {
    const { stderr, clock } = this.#world;
    const waiting = new Progress(stderr, clock, () => 'stopping; Ctrl-C again kills at once ...');
    const killed = await this.#cluster.stop();
    waiting.stop();
    if (killed.length > 0) this.#say(`killed, because they did not stop: ${killed.join(', ')}`);
    this.#save(null);
    this.#say('stopped; data is kept');
  }

  #save(pid: number | null): void {
    const { nodes, nameServers } = this.#plan;
    this.#directory.save({ clusterId: CLUSTER_ID, pid, nodes, nameServers });
  }

  #onExit(child: Child, exit: ChildExit): void {
    this.#say(`${child.name} (process ${child.pid}) exited: ${exitText(exit)}`);
    if (!this.#plan.nodes.some(({ id }) => id === child.name)) return;
    if (this.#options.restartNodes) this.#restartLater(child.name);
    else if (this.#stopListening !== null) this.#say(`press Enter to start ${child.name} again`);
  }

  #restartLater(id: string): void {
    const count = (this.#restarts.get(id) ?? 0) + 1;
    this.#restarts.set(id, count);
    if (count > RESTART_COUNT_MAX) {
      this.#say(`${id} ended ${count} times and is not started again; see its log`);
      return;
    }
    this.#world.clock.setTimer(RESTART_DELAY_MS, () => void this.#startAgain(id));
  }

  #onEnter(): void {
    for (const id of this.#cluster.stoppedNodes()) void this.#startAgain(id);
  }

  /** Carries out a request of `mq-raft prove`. */
  async #obey(action: string, id: string): Promise<string | null> {
    if (!this.#plan.nodes.some((node) => node.id === id)) return `there is no node ${id}`;
    if (action === 'restore') {
      if (this.#cluster.signal(id, 'SIGCONT')) return null;
      return (await this.#startAgain(id)) ? null : `${id} did not start`;
    }
    if (action !== 'kill' && action !== 'pause') return `there is no action ${action}`;
    this.#say(`prove ${action}s ${id}`);
    const isDone =
      action === 'kill'
        ? (await this.#cluster.kill(id)) !== null
        : this.#cluster.signal(id, 'SIGSTOP');
    return isDone ? null : `${id} does not run`;
  }

  /** Only a bug rejects, and ends the process as an unhandled rejection. @returns whether the node runs */
  async #startAgain(id: string): Promise<boolean> {
    if (this.#world.interrupted.aborted) return false;
    this.#say(`starting ${id} again`);
    try {
      await this.#cluster.startNode(id);
    } catch (error) {
      if (!(error instanceof ChildFailed)) throw error;
      this.#sayFailed(error);
      return false;
    }
    const pid = this.#cluster.nodes().find((node) => node.id === id)?.pid;
    this.#say(`${id} runs again, as process ${pid}`);
    return true;
  }

  #sayFailed(error: ChildFailed): void {
    this.#say(`${error.message} did not start: ${exitText(error.exit)}`);
    for (const line of error.failureLines) this.#say(`  ${line}`);
    this.#say(`its log: ${error.logPath}`);
  }

  #say(line: string): void {
    const time = new Date(this.#world.clock.wallMs()).toISOString().slice(11, 19);
    this.#world.stderr.write(`${time}  ${line}\n`);
  }

  /** Ends early at Ctrl-C. */
  #delay(delayMs: number): Promise<void> {
    const { clock, interrupted } = this.#world;
    return new Promise((resolve) => {
      const timer = clock.setTimer(delayMs, done);
      function done(): void {
        timer.cancel();
        interrupted.removeEventListener('abort', done);
        resolve();
      }
      interrupted.addEventListener('abort', done, { once: true });
      if (interrupted.aborted) done();
    });
  }
}

function exitText(exit: ChildExit): string {
  if (exit.kind === 'signal') return `signal ${exit.signal}`;
  return `code ${exit.code}, ${exitCodeMeaning(exit.code)}`;
}
