/**
 * Restarts the machines in turn: drain the voters of one, wait for their clients to move, restart its brokers (by a
 * command, or by hand), wait until their groups are healthy, undrain. Standbys have no clients to drain.
 *
 * Progress is derived from the groups: which nodes are drained, and when their processes started. An interrupted run
 * therefore resumes from its start time alone.
 */

import { machineOf } from '../../base/machine.ts';
import { taskText } from '../../base/task-progress.ts';
import type { NodeId } from '../../base/units.ts';
import { memberStatus } from '../../client/cluster-status.ts';
import { TaskWatch } from '../../client/task-watch.ts';
import { delay } from '../../io/pause.ts';
import type { MemberReport, MembersReport, NodeHealth } from '../../protocol/admin/admin-report.ts';
import { inForce } from '../../protocol/requests/security.ts';
import { POLL_INTERVAL_MS } from '../change/change.ts';
import { CliError } from '../invocation/cli-error.ts';
import { type NodeCommand, quoted, shellWord } from '../invocation/command-words.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import { groupFlag, type Invocation } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { jsonLine, withBrokerGroup } from '../output/json.ts';
import {
  changeAll,
  GroupAdmin,
  type GroupNode,
  inEach,
  memberOf,
  membersOn,
  nodeOf,
  requireMachine,
} from './machines/group-admin.ts';
import {
  type GroupProgress,
  hasStarted,
  missingOfStandby,
  missingWithout,
  nextRound,
  type Scope,
} from './restart-order.ts';

/** Time for a restarted process to answer. Like `GATE_MS_MAX`, it restarts whenever a task of the node advances. */
const RESTART_MS_MAX = 10 * 60_000;
/** Time for a restarted node to catch up. */
const GATE_MS_MAX = 60 * 60_000;
const ROLLING_RESTART = { kind: 'rollingRestart' } as const;

export interface RestartOptions {
  /** The start time of the run that is resumed; null for a new run. */
  readonly sinceMs: number | null;
  /** null: all machines. */
  readonly machine: string | null;
  /** null: the operator restarts the processes by hand. */
  readonly command: NodeCommand | null;
}

interface RoundNode extends GroupNode {
  readonly groupId: string;
  /** It has been restarted since the run began. */
  readonly isBack: boolean;
}

export class RollingRestart {
  readonly #invocation: Invocation;
  readonly #command: NodeCommand | null;
  readonly #scope: Scope;
  readonly #isContinued: boolean;
  readonly #progress: Progress;
  readonly #restarted: (GroupNode & { readonly awayMs: number })[] = [];
  #groups: readonly GroupAdmin[] = [];
  #hasBegun = false;
  /** What is being waited for. */
  #doing = 'asking the broker group';

  constructor(invocation: Invocation, { sinceMs, machine, command }: RestartOptions) {
    const { clock, stderr } = invocation.environment;
    const isMachineWide = command?.isForMachine === true;
    this.#invocation = invocation;
    this.#command = command;
    this.#scope = { sinceMs: sinceMs ?? clock.wallMs(), machine, isMachineWide };
    this.#isContinued = sinceMs !== null;
    this.#progress = new Progress(stderr, clock, () => `${this.#doing} ...`);
  }

