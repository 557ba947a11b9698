/**
 * The client for administration. Any node of a group can be asked, and forwards to the leader where needed.
 * A change can be repeated safely, because it names a target state (protocol/admin/admin.ts).
 *
 * Not here: what an operator is shown (cli/).
 */

import { unreachable } from '../base/assert.ts';
import type { Clock } from '../io/clock.ts';
import {
  ADMIN_CALLS,
  type AdminCall,
  type AdminChange,
  AdminError,
  type AdminFailureCode,
  type AdminQuestion,
  type AdminReply,
  type AdminRequest,
  type AdminResponse,
  type ChangeOptions,
  isChange,
  NO_OPTIONS,
} from '../protocol/admin/admin.ts';
import type { NodeHealth } from '../protocol/admin/admin-report.ts';
import { hasReason, worded } from '../protocol/failures/reasons.ts';
import { BrokerCallFailure, type CallClient, createCallClient } from './call-client.ts';
import { Connections } from './connections.ts';
import { ATTEMPT_TIMEOUT_MS, CHANGE_ATTEMPT_TIMEOUT_MS, STATUS_TIMEOUT_MS } from './limits.ts';
import {
  type KnownGroup,
  type KnownNode,
  type NodeDirectory,
  NoNodesKnown,
} from './node-directory.ts';
import {
  type AttemptOutcome,
  attemptsPhrase,
  type FailedAttempt,
  inRounds,
} from './retry-rounds.ts';
import { shortFailure } from './short-reason.ts';

export type AdminCallClient = CallClient<AdminCall, AdminReply>;

/** @param address `host:port` of a broker's port for peers and administration */
export function createAdminCallClient(address: string): AdminCallClient {
  return createCallClient(address, ADMIN_CALLS.definition().call);
}

export interface AdminClientOptions {
  readonly directory: NodeDirectory;
  readonly connect: (raftAddress: string) => AdminCallClient;
  readonly clock: Clock;
  /** Timeout of a whole call, including all attempts. */
  readonly timeoutMs: number;
  /** The broker group to ask; null: the only one. */
  readonly group: string | null;
}

export interface AdminCallOptions {
  readonly signal: AbortSignal;
  readonly timeoutMs?: number;
  /** Accept the asked node's own, possibly stale, view. */
  readonly stale?: boolean;
}

/** The broker group is unknown, or none was named although there are several. */
export class GroupUnclear extends Error {
  override readonly name = 'GroupUnclear';
  readonly groups: readonly string[];
  constructor(asked: string | null, groups: readonly string[]) {
    super(asked === null ? 'There are several broker groups' : `There is no broker group ${asked}`);
    this.groups = groups;
  }
}

/** @param asked the group's name; null selects the only group @throws GroupUnclear, NoNodesKnown */
export async function chosenGroup(
  directory: NodeDirectory,
  asked: string | null,
): Promise<KnownGroup> {
  const names = await directory.names();
  const [first = ''] = names;
  // Nodes that were given by address have no name.
  if (names.length === 1 && (asked === null || first === '')) return directory.groupNamed(first);
  if (asked === null) throw new GroupUnclear(null, names);
  try {
    return await directory.groupNamed(asked);
  } catch (error) {
    if (error instanceof NoNodesKnown && !names.includes(asked))
      throw new GroupUnclear(asked, names);
    throw error;
  }
}

/** The named group, or else the whole cluster. @throws GroupUnclear, NoNodesKnown */
export async function chosenGroups(
  directory: NodeDirectory,
  asked?: string,
): Promise<readonly KnownGroup[]> {
  return asked === undefined ? directory.wholeCluster() : [await chosenGroup(directory, asked)];
}

export class AdminClient {
  readonly directory: NodeDirectory;
  readonly #options: AdminClientOptions;
  readonly #connections: Connections<AdminCallClient>;

  constructor(options: AdminClientOptions, connections = new Connections(options.connect)) {
    this.directory = options.directory;
    this.#options = options;
    this.#connections = connections;
  }

