/** `mq-raft site reconcile`: compares directories of a lost site with the broker group that survived it, or is its heir. */

import { resolve } from 'node:path';
import type { Command } from 'commander';
import { MIB } from '../../../base/sizes.ts';
import { type Disk, DiskError } from '../../../io/disk.ts';
import { incarnationOf } from '../../../raft/incarnation.ts';
import { writeLines } from '../../../store/offline/disaster-recovery/loss-files.ts';
import { viewStore } from '../../../store/offline/inspect/store-view.ts';
import { LastState } from '../../../store/offline/reconcile/last-state.ts';
import { lostBranchesOf, missingVotersOf } from '../../../store/offline/reconcile/lost-branches.ts';
import { type OldLog, readOldLog } from '../../../store/offline/reconcile/old-log.ts';
import { strandedHistoryOf } from '../../../store/offline/reconcile/stranded-history.ts';
import {
  NotReconcilable,
  SurvivingHistory,
} from '../../../store/offline/reconcile/surviving-history.ts';
import { CliError, usageError } from '../../invocation/cli-error.ts';
import { severalGroups } from '../../invocation/each-group.ts';
import { CLI_EXIT, type CliExit } from '../../invocation/exit-codes.ts';
import type { Invocation } from '../../invocation/invocation.ts';
import { Progress } from '../../invocation/progress.ts';
import type { Verb } from '../../invocation/verb.ts';
import {
  explainReadError,
  openStoreDirectory,
  type StoreDirectory,
} from '../../log/log-directory.ts';
import { withBrokerGroup } from '../../output/json.ts';
import {
  directoryJson,
  directoryText,
  itemJson,
  itemText,
  summaryJson,
  summaryText,
  Tally,
} from './output.ts';
import { type AssessedItem, reconcileBranches } from './run.ts';

/** The leader may read many old entries for one answer. */
const CALL_TIMEOUT_MS = 60_000;

interface ReconcileOptions {
  readonly export?: string;
  readonly overwrite?: true;
  readonly resend?: true;
  readonly intoNewTopics?: true;
  readonly evenIfRecalled?: true;
  readonly evenIfConsumed?: true;
}

export const reconcileVerb: Verb = {
  name: 'reconcile',
  short: null,
  description:
    'list the messages lost in a site failover or with a broker group, from old directories',
  help: `The directories are only read. Give all that you have, of all broker groups.
--resend stores each message once, however often you run it.
It also takes the directory of a member that \`mq-raft check\` names after a
rolled-back disk. Pull consumers then get again what was sent since.

Examples:
  mq-raft site reconcile /mnt/old/n1 /mnt/old/n2 --export lost.jsonl
  mq-raft site reconcile /mnt/old/n1 /mnt/old/n2 --resend`,
  build: (command, run) => {
    command
      .argument('<directory...>', 'data directories of stopped nodes')
      .option('--export <file>', 'also write the list as JSON lines, with the bodies')
      .option('--overwrite', 'let --export replace a file that has another list')
      .option('--resend', 'store the messages that the survivors lack')
      .option('--into-new-topics', 'also in topics that were created after the site failover')
      .option('--even-if-recalled', 'also delayed messages, though the list is incomplete')
      .option(
        '--even-if-consumed',
        'also what was consumed in a broker group that is declared lost',
      )
      .action((names: string[], options: ReconcileOptions, self: Command) =>
        run(
          self,
          (invocation) => reconcile(invocation, names, options),
          options.resend ? 'change' : 'none',
        ),
      );
  },
};

