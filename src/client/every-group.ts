/**
 * Requests about a topic or a consumer group, of which each broker group of a cluster has its own part: all are asked,
 * and their answers are made into one. A part says in which group each queue is.
 */
import { assert } from '../base/assert.ts';
import {
  BrokerError,
  type BrokerErrorCode,
  type BrokerRequest,
  type BrokerResponse,
  type GroupDescription,
  type GroupLag,
  type TopicDescription,
} from '../protocol/broker-api.ts';
import { nameHandle } from '../protocol/message/named-handle.ts';

/** A queue with the broker group that has it. Left out: the cluster has one group. */
export type Located<Queue> = Queue & { readonly brokerGroup?: string };

const KINDS = [
  ...['topicPut', 'topicChange', 'topicSet', 'topicDelete', 'topicDescribe', 'topicList'],
  ...['groupPut', 'groupChange', 'groupDelete', 'groupDescribe', 'groupList'],
  ...['resetOffset', 'transactionList', 'messageFind', 'groupLags', 'topicPurgePlan'],
  ...['quotaPut', 'quotaList'],
  ...['userChange', 'userDelete', 'userList', 'accessPut', 'accessTake'],
] as const satisfies readonly BrokerRequest['kind'][];

export function isShared(request: BrokerRequest): boolean {
  return (KINDS as readonly string[]).includes(request.kind);
}

/** With these errors a group is left out of the joined answer. */
const ABSENT: readonly BrokerErrorCode[] = ['topicNotFound', 'groupNotFound'];

/** @throws BrokerError of the first group that fails; what was changed in others stays so */
export async function askEvery(
  groups: readonly string[],
  ask: (group: string) => Promise<BrokerResponse>,
): Promise<BrokerResponse> {
  const absences: BrokerError[] = [];
  const parts = await Promise.all(
    groups.map(async (group): Promise<readonly BrokerResponse[]> => {
      try {
        return [locatedIn(group, await ask(group))];
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        if (!ABSENT.includes(error.code)) {
          throw new BrokerError(error.code, `Broker group ${group}: ${error.message}`);
        }
        absences.push(error);
        return [];
      }
    }),
  );
  const [first, ...others] = parts.flat();
  if (first !== undefined) return others.reduce(joined, first);
  const [absence] = absences;
  assert(absence !== undefined, 'a group answers or fails');
  throw absence;
}

function locatedIn(group: string, part: BrokerResponse): BrokerResponse {
  const located = <Queue>(queues: readonly Queue[]): readonly Located<Queue>[] =>
    queues.map((queue) => ({ ...queue, brokerGroup: group }));
  switch (part.kind) {
    case 'topic':
    case 'topicChanged':
      return { ...part, topic: { ...part.topic, queues: located(part.topic.queues) } };
    case 'topicList': {
      const topics = part.topics.map((topic) => ({ ...topic, queues: located(topic.queues) }));
      return { ...part, topics };
    }
    case 'group':
    case 'groupChanged':
      return { ...part, group: { ...part.group, queues: located(part.group.queues) } };
    case 'offsetReset':
      return { ...part, queues: located(part.queues) };
    case 'topicPurgePlanned':
      return { ...part, plans: located(part.plans) };
    case 'quotas':
      return { ...part, quotas: located(part.quotas) };
    case 'messagesFound':
      return { ...part, messages: located(part.messages) };
    case 'transactions':
      return {
        ...part,
        transactions: part.transactions.map((each) => {
          return { ...each, transactionId: nameHandle(each.transactionId, group) };
        }),
      };
    default:
      return part;
  }
}

const SUMMED = [
  'sizeBytes',
  'storedPerMinute',
  'storedBytesPerMinute',
  'deliveredPerMinute',
  'deliveredBytesPerMinute',
] as const;

function joinedTopic(a: TopicDescription, b: TopicDescription): TopicDescription {
  const nextMs = Math.min(a.nextDeliveryAtMs ?? Infinity, b.nextDeliveryAtMs ?? Infinity);
  return {
    ...a,
    queueCount: a.queueCount + b.queueCount,
    queues: [...a.queues, ...b.queues],
    delayedCount: (a.delayedCount ?? 0) + (b.delayedCount ?? 0),
    ...(nextMs !== Infinity && { nextDeliveryAtMs: nextMs }),
    ...(b.hasOrder === true && { hasOrder: true }),
    ...Object.fromEntries(
      SUMMED.flatMap((name) => (a[name] === undefined ? [] : [[name, a[name] + (b[name] ?? 0)]])),
    ),
  };
}

/** Their settings are those of the first; letters are counted together. */
function joinedGroup(a: GroupDescription, b: GroupDescription): GroupDescription {
  const letters = [a.deadLetters, b.deadLetters].flatMap((counts) => counts ?? []);
  const sum = (of: (counts: DeadLetterCounts) => number): number =>
    letters.reduce((total, counts) => total + of(counts), 0);
  const deadLetters = {
    messageCount: sum(({ messageCount }) => messageCount),
    replayedCount: sum(({ replayedCount }) => replayedCount),
    lastAtMs: Math.max(0, ...letters.map(({ lastAtMs }) => lastAtMs)),
  };
  return {
    ...a,
    queues: [...a.queues, ...b.queues],
    deadLetters: letters.length === 0 ? null : deadLetters,
  };
}

