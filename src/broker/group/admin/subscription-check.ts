/** Of the consumers: members of one group with different filters skip each other's messages. */
import type { Check } from '../../../protocol/admin/admin-plan.ts';
import type { MessageFilter } from '../../common/broker-api.ts';
import { quoted } from '../../common/names.ts';
import type { MixedSubscription, Subscriber } from '../consume/subscriptions.ts';
import { checkOf } from './check-builder.ts';
import { MIXED_SUBSCRIPTIONS_TOLD_MAX } from './limits.ts';

export function subscriptionCheck(mixed: readonly MixedSubscription[]): Check {
  const told = mixed.slice(0, MIXED_SUBSCRIPTIONS_TOLD_MAX).map(sentenceOf);
  const moreCount = mixed.length - told.length;
  if (moreCount > 0) told.push(`${moreCount} more`);
  return checkOf('sameSubscriptions', mixed.length === 0 ? 'ok' : 'warning', {
    observed: mixed.length === 0 ? 'no group is seen to disagree' : told.join('; '),
    limit: 'all members of a group have the same filter for a topic',
    remedy: 'give each filter a consumer group of its own: these members skip messages',
  });
}

function sentenceOf({ group, topic, subscribers: [one, other] }: MixedSubscription): string {
  return `group ${group}, topic ${topic}: ${askText(one)}, ${askText(other)}`;
}

function askText(subscriber: Subscriber): string {
  return `${subscriber.clientId} asks for ${filterText(subscriber)}`;
}

function filterText(filter: MessageFilter): string {
  if ('sql' in filter) return `SQL "${quoted(filter.sql)}"`;
  return filter.tags.length === 0 ? 'everything' : `"${filter.tags.join(' || ')}"`;
}
