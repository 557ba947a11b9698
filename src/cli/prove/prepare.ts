/** From the options of `prove` to a plan that is safe for this cluster, or a refusal. Nothing is changed here. */
import { join } from 'node:path';
import { MINUTE_MS } from '../../base/durations.ts';
import { KIB } from '../../base/sizes.ts';
import { usageError } from '../invocation/cli-error.ts';
import { shellWord } from '../invocation/command-words.ts';
import { DEV_RECORD_FILE, parseDevRecord } from '../invocation/dev-record.ts';
import type { DevControl } from '../invocation/environment.ts';
import type { Invocation } from '../invocation/invocation.ts';
import { plural } from '../output/text.ts';
import { type CommandsFile, commandsFor } from './faults/commands-file.ts';
import { type Breaker, type Fault, faultName } from './faults/fault.ts';
import { victimsOf } from './injector.ts';
import { refusal } from './journal.ts';
import type { OwnCluster } from './own-cluster.ts';
import type { ProvePlan, Risk } from './plan.ts';

const PROCESS_COUNT_DEFAULT_MAX = 8;
const WATCH_MS_DEFAULT = 10 * MINUTE_MS;
/** Three of these fit in the smallest `body-size-bytes-max`. */
const PART_SIZE_BYTES_MAX = 16 * KIB;
const RUN_ID_LENGTH = 8;
const NAMES_SHOWN_MAX = 3;

export interface ProveOptions {
  readonly faults?: readonly Fault[];
  readonly commands?: string;
  readonly watch?: number | true;
  readonly duration?: number;
  readonly hold: number;
  readonly patience: number;
  readonly p99: number;
  readonly rate?: number;
  readonly size: number;
  readonly processes?: number;
  readonly server?: readonly string[];
  readonly topics?: string;
  readonly devDir: string;
  readonly allow?: readonly Risk[];
  readonly report: string;
  readonly dryRun?: true;
  readonly yes?: true;
}

export interface Means {
  readonly cluster: OwnCluster | null;
  readonly file: CommandsFile | null;
  readonly breaker: Breaker | null;
}

/** @returns null unless every node belongs to the local cluster in the directory */
export async function devControlOf(
  { environment: { files, processes } }: Invocation,
  cluster: OwnCluster,
  directory: string,
): Promise<DevControl | null> {
  const own = parseDevRecord(files.read(join(directory, DEV_RECORD_FILE)) ?? '')?.nodes ?? [];
  const isLocal = cluster.nodes.every(({ node, status }) =>
    own.some(({ id, raft }) => id === node && raft === status.raft),
  );
  return isLocal ? processes.openDev(directory) : null;
}

export async function planOf(
  invocation: Invocation,
  options: ProveOptions,
  means: Means,
): Promise<ProvePlan> {
  const { cluster, file } = means;
  const { newId, processes } = invocation.environment;
  const runId = newId().slice(-RUN_ID_LENGTH).toLowerCase();
  const watchedCount = options.watch === true ? 1 : (options.watch ?? 0);
  const faults = watchedCount > 0 ? [] : faultsOf(options, means);
  const used = [...(file?.breaks ?? [])].filter(([it]) =>
    faults.some(({ action }) => action === it),
  );
  // The other half of the cores is left to a local cluster. Other servers have topics only for one process.
  const spareCount = Math.min(PROCESS_COUNT_DEFAULT_MAX, Math.floor(processes.coreCount / 2));
  const isSearched = cluster !== null && options.rate === undefined;
  return {
    where:
      cluster === null
        ? `the server at ${options.server?.join(', ')}`
        : `${clusterText(invocation)}, ${plural(cluster.nodes.length, 'node')}`,
    isForeign: cluster === null,
    hasBundles: options.size <= PART_SIZE_BYTES_MAX && (await cluster?.takesBundles()) === true,
    seeds: options.server ?? (await cluster?.clientPorts()) ?? [],
    runId,
    topicPrefix: options.topics ?? `mq-raft-prove-${runId}`,
    sizeBytes: options.size,
    p99Ms: options.p99,
    perSecond: options.rate ?? null,
    processCountMax: options.processes ?? (isSearched ? Math.max(1, spareCount) : 1),
    faults,
    isHarmless: watchedCount === 0 && options.faults === undefined && means.breaker === null,
    watchedCount,
    durationMs: options.duration ?? (watchedCount > 0 ? WATCH_MS_DEFAULT : 0),
    holdMs: options.hold,
    patienceMs: options.patience,
    commands: [
      ...used,
      ...(file !== null && used.length > 0 ? [['restore', file.restore] as const] : []),
    ].map(([name, words]) => [
      name,
      words.map((word) => (/\s/.test(word) ? shellWord(word) : word)).join(' '),
    ]),
    allowed: options.allow ?? [],
    reportPath: options.report,
  };
}

