/** The account of a topic and its losses in the whole cluster, for the command line and the page. */
import { mapBounded } from '../base/map-bounded.ts';
import { type AnswerTo, BrokerError, type BrokerRequest } from '../protocol/broker-api.ts';
import { brokerError } from '../protocol/failures/errors.ts';
import {
  type GroupAccount,
  type Loss,
  sumOfCounts,
  type TopicAccount,
  type TopicAccountRequest,
  type TopicLosses,
} from '../protocol/requests/account.ts';
import { mergeByName } from '../protocol/requests/route-by.ts';
import { type OnSilentGroup, partsOf } from './every-group.ts';
import { ACCOUNT_CALLS_AT_ONCE_MAX } from './limits.ts';

export interface AccountSource {
  readonly brokerGroups: readonly string[];
  ask<R extends BrokerRequest>(brokerGroup: string, request: R): Promise<AnswerTo<R>>;
  /** Allows a result without some broker groups. Absent: a group that fails ends the call. */
  readonly onSilentGroup?: OnSilentGroup | undefined;
}

export type AccountQuery = Omit<TopicAccountRequest, 'kind'>;

type Position = Pick<TopicAccount, 'brokerGroup' | 'logIndex' | 'atMs'>;

export interface ClusterAccount extends Omit<TopicAccount, 'kind' | 'isLost' | keyof Position> {
  readonly topic: string;
  readonly day: number | null;
  /** Whether the topic and every listed consumer group balance in each broker group, so errors cannot cancel out. */
  readonly balanced: boolean;
  readonly isTopicBalanced: boolean;
  /** Where each broker group's counts of the topic were read. */
  readonly positions: readonly Position[];
  /** Broker groups that were declared lost, and have only their last known counts here. Absent: none. */
  readonly lost?: readonly string[];
}

/**
 * Reads the account with as many consumer groups as fit in one answer.
 * @throws BrokerError topicNotFound or groupNotFound only if every broker group says so
 */
export async function readAccountPage(
  source: AccountSource,
  query: AccountQuery,
): Promise<ClusterAccount> {
  const parts = await completePartsOf(source, { kind: 'topicAccount', ...query });
  const counted = new Set(parts.map(({ brokerGroup }) => brokerGroup));
  const groups = mergeByName(
    parts.flatMap((part) => part.groups),
    ({ group }) => group,
    sumOfAccounts,
  );
  const isTopicBalanced = parts.every(({ balanced }) => balanced);
  const openings = parts.flatMap(({ opening }) => opening ?? []);
  const lost = parts.flatMap(({ brokerGroup, isLost }) => (isLost ? brokerGroup : []));
  return {
    ...(lost.length > 0 && { lost }),
    topic: query.topic,
    day: query.day,
    balanced: isTopicBalanced && groups.every(({ balanced }) => balanced),
    isTopicBalanced,
    counts: parts.map(({ counts }) => counts).reduce(sumOfCounts),
    opening: openings.length === 0 ? null : openings.reduce(sumOfCounts),
    notes: [...new Set(parts.flatMap(({ notes }) => notes))],
    groups,
    timeZone: parts.find(({ timeZone }) => timeZone !== undefined)?.timeZone,
    hasMore: parts.some(({ hasMore }) => hasMore),
    positions: parts.map(({ atMs, brokerGroup, logIndex }) => ({ brokerGroup, logIndex, atMs })),
    retired: [...new Set(parts.flatMap(({ retired }) => retired))]
      .filter((name) => !counted.has(name))
      .sort(),
  };
}

/** Reads the account with all consumer groups. Groups on later pages are read at later positions of the logs. */
export async function readAccount(
  source: AccountSource,
  query: AccountQuery,
): Promise<ClusterAccount> {
  const first = await readAccountPage(source, query);
  const names = first.positions
    .map(({ brokerGroup }) => brokerGroup)
    .filter((name) => source.brokerGroups.includes(name));
  // Every row of one result must cover the same broker groups.
  const rest = {
    ask: source.ask,
    brokerGroups: source.brokerGroups.length > 1 ? names : source.brokerGroups,
  };
  const groups = [...first.groups];
  for (let page = first; page.hasMore; groups.push(...page.groups)) {
    page = await readAccountPage(rest, { ...query, afterGroup: groups.at(-1)?.group ?? '' });
  }
  const balanced = first.isTopicBalanced && groups.every((each) => each.balanced);
  return { ...first, groups, balanced, hasMore: false };
}

