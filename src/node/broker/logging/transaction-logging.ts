/** What the leader finds out about transactions, as log lines. */
import type { TransactionParked } from '../../../broker/group/transactions/transaction-checker.ts';
import type { Logger } from '../../process/logger.ts';

export function logTransactionParked(logger: Logger, parked: TransactionParked): void {
  const { topic, messageId } = parked;
  logger.error(
    { event: 'transaction.parked', topic, messageId },
    'No producer decides about this transaction: mq-raft transaction list --parked',
  );
}
