/** The overview page: replication health, nodes, and the consumer groups with the largest lag. */

import { mapBounded } from '../../../../base/map-bounded.ts';
import { judgeCluster } from '../../../../client/cluster-checks.ts';
import type {
  ClusterStatus,
  GroupStatus,
  MemberStatus,
} from '../../../../client/cluster-status.ts';
import { failuresSurvived, majority } from '../../../../client/failures-survived.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import { machinesOf, type Seen } from '../../../../client/machines.ts';
import { lagOf, leaderOf, shownState } from '../../../../client/node-state.ts';
import { type SitesStatus, sitesStatusOf } from '../../../../client/sites-status.ts';
import type {
  BrokerGroupView,
  Checks,
  GroupRow,
  LagAge,
  NodeRow,
  Overview,
  SitesView,
  TopicRow,
  Totals,
} from '../../../../page/api.ts';
import { AdminError } from '../../../../protocol/admin/admin.ts';
import type { CheckReport, MembersReport } from '../../../../protocol/admin/admin-report.ts';
import { archivePhrase } from '../../../../protocol/admin/archive-phrase.ts';
import { covers } from '../../../../protocol/admin/survival.ts';
import { withReason } from '../../../../protocol/failures/reasons.ts';
import { isArchiveBehind } from '../../../../protocol/requests/archive.ts';
import { unreplayedOf } from '../../../../protocol/unreplayed.ts';
import type { NodeReport } from '../../../common/broker-api.ts';
import { API_LIMITS } from '../limits.ts';
import { askAdmin } from './ask-admin.ts';
import { allSilent, sumOf } from './lists.ts';
import type { PageSources, Rows } from './page-sources.ts';

const BEHIND_MAX = 5;
/** The leader checks a due transaction within seconds if it has a producer to ask. */
const STRANDED_AFTER_MS = 10_000;

export type GroupRows = Rows<GroupRow> & LagAge;

export interface Lists {
  topics(): Promise<Rows<TopicRow>>;
  /** The consumer groups, largest lag first. */
  groups(): Promise<GroupRows>;
  transactions(): ReturnType<typeof strandedOf>;
}

/** Waits for no list, so that a lost broker group shows at once. */
export async function seenOf(sources: PageSources, status: ClusterStatus): Promise<Seen> {
  const { groups } = status;
  const reports = await mapBounded(groups, GROUPS_AT_ONCE_MAX, (each) => membersOf(sources, each));
  return { status, reports, machines: machinesOf(groups, reports) };
}

export function overview({ machines, reports, status: { groups, nameServers } }: Seen): Overview {
  const views = groups.map((each, at) => groupView(each, reports[at] ?? null));
  return { groups: views, machines, nameServers };
}

export async function checksOf(sources: PageSources, seen: Seen): Promise<Checks> {
  const reports = new Map<string, CheckReport>();
  const led = seen.status.groups.filter(({ leader }) => leader !== null);
  await mapBounded(led, GROUPS_AT_ONCE_MAX, async ({ group }) => {
    try {
      reports.set(group, (await askAdmin(sources, group, { kind: 'check' })).report);
    } catch (error) {
      // A missing report is a finding.
      if (!(error instanceof AdminError)) throw error;
    }
  });
  // Without a name server, the status has only this node's broker group.
  const unseen = sources.cluster.groups
    .filter((name) => seen.status.groups.every(({ group }) => group !== name))
    .map((group) => ({ cluster: '', group, leader: null, nodes: [] }));
  const status = { ...seen.status, groups: [...seen.status.groups, ...unseen] };
  const { findings } = judgeCluster({ ...seen, status }, reports);
  const having = (wanted: string) => findings.filter(({ verdict }) => verdict === wanted);
  return { count: findings.length, open: [...having('failed'), ...having('warning')] };
}

export async function totalsOf({ groups }: ClusterStatus, lists: Lists): Promise<Totals> {
  // Without a leader in any broker group, the lists would block until there is one.
  if (groups.every(({ leader }) => leader === null)) return { messaging: null, silent: [] };
  const counts = groups.flatMap((brokerGroup) => leaderOf(brokerGroup)?.transactions ?? []);
  const openCount = sumOf(counts, (each) => each.openCount);
  const [topics, consumerGroups, transactions] = await Promise.all([
    lists.topics(),
    lists.groups(),
    openCount === 0 ? { strandedCount: 0, silent: [] } : lists.transactions(),
  ]);
  const shown = topics.rows.filter(({ topic }) => !topic.startsWith('%'));
  const { rows } = consumerGroups;
  const failing = rows.filter((row) => unreplayedOf(row) > 0);
  const lastAtMs = ({ deadLetters }: GroupRow) => deadLetters?.lastAtMs ?? 0;
  const messaging = {
    atMs: consumerGroups.atMs,
    lagAgeMs: consumerGroups.lagAgeMs,
    topicCount: shown.length,
    messageCount: sumOf(shown, ({ messageCount }) => messageCount),
    delayedCount: sumOf(shown, ({ delayedCount }) => delayedCount),
    openCount,
    parkedCount: sumOf(counts, (each) => each.parkedCount),
    strandedCount: transactions.strandedCount,
    groupCount: rows.length,
    lag: sumOf(rows, ({ lag }) => lag),
    // Consumer groups may share a dead-letter topic, and each then reports all of it.
    deadLetterCount: sumOf(
      [...new Map(failing.map((row) => [row.deadLetterTopic, row])).values()],
      unreplayedOf,
    ),
    behind: rows.slice(0, BEHIND_MAX).filter(({ lag }) => lag > 0),
    failing: failing.sort((a, b) => lastAtMs(b) - lastAtMs(a)).slice(0, BEHIND_MAX),
    failingCount: failing.length,
  };
  return {
    messaging,
    silent: allSilent(topics.silent, consumerGroups.silent, transactions.silent),
  };
}