/** Each part has the same consumer groups, as far as its broker group knows them. */
async function completePartsOf(
  source: AccountSource,
  request: TopicAccountRequest,
): Promise<readonly TopicAccount[]> {
  let isWhole = true;
  const onSilent: OnSilentGroup | undefined =
    source.onSilentGroup &&
    ((brokerGroup, error) => {
      isWhole = false;
      source.onSilentGroup?.(brokerGroup, error);
    });
  const askFirst = async (name: string) => [name, await source.ask(name, request)] as const;
  const pages = new Map(await fromEach(source.brokerGroups, askFirst, onSilent));
  // A retired broker group may still answer itself, and must not count twice.
  const successors = new Map(
    [...pages].flatMap(([successor, { retired }]) =>
      retired.map((name) => [name, successor] as const),
    ),
  );
  const ask = (name: string, asked: TopicAccountRequest) => {
    const successor = successors.get(name);
    return successor === undefined
      ? source.ask(name, asked)
      : source.ask(successor, { ...asked, of: name });
  };
  for (const name of successors.keys()) {
    const page = await unlessLeftNothing(ask(name, request));
    if (page === null) pages.delete(name);
    else pages.set(name, page);
  }
  const ends = [...pages.values()].flatMap(
    ({ groups, hasMore }) => (hasMore && groups.at(-1)?.group) || [],
  );
  const [last] = ends.sort();
  const isOnPage = ({ group }: GroupAccount) => last === undefined || group <= last;
  const names = new Set(
    [...pages.values()].flatMap(({ groups }) => groups.filter(isOnPage).map(({ group }) => group)),
  );
  if (request.group !== null && names.size === 0 && isWhole)
    throw brokerError('noAccountOfGroup', { group: request.group });
  // A broker group lists only the consumer groups that have reached it, but its messages wait for the others too.
  const complete = async (name: string): Promise<TopicAccount> => {
    const page = pages.get(name)!; // one of its keys
    const listed = new Set(page.groups.map(({ group }) => group));
    const isComplete = request.group !== null || page.counts.stored === 0;
    const lacking = isComplete ? [] : [...names].filter((group) => !listed.has(group));
    const askFor = (group: string) => ask(name, { ...request, group });
    const more = await mapBounded(lacking, ACCOUNT_CALLS_AT_ONCE_MAX, askFor);
    return { ...page, groups: [page, ...more].flatMap(({ groups }) => groups.filter(isOnPage)) };
  };
  return fromEach([...pages.keys()], complete, onSilent);
}

/** null: the broker group retired before feature level 4, or never had the topic. */
async function unlessLeftNothing<Answer>(asking: Promise<Answer>): Promise<Answer | null> {
  try {
    return await asking;
  } catch (error) {
    if (error instanceof BrokerError && ['unsupported', 'topicNotFound'].includes(error.code))
      return null;
    throw error;
  }
}

/** The failure of a lone broker group needs no name, and it has none if its nodes were given by address. */
async function fromEach<Part>(
  brokerGroups: readonly string[],
  ask: (brokerGroup: string) => Promise<Part>,
  onSilentGroup: OnSilentGroup | undefined,
): Promise<readonly Part[]> {
  const [only, second] = brokerGroups;
  if (only !== undefined && second === undefined) return [await ask(only)];
  return partsOf(brokerGroups, ask, onSilentGroup);
}

function sumOfAccounts(a: GroupAccount, b: GroupAccount): GroupAccount {
  return {
    group: a.group,
    counts: sumOfCounts(a.counts, b.counts),
    opening: a.opening && b.opening && sumOfCounts(a.opening, b.opening),
    balanced: a.balanced && b.balanced,
    notes: [...new Set([...a.notes, ...b.notes])],
  };
}

export type ClusterLoss = Loss & { readonly brokerGroup: string };

export interface ClusterLosses {
  /** The losses, oldest first. */
  readonly losses: readonly ClusterLoss[];
  /** Number of older losses that exceeded the caller's limit. */
  readonly omittedCount: number;
  /** Losses up to this time may be missing: a broker group keeps a bounded number. */
  readonly droppedUntilMs: number | null;
  /** Broker groups that have retired without leaving their losses. */
  readonly retired: readonly string[];
}

/** @param countMax how many of the newest losses to return */
export async function readLosses(
  source: AccountSource,
  { day, group, topic, withPlaces }: AccountQuery & { readonly withPlaces?: true },
  countMax: number,
): Promise<ClusterLosses> {
  let losses: ClusterLoss[] = [];
  const missing: string[] = [];
  let [foundCount, droppedUntilMs] = [0, 0];
  const newest = () => losses.sort(byTime).slice(-countMax);
  // A retired broker group may still answer itself, and must not count twice.
  const readNames = new Set<string>();
  const readAll = async (name: string, of?: string): Promise<string> => {
    let retired: readonly string[] = [];
    for (let from: number | null = 0; from !== null;) {
      const request = { kind: 'topicLosses', topic, group, day, ...(of && { of }) } as const;
      const page: TopicLosses = await source.ask(name, {
        ...request,
        from,
        ...(withPlaces && { withPlaces }),
      });
      if (from === 0 && readNames.has(page.brokerGroup)) break;
      readNames.add(page.brokerGroup);
      losses.push(...page.losses.map((loss) => ({ ...loss, brokerGroup: page.brokerGroup })));
      if (losses.length > 2 * countMax) losses = newest();
      foundCount += page.losses.length;
      droppedUntilMs = Math.max(droppedUntilMs, page.droppedUntilMs ?? 0);
      retired = page.retired ?? [];
      from = page.next;
    }
    for (const each of retired) {
      if ((await unlessLeftNothing(readAll(name, each))) === null) missing.push(each);
    }
    return name;
  };
  await fromEach(source.brokerGroups, (name) => readAll(name), source.onSilentGroup);
  const omittedCount = Math.max(0, foundCount - countMax);
  return {
    losses: newest(),
    omittedCount,
    droppedUntilMs: droppedUntilMs || null,
    retired: missing.sort(),
  };
}

function byTime(a: ClusterLoss, b: ClusterLoss): number {
  const nameOf = ({ brokerGroup, group }: ClusterLoss) => `${group} ${brokerGroup}`;
  const byName = nameOf(a) === nameOf(b) ? 0 : nameOf(a) < nameOf(b) ? -1 : 1;
  return a.firstAtMs - b.firstAtMs || byName || (a.queueId ?? -1) - (b.queueId ?? -1);
}