  async run(): Promise<CliExit> {
    try {
      this.#groups = await GroupAdmin.all(this.#invocation);
      await this.#requirePossible();
      this.#hasBegun = true;
      for (const group of this.#groups) group.isPatient = true;
      while (await this.#nextMachine());
      this.#progress.stop();
      return this.#finished();
    } catch (error) {
      this.#progress.stop();
      if (this.#hasBegun) this.#sayHowToGoOn();
      throw error;
    }
  }

  /** @returns false if none is left */
  async #nextMachine(): Promise<boolean> {
    const seen = await inEach(this.#groups, (group) => this.#progressOf(group));
    const round = nextRound(seen, this.#scope);
    if (round === null) {
      for (const each of seen) this.#nameSkipped(each);
      return false;
    }
    const nodes = seen.flatMap(({ group, report, startedAt }, at) =>
      (round.members[at] ?? []).map((member): RoundNode => {
        const isBack = hasStarted(startedAt(member.nodeId), this.#scope.sinceMs);
        return { group, groupId: report.groupId, member, isBack };
      }),
    );
    const due = nodes.filter(({ isBack }) => !isBack);
    if (due.length > 0) await this.#restart(round.machine, this.#scope.isMachineWide ? nodes : due);
    for (const node of nodes) await this.#untilWhole(node);
    const voters = nodes.filter(({ member }) => !member.isStandby);
    await this.#change('undrain', voters);
    if (voters.length > 0) this.#progress.say(`${nameOf(round.machine, voters)}: undrained`);
    return true;
  }

  /** Start times are on the local clock, so that clock skew between machines does not matter. */
  async #progressOf(group: GroupAdmin) {
    const { clock } = this.#invocation.environment;
    const report = await group.members();
    const times = new Map<NodeId, number>();
    await inEach(report.members, async (member) => {
      const health = await group.health(member);
      if (health !== null) times.set(member.nodeId, clock.wallMs() - health.uptimeMs);
    });
    return { group, report, startedAt: (nodeId: NodeId) => times.get(nodeId) ?? null };
  }

  #nameSkipped({ group, report, startedAt }: GroupProgress & { readonly group: GroupAdmin }): void {
    const { machine } = this.#scope;
    for (const { nodeId, isStandby } of machine === null
      ? report.members
      : membersOn(machine, report)) {
      if (isStandby && startedAt(nodeId) === null)
        this.#progress.say(
          `${group.labelOf(nodeId)}: this standby does not answer, and was not restarted`,
        );
    }
  }

  async #restart(machine: string, nodes: readonly RoundNode[]): Promise<void> {
    const { clock } = this.#invocation.environment;
    const name = nameOf(machine, nodes);
    const before = await inEach(nodes, ({ group, member }) => group.health(member));
    if (before.some(mayLackAccessMode))
      this.#progress.say(`${name}: 0.7.0 starts only if access-mode is set; the default was off`);
    const voters = nodes.filter(({ member }) => !member.isStandby);
    const [drained, another] = await this.#change('drain', voters);
    if (drained !== undefined)
      this.#progress.say(`drained: ${another === undefined ? drained.sentence : name}`);
    const command = this.#command;
    let leftAtMs: number | undefined;
    for (const batch of command?.isForMachine === false ? nodes.map((node) => [node]) : [nodes]) {
      await this.#untilSpared(machine, batch);
      leftAtMs ??= clock.monotonicMs();
      if (command !== null) await this.#runCommand(command, machine, batch);
      else
        this.#progress.say(
          `${name}: restart its ${batch.length === 1 ? 'process' : 'brokers'} now`,
        );
    }
    for (const [at, node] of nodes.entries()) {
      await this.#untilStarted(node, before[at] ?? null);
      this.#restarted.push({ ...node, awayMs: Math.round(clock.monotonicMs() - (leftAtMs ?? 0)) });
    }
    this.#progress.say(`${name}: started again`);
  }

