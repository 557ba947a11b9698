/** The members of a message that a user writes as an object, with the names that other clients have for them. */
import type { Members } from '../../base/unknown-members.ts';

export const MESSAGE_MEMBERS = {
  body: [],
  tag: ['messageTag'],
  keys: ['messageKey'],
  properties: ['property', 'props', 'userProperties', 'headers'],
  messageGroup: ['shardingKey', 'orderKey', 'messageGroupId', 'msgGroup'],
  priority: [],
  onceKey: ['idempotencyKey', 'deduplicationId', 'messageDeduplicationId'],
  onceSince: [],
  deliverAt: [
    'deliver',
    'deliverAtMs',
    'deliverTime',
    'deliverTimeMs',
    'deliveryAt',
    'deliveryTime',
    'deliveryTimestamp',
    'delay',
    'delayMs',
    'delayLevel',
    'delayTimeLevel',
    'delayTimeMs',
  ],
} satisfies Members;
