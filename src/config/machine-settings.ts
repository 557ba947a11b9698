/** The settings for how brokers use their machines. */
import * as z from 'zod';
import { setting } from './setting.ts';

export const machineSettings = {
  'leader-spreading': setting({
    form: 'text',
    value: 'on|off',
    schema: z.enum(['on', 'off'], 'must be on or off'),
    standard: 'on',
    help: 'transfer leadership when this machine leads at least two more broker groups than another machine',
    more: 'Use the same value on all nodes of a broker group. It has no effect with a single broker group.',
    example: 'off',
  }),
};
