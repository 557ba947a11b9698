/** Logs what the leader finds out about subscriptions, transactions and limits. */

import { unreachable } from '../../../base/assert.ts';
import type { SubscriptionEvent } from '../../../broker/group/core/consume/subscriptions.ts';
import type { CapacityRefusal } from '../../../broker/group/core/metadata/capacity.ts';
import type { TransactionParked } from '../../../broker/group/messaging/transactions/transaction-checker.ts';
import type { Logger } from '../../process/logger.ts';

export function logSubscriptionEvent(logger: Logger, event: SubscriptionEvent): void {
  const { kind, group, topic } = event;
  switch (kind) {
    case 'mixed': {
      const [one, other] = event.subscribers;
      logger.warn(
        { event: 'consumer.subscriptions_differ', group, topic, subscribers: event.subscribers },
        `Clients ${one.clientId} and ${other.clientId} of one consumer group have different filters: each leaves messages for the other, which is slower`,
      );
      return;
    }
    case 'unwanted':
      logger.warn(
        { event: 'consumer.tag_unwanted', group, topic, tag: event.tag },
        'Unacknowledged messages that the consumer group no longer subscribes to become dead letters',
      );
      return;
    default:
      unreachable(kind);
  }
}

export function logCapacityRefusal(logger: Logger, { sentence, ...about }: CapacityRefusal): void {
  logger.error({ event: 'limit.reached', ...about }, sentence);
}

export function logTransactionParked(logger: Logger, parked: TransactionParked): void {
  const { topic, messageId } = parked;
  logger.error(
    { event: 'transaction.parked', topic, messageId },
    'No producer has resolved this transaction: mq-raft transaction list --parked',
  );
}
