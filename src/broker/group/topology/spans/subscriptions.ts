/**
 * A broker group counts lag, and spares messages from retention by size, only for the consumer groups that it knows to
 * consume a topic. So a group that takes a topic over learns them first, even if their consumers are stopped.
 */

import type {
  SubscriptionsTellRequest,
  ToldSubscription,
} from '../../../../protocol/requests/span-order.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { queueBitsOf, TRAIT } from '../../../../store/state/features/consumers/readers.ts';
import { liteReaders } from '../../../../store/state/features/lite/lite-readers.ts';
import { readers } from '../../../../store/state/tables/consumers/reader-tables.ts';
import { BrokerError } from '../../../common/broker-api.ts';
import { ORDER_GATE as LIMITS, SUBSCRIPTION_SYNC } from '../../../common/limits/cluster.ts';
import { METADATA_LIMITS, NAME_LIMITS } from '../../../common/limits/metadata.ts';
import { READERS } from '../../../common/limits/pull.ts';
import {
  checkGroupName,
  checkTopicName,
  groupOfRetryTopic,
  liteHomeOf,
  topicOfLiteHome,
} from '../../../common/names.ts';
import { readerCommands } from '../../core/consume/reader-starts.ts';
import type { GroupContext } from '../../core/context.ts';
import { commandRecord } from '../../core/leader/proposer.ts';
import { groupsConsuming, groupsReading } from '../../core/metadata/group-topics.ts';
import { itemIdOf } from '../../core/metadata/item-ids.ts';
import { topicRoleOf } from '../../core/metadata/topic-role.ts';

/** A repeated call writes nothing. @throws BrokerError */
export async function shareSubscriptions(
  { brokerGroups, state }: Pick<GroupContext, 'brokerGroups' | 'state'>,
  topic: string,
  to: string,
  queueIds: readonly number[],
): Promise<void> {
  const groups = groupsConsuming(state, topic);
  for (let at = 0; at < groups.length; at += LIMITS.subscriptionsAtOnce) {
    const asked = groups.slice(at, at + LIMITS.subscriptionsAtOnce).map((group) => {
      const pulled = state.pulling.queues(group, topic);
      const pulledQueueIds = queueIds.filter((queueId) => pulled.has(queueId));
      const resetQueueIds = queueIds.filter(
        (queueId) => state.pulling.reset({ group, topic, queueId }) !== null,
      );
      const groupId = itemIdOf(state, 'group', group);
      return brokerGroups().ask(
        to,
        { kind: 'subscribe', group, groupId, topics: [topic], pulledQueueIds, resetQueueIds },
        LIMITS.callMs,
      );
    });
    await Promise.all(asked);
  }
}

/** Whether the group consumes the topic, including by broadcast. */
export function reads(state: DerivedState, group: string, topic: string): boolean {
  if (state.group(group) === null) return false;
  const parent = topicOfLiteHome(topic);
  if (parent !== null && state.rows(liteReaders).get({ topic: parent, group }) !== null)
    return true;
  return (
    state.pulling.isBroadcasting(group, topic) !== null || state.topicsOf(group).includes(topic)
  );
}

/** The consumer groups that read the topic or its lite topics, each with the stored topic that it reads. */
export function subscriptionsOf(state: DerivedState, topic: string) {
  const home = liteHomeOf(topic);
  return [
    ...[topic, home].flatMap((each) =>
      groupsReading(state, each).map((group) => ({ topic: each, group })),
    ),
    ...Array.from(state.rows(liteReaders).rows({ topic }), ({ group }) => ({ topic: home, group })),
  ];
}

/**
 * The id by which broker groups tell each other of a topic's consumers. Lite topics use their parent's.
 * @returns 0 if a client has created the topic; null if there is none, or nothing to tell
 */
export function sharedIdOf(state: DerivedState, topic: string): number | null {
  const parent = topicOfLiteHome(topic);
  if (groupOfRetryTopic(topic) !== null || state.topic(parent ?? topic) === null) return null;
  return itemIdOf(state, 'topic', parent ?? topic);
}

/**
 * Takes what another broker group has told (subscription-sync.ts).
 *
 * @returns the positions of the subscriptions to send again, since one of the two copies of the catalogue is behind
 */
