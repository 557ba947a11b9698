/** Queries about clients, the last hour, placement, users and quotas. */

import { partsOf } from '../../../../client/every-group.ts';
import { aboutTopics } from '../../../../client/with-ids.ts';
import type {
  ClientRow,
  ClusterQuestions,
  History,
  HistoryPoint,
  PlacementRow,
  QuotaRow,
} from '../../../../page/api-cluster.ts';
import { brokerError } from '../../../../protocol/failures/errors.ts';
import { quotaId } from '../../../../protocol/quota.ts';
import type {
  ClientListRequest,
  TrafficHistoryRequest,
  TrafficSample,
} from '../../../../protocol/requests/page-activity.ts';
import { mergeByName } from '../../../../protocol/requests/route-by.ts';
import { messageCountOf } from '../../../../protocol/requests/topics.ts';
import type { TopicDescription } from '../../../common/broker-api.ts';
import { LAG_WATCH } from '../../../common/limits/queries.ts';
import { forEachInSlices } from '../../../common/slices.ts';
import { API_LIMITS } from '../limits.ts';
import { askEach, fits, pageOf, sumOf } from './lists.ts';
import type { PageSources } from './page-sources.ts';
import type { SharedAnswers } from './shared-answers.ts';
import type { QuestionHandlers } from './sign-in.ts';

const { callMs, listMs, restPerWork } = API_LIMITS;
const RATE_UNITS_PER_MESSAGE = 1_000;

export function clusterQuestions(
  sources: PageSources,
  shared: SharedAnswers,
): Pick<QuestionHandlers, keyof ClusterQuestions> {
  const { cluster } = sources;
  return {
    clients: async ({ find = '', from, group = '', role = '', topic = '' }) => {
      const request = {
        kind: 'clientList',
        find: find.trim(),
        topic,
        group,
        isLast: false,
      } as const;
      const { rows, ...rest } = await shared.get(JSON.stringify(request), () =>
        clientRows(sources, request),
      );
      const consumerCount = rows.filter((row) => row.role === 'consumer').length;
      const counts = { consumerCount, producerCount: rows.length - consumerCount };
      const fitting = rows.filter((row) => role === '' || row.role === role);
      return { ...pageOf(fitting, from), ...counts, ...rest };
    },
    history: ({ group, topic }) => {
      const of = topic !== undefined ? 'topic' : group !== undefined ? 'group' : 'all';
      const name = topic ?? group ?? '';
      const request = { kind: 'trafficHistory', of, name, isLast: false } as const;
      return shared.get(JSON.stringify(request), () => history(sources, request));
    },
    ...planQuestions(sources),
    placement: async ({ brokerGroup = '', find = '', from }) => {
      const { rows, ...rest } = await shared.get(
        'placement',
        () => placement(sources),
        restPerWork,
      );
      const isThere = ({ parts }: PlacementRow) =>
        brokerGroup === '' || parts.some((part) => part.brokerGroup === brokerGroup);
      const fitting = rows.filter((row) => fits(row.topic, find) && isThere(row));
      return { ...pageOf(fitting, from), ...rest };
    },
    users: async ({ find = '', from, name }, { mayChange }) => {
      if (!mayChange) {
        throw brokerError('usersHidden');
      }
      const { answer, silent } = await shared.get('users', () =>
        cluster.askAll({ kind: 'userList' }, listMs),
      );
      const fitting = answer.users.filter(({ user }) =>
        name === undefined ? fits(user, find) : user === name,
      );
      return { ...pageOf(fitting, from), silent };
    },
    quotas: async ({ find = '', from }) => {
      const { answer, silent } = await shared.get('quotas', () =>
        cluster.askAll({ kind: 'quotaList' }, listMs),
      );
      const fitting = answer.quotas.filter(({ name }) => fits(name, find));
      // Broker groups whose limits differ get a row each.
      const rows = mergeByName<QuotaRow>(
        fitting,
        (quota) => `${quotaId(quota)} ${quota.limit}`,
        (a, b) => ({ ...a, throttledCount: a.throttledCount + b.throttledCount }),
      );
      return { ...pageOf(rows, from), silent };
    },
  };
}

function planQuestions({
  cluster,
}: PageSources): Pick<QuestionHandlers, 'settings' | 'purgePlan' | 'discardPlan'> {
  return {
    settings: async () => {
      const { answer, silent } = await cluster.askAll({ kind: 'settingList' }, callMs);
      return { settings: answer.settings, silent };
    },
    discardPlan: async ({ topic = '', maxRetentionMs, liteExpiryMs, minRetentionMs }) => {
      const [brokerGroup = ''] = cluster.groups;
      const limits = Object.entries({ maxRetentionMs, liteExpiryMs, minRetentionMs }).flatMap(
        ([name, ms]) => (ms ? [[name, Number(ms)] as const] : []),
      );
      const age = limits.length > 0 && { expiry: Object.fromEntries(limits) };
      const { kind: _, ...plan } = await cluster.ask(
        brokerGroup,
        { kind: 'discardPlan', topic, ...age },
        listMs,
      );
      return plan;
    },
    purgePlan: async ({ topic = '' }) => {
      const { ids } = (await cluster.askAll(aboutTopics([topic]), callMs)).answer;
      const parts = await partsOf(cluster.groups, async (brokerGroup) => {
        const { plans } = await cluster.ask(brokerGroup, { kind: 'topicPurgePlan', topic }, listMs);
        return plans.map((plan) => ({ ...plan, brokerGroup }));
      });
      return { plans: parts.flat(), ...ids };
    },
  };
}