/** The name of an option or variable would say nothing in a report. */
function clusterText({ nameServers, where }: Invocation): string {
  if (!/^(--|MQ_RAFT_)/.test(where)) return where;
  return `the cluster at ${nameServers.join(', ') || 'the given addresses'}`;
}

function faultsOf(options: ProveOptions, { breaker, cluster, file }: Means): readonly Fault[] {
  const breaks = breaker?.breaks ?? [];
  const canTransfer = cluster !== null && cluster.nodes.length > cluster.groups.length;
  const faults = options.faults ?? [
    ...(canTransfer ? [{ action: 'transfer', whom: 'leader' } as const] : []),
    ...breaks.map((action) => ({ action, whom: 'leader' }) as const),
    ...(canTransfer && breaks.includes('kill')
      ? [{ action: 'kill', whom: 'follower' } as const]
      : []),
  ];
  if (faults.length === 0)
    throw usageError('prove has no way to cause a fault here', 'give --commands or --watch');
  if (cluster === null && file?.machines.length === 0)
    throw usageError(
      `${options.commands} names no machines`,
      'add a line such as machines: [mq1, mq2, mq3]',
    );
  for (const fault of faults) {
    const { action, whom } = fault;
    if (action === 'transfer' ? !canTransfer : whom === 'follower' && !canTransfer)
      throw usageError(`--faults ${faultName(fault)} needs a cluster of mq-raft with followers`);
    if (action !== 'transfer' && !breaks.includes(action))
      throw usageError(
        `--faults ${faultName(fault)} needs a command for ${action}`,
        file === null ? 'give a file with --commands' : `add it to ${options.commands}`,
      );
  }
  return faults;
}

/** @throws CliError unless the user has allowed each risk that the plan has */
export async function requireSafety(plan: ProvePlan, { breaker, cluster, file }: Means) {
  const refuse = (risk: Risk, why: string): void => {
    if (!plan.allowed.includes(risk))
      throw refusal(why, `if that is intended, add --allow ${risk}`);
  };
  const partial = plan.faults.filter(({ action, whom }) => action !== 'transfer' && whom !== 'all');
  if (cluster === null) {
    if (partial.length > 0 && (file?.machines.length ?? 0) < 3)
      refuse('no-quorum', 'with fewer than three machines, a fault may stop the server');
    return;
  }
  const unwell = cluster.nodes.filter(({ state }) => state !== 'ready');
  if (unwell.length > 0)
    refuse(
      'degraded',
      `the cluster is degraded: ${namesText(unwell.map(({ node, state }) => `${node} (${state})`))}`,
    );
  // An unsafe name is refused now, not in the middle of the run.
  for (const [action, words] of file?.breaks ?? [])
    commandsFor([...words, ...(file?.restore ?? [])], action, cluster.nodes);
  for (const fault of partial) {
    for (const rotation of cluster.groups.keys()) {
      const victims = victimsOf(fault, cluster.nodes, { breaker, rotation });
      const stopped = await cluster.stoppedWithout(victims);
      if (stopped.length === 0) continue;
      const names = namesText(victims.map(({ node }) => node));
      refuse(
        'no-quorum',
        `${faultName(fault)} would stop ${namesText(stopped)}, which needs ${names}`,
      );
    }
  }
  const busy = plan.allowed.includes('traffic') ? [] : await cluster.busyTopics();
  if (busy.length > 0) refuse('traffic', `the cluster has other traffic, in ${namesText(busy)}`);
}

function namesText(names: readonly string[]): string {
  const more = names.length - NAMES_SHOWN_MAX;
  return names.slice(0, NAMES_SHOWN_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '');
}
