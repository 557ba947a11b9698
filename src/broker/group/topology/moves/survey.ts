/** Asks all broker groups about some topics, and combines their answers with the catalogue's data. */
import { mapBounded } from '../../../../base/map-bounded.ts';
import { GROUPS_AT_ONCE_MAX } from '../../../../client/limits.ts';
import type { Holding, Holdings, Wait } from '../../../../protocol/requests/moves.ts';
import type { TopicPlacement } from '../../../../protocol/requests/placement.ts';
import { catalogueItems, itemKey } from '../../../../store/state/features/catalogue/tables.ts';
import { brokerGroups } from '../../../../store/state/features/placement/broker-groups.ts';
import { type AnswerTo, BrokerError, type BrokerRequest } from '../../../common/broker-api.ts';
import type { GroupContext } from '../../core/context.ts';
import { periodMsOf } from '../../messaging/once/period.ts';
import { openPlacement } from '../catalogue/items.ts';
import { MOVES } from './limits.ts';

export interface Answers<Answer> {
  readonly heard: ReadonlyMap<string, Answer>;
  /** One for each broker group that did not answer. */
  readonly silences: readonly Wait[];
}

export type Survey = Answers<Holdings>;

export interface TopicFacts {
  readonly topic: string;
  /** Distinguishes the topic from a later one with the same name; 0 while the catalogue's group lacks the topic. */
  readonly topicNumber: number;
  /** false if a client created the topic, and the catalogue has not listed it yet. */
  readonly isListed: boolean;
  readonly placement: TopicPlacement;
  /** The idempotency window in the catalogue, if the topic has one. Its queues then have one owner. */
  readonly onceMs?: number;
  /** The holding of each broker group that has the topic. */
  readonly held: ReadonlyMap<string, Holding>;
  /** The broker groups that accept the topic's messages, if it is spread. */
  readonly open: readonly string[];
  readonly survey: Survey;
}

/** The broker groups that have not retired, sorted. */
export function membersOf({ state }: GroupContext): readonly string[] {
  const rows = [...state.rows(brokerGroups).rows()];
  return rows.flatMap(({ brokerGroup, heir }) => (heir === '' ? [brokerGroup] : [])).sort();
}

/** The broker groups that are not leaving, sorted. The catalogue's own group is always among them. */
export function stayingOf(context: GroupContext): readonly string[] {
  const rows = context.state.rows(brokerGroups);
  return membersOf(context).filter((brokerGroup) => !rows.get({ brokerGroup })?.isLeaving);
}

export async function askEach<Answer>(
  groups: readonly string[],
  ask: (brokerGroup: string) => Promise<Answer>,
): Promise<Answers<Answer>> {
  const outcomes = await mapBounded(groups, GROUPS_AT_ONCE_MAX, async (brokerGroup) => {
    try {
      return { heard: [[brokerGroup, await ask(brokerGroup)] as const], silences: [] };
    } catch (error) {
      if (!(error instanceof BrokerError)) throw error;
      const what = `broker group ${brokerGroup} to answer (${error.message})`;
      const remedy = `mq-raft check --broker-group ${brokerGroup}, or if it is gone for good: mq-raft cluster declare-lost ${brokerGroup}`;
      return { heard: [], silences: [{ what, remedy }] };
    }
  });
  return {
    heard: new Map(outcomes.flatMap(({ heard }) => heard)),
    silences: outcomes.flatMap(({ silences }) => silences),
  };
}

export function askMembers<R extends BrokerRequest>(
  context: GroupContext,
  request: R,
  timeoutMs: number = MOVES.callMs,
): Promise<Answers<AnswerTo<R>>> {
  const ask = (group: string) => context.brokerGroups().ask(group, request, timeoutMs);
  return askEach(membersOf(context), ask);
}

/** @param topics at most one page */
export async function factsOf(
  context: GroupContext,
  topics: readonly string[],
  withBacklog: boolean,
): Promise<readonly TopicFacts[]> {
  const { state } = context;
  // The catalogue is read first, so that the groups' answers are at least as new as the placement.
  const known = topics.map((topic) => ({
    topic,
    topicNumber: state.topicNumber(topic),
    isListed: state.rows(catalogueItems).get({ key: itemKey('topic', topic) }) !== null,
    onceMs: periodMsOf(state, topic),
    placement: state.layout(topic)?.placement ?? openPlacement(topic),
  }));
  const members = membersOf(context);
  const survey = await askMembers(context, { kind: 'topicHoldings', topics, withBacklog });
  return known.map((each) => {
    const held = new Map<string, Holding>();
    for (const [brokerGroup, { holdings }] of survey.heard) {
      const holding = holdings.find(({ topic }) => topic === each.topic);
      if (holding !== undefined) held.set(brokerGroup, holding);
    }
    const having = each.isListed ? members : [...held.keys()];
    const open = having.filter((group) => !each.placement.closed.includes(group));
    return { ...each, held, open, survey };
  });
}

export function pagesOf<Item>(items: readonly Item[]): readonly (readonly Item[])[] {
  const size = MOVES.topicsPerPageMax;
  const pageCount = Math.ceil(items.length / size);
  return Array.from({ length: pageCount }, (_, at) => items.slice(at * size, (at + 1) * size));
}

/** The broker group that stores the topic's ordered messages, chosen as in cluster/placement.ts. */
export function orderHomeOf({ held }: TopicFacts): string | undefined {
  return [...held].find(
    ([, { orderedCount, hasLiteTopics }]) => orderedCount > 0 || hasLiteTopics,
  )?.[0];
}

/** The broker groups, least loaded first, without those that are leaving, silent or in trouble. */
export function fitGroups(context: GroupContext, { heard }: Survey): readonly string[] {
  const loadOf = (group: string): number => heard.get(group)?.perMinute ?? 0;
  const fit = stayingOf(context).filter((group) => heard.get(group)?.trouble === '');
  return fit.sort((a, b) => loadOf(a) - loadOf(b));
}
