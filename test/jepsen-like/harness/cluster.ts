/** Brokers and name servers of one run, and what is known of them at the moment. */
import { type ChildProcess, spawn } from 'node:child_process';
import { createWriteStream, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { writeClusterKey } from '../../interop/helpers/access-scene.ts';
import type { Recorder } from '../history/recorder.ts';
import { HEAL_TIMEOUT_MS, POLL_INTERVAL_MS, VOLUME_SIZE_BYTES } from '../limits.ts';
import type { StepKind } from '../nemesis/step.ts';
import type { RunPlan } from '../plan.ts';
import { BrokerNode, exitInTime, GROUP_ID, REGIONS } from './broker-node.ts';
import { fakeClockLibrary, type Machine } from './machine.ts';
import { NamespaceNetwork } from './namespaces.ts';
import type { Network } from './network.ts';
import { OperatorCli } from './operator-cli.ts';
import { groupOf, groupsOf, machineOf } from './placement.ts';
import { olderProgram, type Program, programOf } from './program.ts';
import { ProxyNetwork } from './proxies.ts';
import { SiteLink } from './site-link.ts';
import type { Slot } from './slot.ts';
import { StatusWatch } from './status-watch.ts';
import { storageOf } from './storage.ts';
import { Volume } from './volume.ts';

const NAME_SERVER = fileURLToPath(new URL('../../../src/bin/namesrv.js', import.meta.url));
const NAME_SERVER_COUNT = 2;
/** Steps for which the time of day of every node follows a file. */
const FAKED: readonly StepKind[] = ['clockJump', 'clockRate'];

export interface ClusterOptions {
  readonly plan: RunPlan;
  readonly machine: Machine;
  readonly slot: Slot;
  readonly recorder: Recorder;
}

export class Cluster {
  readonly network: Network;
  readonly machine: Machine;
  readonly slot: Slot;
  readonly recorder: Recorder;
  readonly nameServers: readonly string[];
  readonly watch: StatusWatch;
  readonly plan: RunPlan;
  /** The nodes of the other broker groups. No step of the schedule touches them. */
  readonly laterNodes: readonly BrokerNode[];
  /** The founders of each broker group. */
  readonly groups: readonly {
    readonly nodes: readonly BrokerNode[];
    readonly watch: StatusWatch;
  }[];
  /** Empty unless the run has a second site. */
  readonly farNodes: readonly string[];
  readonly siteLink: SiteLink | null;
  /** Those of a site that is lost for ever. Their disks are read all the same. */
  readonly lostNodes: BrokerNode[] = [];
  readonly operator: OperatorCli;
  /** What this build, or the planted bug, is started as. */
  readonly program: Program;
  /** An older build, in runs that begin with it. */
  readonly older: Program | null;
  readonly hasRetention: boolean;
  readonly #nameServerProcesses: ChildProcess[] = [];
  readonly #everybody: readonly BrokerNode[];
  #nodes: readonly BrokerNode[];
  /** Places for nodes that take those of others. */
  readonly #spares: BrokerNode[];
  #spareCount = 0;

  private constructor(
    options: ClusterOptions,
    network: Network,
    volumes: readonly Volume[],
    siteLink: SiteLink | null,
  ) {
    const { plan, machine, slot, recorder } = options;
    this.plan = plan;
    this.machine = machine;
    this.slot = slot;
    this.recorder = recorder;
    this.network = network;
    this.siteLink = siteLink;
    this.nameServers = Array.from({ length: NAME_SERVER_COUNT }, (_, i) =>
      network.nameServerAddress(i),
    );
    this.program = programOf(plan.canary);
    this.older = plan.upgradeFrom === null ? null : olderProgram(plan.upgradeFrom);
    this.hasRetention = storageOf(plan).retentionBytes > 0;
    const { farNodes, laterNodes = [] } = plan;
    this.farNodes = farNodes ?? [];
    const names = [...plan.nodes, ...plan.spares];
    const keyPath = plan.laterNodes || farNodes ? writeClusterKey(slot.folder) : null;
    const founders = groupsOf(plan);
    this.#everybody = [...names, ...laterNodes].map(
      (nodeId, i) =>
        new BrokerNode({
          nodeId,
          groupId: groupOf(plan, nodeId),
          members: founders.get(groupOf(plan, nodeId))!, // every group has founders
          keyPath,
          region: regionOf(plan, nodeId),
          nameServers: this.nameServers,
          network,
          slot,
          volume: volumes[i]!,
          recorder,
          program: this.older ?? this.program, // one each
          storage: storageOf(plan),
          environment: plan.schedule.some(({ step }) => FAKED.includes(step.kind))
            ? this.#clockEnvironment(nodeId)
            : {},
        }),
    );
    this.#nodes = this.#everybody.slice(0, plan.nodes.length);
    this.#spares = this.#everybody.slice(plan.nodes.length, names.length);
    this.laterNodes = this.#everybody.slice(names.length);
    this.operator = new OperatorCli(network, names, this.nameServers, keyPath);
    this.watch = new StatusWatch(this.#everybody.slice(0, names.length), network, recorder);
    this.groups = [...founders].map(([name, ids]) => {
      const nodes = this.#everybody.filter(({ nodeId }) => ids.includes(nodeId));
      return {
        nodes,
        watch: name === GROUP_ID ? this.watch : new StatusWatch(nodes, network, recorder),
      };
    });
  }

  /** Who is a member now. */
  get nodes(): readonly BrokerNode[] {
    return this.#nodes;
  }

  /** A place with an empty disk, once; null when there is none left. */
  takeSpare(): BrokerNode | null {
    return this.#spares.shift() ?? null;
  }

  /** The one is dead for ever, and the group has the other. */
  substitute(dead: BrokerNode, successor: BrokerNode): void {
    this.#nodes = this.#nodes.map((node) => (node === dead ? successor : node));
    dead.retire();
  }

  /** Kills the main site and the standby. Only the far voters are left. */
  async loseMainSite(standby: BrokerNode): Promise<void> {
    const isFar = ({ nodeId }: BrokerNode) => this.farNodes.includes(nodeId);
    this.lostNodes.push(...this.#nodes.filter((node) => !isFar(node)), standby);
    this.#nodes = this.#nodes.filter(isFar);
    await Promise.all(this.lostNodes.map((node) => node.kill('its site is lost')));
  }

  static async create(options: ClusterOptions): Promise<Cluster> {
    const { plan, machine, slot } = options;
    const wanted =
      plan.network === 'auto' ? (machine.namespaces ? 'proxies' : 'namespaces') : plan.network;
    const names = [...plan.nodes, ...plan.spares, ...(plan.laterNodes ?? [])];
    const network =
      wanted === 'namespaces'
        ? await NamespaceNetwork.create(slot, names, (node) => machineOf(plan, node))
        : await ProxyNetwork.create(names);
    const volumes: Volume[] = [];
    for (const node of names) {
      const folder = join(slot.folder, node);
      mkdirSync(folder, { recursive: true });
      volumes.push(await Volume.create(folder, VOLUME_SIZE_BYTES, machine.volumes === null));
    }
    const { farNodes: far } = plan;
    const near = names.filter((name) => !far?.includes(name));
    const siteLink = far === undefined ? null : await SiteLink.between(network, near, far);
    return new Cluster(options, network, volumes, siteLink);
  }

  async start(): Promise<void> {
    for (let i = 0; i < NAME_SERVER_COUNT; i++) await this.#startNameServer(i);
    await Promise.all(this.nodes.map((node) => node.start()));
    for (const { watch } of this.groups) watch.start();
    await this.untilLeader(HEAL_TIMEOUT_MS);
  }

  node(nodeId: string): BrokerNode {
    const found = this.nodes.find((each) => each.nodeId === nodeId);
    if (found === undefined) throw new Error(`No node ${nodeId} in this cluster`);
    return found;
  }

  /** The file that the fake clock of a node follows; null when clocks are real. */
  clockFileOf(nodeId: string): string {
    return join(this.slot.folder, `${nodeId}.clock`);
  }

  /** @throws when there is none in time */
  async untilLeader(timeoutMs: number): Promise<string> {
    return until('a leader that serves', timeoutMs, async () => this.watch.leader());
  }

  /** Names of members are used once, for ever. */
  nextSpareName(): string {
    this.#spareCount++;
    return `x${this.#spareCount}`;
  }

  /** Tries until the group no longer has it. @throws when it keeps it */
  async untilRemoved(name: string, remove: () => Promise<boolean>): Promise<void> {
    await until(`the end of the membership of ${name}`, HEAL_TIMEOUT_MS, async () => {
      if (await remove()) return true;
      const { code, output } = await this.operator.command('member', 'list', '-o', 'json');
      return code === 0 && !isMember(output, name) ? true : null;
    });
  }

  /** Too few are left to agree on anything. */
  get isBeyondHelp(): boolean {
    const left = this.nodes.filter(({ isGivenUp }) => !isGivenUp).length;
    return left <= this.nodes.length / 2;
  }

  /** All run, have applied the same entries, and hold no further one. */
  async untilEqual(timeoutMs: number, nodes = this.nodes): Promise<void> {
    const watch = this.groups.find((group) => group.nodes === nodes)?.watch ?? this.watch;
    await until('all nodes at the same applied entry', timeoutMs, async () => {
      for (const node of nodes) {
        if (node.isGivenUp) throw new Error(`${node.nodeId} ends whenever it is started`);
      }
      const now = await watch.ask(nodes);
      if (now.some((status) => status === null)) return null;
      const indices = now.flatMap((each) => [
        each?.appliedIndex,
        each?.commitIndex,
        each?.lastIndex,
      ]);
      return new Set(indices).size === 1 || null;
    });
  }

  async stop(): Promise<void> {
    for (const { watch } of this.groups) watch.stop();
    for (const node of this.#everybody) node.retire();
    await Promise.all(this.#everybody.map((node) => node.kill('the run is over', 'SIGTERM')));
    for (const child of this.#nameServerProcesses) {
      child.kill('SIGKILL');
      await exitInTime(child);
    }
  }

  async destroy(): Promise<void> {
    for (const { volume } of this.#everybody) await volume.destroy();
    this.siteLink?.close();
    await this.network.close();
  }

  async #startNameServer(number: number): Promise<void> {
    const args = [NAME_SERVER, '--listen', this.network.nameServerAddress(number), '--supervised'];
    args.push('--access-mode', 'off');
    const child = spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'pipe'] });
    child.stdin.on('error', () => {}); // Its end says more than a pipe that breaks.
    child.stderr.pipe(createWriteStream(join(this.recorder.folder, `namesrv${number}.log`)));
    if (child.pid !== undefined) this.slot.noteProcess(child.pid);
    this.#nameServerProcesses.push(child);
    await new Promise<void>((resolve, reject) => {
      child.stdout.once('data', () => resolve());
      child.once('exit', (code) => reject(new Error(`Name server ${number} exited with ${code}`)));
    });
  }

  #clockEnvironment(nodeId: string): Readonly<Record<string, string>> {
    const library = fakeClockLibrary();
    if (library === null) return {};
    writeFileSync(this.clockFileOf(nodeId), '+0\n');
    return {
      LD_PRELOAD: library,
      FAKETIME_TIMESTAMP_FILE: this.clockFileOf(nodeId),
      FAKETIME_NO_CACHE: '1',
      // What measures durations stays true, as on a machine whose time of day is set.
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
    };
  }
}

function regionOf({ farNodes, nodes }: RunPlan, nodeId: string): string | null {
  if (farNodes === undefined) return null;
  if (!farNodes.includes(nodeId)) return REGIONS.main;
  return nodes.includes(nodeId) ? REGIONS.far : REGIONS.standby;
}

/** Voters and learners, whatever else the list tells. */
function isMember(list: string, name: string): boolean {
  const named = /"(voters|learners|outgoing)":\s*\[([^\]]*)\]/g;
  return [...list.matchAll(named)].some(([, , names]) => names?.includes(`"${name}"`) ?? false);
}

export async function until<T>(
  what: string,
  timeoutMs: number,
  ask: () => Promise<T | null>,
): Promise<T> {
  const deadlineAtMs = performance.now() + timeoutMs;
  for (;;) {
    const answer = await ask();
    if (answer !== null) return answer;
    if (performance.now() > deadlineAtMs)
      throw new Error(`Waited ${timeoutMs} ms in vain for ${what}`);
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS));
  }
}
