/**
 * Restarts all voters in turn: drain one, wait for its clients to move, restart its process (by a command, or by hand),
 * wait until the group is healthy, undrain. Standbys come before them, and have no clients to drain.
 *
 * Progress is derived from the group: which nodes are drained, and when their processes started. An interrupted run
 * therefore resumes from its start time alone.
 */

import { taskText } from '../../base/task-progress.ts';
import type { NodeId } from '../../base/units.ts';
import { memberStatus } from '../../client/cluster-status.ts';
import type { KnownNode } from '../../client/node-directory.ts';
import { TaskWatch } from '../../client/task-watch.ts';
import { delay } from '../../io/pause.ts';
import {
  type AdminChange,
  AdminError,
  type ChangedResponse,
  NO_OPTIONS,
} from '../../protocol/admin/admin.ts';
import type { Check } from '../../protocol/admin/admin-plan.ts';
import type { MemberReport, MembersReport, NodeHealth } from '../../protocol/admin/admin-report.ts';
import { CliError } from '../invocation/cli-error.ts';
import { type NodeCommand, quoted } from '../invocation/command-words.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { groupFlag } from '../invocation/invocation.ts';
import { Progress } from '../invocation/progress.ts';
import { jsonLine } from '../output/json.ts';
import {
  hasStarted,
  missingOfStandby,
  missingWithout,
  nextToRestart,
  type StartedAt,
} from './restart-order.ts';

const POLL_INTERVAL_MS = 1_000;
/** Polls may fail during an election or after a lost connection. */
const FAILURES_MAX = 30;
/** Time for a restarted process to answer. Like `GATE_MS_MAX`, it restarts whenever a task of the node advances. */
const RESTART_MS_MAX = 10 * 60_000;
/** Time for a restarted node to catch up. */
const GATE_MS_MAX = 60 * 60_000;

export interface RestartOptions {
  /** Processes that started later are done. */
  readonly sinceMs: number;
  readonly isContinued: boolean;
  /** Further flags of the command that resumes the run. */
  readonly resumeFlags: string;
  /** null: the operator restarts each process by hand. */
  readonly command: NodeCommand | null;
}

interface Restarted {
  readonly nodeId: NodeId;
  readonly awayMs: number;
}

export class RollingRestart {
  readonly #invocation: Invocation;
  readonly #command: NodeCommand | null;
  readonly #sinceMs: number;
  readonly #isContinued: boolean;
  readonly #resumeFlags: string;
  readonly #progress: Progress;
  readonly #restarted: Restarted[] = [];
  #hasBegun = false;
  #groupId = '';
  /** What is being waited for. */
  #doing = 'asking the broker group';

  constructor(
    invocation: Invocation,
    { sinceMs, isContinued, resumeFlags, command }: RestartOptions,
  ) {
    const { clock, stderr } = invocation.environment;
    this.#invocation = invocation;
    this.#command = command;
    this.#sinceMs = sinceMs;
    this.#resumeFlags = resumeFlags;
    this.#isContinued = isContinued;
    this.#progress = new Progress(stderr, clock, () => `${this.#doing} ...`);
  }

  async run(): Promise<CliExit> {
    try {
      await this.#requirePossible();
      this.#hasBegun = true;
      await this.#all();
      this.#progress.stop();
      return this.#finished();
    } catch (error) {
      this.#progress.stop();
      if (this.#hasBegun) this.#sayHowToGoOn();
      throw error;
    }
  }

  async #all(): Promise<void> {
    for (;;) {
      const report = await this.#members();
      this.#groupId = report.groupId;
      const times = await this.#startTimes(report);
      const startedAt = (nodeId: NodeId): number | null => times.get(nodeId) ?? null;
      const nodeId = nextToRestart(report, startedAt, this.#sinceMs);
      if (nodeId === null) return this.#nameSkipped(report, startedAt);
      if (memberOf(report, nodeId).isStandby) {
        await this.#restartStandby(memberOf(report, nodeId));
        continue;
      }
      const isBack = hasStarted(startedAt(nodeId), this.#sinceMs);
      if (!isBack) await this.#restart(memberOf(report, nodeId));
      await this.#untilWhole(memberOf(report, nodeId));
      await this.#change({ kind: 'undrain', nodeId }, `undraining ${nodeId}`);
      this.#progress.say(`${nodeId}: undrained`);
    }
  }

  #nameSkipped({ members }: MembersReport, startedAt: StartedAt): void {
    for (const { nodeId, isStandby } of members) {
      if (isStandby && startedAt(nodeId) === null)
        this.#progress.say(`${nodeId}: this standby does not answer, and was not restarted`);
    }
  }

  async #restartStandby(member: MemberReport): Promise<void> {
    const { nodeId } = member;
    await this.#restartProcess(member, await this.#health(member));
    await this.#until(`${nodeId} to catch up`, GATE_MS_MAX, member, async () =>
      missingOfStandby(memberOf(await this.#members(), nodeId)),
    );
  }

  async #restart(member: MemberReport): Promise<void> {
    const { nodeId } = member;
    const before = await this.#health(member);
    const { sentence } = await this.#change({ kind: 'drain', nodeId }, `draining ${nodeId}`);
    this.#progress.say(`drained: ${sentence}`);
    // Draining takes time, and another node may have failed meanwhile.
    const quorum = `the broker group to have a quorum without ${nodeId}`;
    await this.#until(quorum, GATE_MS_MAX, null, async () =>
      missingWithout(await this.#members(), nodeId),
    );
    await this.#restartProcess(member, before);
  }