async function reconcile(
  invocation: Invocation,
  names: readonly string[],
  options: ReconcileOptions,
): Promise<CliExit> {
  const { environment, output, print } = invocation;
  const stores: StoreDirectory[] = [];
  const directories: string[] = [];
  // A stranded member may run, because its log no longer changes. `compare` opens all others again.
  for (const name of names)
    directories.push(
      (await openStoreDirectory({ ...invocation, note: () => {} }, name, true)).directory,
    );
  checkExportPath(options.export, directories);
  // A resend changes the states in the list, so its export can never equal an existing file.
  if (options.resend) await requireNoExport(environment.stores.disk, options);
  const comparisons: Comparison[] = [];
  const countOf = ({ tally: { counts } }: Comparison) =>
    counts.message.committed + counts.message.unknown;
  const text = () => `${comparisons.reduce((sum, each) => sum + countOf(each), 0)} messages ...`;
  const progress = new Progress(environment.stderr, environment.clock, text);
  const show = (lines: string): Promise<void> => {
    progress.erase();
    print(lines);
    return environment.stdout.drained();
  };
  const requireUnused = async (): Promise<void> => {
    for (const { stillUnused } of stores) await stillUnused();
  };
  try {
    comparisons.push(...(await compare(invocation, directories, stores)));
    await requireUnused();
    await exporting(invocation, options, async (add) => {
      for (const comparison of comparisons) {
        const { history, logs, tally } = comparison;
        const json = (line: string) =>
          comparisons.length > 1 ? withBrokerGroup(line, history.groupId) : line;
        const say = (asJson: string, asText: string) =>
          show(output === 'json' ? json(asJson) : asText);
        const heading = comparisons.length > 1 ? `== ${history.groupId}\n` : '';
        await say(logs.map(directoryJson).join(''), heading + logs.map(directoryText).join(''));
        await list(invocation, comparison, options, async (item) => {
          tally.add(item);
          await add?.(json(itemJson(item, true)));
          await say(itemJson(item, false), itemText(item));
        });
        await requireUnused();
        const missing = missingVotersOf(logs, history);
        await say(summaryJson(tally, missing), summaryText(tally, missing));
      }
    });
  } finally {
    progress.stop();
  }
  await noteOtherGroups(invocation, comparisons);
  const some = (has: (tally: Tally) => boolean) => comparisons.some(({ tally }) => has(tally));
  if (some(({ states }) => states.lacking > 0))
    invocation.note('Add --resend to store the missing messages.');
  if (options.resend && some(({ states }) => states.refused > 0)) return CLI_EXIT.failure;
  return some(({ unreadableCount }) => unreadableCount > 0) ? CLI_EXIT.unhealthy : CLI_EXIT.ok;
}

/** @param stores receives the directories that no process may use */
async function compare(
  invocation: Invocation,
  directories: readonly string[],
  stores: StoreDirectory[],
): Promise<readonly Comparison[]> {
  const comparisons: Comparison[] = [];
  const heirs = await heirsOf(invocation);
  // The name is empty for nodes that were given by address.
  const isByAddress = (await invocation.client().directory.names()).includes('');
  for (const [brokerGroup, own] of await byBrokerGroup(invocation, directories, heirs)) {
    const heir = heirs.get(brokerGroup);
    const asked = isByAddress ? '' : (heir ?? brokerGroup);
    const history = await historyOf(
      invocation,
      { asked, brokerGroup, isLost: heir !== undefined },
      own,
    );
    for (const directory of history.unsettled ? [] : own)
      stores.push(await openStoreDirectory(invocation, directory, false, STOP));
    const logs: OldLog[] = [];
    for (const directory of own) logs.push(await read(invocation, directory, history));
    comparisons.push({ history, asked, logs, tally: new Tally() });
  }
  return comparisons;
}

/** The broker groups that were declared lost, each with its heir. */
async function heirsOf(invocation: Invocation): Promise<ReadonlyMap<string, string>> {
  const request = { kind: 'catalogueState' } as const;
  const { brokerGroups, home } = await invocation
    .client()
    .askCatalogue(request, callOptionsOf(invocation));
  const gone = brokerGroups.filter(({ isLost }) => isLost === true);
  return new Map(gone.map(({ brokerGroup }) => [brokerGroup, home]));
}