/** Open transactions whose check is overdue, among the first that each broker group lists. */
export async function strandedOf({ clock, cluster }: PageSources) {
  const asked = { topic: '', id: '', onlyParked: false, countMax: API_LIMITS.transactionsMax };
  const request = { kind: 'transactionList', ...asked } as const;
  const { answer, silent } = await cluster.askAll(request, API_LIMITS.listMs);
  const beforeMs = clock.wallMs() - STRANDED_AFTER_MS;
  const stranded = answer.transactions.filter((each) => (each.nextCheckMs ?? Infinity) < beforeMs);
  return { strandedCount: stranded.length, silent };
}

/** null: the broker group did not answer. */
async function membersOf(
  sources: PageSources,
  { group: brokerGroup, leader, nodes }: GroupStatus,
): Promise<MembersReport | null> {
  if (nodes.every(({ report }) => report === null)) return null;
  try {
    return (await askAdmin(sources, brokerGroup, { kind: 'members' }, leader === null)).report;
  } catch (error) {
    // During an election, the nodes' status is all there is.
    if (!(error instanceof AdminError)) throw error;
    return null;
  }
}

function groupView(status: GroupStatus, members: MembersReport | null): BrokerGroupView {
  const { cluster, group: brokerGroup, leader, nodes } = status;
  const report = leaderOf(status);
  const voters = members?.voters ?? nodes.map(({ nodeId }) => nodeId);
  const live = members?.members.filter(({ isLive, nodeId }) => isLive && voters.includes(nodeId));
  const lock = members?.lock ?? null;
  const sites = sitesStatusOf(status);
  return {
    cluster,
    group: brokerGroup,
    leader,
    voters,
    term: report?.term ?? null,
    survives: members === null || leader === null ? null : failuresSurvived(members),
    needed: majority(voters.length),
    liveVoterCount: live?.length ?? 0,
    underWay: lock === null ? null : { action: lock.action, owner: lock.owner },
    sites: sitesView(sites),
    standby: report?.standby ?? null,
    archive: report?.archive && {
      ...archivePhrase(report.archive),
      isBehind: isArchiveBehind(report.archive),
    },
    paused: report?.paused ?? null,
    pausedReason: report?.pausedReason,
    nameConflict: report?.nameConflict?.sentence ?? null,
    nodes: nodes.map((node) => nodeRow(node, report, members, sites)),
  };
}

function sitesView(sites: SitesStatus | null): SitesView | null {
  if (sites === null) return null;
  const { policy, stall, survival } = sites;
  const { survives: declared = null, lifted = null } = policy;
  const unmet = covers(survival.survives, declared) ? null : declared;
  const incarnation = sites.incarnation?.number ?? null;
  return { survival, policy, unmet, lifted, incarnation, isStalled: stall !== undefined };
}

function nodeRow(
  node: MemberStatus,
  leader: NodeReport | null,
  members: MembersReport | null,
  sites: SitesStatus | null,
): NodeRow {
  const { grpc, http, nodeId, raft, report } = node;
  const member = members?.members.find((each) => each.nodeId === nodeId);
  const isLearner = member?.role === 'learner' && report?.role !== 'leader';
  const located = sites?.members.find((each) => each.nodeId === nodeId);
  const role = isLearner ? 'learner' : (report?.role ?? member?.role ?? '');
  const error =
    report?.checkpoints.divergence ?? report?.repair?.damage ?? report?.scrub?.damage ?? '';
  const state = shownState(node, leader);
  // The message of a starting node would only repeat its state and its task.
  const silence =
    state === 'starting' ? { message: '' } : { message: node.why, reason: node.reason };
  const why = report === null ? silence : { message: error };
  return {
    grpc,
    http,
    nodeId,
    raft,
    role: located?.isStandby === true ? 'standby' : role,
    state,
    why: why.message,
    ...withReason(why, 'reason'),
    tasks: node.tasks ?? [],
    isDrained: member?.isDrained ?? false,
    region: located?.region ?? member?.region ?? '',
    zone: located?.zone ?? member?.zone ?? '',
    lag: lagOf(report, leader),
    syncMsP99: report?.disk.syncMsP99 ?? null,
    disk: report?.disk.room ?? null,
    logBytes: report?.log?.keptBytes ?? null,
  };
}
