/** Settings of a broker about transactions. */
import * as z from 'zod';
import { setting } from './setting.ts';

/** RocketMQ's transactionTimeOut, transactionCheckInterval and transactionCheckMax. */
const TRANSACTION_CHECK_AFTER_SECONDS_DEFAULT = 6;
const TRANSACTION_CHECK_INTERVAL_SECONDS_DEFAULT = 30;
const TRANSACTION_CHECKS_DEFAULT = 15;
/** An hour; a larger value is probably a typo. */
const TRANSACTION_CHECK_SECONDS_MAX = 3_600;
const TRANSACTION_CHECKS_MAX = 100_000;

export const transactionSettings = {
  'transaction-check-after-seconds': setting({
    form: 'number',
    value: 'seconds',
    schema: z
      .number('must be a number of seconds')
      .min(1, 'must be at least 1')
      .max(TRANSACTION_CHECK_SECONDS_MAX, `must be at most ${TRANSACTION_CHECK_SECONDS_MAX}`),
    standard: TRANSACTION_CHECK_AFTER_SECONDS_DEFAULT,
    help: 'delay before asking a producer about an undecided transaction',
    more: 'Set it above the usual duration of your transactions. A producer can override it per message.',
    example: '20',
  }),
  'transaction-check-interval-seconds': setting({
    form: 'number',
    value: 'seconds',
    schema: z
      .number('must be a number of seconds')
      .min(1, 'must be at least 1')
      .max(TRANSACTION_CHECK_SECONDS_MAX, `must be at most ${TRANSACTION_CHECK_SECONDS_MAX}`),
    standard: TRANSACTION_CHECK_INTERVAL_SECONDS_DEFAULT,
    help: 'interval between checks of an undecided transaction',
    more: "The leader's value applies, so set it equally on all nodes.",
    example: '60',
  }),
  'transaction-checks': setting({
    form: 'number',
    value: 'count',
    schema: z
      .number('must be a number')
      .int('must be a whole number')
      .min(1, 'must be at least 1')
      .max(TRANSACTION_CHECKS_MAX, `must be at most ${TRANSACTION_CHECKS_MAX}`),
    standard: TRANSACTION_CHECKS_DEFAULT,
    help: 'number of checks before a transaction is left to an operator',
    more: 'A check counts only if a producer was connected. The message is kept until someone decides: see `mq-raft transaction list --parked`.',
    example: '30',
  }),
} as const;
