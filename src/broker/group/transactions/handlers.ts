/** The requests about transactions. */

import type { ProducerStreams } from '../../front/sessions/producer-streams.ts';
import type { GroupContext } from '../context.ts';
import { changed, decided, type Handlers, read } from '../leader/handlers.ts';
import { EndTransaction } from './end-transaction.ts';
import { openTransactions } from './open-transactions.ts';

export function transactionHandlers(
  context: GroupContext,
  producers: ProducerStreams,
): Handlers<'transactionEnd' | 'transactionProducers' | 'transactionCheck' | 'transactionList'> {
  const ending = new EndTransaction(context);
  return {
    transactionEnd: changed(
      async (request) => ({ kind: 'transactionEnded', ...(await ending.end(request)) }),
      ({ repeated }) => !repeated,
    ),
    transactionProducers: decided(({ topics }) => ({
      kind: 'transactionProducers',
      topics: topics.flatMap((topic) => producers.producersOf(topic) ?? []),
      groups: producers.groups(),
    })),
    transactionCheck: decided((request) => ({
      kind: 'transactionChecked',
      isAsked: producers.check(request),
    })),
    transactionList: read((request) => openTransactions(context.replica, request)),
  };
}
