/** The overview page: replication health, nodes, and the consumer groups with the largest lag. */

import { mapBounded } from '../../../../base/map-bounded.ts';
import type { GroupStatus, MemberStatus } from '../../../../client/cluster-status.ts';
import { failuresSurvived, majority } from '../../../../client/failures-survived.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import { lagOf, leaderOf, shownState } from '../../../../client/node-state.ts';
import { type SitesStatus, sitesStatusOf } from '../../../../client/sites-status.ts';
import type {
  BrokerGroupView,
  GroupRow,
  NodeRow,
  Overview,
  SitesView,
  TopicRow,
} from '../../../../page/api.ts';
import { AdminError } from '../../../../protocol/admin/admin.ts';
import type { MembersReport } from '../../../../protocol/admin/admin-report.ts';
import { covers } from '../../../../protocol/admin/survival.ts';
import type { NodeReport } from '../../../common/broker-api.ts';
import { askAdmin } from './ask-admin.ts';
import type { PageSources } from './page-sources.ts';

const BEHIND_MAX = 5;

export interface Lists {
  topics(): Promise<{ readonly rows: readonly TopicRow[] }>;
  /** The one with the largest lag first. */
  groups(): Promise<{ readonly rows: readonly GroupRow[] }>;
}

export async function overview(sources: PageSources, lists: Lists): Promise<Overview> {
  const status = await sources.status();
  const brokerGroups = await mapBounded(status.groups, GROUPS_AT_ONCE_MAX, async (brokerGroup) => {
    return groupView(brokerGroup, await membersOf(sources, brokerGroup));
  });
  // Without a leader anywhere, lists would wait for one.
  const hasLeader = brokerGroups.some(({ leader }) => leader !== null);
  const parkedCount = status.groups
    .map((brokerGroup) => leaderOf(brokerGroup)?.transactions?.parkedCount ?? 0)
    .reduce((sum, count) => sum + count, 0);
  const messaging = hasLeader ? { ...(await messagingOf(lists)), parkedCount } : null;
  return {
    groups: brokerGroups,
    nameServers: status.nameServers,
    messaging,
    atMs: sources.clock.wallMs(),
  };
}

async function messagingOf(lists: Lists) {
  const [topics, consumerGroups] = await Promise.all([lists.topics(), lists.groups()]);
  const shown = topics.rows.filter(({ topic }) => !topic.startsWith('%'));
  return {
    topicCount: shown.length,
    messageCount: sum(shown, ({ messageCount }) => messageCount),
    storedCount: sum(shown, ({ storedCount }) => storedCount),
    delayedCount: sum(shown, ({ delayedCount }) => delayedCount),
    groupCount: consumerGroups.rows.length,
    lag: sum(consumerGroups.rows, ({ lag }) => lag),
    deadLetterCount: sum(consumerGroups.rows, ({ deadLetters }) => deadLetters?.messageCount ?? 0),
    behind: consumerGroups.rows.slice(0, BEHIND_MAX).filter(({ lag }) => lag > 0),
  };
}

function sum<Row>(rows: readonly Row[], of: (row: Row) => number): number {
  return rows.reduce((total, row) => total + of(row), 0);
}

/** null: the broker group did not answer. */
async function membersOf(
  sources: PageSources,
  { group: brokerGroup, leader, nodes }: GroupStatus,
): Promise<MembersReport | null> {
  if (nodes.length === 0) return null;
  try {
    return (await askAdmin(sources, brokerGroup, { kind: 'members' }, leader === null)).report;
  } catch (error) {
    // During an election, or on nodes without administration, their status is all there is.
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
    sites: sitesView(sitesStatusOf(status)),
    nodes: nodes.map((node) => nodeRow(node, report, members)),
  };
}

function sitesView(sites: SitesStatus | null): SitesView | null {
  if (sites === null) return null;
  const { policy, stall, survival } = sites;
  const { survives: declared = null, lifted = null } = policy;
  const unmet = covers(survival.survives, declared) ? null : declared;
  return { survival, unmet, lifted, isStalled: stall !== undefined };
}

function nodeRow(
  node: MemberStatus,
  leader: NodeReport | null,
  members: MembersReport | null,
): NodeRow {
  const { grpc, http, nodeId, raft, report } = node;
  const member = members?.members.find((each) => each.nodeId === nodeId);
  const isLearner = member?.role === 'learner' && report?.role !== 'leader';
  const trouble =
    report?.checkpoints.divergence ?? report?.repair?.damage ?? report?.scrub?.damage ?? '';
  const state = shownState(node, leader);
  // The reason of a starting node only repeats its state and its task.
  const reason = state === 'starting' ? '' : node.why;
  return {
    grpc,
    http,
    nodeId,
    raft,
    role: isLearner ? 'learner' : (report?.role ?? member?.role ?? ''),
    state,
    why: report === null ? reason : trouble,
    tasks: node.tasks ?? [],
    exposure: report?.exposure ?? null,
    certificateEndsAtMs:
      report?.certificate?.isEnding === true ? report.certificate.expiresAtMs : null,
    isDrained: member?.isDrained ?? false,
    region: member?.region ?? '',
    zone: member?.zone ?? '',
    lag: lagOf(report, leader),
    syncMsP99: report?.disk.syncMsP99 ?? null,
    disk: report?.disk.room ?? null,
    logBytes: report?.log?.keptBytes ?? null,
  };
}
