/** Answers the other broker groups' reads of the catalogue. */
import type {
  CatalogueCopyReadRequest,
  CatalogueItem,
  CatalogueReadRequest,
} from '../../../../protocol/requests/catalogue.ts';
import type { DerivedState } from '../../../../store/state/derived-state.ts';
import {
  type CatalogueHead,
  catalogueItems,
  catalogueJournal,
  STANDING,
  splitKey,
} from '../../../../store/state/features/catalogue/tables.ts';
import { type AnswerTo, BrokerError } from '../../../common/broker-api.ts';
import { positionOf } from './head.ts';
import { itemOf } from './items.ts';
import { CATALOGUE } from './limits.ts';

type Answer = Omit<AnswerTo<CatalogueReadRequest>, 'history'>;

/** @throws BrokerError badRequest */
export function checkKeys(keys: readonly string[]): void {
  const { itemsPerPageMax, keyLengthMax } = CATALOGUE;
  const isShort = (key: string): boolean => Buffer.byteLength(key) <= keyLengthMax;
  if (keys.length <= itemsPerPageMax && keys.every(isShort)) return;
  const message = `Name at most ${itemsPerPageMax} items, each in at most ${keyLengthMax} bytes.`;
  throw new BrokerError('badRequest', message);
}

export function readCatalogue(
  state: DerivedState,
  head: CatalogueHead,
  { position, from, keys }: CatalogueReadRequest,
): Answer {
  const nothing = { kind: 'catalogueRead', readAt: head.version, items: [], next: '' } as const;
  const isKnown = head.phase === 'home' && head.catalogueId === position.catalogueId;
  const line = state.rows(catalogueJournal).get(position);
  if (!isKnown || position.version > head.version || (line && line.mark !== position.mark)) {
    return { ...nothing, outcome: 'parted', position };
  }
  const page = new Page(state);
  const found = { ...nothing, outcome: 'items', position, items: page.items } as const;
  // A whole copy goes on even if its position has left the journal, or a large one might never end.
  if (from !== undefined) {
    for (const { key } of state.rows(catalogueItems).rows({}, { key: from })) {
      if (page.isFull) return { ...found, next: key };
      page.add(key);
    }
    return found;
  }
  if (line === null) return { ...nothing, outcome: 'tooOld', position: positionOf(head) };
  for (const key of keys) page.add(key);
  if (keys.length > 0) return { ...found, items: withDeletions(state, page.items) };
  let reached = position;
  const after = { version: position.version + 1 };
  for (const { key, version, mark } of state.rows(catalogueJournal).rows({}, after)) {
    if (page.isFull) break;
    page.add(key);
    reached = { ...position, version, mark };
  }
  return { ...found, position: reached };
}

/** The last line of the journal about an absent topic is its deletion. A recovery or takeover empties the journal. */
function withDeletions(
  state: DerivedState,
  items: readonly CatalogueItem[],
): readonly CatalogueItem[] {
  const absent = items.filter(({ id, key }) => id === 0 && splitKey(key).kind === 'topic');
  if (absent.length === 0) return items;
  const keys = new Set(absent.map(({ key }) => key));
  const versions = new Map<string, number>();
  for (const { key, version } of state.rows(catalogueJournal).rows()) {
    if (keys.has(key)) versions.set(key, version);
  }
  return items.map((item) => ({ ...item, deletedAt: versions.get(item.key) }));
}

export function readCopy(
  state: DerivedState,
  head: CatalogueHead,
  from: string,
): AnswerTo<CatalogueCopyReadRequest> {
  const page = new Page(state);
  const differingKeys: string[] = [];
  const found = {
    kind: 'catalogueCopyRead',
    position: positionOf(head),
    items: page.items,
    differingKeys,
  } as const;
  for (const { key, id, standing } of state.rows(catalogueItems).rows({}, { key: from })) {
    if (page.isFull || differingKeys.length >= CATALOGUE.itemsPerPageMax)
      return { ...found, next: key };
    if (standing === STANDING.same) page.add(key);
    else if (id > 0) differingKeys.push(key);
  }
  return { ...found, next: '' };
}

/** Invariant: a page has each key at most once. */
class Page {
  readonly items: CatalogueItem[] = [];
  readonly #state: DerivedState;
  readonly #keys = new Set<string>();
  #rowCount = 0;

  constructor(state: DerivedState) {
    this.#state = state;
  }

  get isFull(): boolean {
    const { itemsPerPageMax, rowsPerPageMax } = CATALOGUE;
    return this.items.length >= itemsPerPageMax || this.#rowCount >= rowsPerPageMax;
  }

  add(key: string): void {
    if (this.#keys.has(key)) return;
    this.#keys.add(key);
    const item = itemOf(this.#state, key);
    // An automatic topic or consumer group may have taken the name of a deleted item.
    this.items.push(item.id === 0 ? { key, id: 0, createdAtMs: 0 } : item);
    this.#rowCount += (item.user?.rules.length ?? 0) + (item.placement?.spans.length ?? 0);
  }
}
