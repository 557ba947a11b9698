/** `mq-raft archive run`: follows every broker group, and closes the days. */

import { resolve } from 'node:path';
import { unreachable } from '../../base/assert.ts';
import { clusterNameOf } from '../../base/cluster-name.ts';
import { sizeText } from '../../base/size-text.ts';
import type { BackupNodeClient } from '../../client/backup-client.ts';
import { delay, pause } from '../../io/pause.ts';
import { BackupNodeFailure } from '../../protocol/nodes/backup.ts';
import type { ArchiveStanding } from '../../protocol/requests/archive.ts';
import { ARCHIVE_LIMITS, ARCHIVE_POLL_MS } from '../../store/archive/limits.ts';
import { isoOf } from '../../store/archive/read/moment.ts';
import type { ArchiveWriter } from '../../store/archive/write/archive-writer.ts';
import { Follower, type FollowerEvent } from '../../store/archive/write/follower.ts';
import { CliError, errorReportOf, usageError } from '../invocation/cli-error.ts';
import { shellWord } from '../invocation/command-words.ts';
import { CLI_EXIT, type CliExit } from '../invocation/exit-codes.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { jsonLine } from '../output/json.ts';
import { beginWriter, explainArchiveError, type KeyOptions } from './access.ts';
import { closeDays } from './close-days.ts';

/** The timeout is long enough for an election. */
const REPORT_TIMEOUT_MS = 10_000;
const DAYS_PERIOD_MS = 60_000;
/** With --once, the maximum number of consecutive rounds in which no node can supply the entries. */
const FAILED_ROUNDS_MAX = 4;

export async function runArchiver(
  invocation: Invocation,
  url: string,
  options: KeyOptions & { readonly once?: true },
): Promise<CliExit> {
  const { environment, note, signal, targetFlags } = invocation;
  const client = invocation.client();
  const first = (await client.directory.groupOf(null)).group;
  const asked = { kind: 'archiveReport', url, archiver: '', end: null, knownManifest: '' } as const;
  const standing = await client.askGroup(first, asked, { signal, timeoutMs: REPORT_TIMEOUT_MS });
  if (
    client.directory.isFixed &&
    standing.brokerGroups.filter(({ isRetired }) => !isRetired).length > 1
  )
    throw usageError('--endpoints reaches one broker group of several', 'give --namesrv');
  const writer = await beginWriter(invocation, url, clusterNameOf(standing.clusterId), options);
  const archiver = new Archiver(invocation, writer, url, standing, options);
  try {
    if (options.once) return await archiver.once();
    const command = `${environment.program} cluster settings set archive ${shellWord(url)}${targetFlags}`;
    if (standing.requiredUrl !== url)
      note(`Entries can expire before they are archived. To prevent that, run: ${command}`);
    return await archiver.forEver();
  } finally {
    archiver.close();
  }
}

class Archiver {
  readonly #invocation: Invocation;
  readonly #writer: ArchiveWriter;
  readonly #url: string;
  readonly #isOnce: boolean;
  readonly #keyFile: string | undefined;
  readonly #id: string;
  /** Ends the work on all broker groups when one meets a bug. */
  readonly #failed = new AbortController();
  readonly #signal: AbortSignal;
  readonly #nodes = new Map<string, BackupNodeClient>();
  /** The last message that was printed about each subject. */
  readonly #said = new Map<string, string>();
  #standing: ArchiveStanding;
  /** The time of the newest entries in any broker group. */
  #activeMs: number;
  #sizeBytes = 0;
  #hasGap = false;
  #isWriting = false;

  constructor(
    invocation: Invocation,
    writer: ArchiveWriter,
    url: string,
    standing: ArchiveStanding,
    { keyFile, once }: KeyOptions & { readonly once?: true },
  ) {
    this.#invocation = invocation;
    this.#writer = writer;
    this.#url = url;
    this.#isOnce = once === true;
    this.#keyFile = keyFile && resolve(keyFile);
    this.#id = invocation.environment.newId();
    this.#signal = AbortSignal.any([invocation.signal, this.#failed.signal]);
    this.#standing = standing;
    this.#activeMs = standing.atMs;
  }

