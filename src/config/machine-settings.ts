/** The settings for how brokers use their machines. */
import * as z from 'zod';
import { setting } from './setting.ts';

export const machineSettings = {
  fronts: setting({
    form: 'number',
    value: 'count',
    schema: z.int('must be a whole number').min(0, 'must not be negative'),
    standard: 0,
    help: 'no longer needed, and has no effect',
    more: 'Up to 0.4.0 it started child processes for gRPC clients. The broker now serves them itself, at less cost.',
    example: '0',
    isObsolete: true,
  }),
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
