/** The running cluster, as far as a cluster file describes it. */

import { machineOf } from '../../../base/machine.ts';
import { mapBounded } from '../../../base/map-bounded.ts';
import { GroupUnclear } from '../../../client/admin-client.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../client/limits.ts';
import type { MachineSize } from '../../../client/machine-risks.ts';
import {
  type KnownGroup,
  type KnownNode,
  type NameServerReport,
  NoNodesKnown,
} from '../../../client/node-directory.ts';
import { AdminError, type AdminQuestion, isAdminAnswerTo } from '../../../protocol/admin/admin.ts';
import type { MembersReport } from '../../../protocol/admin/admin-report.ts';
import { BrokerError, type TopicDescription } from '../../../protocol/broker-api.ts';
import { SERVED_LEVEL_MIN } from '../../../protocol/level-of.ts';
import type { NameServerPlace } from '../../../protocol/name-server-list.ts';
import type { ArchiveLag } from '../../../protocol/requests/archive.ts';
import type { SettingDescription } from '../../../protocol/requests/settings.ts';
import type { SitesReport } from '../../../protocol/requests/sites.ts';
import type { Invocation } from '../../invocation/invocation.ts';

export interface RunningGroup {
  readonly name: string;
  readonly report: MembersReport;
  readonly policy: Partial<SitesReport['policy']>;
  /** The learners and standbys that have the log. */
  readonly caughtUp: readonly string[];
  /** One list for each member that has reported its name servers. */
  readonly nameServers: readonly (readonly NameServerPlace[])[];
  /** Empty while a new broker group has not reached its feature level. */
  readonly settings: readonly SettingDescription[];
  readonly topics: ReadonlyMap<string, TopicDescription>;
  /** The broker group has the catalogue, or follows it, or is the only broker group. */
  readonly hasJoined: boolean;
  readonly isLeaving: boolean;
  /** The members as the name servers know them. */
  readonly registered: readonly KnownNode[];
  /** By machine. */
  readonly sizes: ReadonlyMap<string, MachineSize>;
  readonly archive?: ArchiveLag | undefined;
}

export interface Survey {
  readonly groups: readonly RunningGroup[];
  /** The broker groups that the name servers know, and that gave no answer. */
  readonly silent: ReadonlyMap<string, Error>;
  /** With their nodes that are still registered. */
  readonly retired: ReadonlyMap<string, readonly KnownNode[]>;
  readonly nameServers: readonly NameServerReport[];
  /** Set if no broker was found. */
  readonly absence: NoNodesKnown | null;
}

export async function survey(invocation: Invocation): Promise<Survey> {
  const { directory } = invocation.admin();
  const silent = new Map<string, Error>();
  let known: readonly KnownGroup[];
  let retired: Survey['retired'];
  try {
    [known, retired] = await Promise.all([directory.wholeCluster(), directory.retired()]);
  } catch (error) {
    if (!(error instanceof NoNodesKnown)) throw error;
    const nameServers = directory.nameServerReports;
    return { groups: [], silent, retired: new Map(), nameServers, absence: error };
  }
  const nameServers = directory.nameServerReports;
  const groups = await mapBounded(known, GROUPS_AT_ONCE_MAX, async (each) => {
    try {
      return [await surveyGroup(invocation, each, known.length)];
    } catch (error) {
      const isExpected =
        error instanceof AdminError ||
        error instanceof BrokerError ||
        error instanceof GroupUnclear ||
        error instanceof NoNodesKnown;
      if (!isExpected) throw error;
      silent.set(each.group, error);
      return [];
    }
  });
  return { groups: groups.flat(), silent, retired, nameServers, absence: null };
}

function nodeOf({ nodeId, raftAddress: raft }: MembersReport['members'][number]): KnownNode {
  return { nodeId, raft, grpc: null, http: null };
}

async function surveyGroup(
  invocation: Invocation,
  { group: name, nodes }: KnownGroup,
  groupCount: number,
): Promise<RunningGroup> {
  const { signal, timeoutMs } = invocation;
  const [admin, client] = [invocation.admin().of(name), invocation.client()];
  const ask = async <Q extends AdminQuestion>(question: Q) => {
    const answer = await admin.question(question, { signal, timeoutMs });
    if (isAdminAnswerTo(question, answer)) return answer;
    throw new AdminError('internal', `${name} answered ${answer.kind} to ${question.kind}`);
  };
  const { report } = await ask({ kind: 'members' });
  const joined = report.members.filter(({ isJoining }) => !isJoining);
  const healths = await Promise.all(
    joined.filter(({ isLive }) => isLive).map((member) => admin.nodeHealth(nodeOf(member), signal)),
  );
  const learners = joined.filter(({ role }) => role === 'learner');
  const catchups = await Promise.all(
    learners.map(({ nodeId }) => ask({ kind: 'catchup', nodeId })),
  );
  const statuses = await Promise.all(
    joined
      .filter(({ isLive, nodeId }) => isLive || nodeId === report.answeredBy)
      .map(async (member) => {
        return { member, said: await client.askNode(nodeOf(member), { kind: 'status' }, signal) };
      }),
  );
  const status = statuses.find(({ member }) => member.nodeId === report.answeredBy)?.said;
  if (status instanceof BrokerError) throw status;
  const isServing = report.featureLevel >= SERVED_LEVEL_MIN;
  const listed = isServing
    ? await client.askGroup(name, { kind: 'settingList' }, { signal })
    : null;
  const isAsked = isServing && groupCount > 1;
  const catalogue = isAsked
    ? await client.askGroup(name, { kind: 'catalogueState' }, { signal })
    : null;
  const hasJoined =
    catalogue === null || catalogue.phase === 'home' || catalogue.phase === 'following';
  // A new broker group lists no topics until it has copied the catalogue.
  const { topics } = hasJoined
    ? await client.askGroup(name, { kind: 'topicList', withoutQueues: true }, { signal })
    : { topics: [] };
  return {
    name,
    report,
    archive: status?.status.archive,
    policy: status?.status.sites?.policy ?? {},
    caughtUp: catchups.flatMap((each) =>
      each.report.state === 'caughtUp' ? each.report.nodeId : [],
    ),
    nameServers: healths.flatMap((each) =>
      each instanceof AdminError || !each.nameServers ? [] : [each.nameServers.all],
    ),
    settings: listed?.settings.filter(({ topic }) => topic === '') ?? [],
    topics: new Map(topics.map((each) => [each.topic, each])),
    hasJoined,
    isLeaving: !!catalogue?.brokerGroups.find((each) => each.brokerGroup === name)?.isLeaving,
    registered: nodes.filter((node) => joined.some(({ nodeId }) => nodeId === node.nodeId)),
    sizes: new Map(
      statuses.flatMap(({ member, said }) => {
        const size = said instanceof BrokerError ? undefined : said.status.machine;
        return size === undefined ? [] : [[machineOf(member.raftAddress), size]];
      }),
    ),
  };
}