export async function recordSubscriptions(
  context: GroupContext,
  { subscriptions, wantedTopics = [] }: SubscriptionsTellRequest,
): Promise<readonly number[]> {
  const { metadata, proposer, state, subscribers } = context;
  if (subscriptions.length + wantedTopics.length > SUBSCRIPTION_SYNC.perCallMax) {
    const message = `A request can have at most ${SUBSCRIPTION_SYNC.perCallMax} subscriptions.`;
    throw new BrokerError('badRequest', message);
  }
  for (const { group, topic } of subscriptions) {
    checkGroupName(group);
    checkTopicName(topicOfLiteHome(topic) ?? topic);
  }
  checkReaders(subscriptions);
  for (const topic of wantedTopics) checkTopicName(topic);
  const term = proposer.requireTerm();
  for (const topic of wantedTopics)
    for (const each of subscriptionsOf(state, topic)) subscribers.began(each);
  const verdictOf = (told: ToldSubscription) => verdictOn(context, told);
  const first = subscriptions.map(verdictOf);
  const lacking = subscriptions.filter((_, at) => first[at] === 'needsGroup');
  for (const group of new Set(lacking.map((each) => each.group))) {
    try {
      await metadata.groupForReceive(group);
    } catch (error) {
      // This broker group is at its limit of consumer groups. The others are recorded, and this one is sent again.
      if (!(error instanceof BrokerError)) throw error;
    }
  }
  const verdicts = lacking.length === 0 ? first : subscriptions.map(verdictOf);
  const records = subscriptions
    .filter((_, at) => verdicts[at] === 'new')
    .map(({ group, isBroadcasting, topic }) => {
      const parent = topicOfLiteHome(topic);
      return parent === null
        ? commandRecord({ kind: 'subscriptionPut', group, topic, isBroadcasting })
        : commandRecord({ kind: 'liteReaderPut', group, topic: parent });
    });
  if (records.length > 0) await proposer.propose(term, records);
  const accepted = subscriptions.filter(
    (_, at) => verdicts[at] === 'new' || verdicts[at] === 'known',
  );
  await recordReaders(context, accepted);
  return verdicts.flatMap((each, at) => (each === 'differs' || each === 'needsGroup' ? at : []));
}

function checkReaders(subscriptions: readonly ToldSubscription[]): void {
  const all = subscriptions.flatMap(({ readers = [] }) => readers);
  const isValid = all.every(
    ({ clientId, fixedQueues }) =>
      clientId.length <= NAME_LIMITS.clientIdLengthMax &&
      queueBitsOf(fixedQueues) >> BigInt(METADATA_LIMITS.queueCountMax) === 0n,
  );
  if (isValid && all.length <= READERS.perGroupMax + SUBSCRIPTION_SYNC.perCallMax) return;
  throw new BrokerError('badRequest', 'The list of readers is too long or invalid.');
}

/** A broadcasting member for which there is no room is left out. Its first pull here is then refused. */
async function recordReaders(
  { proposer, state }: GroupContext,
  subscriptions: readonly ToldSubscription[],
): Promise<void> {
  const commands = subscriptions.flatMap(({ group, readers = [], topic }) =>
    readers.flatMap(({ clientId, fixedQueues, sinceMs, traits }) => {
      const told = { traits: traits | TRAIT.told, queueBits: queueBitsOf(fixedQueues) };
      return readerCommands(state, { group, topic, clientId, sinceMs, ...told }) ?? [];
    }),
  );
  for (let at = 0; at < commands.length; at += SUBSCRIPTION_SYNC.perCallMax) {
    const some = commands.slice(at, at + SUBSCRIPTION_SYNC.perCallMax);
    await proposer.propose(proposer.requireTerm(), some.map(commandRecord));
  }
}

function verdictOn(
  { groupId: here, state }: GroupContext,
  told: ToldSubscription,
): 'new' | 'known' | 'needless' | 'differs' | 'needsGroup' {
  const { group, groupId, isBroadcasting, isOnlyIfUsed, topic, topicId } = told;
  const ownId = sharedIdOf(state, topic);
  // An auto-created topic that is missing here needs no record: if a client creates it here too, this broker group asks
  // again.
  if (ownId !== topicId) return ownId === null && topicId === 0 ? 'needless' : 'differs';
  if (isOnlyIfUsed && topicRoleOf(state, here, topic).isUnused === true) return 'needless';
  // Only the catalogue's copy creates a listed consumer group. Otherwise a late call would bring a deleted one back.
  if (groupId !== 0 && itemIdOf(state, 'group', group) !== groupId) return 'differs';
  if (state.group(group) === null) return 'needsGroup';
  if (topicOfLiteHome(topic) !== null)
    return isBroadcasting || reads(state, group, topic) ? 'known' : 'new';
  const known = state.pulling.isBroadcasting(group, topic);
  if (known === null) return 'new';
  if (known === isBroadcasting) return 'known';
  // Offsets that outlived a deletion look like those of a clustering group, and may have been announced as such.
  if (isBroadcasting) return hasClusteringReader(state, group, topic) ? 'known' : 'new';
  return hasTurnedToClustering(state, told) ? 'new' : 'known';
}

/**
 * Whether the announcement proves a switch to clustering. Every new leader repeats what its broker group knows, which
 * may be older than the broadcasts seen here.
 */
function hasTurnedToClustering(state: DerivedState, told: ToldSubscription): boolean {
  if (told.isClusteringNow === true) return true;
  const reader = told.readers?.find(({ clientId }) => clientId === '');
  if (reader === undefined || isInferred(state, told.group, reader.sinceMs)) return false;
  return !hasClusteringReader(state, told.group, told.topic);
}

function hasClusteringReader(state: DerivedState, group: string, topic: string): boolean {
  const reader = state.rows(readers).get({ group, topic, clientId: '' });
  if (reader === null) return false;
  // Only a listed consumer group has the same creation time in every broker group.
  if (itemIdOf(state, 'group', group) === 0) return true;
  return !isInferred(state, group, reader.sinceMs) || state.topicsOf(group).includes(topic);
}

/** A reader that is older than its group was inferred from pulls before a deletion, which may have been broadcasts. */
function isInferred(state: DerivedState, group: string, sinceMs: number): boolean {
  return sinceMs + READERS.clockSkewMs < (state.group(group)?.createdAtMs ?? 0);
}
