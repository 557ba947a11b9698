/** Finds the nodes from which a backup is read. */
import type { LogIndex } from '../../base/units.ts';
import type { BackupNodeClient } from '../../client/backup-client.ts';
import { clusterStatus } from '../../client/cluster-status.ts';
import type { MqClient } from '../../client/mq-client.ts';
import { type KnownNode, NoNodesKnown } from '../../client/node-directory.ts';
import { delay } from '../../io/pause.ts';
import { BackupNodeFailure } from '../../protocol/nodes/backup.ts';
import { BACKUP_RETRY_MS } from '../../store/offline/backup/limits.ts';
import { CliError } from '../invocation/cli-error.ts';
import { CLI_EXIT } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';

/** Looks up the group's current nodes on each use, and reuses connections. */
export class BackupNodes {
  readonly #invocation: Invocation;
  readonly #only: string | null;
  readonly #open = new Map<string, BackupNodeClient>();
  /** The reason for each node's latest refusal of the caller, by address. */
  readonly #refusals = new Map<string, string>();
  /** The leader's address. */
  #leader: string | null = null;

  constructor(invocation: Invocation, only: string | null) {
    this.#invocation = invocation;
    this.#only = only;
  }

  /** Asks the leader for a log index that covers everything acknowledged so far. */
  async mark(isPatient: boolean): Promise<LogIndex> {
    const { environment, signal, timeoutMs } = this.#invocation;
    const { clock } = environment;
    const untilMs = clock.monotonicMs() + (isPatient ? Infinity : Math.max(timeoutMs, MARK_MS_MIN));
    // The loop ends with an answer or at the deadline.
    for (;;) {
      const why: string[] = [];
      const known = await this.#known();
      const ofKnown = await this.#markAmong(known, why);
      if (ofKnown !== null) return ofKnown;
      const { others, leader } = await this.#beyond(known);
      const ofOthers = await this.#markAmong(others, why);
      if (ofOthers !== null) return ofOthers;
      const [byAll] = this.#refusals.size === why.length ? this.#refusals.values() : [];
      const refusal = this.#refusals.get(leader ?? '') ?? byAll;
      if (refusal !== undefined) throw forbidden(refusal);
      this.#invocation.admin().directory.forget();
      if (clock.monotonicMs() > untilMs) throw noLeader(why);
      await delay(clock, BACKUP_RETRY_MS, signal);
    }
  }

  /** @param why collects the reason of each node that gives no mark */
  async #markAmong(nodes: readonly KnownNode[], why: string[]): Promise<LogIndex | null> {
    const { signal } = this.#invocation;
    for (const { raft, nodeId } of nodes) {
      const name = nodeId ?? raft;
      try {
        const { committedIndex } = await this.#at(raft, name).mark(signal);
        if (committedIndex !== null) {
          this.#leader = raft;
          return committedIndex;
        }
        why.push(`${name} is not the leader`);
      } catch (error) {
        signal.throwIfAborted();
        if (!(error instanceof BackupNodeFailure)) throw error;
        why.push(`${name}: ${error.message}`);
      }
    }
    return null;
  }

  /** Followers come first, because the leader carries the live traffic. */
  async inOrder(): Promise<readonly BackupNodeClient[]> {
    const sources = await this.#sources();
    const [refusal, ...more] = sources.map(({ raft }) => this.#refusals.get(raft));
    if (refusal !== undefined && !more.includes(undefined)) throw forbidden(refusal);
    const isLeader = ({ raft }: KnownNode): boolean => raft === this.#leader;
    const ordered = [...sources.filter((node) => !isLeader(node)), ...sources.filter(isLeader)];
    return ordered.map(({ raft, nodeId }) => this.#at(raft, nodeId ?? raft));
  }

  close(): void {
    for (const node of this.#open.values()) node.close();
  }

  async #sources(): Promise<readonly KnownNode[]> {
    const known = await this.#known();
    const only = this.#only;
    if (only === null) return known;
    const isWanted = ({ raft, nodeId }: KnownNode): boolean => only === nodeId || only === raft;
    const wanted = known.find(isWanted) ?? (await this.#beyond(known)).all.find(isWanted);
    if (wanted === undefined) throw unknownNode(only);
    return [wanted];
  }

  /** Asks the nodes themselves for the members and the leader's address: --endpoints may name a single follower. */
  async #beyond(known: readonly KnownNode[]) {
    const { brokerGroup, client, signal } = this.#invocation;
    const isKnown = ({ raft }: KnownNode): boolean => known.some((each) => each.raft === raft);
    const groups =
      known.length === 0 ? [] : await clusterGroups(client(), signal, brokerGroup.brokerGroup);
    const group = groups.find(({ nodes }) => nodes.some(isKnown));
    const all = group?.nodes.filter(({ raft }) => raft !== '') ?? [];
    const leader = all.find(({ nodeId }) => nodeId === group?.leader)?.raft ?? null;
    return { all, others: all.filter((node) => !isKnown(node)), leader };
  }

  /** Empty while no name server answers. */
  async #known(): Promise<readonly KnownNode[]> {
    try {
      return (await this.#invocation.admin().group()).nodes;
    } catch (error) {
      if (!(error instanceof NoNodesKnown)) throw error;
      return [];
    }
  }

  #at(address: string, name: string): BackupNodeClient {
    const known = this.#open.get(address);
    if (known !== undefined) return known;
    const node = this.#invocation.environment.openBackupNode(address, name);
    const watched = async <Answer>(call: Promise<Answer>): Promise<Answer> => {
      this.#refusals.delete(address);
      try {
        return await call;
      } catch (error) {
        if (error instanceof BackupNodeFailure && error.reason === 'forbidden')
          this.#refusals.set(address, `${name}: ${error.message}`);
        throw error;
      }
    };
    const watching: BackupNodeClient = {
      name: node.name,
      mark: (signal) => watched(node.mark(signal)),
      begin: (begin, signal) => watched(node.begin(begin, signal)),
      snapshotChunks: (pull, signal) => node.snapshotChunks(pull, signal),
      entries: (pull, signal) => node.entries(pull, signal),
      close: () => node.close(),
    };
    this.#open.set(address, watching);
    return watching;
  }
}

/** Empty while no name server answers. */
async function clusterGroups(client: MqClient, signal: AbortSignal, brokerGroup?: string) {
  try {
    return (await clusterStatus(client, signal, brokerGroup)).groups;
  } catch (error) {
    if (!(error instanceof NoNodesKnown)) throw error;
    return [];
  }
}

function forbidden(why: string): CliError {
  const todo = 'give the --credentials of a super user';
  return new CliError({ exit: CLI_EXIT.refused, what: 'backup: permission denied', why, todo });
}

/** This minimum is long enough to outlast an election. */
const MARK_MS_MIN = 10_000;

function noLeader(why: readonly string[]): CliError {
  return new CliError({
    exit: CLI_EXIT.unavailable,
    what: 'backup: no leader reported what has been acknowledged',
    why: why.length === 0 ? 'no node is known' : why.join('\n'),
    todo: 'look at `mq-raft status`; --wait waits for an election',
  });
}

function unknownNode(name: string): CliError {
  return new CliError({
    exit: CLI_EXIT.notFound,
    what: `backup: no node ${name} is known`,
    why: null,
    todo: 'see `mq-raft member list`; a node is named by its id or by host:port',
  });
}
