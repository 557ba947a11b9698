/** Settings that the manual of 0.6.0 names. A broker starts with them, and warns once. */
import * as z from 'zod';
import { OBSOLETE_SETTING } from '../protocol/cluster-settings.ts';
import { setting } from './setting.ts';

const OBSOLETE = { help: 'no longer needed, and has no effect', isObsolete: true } as const;

export const obsoleteSettings = {
  fronts: setting({
    ...OBSOLETE,
    form: 'number',
    value: 'count',
    schema: z.int('must be a whole number').min(0, 'must not be negative'),
    standard: 0,
    more: 'The broker serves gRPC clients in its own process.',
    example: '0',
  }),
  [OBSOLETE_SETTING.key]: setting({
    ...OBSOLETE,
    form: 'text',
    value: 'store|drop',
    schema: z.enum(['store', 'drop'], 'must be store or drop'),
    standard: 'store',
    more: 'A classic send that may be a repeat is always stored. Once keys avoid duplicates.',
    example: 'store',
  }),
};