/** Groups the directories by broker group. A directory of an unknown group is put with the first, and refused when read. */
async function byBrokerGroup(
  invocation: Invocation,
  directories: readonly string[],
  heirs: ReadonlyMap<string, string>,
) {
  const groups = new Map<string, readonly string[]>();
  const known = (await severalGroups(invocation, { usesClient: true })) ?? [];
  for (const directory of directories) {
    const { names } = await viewStore(invocation.environment.stores.disk, directory).catch(
      (error: unknown) => Promise.reject(explainReadError(error, directory)),
    );
    // A directory with a damaged superblock is refused by the reader, which names the cause.
    const brokerGroup =
      invocation.brokerGroup.brokerGroup ??
      [...known.map(({ group }) => group), ...heirs.keys()].find(
        (each) => each === names?.groupId,
      ) ??
      [...groups.keys()][0] ??
      names?.groupId;
    if (brokerGroup === undefined) throw refusal(`${directory} has no valid superblock`);
    groups.set(brokerGroup, [...(groups.get(brokerGroup) ?? []), directory]);
  }
  return [...groups].sort(([a], [b]) => (a < b ? -1 : 1));
}

/** Names the broker groups for which no directory was given: "complete" applies to one broker group only. */
async function noteOtherGroups(
  invocation: Invocation,
  comparisons: readonly Comparison[],
): Promise<void> {
  const groups = (await severalGroups(invocation, { usesClient: true })) ?? [];
  const others = groups.filter(({ group }) =>
    comparisons.every(({ history }) => history.groupId !== group),
  );
  if (others.length > 0)
    invocation.note(
      `No directory of ${others.map(({ group }) => group).join(', ')} was given, so the list lacks what was lost there.`,
    );
}

const STOP = 'stop the broker: a node of the old site must not run';

function checkExportPath(path: string | undefined, directories: readonly string[]): void {
  const within = directories.find((each) => resolve(path ?? '/').startsWith(`${resolve(each)}/`));
  if (within === undefined) return;
  throw usageError(`--export names a file in ${within}`, 'write it outside the old directories');
}

async function requireNoExport(
  disk: Pick<Disk, 'sizeOf'>,
  { export: path, overwrite }: ReconcileOptions,
): Promise<void> {
  if (path === undefined || overwrite || ((await disk.sizeOf(resolve(path))) ?? 0) === 0) return;
  throw takenExport(path, 'exists already');
}

/** Whether the file holds something that its replacement does not. */
async function differs(disk: Disk, path: string, replacement: string): Promise<boolean> {
  const sizeBytes = (await disk.sizeOf(path)) ?? 0;
  if (sizeBytes > 0 && sizeBytes !== (await disk.sizeOf(replacement))) return true;
  for (let at = 0; at < sizeBytes; at += MIB) {
    const pieceOf = (file: string) => disk.read(file, at, Math.min(MIB, sizeBytes - at));
    if (Buffer.compare(await pieceOf(path), await pieceOf(replacement)) !== 0) return true;
  }
  return false;
}

function takenExport(path: string, why: string): CliError {
  return refusal(`${path} ${why}`, 'give another --export, or --overwrite');
}

async function historyOf(
  invocation: Invocation,
  {
    asked,
    brokerGroup,
    isLost,
  }: { readonly asked: string; readonly brokerGroup: string; readonly isLost: boolean },
  directories: readonly string[],
): Promise<SurvivingHistory> {
  const request = { kind: 'termHistory', ...(isLost && { lostGroup: brokerGroup }) } as const;
  const answer = await invocation.client().askGroup(asked, request, callOptionsOf(invocation));
  const { environment, signal } = invocation;
  const surveys = directories.map((directory) => ({
    disk: environment.stores.disk,
    directory,
    signal,
  }));
  const history = (await strandedHistoryOf(answer, surveys)) ?? new SurvivingHistory(answer);
  if (history.incarnation > 0) return history;
  throw refusal(`broker group ${brokerGroup} of ${history.clusterId} has never failed over`);
}