  async #restartProcess(member: MemberReport, before: NodeHealth | null): Promise<void> {
    const { clock } = this.#invocation.environment;
    const { nodeId } = member;
    const leftAtMs = clock.monotonicMs();
    if (this.#command === null) {
      this.#progress.say(`${nodeId}: restart its process now`);
      await this.#untilStarted(member, before, Number.POSITIVE_INFINITY);
    } else {
      await this.#runCommand(this.#command, member);
      await this.#untilStarted(member, before, RESTART_MS_MAX);
    }
    const awayMs = Math.round(clock.monotonicMs() - leftAtMs);
    this.#restarted.push({ nodeId, awayMs });
    this.#progress.say(`${nodeId}: started again`);
  }

  async #runCommand(command: NodeCommand, member: MemberReport): Promise<void> {
    const { nodeId, raftAddress, isStandby } = member;
    const { environment, signal } = this.#invocation;
    const host = raftAddress.slice(0, raftAddress.lastIndexOf(':'));
    const words = command.for({ node: nodeId, host, group: this.#groupId });
    this.#doing = `${nodeId}: ${words.join(' ')}`;
    this.#progress.say(`${nodeId}: ${words.join(' ')}`);
    const problem = await environment.runCommand(words, signal);
    signal.throwIfAborted();
    if (problem === null) return;
    throw new CliError({
      exit: CLI_EXIT.failure,
      what: `rolling-restart: ${nodeId} ${isStandby ? 'is a standby' : 'is drained'}, and its command failed`,
      why: `${words.join(' ')}: ${problem}`,
      todo: `make sure that the process of ${nodeId} runs, then resume`,
    });
  }

  async #untilStarted(
    member: MemberReport,
    before: NodeHealth | null,
    patienceMs: number,
  ): Promise<void> {
    const { nodeId } = member;
    await this.#until(`${nodeId} to be started again`, patienceMs, member, async () => {
      const health = await this.#health(member);
      if (health === null) return `${nodeId} is down, waiting for its process`;
      const isNew = before === null || health.bootCount !== before.bootCount;
      return isNew ? null : `${nodeId} has not restarted yet, waiting`;
    });
  }

  /** Waits until the checks of a rolling restart pass, so that any voter can be stopped next. */
  async #untilWhole(member: MemberReport): Promise<void> {
    const { nodeId } = member;
    await this.#until(
      `the broker group to be healthy with ${nodeId}`,
      GATE_MS_MAX,
      member,
      async () => {
        const failed = await this.#failedChecks();
        return failed[0] === undefined
          ? null
          : `${nodeId} is not caught up yet: ${failed[0].observed}`;
      },
    );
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
      const missing = await this.#asking(look);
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
          what: `rolling-restart: timed out after ${Math.round(patienceMs / 60_000)} min waiting for ${what}`,
          why: this.#doing,
          todo: 'find the cause, then resume',
        });
      }
      await delay(environment.clock, POLL_INTERVAL_MS, signal);
    }
  }

  async #change(change: AdminChange, doing: string): Promise<ChangedResponse> {
    const { environment, signal } = this.#invocation;
    const options = { ...NO_OPTIONS, actor: environment.actor };
    this.#doing = doing;
    for (;;) {
      const response = await this.#asking(() =>
        this.#invocation.admin().change(change, options, { signal }),
      );
      if (response.kind === 'refused') throw refusal(`${change.kind}`, response.checks);
      if (response.kind !== 'changed') {
        throw new AdminError('internal', `The broker group answered ${response.kind} to a change`);
      }
      if (response.state !== 'pending') return response;
      this.#doing = response.sentence;
      await delay(environment.clock, POLL_INTERVAL_MS, signal);
    }
  }

  async #requirePossible(): Promise<void> {
    const { members } = await this.#members();
    const drained = members.find(({ isDrained }) => isDrained);
    // When resuming, the drained node may be down and is restarted first. Each restart checks the other nodes again.
    if (drained !== undefined && this.#isContinued) return;
    const failed = await this.#failedChecks();
    if (failed.length > 0) throw refusal('rolling-restart', failed);
    if (drained === undefined) return;
    throw new CliError({
      exit: CLI_EXIT.refused,
      what: `rolling-restart: refused, ${drained.nodeId} is drained`,
      why: 'an operator has drained it, or a rolling restart was interrupted',
      todo: `mq-raft undrain ${drained.nodeId}${groupFlag(this.#invocation)}; or resume with the --since that the interrupted run printed`,
    });
  }

  async #failedChecks(): Promise<readonly Check[]> {
    const { environment, signal } = this.#invocation;
    const options = { ...NO_OPTIONS, actor: environment.actor, dryRun: true };
    const response = await this.#asking(() =>
      this.#invocation.admin().change({ kind: 'rollingRestart' }, options, { signal }),
    );
    if (response.kind !== 'planned' && response.kind !== 'refused') return [];
    return response.checks.filter(({ verdict }) => verdict === 'failed');
  }

  async #members(): Promise<MembersReport> {
    const { signal } = this.#invocation;
    const answer = await this.#asking(() =>
      this.#invocation.admin().question({ kind: 'members' }, { signal }),
    );
    if (answer.kind === 'members') return answer.report;
    throw new AdminError(
      'internal',
      `The broker group answered ${answer.kind} to a members request`,
    );
  }

  /** Process start times on the local clock, so that clock skew between machines does not matter. */
  async #startTimes({ members }: MembersReport): Promise<ReadonlyMap<NodeId, number>> {
    const { clock } = this.#invocation.environment;
    const times = new Map<NodeId, number>();
    await Promise.all(
      members.map(async (member) => {
        const health = await this.#health(member);
        if (health !== null) times.set(member.nodeId, clock.wallMs() - health.uptimeMs);
      }),
    );
    return times;
  }

  async #health(member: MemberReport): Promise<NodeHealth | null> {
    const { signal } = this.#invocation;
    const health = await this.#invocation.admin().nodeHealth(nodeOf(member), signal);
    return health instanceof Error ? null : health;
  }

  /** Retries after transient failures. */
  async #asking<T>(ask: () => Promise<T>): Promise<T> {
    for (let failures = 0; ; failures++) {
      try {
        return await ask();
      } catch (error) {
        const isForNow = error instanceof AdminError && ['timeout', 'busy'].includes(error.code);
        if (!isForNow || failures >= FAILURES_MAX) throw error;
      }
    }
  }

  #finished(): CliExit {
    const { output, paint, print } = this.#invocation;
    const names = this.#restarted.map(({ nodeId }) => nodeId);
    if (output === 'json') {
      print(jsonLine({ kind: 'rollingRestart', since: this.#since, restarted: this.#restarted }));
    } else {
      print(
        `${paint('done', 'good')}: ${names.join(', ') || 'no node'} restarted, one after another\n`,
      );
    }
    return CLI_EXIT.ok;
  }

  #sayHowToGoOn(): void {
    const command = this.#command === null ? '' : ` --command ${quoted(this.#command.text)}`;
    this.#invocation.note(
      `completed restarts are kept; resume with\n  mq-raft rolling-restart --since ${this.#since}${command}${this.#resumeFlags}`,
    );
  }

  get #since(): string {
    return new Date(this.#sinceMs).toISOString();
  }
}

function nodeOf({ nodeId, raftAddress }: MemberReport): KnownNode {
  return { nodeId, raft: raftAddress, grpc: null, http: null };
}

function memberOf({ members }: MembersReport, nodeId: NodeId): MemberReport {
  const member = members.find((each) => each.nodeId === nodeId);
  if (member !== undefined) return member;
  throw new AdminError('internal', `Voter ${nodeId} is missing from the member list`);
}

function refusal(what: string, checks: readonly Check[]): CliError {
  const failed = checks.filter(({ verdict }) => verdict === 'failed');
  return new CliError({
    exit: CLI_EXIT.refused,
    what: `${what}: refused`,
    why: failed.map(({ id, observed }) => `${id}: ${observed}`).join('\n'),
    todo: failed.find(({ remedy }) => remedy !== '')?.remedy ?? null,
  });
}