  async once(): Promise<CliExit> {
    const { output, print } = this.#invocation;
    const followers = (await this.#groups()).map((name) => this.#followerOf(name));
    // The second pass gives all broker groups a common time after the entries of the first.
    for (let pass = 0; pass < Math.min(2, followers.length); pass++)
      await this.#all(followers.map((each) => this.#catchUp(each)));
    const { isBalanced } = await closeDays(this.#invocation, this.#writer);
    const tips = followers.flatMap(({ tip }) => tip ?? []);
    const until = isoOf(Math.min(...tips.map(({ untilMs }) => untilMs)));
    const brokerGroups = tips.map(({ groupId, to }) => ({
      brokerGroup: groupId,
      lastIndex: String(to.index),
    }));
    if (output === 'json')
      print(
        jsonLine({
          kind: 'archived',
          url: this.#url,
          until,
          sizeBytes: String(this.#sizeBytes),
          hasGap: this.#hasGap,
          brokerGroups,
        }),
      );
    else
      print(
        `done: ${this.#url} has the cluster until ${until}; ${sizeText(this.#sizeBytes)} were added\n`,
      );
    return this.#hasGap || !isBalanced ? CLI_EXIT.unhealthy : CLI_EXIT.ok;
  }

  async #catchUp(follower: Follower): Promise<void> {
    for (let count = 1; ; count++) {
      try {
        await follower.round(Number.POSITIVE_INFINITY);
        const { standing, tip } = follower;
        if (tip?.lastSnapshot && standing?.hasEnd !== 'no') return;
        throw new BackupNodeFailure('lost', 'the log has changed while it was read');
      } catch (error) {
        if (!(error instanceof BackupNodeFailure)) throw error;
        const what = `${follower.standing?.brokerGroup}: cannot read the log from any node`;
        const todo = 'rerun the command to resume';
        if (count === FAILED_ROUNDS_MAX)
          throw new CliError({ exit: CLI_EXIT.pending, what, why: error.message, todo });
        await delay(this.#invocation.environment.clock, ARCHIVE_POLL_MS, this.#signal);
      }
    }
  }

  /** Runs until a signal arrives, which is the normal end. */
  async forEver(): Promise<CliExit> {
    const running = new Map<string, Promise<void>>();
    let wanted: readonly string[] = [];
    const start = (name: string): void => {
      const follower = this.#followerOf(name);
      const following = this.#repeat(
        name || this.#standing.brokerGroup,
        ARCHIVE_POLL_MS,
        () => wanted.includes(name),
        async () => {
          const hasLease = await follower.round(this.#activeMs);
          this.#standing = follower.standing ?? this.#standing;
          if (name === wanted[0]) this.#isWriting = hasLease;
          return hasLease ? 'following' : 'standing by for another archiver';
        },
      );
      running.set(
        name,
        following.finally(() => running.delete(name)),
      );
    };
    await Promise.all([
      this.#repeat(
        'broker groups',
        ARCHIVE_POLL_MS,
        () => true,
        async () => {
          wanted = await this.#groups();
          for (const name of wanted) if (!running.has(name)) start(name);
          return wanted.join(', ') || this.#standing.brokerGroup;
        },
      ),
      this.#repeat(
        'days',
        DAYS_PERIOD_MS,
        () => true,
        async () => {
          // An archiver on standby leaves the days to the active one.
          await pause(this.#invocation.environment.clock, ARCHIVE_LIMITS.periodMs, this.#signal);
          return this.#isWriting
            ? (await closeDays(this.#invocation, this.#writer)).sentence
            : null;
        },
      ),
    ]);
    await Promise.all(running.values());
    this.#failed.signal.throwIfAborted();
    return CLI_EXIT.ok;
  }

  /** Reports the outcome of the step whenever it changes. Never rejects. */
  async #repeat(
    subject: string,
    periodMs: number,
    isWanted: () => boolean,
    step: () => Promise<string | null>,
  ): Promise<void> {
    const { doing, environment } = this.#invocation;
    do {
      try {
        const message = await step();
        if (message !== null) this.#say(subject, message);
      } catch (error) {
        if (this.#signal.aborted) return;
        const problem = errorReportOf(explainArchiveError(error, this.#url), doing());
        if (error instanceof BackupNodeFailure)
          this.#say(subject, `cannot read the log from any node: ${error.message}`);
        else if (problem === null) this.#failed.abort(error);
        else
          this.#say(
            subject,
            [problem.what, problem.why, problem.todo].filter((part) => part !== null).join('; '),
          );
      }
    } while ((await pause(environment.clock, periodMs, this.#signal)) && isWanted());
  }

  async #all(works: readonly Promise<void>[]): Promise<void> {
    await Promise.allSettled(works);
    await Promise.all(works);
  }

  /** The name is empty for nodes that were given by address. */
  async #groups(): Promise<readonly string[]> {
    const { directory } = this.#invocation.client();
    const names = await directory.names();
    if (directory.isFixed) return names;
    const { brokerGroups } = this.#standing;
    return [
      ...new Set([
        ...names,
        ...brokerGroups.flatMap(({ name, isRetired }) => (isRetired ? [] : name)),
      ]),
    ].sort();
  }

  #followerOf(name: string): Follower {
    const { environment } = this.#invocation;
    const client = this.#invocation.client();
    const signal = this.#signal;
    return new Follower({
      writer: this.#writer,
      url: this.#url,
      archiver: this.#id,
      needsLease: !this.#isOnce,
      ask: (request) =>
        client.askGroup(
          name,
          { ...request, keyFile: this.#keyFile },
          { signal, timeoutMs: REPORT_TIMEOUT_MS },
        ),
      nodes: async () => {
        const { master, nodes } = await client.directory.groupNamed(name);
        const ordered = nodes.toSorted(
          (a, b) => Number(a.nodeId === master) - Number(b.nodeId === master),
        );
        return ordered.map(({ nodeId, raft }) => {
          const node = this.#nodes.get(raft) ?? environment.openBackupNode(raft, nodeId ?? raft);
          this.#nodes.set(raft, node);
          return node;
        });
      },
      limits: ARCHIVE_LIMITS,
      clock: environment.clock,
      signal,
      onEvent: (event) => this.#onEvent(name || this.#standing.brokerGroup, event),
    });
  }

  #onEvent(group: string, event: FollowerEvent): void {
    switch (event.kind) {
      case 'written': {
        const { entries, snapshot, untilMs } = event.piece;
        if (entries !== null) this.#activeMs = Math.max(this.#activeMs, untilMs);
        for (const data of [entries, ...(snapshot?.objects ?? [])])
          for (const [sizeBytes] of data?.blocks ?? []) this.#sizeBytes += sizeBytes;
        return;
      }
      case 'gap':
        this.#hasGap = true;
        this.#say(
          group,
          `entries ${event.afterIndex + 1} to ${event.firstIndex - 1} expired before they were archived. The setting archive prevents that`,
        );
        return;
      case 'forked':
        this.#say(group, `it has failed over, and continues after entry ${event.afterIndex}`);
        return;
      case 'nodeFailed':
        this.#say(`${group}/${event.node}`, event.why);
        return;
      default:
        unreachable(event);
    }
  }

  #say(subject: string, message: string): void {
    const { environment, note } = this.#invocation;
    // Numbers change with each attempt.
    const gist = message.replace(/\d+ (ms|attempts)/g, '');
    if (this.#said.get(subject) !== gist)
      note(`${isoOf(environment.clock.wallMs())} ${subject}: ${message}`);
    this.#said.set(subject, gist);
  }

  close(): void {
    for (const node of this.#nodes.values()) node.close();
  }
}
