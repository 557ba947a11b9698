/** Heartbeats, unregistration, and the member list of a consumer group. */

import { RESPONSE_CODE as CODE } from '../../../../protocol/remoting/codes.ts';
import { readExt } from '../../../../protocol/remoting/ext-fields.ts';
import { CONSUMER_LIST, UNREGISTER } from '../../../../protocol/remoting/requests.ts';
import { ask, BrokerError } from '../../../common/broker-api.ts';
import { quoted, retryTopicOf } from '../../../common/names.ts';
import { parseSqlFilter } from '../../../common/parse-sql-filter.ts';
import { type Answer, jsonAnswer, OK, Refusal } from '../answer.ts';
import { decodeHeartbeat, type Heartbeat } from '../clients/heartbeat-body.ts';
import { type Environment, type Handler, type Peer, within } from '../environment.ts';
import { objectIn, parsed, text } from '../json-body.ts';
import { REMOTING_LIMITS as LIMITS } from '../limits.ts';

export const heartbeat: Handler = async ({ body, language, version }, peer, environment) => {
  peer.program = { language, version };
  const said = decodeHeartbeat(body);
  await environment.members.heard(peer, said);
  // Not awaited: a heartbeat does not wait for a leader.
  void announceSerially(said, peer, environment);
  return { ...OK, fields: { IS_SUPPORT_HEART_BEAT_V2: false, IS_SUB_CHANGE: true } };
};

/** For each connection with an announcement under way, the heartbeat that is announced next. */
const nextAnnouncements = new WeakMap<Peer, Heartbeat | null>();

/** Runs one announcement at a time per connection, because no limit covers work that continues after the answer. */
async function announceSerially(
  said: Heartbeat,
  peer: Peer,
  environment: Environment,
): Promise<void> {
  if (nextAnnouncements.has(peer)) {
    nextAnnouncements.set(peer, said);
    return;
  }
  for (
    let next: Heartbeat | null = said;
    next !== null;
    next = nextAnnouncements.get(peer) ?? null
  ) {
    nextAnnouncements.set(peer, null);
    await announce(next, peer, environment);
  }
  nextAnnouncements.delete(peer);
}

/** Starts the consumer group's lag now: a consumer may wait a minute for the route of a new topic or for an assigned queue. */
async function announce(said: Heartbeat, peer: Peer, environment: Environment): Promise<void> {
  const context = within(environment, peer, LIMITS.callMs);
  for (const [group, { isClustering, subscriptions }] of said.consumerGroups) {
    const topics = [...subscriptions.keys()].filter((topic) => topic !== retryTopicOf(group));
    if (!isClustering || topics.length === 0) continue;
    try {
      await ask(environment.gateway, { kind: 'subscribe', group, topics }, context);
    } catch (error) {
      // The next heartbeat repeats the announcement.
      if (!(error instanceof BrokerError)) throw error;
    }
  }
}

/** The Java client checks each non-tag filter this way; a refusal fails the start of its consumer. */
export const checkClientConfig: Handler = async ({ body }) => {
  const subscription = body.length === 0 ? {} : objectIn(parsed(body), 'subscriptionData');
  const type = text(subscription, 'expressionType');
  if (type === 'SQL92') parseSqlFilter(text(subscription, 'subString'));
  else if (type !== '' && type !== 'TAG') {
    throw new Refusal(
      CODE.subscriptionParseFailed,
      `The type of the filter is "${quoted(type)}"; only TAG and SQL92 are supported.`,
    );
  }
  return OK;
};

/** Removes the client from one group; it may remain in others. */
export const unregisterClient: Handler = async ({ fields }, peer, { members }) => {
  const { consumerGroup, producerGroup } = readExt(UNREGISTER, fields);
  if (peer.heartbeat === null) return OK;
  const consumerGroups = new Map(peer.heartbeat.consumerGroups);
  const producerGroups = new Set(peer.heartbeat.producerGroups);
  consumerGroups.delete(consumerGroup);
  producerGroups.delete(producerGroup);
  await members.heard(peer, { ...peer.heartbeat, consumerGroups, producerGroups });
  return OK;
};

/**
 * The Go client ignores the response code: it takes a refusal for an empty list, drops its queues and later consumes
 * messages again. It keeps them after a timeout, so its refusal is delayed until it has given up.
 */
export const consumerList: Handler = async ({ fields, language }, peer, environment) => {
  const { group } = readExt(CONSUMER_LIST, fields);
  const waitMs = language === 'GO' ? LIMITS.goMembersWaitMs : 0;
  return listOf(await membersFor(group, peer, environment, waitMs)).answer;
};

/** The Java client keeps its queues if the list is empty. */
const ONLY_POLLERS = ['members-that-poll'];

/** All members of a group ask after a change, and get the list of one report. */
const lists = new WeakMap<readonly string[], { ids: ReadonlySet<string>; answer: Answer }>();

function listOf(consumerIdList: readonly string[]) {
  const list = lists.get(consumerIdList) ?? {
    ids: new Set(consumerIdList),
    answer: jsonAnswer({ consumerIdList }),
  };
  lists.set(consumerIdList, list);
  return list;
}

/** A client that is missing from the list drops all its queues, so it gets an error instead, unless it is meant to. @throws Refusal */
export async function membersFor(
  group: string,
  peer: Peer,
  { clock, members }: Environment,
  waitMs = 0,
): Promise<readonly string[]> {
  const untilMs = clock.monotonicMs() + waitMs;
  for (;;) {
    const own = peer.heartbeat;
    const listed = await members.membersOf(group);
    if (listed !== null) {
      const { clientIds, idleIds = [] } = listed;
      if (own === null || listOf(clientIds).ids.has(own.clientId) || idleIds.includes(own.clientId))
        return clientIds.length === 0 && idleIds.length > 0 ? ONLY_POLLERS : clientIds;
    }
    if (clock.monotonicMs() >= untilMs || peer.signal.aborted) break;
    await new Promise<void>((resolve) => clock.setTimer(LIMITS.membersRetryMs, resolve));
  }
  throw new Refusal(
    CODE.systemError,
    `The members of consumer group "${group}" are not known yet.`,
  );
}