function joinedLag(a: GroupLag, b: GroupLag): GroupLag {
  const oldestMs = Math.min(a.oldestMs ?? Infinity, b.oldestMs ?? Infinity);
  const topics = [...new Set([...a.topics, ...b.topics])];
  return {
    group: a.group,
    topics,
    lag: a.lag + b.lag,
    inFlightCount: a.inFlightCount + b.inFlightCount,
    oldestMs: oldestMs === Infinity ? null : oldestMs,
    // Which of the others are the same is not known.
    topicCount: Math.max(a.topicCount, b.topicCount, topics.length),
  };
}

type DeadLetterCounts = NonNullable<GroupDescription['deadLetters']>;

function joinedByName<Thing>(
  a: readonly Thing[],
  b: readonly Thing[],
  nameOf: (thing: Thing) => string,
  join: (one: Thing, other: Thing) => Thing,
): readonly Thing[] {
  const things = new Map(a.map((thing) => [nameOf(thing), thing]));
  for (const thing of b) {
    const known = things.get(nameOf(thing));
    things.set(nameOf(thing), known === undefined ? thing : join(known, thing));
  }
  return [...things.values()].sort((one, other) => (nameOf(one) < nameOf(other) ? -1 : 1));
}

function joined(a: BrokerResponse, b: BrokerResponse): BrokerResponse {
  if (a.kind === 'topic' && b.kind === 'topic') {
    return { kind: 'topic', topic: joinedTopic(a.topic, b.topic) };
  }
  if (a.kind === 'topicChanged' && b.kind === 'topicChanged') {
    const created = a.created || b.created;
    return { kind: 'topicChanged', created, topic: joinedTopic(a.topic, b.topic) };
  }
  if (a.kind === 'group' && b.kind === 'group') {
    return { kind: 'group', group: joinedGroup(a.group, b.group) };
  }
  if (a.kind === 'groupChanged' && b.kind === 'groupChanged') {
    const created = a.created || b.created;
    return { kind: 'groupChanged', created, group: joinedGroup(a.group, b.group) };
  }
  if (a.kind === 'groupList' && b.kind === 'groupList') {
    const name = ({ group }: GroupDescription): string => group;
    return { kind: 'groupList', groups: joinedByName(a.groups, b.groups, name, joinedGroup) };
  }
  if (a.kind === 'groupLags' && b.kind === 'groupLags') {
    const name = ({ group }: GroupLag): string => group;
    return { kind: 'groupLags', groups: joinedByName(a.groups, b.groups, name, joinedLag) };
  }
  if (a.kind === 'offsetReset' && b.kind === 'offsetReset') {
    return { kind: 'offsetReset', queues: [...a.queues, ...b.queues] };
  }
  if (a.kind === 'topicList' && b.kind === 'topicList') {
    const name = ({ topic }: TopicDescription): string => topic;
    return { kind: 'topicList', topics: joinedByName(a.topics, b.topics, name, joinedTopic) };
  }
  if (a.kind === 'transactions' && b.kind === 'transactions') {
    return {
      kind: 'transactions',
      transactions: [...a.transactions, ...b.transactions],
      openCount: a.openCount + b.openCount,
      parkedCount: a.parkedCount + b.parkedCount,
    };
  }
  if (a.kind === 'messagesFound' && b.kind === 'messagesFound') {
    const messages = [...a.messages, ...b.messages];
    messages.sort((one, other) => other.message.storeTimestampMs - one.message.storeTimestampMs);
    return { kind: 'messagesFound', messages };
  }
  if (a.kind === 'topicPurgePlanned' && b.kind === 'topicPurgePlanned') {
    return { ...a, plans: [...a.plans, ...b.plans] };
  }
  if (a.kind === 'quotas' && b.kind === 'quotas')
    return { ...a, quotas: [...a.quotas, ...b.quotas] };
  // Every group has the same users.
  if (a.kind === 'user' && b.kind === 'user') return a;
  if (a.kind === 'users' && b.kind === 'users') {
    return {
      ...a,
      users: joinedByName(
        a.users,
        b.users,
        ({ user }) => user,
        (first) => first,
      ),
    };
  }
  return joinedOutcome(a, b);
}

/** Whether something was made or deleted in any of them. */
function joinedOutcome(a: BrokerResponse, b: BrokerResponse): BrokerResponse {
  if (a.kind === 'quotaPut' && b.kind === 'quotaPut') return a;
  if (a.kind === 'userDeleted' && b.kind === 'userDeleted') {
    return { kind: 'userDeleted', existed: a.existed || b.existed };
  }
  if (a.kind === 'topicPut' && b.kind === 'topicPut') {
    return { kind: 'topicPut', created: a.created || b.created };
  }
  if (a.kind === 'groupPut' && b.kind === 'groupPut') {
    return { kind: 'groupPut', created: a.created || b.created };
  }
  if (a.kind === 'topicDeleted' && b.kind === 'topicDeleted') {
    return { kind: 'topicDeleted', existed: a.existed || b.existed };
  }
  if (a.kind === 'groupDeleted' && b.kind === 'groupDeleted') {
    return { kind: 'groupDeleted', existed: a.existed || b.existed };
  }
  throw new BrokerError('internal', `Two broker groups answered ${a.kind} and ${b.kind}`);
}
