/**
 * Computes how a consumer's lite topic subscriptions change. In an exclusive consumer group a lite topic has one
 * subscriber. An explicit subscription takes it from its previous owner; the full list that a client repeats every 30 s
 * takes nothing.
 */
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import { exclusiveGroups } from '../../../../store/state/features/lite/lite-choices.ts';
import {
  type LiteSubscriber,
  liteOwners,
  liteSubscriptions,
} from '../../../../store/state/tables/lite/lite-topics.ts';
import type { LiteSyncRequest } from '../../../common/broker-api.ts';

export interface LiteChange {
  readonly added: readonly string[];
  readonly removed: readonly string[];
  /** Lite topics that another consumer has taken over, which this consumer does not know yet. */
  readonly lost: readonly string[];
  readonly isExclusive: boolean;
  /** The consumer's number of subscriptions after the change. */
  readonly countAfter: number;
  readonly countBefore: number;
}

export function liteChangeOf(
  state: DerivedState,
  subscriber: LiteSubscriber,
  { action, liteTopics }: Pick<LiteSyncRequest, 'action' | 'liteTopics'>,
): LiteChange {
  const { topicNumber, group, clientId } = subscriber;
  const isExclusive = state.rows(exclusiveGroups).get({ group }) !== null;
  const owners = state.rows(liteOwners);
  const ownerOf = (liteTopic: string): string | null =>
    isExclusive ? (owners.get({ topicNumber, group, liteTopic })?.clientId ?? null) : clientId;
  const rows = state.rows(liteSubscriptions).rows(subscriber);
  const before = new Set([...rows].map(({ liteTopic }) => liteTopic));
  const named = [...new Set(liteTopics)];
  const isLost = (name: string): boolean => ![null, clientId].includes(ownerOf(name));
  const lost = action === 'replace' ? named.filter(isLost) : [];
  const asked = new Set(named);
  for (const name of lost) asked.delete(name);
  const isNew = (name: string): boolean => !before.has(name) || ownerOf(name) !== clientId;
  const added = action === 'remove' ? [] : [...asked].filter(isNew);
  const isRemoved = (name: string): boolean => asked.has(name) === (action === 'remove');
  const removed = action === 'add' ? [] : [...before].filter(isRemoved);
  const newCount = added.filter((name) => !before.has(name)).length;
  const countAfter = before.size + newCount - removed.length;
  return { added, removed, lost, isExclusive, countAfter, countBefore: before.size };
}
