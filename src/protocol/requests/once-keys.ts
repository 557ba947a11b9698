/** What the owner of a topic with a period asks its earlier owners (ADR-33). */
import { LEVEL_OF } from '../level-of.ts';
import { field, flag, list, message, text, u32, u64, type ValueOf } from '../wire/record-fields.ts';
import { listOf, optional, orNull, word } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';
import { receipt } from './produce.ts';

/** The contents of a message without its body. Keys and properties are sorted. */
const head = {
  tag: field(1, orNull(text)),
  keys: field(2, listOf(text)),
  userFlag: field(3, u32),
  /** They include the message group. */
  properties: field(4, list({ name: field(1, text), value: field(2, text) })),
};

/** A send with a delivery time. A recalled message with that time and equal contents still has the key. */
const timer = {
  deliverAtMs: field(1, u64),
  contents: field(2, text),
  head: field(3, message(head)),
};

/** The message that has a key, with its receipt. */
const holder = {
  ...receipt,
  /** `outbound`: it is on its way to the owner. `passed`: it has reached another broker group, whose record decides. */
  stage: field(
    21,
    word(['stored', 'purged', 'undecided', 'outbound', 'passed'] as const, 'undecided'),
  ),
  /** A digest of the head and the body. */
  contents: field(22, text),
  storedMs: field(23, u64),
  /** For an undecided message: the names of the tries that may share its transaction. */
  tries: field(24, listOf(text)),
  /** The transaction id for a transactional repeat, if `recallHandle` is absent. */
  transactionId: field(25, optional(text)),
  head: field(26, message(head)),
};

export const keyHolders = defineRequest('keyHolders', 2066, {
  stream: 'writes',
  needs: 'operator',
  since: LEVEL_OF.once,
  fields: {
    topic: field(1, text),
    topicId: field(2, text),
    /** A message that was stored at or before `afterMs` counts only while it is held. */
    keys: field(
      3,
      list({
        key: field(1, text),
        afterMs: field(2, u64),
        timer: field(3, optional(message(timer))),
      }),
    ),
  },
  answer: answer('keyHolders', 2066, {
    /** `number` is the position in `keys`. */
    holders: field(1, list({ ...holder, number: field(19, u32) })),
    /** These two are the topic's row of once key times. */
    newestMs: field(2, u64),
    uncheckedMs: field(3, u64),
    /** The topic has held messages there, which keep their keys however old they are. */
    hasHolds: field(4, flag),
  }),
  routeBy: 'namedGroup',
});

export type ContentsHead = ValueOf<typeof head>;
export type SoughtTimer = ValueOf<typeof timer>;
export type KeyHolder = ValueOf<typeof holder>;
export type KeyHoldersRequest = RequestOf<typeof keyHolders>;
