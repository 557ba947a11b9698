/**
 * A name can outlive its topic or consumer group, so a request that removes or repositions something also carries ids
 * (ADR-32).
 */
import { LEVEL_OF } from '../level-of.ts';
import { onGroup, onTopic } from '../security/access.ts';
import { field, flag, list, text, type ValueOf } from '../wire/record-fields.ts';
import { listOf, optional, word } from './call-fields.ts';
import { answer, defineRequest, type RequestOf } from './define-request.ts';

/** Maximum names in one `identify` request. */
export const IDENTIFIED_NAMES_MAX = 1_000;

export const localId = {
  of: field(1, word(['topic', 'group'] as const)),
  name: field(2, text),
  /** The id within one broker group. Empty: the name was not in use there. */
  localId: field(3, text),
};

const itemId = {
  ...localId,
  brokerGroup: field(4, text),
  /** The id in all broker groups. Empty: the item is not in the catalogue, or there is no catalogue. */
  catalogueId: field(5, text),
};

/** What each name meant, in the broker groups that were asked. */
export const itemIds = (number: number) => field(number, optional(list(itemId)));

export const identify = defineRequest('identify', 2064, {
  needs: ({ topics, groups }) => [
    ...topics.map((topic) => onTopic(topic, 'get', 'pub', 'sub', 'delete')),
    ...groups.map((group) => onGroup(group, 'get', 'sub', 'delete')),
  ],
  since: LEVEL_OF.itemIds,
  fields: {
    topics: field(1, listOf(text)),
    groups: field(2, listOf(text)),
    /** Also asks the catalogue's broker group, to which a deletion is passed on. */
    withCatalogue: field(3, flag),
  },
  answer: answer('identified', 2064, { ids: field(1, list(itemId)) }),
  routeBy: 'everyGroup',
  merge: (a, b) => ({ ...a, ids: [...a.ids, ...b.ids] }),
});

export type LocalId = ValueOf<typeof localId>;
export type ItemId = ValueOf<typeof itemId>;
export type IdentifyRequest = RequestOf<typeof identify>;
/** A request or an answer that may carry ids. */
export type WithIds = { readonly ids?: readonly ItemId[] | undefined };

/** The ids of several answers together. */
export function idsIn(parts: readonly WithIds[]): WithIds {
  const ids = parts.flatMap((part) => part.ids ?? []);
  return ids.length === 0 ? {} : { ids };
}
