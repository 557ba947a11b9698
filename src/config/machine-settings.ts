/** The settings of a broker about using the cores of its machine. */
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
};