async function read(
  { environment, signal }: Invocation,
  directory: string,
  history: SurvivingHistory,
): Promise<OldLog> {
  try {
    return await readOldLog({ disk: environment.stores.disk, directory, signal }, history);
  } catch (error) {
    throw error instanceof NotReconcilable
      ? refusal(error.message)
      : explainReadError(error, directory);
  }
}

interface Comparison {
  readonly history: SurvivingHistory;
  /** The broker group of the history, or its heir. */
  readonly asked: string;
  readonly logs: readonly OldLog[];
  readonly tally: Tally;
}

async function list(
  invocation: Invocation,
  { asked, history, logs, tally }: Comparison,
  options: ReconcileOptions,
  onItem: (item: AssessedItem) => Promise<void>,
): Promise<void> {
  const { environment, signal } = invocation;
  const { disk, scratch } = environment.stores;
  const [client, callOptions] = [invocation.client(), callOptionsOf(invocation)];
  const branches = lostBranchesOf(logs, history);
  const isComplete =
    missingVotersOf(logs, history)?.length === 0 &&
    branches.every(({ unreadable }) => unreadable.length === 0);
  const of = history.isLost && { lostGroup: history.groupId };
  const run = (last?: LastState) =>
    scratch((store) =>
      reconcileBranches(branches, {
        disk,
        signal,
        scratch: store,
        last,
        isResending: options.resend === true,
        allowsNewTopics: options.intoNewTopics === true,
        mayLackRecalls: !isComplete && options.evenIfRecalled !== true,
        withConsumed: options.evenIfConsumed === true,
        ask: async (request) =>
          (await client.askGroup(asked, { ...request, ...of }, callOptions)).outcomes,
        onItem,
      }),
    );
  const [best] = branches;
  if (history.isLost && best !== undefined) {
    return scratch(async (store) => {
      const last = await LastState.of(best, store, { disk, signal }).catch((error: unknown) =>
        Promise.reject(error instanceof NotReconcilable ? refusal(error.message) : error),
      );
      await run(last).finally(() => last.close());
    });
  }
  const forkOffset = await run();
  // Each stranded member is settled by itself, because their directories are on different machines.
  const isWhole = history.unsettled ? tally.unreadableCount === 0 : isComplete;
  if (!options.resend || !isWhole || tally.states.refused > 0 || history.isLost) return;
  const done = history.unsettled
    ? { incarnations: [], nodeIds: logs.map(({ nodeId }) => nodeId), forkOffset }
    : { incarnations: [...new Set(logs.map(({ last }) => incarnationOf(last.term)))] };
  await client.askGroup(asked, { kind: 'lostReconciled', isAll: false, ...done }, callOptions);
}

/** @param work receives null without --export */
async function exporting(
  { environment }: Invocation,
  options: ReconcileOptions,
  work: (add: ((line: string) => Promise<void>) | null) => Promise<void>,
): Promise<void> {
  const { writable } = environment.stores;
  try {
    if (options.export === undefined) return await work(null);
    const path = resolve(options.export);
    await writeLines(writable, path, work, async (part) => {
      const isTaken = options.overwrite !== true && (await differs(writable, path, part));
      if (!isTaken) return writable.publish(part, path);
      await writable.remove(part);
      throw takenExport(path, 'has another list');
    });
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    const todo = 'rerun the command: no message is stored twice';
    const problem = { exit: CLI_EXIT.failure, what: 'site reconcile', why: error.message, todo };
    throw new CliError(problem, { cause: error });
  }
}

function callOptionsOf({ hasTimeout, signal, timeoutMs }: Invocation) {
  return { signal, timeoutMs: hasTimeout ? timeoutMs : CALL_TIMEOUT_MS };
}

function refusal(why: string, todo: string | null = null): CliError {
  const what = 'site reconcile: refused, nothing was changed';
  return new CliError({ exit: CLI_EXIT.refused, what, why, todo });
}
