/** The settings for how a broker uses the cores of its machine. */
import * as z from 'zod';
import { setting } from './setting.ts';

/** Far more than one leader's thread can keep busy. */
const FRONTS_MAX = 32;

export const machineSettings = {
  fronts: setting({
    form: 'number',
    value: 'count',
    schema: z
      .int('must be a whole number')
      .min(0, 'must not be negative')
      .max(FRONTS_MAX, `must be at most ${FRONTS_MAX}`),
    standard: 0,
    help: 'child processes that serve the connections of RocketMQ 5 clients; 0: the broker does it itself',
    more: 'They share the gRPC port. Each needs a core to be of use.',
    example: '3',
  }),
  'leader-spreading': setting({
    form: 'text',
    value: 'on|off',
    schema: z.enum(['on', 'off'], 'must be on or off'),
    standard: 'on',
    help: 'hand over leadership when this machine leads at least two broker groups more than another',
    more: 'Use the same value on all nodes of a broker group. It has no effect with one group.',
    example: 'off',
  }),
};
