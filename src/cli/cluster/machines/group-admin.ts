/** The administration of one broker group, for commands that act on a machine and so on many groups at once. */
import { machineOf } from '../../../base/machine.ts';
import { mapBounded } from '../../../base/map-bounded.ts';
import type { NodeId } from '../../../base/units.ts';
import type { AdminClient } from '../../../client/admin-client.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../client/limits.ts';
import type { KnownNode } from '../../../client/node-directory.ts';
import { delay } from '../../../io/pause.ts';
import {
  type AdminChange,
  AdminError,
  type ChangedResponse,
  NO_OPTIONS,
} from '../../../protocol/admin/admin.ts';
import type { Check } from '../../../protocol/admin/admin-plan.ts';
import type {
  MemberReport,
  MembersReport,
  NodeHealth,
} from '../../../protocol/admin/admin-report.ts';
import { POLL_INTERVAL_MS } from '../../change/change.ts';
import { CliError } from '../../invocation/cli-error.ts';
import { severalGroups } from '../../invocation/each-group.ts';
import { CLI_EXIT } from '../../invocation/exit-codes.ts';
import type { Invocation } from '../../invocation/invocation.ts';

/** Polls may fail during an election or after a lost connection. */
const FAILURES_MAX = 30;

export class GroupAdmin {
  /** null: the command is about one broker group. */
  readonly name: string | null;
  /** Whether timeouts are retried. Before the first change, a silent group ends the command instead. */
  isPatient = false;
  readonly #invocation: Invocation;
  readonly #admin: AdminClient;

  constructor(invocation: Invocation, name: string | null) {
    this.name = name;
    this.#invocation = invocation;
    this.#admin = name === null ? invocation.admin() : invocation.admin().of(name);
  }

  /** The named broker group, or else all. */
  static async all(invocation: Invocation): Promise<readonly GroupAdmin[]> {
    const names = (await severalGroups(invocation))?.map(({ group }) => group) ?? [null];
    return names.map((name) => new GroupAdmin(invocation, name));
  }

  /** Broker groups may use the same node ids. */
  labelOf(nodeId: string): string {
    return this.name === null ? nodeId : `${nodeId} of ${this.name}`;
  }

  async members(): Promise<MembersReport> {
    const { signal } = this.#invocation;
    const answer = await this.#asking(() => this.#admin.question({ kind: 'members' }, { signal }));
    if (answer.kind === 'members') return answer.report;
    throw new AdminError(
      'internal',
      `The broker group answered ${answer.kind} to a members request`,
    );
  }

  async health(member: MemberReport): Promise<NodeHealth | null> {
    const health = await this.#admin.nodeHealth(nodeOf(member), this.#invocation.signal);
    return health instanceof Error ? null : health;
  }

  /** Makes a dry run. */
  async failedChecks(change: AdminChange): Promise<readonly Check[]> {
    const response = await this.#send(change, { dryRun: true });
    if (response.kind !== 'planned' && response.kind !== 'refused') return [];
    return response.checks.filter(({ verdict }) => verdict === 'failed');
  }

  /** Begins the change, or asks how far it is. @throws CliError if it is refused */
  async change(change: AdminChange): Promise<ChangedResponse> {
    const response = await this.#send(change, { dryRun: false });
    if (response.kind === 'refused') throw this.refusal(change.kind, response.checks);
    if (response.kind === 'changed') return response;
    throw new AdminError('internal', `The broker group answered ${response.kind} to a change`);
  }

  refusal(what: string, checks: readonly Check[]): CliError {
    const failed = checks.filter(({ verdict }) => verdict === 'failed');
    return new CliError({
      exit: CLI_EXIT.refused,
      what: `${what}: refused${this.name === null ? '' : ` by ${this.name}`}`,
      why: failed.map(({ id, observed }) => `${id}: ${observed}`).join('\n'),
      todo: failed.find(({ remedy }) => remedy !== '')?.remedy ?? null,
    });
  }

  #send(change: AdminChange, { dryRun }: { readonly dryRun: boolean }) {
    const { environment, signal } = this.#invocation;
    const options = { ...NO_OPTIONS, actor: environment.actor, dryRun };
    return this.#asking(() => this.#admin.change(change, options, { signal }));
  }

  async #asking<T>(ask: () => Promise<T>): Promise<T> {
    for (let failures = 0; ; failures++) {
      try {
        return await ask();
      } catch (error) {
        if (!(error instanceof AdminError)) throw error;
        const isForNow = ['timeout', 'busy'].includes(error.code);
        if (isForNow && this.isPatient && failures < FAILURES_MAX) continue;
        if (this.name !== null) this.#invocation.note(`${this.name}: ${error.message}`);
        throw error;
      }
    }
  }
}

export interface GroupNode {
  readonly group: GroupAdmin;
  readonly member: MemberReport;
}

export function inEach<Item, Result>(
  items: readonly Item[],
  work: (item: Item) => Promise<Result>,
) {
  return mapBounded(items, GROUPS_AT_ONCE_MAX, work);
}

/** The changes run side by side, so that a machine's clients leave once. @returns the last answer for each node */
export async function changeAll(
  { environment, signal }: Invocation,
  kind: 'drain' | 'undrain',
  nodes: readonly GroupNode[],
  onPending: (sentence: string) => void,
): Promise<readonly ChangedResponse[]> {
  const answers = new Map<GroupNode, ChangedResponse>();
  for (let open = nodes; ; await delay(environment.clock, POLL_INTERVAL_MS, signal)) {
    await inEach(open, async (node) => {
      answers.set(node, await node.group.change({ kind, nodeId: node.member.nodeId }));
    });
    open = open.filter((node) => answers.get(node)?.state === 'pending');
    if (open[0] === undefined) return nodes.flatMap((node) => answers.get(node) ?? []);
    onPending(answers.get(open[0])?.sentence ?? '');
  }
}

export function membersOn(machine: string, { members }: Pick<MembersReport, 'members'>) {
  return members.filter(({ raftAddress }) => machineOf(raftAddress) === machine);
}

export function memberOf({ members }: MembersReport, nodeId: NodeId): MemberReport {
  const member = members.find((each) => each.nodeId === nodeId);
  if (member !== undefined) return member;
  throw new AdminError('internal', `Voter ${nodeId} is missing from the member list`);
}

export function nodeOf({ nodeId, raftAddress }: MemberReport): KnownNode {
  return { nodeId, raft: raftAddress, grpc: null, http: null };
}

/** @throws CliError unless a member runs on the machine */
export function requireMachine(machine: string, reports: readonly MembersReport[]): void {
  const all = reports.flatMap(({ members }) => members.map((each) => machineOf(each.raftAddress)));
  if (all.includes(machine)) return;
  throw new CliError({
    exit: CLI_EXIT.notFound,
    what: `No broker runs on ${machine}`,
    why: `the machines are ${[...new Set(all)].sort().join(', ')}`,
    todo: null,
  });
}
