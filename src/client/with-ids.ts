/** Looks up the ids that a request needs. They are looked up once, and every repeat of the request carries the same. */

import { BrokerError, type BrokerRequest } from '../protocol/broker-api.ts';
import { brokerError } from '../protocol/failures/errors.ts';
import { hasReason } from '../protocol/failures/reasons.ts';
import type { Deleted } from '../protocol/requests/item-changes.ts';
import type { IdentifyRequest, ItemId } from '../protocol/requests/item-ids.ts';
import { RESERVED_PREFIXES } from '../protocol/reserved-topics.ts';

export type Identify = (question: IdentifyRequest) => Promise<{ readonly ids: readonly ItemId[] }>;

export type TopicId = Pick<ItemId, 'brokerGroup' | 'name' | 'localId'>;
export type Deletion = Extract<BrokerRequest, { readonly kind: 'topicDelete' | 'groupDelete' }>;

const NOTHING = { kind: 'identify', topics: [], groups: [], withCatalogue: false } as const;

export function aboutTopics(topics: readonly string[]): IdentifyRequest {
  return { ...NOTHING, topics };
}

/** @returns null if the request has its ids, or needs none */
export function idQuestionOf(request: BrokerRequest): IdentifyRequest | null {
  switch (request.kind) {
    case 'topicDelete': {
      const withCatalogue = !RESERVED_PREFIXES.some((each) => request.topic.startsWith(each));
      return request.ids ? null : { ...NOTHING, topics: [request.topic], withCatalogue };
    }
    case 'groupDelete':
      return request.ids ? null : { ...NOTHING, groups: [request.group], withCatalogue: true };
    case 'topicPurge':
      return request.ids ? null : aboutTopics([request.topic]);
    case 'resetOffset':
      if (request.ids || request.dryRun) return null;
      return { ...NOTHING, topics: [request.topic], groups: [request.group] };
    default:
      return null;
  }
}

export async function withIds<R extends BrokerRequest>(request: R, identify: Identify): Promise<R> {
  const question = idQuestionOf(request);
  return question === null ? request : { ...request, ids: (await identify(question)).ids };
}

/** @returns whether the topic or consumer group existed @throws BrokerError if the deletion found only a later one */
export function existedIn({ existed, isReplaced }: Deleted, named: Deletion): boolean {
  if (existed || !isReplaced) return existed;
  throw 'topic' in named
    ? brokerError('topicReplaced', { topic: named.topic })
    : brokerError('groupReplaced', { group: named.group });
}

/** Also deletes the consumer group's offsets and its own topics. */
export function wholeGroupDeletion(group: string): Deletion {
  return { kind: 'groupDelete', group, withOffsets: true, withTopics: true };
}

/** The first of the remembered topics that its broker group has deleted since; null if the answer shows none. */
export function deletedSince(
  known: readonly TopicId[],
  present: readonly TopicId[],
): TopicId | null {
  const keyOf = ({ brokerGroup, name }: TopicId) => `${brokerGroup} ${name}`;
  const now = new Map(present.map((each) => [keyOf(each), each.localId]));
  const isDeleted = (id: TopicId) =>
    id.localId !== '' && (now.get(keyOf(id)) ?? id.localId) !== id.localId;
  return known.find(isDeleted) ?? null;
}

/** Whether a request was refused because of its ids. */
export function isReplacement(error: unknown): boolean {
  if (!(error instanceof BrokerError)) return false;
  return hasReason(error, 'topicReplaced') || hasReason(error, 'groupReplaced');
}