/** A client has one row, however many nodes it is connected to. */
async function clientRows({ cluster }: PageSources, request: ClientListRequest) {
  const { parts, silent } = await askEach(cluster, async (brokerGroup) => {
    const list = await cluster.ask(brokerGroup, request, callMs);
    const label = (node: string) => (cluster.groups.length > 1 ? `${brokerGroup}/${node}` : node);
    // A poll reaches the leader through any node.
    const rows = list.clients.map(({ node, ...client }): ClientRow => {
      return { ...client, nodes: client.protocol === 'unknown' ? [] : [label(node)] };
    });
    return { rows, isCut: list.isCut, silentNodes: list.silentNodes.map(label) };
  });
  const rows = mergeByName(
    parts.flatMap((part) => part.rows),
    ({ clientId, group, role }) => `${role} ${group} ${clientId}`,
    (a, b) => ({
      ...(a.protocol === 'unknown' ? b : a),
      // Clients choose their ids, so two users can have the same.
      ...(a.user &&
        b.user && { user: [...new Set(`${a.user}, ${b.user}`.split(', '))].join(', ') }),
      nodes: [...new Set([...a.nodes, ...b.nodes])].sort(),
    }),
  );
  const silentNodes = parts.flatMap((part) => part.silentNodes);
  return { rows, silent, silentNodes, isCut: parts.some(({ isCut }) => isCut) };
}

/** Has a point for every period from the first sample on. A sum is known only if all its parts are. */
async function history({ cluster }: PageSources, request: TrafficHistoryRequest): Promise<History> {
  const { parts, silent } = await askEach(cluster, async (brokerGroup) => {
    const { samples } = await cluster.ask(brokerGroup, request, callMs);
    return new Map(samples.map((sample) => [sample.atMs, sample]));
  });
  const { samplePeriodMs: periodMs, samplesMax } = LAG_WATCH;
  const times = parts.flatMap((part) => [...part.keys()]).sort((a, b) => a - b);
  const [firstMs = 0, lastMs = -1] = [times[0], times.at(-1)];
  const points: HistoryPoint[] = [];
  for (let atMs = lastMs; atMs >= firstMs && points.length < samplesMax; atMs -= periodMs) {
    const samples = parts.map((part) => part.get(atMs));
    // The last period may have ended for some broker groups only.
    if (atMs === lastMs && samples.includes(undefined)) continue;
    points.unshift({
      atMs,
      stored: totalOf(samples, 'storedRate', RATE_UNITS_PER_MESSAGE),
      delivered: totalOf(samples, 'deliveredRate', RATE_UNITS_PER_MESSAGE),
      lag: totalOf(samples, 'lag', 1),
    });
  }
  return { points, silent };
}

function totalOf(
  samples: readonly (TrafficSample | undefined)[],
  name: 'storedRate' | 'deliveredRate' | 'lag',
  unitCount: number,
): number | null {
  const total = sumOf(samples, (sample) => sample?.[name] ?? Number.NaN);
  return Number.isNaN(total) ? null : total / unitCount;
}

/** Reads each broker group's own list, because a merged list does not say which groups are closed. */
async function placement({ clock, cluster }: PageSources) {
  const { parts, silent } = await askEach(cluster, async (brokerGroup) => {
    const request = { kind: 'topicList', withoutQueues: true } as const;
    const { topics } = await cluster.ask(brokerGroup, request, listMs);
    const rows = topics
      .filter(({ topic }) => !topic.startsWith('%'))
      .map((topic) => placementIn(brokerGroup, topic));
    const own = rows.flatMap((row) => row.parts);
    const total = {
      brokerGroup,
      topicCount: own.length,
      queueCount: sumOf(own, ({ queueCount }) => queueCount),
      messageCount: sumOf(own, ({ messageCount }) => messageCount),
    };
    return { rows, total };
  });
  let rows: readonly PlacementRow[] = [];
  await forEachInSlices(clock, parts, (part) => {
    rows = mergeByName(
      [...rows, ...part.rows],
      ({ topic }) => topic,
      (a, b) => ({ ...a, isFixed: a.isFixed || b.isFixed, parts: [...a.parts, ...b.parts] }),
    );
  });
  return { rows, totals: parts.map(({ total }) => total), silent };
}

function placementIn(brokerGroup: string, description: TopicDescription): PlacementRow {
  const { hasOrder = false, isClosed = false, isFixed = false, topic } = description;
  const queueIds = isFixed ? (description.ownedQueueIds ?? []) : null;
  const queueCount = queueIds?.length ?? (isClosed ? 0 : description.queueCount);
  const messageCount = messageCountOf(description);
  const part = { brokerGroup, queueIds, queueCount, messageCount, hasOrder: hasOrder && !isFixed };
  return { topic, isFixed, parts: queueCount + messageCount === 0 ? [] : [part] };
}
