/** The requests about transactions. */

import type { GroupContext } from '../../core/context.ts';
import { changed, type Handlers, read } from '../../core/leader/handlers.ts';
import { type BundleCommits, EndTransaction } from './end-transaction.ts';
import { openTransactions } from './open-transactions.ts';
import { producerHandlers } from './producer-places.ts';

export function transactionHandlers(
  context: GroupContext,
  bundles: BundleCommits,
): Handlers<'transactionEnd' | 'transactionList' | 'groupProducers' | 'groupTransactionCheck'> {
  const ending = new EndTransaction(context, bundles);
  return {
    ...producerHandlers(context),
    transactionEnd: changed(
      async (request, call) => ({ kind: 'transactionEnded', ...(await ending.end(request, call)) }),
      ({ repeated }) => !repeated,
    ),
    transactionList: read((request) => openTransactions(context.replica, request)),
  };
}