  /** A client for that broker group, which is closed with this one. */
  of(group: string): AdminClient {
    return new AdminClient({ ...this.#options, group }, this.#connections);
  }

  question(question: AdminQuestion, options: AdminCallOptions): Promise<AdminResponse> {
    return this.#call(question, NO_OPTIONS, options);
  }

  change(
    change: AdminChange,
    changeOptions: ChangeOptions,
    options: AdminCallOptions,
  ): Promise<AdminResponse> {
    return this.#call(change, changeOptions, options);
  }

  /** Asks only this node. @returns the error if it does not answer */
  async nodeHealth(node: KnownNode, signal: AbortSignal): Promise<NodeHealth | AdminError> {
    const request = { kind: 'health' } as const;
    const call = { remainingMs: STATUS_TIMEOUT_MS, hops: 0, stale: true, request };
    const outcome = await this.#attempt(node, { ...call, options: NO_OPTIONS }, signal);
    if (outcome.kind === 'trouble') {
      signal.throwIfAborted();
      return outcome.problem;
    }
    const { answer } = outcome;
    return answer.kind === 'health'
      ? answer.health
      : new AdminError('unsupported', `it answered ${answer.kind}`);
  }

  /** The selected broker group. @throws GroupUnclear, NoNodesKnown */
  group(): Promise<KnownGroup> {
    return chosenGroup(this.directory, this.#options.group);
  }

  close(): void {
    this.directory.close();
    this.#connections.close();
  }

  async #call(
    request: AdminRequest,
    changeOptions: ChangeOptions,
    options: AdminCallOptions,
  ): Promise<AdminResponse> {
    const { clock } = this.#options;
    const { directory } = this;
    const { signal, stale = false, timeoutMs = this.#options.timeoutMs } = options;
    const attemptMs = isChange(request) ? CHANGE_ATTEMPT_TIMEOUT_MS : ATTEMPT_TIMEOUT_MS;
    const outcome = await inRounds<AdminResponse, AdminError>({
      directory,
      clock,
      timeoutMs,
      signal,
      findGroup: () => this.group(),
      attempt: (node, { leftMs }) => {
        const remainingMs = Math.ceil(Math.min(leftMs, attemptMs));
        const call = { remainingMs, hops: 0, stale, request, options: changeOptions };
        return this.#attempt(node, call, signal);
      },
    });
    if (outcome.kind === 'answer') return outcome.answer;
    throw summaryOf(timeoutMs, outcome.attempts);
  }

  async #attempt(
    node: KnownNode,
    call: AdminCall,
    signal: AbortSignal,
  ): Promise<AttemptOutcome<AdminResponse, AdminError>> {
    try {
      return outcomeOf(await this.#connections.to(node.raft).call(call, signal));
    } catch (error) {
      if (!(error instanceof BrokerCallFailure)) throw error;
      signal.throwIfAborted();
      const isUnknown = error.reason === 'unsupported';
      const { message, reason } =
        isUnknown && !error.isWrongPort
          ? worded('nodeTooOld', { address: node.raft })
          : shortFailure(error);
      return troubled(isUnknown ? 'unsupported' : 'timeout', message, { cause: error, reason });
    }
  }
}

/** @throws AdminError if a retry cannot help */
function outcomeOf(reply: AdminReply): AttemptOutcome<AdminResponse, AdminError> {
  switch (reply.kind) {
    case 'answer':
      return { kind: 'answer', answer: reply.response };
    case 'notLeader': {
      const { message, reason } = worded('leadsNoMore', { term: reply.term });
      return troubled('timeout', message, { reason });
    }
    case 'failure': {
      const { code, message, reason } = reply;
      if (hasReason(reply, 'servesNobody')) return troubled('busy', message, { reason });
      if (!PASSING.includes(code)) throw new AdminError(code, message, { reason });
      return troubled(code, message, { reason });
    }
    default:
      return unreachable(reply);
  }
}

const PASSING: readonly AdminFailureCode[] = ['timeout', 'busy', 'underRepair'];

function troubled(...words: ConstructorParameters<typeof AdminError>) {
  return { kind: 'trouble', problem: new AdminError(...words) } as const;
}

/** One attempt whose outcome is unknown makes the outcome of the whole call unknown. */
function summaryOf(timeoutMs: number, attempts: readonly FailedAttempt<AdminError>[]): AdminError {
  const last = attempts.at(-1)?.problem;
  const isUnknown = attempts.some(({ problem }) => problem.code === 'timeout');
  const code = last === undefined || isUnknown ? 'timeout' : last.code;
  const tried = last === undefined ? worded('noNodeAsked') : attemptsPhrase(attempts);
  const cause = last === undefined ? {} : { cause: last };
  const { message, reason } = worded('adminAttemptsFailed', { timeoutMs, attempts: tried });
  return new AdminError(code, message, { ...cause, reason });
}
