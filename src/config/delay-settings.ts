/** Settings of a broker for delayed messages. */
import * as z from 'zod';
import { setting } from './setting.ts';

/** DELAY_LIMITS of the broker. */
const DELAY_DAYS_DEFAULT = 40;
/** Ten years. */
const DELAY_DAYS_MAX = 3_660;

export const delaySettings = {
  'delay-days-max': setting({
    form: 'number',
    value: 'days',
    schema: z
      .number('must be a number of days')
      .min(0, 'must not be negative')
      .max(DELAY_DAYS_MAX, `must be at most ${DELAY_DAYS_MAX}`),
    standard: DELAY_DAYS_DEFAULT,
    help: 'longest accepted delivery delay',
    more: "The leader's value applies, so set it equally on all nodes. Messages that are already waiting are unaffected.",
    example: '7',
  }),
  'delayed-messages-max': setting({
    form: 'number',
    value: 'count',
    schema: z
      .number('must be a number of messages')
      .int('must be a whole number of messages')
      .min(0, 'must not be negative'),
    standard: 0,
    help: 'maximum number of delayed messages waiting in the group; 0 is unlimited',
    more: 'Further delayed messages are refused. Waiting messages use disk space but almost no memory.',
    example: '1000000',
  }),
} as const;
