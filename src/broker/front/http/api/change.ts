/** The form of a change: its fields are validated before it acts. */

import * as z from 'zod';
import type { Changes } from '../../../../page/api.ts';
import type { Principal } from '../../access/access-gate.ts';
import { filled } from './form.ts';

export interface Author {
  /** The name recorded in the broker group's lock and events. */
  readonly actor: string;
  readonly principal: Principal;
}

export type AnyChange = (order: unknown, author: Author) => Promise<object>;

/** @throws BrokerError badRequest, which names the field */
export function change<Name extends keyof Changes, Form extends z.ZodType>(
  form: Form,
  act: (order: z.output<Form>, author: Author) => Promise<Changes[Name]['answer']>,
): AnyChange {
  return async (order, author) => act(filled(form, order), author);
}

/** The ids that came with a plan. They keep the change away from a later topic or consumer group of the same name. */
export const idsForm = z
  .array(
    z.object({
      of: z.enum(['topic', 'group']),
      name: z.string(),
      localId: z.string(),
      brokerGroup: z.string(),
      catalogueId: z.string(),
    }),
  )
  .optional();

const count = z.int().min(0);

/** The counts that came with a plan. */
export const discardCountsForm = z.object({
  waitingCount: count,
  inFlightCount: count,
  blockedCount: count,
  retriedCount: count,
  repeatCount: count,
  heldCount: count,
});

const discard = discardCountsForm.extend({
  brokerGroup: z.string(),
  topic: z.string(),
  group: z.string(),
  beforeOffset: count.optional(),
});

export const confirmedForm = z
  .object({ discards: z.array(discard), atMs: count.optional() })
  .optional();
