/** Fields shared by the requests that change or delete a topic or a consumer group. */

import { field, flag, type ValueOf } from '../wire/record-fields.ts';
import { optional } from './call-fields.ts';
import { existedInAny } from './route-by.ts';

/** The request leaves the other broker groups unchanged, as in RocketMQ. */
export const isForThisGroup = field(40, optional(flag));

export const deleted = {
  existed: field(1, flag),
  /** The name belongs to a later topic or consumer group than the request's ids, which was left alone. */
  isReplaced: field(2, optional(flag)),
};

export function mergeDeleted<A extends Deleted>(a: A, b: A): A {
  return { ...existedInAny(a, b), ...(b.isReplaced && { isReplaced: true }) };
}

export type Deleted = ValueOf<typeof deleted>;
