/** The requests about transactions. */
import type { Replica } from '../../../replica/replica.ts';
import type { ProducerStreams } from '../../front/sessions/producer-streams.ts';
import { changed, decided, type Handlers, read } from '../leader/handlers.ts';
import { EndTransaction, type EndTransactionOptions } from './end-transaction.ts';
import { openTransactions } from './open-transactions.ts';

export interface TransactionHandlersOptions extends EndTransactionOptions {
  readonly replica: Replica;
  readonly producers: ProducerStreams;
}

export function transactionHandlers(
  options: TransactionHandlersOptions,
): Handlers<'transactionEnd' | 'transactionProducers' | 'transactionCheck' | 'transactionList'> {
  const { producers, replica } = options;
  const ending = new EndTransaction(options);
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
    transactionList: read((request) => openTransactions(replica, request)),
  };
}