  /** Draining takes time, and another node may have failed meanwhile. */
  async #untilSpared(machine: string, nodes: readonly GroupNode[]): Promise<void> {
    const groups = [
      ...new Set(nodes.map(({ group }) => group)),
      ...(await this.#bystanders(machine)),
    ];
    const name = nameOf(machine, nodes);
    await this.#until(`a quorum without ${name}`, GATE_MS_MAX, null, async () => {
      const missing = await inEach(groups, async (group) => {
        const report = await group.members();
        const away = this.#scope.isMachineWide
          ? membersOn(machine, report)
          : nodes.filter((node) => node.group === group).map(({ member }) => member);
        const why = missingWithout(
          report,
          away.map(({ nodeId }) => nodeId),
        );
        return why !== null && group.name !== null ? `${group.name}: ${why}` : why;
      });
      return missing.find((why) => why !== null) ?? null;
    });
  }

  /** With --broker-group, a command for the machine may stop the brokers of other groups too. */
  async #bystanders(machine: string): Promise<readonly GroupAdmin[]> {
    const { brokerGroup } = this.#invocation.brokerGroup;
    if (brokerGroup === undefined || !this.#scope.isMachineWide) return [];
    const all = await this.#invocation.admin().directory.wholeCluster();
    return all
      .filter(
        ({ group, nodes }) =>
          group !== brokerGroup && nodes.some(({ raft }) => machineOf(raft) === machine),
      )
      .filter(({ group }) => group !== '')
      .map(({ group }) => new GroupAdmin(this.#invocation, group));
  }

  async #runCommand(
    command: NodeCommand,
    machine: string,
    nodes: readonly RoundNode[],
  ): Promise<void> {
    const { environment, signal } = this.#invocation;
    const { groupId, member } = nodes[0]!; // a round has a node
    const name = nameOf(machine, nodes);
    // As it was written: the aliases of ssh are case-sensitive.
    const host = member.raftAddress.slice(0, machine.length);
    const words = command.for({ node: member.nodeId, host, group: groupId });
    this.#doing = `${name}: ${words.join(' ')}`;
    this.#progress.say(this.#doing);
    const problem = await environment.runCommand(words, signal);
    signal.throwIfAborted();
    if (problem === null) return;
    throw new CliError({
      exit: CLI_EXIT.failure,
      what: `${this.#verb}: ${name} ${member.isStandby ? 'is a standby' : 'is drained'}, and its command failed`,
      why: `${words.join(' ')}: ${problem}`,
      todo: `make sure that ${name} runs, then resume`,
    });
  }

  async #untilStarted(node: GroupNode, before: NodeHealth | null): Promise<void> {
    const { group, member } = node;
    const name = group.labelOf(member.nodeId);
    const patienceMs = this.#command === null ? Number.POSITIVE_INFINITY : RESTART_MS_MAX;
    await this.#until(`${name} to be started again`, patienceMs, member, async () => {
      const health = await group.health(member);
      if (health === null) return `${name} is down, waiting for its process`;
      const isNew = before === null || health.bootCount !== before.bootCount;
      return isNew ? null : `${name} has not restarted yet, waiting`;
    });
  }

  /** Waits until a standby keeps up, or until any voter of the group can be stopped next. */
  async #untilWhole({ group, member }: GroupNode): Promise<void> {
    const name = group.labelOf(member.nodeId);
    await this.#until(`${name} to catch up`, GATE_MS_MAX, member, async () => {
      if (member.isStandby) return missingOfStandby(memberOf(await group.members(), member.nodeId));
      const [failed] = await group.failedChecks(ROLLING_RESTART);
      return failed === undefined ? null : `${name} is not caught up yet: ${failed.observed}`;
    });
  }

  /**
   * @param watched the node whose long tasks are shown, and extend the wait while they advance
   * @param look describes what is still missing; null when the wait is over
   */
  async #until(
    what: string,
    patienceMs: number,
    watched: MemberReport | null,
    look: () => Promise<string | null>,
  ): Promise<void> {
    const { environment, signal } = this.#invocation;
    const watch = new TaskWatch();
    let untilMs = environment.clock.monotonicMs() + patienceMs;
    for (;;) {
      const missing = await look();
      if (missing === null) return;
      const nodes =
        watched === null
          ? []
          : [await memberStatus(this.#invocation.client(), nodeOf(watched), signal)];
      if (watch.hasAdvanced(nodes)) untilMs = environment.clock.monotonicMs() + patienceMs;
      const tasks = nodes.flatMap((node) => node.tasks ?? []).map(taskText);
      this.#doing = tasks.length === 0 ? missing : `${watched?.nodeId}: ${tasks.join('; ')}`;
      if (environment.clock.monotonicMs() >= untilMs) {
        throw new CliError({
          exit: CLI_EXIT.pending,
          what: `${this.#verb}: timed out after ${Math.round(patienceMs / 60_000)} min waiting for ${what}`,
          why: this.#doing,
          todo: 'find the cause, then resume',
        });
      }
      await delay(environment.clock, POLL_INTERVAL_MS, signal);
    }
  }

  #change(kind: 'drain' | 'undrain', nodes: readonly GroupNode[]) {
    this.#doing = `${kind}ing ${nodes.map(({ member }) => member.nodeId).join(', ')}`;
    return changeAll(this.#invocation, kind, nodes, (sentence) => {
      this.#doing = sentence;
    });
  }

  async #requirePossible(): Promise<void> {
    const reports = await inEach(this.#groups, (group) => group.members());
    if (this.#scope.machine !== null) requireMachine(this.#scope.machine, reports);
    for (const [at, group] of this.#groups.entries()) await this.#requireReady(group, reports[at]!);
  }

  async #requireReady(group: GroupAdmin, report: MembersReport): Promise<void> {
    const { isMachineWide, machine } = this.#scope;
    const own = machine === null ? report.members : membersOn(machine, report);
    if (own.length === 0) return;
    if (isMachineWide) this.#requireOneVoterEach(group, report, own);
    const drained = report.members.filter(({ isDrained }) => isDrained);
    const foreign = drained.find((each) =>
      machine === null ? !this.#isContinued : !own.includes(each),
    );
    // Always asked, because this also refuses a group that is too old for a rolling upgrade (older-cluster.ts).
    const failed = await group.failedChecks(ROLLING_RESTART);
    // A drained node may be down, and is restarted first. Each restart checks the other nodes again.
    if (drained.length > 0 && foreign === undefined) return;
    if (failed.length > 0) throw group.refusal(this.#verb, failed);
    if (foreign === undefined) return;
    const undrain =
      group.name === null
        ? `undrain ${foreign.nodeId}${groupFlag(this.#invocation)}`
        : `machine undrain ${shellWord(machineOf(foreign.raftAddress))}`;
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: `${this.#verb}: refused, ${group.labelOf(foreign.nodeId)} is drained`,
      why: 'an operator has drained it, or a rolling restart was interrupted',
      todo: `mq-raft ${undrain}; or resume with the --since that the interrupted run printed`,
    });
  }

  #requireOneVoterEach(
    group: GroupAdmin,
    { voters }: MembersReport,
    members: readonly MemberReport[],
  ): void {
    const machines = members
      .filter(({ nodeId }) => voters.includes(nodeId))
      .map(({ raftAddress }) => machineOf(raftAddress));
    const shared = machines.find((machine, at) => machines.indexOf(machine) !== at);
    if (shared === undefined) return;
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: `${this.#verb}: refused, nothing was changed`,
      why: `${shared} runs several voters of ${group.name ?? 'the broker group'}, and the command would stop them together`,
      todo: 'give a command with {node}',
    });
  }

  #finished(): CliExit {
    const { output, paint, print } = this.#invocation;
    if (output === 'json') {
      for (const group of this.#groups) {
        const restarted = this.#restarted
          .filter((each) => each.group === group)
          .map(({ member, awayMs }) => ({ nodeId: member.nodeId, awayMs }));
        const line = jsonLine({ kind: 'rollingRestart', since: this.#since, restarted });
        print(group.name === null ? line : withBrokerGroup(line, group.name));
      }
      return CLI_EXIT.ok;
    }
    const names = this.#restarted.map(({ group, member }) =>
      group.name === null ? member.nodeId : machineOf(member.raftAddress),
    );
    const order = this.#scope.machine === null ? ', one after another' : '';
    print(
      `${paint('done', 'good')}: ${[...new Set(names)].join(', ') || 'no node'} restarted${order}\n`,
    );
    return CLI_EXIT.ok;
  }

  #sayHowToGoOn(): void {
    const { machine } = this.#scope;
    const words = machine === null ? this.#verb : `${this.#verb} ${shellWord(machine)}`;
    const command = this.#command === null ? '' : ` --command ${quoted(this.#command.text)}`;
    this.#invocation.note(
      `completed restarts are kept; resume with\n  mq-raft ${words} --since ${this.#since}${command}${groupFlag(this.#invocation)}`,
    );
  }

  get #verb(): string {
    return this.#scope.machine === null ? 'rolling-restart' : 'machine restart';
  }

  get #since(): string {
    return new Date(this.#scope.sinceMs).toISOString();
  }
}

/** 0.6.0 does not report whether its mode was chosen. */
function mayLackAccessMode(health: NodeHealth | null): boolean {
  if (health?.exposure === undefined || health.featureLevelMax > 6) return false;
  return health.security === undefined || inForce(health.security).accessMode === 'off';
}

function nameOf(machine: string, nodes: readonly GroupNode[]): string {
  const [only, another] = nodes;
  if (only !== undefined && another === undefined) return only.group.labelOf(only.member.nodeId);
  return `${machine} (${nodes.map(({ member }) => member.nodeId).join(', ')})`;
}
